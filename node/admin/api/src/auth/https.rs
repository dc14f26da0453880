//! Sends a browser whose login would be refused to an address with HTTPS.

use autoradio_admin::Context;
use autoradio_icy::{forwarded::Client, head::RequestHead};
use autoradio_placement::routing::extra_ports::base_url_for;
use axum::http::uri::Authority;

use autoradio_admin::logins::{Unencrypted, check_encryption};

/// A base URL with HTTPS. It keeps the name `host` if this node's certificate covers it, and else names a node.
pub(crate) fn https_base(context: &Context, host: Option<&str>) -> Option<String> {
    let view = context.view.now();
    let members = view.catalog.members.get(&view.me).into_iter().chain(view.catalog.members.values());
    let mut node_urls = members.filter_map(|member| base_url_for(&view, member, true, None));
    let now_s = i64::try_from(context.clock.now_ms() / 1_000).unwrap_or(i64::MAX);
    let certificate = context.https.certificate.get().filter(|it| now_s <= it.info.not_after_s);
    let covered = host.filter(|host| certificate.is_some_and(|it| it.covers(host)));
    match (covered, context.http.https_ports.open()) {
        (Some(host), Some(443)) => Some(format!("https://{host}")),
        (Some(host), Some(port)) => Some(format!("https://{host}:{port}")),
        _ => node_urls.next(),
    }
}

/// The base URL to which the console redirects this request. `None` if the node accepts logins on this connection, if
/// the cluster has no HTTPS, or if the client uses a proxy and may be unable to reach the nodes.
#[must_use]
pub fn login_redirect(context: &Context, client: &Client, head: &RequestHead) -> Option<String> {
    let is_refused = check_encryption(client, head, &context.http.config.trusted_proxies) == Err(Unencrypted::Direct);
    if !is_refused || context.view.now().settings.insecure_logins {
        return None;
    }
    let authority = client.host.as_ref().and_then(|host| host.parse::<Authority>().ok());
    https_base(context, authority.as_ref().map(Authority::host)).or_else(|| {
        let https = context.https.self_signed(&context.http.config.https_listen)?;
        let is_reachable = !https.address.ip().is_loopback() && context.http.https_ports.open().is_some();
        is_reachable.then(|| https.url())
    })
}
