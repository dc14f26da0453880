//! The sender's options.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use autoradio_http_client::tls::{self, TlsError};
use autoradio_text::MountName;
use rustls::pki_types::CertificateDer;
use tokio_rustls::TlsConnector;
use url::Url;

use crate::SendError;

/// The destination and credentials of a sender.
pub struct Options {
    pub(crate) mount: MountName,
    /// Host names or IP addresses, with their ports.
    pub(crate) servers: Vec<(String, u16)>,
    pub(crate) tls: Option<TlsConnector>,
    pub(crate) user: String,
    /// The passwords to try: first the password as given, then alternative interpretations of the same text. Never
    /// empty.
    passwords: Vec<String>,
    /// The index of the password that a node accepted last.
    accepted: AtomicUsize,
}

impl Options {
    /// `servers` is a comma-separated list of `[https://]HOST[:PORT]`. Their certificates are verified against `ca`, or
    /// against the system's CAs if `ca` is empty.
    ///
    /// # Errors
    /// The mount or a server is invalid, or there are no trusted CAs for HTTPS.
    pub fn new(
        mount: &str,
        servers: &str,
        (user, password): (String, String),
        ca: Vec<CertificateDer<'static>>,
    ) -> Result<Self, SendError> {
        let mount = MountName::parse(mount).map_err(|reason| SendError::Usage(reason.into()))?;
        let urls = urls(servers)?;
        let server = |url: &Url| {
            let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
            (host.to_owned(), url.port_or_known_default().unwrap_or_default())
        };
        let tls = urls.iter().any(|url| url.scheme() == "https").then(|| connector(ca)).transpose()?;
        Ok(Self {
            mount,
            servers: urls.iter().map(server).collect(),
            tls,
            user,
            passwords: vec![password],
            accepted: AtomicUsize::new(0),
        })
    }

    /// Adds passwords to try when a node rejects the first password. A password in a file can be ambiguous: for
    /// example, `#` may start a comment or be part of the password.
    #[must_use]
    pub fn with_other_passwords(mut self, others: &[String]) -> Self {
        self.passwords.extend_from_slice(others);
        self
    }

    /// Checks the `mount` argument of [`Self::new`].
    ///
    /// # Errors
    /// The mount's path is invalid.
    pub fn check_mount(mount: &str) -> Result<(), SendError> {
        MountName::parse(mount).map(drop).map_err(|reason| SendError::Usage(reason.into()))
    }

    /// Checks the `servers` argument of [`Self::new`].
    ///
    /// # Errors
    /// A server is invalid.
    pub fn check_servers(servers: &str) -> Result<(), SendError> {
        urls(servers).map(drop)
    }

    /// Every password with its index, starting with the one that a node accepted last.
    pub(crate) fn passwords(&self) -> Vec<(usize, &str)> {
        let mut all: Vec<_> = self.passwords.iter().map(String::as_str).enumerate().collect();
        all.rotate_left(self.accepted.load(Ordering::Relaxed));
        all
    }

    pub(crate) fn set_accepted(&self, index: usize) {
        self.accepted.store(index, Ordering::Relaxed);
    }
}

fn urls(servers: &str) -> Result<Vec<Url>, SendError> {
    let urls = servers.split(',').map(|server| url(server.trim())).collect::<Result<Vec<_>, _>>()?;
    let secure = urls.iter().filter(|url| url.scheme() == "https").count();
    if secure > 0 && secure < urls.len() {
        return Err(SendError::Usage(
            "use https:// for all nodes or for none, because the same password is sent to every node".into(),
        ));
    }
    Ok(urls)
}

fn url(server: &str) -> Result<Url, SendError> {
    // The error does not quote the input, which may contain a password.
    let wrong =
        || SendError::Usage("specify a node as HOST, HOST:PORT or https://HOST, without user, password or path".into());
    let url = if server.contains("://") { Url::parse(server) } else { Url::parse(&format!("http://{server}")) };
    let is_bare = |url: &Url| url.username().is_empty() && url.password().is_none() && url.path() == "/";
    url.ok().filter(|url| matches!(url.scheme(), "http" | "https") && is_bare(url)).ok_or_else(wrong)
}

fn connector(ca: Vec<CertificateDer<'static>>) -> Result<TlsConnector, SendError> {
    match tls::client_config(if ca.is_empty() { tls::system_roots() } else { ca }, None) {
        Ok(config) => Ok(TlsConnector::from(Arc::new(config))),
        Err(TlsError::NoRoots) => {
            Err(SendError::Usage("no trusted CA certificates found: install ca-certificates or pass --cacert".into()))
        }
        Err(error) => Err(SendError::Usage(format!("cannot set up TLS: {error}"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_with_credentials_paths_or_mixed_schemes_are_rejected() {
        let servers = |text| Options::new("/a", text, Default::default(), Vec::new()).map(|options| options.servers);
        let named = [("radio.test".to_owned(), 80), ("::1".to_owned(), 8080)];
        assert_eq!(servers("radio.test, http://[::1]:8080/").unwrap(), named);
        for wrong in ["", "source:secret@a", "a/live.mp3", "icecast://a", "https://a,b"] {
            assert!(!servers(wrong).unwrap_err().to_string().contains("secret"), "{wrong}");
        }
    }
}
