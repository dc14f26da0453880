//! Renews this node's certificate, fetches the CA key on voters, and advances a plaintext cluster's migration to TLS.

use std::{fmt, time::Duration};

use autoradio_machine::{Command, NodeId, TlsChange, TrustCommand, hex_id};
use autoradio_runtime::{aligned, backoff::Backoff};
use futures_util::future::BoxFuture;
use rustls_pki_types::CertificateDer;
use tokio_util::sync::CancellationToken;

use super::{
    begin_tls::begin_tls,
    certificates::{self, MemberRequestError},
};
use crate::{
    raft::{RaftError, RaftHandle},
    trust::{
        Authority, CERTIFICATE_LIFETIME, ClusterTimeUnknown, Credentials, KeyProof, Keyring, PeerName, TlsMode,
        TrustError, random, sign_key,
    },
};

/// How often the task checks whether a step is due.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// How often it checks while the leader is about to create the CA.
const BEGIN_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Minimum and maximum backoff after a failed step.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));

/// The inputs from which [`next_step`] decides.
#[derive(Clone, Debug, PartialEq, Eq)]
struct TrustState {
    wire: TlsMode,
    /// Whether this node has a certificate from the expected CA.
    has_expected_certificate: bool,
    is_due: bool,
    /// Whether this node has the key of the expected CA.
    has_authority: bool,
    is_voter: bool,
    is_leader: bool,
    change: Option<TlsChange>,
    /// Whether the cluster has its members.
    has_started: bool,
    /// Whether the key of the recorded CA is gone, and this node must replace it.
    is_ca_lost: bool,
    /// Whether all voters, and all members that have ever started, use TLS. A voter that is left behind could not help to
    /// form the majority that its certificate needs.
    all_by_tls: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    /// Create the CA, in place of this migration.
    BeginMigration(Option<TlsChange>),
    /// Obtain a certificate. If this node lacks the CA key, it requests the certificate from another node, starting
    /// with the given one.
    Certificate(Option<NodeId>),
    /// Fetch the CA key.
    Authority,
    /// Record in the Raft log that all members use TLS.
    FinishMigration(bytes::Bytes),
    /// Reject plaintext connections.
    RefusePlain,
}

fn next_step(now: &TrustState) -> Option<Step> {
    let needs_ca = now.change.is_none() && now.wire != TlsMode::Tls && now.is_leader && now.has_started;
    if needs_ca || now.is_ca_lost {
        return Some(Step::BeginMigration(now.change.clone()));
    }
    if let Some(change) = &now.change {
        if !now.has_expected_certificate {
            return Some(Step::Certificate(Some(change.holder)));
        }
        if change.done && now.wire == TlsMode::Both {
            return Some(Step::RefusePlain);
        }
        if !change.done && now.is_leader && now.all_by_tls && now.wire == TlsMode::Both {
            return Some(Step::FinishMigration(change.ca.clone()));
        }
    }
    if now.wire == TlsMode::Plain {
        return None;
    }
    if now.is_due {
        return Some(Step::Certificate(None));
    }
    (now.is_voter && !now.has_authority).then_some(Step::Authority)
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::BeginMigration(_) => f.write_str("create the cluster's CA"),
            Self::Certificate(None) => f.write_str("obtain a certificate"),
            Self::Certificate(Some(node)) => write!(f, "obtain a certificate, trying node {} first", hex_id(*node)),
            Self::Authority => f.write_str("fetch the CA key"),
            Self::FinishMigration(_) => f.write_str("record that all members use TLS"),
            Self::RefusePlain => f.write_str("reject plaintext connections"),
        }
    }
}

