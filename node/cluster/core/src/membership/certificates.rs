//! Both sides of the RPCs that issue node certificates and copy the CA key between voters.

use std::{sync::Arc, time::Duration};

use autoradio_machine::NodeId;
use autoradio_placement::nodes::host::matches_host;
use autoradio_proto::peer::{
    CertifyReply, CertifyRequest, CertifyServerRequest, HandOverReply, HandOverRequest, SealingKeyReply,
    SealingKeyRequest,
};
use futures_util::future::BoxFuture;
use rcgen::KeyPair;
use rustls_pki_types::CertificateDer;
use tokio::time::timeout;
use tonic::{Code, Status};

use crate::{
    peer::{Client, Lane, PeerError, Peers},
    raft::RaftHandle,
    trust::{
        Authority, CERTIFICATE_LIFETIME, IssuedCertificate, KeyProof, PeerName, SealingKey, TrustError, Validity,
        check_key, sign_key,
    },
};

/// Timeout for the request to each member.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);

fn authority(raft: &RaftHandle) -> Result<Arc<Authority>, Status> {
    let authority = raft.peers().keyring().authority();
    authority.ok_or_else(|| Status::unavailable("this node does not have the CA key"))
}

/// The cluster time, used for issuing certificates so that a wrong local clock does not affect their validity.
pub(crate) async fn time_s(raft: &RaftHandle) -> Result<u64, Status> {
    raft.clock().agreed_s().await.map_err(|error| Status::unavailable(error.to_string()))
}

/// Handles a request for a node certificate. A node may request its own certificate, or that of a member that was added
/// but has not started.
pub(crate) async fn handle_certify(
    raft: &RaftHandle,
    from: NodeId,
    request: &CertifyRequest,
) -> Result<CertifyReply, Status> {
    let authority = authority(raft)?;
    let members = raft.catalog().members;
    let Some(member) = members.get(&request.node_id) else {
        return Err(Status::not_found(format!("node {:x} is not a member", request.node_id)));
    };
    if !members.contains_key(&from) {
        return Err(Status::permission_denied(format!("node {from:x} is not a member")));
    }
    if from != request.node_id && member.started() {
        let text = format!(
            "node {from:x} may not request a certificate on behalf of node {:x}, because that node has already started",
            request.node_id
        );
        return Err(Status::permission_denied(text));
    }
    let node_id = if from == request.node_id { from } else { 0 };
    let proof = KeyProof { cluster_id: raft.cluster_id(), node_id, public_key: &request.public_key };
    if !check_key(&proof, &request.key_proof) {
        return Err(Status::permission_denied("the signature does not match the public key in the request"));
    }
    issue(&authority, raft, request.node_id, &request.public_key).await
}

/// Handles a member's request for a server certificate for its client port.
pub(crate) async fn handle_certify_server(
    raft: &RaftHandle,
    from: NodeId,
    request: &CertifyServerRequest,
) -> Result<CertifyReply, Status> {
    let authority = authority(raft)?;
    let members = raft.catalog().members;
    let member = members.get(&from);
    let member = member.ok_or_else(|| Status::permission_denied(format!("node {from:x} is not a member")))?;
    let proof = KeyProof { cluster_id: raft.cluster_id(), node_id: from, public_key: &request.public_key };
    if !check_key(&proof, &request.key_proof) {
        return Err(Status::permission_denied("the signature does not match the public key in the request"));
    }
    let hosts: Vec<_> = request.hosts.iter().filter(|host| matches_host(member, host)).cloned().collect();
    if hosts.is_empty() {
        let text = format!("none of the requested host names belongs to node {from:x}: {}", request.hosts.join(", "));
        return Err(Status::permission_denied(text));
    }
    let issued = authority.issue_server(&hosts, &request.public_key, time_s(raft).await?, CERTIFICATE_LIFETIME);
    let issued = issued.map_err(|error| Status::invalid_argument(error.to_string()))?;
    tracing::info!(node = %format_args!("{from:x}"), ?hosts, "issued a certificate for the client port");
    Ok(reply(issued, authority.certificate()))
}

