//! Gives a member that is listed without a certificate its first one, as etcd's bootstrap steps need.
//!
//! The node has no token. It is recognized by the address in its peer URL, and it trusts the CA that it finds at the
//! address of the member that it asks.

use std::{net::IpAddr, time::Instant};

use autoradio_machine::{Command, Member, Refusal, TrustCommand, TrustRefusal, hex_id};
use autoradio_proto::peer::{JoinReply, JoinRequest};
use futures_util::future::BoxFuture;
use rcgen::KeyPair;
use tonic::Status;

use super::{
    Applicant, JoinError, JoinOutcome, certificates,
    join::{self, JoinService},
    token_join::join_over_tls,
};
use crate::{
    caller::Requester,
    peer::PeerUrl,
    trust::{JoinVerifier, KeyProof, check_key, key_hash},
};

/// Asks the member at `url` for the id and the certificate of a node that `member add` has announced.
pub fn enrol<'a>(
    url: &'a str,
    applicant: &'a Applicant,
    key: &'a KeyPair,
) -> BoxFuture<'a, Result<JoinOutcome, JoinError>> {
    Box::pin(join_over_tls(url, JoinVerifier::for_any_ca(), applicant, key, |request, _, _| {
        request.must_be_added = true
    }))
}

async fn is_at_its_address(member: &Member, from: IpAddr) -> bool {
    for url in Vec::from_iter(member.peer_urls.iter().filter_map(|url| url.parse::<PeerUrl>().ok())) {
        if url.has_address(from).await {
            return true;
        }
    }
    false
}

impl JoinService {
    pub(super) async fn enrol(&self, request: JoinRequest, from: IpAddr) -> Result<JoinReply, Status> {
        let _permit = self.limits.acquire(from, Instant::now())?;
        self.barrier().await?;
        certificates::time_s(&self.raft).await?;
        let catalog = self.raft.catalog();
        let peer_urls = join::check(&request).map_err(Status::invalid_argument)?;
        let id = join::find(&catalog, &request.name, &peer_urls).map_err(Status::already_exists)?;
        let member = id.and_then(|id| catalog.members.get(&id));
        let member = member.ok_or_else(|| join::not_added(&request, self.raft.cluster_id()))?;
        if let Err(status) = self.claim_certificate(member, &request, from).await {
            if status.code() == tonic::Code::PermissionDenied {
                self.limits.record_failure(from, Instant::now());
                tracing::warn!(%from, "rejected a join request: {}", status.message());
            }
            return Err(status);
        }
        let certificate = self.certificate(member.id, &request.public_key, &request.key_proof).await?;
        Ok(JoinReply { certificate: Some(certificate), ..self.reply(member.id, true) })
    }

    /// Records the member's key, unless it has another one. The record is a join token that has the member's id, holds
    /// the key's hash and has expired. Members of earlier releases can store that.
    async fn claim_certificate(&self, member: &Member, request: &JoinRequest, from: IpAddr) -> Result<(), Status> {
        if !is_at_its_address(member, from).await {
            return Err(Status::permission_denied(format!(
                "this node connects from {from}, which is not the address that member add has announced. Add it with that \
                 address, or run radioctl token create on a member, and autoradio-node join HOST on this node"
            )));
        }
        let proof = KeyProof { cluster_id: self.raft.cluster_id(), node_id: 0, public_key: &request.public_key };
        if !check_key(&proof, &request.key_proof) {
            return Err(Status::permission_denied("the signature does not match the public key in the request"));
        }
        let taken = || {
            Status::permission_denied(format!(
                "member {0} already has its certificate. If that is lost, run etcdctl member remove {0}, and add the \
                 member again",
                hex_id(member.id)
            ))
        };
        let has_used_token = self.raft.read(|machine| machine.trust().has_admitted(member.id));
        if has_used_token || (member.started() && member.uses_tls()) {
            return Err(taken());
        }
        let (id, verify_key, now_ms) = (member.id, key_hash(&request.public_key), self.raft.clock().now_ms());
        let record = TrustCommand::TokenCreate { id, verify_key, learner: member.learner, now_ms, ends_ms: now_ms + 1 };
        let requester = Requester::trusted(format!("announced member {}", hex_id(id)), from.to_string());
        match self.raft.propose_as(&requester, Command::Trust(record)).await {
            Ok(_) => Ok(()),
            Err(error) if error.refusal() == Some(&Refusal::Trust(TrustRefusal::TokenExists)) => {
                // The node repeats its request if the response was lost.
                self.barrier().await?;
                let stored = self.raft.read(|machine| Some(machine.trust().tokens.get(&id)?.verify_key));
                if stored == Some(verify_key) { Ok(()) } else { Err(taken()) }
            }
            Err(error) => Err(join::unavailable(&error)),
        }
    }
}
