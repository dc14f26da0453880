//! Finds the times in which a node may have had no audio from a mount's sources.

use std::ops::Range;

use super::{LONG_FAULT_MS, Situation};
use crate::{
    machine::links::Host,
    plan::{Fault, FaultKind},
    station::source::{NETWORK_TIMEOUT_MS, Source},
};

/// The time in which `radioctl send` or a relay leaves a dead node, and another node admits it.
const FAILOVER_MS: u64 = 4_000;
/// The time after a partition, a pause or a start in which a node connects again and fetches what it has missed.
const RECONNECT_MS: u64 = 2_500;
/// How long a restart with hand-over, or more delay and loss, may hold audio back.
const HICCUP_MS: u64 = 1_500;

/// Periods without audio. Those that overlap count once.
#[derive(Debug, Default)]
pub(super) struct Outages(Vec<Range<u64>>);

impl FromIterator<Range<u64>> for Outages {
    fn from_iter<T: IntoIterator<Item = Range<u64>>>(periods: T) -> Self {
        let (mut periods, mut merged) = (Vec::from_iter(periods), Vec::<Range<u64>>::new());
        periods.sort_unstable_by_key(|it| it.start);
        for period in periods.into_iter().filter(|it| !it.is_empty()) {
            match merged.last_mut().filter(|last| period.start <= last.end) {
                Some(last) => last.end = last.end.max(period.end),
                None => merged.push(period),
            }
        }
        Self(merged)
    }
}

impl Outages {
    /// Their total length up to `now_ms`, or 0 if the last one ended more than `within_ms` ago.
    pub(super) fn recent_ms(&self, now_ms: u64, within_ms: u64) -> u64 {
        let is_recent = self.0.iter().any(|it| it.start <= now_ms && now_ms <= it.end.saturating_add(within_ms));
        if is_recent { self.within_ms(&(0..now_ms)) } else { 0 }
    }

    /// How much of this period they cover.
    pub(super) fn within_ms(&self, period: &Range<u64>) -> u64 {
        self.0.iter().map(|it| it.end.min(period.end).saturating_sub(it.start.max(period.start))).sum()
    }

    pub(super) fn periods(&self) -> impl Iterator<Item = Range<u64>> {
        self.0.iter().cloned()
    }
}

/// The length of the longest fault. Faults count as one if connections have no time to recover between them.
pub(super) fn longest_ms<'a>(faults: impl Iterator<Item = &'a Fault>) -> u64 {
    let extended = Outages::from_iter(faults.map(|it| it.from_ms..it.until_ms + LONG_FAULT_MS));
    extended.periods().map(|it| it.end - it.start - LONG_FAULT_MS).max().unwrap_or(0)
}

/// Whether the fault keeps two nodes from exchanging audio.
pub(super) fn separates(kind: &FaultKind, one: Host, other: Host) -> bool {
    match kind {
        FaultKind::Partition(side) => side.contains(&one) != side.contains(&other),
        FaultKind::OneWay(node, _) | FaultKind::Pause(node) => (one == *node) != (other == *node),
        _ => false,
    }
}

/// The nodes that had something during a fault. `starts` holds when it moved to which node, newest first.
pub(super) fn nodes_during(starts: impl Iterator<Item = (u64, Host)>, fault: &Fault) -> Vec<Host> {
    let mut nodes = Vec::new();
    for (at_ms, node) in starts.filter(|(at_ms, _)| *at_ms <= fault.until_ms + RECONNECT_MS) {
        nodes.push(node);
        if at_ms < fault.from_ms {
            break;
        }
    }
    nodes
}