/// Issues a node certificate. The caller must have authorised the request.
pub(crate) async fn issue(
    authority: &Authority,
    raft: &RaftHandle,
    node_id: NodeId,
    public_key: &[u8],
) -> Result<CertifyReply, Status> {
    let name = PeerName { cluster_id: raft.cluster_id(), node_id };
    let issued = authority.issue(name, public_key, time_s(raft).await?, CERTIFICATE_LIFETIME);
    let issued = issued.map_err(|error| Status::internal(error.to_string()))?;
    tracing::info!(node = %format_args!("{node_id:x}"), "issued a node certificate");
    Ok(reply(issued, authority.certificate()))
}

pub(crate) fn reply(issued: IssuedCertificate, ca: &CertificateDer<'_>) -> CertifyReply {
    CertifyReply {
        certificate: issued.certificate.to_vec().into(),
        ca: ca.to_vec().into(),
        not_before_s: issued.validity.not_before_s,
        not_after_s: issued.validity.not_after_s,
    }
}

/// Returns the issued certificate and the CA certificate.
pub(crate) fn parse_reply(reply: CertifyReply) -> (IssuedCertificate, CertificateDer<'static>) {
    let CertifyReply { certificate, ca, not_before_s, not_after_s } = reply;
    let certificate = CertificateDer::from(certificate.to_vec());
    (
        IssuedCertificate { certificate, validity: Validity { not_before_s, not_after_s } },
        CertificateDer::from(ca.to_vec()),
    )
}

/// Handles a voter's request for the CA key.
pub(crate) fn handle_hand_over(raft: &RaftHandle, from: NodeId, is_tls: bool) -> Result<HandOverReply, Status> {
    if !is_tls {
        return Err(Status::permission_denied("the CA key is only sent over TLS"));
    }
    if !raft.status().voters.contains(&from) {
        return Err(Status::permission_denied(format!(
            "node {from:x} is not a voter; only voters may have the CA key"
        )));
    }
    let authority = authority(raft)?;
    tracing::info!(to = %format_args!("{from:x}"), "sent the CA key to a voter");
    Ok(HandOverReply { ca_key: authority.key_pem().into_bytes().into() })
}

/// No member fulfilled a request for a certificate or key. Holds the last error.
#[derive(Debug, thiserror::Error)]
#[error("the request failed on every member tried; last error: {0}")]
pub struct MemberRequestError(String);

/// Tries the members in turn, starting with `first`, until one succeeds or denies permission.
async fn try_members<T, F>(
    peers: &Peers,
    first: Option<NodeId>,
    send: impl Fn(Client) -> F,
) -> Result<T, MemberRequestError>
where
    F: Future<Output = Result<T, Status>>,
{
    let mut last = "there are no other members".to_owned();
    let all = peers.urls();
    let first = first.filter(|first| all.contains_key(first));
    for node in first.into_iter().chain(all.into_keys().filter(|node| Some(*node) != first)) {
        let client: Result<_, PeerError> = peers.client_on(node, Lane::Control);
        let client = match client {
            Ok(client) => client,
            Err(error) => {
                last = error.to_string();
                continue;
            }
        };
        let limit = peers.consensus_timeout(RESPONSE_TIMEOUT);
        match timeout(limit, send(client)).await {
            Ok(Ok(reply)) => return Ok(reply),
            Ok(Err(status)) if status.code() == Code::PermissionDenied => {
                return Err(MemberRequestError(status.message().to_owned()));
            }
            Ok(Err(status)) => last = format!("{node:x}: {}", status.message()),
            Err(_) => last = format!("{node:x}: no response within {limit:.1?}"),
        }
    }
    Err(MemberRequestError(last))
}

