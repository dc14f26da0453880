//! The queues of keys behind locks and elections, as in etcd's `client/v3/concurrency`
//! (<https://etcd.io/docs/v3.5/dev-guide/api_concurrency_reference_v3/>).
//! Each contender has the key `NAME/LEASE`, with the lease id in hex. The oldest key is the owner.
//!
//! Each waiting contender is a task, which subscribes to its own key and to the key ahead of it.

use std::sync::Arc;

use autoradio_cluster::{caller::Asker, raft::RaftError};
use autoradio_machine::{
    Access, Command, Compare, CompareResult, CompareTarget, DeleteRequest, KeyValue, LeaseId, Machine, Op, PutRequest,
    RangeRequest, Refusal, Response, Revision, SortOrder, SortTarget, TxnRequest,
};
use autoradio_store::{ConsensusError, Proposed};
use bytes::Bytes;
use tokio::sync::{Semaphore, oneshot};
use tonic::{Code, Status};

use super::{
    error::{EtcdError, from_raft, from_refusal},
    limits::{QUEUE_LEASE_TTL_S, QUEUE_WAITS_MAX},
    reauthorise::OpenCall,
    responses::misfit,
};
use crate::context::Context;

/// A request to acquire a lock or win an election.
#[derive(Debug)]
pub(super) struct Contender {
    pub(super) asker: Asker,
    pub(super) name: Bytes,
    /// 0 to have a new lease granted.
    pub(super) lease: LeaseId,
    /// The value for the key. With `None`, a new key is empty and an existing key is left unchanged.
    pub(super) value: Option<Bytes>,
    /// The error to return if the key is deleted during the wait.
    pub(super) lost: EtcdError,
}

/// A contender's entry in the queue.
#[derive(Clone, Debug)]
pub(super) struct Place {
    pub(super) key: Bytes,
    pub(super) lease: LeaseId,
    /// The key's create revision, which orders the queue.
    pub(super) created: Revision,
    /// The revision at which this request entered the queue.
    pub(super) entered: Revision,
}

/// An entry that has reached the front of its queue.
#[derive(Debug)]
pub(super) struct Turn {
    pub(super) place: Place,
    /// A revision at which the entry was first.
    pub(super) revision: Revision,
}

/// The subscription ids for a contender's own key and the key ahead of it.
const OWN: i64 = 0;
const BEFORE: i64 = 1;

/// An entry's position in its queue.
enum Standing {
    First,
    Behind(Bytes),
    Lost,
}

/// Operates on the queues, and limits the number of waiting calls on this node. Cheap to clone.
#[derive(Clone)]
pub(super) struct Queues {
    pub(super) context: Context,
    waits: Arc<Semaphore>,
}

impl Queues {
    pub(super) fn new(context: Context) -> Self {
        Self { context, waits: Arc::new(Semaphore::new(QUEUE_WAITS_MAX)) }
    }

    /// Enters the queue and waits until the contender is first. If the call is cancelled, the key is deleted.
    pub(super) async fn own(&self, contender: Contender) -> Result<Turn, Status> {
        let permit = self.waits.clone().try_acquire_owned().map_err(|_| Status::from(EtcdError::TooManyRequests))?;
        let (answer, answered) = oneshot::channel();
        let (queues, stop) = (self.clone(), self.context.stop.clone());
        self.context.tasks.spawn(async move {
            let _permit = permit;
            // Keep the key when the node stops, so that the client can resume waiting through another node.
            tokio::select! {
                () = queues.contend(contender, answer) => {}
                () = stop.cancelled() => {}
            }
        });
        answered.await.unwrap_or_else(|_| Err(Status::unavailable("etcdserver: server stopped")))
    }

    async fn contend(&self, mut contender: Contender, mut answer: oneshot::Sender<Result<Turn, Status>>) {
        // Copy the name, so that a wait of days does not retain the whole request message.
        contender.name = Bytes::copy_from_slice(&contender.name);
        let value = contender.value.take();
        let place = match self.enter(&contender, value).await {
            Ok(place) => place,
            Err(status) => {
                // The client may have disconnected.
                let _told = answer.send(Err(status));
                return;
            }
        };
        let call = self.open_call(contender.asker.clone());
        let (start, end) = (prefix(&contender.name), prefix_end(&contender.name));
        let lost = call.lost(|machine, who| {
            machine.permit(who, Access::Read(&start, &end))?;
            machine.permit(who, Access::Write(&place.key, b""))
        });
        let turn = tokio::select! {
            // Check permissions first, so that a revoked caller does not acquire the lock even if it is next.
            biased;
            refusal = lost => Err(Status::new(Code::Unknown, refusal.to_string())),
            turn = self.wait(&contender, &place) => turn,
            () = answer.closed() => Err(Status::cancelled("the client disconnected")),
        };
        let first = turn.is_ok();
        if !first {
            self.leave(&place).await;
        }
        // If the client has disconnected, keep a winning key that is on the client's own lease. The client may already
        // have retried and acquired it.
        if answer.send(turn).is_err() && first && contender.lease == 0 {
            self.leave(&place).await;
        }
    }