/// Why a step failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum StepError {
    #[error(transparent)]
    NoIssuer(#[from] MemberRequestError),
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error(transparent)]
    Raft(#[from] RaftError),
    #[error(transparent)]
    NoTime(#[from] ClusterTimeUnknown),
    #[error("the received certificate was not issued by this cluster's CA")]
    WrongCa,
    #[error("the received certificate is not valid now; check the clock of the node that issued it")]
    NotValidNow,
}

/// Renews the certificate, fetches the CA key and advances the TLS migration as needed, until `stop`.
pub fn maintain_trust(raft: RaftHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // The jitter spreads the nodes' renewals over time. If the RNG fails, nodes renew together, which is harmless.
        let jitter = random::<1>().map_or(128, |[jitter]| jitter);
        let mut backoff = Backoff::new(RETRY.0, RETRY.1);
        loop {
            let wait = match next_step(&trust_state(&raft, jitter)) {
                None if raft.peers().keyring().tls_mode() == TlsMode::Tls => {
                    aligned::next(POLL_INTERVAL) - tokio::time::Instant::now()
                }
                None if raft.has_majority() && raft.read(|it| it.trust().change.is_none()) => BEGIN_POLL_INTERVAL,
                None => POLL_INTERVAL,
                Some(step) => {
                    let Some(done) = stop.run_until_cancelled(apply_step(&raft, &step)).await else { return };
                    match done {
                        Ok(()) => {
                            backoff.reset();
                            tracing::info!(%step, "peer TLS maintenance step completed");
                            Duration::ZERO
                        }
                        Err(error) => {
                            tracing::warn!(%step, %error, "peer TLS maintenance step failed; retrying");
                            backoff.next_delay()
                        }
                    }
                }
            };
            if stop.run_until_cancelled(tokio::time::sleep(wait)).await.is_none() {
                return;
            }
        }
    })
}

fn trust_state(raft: &RaftHandle, jitter: u8) -> TrustState {
    let keyring = raft.peers().keyring();
    let (credentials, authority) = (keyring.credentials(), keyring.authority());
    let change = raft.read(|machine| machine.trust().change.clone());
    let is_right = |credentials: &Credentials| {
        change.as_ref().is_none_or(|change| change.ca.as_ref() == credentials.ca().as_ref())
    };
    let members = raft.catalog().members;
    let (me, voters) = (raft.node_id(), raft.status().voters);
    let has_expected_certificate = credentials.as_deref().is_some_and(is_right);
    let has_authority = authority.is_some_and(|authority| {
        change.as_ref().is_none_or(|change| change.ca.as_ref() == authority.certificate().as_ref())
    });
    // A voter publishes a URL with https only when it has the CA's key.
    let uses_tls = |id: &NodeId| members.get(id).is_some_and(|member| member.uses_tls());
    let is_ca_lost = |change: &TlsChange| {
        let is_holder_gone = !members.contains_key(&change.holder) && !voters.iter().any(uses_tls) && raft.is_leader();
        !change.done && !has_authority && (change.holder == me || is_holder_gone)
    };
    TrustState {
        wire: keyring.tls_mode(),
        has_expected_certificate,
        is_due: is_due(credentials.as_deref(), keyring.time().agreed_ms(), jitter),
        has_authority,
        is_voter: voters.contains(&me),
        is_leader: raft.is_leader(),
        has_started: !members.is_empty(),
        is_ca_lost: change.as_ref().is_some_and(is_ca_lost),
        all_by_tls: members.values().all(|member| member.uses_tls() || !member.started())
            && voters.iter().all(uses_tls),
        change,
    }
}

/// Whether the certificate is due for renewal according to the cluster time. Returns false while the cluster time is
/// unknown, because a briefly wrong local clock can make every certificate look expired.
fn is_due(credentials: Option<&Credentials>, agreed_ms: Option<u64>, jitter: u8) -> bool {
    let (Some(credentials), Some(now_ms)) = (credentials, agreed_ms) else { return false };
    credentials.validity().is_due(now_ms / 1_000, jitter)
}

async fn apply_step(raft: &RaftHandle, step: &Step) -> Result<(), StepError> {
    match step {
        Step::BeginMigration(replaced) => begin_tls(raft, replaced.as_ref()).await,
        Step::Certificate(first) => renew(raft, *first).await,
        Step::Authority => {
            let Some(credentials) = raft.peers().keyring().credentials() else { return Ok(()) };
            let key = certificates::fetch_ca_key(raft.peers(), raft.status().leader).await?;
            let authority = Authority::from_key(raft.cluster_id(), &key, credentials.ca().clone())?;
            Ok(raft.peers().keyring().run_blocking(move |keyring| keyring.install_authority(authority)).await?)
        }
        Step::FinishMigration(ca) => {
            raft.propose(Command::Trust(TrustCommand::EndTls { ca: ca.clone() })).await?;
            Ok(())
        }
        Step::RefusePlain => Ok(raft.peers().keyring().run_blocking(Keyring::refuse_plain).await?),
    }
}