/// Requests a node certificate from the members, starting with `first`. Returns it with the CA certificate.
///
/// # Errors
/// Fails if no member issues the certificate.
pub(crate) async fn certify(
    peers: &Peers,
    first: Option<NodeId>,
    node_id: NodeId,
    public_key: Vec<u8>,
    key_proof: Vec<u8>,
) -> Result<(IssuedCertificate, CertificateDer<'static>), MemberRequestError> {
    let request = CertifyRequest { node_id, public_key: public_key.into(), key_proof: key_proof.into() };
    let send = |mut client: Client| {
        let request = request.clone();
        async move { client.certify(request).await }
    };
    try_members(peers, first, send).await.map(|reply| parse_reply(reply.into_inner()))
}

/// Why this node could not obtain a certificate for its client port.
#[derive(Debug, thiserror::Error)]
pub enum ServerCertificateError {
    /// No member issued a certificate.
    #[error(transparent)]
    NoIssuer(#[from] MemberRequestError),
    /// The request could not be signed.
    #[error(transparent)]
    Trust(#[from] TrustError),
}

/// Requests a client-port server certificate for `key` from the members, starting with the leader. Returns it with the
/// CA certificate.
pub fn certify_server<'a>(
    raft: &'a RaftHandle,
    key: &'a KeyPair,
    hosts: &'a [String],
) -> BoxFuture<'a, Result<(IssuedCertificate, CertificateDer<'static>), ServerCertificateError>> {
    Box::pin(async move {
        let public_key = key.public_key_raw();
        let proof = KeyProof { cluster_id: raft.cluster_id(), node_id: raft.node_id(), public_key };
        let key_proof = sign_key(key, &proof)?.into();
        let request = CertifyServerRequest { public_key: public_key.to_vec().into(), key_proof, hosts: hosts.to_vec() };
        let send = |mut client: Client| {
            let request = request.clone();
            async move { client.certify_server(request).await }
        };
        Ok(try_members(raft.peers(), raft.status().leader, send).await.map(|reply| parse_reply(reply.into_inner()))?)
    })
}

/// Fetches the CA key in PEM format from another member. This node must be a voter.
///
/// # Errors
/// Fails if no member sends the key.
pub(crate) async fn fetch_ca_key(peers: &Peers, first: Option<NodeId>) -> Result<String, MemberRequestError> {
    let send = |mut client: Client| async move { client.hand_over(HandOverRequest {}).await };
    let reply = try_members(peers, first, send).await?.into_inner();
    String::from_utf8(reply.ca_key.to_vec())
        .map_err(|_| MemberRequestError("the received key is not valid UTF-8".into()))
}

/// Handles a member's request for the key that encrypts secrets in the store.
pub(crate) fn handle_sealing_key(raft: &RaftHandle, from: NodeId, is_tls: bool) -> Result<SealingKeyReply, Status> {
    if !is_tls || !raft.catalog().members.contains_key(&from) {
        return Err(Status::permission_denied("the sealing key is only sent to members, over TLS"));
    }
    Ok(SealingKeyReply { key: authority(raft)?.sealing_key().0.to_vec().into() })
}

/// The key that encrypts secrets in the store. A node without the CA key requests it from the other members.
///
/// # Errors
/// Fails if no member sends the key.
pub fn sealing_key(raft: &RaftHandle) -> BoxFuture<'_, Result<SealingKey, MemberRequestError>> {
    Box::pin(async move {
        if let Some(authority) = raft.peers().keyring().authority() {
            return Ok(authority.sealing_key());
        }
        let send = |mut client: Client| async move { client.sealing_key(SealingKeyRequest {}).await };
        let reply = try_members(raft.peers(), raft.status().leader, send).await?.into_inner();
        reply.key[..]
            .try_into()
            .map(SealingKey)
            .map_err(|_| MemberRequestError("the received key has the wrong length".into()))
    })
}