    async fn enter(&self, contender: &Contender, wanted: Option<Bytes>) -> Result<Place, Status> {
        // etcd's contenders read the whole queue when they enter it, so require the same permission.
        self.permit_look(&contender.asker, &contender.name).await?;
        let lease = self.lease(&contender.asker, contender.lease).await?;
        let key = key(&contender.name, lease);
        let value = wanted.clone().unwrap_or_default();
        let put = Op::Put(PutRequest { key: key.clone(), value: value.clone(), lease, ..PutRequest::default() });
        let mut failure = vec![Op::Range(RangeRequest { key: key.clone(), ..RangeRequest::default() })];
        if wanted.is_some() {
            let compare = vec![compare(&key, CompareResult::NotEqual, CompareTarget::Value(value))];
            failure.push(Op::Txn(TxnRequest { compare, success: vec![put.clone()], failure: vec![] }));
        }
        let compare = vec![compare(&key, CompareResult::Equal, CompareTarget::Create(0))];
        let enter = Command::Txn(TxnRequest { compare, success: vec![put], failure });
        let done = self.propose(&contender.asker, enter).await?;
        let created = match &done.response {
            Response::Txn { succeeded: true, .. } => Some(done.revision),
            Response::Txn { responses, .. } => match responses.first() {
                Some(Response::Range(found)) => found.kvs.first().map(|kv| kv.create_revision),
                _ => None,
            },
            _ => None,
        };
        let created = created.ok_or_else(|| misfit(&done.response))?;
        Ok(Place { key, lease, created, entered: done.revision })
    }

    async fn wait(&self, contender: &Contender, place: &Place) -> Result<Turn, Status> {
        let mut ear = self.context.watch_hub.listen(None);
        ear.listen(OWN, &place.key, &Bytes::new());
        let (mut waited, mut heard) = (false, None);
        loop {
            let (standing, revision) = self.standing(&contender.name, place)?;
            match standing {
                Standing::Lost => return Err(contender.lost.into()),
                Standing::First if waited => {
                    // The key may have been deleted by an entry that this node has not applied yet.
                    self.context.raft.barrier().await.map_err(|error| from_raft(&error))?;
                    return match self.standing(&contender.name, place)? {
                        (Standing::First, revision) => Ok(Turn { place: place.clone(), revision }),
                        _ => Err(contender.lost.into()),
                    };
                }
                Standing::First => return Ok(Turn { place: place.clone(), revision }),
                Standing::Behind(before) => {
                    waited = true;
                    if heard.as_ref() != Some(&before) {
                        ear.listen(BEFORE, &before, &Bytes::new());
                        heard = Some(before);
                        // Check again, because that key may have been deleted before the subscription began.
                        continue;
                    }
                }
            }
            ear.rung().await;
            drop(ear.take());
        }
    }

    /// The entry's position in the local state, and that state's revision.
    fn standing(&self, name: &[u8], place: &Place) -> Result<(Standing, Revision), Status> {
        let own = RangeRequest { key: place.key.clone(), ..RangeRequest::default() };
        let before = RangeRequest {
            max_create_revision: place.created - 1,
            sort_order: SortOrder::Descend,
            keys_only: true,
            ..by_creation(name)
        };
        let read = |machine: &Machine| -> Result<_, Refusal> {
            let own = machine.range(&own)?.kvs.into_iter().next();
            // No key precedes revision 1, and a `max_create_revision` of 0 would mean no limit.
            let before = if place.created > 1 { machine.range(&before)?.kvs.into_iter().next() } else { None };
            Ok((own, before, machine.revision()))
        };
        let (own, before, revision) = self.context.raft.read(read).map_err(|refusal| from_refusal(&refusal))?;
        let standing = match (own, before) {
            (Some(own), Some(before)) if own.create_revision == place.created => Standing::Behind(before.key),
            (Some(own), None) if own.create_revision == place.created => Standing::First,
            _ => Standing::Lost,
        };
        Ok((standing, revision))
    }

    /// Deletes an entry's key. If that fails, the key expires with its lease.
    async fn leave(&self, place: &Place) {
        // Act as the node, because the disconnected client's token may no longer be valid.
        let node = Asker::trusted("the node", "");
        if let Err(status) = self.remove(&node, &place.key, place.created).await {
            tracing::warn!(key = ?place.key, %status, "cannot delete an abandoned lock or election key");
        }
    }

