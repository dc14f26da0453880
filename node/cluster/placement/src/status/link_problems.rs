//! Finds the links that cannot carry their streams, and describes each such link in one message.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::{MountName, NodeId};

use crate::{
    ClusterView, MountLoad,
    label::node_label,
    nodes::{
        eligibility::{alive_loads, is_alive},
        link::{Link, describe, reported},
        reach::BlockedPort,
    },
    replication::{
        followers::{FOLLOWERS, FollowerPool},
        log_holders::LogHolders,
    },
};

/// A link counts as overloaded once its replication lag reaches this value. TCP retransmissions cause less lag, and a
/// player's buffer holds about this much audio.
const LAG_MAX_MS: u32 = 3_000;
/// The lowest loss rate at which packet loss is reported as the cause of a lag. At 0.2 % and 150 ms, CUBIC limits a
/// connection to 2 Mbit/s.
pub(crate) const LOSSY_PPM: u32 = 2_000;
/// The maximum number of problem lines. Without a limit, one overloaded node in a cluster of fifty would produce a line
/// for each of its links.
const LINES_MAX: usize = 5;

/// The shell command that makes BBR congestion control available to programs.
pub(crate) const ALLOW_BBR: &str =
    "modprobe tcp_bbr && sysctl net.ipv4.tcp_allowed_congestion_control='reno cubic bbr'";

/// A link that cannot carry its streams.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The node that lacks the audio.
    pub node: NodeId,
    /// The problem, its cause and a possible fix.
    pub text: String,
}

/// The audio that a node is missing from one upstream.
#[derive(Default)]
struct Shortfall<'a> {
    lag_ms: u32,
    uncopied: Vec<&'a MountName>,
}

/// The sender and the receiver.
type Ends = (NodeId, NodeId);

