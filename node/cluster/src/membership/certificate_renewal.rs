//! Renews this node's certificate, fetches the CA key on voters, and advances a plaintext cluster's migration to TLS.

use std::{fmt, time::Duration};

use autoradio_machine::{Command, NodeId, TlsChange, TrustCommand, hex_id};
use autoradio_runtime::{aligned, backoff::Backoff};
use futures_util::future::BoxFuture;
use rcgen::KeyPair;
use rustls_pki_types::CertificateDer;
use tokio_util::sync::CancellationToken;

use super::certificates::{self, NobodyDid};
use crate::{
    raft::{RaftError, RaftHandle},
    trust::{
        Authority, CERTIFICATE_LIFE, Credentials, KeyProof, Keyring, NoTime, PeerName, TrustError, Wire, random,
        sign_key,
    },
};

/// How often the task checks whether a step is due.
const TICK: Duration = Duration::from_secs(1);

/// Minimum and maximum backoff after a failed step.
const RETRY: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));

/// The inputs from which [`next_step`] decides.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Picture {
    wire: Wire,
    /// Whether this node has a certificate from the expected CA.
    has_right_certificate: bool,
    is_due: bool,
    has_authority: bool,
    is_voter: bool,
    leads: bool,
    change: Option<TlsChange>,
    /// Whether the peer URLs of all members use TLS.
    all_by_tls: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    /// Obtain a certificate. A node without the CA key asks the given node first.
    Certificate(Option<NodeId>),
    /// Fetch the CA key.
    Authority,
    /// Record in the Raft log that all members use TLS.
    EndChange(bytes::Bytes),
    /// Reject plaintext connections.
    RefusePlain,
}

fn next_step(now: &Picture) -> Option<Step> {
    if let Some(change) = &now.change {
        if !now.has_right_certificate {
            return Some(Step::Certificate(Some(change.holder)));
        }
        if change.done && now.wire == Wire::Both {
            return Some(Step::RefusePlain);
        }
        if !change.done && now.leads && now.all_by_tls && now.wire == Wire::Both {
            return Some(Step::EndChange(change.ca.clone()));
        }
    }
    if now.wire == Wire::Plain {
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
            Self::Certificate(None) => f.write_str("obtain a certificate"),
            Self::Certificate(Some(node)) => write!(f, "obtain a certificate, trying node {} first", hex_id(*node)),
            Self::Authority => f.write_str("fetch the CA key"),
            Self::EndChange(_) => f.write_str("record that all members use TLS"),
            Self::RefusePlain => f.write_str("reject plaintext connections"),
        }
    }
}

