//! Client TLS with the cluster's own CA, used when `--listen-client-urls` has `https://` and no files are given.
//!
//! Voters hold the CA key and issue their own certificate. Learners request one from a voter. The certificate stays in
//! memory. Clients must present a certificate from the same CA.

use std::{collections::BTreeSet, net::SocketAddr, sync::Arc, time::Duration};

use autoradio_cluster::{
    membership::{ServerCertificateError, certify_server},
    raft::RaftHandle,
    tls::{self, ReloadableTls},
    trust::{CERTIFICATE_LIFETIME, TrustError, Validity},
};
use autoradio_etcd::server::{Listener, Port};
use autoradio_placement::nodes::host::url_host;
use autoradio_runtime::backoff::Backoff;
use rustls::{
    ServerConfig,
    pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer},
};
use tokio::net::TcpListener;

use crate::{config::Config, context::Context};

/// How often to check whether a CA has appeared or changed.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Initial and maximum delay after a failure.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));

/// Fixed jitter value that schedules renewal at two thirds of a certificate's lifetime. The cluster issues this
/// certificate itself, so renewals need not be spread out.
const RENEWAL_JITTER: u8 = 128;

/// Why a certificate could not be obtained.
#[derive(Debug, thiserror::Error)]
enum CertificateError {
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error(transparent)]
    Request(#[from] ServerCertificateError),
    #[error(transparent)]
    Tls(#[from] rustls::Error),
}

/// The current certificate's CA, host names and validity.
struct ActiveCertificate {
    ca: CertificateDer<'static>,
    hosts: Vec<String>,
    validity: Validity,
    live: Arc<ReloadableTls>,
}

/// Accepts TLS connections on the listening sockets once a certificate exists, and renews the certificate.
pub(super) struct ClusterTlsServer {
    context: Context,
    port: Port,
    listeners: Vec<TcpListener>,
    in_use: Option<ActiveCertificate>,
}

impl ClusterTlsServer {
    pub(super) fn new(context: Context, port: Port, listeners: Vec<TcpListener>) -> Self {
        Self { context, port, listeners, in_use: None }
    }

    /// Serves clients until the node stops. Connections wait until the first certificate exists.
    pub(super) async fn serve(&mut self) {
        if self.listeners.is_empty() && self.in_use.is_none() {
            return;
        }
        let context = self.context.clone();
        let (mut backoff, mut warned) = (Backoff::new(RETRY.0, RETRY.1), false);
        loop {
            let mut wait = POLL_INTERVAL;
            let hosts = hosts(&context.config, context.view.now().settings.domain());
            let ca = context.raft.peers().keyring().credentials().map(|now| now.ca().clone());
            if ca.is_none() && !warned {
                warned = true;
                tracing::info!("https:// clients wait until the cluster has its CA");
            }
            let now_ms = context.raft.clock().now_ms();
            if ca.is_some_and(|ca| is_due(self.in_use.as_ref(), &ca, &hosts, now_ms / 1_000)) {
                let made = context.stop.run_until_cancelled(obtain_certificate(&context.raft, &hosts)).await;
                match made {
                    None => return,
                    Some(Ok(certified)) => {
                        tracing::info!(?hosts, "serving clients over TLS with a certificate from the cluster's CA");
                        self.install(certified, hosts);
                        backoff.reset();
                    }
                    Some(Err(error)) => {
                        tracing::warn!(%error, "cannot obtain a certificate for the client port; retrying");
                        wait = backoff.next_delay();
                    }
                }
            }
            if context.stop.run_until_cancelled(tokio::time::sleep(wait)).await.is_none() {
                return;
            }
        }
    }

    /// Installs a certificate. The first one also starts the listeners.
    fn install(&mut self, NewCertificate { mut config, ca, validity }: NewCertificate, hosts: Vec<String>) {
        self.context.https.certificate.serve_by_sni(&mut config);
        let live = match self.in_use.take() {
            Some(before) => {
                before.live.replace(config);
                before.live
            }
            None => ReloadableTls::new(config),
        };
        for listener in self.listeners.drain(..) {
            let own = (self.port.clone(), Listener::Tls(listener, live.clone()));
            self.context
                .supervisor
                .supervise("TLS server for clients", own, |(port, listener), _| Box::pin(port.serve(listener)));
        }
        self.in_use = Some(ActiveCertificate { ca, hosts, validity, live });
    }
}

/// Whether a new certificate is needed, because the CA or the node's names changed or renewal is due.
fn is_due(in_use: Option<&ActiveCertificate>, ca: &CertificateDer<'static>, hosts: &[String], now_s: u64) -> bool {
    in_use.is_none_or(|now| now.ca != *ca || now.hosts != hosts || now.validity.is_due(now_s, RENEWAL_JITTER))
}

struct NewCertificate {
    config: ServerConfig,
    ca: CertificateDer<'static>,
    validity: Validity,
}

/// Creates a key and a certificate. An isolated node uses its own clock. If that clock turns out to be wrong, the
/// certificate is renewed.
async fn obtain_certificate(raft: &RaftHandle, hosts: &[String]) -> Result<NewCertificate, CertificateError> {
    let failed = |error: rcgen::Error| TrustError::Crypto {
        what: "generating the client port's key",
        reason: error.to_string(),
    };
    let (key, keyring) = (autoradio_cluster::trust::generate_key().map_err(failed)?, raft.peers().keyring());
    let (issued, ca) = match keyring.authority() {
        Some(authority) => {
            let now_s = keyring.time().now_ms() / 1_000;
            let issued = authority.issue_server(hosts, key.public_key_raw(), now_s, CERTIFICATE_LIFETIME)?;
            (issued, authority.certificate().clone())
        }
        None => certify_server(raft, &key, hosts).await?,
    };
    let secret = PrivateKeyDer::Pkcs8(PrivatePkcs8KeyDer::from(key.serialize_der()));
    let validity = issued.validity;
    let config = tls::mutual_tls_config(vec![issued.certificate, ca.clone()], secret, ca.clone())?;
    Ok(NewCertificate { config, ca, validity })
}

/// The host names and addresses that clients may use for this node.
pub(super) fn hosts(config: &Config, domain: Option<&str>) -> Vec<String> {
    let of_url = |url: &String| url_host(url).to_owned();
    let listened = config.client_tls.listen.iter().map(SocketAddr::ip).filter(|ip| !ip.is_unspecified());
    let mut hosts: BTreeSet<String> = config.peer_urls.iter().chain(&config.client_urls).map(of_url).collect();
    hosts.extend(listened.chain(config.public_ips.iter().copied()).map(|ip| ip.to_string()));
    hosts.extend(domain.map(|domain| format!("{}.{domain}", config.name)));
    hosts.extend([config.name.clone(), "localhost".into(), "127.0.0.1".into()]);
    hosts.into_iter().filter(|host| host.is_ascii() && !host.is_empty()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_called_by_all_its_names_and_addresses() {
        let mut config = crate::config::fixture::config();
        config.peer_urls = vec!["https://host2.example:2380".into()];
        config.client_urls = vec!["https://[fd00::2]:2379".into()];
        config.client_tls.listen = vec!["0.0.0.0:2379".parse().unwrap(), "192.0.2.2:2379".parse().unwrap()];
        assert_eq!(
            hosts(&config, Some("radio.test")),
            ["127.0.0.1", "192.0.2.2", "fd00::2", "host2", "host2.example", "host2.radio.test", "localhost"]
        );
    }
}
