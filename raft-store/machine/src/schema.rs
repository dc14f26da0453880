//! The layout of the internal keys below `autoradio/`. `apply` enforces the layout for every writer. The error texts in
//! this file are results of `apply`, and must not change.

use bytes::Bytes;

use crate::{
    Event, LeaseId, MOUNTS_PREFIX, MountName, Origin, Refusal, SETTINGS_PREFIX, Setting,
    bin::BinEntry,
    file::{NAMES, RENDITIONS},
    job::TRANSCODERS_PREFIX,
    member::MEMBERS_PREFIX,
    mvcc::Mvcc,
    origin::{ORIGINS_PREFIX, origin_key},
};

/// The prefix of all internal keys.
pub(crate) const ROOT: &str = "autoradio/";
/// The exclusive end of the range of all keys below [`ROOT`]. `0` is the byte after `/`.
pub(crate) const ROOT_END: &[u8] = b"autoradio0";
pub(crate) const BIN_PREFIX: &str = "autoradio/cluster/bin/";
/// The prefix of cluster-wide jobs. Each job defines its own keys, and `apply` does not validate them.
const JOBS_PREFIX: &str = "autoradio/jobs/";

/// What a key stores. `Foreign` is any key outside `autoradio/`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum KeyKind {
    Foreign,
    Mount(MountName),
    Origin(MountName),
    Member,
    /// The transcoding of a mount; `None` for another job.
    Job(Option<MountName>),
    /// A cluster setting; `None` for a setting that only a later version knows.
    Setting(Option<Setting>),
}

/// Classifies a key. Fails for an invalid key below `autoradio/`.
pub(crate) fn kind(key: &[u8]) -> Result<KeyKind, Refusal> {
    if !key.starts_with(ROOT.as_bytes()) {
        return Ok(KeyKind::Foreign);
    }
    let below = |prefix: &str| key.strip_prefix(prefix.as_bytes()).is_some_and(|rest| rest.starts_with(b"/"));
    if below(MOUNTS_PREFIX) {
        MountName::from_key(MOUNTS_PREFIX, key).map(KeyKind::Mount).map_err(|reason| invalid(key, reason))
    } else if below(ORIGINS_PREFIX) {
        MountName::from_key(ORIGINS_PREFIX, key).map(KeyKind::Origin).map_err(|reason| invalid(key, reason))
    } else if key.starts_with(MEMBERS_PREFIX.as_bytes()) {
        Ok(KeyKind::Member)
    } else if key.starts_with(JOBS_PREFIX.as_bytes()) {
        Ok(KeyKind::Job(MountName::from_key(TRANSCODERS_PREFIX, key).ok()))
    } else if key.starts_with(SETTINGS_PREFIX.as_bytes()) {
        Ok(KeyKind::Setting(Setting::from_key(key).ok()))
    } else {
        Err(invalid(key, "the prefix autoradio/ is reserved for the cluster; store other data under another prefix"))
    }
}

/// Whether an event changes the cluster's configuration or its files. Claims and other leased keys do not count. File
/// chunks do not count either, because an upload takes effect only when the file's name is written.
#[must_use]
pub fn changes_configuration(event: &Event) -> bool {
    [ROOT, NAMES, RENDITIONS].iter().any(|prefix| event.kv.key.starts_with(prefix.as_bytes()))
        && event.kv.lease == 0
        && event.prev_kv.iter().all(|kv| kv.lease == 0)
}

/// Checks that a put follows the rules for keys below `autoradio/`.
pub(crate) fn check_put(store: &Mvcc, key: &[u8], value: &[u8], lease: LeaseId) -> Result<(), Refusal> {
    match kind(key)? {
        // The values of mounts and settings are validated before they are proposed (`check_values`).
        KeyKind::Setting(_) if lease != 0 => {
            Err(invalid(key, "a cluster setting cannot be attached to a lease; write it without one"))
        }
        KeyKind::Foreign | KeyKind::Job(_) | KeyKind::Mount(_) | KeyKind::Setting(_) => Ok(()),
        KeyKind::Member => {
            Err(invalid(key, "members are changed with `etcdctl member` or `radioctl`, not by writing keys"))
        }
        KeyKind::Origin(mount) => {
            let origin = Origin::from_json(value).map_err(|reason| invalid(key, reason))?;
            if store.get(&mount.key()).is_none() {
                return Err(invalid(key, format!("there is no mount {mount}; create it first")));
            }
            if crate::member::find(store, origin.node).is_none() {
                return Err(invalid(key, format!("{:x} is not a member", origin.node)));
            }
            if lease == 0 {
                return Err(invalid(key, "a mount's origin key must be attached to a lease"));
            }
            Ok(())
        }
    }
}

/// Checks a delete of `keys`, and returns the dependent keys that must be deleted with them.
pub(crate) fn check_delete(keys: &[Bytes]) -> Result<Vec<Bytes>, Refusal> {
    for key in keys.iter().filter(|key| key.starts_with(ROOT.as_bytes())) {
        if kind(key)? == KeyKind::Member {
            return Err(invalid(key, "members are removed with `etcdctl member remove`"));
        }
    }
    Ok(dependent_keys(keys))
}

/// The keys that must be deleted together with `keys`: the claim of each deleted mount.
pub(crate) fn dependent_keys<'a>(keys: impl IntoIterator<Item = &'a Bytes>) -> Vec<Bytes> {
    let mount = |key: &Bytes| if let Ok(KeyKind::Mount(mount)) = kind(key) { Some(origin_key(&mount)) } else { None };
    keys.into_iter().filter_map(mount).collect()
}

pub(crate) fn check_bin_entry(key: &[u8], value: &[u8]) -> Result<(), Refusal> {
    BinEntry::from_json(value).map(drop).map_err(|reason| invalid(key, reason))
}

pub(crate) fn invalid(key: &[u8], reason: impl Into<String>) -> Refusal {
    Refusal::Invalid { key: String::from_utf8_lossy(key).into_owned(), reason: reason.into() }
}
