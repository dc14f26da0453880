//! Chooses the addresses that a node publishes when none are configured.

use std::net::IpAddr;

use autoradio_machine::Member;

use crate::{ClusterView, nodes::eligibility::is_alive};

/// Whether an address is private (RFC 1918, 6598, 4193) or link-local, and so unreachable from the internet.
#[must_use]
pub fn is_private(ip: IpAddr) -> bool {
    match ip.to_canonical() {
        IpAddr::V4(ip) => ip.is_private() || ip.is_link_local() || matches!(ip.octets(), [100, 64..=127, ..]),
        IpAddr::V6(ip) => ip.is_unique_local() || ip.is_unicast_link_local(),
    }
}

/// Chooses from named lists of addresses. Returns the public addresses of the first list that has any. If no list has a
/// public address, as on a LAN, returns the first list that is not empty.
#[must_use]
pub fn choose<'a>(sources: &[(&'a str, &[IpAddr])]) -> Option<(&'a str, Vec<IpAddr>)> {
    let first = |fits: fn(&IpAddr) -> bool| {
        let fitting = |(source, ips): &(&'a str, &[IpAddr])| (*source, ips.iter().copied().filter(fits).collect());
        sources.iter().map(fitting).find(|(_, ips): &(_, Vec<_>)| !ips.is_empty())
    };
    first(|ip| !is_private(*ip)).or_else(|| first(|_| true))
}

/// Whether a member has only private addresses while another member has a public IPv4 address. Public IPv6 addresses
/// are ignored, because machines on a LAN have them too. Members that are out of service are ignored, because listeners
/// cannot be sent to their public addresses.
#[must_use]
pub fn is_behind_nat(view: &ClusterView, member: &Member) -> bool {
    let is_public = |ip: &IpAddr| ip.is_ipv4() && !is_private(*ip) && !ip.is_loopback();
    !member.public.ips.is_empty()
        && member.public.ips.iter().all(|ip| is_private(*ip))
        && view
            .catalog
            .members
            .values()
            .any(|other| other.public.ips.iter().any(is_public) && !other.drained && is_alive(view, other.id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        example::Example,
        nodes::eligibility::{IneligibleReason, eligibility},
        status::health::health,
    };

    fn ips(text: &str) -> Vec<IpAddr> {
        text.split_whitespace().map(|ip| ip.parse().unwrap()).collect()
    }

    #[test]
    fn public_addresses_win_and_then_the_first_source() {
        for (name, route, source, taken) in [
            ("203.0.113.1", "203.0.113.2", "name", "203.0.113.1"),
            ("203.0.113.1 10.0.0.1", "10.0.0.1", "name", "203.0.113.1"),
            ("100.64.0.1", "203.0.113.2 fd00::1", "route", "203.0.113.2"),
            ("192.168.0.1", "10.0.0.1", "name", "192.168.0.1"),
            ("", "10.0.0.1", "route", "10.0.0.1"),
        ] {
            assert_eq!(choose(&[("name", &ips(name)), ("route", &ips(route))]), Some((source, ips(taken))));
        }
        assert_eq!(choose(&[("name", &[])]), None);
    }

    #[test]
    fn private_node_is_eligible_only_if_all_are_private() {
        let mut cluster = Example::nodes(2);
        cluster.member(1).public.ips = ips("10.0.0.1");
        cluster.member(2).public.ips = ips("10.0.0.2");
        assert_eq!(eligibility(&cluster.view(), 2), Ok(()));
        cluster.member(1).public.ips = ips("203.0.113.1");
        assert_eq!(
            (eligibility(&cluster.view(), 1), eligibility(&cluster.view(), 2)),
            (Ok(()), Err(IneligibleReason::BehindNat))
        );
        assert!(health(&cluster.view()).problems.concat().contains("--public-ip"));
        cluster.report(1).age_ms = 60_000;
        assert_eq!(eligibility(&cluster.view(), 2), Ok(()));
    }
}
