//! Chooses an address at which a node accepts console logins.

use std::{net::SocketAddr, time::Duration};

use autoradio_placement::routing::extra_ports::base_url_for;
use autoradio_proto::failure;
use tokio::time::timeout;
use tonic::Status;

use crate::{Context, service::view_now};

const CERTIFICATE_TIMEOUT: Duration = Duration::from_secs(2);

const HOW_TO_GET_HTTPS: &str = "If the node should have a certificate, run: radioctl cert show. For a self-signed one, \
    start the node with --https-listen 0.0.0.0:443. If a trusted proxy serves HTTPS, replace the start of the link with \
    the proxy's address.";

/// The base URL for a login link.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ConsoleUrl {
    pub(super) base: String,
    /// How to use the link from another machine; empty if it works from anywhere.
    pub(super) advice: String,
}

/// Prefers trusted HTTPS, at this node if possible, and then this node's self-signed certificate. Plain HTTP is accepted
/// only from loopback, unless `insecure-logins` is on.
pub(super) async fn choose(context: &Context) -> Result<ConsoleUrl, Status> {
    if context.https.self_signed_file.is_some() {
        // A node that has just started is still loading its certificate. The status reports a failure to load it.
        let _may_time_out = timeout(CERTIFICATE_TIMEOUT, context.https.certificate.wait_until_set()).await;
    }
    let (view, config) = (&view_now(context), &context.http.config);
    let members = &view.catalog.members;
    let me = members.get(&view.me);
    let https = me.into_iter().chain(members.values()).find_map(|member| base_url_for(view, member, true, None));
    let trusted = context.https.trusted_host().zip(context.http.https_ports.open()).map(|(host, port)| match port {
        443 => format!("https://{host}"),
        port => format!("https://{host}:{port}"),
    });
    if let Some(base) = https.or(trusted) {
        return Ok(ConsoleUrl { base, advice: String::new() });
    }
    let (insecure_logins, is_port_usable) =
        (view.settings.insecure_logins, context.http.https_ports.problem().is_none());
    if let Some(https) = context.https.self_signed(&config.https_listen).filter(|_| is_port_usable && !insecure_logins)
    {
        let advice = format!(
            "The browser will warn about this node's self-signed certificate. Continue if its SHA-256 fingerprint is:\n{}",
            https.fingerprint
        );
        return Ok(ConsoleUrl { base: https.url(), advice });
    }
    let plain = me.and_then(|me| base_url_for(view, me, false, None));
    without_https(plain, insecure_logins, &config.http_listen, me.map_or("this node", |me| me.name.as_str()))
}

fn without_https(
    public: Option<String>,
    insecure_logins: bool,
    http_listen: &[SocketAddr],
    node: &str,
) -> Result<ConsoleUrl, Status> {
    let local = http_listen.iter().find(|address| address.ip().is_loopback() || address.ip().is_unspecified());
    let (base, advice) = match (public, local) {
        (Some(base), _) if insecure_logins => {
            (base, "The link uses plain HTTP, so others on the network can take over the session.".to_owned())
        }
        (_, Some(local)) => {
            let address =
                if local.ip().is_unspecified() { format!("localhost:{}", local.port()) } else { local.to_string() };
            let advice = format!(
                "The cluster has no HTTPS, so the link works only on {node} itself. From another machine, run \
                 `ssh -L 8080:{address} HOST`, and replace the start of the link with http://localhost:8080."
            );
            (format!("http://{}", address.strip_suffix(":80").unwrap_or(&address)), advice)
        }
        (Some(base), None) => {
            let advice = format!(
                "The cluster has no HTTPS and {node} does not listen on loopback, so it will refuse this link. To \
                 accept logins over plain HTTP, run: radioctl cluster set insecure-logins true."
            );
            (base, advice)
        }
        (None, None) => return Err(failure::conflict(format!("{node} has no HTTP port; use another node"))),
    };
    Ok(ConsoleUrl { base, advice: format!("{advice}\n{HOW_TO_GET_HTTPS}") })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn url(insecure_logins: bool, listen: &str) -> ConsoleUrl {
        without_https(Some("http://192.0.2.1".into()), insecure_logins, &[listen.parse().unwrap()], "host1").unwrap()
    }

    #[test]
    fn plain_http_uses_loopback_unless_insecure_logins_are_allowed() {
        assert_eq!(url(false, "[::]:80").base, "http://localhost");
        assert_eq!(url(false, "127.0.0.2:8080").base, "http://127.0.0.2:8080");
        assert!(url(false, "0.0.0.0:80").advice.contains("ssh -L 8080:localhost:80 HOST"));
        assert_eq!(url(true, "[::]:80").base, "http://192.0.2.1");
    }

    #[test]
    fn node_without_loopback_explains_the_opt_out() {
        assert!(url(false, "192.0.2.1:80").advice.contains("insecure-logins true"));
        assert!(without_https(None, false, &[], "host1").is_err());
    }
}
