//! Determines a client's address, scheme and host from the headers of trusted reverse proxies.

use std::{
    net::{IpAddr, SocketAddr},
    str::FromStr,
};

use autoradio_text::InvalidValue;
use ipnet::IpNet;

use crate::head::RequestHead;

/// An address or a network that an option names, such as that of a reverse proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TrustedNetwork(IpNet);

impl FromStr for TrustedNetwork {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let network = text.trim().parse().or_else(|_| text.trim().parse::<IpAddr>().map(IpNet::from));
        network.map(Self).map_err(|_| "expected an address or a network, such as 127.0.0.1 or 10.0.0.0/8".into())
    }
}

/// Whether `ip` belongs to one of the networks.
#[must_use]
pub fn is_trusted(networks: &[TrustedNetwork], ip: IpAddr) -> bool {
    networks.iter().any(|network| network.0.contains(&ip.to_canonical()))
}

/// The original client of a request, which may be behind reverse proxies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Client {
    /// The client's address. The port is 0 if the proxy did not report it.
    pub address: SocketAddr,
    /// Whether the client connected over TLS.
    pub is_secure: bool,
    /// Whether the client came through a trusted proxy. Such a client may be unable to reach the nodes directly.
    pub is_proxied: bool,
    /// The host that the client requested, with the port if given. Validated, so it is safe to write into any page.
    pub host: Option<String>,
    /// The extra port to which the client connected, if it did not use the HTTP or HTTPS port.
    pub extra_port: Option<u16>,
}

impl Client {
    /// A client that connected directly from `address`, without TLS.
    #[must_use]
    pub fn at(address: SocketAddr) -> Self {
        Self { address, is_secure: false, is_proxied: false, host: None, extra_port: None }
    }

    /// Applies the request's `Host` header and, if the peer is a trusted proxy, its forwarding headers.
    ///
    /// `X-Forwarded-For` takes precedence over `Forwarded`. Nearly every proxy sets `X-Forwarded-For`, but passes
    /// `Forwarded` on unchanged even if the client forged it.
    #[must_use]
    pub fn with_head(mut self, head: &RequestHead, proxies: &[TrustedNetwork]) -> Self {
        self.host = head.header("host").and_then(host);
        if !is_trusted(proxies, self.address.ip()) {
            return self;
        }
        let (mut proto, mut forwarded_host, mut hops) = (None, None, 0_usize);
        let is_standard = head.header("x-forwarded-for").is_none();
        // Walk outwards from the nearest hop. Stop at the first untrusted address, which could have forged all earlier
        // entries.
        for hop in header_items(head, if is_standard { "forwarded" } else { "x-forwarded-for" }).into_iter().rev() {
            hops += 1;
            (proto, forwarded_host) = (parameter(hop, "proto").or(proto), parameter(hop, "host").or(forwarded_host));
            let Some(address) = address(parameter(hop, "for").unwrap_or(hop)) else { break };
            self.address = address;
            if !is_trusted(proxies, address.ip()) {
                break;
            }
        }
        // If every proxy appended a value, use the value from the outermost trusted proxy.
        let outermost = |name| header_items(head, name).into_iter().rev().take(hops.max(1)).next_back();
        let (proto, forwarded_host) =
            (proto.or(outermost("x-forwarded-proto")), forwarded_host.or(outermost("x-forwarded-host")));
        self.is_proxied |= hops > 0 || proto.or(forwarded_host).is_some();
        self.is_secure = proto.map_or(self.is_secure, |proto| proto.eq_ignore_ascii_case("https"));
        self.host = forwarded_host.and_then(host).or(self.host);
        let default_port = if self.is_secure { 443 } else { 80 };
        let port = outermost("x-forwarded-port")
            .and_then(|port| port.parse::<u16>().ok())
            .filter(|port| *port != default_port);
        if let Some((host, port)) =
            self.host.as_mut().filter(|host| host.ends_with(']') || !host.contains(':')).zip(port)
        {
            host.push_str(&format!(":{port}"));
        }
        self
    }

    /// `http` or `https`.
    #[must_use]
    pub fn scheme(&self) -> &'static str {
        if self.is_secure { "https" } else { "http" }
    }

    /// The server's base URL as this client sees it, such as `https://radio.example`.
    #[must_use]
    pub fn base_url(&self) -> Option<String> {
        self.host.as_ref().map(|host| format!("{}://{host}", self.scheme()))
    }
}

/// The comma-separated items of all headers with this name.
fn header_items<'a>(head: &'a RequestHead, name: &str) -> Vec<&'a str> {
    head.headers.iter().filter(|(n, _)| n == name).flat_map(|(_, value)| value.split(',')).map(str::trim).collect()
}

/// A parameter of one hop in `Forwarded` (RFC 7239 §4).
fn parameter<'a>(hop: &'a str, name: &str) -> Option<&'a str> {
    let mut pairs = hop.split(';').filter_map(|pair| pair.trim().split_once('='));
    pairs.find(|(n, _)| n.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim_matches('"'))
}

fn address(text: &str) -> Option<SocketAddr> {
    text.parse().ok().or_else(|| Some(SocketAddr::new(text.trim_matches(['[', ']']).parse().ok()?, 0)))
}

/// Validates a host and optional port, because responses echo them.
fn host(text: &str) -> Option<String> {
    let is_valid =
        (1..=255).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_alphanumeric() || b"-.:[]_".contains(&b));
    is_valid.then(|| text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::head::{HeadResult, parse_head};

    #[test]
    fn forwarding_headers_are_used_only_from_trusted_proxies() {
        let all = "X-Forwarded-For: 192.0.2.7|X-Forwarded-Proto: https|X-Forwarded-Host: radio.test";
        for (peer, headers, seen) in [
            ("10.0.0.1", all, "192.0.2.7 https://radio.test"),
            ("::ffff:10.0.0.1", all, "192.0.2.7 https://radio.test"),
            ("192.0.2.9", all, "192.0.2.9 http://inside"),
            ("10.0.0.1", "X-Forwarded-For: 10.6.6.6, 192.0.2.7|X-Forwarded-For: 10.0.0.2", "192.0.2.7 http://inside"),
            ("10.0.0.1", "X-Forwarded-For: 192.0.2.6, unknown", "10.0.0.1 http://inside"),
            ("10.0.0.1", "Forwarded: for=192.0.2.6|X-Forwarded-For: 192.0.2.7", "192.0.2.7 http://inside"),
            (
                "10.0.0.1",
                "Forwarded: for=192.0.2.6;host=b, For=\"[2001:db8::1]:4\";proto=https;host=a",
                "2001:db8::1 https://a",
            ),
            (
                "10.0.0.1",
                "Forwarded: for=192.0.2.7;proto=https;host=a|X-Forwarded-For: 192.0.2.7",
                "192.0.2.7 http://inside",
            ),
            (
                "10.0.0.1",
                "X-Forwarded-For: 192.0.2.7, 10.0.0.2|X-Forwarded-Host: made.up, a, b|X-Forwarded-Proto: https, http",
                "192.0.2.7 https://a",
            ),
            ("10.0.0.1", "X-Forwarded-Host: <a>|X-Forwarded-Port: 8443", "10.0.0.1 http://inside:8443"),
        ] {
            let text = format!("GET / HTTP/1.1|Host: inside|{headers}||").replace('|', "\r\n");
            let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
            let client = Client::at(address(peer).unwrap()).with_head(&head, &["10.0.0.0/8".parse().unwrap()]);
            assert_eq!(format!("{} {}", client.address.ip(), client.base_url().unwrap()), seen, "{headers}");
        }
    }
}
