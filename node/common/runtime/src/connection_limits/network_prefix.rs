//! Groups IP addresses by the customer that they probably belong to.

use std::{
    fmt,
    net::{IpAddr, Ipv6Addr},
};

/// IPv6 prefix length commonly assigned to a home, a server or a phone.
const HOME_BITS: u8 = 64;
/// The IPv6 prefix length that is assigned to a company, or to anyone who requests it. One such prefix contains 65,536
/// home (/64) prefixes.
const SITE_BITS: u8 = 48;

/// A range of IP addresses that probably belongs to a single customer of an ISP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NetworkPrefix {
    first: IpAddr,
    bits: u8,
}

impl NetworkPrefix {
    /// Returns the IPv4 address itself, or the /64 of an IPv6 address.
    pub fn home(address: IpAddr) -> Self {
        Self::of(address, HOME_BITS)
    }

    /// Returns the IPv4 address itself, or the /48 of an IPv6 address. A /48 is the largest common assignment, and its
    /// owner could use a different /64 for each connection.
    pub fn site(address: IpAddr) -> Self {
        Self::of(address, SITE_BITS)
    }

    fn of(address: IpAddr, bits: u8) -> Self {
        match address.to_canonical() {
            IpAddr::V4(v4) => Self { first: v4.into(), bits: 32 },
            IpAddr::V6(v6) => {
                let first = Ipv6Addr::from_bits(v6.to_bits() & !(u128::MAX >> bits));
                Self { first: first.into(), bits }
            }
        }
    }
}

impl fmt::Display for NetworkPrefix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.first, self.bits)
    }
}

/// Whether the address is loopback, private or link-local. Many clients may share such an address, for example behind a
/// local proxy, a container gateway or a router.
pub(super) fn is_private(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(v4) => v4.is_loopback() || v4.is_private() || v4.is_link_local(),
        IpAddr::V6(v6) => v6.is_loopback() || v6.is_unique_local() || v6.is_unicast_link_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ip(text: &str) -> IpAddr {
        text.parse().expect("the address is valid")
    }

    #[test]
    fn addresses_are_grouped_by_prefix_and_mapped_ipv4_is_canonical() {
        assert_eq!(NetworkPrefix::home(ip("192.0.2.1")), NetworkPrefix::home(ip("::ffff:192.0.2.1")));
        assert_ne!(NetworkPrefix::site(ip("192.0.2.1")), NetworkPrefix::site(ip("192.0.2.2")));
        assert_eq!(NetworkPrefix::home(ip("2001:db8:1:2::1")), NetworkPrefix::home(ip("2001:db8:1:2:ffff::9")));
        assert_ne!(NetworkPrefix::home(ip("2001:db8:1:2::1")), NetworkPrefix::home(ip("2001:db8:1:3::1")));
        assert_eq!(NetworkPrefix::site(ip("2001:db8:1:2::1")), NetworkPrefix::site(ip("2001:db8:1:3::1")));
        assert_ne!(NetworkPrefix::site(ip("2001:db8:1:2::1")), NetworkPrefix::site(ip("2001:db8:2:2::1")));
    }

    #[test]
    fn private_addresses_are_recognized() {
        for private in ["127.0.0.1", "::1", "10.1.2.3", "172.17.0.1", "::ffff:192.168.1.1", "fd00::1", "fe80::1"] {
            assert!(is_private(ip(private)), "{private}");
        }
        for public in ["192.0.2.1", "100.64.0.1", "2001:db8::1"] {
            assert!(!is_private(ip(public)), "{public}");
        }
    }
}