/// The link problems, worst first. Links to a blocked port in `closed` are left out, because the blocked port is
/// reported separately.
#[must_use]
pub fn problems(view: &ClusterView, closed: &[BlockedPort]) -> Vec<Problem> {
    let mut found: BTreeMap<Ends, Shortfall<'_>> = BTreeMap::new();
    for (to, load) in alive_loads(view) {
        for (&from, &lag_ms) in &load.replication_lag_ms {
            if lag_ms >= LAG_MAX_MS && is_alive(view, from) {
                found.entry((from, to)).or_default().lag_ms = lag_ms;
            }
        }
    }
    for (ends, mount) in missing_copies(view) {
        found.entry(ends).or_default().uncopied.push(mount);
    }
    found.retain(|(from, to), _| !closed.iter().any(|port| port.node == *from && port.to.contains(to)));
    let mut found: Vec<_> = found.into_iter().collect();
    found.sort_by_key(|(_, shortfall)| std::cmp::Reverse((shortfall.uncopied.len(), shortfall.lag_ms)));
    let line =
        |(ends, shortfall): &(Ends, Shortfall<'_>)| Problem { node: ends.1, text: explain(view, *ends, shortfall) };
    let shown = if found.len() > LINES_MAX { LINES_MAX - 1 } else { LINES_MAX };
    let more = found.get(shown).map(|((_, node), _)| {
        let text = format!(
            "{} more links have replication lag; radioctl -o json doctor lists all links.",
            found.len() - shown
        );
        Problem { node: *node, text }
    });
    found.iter().take(shown).map(line).chain(more).collect()
}

/// The live mounts that have too few copies to survive the loss of their origin. Each is listed with its origin and the
/// follower that lacks a copy.
fn missing_copies(view: &ClusterView) -> Vec<(Ends, &MountName)> {
    let (logs, spread) = (LogHolders::of(view), FollowerPool::of(view));
    let alive: BTreeSet<NodeId> = view.catalog.members.keys().copied().filter(|id| is_alive(view, *id)).collect();
    let mut missing = Vec::new();
    for (mount, claim) in view.catalog.origins.iter() {
        let origin = claim.origin.node;
        let Some(sent) = logs.on(mount, origin).filter(|log| log.live) else { continue };
        // When a source ends, the nodes do not all report that at the same time. So a log that has all frames counts as
        // current even if it is no longer live.
        let is_current =
            |log: &MountLoad| logs.is_receiving(log, claim) || (log.epoch >= claim.epoch && log.seq >= sent.seq);
        let is_copy = |node: NodeId, log| node != origin && alive.contains(&node) && is_current(log);
        let copies = logs.of_mount(mount).iter().filter(|(node, log)| is_copy(*node, log)).count();
        let possible = (alive.len() - usize::from(alive.contains(&origin))).min(FOLLOWERS);
        if copies < possible {
            let lacks = |node: &NodeId| !logs.on(mount, *node).is_some_and(is_current);
            let followers = spread.followers(mount, origin).into_iter().filter(lacks);
            missing.extend(followers.take(possible - copies).map(|follower| ((origin, follower), mount)));
        }
    }
    missing
}

fn explain(view: &ClusterView, (from, to): Ends, shortfall: &Shortfall<'_>) -> String {
    let (sender, receiver) = (node_label(view, from), node_label(view, to));
    let link = reported(view, from, to);
    let measured = link.map(|link| format!(" ({})", describe(link))).unwrap_or_default();
    let uncopied = match &shortfall.uncopied[..] {
        [] => None,
        [one] => Some(format!("no current copy of {one}")),
        [first, others @ ..] => Some(format!("no current copy of {first} and {} more", others.len())),
    };
    let lossy = link.filter(|link| link.loss_ppm >= LOSSY_PPM);
    let lag_s = shortfall.lag_ms / 1_000;
    let symptom = match (lag_s, uncopied) {
        // The link may be fine: every mount lacks copies for a moment when it starts.
        (0, Some(uncopied)) if lossy.is_none() => {
            return format!(
                "{receiver} has {uncopied} from {sender}{measured}. Replication normally starts within seconds; if this persists, check the \
                 bandwidth and CPU load of both servers."
            );
        }
        (0, Some(uncopied)) => format!("{receiver} has {uncopied}"),
        (_, Some(uncopied)) => format!("{receiver} is {lag_s} s behind and has {uncopied}"),
        (_, None) => format!("{receiver} is {lag_s} s behind"),
    };
    let advice = match lossy {
        Some(Link { uses_bbr: false, .. }) => {
            format!(
                "Packet loss slows TCP down. Allow BBR congestion control on {sender} ({ALLOW_BBR}) and restart \
             autoradio-node there."
            )
        }
        Some(_) => "The network link is saturated or faulty. Add bandwidth, or report the packet loss to the provider."
            .to_owned(),
        None => match lagging_upstream(view, from, to) {
            Some(upstream) => format!(
                "{sender} itself receives the audio late from {}; fix that link first.",
                node_label(view, upstream)
            ),
            None => "Check the bandwidth and CPU load of both servers.".to_owned(),
        },
    };
    format!("The link from {sender} to {receiver}{measured} cannot carry its streams: {symptom}. {advice}")
}

/// Finds a third node whose audio reaches `node` late. That lag explains why the audio also reaches `receiver` late.
fn lagging_upstream(view: &ClusterView, node: NodeId, receiver: NodeId) -> Option<NodeId> {
    let mut lags = view.loads.get(&node)?.load.replication_lag_ms.iter();
    lags.find(|(upstream, lag_ms)| **upstream != receiver && **lag_ms >= LAG_MAX_MS).map(|(upstream, _)| *upstream)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{example::Example, nodes::reach::ConnectFailure};

    fn texts(cluster: &Example) -> Vec<String> {
        problems(&cluster.view, &[]).into_iter().map(|problem| problem.text).collect()
    }

    #[test]
    fn a_lossy_link_is_reported_once_for_all_its_mounts() {
        let mut cluster = Example::nodes(3);
        (0..100).for_each(|n| cluster.on_air(&format!("/m{n}"), 1, 7, 9, &[1, 3]));
        cluster.load(1).links.insert(2, Link { rtt_ms: 150, loss_ppm: 10_000, uses_bbr: false });
        cluster.load(2).replication_lag_ms.insert(1, 12_400);
        let expected = format!(
            "The link from host1 to host2 (round trip 150 ms, 1.0 % loss) cannot carry its streams: host2 is 12 s behind and \
             has no current copy of /m0 and 99 more. Packet loss slows TCP down. Allow BBR congestion control on host1 \
             ({ALLOW_BBR}) and restart autoradio-node there."
        );
        assert_eq!(texts(&cluster), [expected]);
        cluster.load(1).links.get_mut(&2).unwrap().uses_bbr = true;
        assert!(texts(&cluster)[0].ends_with("report the packet loss to the provider."));
        let closed = BlockedPort { node: 1, to: vec![2], open_to: vec![3], unreached: ConnectFailure::default() };
        assert_eq!(problems(&cluster.view, &[closed]), []);
    }

    #[test]
    fn short_lag_and_lag_behind_a_dead_node_are_no_link_problem() {
        let mut cluster = Example::nodes(3);
        cluster.load(2).replication_lag_ms = [(1, LAG_MAX_MS - 1), (3, 9_000)].into();
        cluster.report(3).age_ms = 9_000;
        assert_eq!(problems(&cluster.view, &[]), []);
    }

    #[test]
    fn fifty_lagging_nodes_take_five_lines_and_inherited_lag_names_its_origin() {
        let mut cluster = Example::nodes(50);
        cluster.load(2).replication_lag_ms.insert(1, 9_000);
        (3..=50).for_each(|node| cluster.load(node).replication_lag_ms = [(2, 8_000)].into());
        let texts = texts(&cluster);
        assert_eq!(texts.len(), LINES_MAX);
        assert!(texts[0].starts_with("The link from host1 to host2 cannot"), "{texts:?}");
        assert!(
            texts[1].ends_with("host2 itself receives the audio late from host1; fix that link first."),
            "{texts:?}"
        );
        assert!(texts[4].starts_with("45 more links"), "{texts:?}");
    }
}
