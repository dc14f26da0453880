//! Client and server of the `Join` service, through which a new node becomes a member.

use std::time::Duration;

use autoradio_machine::{Catalog, ClusterId, Level, Machine, Member, NodeId, hex_id};
use autoradio_proto::peer::{
    ClockReply, ClockRequest, JoinMember, JoinReply, JoinRequest, join_client::JoinClient, join_server::Join,
};
use autoradio_store::ConsensusError;
use autoradio_text::{InvalidValue, shell};
use futures_util::future::BoxFuture;
use tonic::{Code, Request, Response, Status, transport::Channel};

use super::{
    join_limits::JoinLimits,
    missing_voters::describe_unreachable_voters,
    old_peers::{BELOW_CLUSTER_LEVEL, BELOW_MINIMUM_LEVEL, old_node_request},
    token_join,
};
use crate::{
    peer::{PeerUrl, stream::ConnectionInfo, wire},
    raft::{RaftError, RaftHandle},
    trust::now_ms,
};

/// Timeout for a join request. It covers connecting and one proposal at the longest supported round trip.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(12);

/// Timeout for probing a listed peer. It covers connecting and one request at the longest supported round trip.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Why a node could not join a cluster.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    /// The URL is invalid, or unsuitable for this way of joining.
    #[error("{url}: {reason}")]
    Url {
        /// The member's peer URL.
        url: String,
        /// What is wrong with the URL.
        reason: InvalidValue,
    },
    /// The member did not respond. A retry may succeed.
    #[error("cannot reach {url} ({reason}); is autoradio-node running there, and is the port open?")]
    Unreachable {
        /// The member's peer URL.
        url: String,
        /// The connection error.
        reason: String,
    },
    /// The member responded but cannot admit nodes at the moment. A retry may succeed.
    #[error("{url} cannot admit this node yet: {reason}")]
    Unavailable {
        /// The member's peer URL.
        url: String,
        /// The member's explanation, which names any unreachable voters.
        reason: String,
    },
    /// A member already has this node's name or peer URL. Retrying is useful only if the rejection came from an old
    /// cluster that is about to shut down.
    #[error("{url} refused: {reason}")]
    Conflict {
        /// The member's peer URL.
        url: String,
        /// The member's explanation.
        reason: String,
    },
    /// The server's certificate failed verification.
    #[error("{url}: {reason}; the join request was not sent")]
    Untrusted {
        /// The server's URL.
        url: String,
        /// Why verification failed.
        reason: String,
    },
    /// The cluster has no CA yet. A retry may succeed.
    #[error(
        "{url} has no certificate yet. If its cluster runs an earlier version of autoradio, upgrade the cluster first, or \
        run radioctl cluster secure on a member"
    )]
    Plain {
        /// The member's peer URL.
        url: String,
    },
    #[error(
        "cannot join {url}: its cluster is below feature level {level}, because a member runs a version of autoradio \
        before 1.1.0 or has never started: upgrade the cluster to this version first (see docs/operating/upgrades.md)",
        level = Level::MINIMUM
    )]
    OldCluster { url: String },
    /// The cluster rejected the request.
    #[error("{url} refused: {reason}")]
    Refused {
        /// The member's peer URL.
        url: String,
        /// The member's explanation.
        reason: String,
    },
}

impl JoinError {
    /// Whether a retry may succeed.
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        matches!(self, Self::Unreachable { .. } | Self::Unavailable { .. } | Self::Plain { .. })
    }
}

/// The details with which a node applies for membership.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Applicant {
    /// The node's name.
    pub name: String,
    /// The URLs at which other nodes reach this node.
    pub peer_urls: Vec<String>,
}

/// Sends the join request and classifies a failure as permanent or retryable.
pub(crate) async fn send_join(url: String, channel: Channel, request: JoinRequest) -> Result<JoinReply, JoinError> {
    let mut client = JoinClient::new(channel);
    // Ask as an old node first, because an old cluster would admit this node.
    let response = match tokio::time::timeout(RESPONSE_TIMEOUT, client.join(old_node_request())).await {
        Ok(Err(status)) if status.code() == Code::InvalidArgument => return Err(JoinError::OldCluster { url }),
        Ok(Err(status)) if [BELOW_CLUSTER_LEVEL, BELOW_MINIMUM_LEVEL].contains(&status.code()) => {
            tokio::time::timeout(RESPONSE_TIMEOUT, client.join(request)).await
        }
        failed => failed,
    };
    match response {
        Ok(Ok(reply)) => Ok(reply.into_inner()),
        // Treat a status that has a source as "unreachable": it is a local transport error, not a response from the
        // member.
        Ok(Err(status)) if status.code() == Code::Unimplemented || std::error::Error::source(&status).is_some() => {
            Err(JoinError::Unreachable { url, reason: status.message().into() })
        }
        Ok(Err(status)) => {
            let reason = status.message().into();
            Err(match status.code() {
                Code::Unavailable | Code::DeadlineExceeded => JoinError::Unavailable { url, reason },
                Code::AlreadyExists => JoinError::Conflict { url, reason },
                _ => JoinError::Refused { url, reason },
            })
        }
        Err(_) => Err(JoinError::Unreachable { url, reason: format!("no response within {RESPONSE_TIMEOUT:?}") }),
    }
}

