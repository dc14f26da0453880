//! Authorises `/v2/members` requests when auth is enabled. It accepts Basic authentication (from etcdctl's
//! `--username`), a token or a certificate.
//! etcd kept separate users for its v2 API; autoradio uses the v3 users for both.

use std::net::IpAddr;

use autoradio_cluster::{caller::Requester, tls::PeerAddress};
use autoradio_machine::Access;
use autoradio_text::base64;
use axum::{
    extract::Request,
    http::{StatusCode, header::AUTHORIZATION},
};

use super::answer::Error;
use crate::context::Context;

/// The v2 API's error for an unauthorised caller.
fn insufficient() -> Error {
    Error::new(StatusCode::UNAUTHORIZED, "Insufficient credentials")
}

/// The credentials that a v2 request presents.
pub(super) struct RequestCredentials {
    requester: Requester,
    basic: Option<(String, String)>,
    from: Option<IpAddr>,
}

impl RequestCredentials {
    pub(super) fn of(request: &Request) -> Self {
        let basic = request.headers().get(AUTHORIZATION).and_then(|value| basic(value.to_str().ok()?));
        let from = request.extensions().get().map(|PeerAddress(address)| address.ip());
        Self { requester: Requester::from_parts(request.extensions(), request.headers()), basic, from }
    }

    /// Returns the caller if it has `access`.
    pub(super) async fn check(self, context: &Context, access: Access<'_>) -> Result<Requester, Error> {
        if !context.raft.read(autoradio_machine::Machine::auth_enabled) {
            return Ok(self.requester);
        }
        let requester = match self.basic {
            Some((user, password)) => match context.raft.check_password(&user, &password, self.from).await {
                Ok(_) => self.requester.as_user(&user),
                Err(error) if error.refusal().is_some() => return Err(insufficient()),
                Err(error) => return Err(Error::from(&error)),
            },
            None => self.requester,
        };
        let permitted = context.raft.read_as(&requester, |machine, who| machine.permit(who, access)).await;
        permitted.map(|()| requester).map_err(|_| insufficient())
    }
}

fn basic(value: &str) -> Option<(String, String)> {
    let decoded = base64::decode(value.strip_prefix("Basic ")?.trim().as_bytes())?;
    let (user, password) = std::str::from_utf8(&decoded).ok()?.split_once(':')?;
    Some((user.to_owned(), password.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn basic_credentials_are_read_and_nothing_else() {
        assert_eq!(basic("Basic cm9vdDpwOnc="), Some(("root".into(), "p:w".into())));
        for bad in ["", "Basic", "Basic !!", "Basic cm9vdA==", "Bearer cm9vdDpwOnc="] {
            assert_eq!(basic(bad), None, "{bad}");
        }
    }
}
