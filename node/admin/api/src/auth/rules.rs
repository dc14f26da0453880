//! Decides whether a request's origin is safe for credentials. No IO.

use autoradio_icy::{forwarded::Client, head::RequestHead};

/// Whether a browser sent the request for a page of another origin. Other clients send neither of the two headers.
pub(super) fn is_cross_origin(client: &Client, head: &RequestHead) -> bool {
    if let Some(site) = head.header("sec-fetch-site") {
        return !matches!(site, "same-origin" | "none");
    }
    // Browsers omit `Sec-Fetch-Site` over plain HTTP and in WebSocket handshakes.
    let Some(origin) = head.header("origin") else { return false };
    let (Some((scheme, authority)), Some(host)) = (origin.split_once("://"), &client.host) else { return true };
    let default_port = if scheme == "https" { ":443" } else { ":80" };
    let is_downgrade = client.is_secure && scheme != "https";
    is_downgrade || !authority.eq_ignore_ascii_case(host.strip_suffix(default_port).unwrap_or(host))
}

/// The API token or ticket in a request. Scripts cannot add headers to a WebSocket handshake, so they offer the
/// subprotocol `ticket.TICKET` instead.
pub(super) fn bearer(head: &RequestHead) -> Option<&str> {
    let authorization = head.header("authorization").and_then(|value| value.split_once(' '));
    let in_header = authorization.filter(|(scheme, _)| scheme.eq_ignore_ascii_case("bearer"));
    in_header.map(|(_, token)| token.trim()).or_else(|| {
        head.header("sec-websocket-protocol")?.split(',').find_map(|protocol| protocol.trim().strip_prefix("ticket."))
    })
}

#[cfg(test)]
pub(super) mod tests {
    use std::net::SocketAddr;

    use autoradio_admin::logins::{Unencrypted, check_encryption};
    use autoradio_icy::{
        forwarded::TrustedNetwork,
        head::{HeadResult, parse_head},
    };

    use super::*;

    /// The trusted proxies: one on another machine, and one on loopback.
    fn proxies() -> [TrustedNetwork; 2] {
        ["10.0.0.1", "127.0.0.9"].map(|address| address.parse().unwrap())
    }

    /// A plain HTTP request from `peer`, with `|` between the headers.
    pub(in crate::auth) fn request(peer: &str, headers: &str) -> (Client, RequestHead) {
        let text = format!("GET / HTTP/1.1|Host: radio.test|{headers}||").replace('|', "\r\n");
        let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
        (Client::at(SocketAddr::new(peer.parse().unwrap(), 9)).with_head(&head, &proxies()), head)
    }

    #[test]
    fn credentials_need_https_loopback_or_a_trusted_proxy() {
        use Unencrypted::{Direct, PlainProxy, UntrustedProxy};
        for (peer, headers, expected) in [
            ("127.0.0.1", "", Ok(())),
            ("::1", "", Ok(())),
            ("192.0.2.7", "", Err(Direct)),
            ("192.0.2.7", "X-Forwarded-Proto: https|X-Forwarded-For: 127.0.0.1", Err(UntrustedProxy)),
            ("127.0.0.1", "X-Forwarded-For: 192.0.2.7", Err(UntrustedProxy)),
            ("10.0.0.1", "", Ok(())),
            ("10.0.0.1", "X-Forwarded-For: 192.0.2.7", Ok(())),
            ("10.0.0.1", "X-Forwarded-For: 192.0.2.7|X-Forwarded-Proto: https", Ok(())),
            ("10.0.0.1", "Forwarded: for=192.0.2.7;proto=http", Err(PlainProxy)),
            ("127.0.0.9", "X-Forwarded-For: 192.0.2.7|X-Forwarded-Proto: http", Err(PlainProxy)),
            ("127.0.0.9", "X-Forwarded-Proto: http", Err(PlainProxy)),
            ("127.0.0.9", "X-Forwarded-For: 127.0.0.1|X-Forwarded-Proto: http", Ok(())),
        ] {
            let (client, head) = request(peer, headers);
            assert_eq!(check_encryption(&client, &head, &proxies()), expected, "{peer} {headers}");
            assert_eq!(check_encryption(&Client { is_secure: true, ..client }, &head, &proxies()), Ok(()));
        }
    }

    #[test]
    fn requests_from_other_origins_are_recognized() {
        for (headers, expected) in [
            ("", false),
            ("Sec-Fetch-Site: same-origin|Origin: https://proxy.test", false),
            ("Sec-Fetch-Site: same-site", true),
            ("Origin: http://radio.test", false),
            ("Origin: http://radio.test:8000", true),
            ("Origin: http://www.radio.test", true),
            ("Origin: null", true),
            ("Origin: https://radio.test|X-Forwarded-Proto: https|X-Forwarded-Host: radio.test:443", false),
            ("Origin: http://radio.test|X-Forwarded-Proto: https", true),
        ] {
            let (client, head) = request("10.0.0.1", headers);
            assert_eq!(is_cross_origin(&client, &head), expected, "{headers}");
        }
    }

    #[test]
    fn bearer_comes_from_the_header_or_the_subprotocol() {
        for (headers, expected) in [
            ("Authorization: bearer abc", Some("abc")),
            ("Authorization: Basic YTpi", None),
            ("Authorization: Basic YTpi|Sec-WebSocket-Protocol: autoradio, ticket.abc", Some("abc")),
        ] {
            assert_eq!(bearer(&request("::1", headers).1), expected, "{headers}");
        }
    }
}