fn is_connect_timeout(status: &Status) -> bool {
    let mut causes = std::iter::successors(std::error::Error::source(status), |error| error.source());
    causes
        .any(|error| error.downcast_ref::<std::io::Error>().is_some_and(|io| io.kind() == std::io::ErrorKind::TimedOut))
}

/// Whether `url` belongs to a member of a running cluster. `None` on timeout.
pub fn probe(url: &str) -> BoxFuture<'_, Option<bool>> {
    Box::pin(async move {
        let Ok(at) = url.parse::<PeerUrl>() else { return Some(false) };
        match tokio::join!(token_join::uses_tls(&at), probe_plaintext(&at)) {
            (true, _) => Some(true),
            (false, found) => found,
        }
    })
}

/// Like [`probe`], for a member that has no certificate.
pub(super) async fn probe_plaintext(at: &PeerUrl) -> Option<bool> {
    let mut client = JoinClient::new(at.plain());
    // A member of a running cluster rejects a join request that has no name, and changes nothing.
    let answer = tokio::time::timeout(PROBE_TIMEOUT, client.join(JoinRequest::default())).await.ok()?;
    if answer.as_ref().is_err_and(is_connect_timeout) {
        return None;
    }
    Some(answer.is_err_and(|status| status.code() == Code::InvalidArgument))
}

/// Admits new nodes. It runs on every member, because proposals are forwarded to the leader.
#[derive(Clone)]
pub(crate) struct JoinService {
    pub(crate) raft: RaftHandle,
    pub(crate) limits: JoinLimits,
}

#[tonic::async_trait]
impl Join for JoinService {
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinReply>, Status> {
        let met = ConnectionInfo::of(request.extensions()).cloned();
        let ConnectionInfo { caller, permit: guest, .. } =
            met.ok_or_else(|| Status::internal("the request has no connection information"))?;
        let _work =
            guest.begin_request().ok_or_else(|| Status::unavailable("too many connections to this node; try again"))?;
        let request = request.into_inner();
        self.check_level(&request)?;
        let reply = match caller.tls {
            Some(_) if request.must_be_added && request.token_proof.is_empty() => {
                self.enrol(request, caller.addr.ip()).await
            }
            Some(tls) => self.by_token(request, caller.addr.ip(), &tls.exporter).await,
            // Without TLS, a node can only find out whether the cluster is running.
            None if self.raft.read(Machine::cluster_id).is_none() => {
                Err(Status::unavailable("its cluster has not started yet"))
            }
            None => Err(check(&request).map_or_else(Status::invalid_argument, |_| token_join::needs_token())),
        };
        reply.map(Response::new)
    }

    async fn clock(&self, _request: Request<ClockRequest>) -> Result<Response<ClockReply>, Status> {
        Ok(Response::new(ClockReply { clock_ms: now_ms() }))
    }
}

impl JoinService {
    /// Rejects a node whose version does not support the cluster's feature level, or the minimum level.
    fn check_level(&self, request: &JoinRequest) -> Result<(), Status> {
        let (level, supported_level) = (self.raft.read(Machine::level), Level::of(request.level));
        let needed = level.max(Level::MINIMUM);
        // A request without a name is a probe and must fail with `InvalidArgument`. Otherwise the prober concludes that
        // there is no cluster and creates one.
        if supported_level >= needed || request.name.is_empty() {
            return Ok(());
        }
        let theirs = if request.version.is_empty() { "(unknown version)" } else { &request.version };
        let code = if level >= Level::MINIMUM { BELOW_CLUSTER_LEVEL } else { BELOW_MINIMUM_LEVEL };
        Err(Status::new(
            code,
            format!(
                "autoradio {theirs} is too old for this cluster: it supports feature level {supported_level}, but \
             the cluster requires level {needed}. Install the version that the members run ({}), and join again",
                env!("CARGO_PKG_VERSION")
            ),
        ))
    }

    /// Waits until this node's member list is current. Without a majority, the error names the unreachable voters.
    pub(crate) async fn barrier(&self) -> Result<(), Status> {
        self.raft.barrier().await.map_err(|error| {
            let status = unavailable(&error);
            match describe_unreachable_voters(&self.raft).filter(|_| status.code() == Code::Unavailable) {
                Some(missing) => Status::unavailable(format!("its cluster has no majority: {missing}")),
                None => status,
            }
        })
    }

    pub(crate) fn reply(&self, node_id: NodeId, already: bool) -> JoinReply {
        let catalog = self.raft.catalog();
        let members = catalog.members.values().filter_map(|member| to_wire(member)).collect();
        JoinReply { cluster_id: self.raft.cluster_id(), node_id, already, members, certificate: None }
    }
}

