//! The permissions needed to change a mount at [`crate::Level::FIFTH`] and above. `apply` checks these permissions and
//! must reach the same result on every node, so the set of fields read here must never change.
//!
//! A transcoding mount inherits the listener rules of its source, and a variant is only a link to the other mount.
//! Neither bypasses any rules. A fallback, however, is played under the listener rules of the mount that uses it. Using
//! a protected mount as a fallback therefore needs read access to the protected mount, even if it is reached only
//! through other mounts.

use std::collections::BTreeSet;

use serde::Deserialize;

use super::{GuardedTranscode, Right};
use crate::{MOUNTS_PREFIX, Machine, MountName};

/// Maximum number of mounts that are searched for listener rules. It bounds the cost of `apply`.
const REACHED_MOUNTS_MAX: usize = 64;

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct GuardedSettings {
    auth_remove_url: Option<String>,
    shoutcast: bool,
    shoutcast_port: Option<u32>,
    fallback: Vec<String>,
    transcode: Option<GuardedTranscode>,
    #[serde(flatten)]
    rules: ListenerRules,
}

#[derive(Default, Deserialize, PartialEq)]
#[serde(default)]
pub(crate) struct ListenerRules {
    private: bool,
    require_account: bool,
    auth_url: Option<String>,
    auth_header: Option<String>,
    allow_countries: Vec<String>,
    deny_countries: Vec<String>,
    max_listen_time_ms: Option<u32>,
}

impl ListenerRules {
    pub(crate) fn needs_credentials(&self) -> bool {
        self.private || self.require_account || self.auth_url.is_some()
    }
}

impl GuardedSettings {
    fn is_protected(&self) -> bool {
        self.rules != ListenerRules::default()
    }

    /// Whether these settings may admit listeners that the settings in `before` rejected.
    fn may_be_looser_than(&self, before: &Self) -> bool {
        (before.is_protected() && self.rules != before.rules)
            || (before.transcode.is_some() && self.transcode != before.transcode)
    }

    fn fallback_mounts(&self) -> impl Iterator<Item = String> {
        self.fallback.iter().filter(|fallback| fallback.starts_with('/')).cloned()
    }
}

impl Machine {
    /// The rights needed to change `before` into `after`.
    pub(super) fn fifth_level_rights(
        &self,
        mount: &MountName,
        before: &GuardedSettings,
        after: &GuardedSettings,
    ) -> Vec<Right> {
        let mut rights = Vec::new();
        let is_new = |after: &Option<String>, before: &Option<String>| after.is_some() && after != before;
        if is_new(&after.rules.auth_url, &before.rules.auth_url)
            || is_new(&after.auth_remove_url, &before.auth_remove_url)
        {
            rights.push(Right::AuthUrl);
        }
        if after.shoutcast && (!before.shoutcast || after.shoutcast_port != before.shoutcast_port) {
            rights.push(Right::SourcePort);
        }
        let is_looser = after.may_be_looser_than(before);
        if is_looser || after.fallback != before.fallback {
            let granted = if is_looser { None } else { self.protected_fallbacks(mount, before) }.unwrap_or_default();
            match self.protected_fallbacks(mount, after) {
                Some(reached) => rights.extend(reached.difference(&granted).cloned().map(Right::PassOnAudio)),
                None => rights.push(Right::ManyFallbacks),
            }
        }
        rights
    }

    /// The protected mounts whose audio can reach `mount` through its fallbacks; `None` if the search is too large.
    fn protected_fallbacks(&self, mount: &MountName, settings: &GuardedSettings) -> Option<BTreeSet<String>> {
        let (mut seen, mut protected) = (BTreeSet::new(), BTreeSet::new());
        let mut left: Vec<String> = settings.fallback_mounts().collect();
        while let Some(name) = left.pop() {
            if name == mount.as_str() || !seen.insert(name.clone()) {
                continue;
            }
            if seen.len() > REACHED_MOUNTS_MAX {
                return None;
            }
            let stored = self.store.get(format!("{MOUNTS_PREFIX}{name}").as_bytes());
            let Some(other) = stored.and_then(|pair| serde_json::from_slice::<GuardedSettings>(pair.value).ok()) else {
                continue;
            };
            if other.is_protected() {
                protected.insert(name);
            }
            left.extend(other.fallback_mounts());
            left.extend(other.transcode.map(|transcode| transcode.source));
        }
        Some(protected)
    }
}
