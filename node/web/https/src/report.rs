//! The operations behind `radioctl cert show` and `radioctl cert renew`.

use autoradio_cluster::{caller::Requester, raft::RaftError, trust::TlsMode};
use autoradio_machine::{Command, PutRequest};
use autoradio_runtime::watched::WatchExt;
use autoradio_text::{Action, advise, redact};

use crate::{
    context::Context,
    details::CertificateDetails,
    error::Error,
    rules::RenewalState,
    state_store::{self, REQUEST_KEY, REQUEST_VERSION, RenewalRequest},
};

/// This node's certificate, and the cluster's progress in renewing it.
#[derive(Debug)]
pub struct Report {
    /// The certificate that this node serves.
    pub certificate: Option<CertificateDetails>,
    /// Whether this node has its own certificate files.
    pub uses_files: bool,
    /// Why this node cannot load the newest certificate.
    pub loading_problem: Option<String>,
    /// `None` if `acme-email` is not set.
    pub acme: Option<AcmeReport>,
}

/// The cluster's progress in renewing its certificate.
#[derive(Debug)]
pub struct AcmeReport {
    /// The CA's directory URL, without secrets.
    pub directory: String,
    /// The leader's state.
    pub state: RenewalState,
    /// When the stored certificate is due for renewal, if this node serves that certificate.
    pub renewal_s: Option<i64>,
    /// When the leader tries again after `problem`.
    pub next_attempt_s: Option<i64>,
    /// Why the leader cannot obtain a certificate.
    pub problem: Option<String>,
}

/// Why a renewal cannot be requested.
#[derive(Debug, thiserror::Error)]
pub enum RenewError {
    /// The cluster is not set up to order certificates. The text names the fix.
    #[error("{0}")]
    NotReady(String),
    /// The request was not stored.
    #[error(transparent)]
    Raft(#[from] RaftError),
}

impl Context {
    /// Describes the certificate from this node's own state, so it also works without a majority.
    #[must_use]
    pub fn report(&self) -> Report {
        let certificate = self.certificate.get().as_ref().and_then(CertificateDetails::of);
        let settings = self.raft.settings();
        let acme = (!settings.acme_email.is_empty()).then(|| {
            let (state, now_s) = (state_store::load(self), self.now_s());
            let lifetime = certificate.as_ref().filter(|own| own.serial == state.serial).map(|own| own.lifetime);
            let failure = state.problem(lifetime, now_s);
            AcmeReport {
                directory: redact::urls_in(&settings.acme_directory),
                renewal_s: lifetime.map(|lifetime| state.renewal_s(lifetime)),
                next_attempt_s: failure.as_ref().map(|_| state.next_attempt_s(lifetime).max(now_s)),
                problem: self.missing_prerequisite().map(|error| error.to_string()).or(failure),
                state,
            }
        });
        Report { certificate, uses_files: self.files.is_some(), loading_problem: self.problems.loading.value(), acme }
    }

    /// Makes the leader order a new certificate. Returns the request's id, which appears in
    /// [`RenewalState::request_id`] once the leader has seen the request.
    pub async fn request_renewal(&self, requester: &Requester, skips_check: bool) -> Result<i64, RenewError> {
        let not_ready = |text: &str| RenewError::NotReady(text.into());
        self.raft.barrier().await?;
        if self.raft.settings().acme_email.is_empty() {
            return Err(not_ready(
                &advise!(
                    Action::SetClusterSetting.with("acme-email ADDRESS"),
                    "the cluster orders no certificates; give it a mail address"
                )
                .to_string(),
            ));
        }
        if let Some(error) = self.missing_prerequisite() {
            return Err(not_ready(&error.to_string()));
        }
        let value = serde_json::to_vec(&RenewalRequest { version: REQUEST_VERSION, skips_check })
            .map_err(|error| not_ready(&error.to_string()))?;
        let put = PutRequest { key: REQUEST_KEY.into(), value: value.into(), ..PutRequest::default() };
        Ok(self.raft.propose_as(requester, Command::Put(put)).await?.revision)
    }

    /// The reason why the cluster cannot use ACME at all, if there is one.
    pub(crate) fn missing_prerequisite(&self) -> Option<Error> {
        (self.raft.peers().keyring().tls_mode() == TlsMode::Plain).then_some(Error::NoPeerTls)
    }
}
