//! Keeps relays and downloads from connecting to private networks or to the cluster's own nodes.

use std::net::IpAddr;

use autoradio_machine::{Catalog, Member, Mount, Setting};
use autoradio_text::{address::not_public, redact};
use url::{Host, Url};

use crate::nodes::host::url_host;

/// Appended to the error for a forbidden address. It ends with the label of the console's checkbox, and radioctl adds
/// the option.
const HINT: &str = "to connect to it anyway, an owner can allow private addresses";

/// Why a relay may not use a URL.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AddressError {
    /// The URL, given without its secrets, cannot be parsed.
    #[error("{0:?} is not a valid URL: {1}")]
    InvalidUrl(String, url::ParseError),
    /// The URL, given without its secrets, names no server.
    #[error("{0:?} has no host")]
    NoHost(String),
    /// The address is in the range with this description.
    #[error("{0} is not a public address ({1}); {HINT}")]
    NotPublic(IpAddr, &'static str),
    /// The address belongs to the node with this name.
    #[error("{0} is the address of {1}, one of the station's servers; {HINT}")]
    MemberAddress(IpAddr, String),
    /// The host name belongs to the node with this name.
    #[error("{0} is {1}, one of the station's servers; {HINT}")]
    MemberName(String, String),
    /// The host name is `localhost`.
    #[error("localhost is this machine; {HINT}")]
    Localhost,
}

/// Checks the host of a URL, and the address that a relay is about to connect to.
///
/// # Errors
/// The host or address is forbidden.
pub fn check_destination(catalog: &Catalog, host: &str, ip: IpAddr) -> Result<(), AddressError> {
    check_address(catalog, ip)?;
    check_host(catalog, host)
}

/// Checks the URLs of a mount's relays as far as possible without a DNS lookup, and rejects forbidden ones. Resolved addresses are
/// checked when the relay connects.
///
/// # Errors
/// A URL is invalid or forbidden.
pub fn check_relay(catalog: &Catalog, mount: &Mount) -> Result<(), AddressError> {
    let relays = mount.relay.iter().chain(mount.shows.iter().filter_map(|show| show.relay()));
    relays
        .filter(|relay| !relay.allow_private)
        .flat_map(|relay| &relay.urls)
        .try_for_each(|url| check_url(catalog, url))
}

/// Like [`check_relay`], for one URL.
///
/// # Errors
/// The URL is invalid or forbidden.
pub fn check_url(catalog: &Catalog, url: &str) -> Result<(), AddressError> {
    let shown = || redact::url(url);
    let parsed = Url::parse(url).map_err(|error| AddressError::InvalidUrl(shown(), error))?;
    match parsed.host() {
        Some(Host::Ipv4(ip)) => check_address(catalog, ip.into()),
        Some(Host::Ipv6(ip)) => check_address(catalog, ip.into()),
        Some(Host::Domain(name)) => check_host(catalog, name.trim_end_matches('.')),
        None => Err(AddressError::NoHost(shown())),
    }
}

fn check_address(catalog: &Catalog, ip: IpAddr) -> Result<(), AddressError> {
    let ip = ip.to_canonical();
    if let Some(kind) = not_public(ip) {
        return Err(AddressError::NotPublic(ip, kind));
    }
    let is_ours = |host: &str| host.parse::<IpAddr>().is_ok_and(|own| own.to_canonical() == ip);
    let own = catalog.members.values().find(|member| {
        let urls = member.peer_urls.iter().chain(&member.client_urls);
        member.public.ips.iter().any(|own| own.to_canonical() == ip) || urls.map(|url| url_host(url)).any(is_ours)
    });
    own.map_or(Ok(()), |member| Err(AddressError::MemberAddress(ip, member.name.clone())))
}

