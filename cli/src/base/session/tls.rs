//! Finds and loads the TLS files for connecting to a node's client port.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use autoradio_http_client::tls::{Identity, TlsError, client_config};
use autoradio_runtime::input;
use autoradio_text::file::pem;
use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};
use tokio_rustls::TlsConnector;

use crate::base::error::CliError;

/// TLS options for connections made with `--server`.
#[derive(Clone, Debug, Default, clap::Args)]
pub(crate) struct TlsArgs {
    /// CA certificate used to verify the server [env: AUTORADIO_CACERT] [default: /etc/autoradio/etcd_ca.pem, if it
    /// exists]
    #[arg(long, global = true, help_heading = "Global options", value_name = "FILE")]
    pub(crate) cacert: Option<PathBuf>,
    /// Client certificate [env: AUTORADIO_CERT] [default: /etc/autoradio/etcd_client.pem, if it exists]
    #[arg(long, global = true, help_heading = "Global options", value_name = "FILE")]
    pub(crate) cert: Option<PathBuf>,
    /// Private key of the client certificate [env: AUTORADIO_KEY] [default: /etc/autoradio/etcd_client.key, if it
    /// exists]
    #[arg(long, global = true, help_heading = "Global options", value_name = "FILE")]
    pub(crate) key: Option<PathBuf>,
}

/// Default paths of operator-supplied certificates, shared with the daemon.
const DEFAULT_CA: &str = "/etc/autoradio/etcd_ca.pem";
const DEFAULT_CERT: &str = "/etc/autoradio/etcd_client.pem";
const DEFAULT_KEY: &str = "/etc/autoradio/etcd_client.key";

/// The file with the node's certificate and key and the cluster's CA. radioctl can use it when run as root on a node.
const NODE_FILE: &str = "/var/lib/autoradio/tls/node.json";

/// Paths of the TLS files.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TlsFiles {
    pub(crate) ca: Option<PathBuf>,
    pub(crate) cert: Option<PathBuf>,
    pub(crate) key: Option<PathBuf>,
    /// The path of the node's `node.json`. If no CA or certificate is configured, this file supplies the CA, the
    /// certificate and the key.
    pub(crate) node: Option<PathBuf>,
}

/// The parsed certificates and key.
struct Material {
    ca: Vec<CertificateDer<'static>>,
    identity: Option<Identity>,
}

/// The contents of `node.json`. Each field holds PEM text.
#[derive(serde::Deserialize)]
struct NodeFile {
    ca: String,
    certificate: String,
    key: String,
}

impl TlsFiles {
    /// Takes each path from the options, else from the environment, else from the default location if the file exists.
    pub(crate) fn choose(args: TlsArgs, env: impl Fn(&str) -> Option<String>) -> Self {
        let choose = |given: Option<PathBuf>, name: &str| {
            given.or_else(|| env(name).filter(|value| !value.is_empty()).map(PathBuf::from))
        };
        let if_exists = |path: &str| Some(PathBuf::from(path)).filter(|path| path.exists());
        let ca = choose(args.cacert, "AUTORADIO_CACERT").or_else(|| if_exists(DEFAULT_CA));
        let (cert, key) = match (choose(args.cert, "AUTORADIO_CERT"), choose(args.key, "AUTORADIO_KEY")) {
            (None, None) => (if_exists(DEFAULT_CERT), if_exists(DEFAULT_KEY)),
            given => given,
        };
        let node = if ca.is_none() && cert.is_none() { if_exists(NODE_FILE) } else { None };
        Self { ca, cert, key, node }
    }

    /// Loads the files and builds a TLS connector.
    pub(crate) fn connector(&self) -> Result<TlsConnector, CliError> {
        let Some(ca) = self.ca.as_ref().or(self.node.as_ref()) else {
            return Err(CliError::Usage(format!(
                "https:// requires a CA certificate to verify the server: pass --cacert FILE, or install it as {DEFAULT_CA}"
            )));
        };
        let material = self.read(ca)?;
        let invalid =
            |path: &PathBuf, error: TlsError| CliError::TlsFile { path: path.clone(), reason: error.to_string() };
        // `client_config` would skip a damaged certificate, and the handshake would not name the cause.
        for certificate in &material.ca {
            RootCertStore::empty().add(certificate.clone()).map_err(|error| invalid(ca, error.into()))?;
        }
        let config = client_config(material.ca, material.identity);
        let mut config = config.map_err(|error| invalid(self.cert.as_ref().unwrap_or(ca), error))?;
        // Disable SNI when using `node.json`. With SNI, a node may present its public HTTPS certificate, which the
        // cluster's CA did not sign.
        config.enable_sni = self.node.is_none();
        config.alpn_protocols = vec![b"h2".to_vec()];
        Ok(TlsConnector::from(Arc::new(config)))
    }

