//! Selects the mounts that the local Icecast offers to listeners.
//!
//! Icecast does not offer a mount that has listener rules, because only the HTTP server can enforce every rule. Bans
//! are the exception, because they apply to every mount. To enforce bans, Icecast asks the daemon whether to admit each
//! listener.

use std::collections::BTreeSet;

use autoradio_machine::{Audio, AudioCaller, Catalog, MountName};

/// The maximum number of mounts for which Icecast asks the daemon whether to admit a listener. Icecast 2.4 runs a
/// thread for each such mount. During a reload, new listeners wait up to 85 ms per thread (measured with 2.4.4).
const BAN_CHECKED_MOUNTS_MAX: usize = 50;

/// Whether listeners can play the mount from a local Icecast.
#[must_use]
pub fn is_offered(catalog: &Catalog, name: &MountName) -> bool {
    has_no_rules(catalog, name) && ban_checked(catalog).is_none_or(|checked| checked.contains(name))
}

/// All mounts for which [`is_offered`] returns true.
pub(crate) fn offered(catalog: &Catalog) -> BTreeSet<MountName> {
    let mut mounts = ban_checked(catalog).unwrap_or_else(|| catalog.mounts.keys().cloned().collect());
    mounts.retain(|name| has_no_rules(catalog, name));
    mounts
}

fn has_no_rules(catalog: &Catalog, name: &MountName) -> bool {
    // `auth_remove_url` counts as a rule, because that backend would not be notified when a listener leaves Icecast.
    catalog.permit_audio(AudioCaller::Anyone, Audio::Live(name)).is_ok()
        && catalog.ruling_mounts(name).iter().all(|(_, mount)| mount.auth_remove_url.is_none())
}

/// The mounts on which Icecast can enforce bans. `None` means all mounts, either because there are no bans or because
/// the number of mounts is within `BAN_CHECKED_MOUNTS_MAX`.
fn ban_checked(catalog: &Catalog) -> Option<BTreeSet<MountName>> {
    let is_limited = !catalog.bans.is_empty() && catalog.mounts.len() > BAN_CHECKED_MOUNTS_MAX;
    is_limited.then(|| oldest(catalog, BAN_CHECKED_MOUNTS_MAX))
}

/// The `count` mounts that were created first. Selecting by age ensures that a new mount never displaces a mount that
/// is in use.
pub(super) fn oldest(catalog: &Catalog, count: usize) -> BTreeSet<MountName> {
    let mut mounts: Vec<_> = catalog.mounts.keys().collect();
    mounts.sort_by_cached_key(|name| catalog.created(name));
    mounts.into_iter().take(count).cloned().collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::{BanTarget, Codec, Mount, Transcode};
    use autoradio_placement::example::{Example, name};

    use super::*;

    #[test]
    fn mounts_with_rules_and_their_transcodings_are_not_offered() {
        let rules: [fn(&mut Mount); 6] = [
            |mount| mount.private = true,
            |mount| mount.require_account = true,
            |mount| mount.auth_url = Some("http://radio.test/auth".into()),
            |mount| mount.allow_countries = vec!["DE".into()],
            |mount| mount.deny_countries = vec!["DE".into()],
            |mount| mount.max_listen_time_ms = Some(60_000),
        ];
        for rule in rules {
            let mut it = Example::nodes(1);
            it.mount("/open").hidden = true;
            it.mount("/copy").transcode = Some(Transcode::new(name("/a"), Codec::Mp3));
            rule(it.mount("/a"));
            assert_eq!(offered(&it.view.catalog), [name("/open")].into());
            let each = ["/a", "/copy", "/open"].map(|path| is_offered(&it.view.catalog, &name(path)));
            assert_eq!(each, [false, false, true]);
        }
    }

    #[test]
    fn a_ban_excludes_only_the_mounts_beyond_the_limit() {
        let mut it = Example::nodes(1);
        for number in 0..=BAN_CHECKED_MOUNTS_MAX {
            it.mount(&format!("/{number:02}"));
        }
        let catalog = &mut it.view.catalog;
        assert_eq!(offered(catalog).len(), BAN_CHECKED_MOUNTS_MAX + 1);
        catalog.bans.insert(BanTarget::user_agent("ripper").unwrap(), Arc::default());
        assert_eq!(offered(catalog).len(), BAN_CHECKED_MOUNTS_MAX);
        assert!(is_offered(catalog, &name("/00")) && !is_offered(catalog, &name("/50")));
    }
}
