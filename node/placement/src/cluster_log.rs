//! What the log says of the cluster: once when a node goes and once when it is back, once when a majority is missing and once
//! when there is one again.

use std::collections::BTreeMap;

use autoradio_machine::NodeId;

use crate::{
    ClusterView,
    fitness::is_alive,
    label::{node_label, node_labels},
};

/// How long a member may be silent after this node's start: its first report comes within a second or two.
const FIRST_MS: u64 = 10_000;

/// How long there may be no leader: an election takes under a second.
const LEADERLESS_MS: u64 = 3_000;

/// A line of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Line {
    /// Something is to be mended.
    Warn(String),
    /// It is mended.
    Info(String),
}

/// What was last seen of a node.
#[derive(Clone, Copy, Debug)]
enum Seen {
    /// Nothing yet, since then.
    Nothing(u64),
    /// It lives.
    Here,
    /// Not any more, since then.
    Away(u64),
}

/// What the log has said so far.
#[derive(Clone, Debug, Default)]
pub struct Chronicle {
    nodes: BTreeMap<NodeId, Seen>,
    /// Since when there is no majority, and whether it was said.
    minority: Option<(u64, bool)>,
}

impl Chronicle {
    /// What is new in a view at `now_ms`, by a clock that only goes forward.
    pub fn look(&mut self, view: &ClusterView, now_ms: u64) -> Vec<Line> {
        self.nodes.retain(|id, _| view.catalog.members.contains_key(id));
        let mut lines = Vec::new();
        for member in view.catalog.members.values().filter(|member| member.id != view.me) {
            let seen = self.nodes.entry(member.id).or_insert(Seen::Nothing(now_ms));
            let who = node_label(view, member.id);
            let next = match (*seen, is_alive(view, member.id)) {
                (Seen::Away(since), true) => {
                    let passed = seconds(now_ms, since);
                    lines.push(Line::Info(format!("{who} is back, after {passed} s")));
                    Seen::Here
                }
                (_, true) => Seen::Here,
                (Seen::Here, false) => {
                    lines.push(Line::Warn(format!("{who} does not answer any more; what it had goes on elsewhere")));
                    Seen::Away(now_ms)
                }
                // One that was added and has not started is nobody's loss.
                (Seen::Nothing(since), false) if !member.client_urls.is_empty() && now_ms >= since + FIRST_MS => {
                    lines.push(Line::Warn(format!("{who} has not been heard since this node started")));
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
            return said.then(|| Line::Info(format!("a majority is back, after {passed} s: changes are taken again")));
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
            "no majority of the {} voters is in reach{waits}. {}",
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

    /// What is said while the view is looked at twice a second, for so long.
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
        let went = "host3 does not answer any more; what it had goes on elsewhere";
        assert_eq!(watch(&mut said, &it, &mut now, 120_000), [Line::Warn(went.into())]);
        it.heard(3).age_ms = 0;
        assert_eq!(watch(&mut said, &it, &mut now, 60_000), [Line::Info("host3 is back, after 120 s".into())]);
    }

    #[test]
    fn who_was_never_heard_is_named_once_if_it_has_ever_run() {
        let (mut it, mut said, mut now) = (Example::nodes(3), Chronicle::default(), 1_000);
        it.view.loads.remove(&2);
        it.view.loads.remove(&3);
        it.member(3).client_urls.clear();
        assert_eq!(watch(&mut said, &it, &mut now, FIRST_MS), []);
        let silent = "host2 has not been heard since this node started";
        assert_eq!(watch(&mut said, &it, &mut now, 60_000), [Line::Warn(silent.into())]);
    }

    #[test]
    fn a_minority_says_once_what_it_cannot_do_and_once_that_it_can_again() {
        let (mut it, mut said, mut now) = (Example::nodes(3), Chronicle::default(), 1_000);
        it.view.quorum = false;
        assert_eq!(watch(&mut said, &it, &mut now, LEADERLESS_MS), [], "an election is no news");
        it.heard(2).age_ms = 4_000;
        let lines = watch(&mut said, &it, &mut now, 60_000);
        assert_eq!(lines.len(), 2, "{lines:?}");
        assert!(
            matches!(&lines[1], Line::Warn(text) if text.contains("changes need a majority") && text.contains("waiting for host2"))
        );
        it.view.quorum = true;
        let lines = watch(&mut said, &it, &mut now, 60_000);
        assert_eq!(lines, [Line::Info("a majority is back, after 63 s: changes are taken again".into())]);
    }
}
