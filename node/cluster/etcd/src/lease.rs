//! etcd's Lease service. Only the leader keeps lease timers, so every node forwards keep-alives to it.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{Access, Command, LeaseId, Response as Answer};
use autoradio_proto::etcd::etcdserverpb::{
    LeaseGrantRequest, LeaseGrantResponse, LeaseKeepAliveRequest, LeaseKeepAliveResponse, LeaseLeasesRequest,
    LeaseLeasesResponse, LeaseRevokeRequest, LeaseRevokeResponse, LeaseStatus, LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse, lease_server::Lease,
};
use tokio::{sync::mpsc, time::timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tonic::{Request, Response, Status, Streaming};

use super::{
    error::{EtcdError, from_raft, from_refusal},
    header, header_now,
    limits::{RESPONSES_QUEUED, SEND_TIMEOUT},
    response_budget::ResponseBudget,
    responses::unexpected_response,
};

/// The TTL reported for a lease that does not exist.
const EXPIRED_S: i64 = -1;

#[derive(Clone)]
pub(super) struct LeaseService {
    pub(super) raft: RaftHandle,
    pub(super) budget: ResponseBudget,
    pub(super) stop: CancellationToken,
    pub(super) tasks: TaskTracker,
}

impl LeaseService {
    async fn permit(&self, requester: &Requester, access: Access<'_>) -> Result<(), Status> {
        let checked = self.raft.read_as(requester, |machine, who| machine.permit(who, access));
        checked.await.map_err(|refusal| from_refusal(&refusal))
    }

    /// Renews a lease. This needs the same permission as revoking it.
    async fn renew(&self, requester: &Requester, id: LeaseId) -> Result<LeaseKeepAliveResponse, Status> {
        self.permit(requester, Access::LeaseChange(id)).await?;
        // As in etcd, take the header first, so that it never has a revision at which the lease was already revoked.
        let header = Some(header_now(&self.raft));
        let ttl = self.raft.renew_lease_via_leader(id).await.map_err(|error| from_raft(&error))?;
        Ok(LeaseKeepAliveResponse { header, id, ttl })
    }

    async fn renew_all(
        self,
        requester: Requester,
        mut requests: Streaming<LeaseKeepAliveRequest>,
        out: mpsc::Sender<Result<LeaseKeepAliveResponse, Status>>,
    ) {
        while let Ok(Some(request)) = requests.message().await {
            let response = self.renew(&requester, request.id).await;
            let failed = response.is_err();
            let sent = timeout(SEND_TIMEOUT, out.send(response)).await;
            if failed || !matches!(sent, Ok(Ok(()))) {
                return;
            }
        }
    }
}

#[tonic::async_trait]
impl Lease for LeaseService {
    type LeaseKeepAliveStream = ReceiverStream<Result<LeaseKeepAliveResponse, Status>>;

    async fn lease_grant(&self, request: Request<LeaseGrantRequest>) -> Result<Response<LeaseGrantResponse>, Status> {
        let requester = Requester::of(&request);
        let LeaseGrantRequest { ttl, id } = request.into_inner();
        let grant = Command::LeaseGrant { id, ttl_s: ttl };
        let done = self.raft.propose_as(&requester, grant).await.map_err(|e| from_raft(&e))?;
        let Answer::Lease { id, ttl_s } = done.response else { return Err(unexpected_response(&done.response)) };
        let header = Some(header(&self.raft, done.revision));
        Ok(Response::new(LeaseGrantResponse { header, id, ttl: ttl_s, error: String::new() }))
    }

    async fn lease_revoke(
        &self,
        request: Request<LeaseRevokeRequest>,
    ) -> Result<Response<LeaseRevokeResponse>, Status> {
        let (requester, id) = (Requester::of(&request), request.into_inner().id);
        let revoke = Command::LeaseRevoke { id };
        let done = self.raft.propose_as(&requester, revoke).await.map_err(|error| from_raft(&error))?;
        Ok(Response::new(LeaseRevokeResponse { header: Some(header(&self.raft, done.revision)) }))
    }

    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<LeaseKeepAliveRequest>>,
    ) -> Result<Response<Self::LeaseKeepAliveStream>, Status> {
        let (sender, receiver) = mpsc::channel(RESPONSES_QUEUED);
        let (service, stop, requester) = (self.clone(), self.stop.clone(), Requester::of(&request));
        let closed = sender.clone();
        // The task ends when the request stream ends, the client disconnects or the node stops.
        self.tasks.spawn(async move {
            tokio::select! {
                () = service.renew_all(requester, request.into_inner(), sender) => {}
                () = closed.closed() => {}
                () = stop.cancelled() => {}
            }
        });
        Ok(Response::new(ReceiverStream::new(receiver)))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<LeaseTimeToLiveRequest>,
    ) -> Result<Response<LeaseTimeToLiveResponse>, Status> {
        let requester = Requester::of(&request);
        let LeaseTimeToLiveRequest { id, keys: with_keys } = request.into_inner();
        // Check permission before contacting the leader, and again with the read, because the lease's keys may change.
        let access = if with_keys { Access::LeaseKeys(id) } else { Access::Authenticated };
        self.permit(&requester, access).await?;
        let remaining_ms = self.raft.lease_remaining_ms_via_leader(id).await.map_err(|error| from_raft(&error))?;
        self.raft.barrier().await.map_err(|error| from_raft(&error))?;
        let read = self.raft.read_as(&requester, |machine, who| {
            machine.permit(who, access)?;
            Ok((machine.lease(id), if with_keys { machine.lease_keys(id) } else { None }))
        });
        let (lease, keys) = read.await.map_err(|refusal| from_refusal(&refusal))?;
        let mut response = LeaseTimeToLiveResponse {
            header: Some(header_now(&self.raft)),
            id,
            ttl: EXPIRED_S,
            granted_ttl: 0,
            keys: Vec::new(),
        };
        if let (Some(lease), Some(remaining_ms)) = (lease, remaining_ms) {
            response.ttl = i64::try_from(remaining_ms / 1_000).unwrap_or(i64::MAX);
            response.granted_ttl = lease.ttl_s;
            response.keys = keys.unwrap_or_default();
        }
        // Count each key's bytes and its `Bytes` handle.
        let bytes = response.keys.iter().map(|key| size_of_val(key) + key.len()).sum();
        let reservation = self.budget.try_reserve(bytes).map_err(|_full| Status::from(EtcdError::TooManyRequests))?;
        let mut response = Response::new(response);
        reservation.map(|reservation| response.extensions_mut().insert(reservation.into_extension()));
        Ok(response)
    }

    async fn lease_leases(
        &self,
        request: Request<LeaseLeasesRequest>,
    ) -> Result<Response<LeaseLeasesResponse>, Status> {
        self.raft.barrier().await.map_err(|error| from_raft(&error))?;
        let requester = Requester::of(&request);
        let read = self.raft.read_as(&requester, |machine, who| {
            machine.permit(who, Access::AllLeases)?;
            Ok(machine.leases())
        });
        let leases = read.await.map_err(|refusal| from_refusal(&refusal))?;
        let leases = leases.into_iter().map(|lease| LeaseStatus { id: lease.id }).collect();
        Ok(Response::new(LeaseLeasesResponse { header: Some(header_now(&self.raft)), leases }))
    }
}
