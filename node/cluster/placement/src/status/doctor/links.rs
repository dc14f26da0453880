//! Reports on the links between nodes. Overloaded links are omitted here, because they appear among the cluster's
//! health problems.

use std::cmp::Reverse;

use autoradio_machine::NodeId;

use super::Finding;
use crate::{
    ClusterView,
    label::{node_label, node_labels},
    nodes::{
        eligibility::alive_loads,
        link::{Link, describe, peer_status},
    },
    status::link_problems::{ALLOW_BBR, LOSSY_PPM},
};

const TOPIC: &str = "links";

/// The maximum number of peers that get their own finding. The rest are only counted.
const PEERS_MAX: usize = 8;

pub(super) fn check(view: &ClusterView) -> Vec<Finding> {
    let measured = |node: &NodeId| {
        let status = peer_status(view, *node)?;
        Some((*node, status.link?, status.replication_lag_ms))
    };
    let mut peers: Vec<_> = view.catalog.members.keys().filter_map(measured).collect();
    peers.sort_by_key(|(_, link, lag_ms)| Reverse((*lag_ms, link.loss_ppm, link.rtt_ms)));
    let finding = |&(node, link, lag_ms): &(NodeId, Link, u32)| {
        let (me, peer, lag_s) = (node_label(view, view.me), node_label(view, node), f64::from(lag_ms) / 1e3);
        let text = format!("{me} to {peer}: {}, replication lag {lag_s:.1} s.", describe(link));
        if lag_ms > 0 { Finding::note(TOPIC, text, "") } else { Finding::ok(TOPIC, text) }
    };
    let mut findings: Vec<_> = peers.iter().take(PEERS_MAX).map(finding).collect();
    if peers.len() > PEERS_MAX {
        let text = format!("Showing the {PEERS_MAX} worst connections out of {}.", peers.len());
        findings.push(Finding::ok(TOPIC, text));
    }
    findings.extend(lossy_without_bbr(view));
    findings
}

fn lossy_without_bbr(view: &ClusterView) -> Option<Finding> {
    let needs_bbr = |link: &Link| link.loss_ppm >= LOSSY_PPM && !link.uses_bbr;
    let nodes = alive_loads(view).filter(|(_, load)| load.links.values().any(needs_bbr));
    let nodes: Vec<NodeId> = nodes.map(|(node, _)| node).collect();
    (!nodes.is_empty()).then(|| {
        let text = format!("Links from {} lose packets, and BBR is not allowed there.", node_labels(view, &nodes));
        Finding::note(
            TOPIC,
            text,
            format!("BBR congestion control gives more throughput on links with packet loss. Run this command on those machines, then restart autoradio-node there:\n{ALLOW_BBR}"),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    #[test]
    fn the_worst_peers_come_first_and_loss_without_bbr_is_noted() {
        let mut cluster = Example::nodes(50);
        cluster.load(1).links = (2..=50).map(|node| (node, Link::default())).collect();
        cluster.load(1).links.insert(30, Link { rtt_ms: 150, ..Link::default() });
        cluster.load(30).links.insert(1, Link { rtt_ms: 150, loss_ppm: 12_000, uses_bbr: false });
        cluster.load(40).replication_lag_ms.insert(7, 1_500);
        let texts: Vec<String> = check(&cluster.view).into_iter().map(|finding| finding.text).collect();
        assert_eq!(texts.len(), PEERS_MAX + 2);
        assert_eq!(texts[0], "host1 to host40: round trip 0 ms, 0.0 % loss, replication lag 1.5 s.");
        assert_eq!(texts[1], "host1 to host30: round trip 150 ms, 1.2 % loss, replication lag 0.0 s.");
        assert_eq!(texts[PEERS_MAX + 1], "Links from host30 lose packets, and BBR is not allowed there.");
    }
}
