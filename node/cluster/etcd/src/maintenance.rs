//! etcd's Maintenance service.

use std::time::Duration;

use autoradio_cluster::{caller::Requester, raft::RaftError};
use autoradio_machine::{Access, Machine};
use autoradio_proto::etcd::etcdserverpb::{
    AlarmRequest, AlarmResponse, DefragmentRequest, DefragmentResponse, DowngradeRequest, DowngradeResponse,
    HashKvRequest, HashKvResponse, HashRequest, HashResponse, MoveLeaderRequest, MoveLeaderResponse, SnapshotRequest,
    SnapshotResponse, StatusRequest, StatusResponse, alarm_request::AlarmAction, maintenance_server::Maintenance,
};
use autoradio_store::ConsensusError;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::{
    alarms,
    error::{EtcdError, from_raft, from_refusal},
    header, header_now,
    limits::SERVER_VERSION,
    long_reads::LongReads,
    reauthorise::{OpenCall, RevocableStream},
    snapshot::Snapshots,
};
use crate::context::Context;

/// Timeout for a leadership transfer. etcd allows the time of an election plus a request.
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct MaintenanceService {
    pub(super) context: Context,
    pub(super) snapshots: Snapshots,
    pub(super) long_reads: LongReads,
}

impl MaintenanceService {
    /// As in etcd 3.5.30, every method needs the root role, except for listing alarms.
    async fn permit<T>(&self, request: &Request<T>, access: Access<'_>) -> Result<(), Status> {
        let requester = Requester::of(request);
        let checked = self.context.raft.read_as(&requester, |machine, who| machine.permit(who, access));
        checked.await.map_err(|refusal| from_refusal(&refusal))
    }

    /// Hashes the store up to `revision`, or up to the current revision for 0.
    async fn hash(&self, revision: i64) -> Result<(u32, HashKvResponse), Status> {
        let read = move |machine: &Machine| {
            let of = if revision > 0 { revision } else { machine.revision() };
            machine.hash(of).map(|hash| (hash, of, machine.revision(), machine.compacted_revision()))
        };
        let hashed = self.long_reads.read(read).await?;
        let (hash, hash_revision, now, compact_revision) = hashed.map_err(|refusal| from_refusal(&refusal))?;
        let header = Some(header(&self.context.raft, now));
        Ok((hash, HashKvResponse { header, hash, compact_revision, hash_revision }))
    }
}

#[tonic::async_trait]
impl Maintenance for MaintenanceService {
    type SnapshotStream = RevocableStream<ReceiverStream<Result<SnapshotResponse, Status>>>;

    async fn alarm(&self, request: Request<AlarmRequest>) -> Result<Response<AlarmResponse>, Status> {
        let requester = Requester::of(&request);
        let action = AlarmAction::try_from(request.get_ref().action);
        let access = if action == Ok(AlarmAction::Get) { Access::Authenticated } else { Access::Root };
        self.permit(&request, access).await?;
        Ok(Response::new(alarms::serve(&self.context.raft, &requester, request.into_inner()).await?))
    }

    /// `dbSize` is the size that counts towards the quota. `dbSizeInUse` is the size that would remain after a
    /// compaction.
    async fn status(&self, request: Request<StatusRequest>) -> Result<Response<StatusResponse>, Status> {
        self.permit(&request, Access::Root).await?;
        let raft = &self.context.raft;
        let status = raft.status();
        let (size, alarms) = raft.read(|machine| (machine.size(), machine.alarms()));
        let is_learner = raft.catalog().members.get(&raft.node_id()).is_some_and(|member| member.learner);
        let leader = status.leader;
        let mut errors = if leader.is_none() { vec!["etcdserver: no leader".to_owned()] } else { vec![] };
        errors.extend(alarms.iter().map(alarms::text));
        let bytes = |count| i64::try_from(count).unwrap_or(i64::MAX);
        Ok(Response::new(StatusResponse {
            header: Some(header_now(raft)),
            version: SERVER_VERSION.into(),
            db_size: bytes(size.bytes),
            leader: leader.unwrap_or(0),
            raft_index: status.last_log_index,
            raft_term: status.term,
            raft_applied_index: status.applied_index,
            errors,
            db_size_in_use: bytes(size.live_bytes),
            is_learner,
            storage_version: String::new(),
            db_size_quota: bytes(self.context.config.quota_bytes),
        }))
    }

    /// Does nothing, because the log store reclaims space by itself. The response has a header. etcd omits the header,
    /// but release `ff069e2` sent one.
    async fn defragment(&self, request: Request<DefragmentRequest>) -> Result<Response<DefragmentResponse>, Status> {
        self.permit(&request, Access::Root).await?;
        Ok(Response::new(DefragmentResponse { header: Some(header_now(&self.context.raft)) }))
    }

    async fn hash(&self, request: Request<HashRequest>) -> Result<Response<HashResponse>, Status> {
        self.permit(&request, Access::Root).await?;
        let (hash, response) = self.hash(0).await?;
        Ok(Response::new(HashResponse { header: response.header, hash }))
    }

    async fn hash_kv(&self, request: Request<HashKvRequest>) -> Result<Response<HashKvResponse>, Status> {
        self.permit(&request, Access::Root).await?;
        Ok(Response::new(self.hash(request.into_inner().revision).await?.1))
    }

    async fn snapshot(&self, request: Request<SnapshotRequest>) -> Result<Response<Self::SnapshotStream>, Status> {
        self.permit(&request, Access::Root).await?;
        let call = OpenCall::new(&self.context.raft, Requester::of(&request), self.context.watch_hub.watch_auth());
        let revoked = async { from_refusal(&call.revoked(|machine, who| machine.permit(who, Access::Root)).await) };
        Ok(Response::new(RevocableStream::new(self.snapshots.stream(&self.context).await?, revoked)))
    }

    /// Transfers leadership. Unlike etcd's response, this response has a header, because autoradio release `ff069e2`
    /// sent one.
    async fn move_leader(&self, request: Request<MoveLeaderRequest>) -> Result<Response<MoveLeaderResponse>, Status> {
        self.permit(&request, Access::Root).await?;
        let raft = &self.context.raft;
        let status = raft.status();
        if status.leader != Some(status.node_id) {
            return Err(EtcdError::NotLeader.into());
        }
        let target = request.into_inner().target_id;
        if !status.voters.contains(&target) {
            return Err(EtcdError::BadTransferee.into());
        }
        match raft.transfer_leadership(Some(target), TRANSFER_TIMEOUT).await {
            Ok(_) => Ok(Response::new(MoveLeaderResponse { header: Some(header_now(raft)) })),
            Err(RaftError::Consensus(ConsensusError::Timeout(_) | ConsensusError::Membership(_))) => {
                Err(EtcdError::TransferTimedOut.into())
            }
            Err(error) => Err(from_raft(&error)),
        }
    }

    async fn downgrade(&self, request: Request<DowngradeRequest>) -> Result<Response<DowngradeResponse>, Status> {
        self.permit(&request, Access::Root).await?;
        Err(Status::unimplemented("autoradio does not support etcd's downgrade API; see docs/operating/upgrades.md"))
    }
}