/// Obtains and installs a certificate for a new key. New connections use it, and existing connections stay open.
async fn renew(raft: &RaftHandle, first: Option<NodeId>) -> Result<(), StepError> {
    let keyring = raft.peers().keyring();
    let wanted = raft.read(|machine| machine.trust().change.clone()).map(|change| change.ca.to_vec());
    let wanted = wanted.map(CertificateDer::from).or_else(|| keyring.credentials().map(|now| now.ca().clone()));
    let failed =
        |error: rcgen::Error| TrustError::Crypto { what: "generating this node's key", reason: error.to_string() };
    let key = crate::trust::generate_key().map_err(failed)?;
    let public_key = key.public_key_raw();
    let name = PeerName { cluster_id: raft.cluster_id(), node_id: raft.node_id() };
    let now_s = keyring.time().agreed_s().await?;
    let own = keyring.authority().filter(|authority| wanted.as_ref() == Some(authority.certificate()));
    let (issued, ca) = match own {
        Some(authority) => {
            let issued = authority.issue(name, public_key, now_s, CERTIFICATE_LIFETIME)?;
            (issued, authority.certificate().clone())
        }
        None => {
            let proof = KeyProof { cluster_id: name.cluster_id, node_id: name.node_id, public_key };
            let signed = sign_key(&key, &proof)?;
            let first = first.or(raft.status().leader);
            certificates::certify(raft.peers(), first, name.node_id, public_key.to_vec(), signed).await?
        }
    };
    if wanted.is_some_and(|wanted| wanted != ca) {
        return Err(StepError::WrongCa);
    }
    if !issued.validity.contains_time(now_s) {
        return Err(StepError::NotValidNow);
    }
    let credentials = Credentials::new(&key, issued, ca)?;
    if credentials.name() != name {
        return Err(StepError::WrongCa);
    }
    Ok(keyring.run_blocking(move |keyring| keyring.install(credentials)).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settled() -> TrustState {
        TrustState {
            wire: TlsMode::Tls,
            has_expected_certificate: true,
            is_due: false,
            has_authority: true,
            is_voter: true,
            is_leader: true,
            change: None,
            has_started: true,
            is_ca_lost: false,
            all_by_tls: true,
        }
    }

    #[test]
    fn step_is_chosen_only_when_due() {
        assert_eq!(next_step(&settled()), None);
        let plain =
            TrustState { wire: TlsMode::Plain, has_expected_certificate: false, has_authority: false, ..settled() };
        assert_eq!(next_step(&plain), Some(Step::BeginMigration(None)));
        assert_eq!(next_step(&TrustState { is_leader: false, ..plain.clone() }), None);
        assert_eq!(next_step(&TrustState { has_started: false, ..plain }), None);
        assert_eq!(next_step(&TrustState { is_due: true, ..settled() }), Some(Step::Certificate(None)));
        assert_eq!(next_step(&TrustState { has_authority: false, ..settled() }), Some(Step::Authority));
        assert_eq!(next_step(&TrustState { has_authority: false, is_voter: false, ..settled() }), None, "voters only");
    }

    #[test]
    fn tls_migration_steps_run_in_order() {
        let ca = bytes::Bytes::from_static(b"ca");
        let change = |done| Some(TlsChange { ca: ca.clone(), holder: 3, done });
        let begun = TrustState {
            wire: TlsMode::Plain,
            has_expected_certificate: false,
            has_authority: false,
            all_by_tls: false,
            change: change(false),
            ..settled()
        };
        assert_eq!(next_step(&begun), Some(Step::Certificate(Some(3))));
        let lost = TrustState { is_ca_lost: true, ..begun.clone() };
        assert_eq!(next_step(&lost), Some(Step::BeginMigration(change(false))));
        let certified =
            TrustState { wire: TlsMode::Both, has_expected_certificate: true, has_authority: true, ..begun };
        assert_eq!(next_step(&certified), None, "other members do not use TLS yet");
        let all = TrustState { all_by_tls: true, ..certified };
        assert_eq!(next_step(&all), Some(Step::FinishMigration(ca.clone())));
        assert_eq!(next_step(&TrustState { is_leader: false, ..all.clone() }), None);
        let ended = TrustState { change: change(true), ..all };
        assert_eq!(next_step(&ended), Some(Step::RefusePlain));
        assert_eq!(next_step(&TrustState { wire: TlsMode::Tls, ..ended }), None);
    }
}
