//! The state of every condition at one moment.

use std::collections::BTreeMap;

use autoradio_machine::{Alert, Condition, Level, MountName};
use autoradio_placement::ClusterView;
use jiff::tz::TimeZone;

use super::{Memory, MountState, downloads, mounts, nodes};

/// A condition, and the key of the mount, show, download or node that it concerns. The key is empty for the whole cluster.
pub(super) type Subject = (Condition, String);

/// The inputs of an observation.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Facts<'a> {
    pub(crate) view: &'a ClusterView,
    /// The cluster's time zone, unless this node lacks it.
    pub(crate) zone: Option<&'a TimeZone>,
    /// The cluster time, in milliseconds since 1970.
    pub(crate) now_ms: u64,
    /// The start of the last nightly backup to the configured place.
    pub(crate) last_backup_ms: Option<u64>,
    /// The cluster's feature level. A node cannot read a load report that names a condition of a later level.
    pub(crate) level: Level,
}

/// A condition that holds.
#[derive(Clone, Debug, Default)]
pub(super) struct Finding {
    /// The subject's name for people.
    pub(super) name: String,
    /// The cause, as a phrase.
    pub(super) cause: String,
    /// The mounts that are affected, if the condition belongs to a mount.
    pub(super) mounts: Vec<MountName>,
}

impl Finding {
    pub(super) fn concerns(&self, alert: &Alert, condition: Condition) -> bool {
        match self.mounts.as_slice() {
            [] => alert.covers(condition, None),
            mounts => mounts.iter().any(|mount| alert.covers(condition, Some(mount.as_str()))),
        }
    }
}

#[derive(Clone, Debug)]
pub(super) enum State {
    Holds(Finding),
    /// Neither a start nor a recovery may be reported (invariant 15).
    Unknown,
    Clear,
}

/// The result of an observation.
#[derive(Clone, Debug, Default)]
pub(super) struct Findings {
    /// The conditions that are not clear.
    conditions: BTreeMap<Subject, State>,
    pub(super) mounts: BTreeMap<MountName, MountState>,
}

impl Findings {
    pub(super) fn observe(facts: &Facts<'_>, memory: &mut Memory) -> Self {
        let mut findings = Self::default();
        mounts::observe(facts, memory, &mut findings);
        downloads::observe(facts, &mut findings);
        nodes::observe(facts, &mut findings);
        findings
    }

    pub(super) fn set(&mut self, condition: Condition, key: &str, state: State) {
        if !matches!(state, State::Clear) {
            self.conditions.insert((condition, key.to_owned()), state);
        }
    }

    pub(super) fn state(&self, subject: &Subject) -> &State {
        self.conditions.get(subject).unwrap_or(&State::Clear)
    }

    /// The conditions that hold, the most urgent first.
    pub(super) fn holding(&self) -> impl Iterator<Item = (&Subject, &Finding)> {
        self.conditions
            .iter()
            .filter_map(|(subject, state)| if let State::Holds(it) = state { Some((subject, it)) } else { None })
    }
}
