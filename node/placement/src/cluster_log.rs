//! Log lines about changes in the cluster: one when a node or the majority is lost, and one when it returns.

use std::collections::BTreeMap;

use autoradio_machine::NodeId;

use crate::{
    ClusterView,
    fitness::is_alive,
    label::{node_label, node_labels},
};

/// How long to wait for a member's first report after this node starts. It normally arrives within two seconds.
const FIRST_MS: u64 = 10_000;

/// How long the cluster may have no leader before that is logged. An election takes less than a second.
const LEADERLESS_MS: u64 = 3_000;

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
enum Seen {
    /// No report has arrived yet. Holds the time at which the wait began.
    Nothing(u64),
    /// The peer is reachable.
    Here,
    /// The peer has been unreachable since this time.
    Away(u64),
}

/// Remembers the logged state, so that each change is logged once.
#[derive(Clone, Debug, Default)]
pub struct Chronicle {
    nodes: BTreeMap<NodeId, Seen>,
    /// When the majority was lost, and whether that was logged.
    minority: Option<(u64, bool)>,
}

impl Chronicle {
    /// Returns the lines for the changes since the previous call. `now_ms` is monotonic.
    pub fn look(&mut self, view: &ClusterView, now_ms: u64) -> Vec<Line> {
        self.nodes.retain(|id, _| view.catalog.members.contains_key(id));
        let mut lines = Vec::new();
        for member in view.catalog.members.values().filter(|member| member.id != view.me) {
            let seen = self.nodes.entry(member.id).or_insert(Seen::Nothing(now_ms));
            let who = node_label(view, member.id);
            let next = match (*seen, is_alive(view, member.id)) {
                (Seen::Away(since), true) => {
                    let passed = seconds(now_ms, since);
                    lines.push(Line::Info(format!("{who} is reachable again after {passed} s")));
                    Seen::Here
                }
                (_, true) => Seen::Here,
                (Seen::Here, false) => {
                    lines.push(Line::Warn(format!("{who} is unreachable; other nodes take over its work")));
                    Seen::Away(now_ms)
                }
                // A member that was added but has never started is not a failure.
                (Seen::Nothing(since), false) if !member.client_urls.is_empty() && now_ms >= since + FIRST_MS => {
                    lines.push(Line::Warn(format!("{who} has been unreachable since this node started")));
                    Seen::Away(since)
                }
                (seen, false) => seen,
            };
            *seen = next;
        }
        lines.extend(self.majority(view, now_ms));
        lines
    }

    fn majority(&mut self, view: &ClusterView, now_ms: u64) -> Option<Line> {
        if view.quorum || view.voters.is_empty() {
            let (since, said) = self.minority.take()?;
            let passed = seconds(now_ms, since);
            return said
                .then(|| Line::Info(format!("the majority is back after {passed} s; changes are accepted again")));
        }
        let (since, said) = self.minority.get_or_insert((now_ms, false));
        if *said || now_ms < *since + LEADERLESS_MS {
            return None;
        }
        *said = true;
        let is_silent = |id: &NodeId| *id != view.me && !is_alive(view, *id);
        let silent: Vec<NodeId> = view.voters.iter().copied().filter(is_silent).collect();
        let waits =
            if silent.is_empty() { String::new() } else { format!("; waiting for {}", node_labels(view, &silent)) };
        Some(Line::Warn(format!(
            "no majority of the {} voters is reachable{waits}. {}",
            view.voters.len(),
            crate::health::without_majority(view)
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
    fn watch(chronicle: &mut Chronicle, it: &Example, now_ms: &mut u64, for_ms: u64) -> Vec<Line> {
        let end = *now_ms + for_ms;
        let mut lines = Vec::new();
        while *now_ms < end {
            lines.extend(chronicle.look(&it.view, *now_ms));
            *now_ms += 500;
        }
        lines
    }

    #[test]
    fn a_node_that_goes_and_comes_back_is_two_lines() {
        let (mut it, mut said, mut now) = (Example::nodes(3), Chronicle::default(), 1_000);
        assert_eq!(watch(&mut said, &it, &mut now, 60_000), []);
        it.heard(3).age_ms = 9_000;
        let went = "host3 is unreachable; other nodes take over its work";
        assert_eq!(watch(&mut said, &it, &mut now, 120_000), [Line::Warn(went.into())]);
        it.heard(3).age_ms = 0;
        assert_eq!(
            watch(&mut said, &it, &mut now, 60_000),
            [Line::Info("host3 is reachable again after 120 s".into())]
        );
    }

    #[test]
    fn who_was_never_heard_is_named_once_if_it_has_ever_run() {
        let (mut it, mut said, mut now) = (Example::nodes(3), Chronicle::default(), 1_000);
        it.view.loads.remove(&2);
        it.view.loads.remove(&3);
        it.member(3).client_urls.clear();
        assert_eq!(watch(&mut said, &it, &mut now, FIRST_MS), []);
        let silent = "host2 has been unreachable since this node started";
        assert_eq!(watch(&mut said, &it, &mut now, 60_000), [Line::Warn(silent.into())]);
    }

    #[test]
    fn a_minority_says_once_what_it_cannot_do_and_once_that_it_can_again() {
        let (mut it, mut said, mut now) = (Example::nodes(3), Chronicle::default(), 1_000);
        it.view.quorum = false;
        assert_eq!(watch(&mut said, &it, &mut now, LEADERLESS_MS), [], "an election is not logged");
        it.heard(2).age_ms = 4_000;
        let lines = watch(&mut said, &it, &mut now, 60_000);
        assert_eq!(lines.len(), 2, "{lines:?}");
        assert!(
            matches!(&lines[1], Line::Warn(text) if text.contains("changes need a majority") && text.contains("waiting for host2"))
        );
        it.view.quorum = true;
        let lines = watch(&mut said, &it, &mut now, 60_000);
        assert_eq!(lines, [Line::Info("the majority is back after 63 s; changes are accepted again".into())]);
    }
}

//~ Chronicle>ClusterLog chronicle>log look>poll Seen>PeerState seen>state Nothing>Unknown Here>Reachable Away>Unreachable FIRST_MS>FIRST_REPORT_TIMEOUT_MS LEADERLESS_MS>LEADERLESS_TIMEOUT_MS said#0>is_logged said#2>is_logged said#5>log said#9>log said#12>log who>name passed>elapsed_s is_silent>is_unreachable silent>unreachable went>lost it>cluster a_node_that_goes_and_comes_back_is_two_lines>loss_and_return_of_a_node_are_logged_once who_was_never_heard_is_named_once_if_it_has_ever_run>member_without_reports_is_logged_only_if_it_has_ever_started a_minority_says_once_what_it_cannot_do_and_once_that_it_can_again>loss_and_return_of_the_majority_are_logged_once
