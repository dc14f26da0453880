//! etcd's Cluster service. It changes only the member list. The leader's reconciler then updates the Raft membership,
//! so a member that has not started never counts towards the quorum.

use autoradio_cluster::caller::Requester;
use autoradio_machine::{Access, Command, Member, MemberAdd, MemberUpdate, NodeId, Response as Answer};
use autoradio_placement::nodes::membership::{self, UnsafeRemoval};
use autoradio_proto::etcd::etcdserverpb::{
    self as pb, MemberAddRequest, MemberAddResponse, MemberListRequest, MemberListResponse, MemberPromoteRequest,
    MemberPromoteResponse, MemberRemoveRequest, MemberRemoveResponse, MemberUpdateRequest, MemberUpdateResponse,
    ResponseHeader, cluster_server::Cluster,
};
use tonic::{Request, Response, Status};

use super::{
    error::{EtcdError, from_raft, from_refusal},
    header,
    responses::{self, unexpected_response},
};
use crate::context::Context;

/// A learner is in sync once it has applied this percentage of the leader's log (etcd's `readyPercent`).
const READY_PERCENT: u64 = 90;

pub(super) struct ClusterService {
    pub(super) context: Context,
}

impl ClusterService {
    async fn propose(&self, requester: &Requester, command: Command) -> Result<Member, Status> {
        let done = self.context.raft.propose_as(requester, command).await.map_err(|error| from_raft(&error))?;
        match done.response {
            Answer::Member(member) => Ok(member),
            other => Err(unexpected_response(&other)),
        }
    }

    async fn permit(&self, requester: &Requester, access: Access<'_>) -> Result<(), Status> {
        let checked = self.context.raft.read_as(requester, |machine, who| machine.permit(who, access));
        checked.await.map_err(|refusal| from_refusal(&refusal))
    }

    /// As in etcd, this service's headers carry no revision.
    fn header(&self) -> Option<ResponseHeader> {
        Some(header(&self.context.raft, 0))
    }

    /// The local member list, ordered by id. It includes any change that this node has just proposed.
    fn members(&self) -> Vec<pb::Member> {
        let catalog = self.context.raft.read(autoradio_machine::Machine::catalog);
        catalog.members.values().map(|member| responses::member(member)).collect()
    }

    /// Whether a learner has nearly caught up, according to its last load report.
    fn in_sync(&self, id: NodeId) -> bool {
        let (view, status) = (self.context.view.now(), self.context.raft.status());
        let applied = view.loads.get(&id).map_or(0, |report| report.load.applied_index);
        applied.saturating_mul(100) >= status.last_log_index.saturating_mul(READY_PERCENT)
    }
}

#[tonic::async_trait]
impl Cluster for ClusterService {
    async fn member_add(&self, request: Request<MemberAddRequest>) -> Result<Response<MemberAddResponse>, Status> {
        let requester = Requester::of(&request);
        let MemberAddRequest { peer_ur_ls: peer_urls, is_learner: learner } = request.into_inner();
        let add = MemberAdd { name: String::new(), peer_urls, learner };
        let member = self.propose(&requester, Command::MemberAdd(add)).await?;
        let (header, members) = (self.header(), self.members());
        Ok(Response::new(MemberAddResponse { header, member: Some(responses::member(&member)), members }))
    }

    async fn member_remove(
        &self,
        request: Request<MemberRemoveRequest>,
    ) -> Result<Response<MemberRemoveResponse>, Status> {
        let requester = Requester::of(&request);
        let id = request.into_inner().id;
        // Check permission first, so that the errors below reveal nothing about the cluster.
        self.permit(&requester, Access::Root).await?;
        // Like etcd's strict reconfiguration check, refuse to remove a live member that the quorum depends on.
        match membership::check_removal(&self.context.view.with_current_voters(&self.context.raft), id) {
            Err(refused @ UnsafeRemoval::Quorum { .. }) => {
                tracing::warn!(%refused, "refused to remove a member");
                return Err(EtcdError::UnhealthyCluster.into());
            }
            Err(UnsafeRemoval::LastVoter { .. }) | Ok(()) => {}
        }
        (self.context.release_data)(id).await?;
        self.propose(&requester, Command::MemberRemove { id }).await?;
        Ok(Response::new(MemberRemoveResponse { header: self.header(), members: self.members() }))
    }

    async fn member_update(
        &self,
        request: Request<MemberUpdateRequest>,
    ) -> Result<Response<MemberUpdateResponse>, Status> {
        let requester = Requester::of(&request);
        self.permit(&requester, Access::Root).await?;
        let MemberUpdateRequest { id, peer_ur_ls: peer_urls } = request.into_inner();
        if peer_urls.is_empty() {
            return Err(EtcdError::BadPeerUrls.into());
        }
        let update = MemberUpdate { id, peer_urls: Some(peer_urls), ..MemberUpdate::default() };
        self.propose(&requester, Command::MemberUpdate(update)).await?;
        Ok(Response::new(MemberUpdateResponse { header: self.header(), members: self.members() }))
    }

    async fn member_list(&self, request: Request<MemberListRequest>) -> Result<Response<MemberListResponse>, Status> {
        let (requester, request) = (Requester::of(&request), request.into_inner());
        if request.linearizable {
            self.context.raft.barrier().await.map_err(|error| from_raft(&error))?;
        }
        self.permit(&requester, Access::Authenticated).await?;
        Ok(Response::new(MemberListResponse { header: self.header(), members: self.members() }))
    }

    async fn member_promote(
        &self,
        request: Request<MemberPromoteRequest>,
    ) -> Result<Response<MemberPromoteResponse>, Status> {
        let (requester, id) = (Requester::of(&request), request.into_inner().id);
        self.context.raft.barrier().await.map_err(|error| from_raft(&error))?;
        self.permit(&requester, Access::Root).await?;
        let catalog = self.context.raft.catalog();
        let member = catalog.members.get(&id).ok_or(EtcdError::MemberNotFound)?;
        // Check in etcd's order: a member that has not started is "not ready", even if it is a voter.
        if !member.started() {
            return Err(EtcdError::LearnerNotReady.into());
        }
        if !member.learner {
            return Err(EtcdError::NotLearner.into());
        }
        if !self.in_sync(id) {
            return Err(EtcdError::LearnerNotReady.into());
        }
        let update = MemberUpdate { id, learner: Some(false), ..MemberUpdate::default() };
        self.propose(&requester, Command::MemberUpdate(update)).await?;
        Ok(Response::new(MemberPromoteResponse { header: self.header(), members: self.members() }))
    }
}
