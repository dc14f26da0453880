//! Adds the cluster id, target id and sender id to every RPC between nodes, and rejects mismatches: invariant 8
//! (`docs/architecture.md`).
//! A node that takes over an address must never be mistaken for the address's previous owner.

use std::sync::LazyLock;

use autoradio_machine::{ClusterId, NodeId};
use autoradio_runtime::connection_limits::LogThrottle;
use autoradio_store::Identity;
use tonic::{Request, Status, metadata::AsciiMetadataValue, service::Interceptor};

use super::{Caller, stream::ConnectionInfo};
use crate::trust::PeerName;

const CLUSTER: &str = "autoradio-cluster";
/// The prefix of the error for a request from another cluster, in etcd's wording.
pub const CLUSTER_ID_MISMATCH: &str = "etcdserver: cluster ID mismatch";

const TARGET: &str = "autoradio-target";
const SENDER: &str = "autoradio-sender";

/// Client interceptor that adds the ids of the cluster, the target node and the sending node to every request.
#[derive(Clone, Debug)]
pub struct Envelope {
    cluster: AsciiMetadataValue,
    target: AsciiMetadataValue,
    from: AsciiMetadataValue,
}

impl Envelope {
    /// Creates the interceptor for calls from `me` to `target`.
    #[must_use]
    pub fn new(me: &Identity, target: NodeId) -> Self {
        Self { cluster: hex(me.cluster_id), target: hex(target), from: hex(me.node_id) }
    }
}

fn hex(id: u64) -> AsciiMetadataValue {
    format!("{id:x}").try_into().expect("hex digits are a header value")
}

impl Interceptor for Envelope {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let metadata = request.metadata_mut();
        metadata.insert(CLUSTER, self.cluster.clone());
        metadata.insert(TARGET, self.target.clone());
        metadata.insert(SENDER, self.from.clone());
        Ok(request)
    }
}

/// Request extension with the id of the calling node. It is present only after the envelope has been checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CallFrom(pub NodeId);

/// Server interceptor that accepts only requests from this cluster that are addressed to this node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CheckEnvelope {
    pub(crate) cluster_id: ClusterId,
    pub(crate) node_id: NodeId,
}

impl Interceptor for CheckEnvelope {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        let read = |name: &'static str| {
            let value = request.metadata().get(name).and_then(|value| value.to_str().ok());
            value.and_then(|text| u64::from_str_radix(text, 16).ok())
        };
        let missing =
            || Status::failed_precondition("a request between nodes must name its cluster, target and sender");
        let (cluster, target) = (read(CLUSTER).ok_or_else(missing)?, read(TARGET).ok_or_else(missing)?);
        if cluster != self.cluster_id {
            let (own, mismatch) = (self.cluster_id, CLUSTER_ID_MISMATCH);
            let text =
                format!("{mismatch}: this node belongs to cluster {own:x}, but the request is for cluster {cluster:x}");
            return Err(Status::failed_precondition(text));
        }
        if target != self.node_id {
            let text = format!("this is node {:x}, but the request is for node {target:x}", self.node_id);
            return Err(Status::failed_precondition(text));
        }
        let caller = ConnectionInfo::of(request.extensions()).map(|met| met.caller);
        let from = read(SENDER).ok_or_else(|| reject_old_caller(caller))?;
        check_caller(caller, PeerName { cluster_id: cluster, node_id: from })?;
        request.extensions_mut().insert(CallFrom(from));
        Ok(request)
    }
}

/// Only the first two builds of 0.1.0 omit the [`SENDER`] header. They reject this version's requests in turn.
fn reject_old_caller(caller: Option<Caller>) -> Status {
    static THROTTLE: LazyLock<LogThrottle> = LazyLock::new(LogThrottle::default);
    if let Some(caller) = caller.filter(|_| THROTTLE.is_due()) {
        tracing::warn!(from = %caller.addr.ip(), "rejected a request from a node that runs autoradio 0.1.0; upgrade that node");
    }
    Status::failed_precondition(
        "the request does not name its sender, so the calling node runs autoradio 0.1.0; upgrade it",
    )
}