fn to_wire(member: &Member) -> Option<JoinMember> {
    let peer_url = member.peer_urls.first()?.clone();
    Some(JoinMember { node_id: member.id, name: member.name.clone(), peer_url })
}

/// etcd's error from `ValidateClusterAndAssignIDs`, followed by the command that fixes it.
pub(super) fn not_added(request: &JoinRequest, cluster_id: ClusterId) -> Status {
    let (name, urls) = (&request.name, request.peer_urls.join(","));
    Status::failed_precondition(format!(
        "error validating peerURLs: member count is unequal: {name} at {urls} has not been added to cluster {}; \
         on one of its members run: etcdctl member add {} --peer-urls={}",
        hex_id(cluster_id),
        shell::quote(name),
        shell::quote(&urls)
    ))
}

pub(crate) fn unavailable(error: &RaftError) -> Status {
    match error {
        RaftError::Consensus(ConsensusError::Refused(_)) => Status::internal(error.to_string()),
        RaftError::Consensus(error) => wire::to_status(error),
        _ => Status::unavailable(error.to_string()),
    }
}

/// Validates a request and returns its peer URLs.
pub(crate) fn check(request: &JoinRequest) -> Result<Vec<String>, String> {
    if request.name.is_empty() {
        return Err("a joining node needs a name; set one with --name".into());
    }
    if request.peer_urls.is_empty() {
        return Err("a joining node needs a peer URL; set one with --initial-advertise-peer-urls".into());
    }
    for url in &request.peer_urls {
        url.parse::<PeerUrl>().map_err(|reason| format!("invalid peer URL {url:?}: {reason}"))?;
    }
    Ok(request.peer_urls.clone())
}

/// Finds the id that a joining node already has. A node has an id if its peer URL was added beforehand, or if the
/// response to its first join request was lost.
///
/// A node that has started before may not rejoin under the same id, because it has lost the log entries that it
/// acknowledged.
pub(crate) fn find(catalog: &Catalog, name: &str, peer_urls: &[String]) -> Result<Option<NodeId>, String> {
    let by_url = catalog.members.values().find(|member| member.is_at(peer_urls));
    let by_name = catalog.members.values().find(|member| member.name == name);
    match (by_url, by_name) {
        (None, None) => Ok(None),
        (Some(member), _) if !member.client_urls.is_empty() => Err(format!(
            "member {} has already been bootstrapped: {} at {} has run before; if its data is lost, remove it from the cluster \
            and join again",
            hex_id(member.id),
            member.name,
            member.peer_urls.join(", ")
        )),
        (Some(member), None) if member.name.is_empty() => Ok(Some(member.id)),
        (Some(member), Some(named)) if member.id == named.id => Ok(Some(member.id)),
        (Some(member), _) => Err(format!(
            "the cluster expects a member named {} at {}; join with --name={0}",
            member.name,
            peer_urls.join(", ")
        )),
        (None, Some(member)) => Err(format!(
            "a member named {name} exists already, at {}; choose another --name",
            member.peer_urls.join(", ")
        )),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    fn catalog() -> Catalog {
        let member = |id, name: &str, started: bool| Member {
            id,
            name: name.into(),
            peer_urls: vec![format!("http://host{id}:2380")],
            client_urls: if started { vec![format!("http://host{id}:2379")] } else { vec![] },
            ..Member::default()
        };
        let members = [member(1, "host1", true), member(2, "host2", false), member(3, "", false)];
        Catalog { members: members.into_iter().map(|m| (m.id, Arc::new(m))).collect(), ..Catalog::default() }
    }

    fn find_id(name: &str, host: &str) -> Result<Option<NodeId>, String> {
        find(&catalog(), name, &[format!("http://{host}:2380")])
    }

    #[test]
    fn a_request_repeated_before_the_first_start_gets_the_same_id() {
        assert_eq!(find_id("host4", "host4"), Ok(None));
        assert_eq!(find_id("host2", "host2"), Ok(Some(2)));
        assert_eq!(find_id("host3", "host3"), Ok(Some(3)), "added by its URL only");
    }

    #[test]
    fn duplicate_name_or_url_is_rejected_with_a_fix() {
        let run = find_id("host1", "host1").unwrap_err();
        assert!(run.starts_with("member 1 has already been bootstrapped") && run.contains("remove it"), "{run}");
        assert!(find_id("host1", "host9").unwrap_err().contains("choose another --name"));
        assert!(find_id("other", "host2").unwrap_err().contains("--name=host2"));
    }

    #[test]
    fn request_needs_name_and_valid_peer_url() {
        let request = |name: &str, url: &str| JoinRequest {
            name: name.into(),
            peer_urls: vec![url.into()],
            ..JoinRequest::default()
        };
        assert!(check(&request("a", "http://a:2380")).is_ok());
        assert!(check(&request("", "http://a:2380")).is_err());
        assert!(check(&request("a", "a:2380")).unwrap_err().contains("http://"));
        assert!(check(&JoinRequest { name: "a".into(), ..JoinRequest::default() }).is_err());
    }
}
