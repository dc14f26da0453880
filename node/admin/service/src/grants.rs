//! Finds the access that a user leaves behind.

use std::collections::BTreeSet;

use autoradio_machine::{
    Catalog,
    login::{ApiToken, Grant, SecretHash},
};
use autoradio_proto::admin::GrantInfo;

/// The name of a grant's maker; empty if it is not known.
pub(crate) fn maker_name(catalog: &Catalog, grant: &Grant) -> String {
    catalog.logins.maker(grant).map(|maker| maker.name.clone()).unwrap_or_default()
}

/// The API tokens that a user has made, also through other tokens.
pub(crate) fn tokens_of(catalog: &Catalog, user: &str) -> BTreeSet<SecretHash> {
    let (logins, mut found) = (&catalog.logins, BTreeSet::<SecretHash>::new());
    loop {
        let is_theirs = |(hash, token): &(&SecretHash, &std::sync::Arc<ApiToken>)| {
            match logins.maker(&Grant::ApiToken((*hash).clone())) {
                Some(maker) => maker.user.as_deref() == Some(user) || maker.token.iter().any(|it| found.contains(it)),
                // A token of an earlier release has only the name from the audit log.
                None => {
                    token.created_by.strip_suffix(" (console link)").unwrap_or(&token.created_by) == user
                        || found.iter().any(|it| token.created_by.starts_with(&format!("API token {}", it.short_id())))
                }
            }
        };
        let all = BTreeSet::from_iter(logins.tokens.iter().filter(is_theirs).map(|(hash, _)| hash.clone()));
        if all == found {
            return found;
        }
        found = all;
    }
}

/// The lasting grants that a user has made. `tokens` are their API tokens.
pub(crate) fn lasting(catalog: &Catalog, user: &str, tokens: &BTreeSet<SecretHash>) -> Vec<GrantInfo> {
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
        Grant::Listeners(mount, _) if catalog.accounts.contains_key(mount) => {
            Some(info("listeners", "", mount.as_str()))
        }
        _ => None,
    });
    let mut all = Vec::from_iter(of_tokens.chain(others));
    all.dedup();
    all
}
