//! Host names of nodes, and the zone's name servers.

use std::net::IpAddr;

use crate::{ClusterView, settings::ClusterSettings};
use autoradio_machine::Member;

/// The node's full name, `NODE.domain`, in lower case. The domain is not appended to a name that already ends with it.
/// `None` if there is no domain, or if the member's name is not valid in DNS.
#[must_use]
pub fn node_host(member: &Member, domain: &str) -> Option<String> {
    let domain = Some(domain.trim_end_matches('.')).filter(|domain| !domain.is_empty())?.to_ascii_lowercase();
    let name = member.name.trim_end_matches('.').to_ascii_lowercase();
    let label = name.strip_suffix(&domain).and_then(|rest| rest.strip_suffix('.')).unwrap_or(&name);
    let host = [label, ".", &domain].concat();
    // RFC 1035 §2.3.4: at most 63 bytes per label, and 253 for the name as text.
    let fits =
        |l: &str| (1..=63).contains(&l.len()) && l.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_');
    (host.len() <= 253 && label.split('.').all(fits)).then_some(host)
}

/// The host of a URL, without the brackets of IPv6.
#[must_use]
pub fn url_host(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    let host = rest.rsplit_once(':').map_or(rest, |(host, _)| host);
    host.trim_matches(['[', ']'])
}

/// Whether clients may address a member by this host name or IP address. Accepts the member's name (alone or in any
/// domain), a host from its URLs, its public addresses, and loopback.
#[must_use]
pub fn matches_host(member: &Member, host: &str) -> bool {
    let is_loopback = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
    let rest = host.strip_prefix(&member.name).filter(|_| !member.name.is_empty());
    let is_named = rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
    let in_urls = member.peer_urls.iter().chain(&member.client_urls).any(|url| url_host(url) == host);
    let is_public = host.parse().is_ok_and(|ip: IpAddr| member.public.ips.contains(&ip));
    is_loopback || is_named || in_urls || is_public
}

/// The number of members that act as name servers if none are configured.
pub const DEFAULT_NAMESERVERS: usize = 3;

/// The full names of the name servers, in order: the configured ones, or else the first [`DEFAULT_NAMESERVERS`] members
/// by name.
#[must_use]
pub fn nameservers(view: &ClusterView) -> Vec<String> {
    let ClusterSettings { domain, nameservers, .. } = &*view.settings;
    if nameservers.is_empty() {
        let mut hosts: Vec<String> = view.catalog.members.values().filter_map(|m| node_host(m, domain)).collect();
        hosts.sort();
        hosts.truncate(DEFAULT_NAMESERVERS);
        return hosts;
    }
    // A name without dots is a member's name. Any other name is already complete.
    let full = |name: &String| if name.contains('.') { name.clone() } else { format!("{name}.{domain}") };
    nameservers.iter().map(full).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_matches_only_its_own_hosts() {
        let mut member = Member {
            name: "host2".into(),
            peer_urls: vec!["https://[fd00::2]:2380".into()],
            client_urls: vec!["https://two.example:2379".into()],
            ..Member::default()
        };
        member.public.ips = vec!["192.0.2.2".parse().expect("an address")];
        for own in ["host2", "host2.radio.test", "fd00::2", "two.example", "192.0.2.2", "localhost", "127.0.0.9"] {
            assert!(matches_host(&member, own), "{own}");
        }
        for other in ["host1", "host22", "host1.radio.test", "192.0.2.1", "example", ""] {
            assert!(!matches_host(&member, other), "{other}");
        }
        assert!(!matches_host(&Member::default(), ".radio.test"), "a member without a name");
    }

    #[test]
    fn node_host_is_a_valid_dns_name() {
        let host = |name: &str, domain: &str| node_host(&Member { name: name.into(), ..Member::default() }, domain);
        assert_eq!(host("Host1", "Radio.Test.").as_deref(), Some("host1.radio.test"));
        assert_eq!(host("host1.radio.test", "radio.test").as_deref(), Some("host1.radio.test"));
        assert_eq!(host("a.b", "radio.test").as_deref(), Some("a.b.radio.test"));
        for bad in ["", "a b", "a..b", ".", "radio.test.", &"x".repeat(64), &"x.".repeat(125)] {
            let found = host(bad, "radio.test");
            assert!(found.is_none() || bad == "radio.test.", "{bad}: {found:?}");
        }
        assert_eq!(host("host1", ""), None);
    }
}
