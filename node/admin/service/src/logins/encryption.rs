//! Decides whether a connection is safe for a password or a token. No IO.

use autoradio_icy::{
    forwarded::{Client, TrustedNetwork, is_trusted},
    head::RequestHead,
};

/// Headers that show that a request has passed through a proxy.
const PROXY_HEADERS: [&str; 6] =
    ["forwarded", "via", "x-forwarded-for", "x-forwarded-host", "x-forwarded-proto", "x-real-ip"];

/// Why credentials may have crossed a network unencrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Unencrypted {
    #[error(
        "Logins and API tokens are not accepted over plain HTTP, because others on the network could read them. Use \
         this node's https:// address. For a link that works without a certificate, run this on the node: radioctl \
         console. To accept the risk instead, run: radioctl cluster set insecure-logins true"
    )]
    Direct,
    #[error(
        "Logins and API tokens are not accepted through this proxy, because the node cannot tell whether it uses \
         HTTPS. Enable HTTPS at the proxy, and add its address to trusted-proxies in /etc/autoradio/autoradio.toml. \
         To accept the risk instead, run: radioctl cluster set insecure-logins true"
    )]
    UntrustedProxy,
    #[error(
        "Logins and API tokens are not accepted over plain HTTP, and the proxy reports that this request used it. Use \
         the proxy's https:// address, or enable HTTPS at the proxy. To accept the risk instead, run: radioctl cluster \
         set insecure-logins true"
    )]
    PlainProxy,
}

/// Accepts a request that came over HTTPS, from loopback, or through a trusted proxy that does not report plain HTTP.
pub fn check_encryption(client: &Client, head: &RequestHead, proxies: &[TrustedNetwork]) -> Result<(), Unencrypted> {
    if client.is_secure {
        return Ok(());
    }
    let has = |name: &str| head.header(name).is_some();
    let is_loopback = client.address.ip().to_canonical().is_loopback();
    if client.is_proxied || is_trusted(proxies, client.address.ip()) {
        let forwarded = head.header("forwarded").unwrap_or_default().to_ascii_lowercase();
        let reports_http = has("x-forwarded-proto") || forwarded.contains("proto=");
        // If the proxy does not name its client, a loopback address is the proxy's own.
        let is_local = is_loopback && (has("x-forwarded-for") || forwarded.contains("for="));
        return if reports_http && !is_local { Err(Unencrypted::PlainProxy) } else { Ok(()) };
    }
    match (PROXY_HEADERS.into_iter().any(has), is_loopback) {
        (true, _) => Err(Unencrypted::UntrustedProxy),
        (false, true) => Ok(()),
        (false, false) => Err(Unencrypted::Direct),
    }
}