/// Why a step failed.
#[derive(Debug, thiserror::Error)]
enum StepError {
    #[error(transparent)]
    Nobody(#[from] NobodyDid),
    #[error(transparent)]
    Trust(#[from] TrustError),
    #[error(transparent)]
    Raft(#[from] RaftError),
    #[error(transparent)]
    NoTime(#[from] NoTime),
    #[error("the received certificate was not issued by this cluster's CA")]
    OtherCa,
    #[error("the received certificate is not valid now; check the clock of the node that issued it")]
    NotNow,
}

/// Renews the certificate, fetches the CA key and advances the TLS migration as needed, until `stop`.
pub fn keep_trust(raft: RaftHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // If the RNG fails, all nodes renew at the same time, which is harmless.
        let dice = random::<1>().map_or(128, |[dice]| dice);
        let mut backoff = Backoff::new(RETRY.0, RETRY.1);
        loop {
            let wait = match next_step(&picture(&raft, dice)) {
                None => aligned::next(TICK) - tokio::time::Instant::now(),
                Some(step) => {
                    let Some(done) = stop.run_until_cancelled(carry_out(&raft, &step)).await else { return };
                    match done {
                        Ok(()) => {
                            backoff.reset();
                            tracing::info!(%step, "peer TLS maintenance step completed");
                            Duration::ZERO
                        }
                        Err(error) => {
                            tracing::warn!(%step, %error, "peer TLS maintenance step failed; retrying");
                            backoff.step()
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

fn picture(raft: &RaftHandle, dice: u8) -> Picture {
    let keyring = raft.peers().keyring();
    let (credentials, authority) = (keyring.credentials(), keyring.authority());
    let change = raft.read(|machine| machine.trust().change.clone());
    let is_right = |credentials: &Credentials| {
        change.as_ref().is_none_or(|change| change.ca.as_ref() == credentials.ca().as_ref())
    };
    let members = raft.catalog().members;
    let by_tls = |url: &String| url.starts_with("https://");
    Picture {
        wire: keyring.wire(),
        has_right_certificate: credentials.as_deref().is_some_and(is_right),
        is_due: is_due(credentials.as_deref(), keyring.time().agreed_ms(), dice),
        has_authority: authority.is_some(),
        is_voter: raft.status().voters.contains(&raft.node_id()),
        leads: raft.leads(),
        all_by_tls: !members.is_empty() && members.values().all(|member| member.peer_urls.iter().all(by_tls)),
        change,
    }
}

/// Whether the certificate is due for renewal by the cluster time. False while that time is unknown, because a briefly
/// wrong local clock can make every certificate look expired.
fn is_due(credentials: Option<&Credentials>, agreed_ms: Option<u64>, dice: u8) -> bool {
    let (Some(credentials), Some(now_ms)) = (credentials, agreed_ms) else { return false };
    credentials.validity().is_due(now_ms / 1_000, dice)
}

async fn carry_out(raft: &RaftHandle, step: &Step) -> Result<(), StepError> {
    match step {
        Step::Certificate(first) => renew(raft, *first).await,
        Step::Authority => {
            let Some(credentials) = raft.peers().keyring().credentials() else { return Ok(()) };
            let key = certificates::hand_over(raft.peers(), raft.status().leader).await?;
            let authority = Authority::from_key(raft.cluster_id(), &key, credentials.ca().clone())?;
            Ok(raft.peers().keyring().on_disk(move |keyring| keyring.install_authority(authority)).await?)
        }
        Step::EndChange(ca) => {
            raft.propose(Command::Trust(TrustCommand::EndTls { ca: ca.clone() })).await?;
            Ok(())
        }
        Step::RefusePlain => Ok(raft.peers().keyring().on_disk(Keyring::refuse_plain).await?),
    }
}

/// Obtains and installs a certificate for a new key. New connections use it, and existing connections stay open.
async fn renew(raft: &RaftHandle, first: Option<NodeId>) -> Result<(), StepError> {
    let keyring = raft.peers().keyring();
    let wanted = raft.read(|machine| machine.trust().change.clone()).map(|change| change.ca.to_vec());
    let wanted = wanted.map(CertificateDer::from).or_else(|| keyring.credentials().map(|now| now.ca().clone()));
    let failed =
        |error: rcgen::Error| TrustError::Crypto { what: "generating this node's key", reason: error.to_string() };
    let key = KeyPair::generate().map_err(failed)?;
    let public_key = key.public_key_raw();
    let name = PeerName { cluster_id: raft.cluster_id(), node_id: raft.node_id() };
    let now_s = keyring.time().agreed_s().await?;
    let own = keyring.authority().filter(|authority| wanted.as_ref() == Some(authority.certificate()));
    let (issued, ca) = match own {
        Some(authority) => {
            let issued = authority.issue(name, public_key, now_s, CERTIFICATE_LIFE)?;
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
        return Err(StepError::OtherCa);
    }
    if !issued.validity.holds(now_s) {
        return Err(StepError::NotNow);
    }
    let credentials = Credentials::new(&key, issued, ca)?;
    if credentials.name() != name {
        return Err(StepError::OtherCa);
    }
    Ok(keyring.on_disk(move |keyring| keyring.install(credentials)).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settled() -> Picture {
        Picture {
            wire: Wire::Tls,
            has_right_certificate: true,
            is_due: false,
            has_authority: true,
            is_voter: true,
            leads: true,
            change: None,
            all_by_tls: true,
        }
    }

    #[test]
    fn a_settled_node_does_nothing_and_what_is_due_is_done() {
        assert_eq!(next_step(&settled()), None);
        let plain = Picture { wire: Wire::Plain, has_right_certificate: false, has_authority: false, ..settled() };
        assert_eq!(next_step(&plain), None, "a plaintext cluster stays plaintext");
        assert_eq!(next_step(&Picture { is_due: true, ..settled() }), Some(Step::Certificate(None)));
        assert_eq!(next_step(&Picture { has_authority: false, ..settled() }), Some(Step::Authority));
        assert_eq!(next_step(&Picture { has_authority: false, is_voter: false, ..settled() }), None, "voters only");
    }

    #[test]
    fn a_change_goes_from_certificates_by_all_members_to_the_end() {
        let ca = bytes::Bytes::from_static(b"ca");
        let change = |done| Some(TlsChange { ca: ca.clone(), holder: 3, done });
        let begun = Picture {
            wire: Wire::Plain,
            has_right_certificate: false,
            has_authority: false,
            all_by_tls: false,
            change: change(false),
            ..settled()
        };
        assert_eq!(next_step(&begun), Some(Step::Certificate(Some(3))));
        let certified = Picture { wire: Wire::Both, has_right_certificate: true, has_authority: true, ..begun };
        assert_eq!(next_step(&certified), None, "other members do not use TLS yet");
        let all = Picture { all_by_tls: true, ..certified };
        assert_eq!(next_step(&all), Some(Step::EndChange(ca.clone())));
        assert_eq!(next_step(&Picture { leads: false, ..all.clone() }), None);
        let ended = Picture { change: change(true), ..all };
        assert_eq!(next_step(&ended), Some(Step::RefusePlain));
        assert_eq!(next_step(&Picture { wire: Wire::Tls, ..ended }), None);
    }
}

//~ Picture>TrustState picture>trust_state keep_trust>maintain_trust carry_out>apply_step dice>jitter Nobody>NoIssuer NotNow>NotValidNow OtherCa>WrongCa EndChange>FinishMigration TICK>POLL_INTERVAL leads>is_leader has_right_certificate>has_expected_certificate a_settled_node_does_nothing_and_what_is_due_is_done>step_is_chosen_only_when_due a_change_goes_from_certificates_by_all_members_to_the_end>tls_migration_steps_run_in_order