    fn read(&self, ca: &Path) -> Result<Material, CliError> {
        if self.ca.is_none() {
            let file: NodeFile = serde_json::from_slice(&read(ca)?)
                .map_err(|error| CliError::TlsFile { path: ca.into(), reason: error.to_string() })?;
            let chain = certificates(file.certificate.as_bytes(), ca)?;
            let identity = Some((chain, private_key(file.key.as_bytes(), ca)?));
            return Ok(Material { ca: certificates(file.ca.as_bytes(), ca)?, identity });
        }
        let identity = match (&self.cert, &self.key) {
            (None, None) => None,
            (Some(cert), Some(key)) => Some((certificates(&read(cert)?, cert)?, private_key(&read(key)?, key)?)),
            _ => return Err(CliError::Usage("--cert and --key must be used together".into())),
        };
        Ok(Material { ca: certificates(&read(ca)?, ca)?, identity })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, CliError> {
    input::read_file(path, input::PEM_BYTES_MAX).map_err(|error| {
        let hint = if error.kind() == io::ErrorKind::PermissionDenied { "; try sudo" } else { "" };
        CliError::TlsFile { path: path.into(), reason: format!("cannot read the file: {error}{hint}") }
    })
}

/// Reads all certificates from a PEM file.
pub(crate) fn certificates_in(path: &Path) -> Result<Vec<CertificateDer<'static>>, CliError> {
    certificates(&read(path)?, path)
}

fn certificates(bytes: &[u8], path: &Path) -> Result<Vec<CertificateDer<'static>>, CliError> {
    let all = CertificateDer::pem_slice_iter(&pem::normalize(bytes)).collect::<Result<Vec<_>, _>>();
    let all = all.map_err(|error| invalid_pem(bytes, path, format!("cannot parse the certificates: {error}")))?;
    if all.is_empty() { Err(invalid_pem(bytes, path, "no certificate in PEM format found".into())) } else { Ok(all) }
}

fn private_key(bytes: &[u8], path: &Path) -> Result<PrivateKeyDer<'static>, CliError> {
    PrivateKeyDer::from_pem_slice(&pem::normalize(bytes)).map_err(|error| {
        let cause = pem::mistake(bytes).map_or_else(|| error.to_string(), |mistake| mistake.to_string());
        let reason = format!("no unencrypted private key in PEM format found: {cause}");
        CliError::TlsFile { path: path.into(), reason }
    })
}

/// Builds the error for an invalid PEM file, naming the faulty line. If no faulty line is found, `otherwise` is used as
/// the reason.
fn invalid_pem(bytes: &[u8], path: &Path, otherwise: String) -> CliError {
    CliError::TlsFile { path: path.into(), reason: pem::mistake(bytes).map_or(otherwise, |it| it.to_string()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_override_the_environment() {
        let env = |name: &str| Some(format!("/env/{name}"));
        let args = TlsArgs { cacert: Some("/ca".into()), ..TlsArgs::default() };
        let files = TlsFiles::choose(args, env);
        assert_eq!(files.ca, Some("/ca".into()));
        assert_eq!((files.cert, files.key), (Some("/env/AUTORADIO_CERT".into()), Some("/env/AUTORADIO_KEY".into())));
    }

    #[test]
    fn errors_name_the_missing_file() {
        let error = |files: TlsFiles| files.connector().err().map(|error| error.to_string()).unwrap_or_default();
        assert!(error(TlsFiles::default()).contains("--cacert"));
        let missing = error(TlsFiles { ca: Some("/nonexistent/ca".into()), ..TlsFiles::default() });
        assert!(missing.starts_with("/nonexistent/ca: cannot read the file"), "{missing}");
        let none = error(TlsFiles { ca: Some("/dev/null".into()), ..TlsFiles::default() });
        assert!(none.contains("no certificate"), "{none}");
        let node = error(TlsFiles { node: Some("/dev/null".into()), ..TlsFiles::default() });
        assert!(node.starts_with("/dev/null: "), "{node}");
    }
}
