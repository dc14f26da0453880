//! Nodes whose addresses have changed. The member list learns of that only through a majority, so load reports carry
//! the new addresses until then.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use autoradio_machine::Member;

use crate::{
    ClusterView,
    label::node_label,
    nodes::{
        eligibility::{alive_loads, is_alive},
        host::url_host,
    },
};

/// Replaces the stored public addresses with those that the nodes report. `own` are this node's.
pub fn use_present_addresses(view: &mut ClusterView, own: &[IpAddr]) {
    let reported = view.loads.iter().filter(|(id, _)| **id != view.me).map(|(id, it)| (*id, &it.load.public_ips[..]));
    for (id, ips) in reported.chain([(view.me, own)]).filter(|(_, ips)| !ips.is_empty()) {
        if view.catalog.members.get(&id).is_some_and(|member| member.public.ips != ips)
            && let Some(member) = view.catalog.members.get_mut(&id)
        {
            Arc::make_mut(member).public.ips = ips.to_vec();
        }
    }
}

/// Whether this node's peer address is not the stored one.
fn has_moved(view: &ClusterView) -> bool {
    view.loads.get(&view.me).is_some_and(|own| own.load.moved.contains_key(&view.me))
}

/// The member's peer URL with another host. `address` may have a port of its own.
#[must_use]
pub fn url_at(member: &Member, address: &str) -> String {
    let port = member.peer_urls.first().and_then(|url| url.rsplit_once(':')?.1.parse().ok()).unwrap_or(2380);
    match address.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(ip) => format!("https://{}", SocketAddr::new(ip, port)),
        Err(_) if address.contains(':') => format!("https://{address}"),
        Err(_) => format!("https://{address}:{port}"),
    }
}

/// The peer URLs at which an unreachable member may be now. `given` are addresses that an administrator has named.
///
/// Only a node that has moved itself tries host names, so that an ordinary failure causes no lookups. Any other node is
/// contacted at its old address, and learns the new ones that way.
#[must_use]
pub fn candidates(view: &ClusterView, member: &Member, given: &[String]) -> BTreeSet<String> {
    let reported = alive_loads(view).filter_map(|(_, load)| load.moved.get(&member.id).cloned());
    let is_local = |url: &String| url_host(url).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    let tries_name = has_moved(view) && !member.name.is_empty() && !member.peer_urls.iter().any(is_local);
    let addresses = given.iter().chain(tries_name.then_some(&member.name));
    reported.chain(addresses.map(|address| url_at(member, address))).collect()
}

/// The advice for a node that has moved, and finds too few of the others.
pub(crate) fn problem(view: &ClusterView) -> Option<String> {
    let is_cut_off = !view.quorum && view.catalog.members.keys().any(|id| !is_alive(view, *id));
    (is_cut_off && has_moved(view)).then(|| {
        format!(
            "{} has a new address. If the other nodes have new ones too, name them there: radioctl node find ADDRESS...",
            node_label(view, view.me)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::example::Example;

    #[test]
    fn reported_addresses_replace_the_stored_ones() {
        let (mut cluster, ip) = (Example::nodes(3), |last| IpAddr::from([198, 51, 100, last]));
        let stored = cluster.member(3).public.ips.clone();
        cluster.load(2).public_ips = vec![ip(2)];
        use_present_addresses(&mut cluster.view, &[ip(1)]);
        let ips = [1, 2, 3].map(|id| cluster.member(id).public.ips.clone());
        assert_eq!(ips, [vec![ip(1)], vec![ip(2)], stored]);
    }

    #[test]
    fn only_a_moved_node_tries_host_names() {
        let mut cluster = Example::nodes(3);
        let third = cluster.member(3).clone();
        assert!(candidates(&cluster.view, &third, &[]).is_empty());
        cluster.load(2).moved.insert(3, "https://198.51.100.3:2380".into());
        cluster.load(1).moved.insert(1, "https://198.51.100.1:2380".into());
        let given = ["2001:db8::7", "[2001:db8::8]:99", "b.example:99"].map(String::from);
        let expected = ["198.51.100.3:2380", "[2001:db8::7]:2380", "[2001:db8::8]:99", "b.example:99", "host3:2380"];
        assert_eq!(candidates(&cluster.view, &third, &given), expected.map(|it| format!("https://{it}")).into());
    }
}
