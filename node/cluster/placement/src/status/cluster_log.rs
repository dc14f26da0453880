//! Produces log lines when a node or the majority is lost, and when it returns.

use std::collections::BTreeMap;

use autoradio_machine::NodeId;

use crate::{
    ClusterView,
    deadline::millis,
    failover::{claims::EXPIRY_MS, isolation::ISOLATED_AFTER},
    label::{node_label, node_labels},
    nodes::eligibility::is_alive,
};

/// A line to log, with its level.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// A problem has started.
    Warn(String),
    /// A problem has ended.
    Info(String),
}

/// The last known state of a peer.
#[derive(Clone, Copy, Debug)]
enum PeerState {
    /// No report has arrived yet. Holds the time at which the wait began.
    Unknown(u64),
    /// The peer is reachable.
    Reachable,
    /// The peer has been unreachable since this time.
    Unreachable(u64),
}

/// Remembers the logged state, so that each change is logged once.
#[derive(Clone, Debug, Default)]
pub struct ClusterLog {
    nodes: BTreeMap<NodeId, PeerState>,
    /// When the majority was lost, and whether that was logged.
    minority: Option<(u64, bool)>,
}

impl ClusterLog {
    /// Returns the lines for the changes since the previous call. `now_ms` is monotonic.
    pub fn poll(&mut self, view: &ClusterView, now_ms: u64) -> Vec<Line> {
        self.nodes.retain(|id, _| view.catalog.members.contains_key(id));
        let mut lines = Vec::new();
        for member in view.catalog.members.values().filter(|member| member.id != view.me) {
            let state = self.nodes.entry(member.id).or_insert(PeerState::Unknown(now_ms));
            let name = node_label(view, member.id);
            let next = match (*state, is_alive(view, member.id)) {
                (PeerState::Unreachable(since), true) => {
                    let elapsed_s = seconds(now_ms, since);
                    lines.push(Line::Info(format!("{name} is reachable again after {elapsed_s} s")));
                    PeerState::Reachable
                }
                (_, true) => PeerState::Reachable,
                (PeerState::Reachable, false) => {
                    lines.push(Line::Warn(format!("{name} is unreachable; other nodes take over its work")));
                    PeerState::Unreachable(now_ms)
                }
                // A member that has not reported yet is logged when its claims expire, unless it has never started.
                (PeerState::Unknown(since), false) if !member.client_urls.is_empty() && now_ms >= since + EXPIRY_MS => {
                    lines.push(Line::Warn(format!("{name} has been unreachable since this node started")));
                    PeerState::Unreachable(since)
                }
                (state, false) => state,
            };
            *state = next;
        }
        lines.extend(self.majority(view, now_ms));
        lines
    }

    fn majority(&mut self, view: &ClusterView, now_ms: u64) -> Option<Line> {
        if view.quorum || view.voters.is_empty() {
            let (since, is_logged) = self.minority.take()?;
            let elapsed_s = seconds(now_ms, since);
            return is_logged.then(|| {
                Line::Info(format!("a majority is reachable again after {elapsed_s} s; changes are accepted again"))
            });
        }
        let (since, is_logged) = self.minority.get_or_insert((now_ms, false));
        if *is_logged || now_ms < *since + millis(ISOLATED_AFTER) {
            return None;
        }
        *is_logged = true;
        let is_unreachable = |id: &NodeId| *id != view.me && !is_alive(view, *id);
        let unreachable: Vec<NodeId> = view.voters.iter().copied().filter(is_unreachable).collect();
        let waits = if unreachable.is_empty() {
            String::new()
        } else {
            format!("; waiting for {}", node_labels(view, &unreachable))
        };
        Some(Line::Warn(format!(
            "no majority of the {} voters is reachable{waits}. {}",
            view.voters.len(),
            crate::status::health::without_majority(view)
        )))
    }
}

fn seconds(now_ms: u64, since_ms: u64) -> u64 {
    now_ms.saturating_sub(since_ms) / 1_000
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    /// Polls twice a second for `for_ms`, and returns the logged lines.
    fn watch(log: &mut ClusterLog, cluster: &Example, now_ms: &mut u64, for_ms: u64) -> Vec<Line> {
        let end = *now_ms + for_ms;
        let mut lines = Vec::new();
        while *now_ms < end {
            lines.extend(log.poll(&cluster.view, *now_ms));
            *now_ms += 500;
        }
        lines
    }

    #[test]
    fn loss_and_return_of_a_node_are_logged_once() {
        let (mut cluster, mut log, mut now) = (Example::nodes(3), ClusterLog::default(), 1_000);
        assert_eq!(watch(&mut log, &cluster, &mut now, 60_000), []);
        cluster.report(3).age_ms = 9_000;
        let lost = "host3 is unreachable; other nodes take over its work";
        assert_eq!(watch(&mut log, &cluster, &mut now, 120_000), [Line::Warn(lost.into())]);
        cluster.report(3).age_ms = 0;
        assert_eq!(
            watch(&mut log, &cluster, &mut now, 60_000),
            [Line::Info("host3 is reachable again after 120 s".into())]
        );
    }

    #[test]
    fn member_without_reports_is_logged_only_if_it_has_ever_started() {
        let (mut cluster, mut log, mut now) = (Example::nodes(3), ClusterLog::default(), 1_000);
        cluster.view.loads.remove(&2);
        cluster.view.loads.remove(&3);
        cluster.member(3).client_urls.clear();
        assert_eq!(watch(&mut log, &cluster, &mut now, EXPIRY_MS), []);
        let unreachable = "host2 has been unreachable since this node started";
        assert_eq!(watch(&mut log, &cluster, &mut now, 60_000), [Line::Warn(unreachable.into())]);
    }

    #[test]
    fn loss_and_return_of_the_majority_are_logged_once() {
        let (mut cluster, mut log, mut now) = (Example::nodes(3), ClusterLog::default(), 1_000);
        cluster.view.quorum = false;
        assert_eq!(watch(&mut log, &cluster, &mut now, millis(ISOLATED_AFTER)), [], "an election is not logged");
        cluster.report(2).age_ms = 4_000;
        let lines = watch(&mut log, &cluster, &mut now, 60_000);
        assert_eq!(lines.len(), 2, "{lines:?}");
        assert!(
            matches!(&lines[1], Line::Warn(text) if text.contains("changes need a majority") && text.contains("waiting for host2"))
        );
        cluster.view.quorum = true;
        let lines = watch(&mut log, &cluster, &mut now, 60_000);
        assert_eq!(lines, [Line::Info("a majority is reachable again after 63 s; changes are accepted again".into())]);
    }
}