/// Checks that the certificate matches the claimed sender. A plaintext connection passes this check, because `accept`
/// decides whether such connections are allowed.
fn check_caller(caller: Option<Caller>, claimed: PeerName) -> Result<(), Status> {
    let caller = caller.ok_or_else(|| Status::internal("the request has no connection information"))?;
    match caller.tls.map(|tls| tls.name) {
        None => Ok(()),
        Some(Some(name)) if name == claimed => Ok(()),
        Some(Some(name)) => {
            tracing::warn!(from = %caller.addr.ip(), "rejected a request that claims to be from {claimed} but has the certificate of {name}");
            let text = format!("the request claims to be from {claimed}, but the certificate belongs to {name}");
            Err(Status::permission_denied(text))
        }
        Some(None) => Err(Status::unauthenticated(
            "requests between nodes need a node certificate; without one, a node \
            can only ask to join",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ADDR: std::net::SocketAddr =
        std::net::SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 1);

    const CHECK: CheckEnvelope = CheckEnvelope { cluster_id: 0xc1, node_id: 2 };

    async fn check(caller: Identity, target: NodeId) -> Result<CallFrom, String> {
        let mut request = Envelope::new(&caller, target).call(Request::new(())).unwrap();
        let permit = autoradio_runtime::connection_limits::ConnectionLimiter::new(1).admit(None).await.unwrap().into();
        request.extensions_mut().insert(ConnectionInfo {
            caller: Caller { addr: ADDR, tls: None },
            permit,
            meter: Default::default(),
        });
        let checked = CHECK.clone().call(request);
        checked.map(|r| *r.extensions().get::<CallFrom>().unwrap()).map_err(|status| {
            assert_eq!(status.code(), tonic::Code::FailedPrecondition);
            status.message().to_owned()
        })
    }

    #[tokio::test]
    async fn a_mismatch_is_refused_and_both_sides_are_named() {
        assert_eq!(check(Identity { cluster_id: 0xc1, node_id: 1 }, 2).await, Ok(CallFrom(1)));
        let error = check(Identity { cluster_id: 0xc2, node_id: 1 }, 2).await.unwrap_err();
        assert!(error.contains("c1") && error.contains("c2"), "{error}");
        assert!(error.starts_with(CLUSTER_ID_MISMATCH), "{error}");
        let error = check(Identity { cluster_id: 0xc1, node_id: 1 }, 0xbeef).await.unwrap_err();
        assert!(error.contains("node 2") && error.contains("beef"), "{error}");
        let bare = CHECK.clone().call(Request::new(()));
        assert!(bare.is_err());
    }

    #[test]
    fn caller_without_a_sender_header_is_told_to_upgrade() {
        let mut envelope = Envelope::new(&Identity { cluster_id: 0xc1, node_id: 1 }, 2);
        let mut request = envelope.call(Request::new(())).unwrap();
        request.metadata_mut().remove(SENDER);
        let refused = CHECK.clone().call(request).unwrap_err();
        assert!(refused.message().contains("runs autoradio 0.1.0; upgrade it"), "{refused}");
    }

    #[test]
    fn certificate_must_match_the_claimed_sender() {
        let claimed = PeerName { cluster_id: 0xc1, node_id: 1 };
        let tls = |name| Some(Caller { addr: ADDR, tls: Some(super::super::TlsCaller { name, exporter: [0; 32] }) });
        assert!(check_caller(tls(Some(claimed)), claimed).is_ok());
        let code = |caller| check_caller(caller, claimed).unwrap_err().code();
        assert_eq!(code(tls(Some(PeerName { node_id: 2, ..claimed }))), tonic::Code::PermissionDenied);
        assert_eq!(code(tls(Some(PeerName { cluster_id: 2, ..claimed }))), tonic::Code::PermissionDenied);
        assert_eq!(code(tls(None)), tonic::Code::Unauthenticated);
        assert_eq!(code(None), tonic::Code::Internal);
    }
}
