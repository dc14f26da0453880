//! Why there is no new certificate.

use std::time::Duration;

use autoradio_cluster::{membership::NobodyDid, raft::RaftError, tls::TlsError, trust::TrustError};

/// Why there is no new certificate.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("acme-email is set, and no domain: radioctl cluster set domain NAME")]
    NoDomain,
    #[error("a cluster without TLS between its nodes cannot keep a key secret: radioctl cluster secure")]
    Plain,
    #[error("the cluster's key is not to be had: {0}")]
    NoKey(#[from] NobodyDid),
    #[error(
        "what is in the store was not sealed with this cluster's key; the leader orders anew where acme-email is set"
    )]
    Unreadable,
    #[error("the CA: {0}")]
    Acme(Box<instant_acme::Error>),
    #[error(
        "the CA could not validate the domain ({0}); is it delegated to the nodes, and is port 53 open? See radioctl doctor"
    )]
    Invalid(String),
    #[error("the name server {0} answers without the challenge; is it cut off from the cluster?")]
    Behind(String),
    #[error("the order did not end within {0:?}")]
    Slow(Duration),
    #[error("the one that came is due already; are the voters' clocks right?")]
    DueAlready,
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

impl From<instant_acme::Error> for Error {
    fn from(error: instant_acme::Error) -> Self {
        Self::Acme(Box::new(error))
    }
}