/// Rejects `localhost` and the names of cluster members.
fn check_host(catalog: &Catalog, host: &str) -> Result<(), AddressError> {
    if host.eq_ignore_ascii_case("localhost") {
        return Err(AddressError::Localhost);
    }
    let domain = catalog.settings.get(&Setting::Domain).map(String::as_str).unwrap_or_default();
    let own = catalog.members.values().find(|member| is_name_of(member, domain, host));
    own.map_or(Ok(()), |member| Err(AddressError::MemberName(host.into(), member.name.clone())))
}

/// Whether `host` is a member's name, either bare or within the cluster's domain. `stream.example.org` does not match a
/// node `stream` in another domain. Addresses are checked separately.
fn is_name_of(member: &Member, domain: &str, host: &str) -> bool {
    let within = host.strip_suffix(domain).and_then(|host| host.strip_suffix('.')).filter(|_| !domain.is_empty());
    let urls = member.peer_urls.iter().chain(&member.client_urls).map(|url| url_host(url));
    let mut names = urls.chain([member.name.as_str()]).filter(|name| !name.is_empty());
    names.any(|name| name.eq_ignore_ascii_case(host) || within.is_some_and(|within| name.eq_ignore_ascii_case(within)))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::example::Example;

    #[test]
    fn only_public_addresses_outside_the_cluster_are_allowed() {
        let mut it = Example::nodes(2);
        it.member(2).public.ips = vec!["9.9.9.9".parse().unwrap(), "2620:fe::9".parse().unwrap()];
        it.member(1).peer_urls = vec!["https://[2a00::1]:2380".into()];
        let check = |ip: &str| check_address(&it.view.catalog, ip.parse().unwrap());
        for good in ["1.1.1.1", "172.32.0.1", "100.128.0.1", "2606:4700::1111", "64:ff9b::101:101", "2002:101:101::1"] {
            assert_eq!(check(good), Ok(()), "{good}");
        }
        for bad in [
            "0.0.0.0",
            "10.1.2.3",
            "100.64.0.1",
            "100.127.255.255",
            "127.0.0.1",
            "169.254.169.254",
            "172.31.255.255",
            "192.168.0.1",
            "224.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::127.0.0.1",
            "::ffff:10.0.0.1",
            "64:ff9b::a00:1",
            "64:ff9b:1::1",
            "2002:7f00:1::",
            "2001::1",
            "fe80::1",
            "fec0::1",
            "fd00::1",
            "ff02::1",
            "9.9.9.9",
            "::ffff:9.9.9.9",
            "2620:fe::9",
            "2a00::1",
        ] {
            assert!(check(bad).is_err(), "{bad}");
        }
        assert!(check("9.9.9.9").unwrap_err().to_string().contains("host2"));
    }

    #[test]
    fn node_names_are_rejected() {
        let mut it = Example::nodes(2);
        it.member(1).peer_urls = vec!["https://inner.radio.test:2380".into()];
        it.view.catalog.settings = Arc::new([(Setting::Domain, "radio.test".to_owned())].into());
        let check = |host: &str| check_host(&it.view.catalog, host);
        assert_eq!((check("radio.example.org"), check("host1.example.org")), (Ok(()), Ok(())));
        for own in ["host2", "host1.radio.test", "localhost", "inner.radio.test"] {
            assert!(check(own).is_err(), "{own}");
        }
    }

    #[test]
    fn forbidden_url_is_rejected_without_a_lookup() {
        let it = Example::nodes(2);
        let check = |url: &str, allow_private| {
            let relay = autoradio_machine::Relay {
                urls: vec!["https://radio.example.org/a".into(), url.into()],
                allow_private,
                on_demand: false,
            };
            check_relay(&it.view.catalog, &Mount { relay: Some(relay), ..Mount::default() })
        };
        assert_eq!(check("http://1.1.1.1:8000/a", false), Ok(()));
        for bad in ["http://10.1.2.3/a", "http://[::1]/a", "http://0x7f.1/a", "http://LOCALHOST./a", "http://host2/a"] {
            assert!(check(bad, false).unwrap_err().to_string().ends_with("allow private addresses"), "{bad}");
            assert_eq!(check(bad, true), Ok(()), "{bad}");
        }
    }
}
