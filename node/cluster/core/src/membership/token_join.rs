//! Client and server side of joining with a token over TLS.

use std::{net::IpAddr, sync::Arc, time::Instant};

use autoradio_machine::{
    ClusterId, Command, Level, MemberAdd, Refusal, Response as Answer, Token, TokenJoin, TrustCommand, TrustRefusal,
};
use autoradio_proto::peer::{CertifyReply, JoinReply, JoinRequest};
use futures_util::future::BoxFuture;
use rcgen::KeyPair;
use rustls_pki_types::CertificateDer;
use tonic::Status;

use super::{
    Applicant, JoinError, certificates,
    join::{self, JoinService},
};
use crate::{
    caller::Requester,
    peer::PeerUrl,
    trust::{
        EXPORTER_BYTES, EXPORTER_LABEL, IssuedCertificate, JoinClaim, JoinToken, JoinVerifier, KeyProof, check_join,
        check_key, explain, key_hash, sign_key, verify_error,
    },
};

/// The result of a successful join.
#[derive(Debug)]
pub struct JoinOutcome {
    /// The new node's id and the member list.
    pub reply: JoinReply,
    /// The new node's certificate.
    pub issued: IssuedCertificate,
    /// The cluster's CA certificate.
    pub ca: CertificateDer<'static>,
}

/// Asks the member at `url` to admit this node with a join token.
/// No request is sent until the member has presented a certificate from the CA that the token pins. The token's secret
/// is never sent.
pub fn join_by_token<'a>(
    url: &'a str,
    applicant: &'a Applicant,
    token: &'a JoinToken,
    key: &'a KeyPair,
) -> BoxFuture<'a, Result<JoinOutcome, JoinError>> {
    Box::pin(async move {
        let sign = |request: &mut JoinRequest, cluster_id, exporter: &[u8; EXPORTER_BYTES]| {
            let (name, peer_urls, public_key) = (&applicant.name, &applicant.peer_urls, key.public_key_raw());
            let claim = JoinClaim { exporter, cluster_id, token: token.id(), name, peer_urls, public_key };
            request.token = token.id();
            request.token_proof = token.sign(&claim).into();
        };
        join_over_tls(url, JoinVerifier::new(token.ca_hash()), applicant, key, sign).await
    })
}

/// Sends a join request that `complete` has given its authority.
pub(super) async fn join_over_tls(
    url: &str,
    verifier: Arc<JoinVerifier>,
    applicant: &Applicant,
    key: &KeyPair,
    complete: impl FnOnce(&mut JoinRequest, ClusterId, &[u8; EXPORTER_BYTES]),
) -> Result<JoinOutcome, JoinError> {
    let at: PeerUrl = url.parse().map_err(|reason| JoinError::Url { url: url.into(), reason })?;
    let unreachable = |reason: String| JoinError::Unreachable { url: url.into(), reason };
    let refused = |reason: String| JoinError::Refused { url: url.into(), reason };
    let stream = match at.connect_tls(verifier.client_config()).await {
        Ok(stream) => stream,
        Err(error) if verify_error(&error).is_some() => {
            return Err(JoinError::Untrusted { url: url.into(), reason: explain(&error) });
        }
        Err(error) => {
            let plain = join::probe_plaintext(&at).await == Some(true);
            return Err(if plain { JoinError::Plain { url: url.into() } } else { unreachable(explain(&error)) });
        }
    };
    let exporter = stream.get_ref().1.export_keying_material([0; EXPORTER_BYTES], EXPORTER_LABEL, None);
    let exporter = exporter.map_err(|error| unreachable(error.to_string()))?;
    let (name, ca) = verifier.found().ok_or_else(|| unreachable("the server presented no certificate".into()))?;
    let public_key = key.public_key_raw();
    let proof = KeyProof { cluster_id: name.cluster_id, node_id: 0, public_key };
    let key_proof = sign_key(key, &proof).map_err(|error| refused(error.to_string()))?;
    let mut request = JoinRequest {
        name: applicant.name.clone(),
        peer_urls: applicant.peer_urls.clone(),
        version: env!("CARGO_PKG_VERSION").into(),
        public_key: public_key.to_vec().into(),
        key_proof: key_proof.into(),
        level: Level::LATEST.number(),
        ..JoinRequest::default()
    };
    complete(&mut request, name.cluster_id, &exporter);
    let channel = at.channel_over(stream).await.map_err(|error| unreachable(error.to_string()))?;
    let mut reply = join::send_join(url.into(), channel, request).await?;
    let given = reply.certificate.take().ok_or_else(|| refused("the response contains no certificate".into()))?;
    let (issued, _) = certificates::parse_reply(given);
    if reply.cluster_id != name.cluster_id {
        return Err(refused("the cluster id in the server's response differs from the one in its certificate".into()));
    }
    Ok(JoinOutcome { reply, issued, ca })
}

pub(super) fn needs_token() -> Status {
    Status::failed_precondition("this cluster requires a join token; create one on a member: radioctl token create")
}

