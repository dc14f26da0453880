//! The passwords that the daemon shares with its Icecast. They are generated at each start, and no one else knows them.

use autoradio_runtime::child::Password;

/// The passwords for one run of the daemon.
#[derive(Clone, Debug)]
pub(super) struct Secrets {
    pub(super) source: Password,
    pub(super) admin: Password,
    pub(super) relay: Password,
    pub(super) login: Password,
}

impl Secrets {
    pub(super) fn random() -> Result<Self, getrandom::Error> {
        Ok(Self {
            source: Password::random()?,
            admin: Password::random()?,
            relay: Password::random()?,
            login: Password::random()?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_differ_and_are_not_shown() {
        let secrets = Secrets::random().unwrap();
        assert_ne!(secrets.source, secrets.admin);
        assert_ne!(secrets.admin, secrets.relay);
        assert_eq!(secrets.source.reveal().len(), 32);
        assert!(!format!("{secrets:?}").contains(secrets.admin.reveal()));
    }
}
