//! etcd's Election service (<https://etcd.io/docs/v3.5/dev-guide/api_concurrency_reference_v3/>).
//! An election is a queue of keys. The oldest key is the leader, and its value is the leader's proclamation.

use autoradio_cluster::caller::Requester;
use autoradio_machine::{Op, PutRequest, Response as Answer};
use autoradio_proto::etcd::v3electionpb::{
    CampaignRequest, CampaignResponse, LeaderKey, LeaderRequest, LeaderResponse, ProclaimRequest, ProclaimResponse,
    ResignRequest, ResignResponse, election_server::Election,
};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status};

use super::{
    error::{EtcdError, from_raft, from_refusal},
    header,
    kv::check_size,
    limits::{LEADERS_QUEUED, SMALL_MESSAGE_MAX_BYTES},
    observe::Observer,
    reauthorise::RevocableStream,
    require_leader, responses,
    wait_queue::{Contender, Queues},
};

pub(super) struct ElectionService {
    pub(super) queues: Queues,
}

/// Limits the name's size, because a candidate or observer can keep it in memory indefinitely.
fn check_name(name: &[u8]) -> Result<(), EtcdError> {
    if name.len() > SMALL_MESSAGE_MAX_BYTES { Err(EtcdError::RequestTooLarge) } else { Ok(()) }
}

fn required_leader_key(leader: Option<LeaderKey>) -> Result<LeaderKey, EtcdError> {
    leader.ok_or(EtcdError::MissingLeaderKey)
}

#[tonic::async_trait]
impl Election for ElectionService {
    type ObserveStream = RevocableStream<ReceiverStream<Result<LeaderResponse, Status>>>;

    /// Responds once the candidate is the leader. As in etcd, the response header has the revision at which the
    /// candidate entered the queue.
    async fn campaign(&self, request: Request<CampaignRequest>) -> Result<Response<CampaignResponse>, Status> {
        let (requester, request) = (Requester::of(&request), request.into_inner());
        check_size(&request)?;
        let CampaignRequest { name, lease, value } = request;
        check_name(&name)?;
        let (value, lost) = (Some(value), EtcdError::ElectionNotLeader);
        let contender = Contender { requester, name: name.clone(), lease, value, lost_error: lost };
        let entry = self.queues.acquire(contender).await?.entry;
        let header = Some(header(&self.queues.context.raft, entry.entered));
        let leader = LeaderKey { name, key: entry.key, rev: entry.created, lease: entry.lease };
        Ok(Response::new(CampaignResponse { header, leader: Some(leader) }))
    }

    /// Sets a new value on the leader's key.
    async fn proclaim(&self, request: Request<ProclaimRequest>) -> Result<Response<ProclaimResponse>, Status> {
        let (requester, request) = (Requester::of(&request), request.into_inner());
        check_size(&request)?;
        let ProclaimRequest { leader, value } = request;
        let LeaderKey { key, rev, lease, .. } = required_leader_key(leader)?;
        let lease = self.queues.lease(&requester, lease).await?;
        let put = Op::Put(PutRequest { key: key.clone(), value, lease, ..PutRequest::default() });
        let done = self.queues.change(&requester, &key, rev, put).await?;
        if !matches!(done.response, Answer::Txn { succeeded: true, .. }) {
            return Err(EtcdError::ElectionNotLeader.into());
        }
        Ok(Response::new(ProclaimResponse { header: Some(header(&self.queues.context.raft, done.revision)) }))
    }

    async fn leader(&self, request: Request<LeaderRequest>) -> Result<Response<LeaderResponse>, Status> {
        let raft = &self.queues.context.raft;
        let (requester, name) = (Requester::of(&request), request.into_inner().name);
        raft.barrier().await.map_err(|error| from_raft(&error))?;
        self.queues.permit_read(&requester, &name).await?;
        let first = self.queues.first(&name, 0);
        let (leader, revision) = first.map_err(|refusal| from_refusal(&refusal))?;
        let kv = responses::pair(leader.ok_or(EtcdError::ElectionNoLeader)?);
        Ok(Response::new(LeaderResponse { header: Some(header(raft, revision)), kv: Some(kv) }))
    }

    /// Streams the current leader, its proclamations and all later leaders, until the client disconnects or the node
    /// stops.
    async fn observe(&self, request: Request<LeaderRequest>) -> Result<Response<Self::ObserveStream>, Status> {
        let (sender, receiver) = mpsc::channel(LEADERS_QUEUED);
        let requires_leader = require_leader::is_required(request.metadata());
        let (requester, name) = (Requester::of(&request), request.into_inner().name);
        check_name(&name)?;
        self.queues.permit_read(&requester, &name).await?;
        let lost = self.queues.read_revoked(requester, &name);
        let observer = Observer::new(self.queues.clone(), name, sender.clone());
        let context = self.queues.context.clone();
        self.queues.context.tasks.spawn(async move {
            let status = tokio::select! {
                status = observer.run() => status,
                () = sender.closed() => return,
                () = context.stop.cancelled() => Status::unavailable("etcdserver: server stopped"),
                () = require_leader::lost(&context.raft), if requires_leader => require_leader::no_leader(),
            };
            // Do not wait for room in the channel. A client that is not reading misses the final status.
            let _sent = sender.try_send(Err(status));
        });
        Ok(Response::new(RevocableStream::new(ReceiverStream::new(receiver), lost)))
    }

    /// Gives up leadership or a candidacy. It also succeeds if the key no longer exists.
    async fn resign(&self, request: Request<ResignRequest>) -> Result<Response<ResignResponse>, Status> {
        let requester = Requester::of(&request);
        let LeaderKey { key, rev, .. } = required_leader_key(request.into_inner().leader)?;
        let revision = self.queues.remove(&requester, &key, rev).await?;
        Ok(Response::new(ResignResponse { header: Some(header(&self.queues.context.raft, revision)) }))
    }
}
