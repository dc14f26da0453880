//! Implements the `Peer` gRPC service.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Command, NodeId};
use autoradio_proto::peer::{
    AnnouncementsRequest, Call, CertifyReply, CertifyRequest, CertifyServerRequest, ExamineReply, ExamineRequest,
    HandOverReply, HandOverRequest, HeadReply, HeadRequest, HistoryRequest, KeepAliveReply, KeepAliveRequest,
    LeaseLeftReply, LeaseLeftRequest, ListenersReply, ListenersRequest, LoadReport, ProgrammeReply, ProgrammeRequest,
    ProposeReply, ProposeRequest, RaftReply, RaftRequest, ReadIndexReply, ReadIndexRequest, RecordingReply,
    RecordingRequest, SealingKeyReply, SealingKeyRequest, SetTitleReply, SetTitleRequest, SongsReply, SongsRequest,
    SubscribeRequest, UnfinishedReply, UnfinishedRequest, peer_server::Peer,
};
use autoradio_store::{ConsensusError, ProposalResult, RpcKind};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};

use super::{
    Announcements, BatchStream, HistoryReplies, Inspector, RecordsService, ReplicationService, calls::CallServer,
};
use crate::{
    membership::{certificates, incoming_reports::ReportReceiver, removed_member},
    peer::{CallFrom, Loads, stream::ConnectionInfo, wire},
    raft::{PROPOSE_TIMEOUT, RaftHandle},
};

/// The timeout that the caller requested, capped at `PROPOSE_TIMEOUT`.
fn capped_timeout(timeout_ms: u32) -> Duration {
    Duration::from_millis(timeout_ms.into()).min(PROPOSE_TIMEOUT)
}

/// The id of the calling node, from the checked envelope.
fn call_from<T>(request: &Request<T>) -> Result<NodeId, Status> {
    let from = request.extensions().get::<CallFrom>().copied();
    from.map(|CallFrom(node)| node)
        .ok_or_else(|| Status::internal("the request's sender was not verified; this is a bug"))
}

/// The peer service of one node.
#[derive(Clone)]
pub(super) struct PeerService {
    pub(super) raft: RaftHandle,
    pub(super) loads: Loads,
    pub(super) replication: Arc<dyn ReplicationService>,
    pub(super) inspector: Arc<dyn Inspector>,
    pub(super) records: Arc<dyn RecordsService>,
    pub(super) stop: CancellationToken,
}

impl PeerService {
    /// Returns the caller's id and protects its connection from eviction. Rejects a removed member.
    fn admit<T>(&self, request: &Request<T>) -> Result<NodeId, Status> {
        let from = call_from(request)?;
        removed_member::refuse(&self.raft, from)?;
        if let Some(info) = ConnectionInfo::of(request.extensions()) {
            info.meter.get_or_init(|| self.raft.peers().reachability().meters.of(from));
            if !info.permit.is_pinned() {
                // Protect the connection from eviction. If its eviction has already begun, the peer reconnects.
                info.permit.pin();
            }
        }
        Ok(from)
    }

    pub(super) async fn handle_raft(&self, request: RaftRequest) -> Result<RaftReply, Status> {
        let RaftRequest { kind, payload } = request;
        let kind = match kind {
            1 => RpcKind::Append,
            2 => RpcKind::Vote,
            3 => RpcKind::Snapshot,
            4 => RpcKind::TransferVote,
            5 => RpcKind::TakeOver,
            6 => RpcKind::Fetch,
            7 => RpcKind::Heartbeat,
            8 => RpcKind::PreVote,
            other => return Err(Status::invalid_argument(format!("unknown Raft RPC kind {other}"))),
        };
        let payload = self.raft.consensus().handle(kind, payload).await.map_err(|e| wire::to_status(&e))?;
        Ok(RaftReply { payload })
    }

    pub(super) async fn handle_propose(&self, request: ProposeRequest) -> Result<ProposeReply, Status> {
        let command = Command::decode(&request.command).map_err(|error| Status::invalid_argument(error.to_string()))?;
        let proposed = self.raft.consensus().propose(&command, capped_timeout(request.timeout_ms)).await;
        match proposed {
            Ok(proposed) => {
                let commit = self.raft.consensus().commit_notice(&proposed).map_err(|error| wire::to_status(&error))?;
                let ProposalResult { index, term, revision, response } = proposed;
                let result = wire::encode_result(&Ok(response)).into();
                Ok(ProposeReply { index, term, revision, result, commit })
            }
            // The rejected entry's index is unknown, so return the applied index, which is at least as high.
            Err(ConsensusError::Refused(refusal)) => {
                let (index, revision) = (self.raft.consensus().applied_index(), self.raft.read(|m| m.revision()));
                let result = wire::encode_result(&Err(refusal)).into();
                Ok(ProposeReply { index, revision, result, ..ProposeReply::default() })
            }
            Err(error) => Err(wire::to_status(&error)),
        }
    }

    pub(super) async fn handle_read_index(&self, request: ReadIndexRequest) -> Result<ReadIndexReply, Status> {
        let limit = capped_timeout(request.timeout_ms);
        let index = self.raft.consensus().read_index(limit).await.map_err(|error| wire::to_status(&error))?;
        Ok(ReadIndexReply { index })
    }
}

#[tonic::async_trait]
impl Peer for PeerService {
    type CallsStream = CallServer;
    type SubscribeStream = BatchStream;
    type ReportStream = ReportReceiver;
    type AnnouncementsStream = Announcements;
    type HistoryStream = HistoryReplies;