impl Situation<'_> {
    /// The nodes that received a source during a fault.
    fn origins(&self, source: &Source, fault: &Fault) -> Vec<Host> {
        if source.plan.is_direct() {
            return nodes_during(source.connections().rev(), fault);
        }
        if source.plan.is_relayed { self.relays_during(fault) } else { nodes_during(self.logged("on air", 0), fault) }
    }

    /// The nodes that relayed the mount's station during a fault, the latest first.
    pub(super) fn relays_during(&self, fault: &Fault) -> Vec<Host> {
        // A relay that takes over from a fallback logs only the second message.
        let messages = ["relay connected", "the mount is now fetched from another station"];
        let mut starts = Vec::from_iter(messages.into_iter().flat_map(|message| self.logged(message, 0)));
        starts.sort_by_key(|(at_ms, _)| std::cmp::Reverse(*at_ms));
        nodes_during(starts.into_iter(), fault)
    }

    /// The time in which a fault may keep a source's audio from `node`.
    fn outage(&self, source: &Source, node: Host, fault: &Fault) -> Option<Range<u64>> {
        let (origins, from_ms) = (self.origins(source, fault), fault.from_ms);
        let until_ms = match &fault.kind {
            FaultKind::Stall(letter, _) | FaultKind::Absence(letter) if *letter == source.plan.letter => fault.until_ms,
            FaultKind::Restart(hit) if *hit == node || origins.contains(hit) => from_ms + HICCUP_MS,
            FaultKind::Degrade(hit, ..) if *hit == node || origins.contains(hit) => {
                let until_ms = self.now_ms.min(fault.until_ms + HICCUP_MS);
                return Some(until_ms - HICCUP_MS..until_ms);
            }
            FaultKind::Pause(hit) if *hit == node => fault.until_ms + RECONNECT_MS,
            kind if kind.dead_node() == Some(node) => fault.until_ms + RECONNECT_MS,
            kind if kind.dead_node().is_some_and(|hit| origins.contains(&hit)) => from_ms + FAILOVER_MS,
            kind if origins.iter().any(|origin| separates(kind, node, *origin)) => fault.until_ms + RECONNECT_MS,
            _ => return None,
        };
        Some(from_ms..until_ms)
    }

    /// When `node` may have lacked a source's audio in this episode.
    pub(super) fn outages_of(&self, source: &Source, node: Host) -> Outages {
        let interruptions = source.interruptions.iter().filter(|it| it.start >= self.episode_start_ms).cloned();
        self.faults().filter_map(|fault| self.outage(source, node, fault)).chain(interruptions).collect()
    }

    /// When `node` may have lacked the audio of any of the mount's sources in this episode.
    pub(super) fn outages(&self, node: Host) -> Outages {
        self.own_sources().flat_map(|source| self.outages_of(source, node).0).collect()
    }

    /// When `node` was paused in this episode.
    pub(super) fn pauses(&self, node: Host) -> Outages {
        self.faults().filter(|it| it.kind == FaultKind::Pause(node)).map(|it| it.from_ms..it.until_ms).collect()
    }

    /// The times of the audio that a source never sent, or that ended with one of its connections before `node` had it.
    pub(super) fn unsent(&self, source: &Source, node: Host) -> Outages {
        let outages = self.outages_of(source, node);
        let interrupted = source.interruptions.iter().filter(|it| it.start >= self.episode_start_ms).map(|it| {
            // An encoder notices a power cut only after its timeout.
            let is_cause = |outage: &Range<u64>| {
                outage.start <= it.start && it.start <= outage.end.saturating_add(NETWORK_TIMEOUT_MS)
            };
            outages.periods().find(is_cause).map_or(it.start, |outage| outage.start)..it.end
        });
        let dropped = self.faults().filter(|it| it.kind == FaultKind::Stall(source.plan.letter, false));
        interrupted.chain(dropped.map(|it| it.from_ms..it.until_ms)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn outages_count_once_and_only_while_they_are_recent() {
        let outages = Outages::from_iter([20..30, 5..10, 8..12, 40..u64::MAX]);
        assert_eq!([4, 11, 15, 16, 25, 50].map(|now_ms| outages.recent_ms(now_ms, 3)), [0, 6, 7, 0, 12, 27]);
    }
}