    /// Deletes `key` if its create revision is still `created`.
    pub(super) async fn remove(&self, asker: &Asker, key: &Bytes, created: Revision) -> Result<Revision, Status> {
        let delete = Op::Delete(DeleteRequest { key: key.clone(), ..DeleteRequest::default() });
        Ok(self.change(asker, key, created, delete).await?.revision)
    }

    /// Applies `op` if the create revision of `key` is still `created`.
    pub(super) async fn change(
        &self,
        asker: &Asker,
        key: &Bytes,
        created: Revision,
        op: Op,
    ) -> Result<Proposed, Status> {
        let compare = vec![compare(key, CompareResult::Equal, CompareTarget::Create(created))];
        self.propose(asker, Command::Txn(TxnRequest { compare, success: vec![op], failure: vec![] })).await
    }

    /// Returns `id`, or grants a new lease if it is 0. Only the client renews that lease, and it learns the id from the
    /// key.
    pub(super) async fn lease(&self, asker: &Asker, id: LeaseId) -> Result<LeaseId, Status> {
        if id != 0 {
            return Ok(id);
        }
        let done = self.propose(asker, Command::LeaseGrant { id, ttl_s: QUEUE_LEASE_TTL_S }).await?;
        match done.response {
            Response::Lease { id, .. } => Ok(id),
            other => Err(misfit(&other)),
        }
    }

    /// Proposes a command. Rejections have the code `Unknown`, as in etcd, which implements these services with its own
    /// client.
    pub(super) async fn propose(&self, asker: &Asker, command: Command) -> Result<Proposed, Status> {
        self.context.raft.propose_as(asker, command).await.map_err(|error| match &error {
            RaftError::Consensus(ConsensusError::Refused(refusal)) => Status::new(Code::Unknown, refusal.to_string()),
            other => from_raft(other),
        })
    }

    fn open_call(&self, asker: Asker) -> OpenCall {
        OpenCall::new(&self.context.raft, asker, self.context.watch_hub.watch_auth())
    }

    /// Waits until the caller may no longer read the queue, and returns the error.
    pub(super) fn look_lost(&self, asker: Asker, name: &[u8]) -> impl Future<Output = Status> + Send + 'static {
        let (call, start, end) = (self.open_call(asker), prefix(name), prefix_end(name));
        async move {
            let refusal = call.lost(move |machine, who| machine.permit(who, Access::Read(&start, &end))).await;
            Status::new(Code::Unknown, refusal.to_string())
        }
    }

    /// Checks that the caller may read the queue.
    pub(super) async fn permit_look(&self, asker: &Asker, name: &[u8]) -> Result<(), Status> {
        let (start, end) = (prefix(name), prefix_end(name));
        let access = Access::Read(&start, &end);
        let checked = self.context.raft.read_as(asker, |machine, who| machine.permit(who, access)).await;
        checked.map_err(|refusal| Status::new(Code::Unknown, refusal.to_string()))
    }

    /// The first key of a queue in the local state at `revision`, or at the current revision for 0.
    pub(super) fn first(&self, name: &[u8], revision: Revision) -> Result<(Option<KeyValue>, Revision), Refusal> {
        let request = RangeRequest { revision, ..by_creation(name) };
        self.context.raft.read(|machine| Ok((machine.range(&request)?.kvs.into_iter().next(), machine.revision())))
    }
}

/// The common prefix of a queue's keys.
pub(super) fn prefix(name: &[u8]) -> Bytes {
    [name, b"/"].concat().into()
}

/// The end of a queue's key range: `0` is the byte after `/`.
pub(super) fn prefix_end(name: &[u8]) -> Bytes {
    [name, b"0"].concat().into()
}

fn key(name: &[u8], lease: LeaseId) -> Bytes {
    // Format the id as Go does: with a sign and without padding.
    let sign = if lease < 0 { "-" } else { "" };
    [name, format!("/{sign}{:x}", lease.unsigned_abs()).as_bytes()].concat().into()
}

fn by_creation(name: &[u8]) -> RangeRequest {
    RangeRequest {
        key: prefix(name),
        range_end: prefix_end(name),
        limit: 1,
        sort_order: SortOrder::Ascend,
        sort_target: SortTarget::Create,
        ..RangeRequest::default()
    }
}

fn compare(key: &Bytes, result: CompareResult, target: CompareTarget) -> Compare {
    Compare { key: key.clone(), range_end: Bytes::new(), result, target }
}

//~ asker>requester Place>QueueEntry place>entry Turn>Ownership turn>ownership Standing>QueuePosition standing>position own#0>acquire answer>sender answered>receiver _told>_sent ear>subscriber heard>watched look_lost>read_revoked permit_look>permit_read lost#0>lost_error lost#1>revoked
