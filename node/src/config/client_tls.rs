//! Resolves the addresses and TLS files of the client port (2379) from etcd's options and from `/etc/autoradio`.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

use autoradio_cluster::tls::TlsFiles;

use super::{
    ConfigError, HostFacts,
    args::Options,
    resolve::invalid_option,
    urls::{Scheme, listen_urls, urls},
};

const LISTEN: &str = "listen-client-urls";
const BOTH: [Scheme; 2] = [Scheme::Http, Scheme::Https];

/// etcd's port.
const PORT: u16 = 2379;

/// The TLS files that are used automatically if they exist: the operator's CA certificate, this node's certificate, and
/// this node's key.
const OWN_FILES: [&str; 3] =
    ["/etc/autoradio/etcd_ca.pem", "/etc/autoradio/etcd_client.pem", "/etc/autoradio/etcd_client.key"];

/// TLS settings of the client port.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientTls {
    /// Addresses that accept TLS clients.
    pub listen: Vec<SocketAddr>,
    /// Certificate, key and client CAs. `None` uses the cluster's own CA.
    pub files: Option<TlsFiles>,
}

/// The certificate files found in `/etc/autoradio`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct OwnFiles {
    ca: Option<PathBuf>,
    pair: Option<(PathBuf, PathBuf)>,
}

impl OwnFiles {
    /// Checks which of the files exist.
    pub(super) fn detect() -> Self {
        let [ca, cert, key] = OWN_FILES.map(|path| Some(PathBuf::from(path)).filter(|path| path.exists()));
        if cert.is_some() != key.is_some() {
            tracing::warn!("only one of {} and {} exists; ignoring it", OWN_FILES[1], OWN_FILES[2]);
        }
        Self { ca, pair: cert.zip(key) }
    }
}

/// The client port's listen addresses and advertised URLs.
#[derive(Debug)]
pub(super) struct Clients {
    pub(super) plain: Vec<SocketAddr>,
    pub(super) tls: ClientTls,
    pub(super) advertised: Vec<String>,
}

pub(super) fn resolve(options: &Options, facts: &HostFacts, peer_ip: IpAddr) -> Result<Clients, ConfigError> {
    let files = files(options, &facts.own_files)?;
    let mut listen = listen_urls(LISTEN, &options.listen_client_urls, &BOTH)?;
    if listen.is_empty() {
        // If the operator's CA files are present, clients need a certificate by default.
        let own = files.is_some() && facts.own_files.pair.is_some() && facts.own_files.ca.is_some();
        let scheme = if own { Scheme::Https } else { Scheme::Http };
        listen.push((scheme, SocketAddr::new(Ipv4Addr::LOCALHOST.into(), PORT)));
    }
    let of = |wanted: Scheme| listen.iter().filter(move |(scheme, _)| *scheme == wanted).map(|(_, at)| *at);
    let (plain, listen_tls): (Vec<_>, Vec<_>) = (of(Scheme::Http).collect(), of(Scheme::Https).collect());
    // Warn only about files named by an option, not about files that were found automatically.
    if listen_tls.is_empty() && options.cert_file.is_some() {
        tracing::warn!("--cert-file and --key-file are not used: no --listen-client-urls begins with https://");
    }
    let advertised = match urls("advertise-client-urls", &options.advertise_client_urls, &BOTH)? {
        none if none.is_empty() => {
            listen.iter().map(|(scheme, at)| scheme.of(&advertised_address(*at, peer_ip).to_string())).collect()
        }
        given => given,
    };
    let files = files.filter(|_| !listen_tls.is_empty());
    Ok(Clients { plain, tls: ClientTls { listen: listen_tls, files }, advertised })
}

/// Replaces a wildcard address, which clients cannot connect to, with the peer address.
fn advertised_address(at: SocketAddr, peer_ip: IpAddr) -> SocketAddr {
    if at.ip().is_unspecified() { SocketAddr::new(peer_ip, at.port()) } else { at }
}

/// The TLS files named by the options, or else those found in `/etc/autoradio`.
fn files(options: &Options, own: &OwnFiles) -> Result<Option<TlsFiles>, ConfigError> {
    let shown = |path: &Path| path.display().to_string();
    let given = |path: &Option<PathBuf>| path.clone().filter(|path| !path.as_os_str().is_empty());
    let pair = match (given(&options.cert_file), given(&options.key_file)) {
        (Some(cert), Some(key)) => Some((cert, key)),
        (Some(cert), None) => return Err(invalid_option("cert-file", &shown(&cert), "--key-file is also required")),
        (None, Some(key)) => {
            return Err(invalid_option("key-file", &shown(&key), "--cert-file is also required"));
        }
        (None, None) => own.pair.clone(),
    };
    let trusted_ca = given(&options.trusted_ca_file).or_else(|| own.ca.clone());
    if options.client_cert_auth && trusted_ca.is_none() {
        let reason = "--trusted-ca-file is required to verify client certificates";
        return Err(invalid_option("client-cert-auth", "true", reason));
    }
    if let (Some(ca), None) = (&options.trusted_ca_file, &pair) {
        let reason = "client certificates need TLS: also set --cert-file and --key-file";
        return Err(invalid_option("trusted-ca-file", &shown(ca), reason));
    }
    Ok(pair.map(|(cert, key)| TlsFiles { cert, key, trusted_ca }))
}

#[cfg(test)]
#[path = "client_tls_tests.rs"]
mod tests;
