//! Finds the access that a user leaves behind.

use std::collections::BTreeSet;

use autoradio_machine::{Catalog, login::Grant};
use autoradio_proto::admin::GrantInfo;

/// The name of a grant's maker; empty if it is not known.
pub(crate) fn maker_name(catalog: &Catalog, grant: &Grant) -> String {
    catalog.logins.maker(grant).map(|maker| maker.name.clone()).unwrap_or_default()
}

/// The lasting grants that a user has made.
pub(crate) fn lasting(catalog: &Catalog, user: &str) -> Vec<GrantInfo> {
    let tokens = catalog.logins.tokens_of(user);
    let info = |kind: &str, name: &str, mount: &str| GrantInfo {
        kind: kind.into(),
        name: name.into(),
        mount: mount.into(),
        ..GrantInfo::default()
    };
    let label = |hash| catalog.logins.tokens.get(hash).map(|token| token.name.clone()).unwrap_or_default();
    let of_tokens =
        tokens.iter().map(|hash| GrantInfo { label: label(hash), ..info("api-token", hash.short_id(), "") });
    let own = catalog.logins.grants.values().filter(|record| {
        record.maker.user.as_deref() == Some(user) || record.maker.token.iter().any(|it| tokens.contains(it))
    });
    let others = BTreeSet::from_iter(own.map(|record| &record.grant)).into_iter().filter_map(|grant| match grant {
        Grant::User(name) if name != user => Some(info("user", name, "")),
        Grant::SourcePassword(mount) => Some(info("source-password", "", mount.as_str())),
        Grant::Dj(mount, name) => Some(info("dj", name, mount.as_str())),
        Grant::Links(mount, _) if catalog.mounts.contains_key(mount) => Some(info("links", "", mount.as_str())),
        Grant::Listeners(mount, _) if catalog.accounts.contains_key(mount) => {
            Some(info("listeners", "", mount.as_str()))
        }
        _ => None,
    });
    let mut all = Vec::from_iter(of_tokens.chain(others));
    all.dedup();
    all
}
