//! Decides which mounts public pages show, and which are offered to stream directories. A mount that is derived from
//! a hidden or protected mount is hidden or protected too.

use autoradio_machine::{Catalog, MountName};

/// Whether the mount must be omitted from pages that need no login.
#[must_use]
pub fn is_hidden(catalog: &Catalog, name: &MountName) -> bool {
    catalog.ruling_mounts(name).iter().any(|(_, mount)| mount.hidden) || catalog.is_closed(name)
}

/// Whether the mount's plain URL is not enough to listen: listeners need an account, a signed link or the approval of
/// an authentication URL.
#[must_use]
pub fn is_protected(catalog: &Catalog, name: &MountName) -> bool {
    authenticator(catalog, name).is_some()
}

/// The way in which listeners log in: `htpasswd` or `url`, as Icecast calls them, or `link`.
#[must_use]
pub fn authenticator(catalog: &Catalog, name: &MountName) -> Option<&'static str> {
    catalog.ruling_mounts(name).into_iter().find_map(|(_, mount)| {
        let kinds = [(mount.require_account, "htpasswd"), (mount.auth_url.is_some(), "url"), (mount.private, "link")];
        kinds.into_iter().find_map(|(is_set, kind)| is_set.then_some(kind))
    })
}

/// Whether the mount is offered to stream directories. As in Icecast, the mount's `public` setting overrides the
/// source's `ice-public` header.
#[must_use]
pub fn is_public(catalog: &Catalog, name: &MountName) -> bool {
    let is_set = catalog.mounts.get(name).is_some_and(|mount| mount.public);
    is_set && is_listed(catalog, name)
}

/// Whether public pages may list the mount, and show what it plays.
#[must_use]
pub fn is_listed(catalog: &Catalog, name: &MountName) -> bool {
    !is_hidden(catalog, name) && !is_protected(catalog, name)
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Codec, Mount, Transcode};

    use super::*;

    fn name(text: &str) -> MountName {
        MountName::parse(text).unwrap()
    }

    /// `/a` with these settings, and the public mount `/copy`, which is transcoded from it.
    fn catalog(mount: Mount) -> Catalog {
        let mut catalog = Catalog::default();
        let copy = Mount { public: true, transcode: Some(Transcode::new(name("/a"), Codec::Aac)), ..Mount::default() };
        catalog.mounts.insert(name("/a"), mount.into());
        catalog.mounts.insert(name("/copy"), copy.into());
        catalog
    }

    #[test]
    fn hidden_and_protected_mounts_and_their_copies_are_not_public() {
        let public = || Mount { public: true, ..Mount::default() };
        for (mount, expected) in [
            (public(), (false, false, true)),
            (Mount { max_listen_time_ms: Some(60_000), ..public() }, (false, false, true)),
            (Mount { hidden: true, ..public() }, (true, false, false)),
            (Mount { private: true, ..public() }, (false, true, false)),
            (Mount { require_account: true, ..public() }, (false, true, false)),
            (Mount { auth_url: Some("http://auth.test/".into()), ..public() }, (false, true, false)),
        ] {
            let catalog = catalog(mount);
            for it in [&name("/a"), &name("/copy")] {
                assert_eq!((is_hidden(&catalog, it), is_protected(&catalog, it), is_public(&catalog, it)), expected);
            }
        }
        assert!(!is_public(&catalog(Mount::default()), &name("/a")));
    }
}
