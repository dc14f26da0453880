//! Decides which nodes `radioctl send` should use, and when it should leave its current node.

use std::net::SocketAddr;

use autoradio_icy::sender_messages::{ADDRESSES_MAX, Address};
use autoradio_machine::{Member, MountName};
use url::Url;

use crate::{
    ClusterView,
    nodes::eligibility::{eligibility, has_fresh_report},
};

/// Whether this node cannot reach a majority, although the other voters could form a majority without it. Always false
/// in a cluster with two voters.
#[must_use]
pub fn may_be_cut_off(view: &ClusterView) -> bool {
    let others = view.voters.iter().filter(|voter| **voter != view.me).count();
    !view.quorum && others > view.voters.len() / 2
}

/// Whether a sender should switch from this node to a node that has a majority. A leader election is no reason to
/// switch. The node has no majority during an election, but it still receives reports from most voters, and those
/// voters receive its frames.
#[must_use]
pub fn should_sender_leave(view: &ClusterView) -> bool {
    let reached = view.voters.iter().filter(|voter| **voter == view.me || has_fresh_report(view, **voter)).count();
    may_be_cut_off(view) && reached <= view.voters.len() / 2
}

/// The addresses at which nodes accept sources, ordered best first for a sender of `mount`. `is_secure` selects the
/// addresses with TLS.
///
/// Healthy nodes come first. Among them, the order favours nodes that have the least audio to fetch: first nodes whose
/// log has reached `recent` (an epoch and a sequence number), then nodes that have any log of the mount.
#[must_use]
pub fn addresses(view: &ClusterView, is_secure: bool, mount: &MountName, recent: Option<(u64, u64)>) -> Vec<Address> {
    let mut members: Vec<_> = view.catalog.members.values().collect();
    members.sort_by_cached_key(|member| {
        let log = view.log(member.id, mount).filter(|log| log.live);
        let lags = log.is_none_or(|log| Some(log.position()) < recent);
        (eligibility(view, member.id).is_err(), lags, log.is_none())
    });
    let endpoint = |member: &Member| {
        if !is_secure {
            return Some((member.name.clone(), member.public.http_port)).filter(|(_, port)| *port > 0);
        }
        let url = Url::parse(&view.loads.get(&member.id)?.load.https.url).ok()?;
        Some((url.host_str()?.to_owned(), url.port_or_known_default()?))
    };
    let endpoints = members.into_iter().filter_map(|member| Some((&member.public.ips, endpoint(member)?)));
    let all = endpoints.flat_map(|(ips, (host, port))| {
        ips.iter().map(move |ip| Address { host: host.clone(), at: SocketAddr::new(*ip, port) })
    });
    all.take(ADDRESSES_MAX).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::{Example, name};

    #[test]
    fn survivor_of_two_nodes_is_not_cut_off() {
        let is_cut_off = |nodes| may_be_cut_off(&ClusterView { quorum: false, ..Example::nodes(nodes).view });
        assert_eq!([1, 2, 3, 5].map(is_cut_off), [false, false, true, true]);
    }

    #[test]
    fn election_is_no_reason_to_leave_a_node() {
        let mut cluster = Example::nodes(3);
        cluster.view.quorum = false;
        cluster.report(2).age_ms = 60_000;
        assert!(!should_sender_leave(&cluster.view));
        cluster.report(3).age_ms = 60_000;
        assert!(should_sender_leave(&cluster.view));
    }

    /// A cluster whose nodes have only IPv4 addresses.
    fn ipv4_nodes(nodes: u8) -> Example {
        let mut cluster = Example::nodes(nodes);
        (1..=nodes).for_each(|id| cluster.member(id.into()).public.ips.truncate(1));
        cluster
    }

    #[test]
    fn tls_sender_gets_only_nodes_with_https() {
        let mut cluster = ipv4_nodes(3);
        cluster.member(1).drained = true;
        cluster.load(2).https.url = "https://two.radio.test".into();
        let listed: Vec<_> =
            addresses(&cluster.view(), false, &name("/a"), None).iter().map(|node| node.at.to_string()).collect();
        assert_eq!(listed, ["192.0.2.2:80", "192.0.2.3:80", "192.0.2.1:80"]);
        let two = Address { host: "two.radio.test".into(), at: "192.0.2.2:443".parse().unwrap() };
        assert_eq!(addresses(&cluster.view(), true, &name("/a"), None), [two]);
    }

    #[test]
    fn nodes_that_lag_or_have_no_log_come_last() {
        let mut cluster = ipv4_nodes(4);
        cluster.on_air("/a", 4, 7, 900, &[2, 3, 4]);
        cluster.log("/a", 2, 7, 100);
        let listed = addresses(&cluster.view(), false, &name("/a"), Some((7, 800)));
        let listed: Vec<_> = listed.iter().map(|node| node.at.ip().to_string()).collect();
        assert_eq!(listed, ["192.0.2.3", "192.0.2.4", "192.0.2.2", "192.0.2.1"]);
    }
}
