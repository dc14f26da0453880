//! The crate's error type.

use std::time::Duration;

use autoradio_cluster::{membership::MemberRequestError, raft::RaftError, tls::TlsError, trust::TrustError};
use autoradio_text::redact;

/// Maximum length of an error in the status. The text may come from the CA.
const SUMMARY_CHARS_MAX: usize = 600;

/// A failure to order or load a certificate.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("private keys cannot be shared until the nodes use TLS; radioctl cluster secure shows what they wait for")]
    NoPeerTls,
    #[error("cannot get the cluster's encryption key: {0}")]
    NoKey(#[from] MemberRequestError),
    #[error(
        "the stored certificate was encrypted by another cluster; the leader orders a new one if acme-email is set"
    )]
    Unreadable,
    #[error("ACME request failed: {0}")]
    Acme(Box<instant_acme::Error>),
    #[error("the CA could not validate the domain ({0}); is it delegated to the nodes, and is port 53 open?")]
    ValidationFailed(String),
    #[error("the CA could not validate the names or addresses ({0}); is port 80 open on every node?")]
    HttpValidationFailed(String),
    #[error("the name server {0} does not serve the ACME challenge; check that it can reach the cluster")]
    NotPropagated(String),
    #[error("the certificate order timed out after {0:?}")]
    TimedOut(Duration),
    #[error("the last order was interrupted by a change of the leader or of the settings")]
    Interrupted,
    #[error("the HMAC key in acme-eab is not valid base64; copy it exactly as the CA shows it")]
    InvalidEab,
    #[error("the CA needs a valid external account binding ({0}); set acme-eab to the credentials from the CA")]
    EabRejected(String),
    #[error("the CA's renewal window does not end after its start")]
    EmptyWindow,
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error(transparent)]
    Raft(#[from] RaftError),
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Task(#[from] tokio::task::JoinError),
}

impl Error {
    /// The message as one bounded line without secrets, for the status, the store and the log.
    pub(crate) fn summary(&self) -> String {
        redact::urls_in(&self.to_string()).chars().filter(|c| !c.is_control()).take(SUMMARY_CHARS_MAX).collect()
    }
}

impl From<instant_acme::Error> for Error {
    fn from(error: instant_acme::Error) -> Self {
        Self::Acme(Box::new(error))
    }
}
