//! Decides what this node notes in the history for the mounts' timelines. This module does no IO.
//!
//! Source sessions show only when a mount had audio. A few nodes, the *witnesses*, also note each mount's state and each
//! open incident, so that a query can tell an outage from a time that no node observed.

use std::collections::BTreeMap;

use autoradio_events::history::NoteKind;
use autoradio_machine::{Condition, MountName, NodeId};
use autoradio_placement::{
    ClusterView,
    nodes::eligibility::is_alive,
    reports::{
        history::HistoryRole,
        ledger::{Ledger, Stage},
        silence::Silence,
    },
};

use super::{
    findings::{Facts, Findings, State},
    headline, is_of_mount,
    mounts::mount_in,
};

/// The number of witnesses. The others still cover the seconds that a dead one had not stored.
const WITNESSES: usize = 3;
/// A node that has run for less time may not have found the other nodes, or merged their ledgers.
const STARTED_WITHIN_S: u64 = 5;

/// A mount at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MountState {
    pub(crate) kind: NoteKind,
    /// Why the mount lacks its usual audio. Empty if it does not.
    pub(crate) cause: String,
    /// The error behind the cause. It may differ with each retry, so a change of it begins no new note.
    pub(crate) detail: Option<String>,
    pub(crate) show: String,
    /// The source's silence, while its node reports it.
    pub(crate) silence: Option<Silence>,
}

/// An open incident, on one timeline or on all.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct OpenAlert {
    pub(crate) mount: Option<MountName>,
    pub(crate) since_ms: u64,
    pub(crate) title: String,
    pub(crate) kind: NoteKind,
}

/// All that a witness notes at one moment. It is empty on other nodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Observation {
    pub(crate) is_witness: bool,
    pub(crate) mounts: BTreeMap<MountName, MountState>,
    pub(crate) alerts: Vec<OpenAlert>,
}

/// Whether this node is one of the reachable, working nodes with the lowest ids. Each side of a partition has its own.
pub(super) fn is_witness(facts: &Facts<'_>) -> bool {
    let view = facts.view;
    let is_eligible = |id: NodeId| {
        let load = view.loads.get(&id).filter(|_| is_alive(view, id)).map(|report| &report.load);
        load.is_some_and(|load| load.ready && load.history.is_none_or(|it| it.role != HistoryRole::Failed))
    };
    let earlier = view.catalog.members.keys().filter(|id| **id < view.me && is_eligible(**id));
    // A node that starts without a majority does not become ready, but it sees the outage.
    let is_alone = !view.quorum && has_started(view);
    (is_eligible(view.me) || is_alone) && earlier.count() < WITNESSES
}

fn has_started(view: &ClusterView) -> bool {
    view.loads.get(&view.me).is_some_and(|own| own.load.uptime_s >= STARTED_WITHIN_S)
}

pub(super) fn open_alerts(facts: &Facts<'_>, findings: &Findings, ledger: &Ledger) -> Vec<OpenAlert> {
    let view = facts.view;
    if !has_started(view) {
        return Vec::new();
    }
    let mut open = Vec::new();
    for (condition, key, incident) in view.catalog.alerts.iter().flat_map(|alert| ledger.open_incidents(alert.id)) {
        let mounts: Vec<_> = match findings.state(&(condition, key.to_owned())) {
            State::Holds(finding) if !finding.mounts.is_empty() => finding.mounts.iter().cloned().map(Some).collect(),
            _ if is_of_mount(condition) => mount_in(key).into_iter().map(Some).collect(),
            // It names a track, which the staff of other mounts may not see.
            _ if condition == Condition::StaleDownload => Vec::new(),
            _ => vec![None],
        };
        let kind = if incident.stage == Stage::Undelivered { NoteKind::UndeliveredAlert } else { NoteKind::Alert };
        let (since_ms, title) = (incident.since_ms, headline(condition, &incident.name));
        open.extend(mounts.into_iter().map(|mount| OpenAlert { mount, since_ms, title: title.clone(), kind }));
    }
    open
}