/// Whether the node at `at` uses TLS. No request is sent.
pub(crate) async fn uses_tls(at: &PeerUrl) -> bool {
    // No CA has this hash, so the handshake fails as soon as the server presents its certificate.
    let verifier = JoinVerifier::new([0; 16]);
    at.connect_tls(verifier.client_config()).await.is_err_and(|error| verify_error(&error).is_some())
}

impl JoinService {
    /// Admits a node that presents a join token.
    pub(crate) async fn by_token(
        &self,
        request: JoinRequest,
        from: IpAddr,
        exporter: &[u8; EXPORTER_BYTES],
    ) -> Result<JoinReply, Status> {
        let peer_urls = join::check(&request).map_err(Status::invalid_argument)?;
        if let Some(plain) = peer_urls.iter().find(|url| !url.starts_with("https://")) {
            let text = format!("{plain}: nodes of this cluster use TLS; change the URL to https://");
            return Err(Status::invalid_argument(text));
        }
        if request.token_proof.is_empty() {
            return Err(needs_token());
        }
        let _permit = self.limits.acquire(from, Instant::now())?;
        self.barrier().await?;
        // Issuing a certificate needs the cluster time, so check for it before the token is consumed.
        certificates::time_s(&self.raft).await?;
        if let Err(status) = self.check_proofs(&request, exporter) {
            self.limits.record_failure(from, Instant::now());
            tracing::warn!(%from, name = %request.name.escape_debug(), "rejected a join request: {}", status.message());
            return Err(status);
        }
        let catalog = self.raft.catalog();
        // `apply` recognizes an announced member by its exact URL, which may still begin with http://.
        let announced = join::find(&catalog, &request.name, &peer_urls).map_err(Status::already_exists)?;
        let peer_urls = announced.and_then(|id| catalog.members.get(&id)).map_or(peer_urls, |it| it.peer_urls.clone());
        let (public_key, key_proof) = (request.public_key.clone(), request.key_proof.clone());
        let join = TokenJoin {
            token: request.token,
            key_hash: key_hash(&request.public_key),
            now_ms: self.raft.clock().now_ms(),
            add: MemberAdd { name: request.name, peer_urls, learner: false },
        };
        let requester = Requester::trusted(format!("join token {:016x}", join.token), from.to_string());
        let node_id = match self.raft.propose_as(&requester, Command::Trust(TrustCommand::Join(join))).await {
            Ok(proposed) => match proposed.response {
                Answer::Member(member) => member.id,
                other => return Err(Status::internal(format!("unexpected response to a join: {other:?}"))),
            },
            Err(error) => {
                return Err(match error.refusal() {
                    Some(Refusal::Trust(refusal)) => denied(refusal),
                    Some(refusal) => Status::already_exists(refusal.to_string()),
                    None => join::unavailable(&error),
                });
            }
        };
        let certificate = self.certificate(node_id, &public_key, &key_proof).await?;
        Ok(JoinReply { certificate: Some(certificate), ..self.reply(node_id, false) })
    }

    fn check_proofs(&self, request: &JoinRequest, exporter: &[u8; EXPORTER_BYTES]) -> Result<(), Status> {
        let token: Option<Token> = self.raft.read(|machine| machine.trust().tokens.get(&request.token).cloned());
        let token = token.ok_or_else(|| denied(&TrustRefusal::TokenUnknown))?;
        let cluster_id = self.raft.cluster_id();
        let claim = JoinClaim {
            exporter,
            cluster_id,
            token: request.token,
            name: &request.name,
            peer_urls: &request.peer_urls,
            public_key: &request.public_key,
        };
        if !check_join(&claim, &token.verify_key, &request.token_proof) {
            return Err(Status::permission_denied(
                "the join token's secret is wrong, or the request was signed for a different TLS connection",
            ));
        }
        let proof = KeyProof { cluster_id, node_id: 0, public_key: &request.public_key };
        if !check_key(&proof, &request.key_proof) {
            return Err(Status::permission_denied("the signature does not match the public key in the request"));
        }
        Ok(())
    }

    /// Issues the certificate locally if this node has the CA key, and requests it from another member otherwise.
    pub(super) async fn certificate(
        &self,
        node_id: u64,
        public_key: &[u8],
        key_proof: &[u8],
    ) -> Result<CertifyReply, Status> {
        let peers = self.raft.peers();
        if let Some(authority) = peers.keyring().authority() {
            return certificates::issue(&authority, &self.raft, node_id, public_key).await;
        }
        let leader = self.raft.status().leader;
        let made = certificates::certify(peers, leader, node_id, public_key.to_vec(), key_proof.to_vec()).await;
        let (issued, ca) = made.map_err(|error| Status::unavailable(error.to_string()))?;
        Ok(certificates::reply(issued, &ca))
    }
}

fn denied(refusal: &TrustRefusal) -> Status {
    Status::permission_denied(refusal.to_string())
}
