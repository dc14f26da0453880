//! Decides which symptoms the manual admits, and what must hold once the cluster has healed. This module does no IO.
//!
//! An excuse applies only on the nodes that a fault affects, and limits how long and how late the symptom may be.

mod healed;
mod hls;
mod listeners;
mod music;
mod outages;
mod transcoding;

pub(crate) use healed::possible_titles;

use crate::{
    machine::links::Host,
    plan::{Fault, FaultKind, MountPlan, Plan},
    station::{listener::Listener, source::Source},
    trace::Trace,
};

/// How far a healed listener's buffer may differ from the burst, apart from the distance between two join points.
const BUFFER_TOLERANCE_MS: u64 = 2_000;
/// The time between two writes to a listener.
const WRITE_INTERVAL_MS: u64 = 1_000;
/// The time that a title may take from the encoder to a listener's connection.
pub(crate) const TITLE_DELAY_MS: u64 = 6_000;
/// A second fault this soon after the first may cause a gap (`docs/operating/failover.md`). A fault excuses no later
/// symptom, except for a skip.
const RECOVERY_MS: u64 = 8_000;
/// A node skips audio that has been a surplus for 10 s (`docs/architecture/continuity.md`).
const SKIP_WITHIN_MS: u64 = RECOVERY_MS + 10_000;
/// The jump at the end of a partition whose sides played the same playlists or relay (`docs/operating/failover.md`).
const SIDES_DIFFER_MS_MAX: u64 = 1_500;
/// A shorter fault starts no fallback, and leaves enough audio for a second fault.
const LONG_FAULT_MS: u64 = 2_000;

/// Each side of a partition plays on by itself, and so does a node after its pause.
pub(crate) fn splits(kind: &FaultKind) -> bool {
    matches!(kind, FaultKind::Pause(_) | FaultKind::Partition(_) | FaultKind::OneWay(..))
}

/// The circumstances of a symptom.
#[derive(Clone, Copy)]
pub(crate) struct Situation<'a> {
    pub(crate) plan: &'a Plan,
    pub(crate) mount: &'a MountPlan,
    pub(crate) sources: &'a [Source],
    pub(crate) listeners: &'a [Listener],
    pub(crate) trace: &'a Trace,
    /// The faults of all episodes so far, with the nodes that they have hit.
    pub(crate) all_faults: &'a [Fault],
    pub(crate) episode_start_ms: u64,
    pub(crate) now_ms: u64,
}

impl<'a> Situation<'a> {
    /// The faults of all episodes that have begun.
    fn past_faults(&self) -> impl Iterator<Item = &'a Fault> + Clone + use<'a> {
        let now_ms = self.now_ms;
        self.all_faults.iter().filter(move |it| it.from_ms <= now_ms)
    }

    /// The faults of the current episode that have begun.
    fn faults(&self) -> impl Iterator<Item = &'a Fault> + Clone + use<'a> {
        let start_ms = self.episode_start_ms;
        self.past_faults().filter(move |it| it.from_ms >= start_ms)
    }

    fn has(&self, is_it: impl Fn(&FaultKind) -> bool) -> bool {
        self.faults().any(|fault| is_it(&fault.kind))
    }

    /// Whether the node is dead, or has only just started again.
    fn has_just_died(&self, node: Host) -> bool {
        self.faults().any(|it| it.kind.dead_node() == Some(node) && self.now_ms < it.until_ms + RECOVERY_MS)
    }

    fn own_source(&self, letter: char) -> Option<&'a Source> {
        let is_own = self.mount.sources.iter().any(|source| source.letter == letter);
        self.sources.iter().find(|source| is_own && source.plan.letter == letter)
    }

    fn own_sources(&self) -> impl Iterator<Item = &'a Source> {
        self.mount.sources.iter().filter_map(|it| self.own_source(it.letter))
    }

    /// When a node logged this message about the mount, and which node, newest first.
    fn logged(&self, message: &str, from_ms: u64) -> impl Iterator<Item = (u64, Host)> + use<'a> {
        let now_ms = self.now_ms;
        let lines = self.trace.find(format!("{message} mount={} ", self.mount.name), from_ms);
        lines.filter_map(move |(at_ms, name)| {
            (at_ms <= now_ms).then_some((at_ms, name.strip_prefix('n')?.parse().ok()?))
        })
    }

    /// Whether a fallback of the mount has started in this episode.
    fn has_played_fallback(&self) -> bool {
        self.logged("is heard", self.episode_start_ms).next().is_some()
    }

    fn is_of_show(&self, title: &str) -> bool {
        self.has(|kind| *kind == FaultKind::Show) && title.starts_with(self.plan.mounts[0].sources[0].letter)
    }
}