    async fn calls(&self, request: Request<Streaming<Call>>) -> Result<Response<CallServer>, Status> {
        let from = self.admit(&request)?;
        Ok(Response::new(CallServer::new(from, request.into_inner(), self.clone())))
    }

    async fn raft(&self, request: Request<RaftRequest>) -> Result<Response<RaftReply>, Status> {
        self.admit(&request)?;
        self.handle_raft(request.into_inner()).await.map(Response::new)
    }

    async fn propose(&self, request: Request<ProposeRequest>) -> Result<Response<ProposeReply>, Status> {
        self.admit(&request)?;
        self.handle_propose(request.into_inner()).await.map(Response::new)
    }

    async fn read_index(&self, request: Request<ReadIndexRequest>) -> Result<Response<ReadIndexReply>, Status> {
        self.admit(&request)?;
        self.handle_read_index(request.into_inner()).await.map(Response::new)
    }

    async fn keep_alive(&self, request: Request<KeepAliveRequest>) -> Result<Response<KeepAliveReply>, Status> {
        self.admit(&request)?;
        let ttl_s =
            self.raft.renew_lease(request.into_inner().lease_id).await.map_err(|error| wire::to_status(&error))?;
        Ok(Response::new(KeepAliveReply { ttl_s }))
    }

    async fn lease_left(&self, request: Request<LeaseLeftRequest>) -> Result<Response<LeaseLeftReply>, Status> {
        self.admit(&request)?;
        let left_ms = self
            .raft
            .lease_remaining_ms(request.into_inner().lease_id)
            .await
            .map_err(|error| wire::to_status(&error))?;
        Ok(Response::new(LeaseLeftReply { left_ms }))
    }

    async fn report(&self, request: Request<Streaming<LoadReport>>) -> Result<Response<ReportReceiver>, Status> {
        let from = self.admit(&request)?;
        Ok(Response::new(ReportReceiver::new(
            from,
            request.into_inner(),
            self.raft.clone(),
            self.loads.clone(),
            self.stop.clone(),
        )))
    }

    async fn examine(&self, request: Request<ExamineRequest>) -> Result<Response<ExamineReply>, Status> {
        self.admit(&request)?;
        Ok(Response::new(self.inspector.examine().await))
    }

    async fn announcements(&self, request: Request<AnnouncementsRequest>) -> Result<Response<Announcements>, Status> {
        self.admit(&request)?;
        Ok(Response::new(self.inspector.events()))
    }

    async fn subscribe(&self, request: Request<SubscribeRequest>) -> Result<Response<BatchStream>, Status> {
        self.admit(&request)?;
        Ok(Response::new(self.replication.subscribe(request.into_inner()).await?))
    }

    async fn head(&self, request: Request<HeadRequest>) -> Result<Response<HeadReply>, Status> {
        self.admit(&request)?;
        Ok(Response::new(self.replication.head(request.into_inner()).await?))
    }

    async fn certify(&self, request: Request<CertifyRequest>) -> Result<Response<CertifyReply>, Status> {
        let from = self.admit(&request)?;
        certificates::handle_certify(&self.raft, from, &request.into_inner()).await.map(Response::new)
    }

    async fn certify_server(&self, request: Request<CertifyServerRequest>) -> Result<Response<CertifyReply>, Status> {
        let from = self.admit(&request)?;
        certificates::handle_certify_server(&self.raft, from, &request.into_inner()).await.map(Response::new)
    }

    async fn sealing_key(&self, request: Request<SealingKeyRequest>) -> Result<Response<SealingKeyReply>, Status> {
        let is_tls = ConnectionInfo::of(request.extensions()).is_some_and(|info| info.caller.tls.is_some());
        certificates::handle_sealing_key(&self.raft, self.admit(&request)?, is_tls).map(Response::new)
    }

    async fn hand_over(&self, request: Request<HandOverRequest>) -> Result<Response<HandOverReply>, Status> {
        let is_tls = ConnectionInfo::of(request.extensions()).is_some_and(|info| info.caller.tls.is_some());
        certificates::handle_hand_over(&self.raft, self.admit(&request)?, is_tls).map(Response::new)
    }

    async fn listeners(&self, request: Request<ListenersRequest>) -> Result<Response<ListenersReply>, Status> {
        self.admit(&request)?;
        Ok(Response::new(self.replication.listeners(request.into_inner()).await?))
    }

    async fn history(&self, request: Request<HistoryRequest>) -> Result<Response<Self::HistoryStream>, Status> {
        self.admit(&request)?;
        Ok(Response::new(self.records.history(request.into_inner())))
    }

    async fn recording(&self, request: Request<RecordingRequest>) -> Result<Response<RecordingReply>, Status> {
        self.admit(&request)?;
        self.records.recording(request.into_inner()).await.map(Response::new)
    }

    async fn programme(&self, request: Request<ProgrammeRequest>) -> Result<Response<ProgrammeReply>, Status> {
        self.admit(&request)?;
        self.records.programme(request.into_inner()).await.map(Response::new)
    }

    async fn unfinished(&self, request: Request<UnfinishedRequest>) -> Result<Response<UnfinishedReply>, Status> {
        self.admit(&request)?;
        self.records.unfinished(request.into_inner()).await.map(Response::new)
    }

    async fn songs(&self, request: Request<SongsRequest>) -> Result<Response<SongsReply>, Status> {
        self.admit(&request)?;
        self.records.songs(request.into_inner()).map(Response::new)
    }

    async fn set_title(&self, request: Request<SetTitleRequest>) -> Result<Response<SetTitleReply>, Status> {
        self.admit(&request)?;
        Ok(Response::new(self.replication.set_title(request.into_inner()).await?))
    }
}
