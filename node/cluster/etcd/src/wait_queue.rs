//! The queues of keys behind locks and elections, as in etcd's `client/v3/concurrency`
//! (<https://etcd.io/docs/v3.5/dev-guide/api_concurrency_reference_v3/>).
//! Each contender has the key `NAME/LEASE`, with the lease id in hex. The oldest key is the owner.
//!
//! Each waiting contender is a task, which subscribes to its own key and to the key ahead of it.

use std::sync::Arc;

use autoradio_cluster::{caller::Requester, raft::RaftError};
use autoradio_machine::{
    Access, Command, Compare, CompareResult, CompareTarget, DeleteRequest, KeyValue, LeaseId, Machine, Op, PutRequest,
    RangeRequest, Refusal, Response, Revision, SortOrder, SortTarget, TxnRequest,
};
use autoradio_store::{ConsensusError, ProposalResult};
use bytes::Bytes;
use tokio::sync::{Semaphore, oneshot};
use tonic::{Code, Status};

use super::{
    error::{EtcdError, from_raft, from_refusal},
    limits::{QUEUE_LEASE_TTL_S, QUEUE_WAITS_MAX},
    reauthorise::OpenCall,
    responses::unexpected_response,
};
use crate::context::Context;

/// A request to acquire a lock or win an election.
#[derive(Debug)]
pub(super) struct Contender {
    pub(super) requester: Requester,
    pub(super) name: Bytes,
    /// The lease for the contender's key, or 0 to have a new lease granted.
    pub(super) lease: LeaseId,
    /// The value for the key. With `None`, a new key is empty and an existing key is left unchanged.
    pub(super) value: Option<Bytes>,
    /// The error to return if the key is deleted during the wait.
    pub(super) lost_error: EtcdError,
}

/// A contender's entry in the queue.
#[derive(Clone, Debug)]
pub(super) struct QueueEntry {
    pub(super) key: Bytes,
    pub(super) lease: LeaseId,
    /// The key's create revision, which orders the queue.
    pub(super) created: Revision,
    /// The revision at which this request entered the queue.
    pub(super) entered: Revision,
}

/// An entry that has reached the front of its queue.
#[derive(Debug)]
pub(super) struct Ownership {
    pub(super) entry: QueueEntry,
    /// A revision at which the entry was at the front of its queue.
    pub(super) revision: Revision,
}

/// The id of the subscription to a contender's own key. A second id is used for the preceding key in the queue.
const OWN: i64 = 0;
const BEFORE: i64 = 1;

/// An entry's position in its queue.
enum QueuePosition {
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

    /// Adds the contender to the queue and waits until it reaches the front. If the call is cancelled, the contender's
    /// key is deleted.
    pub(super) async fn acquire(&self, contender: Contender) -> Result<Ownership, Status> {
        let permit = self.waits.clone().try_acquire_owned().map_err(|_| Status::from(EtcdError::TooManyRequests))?;
        let (sender, receiver) = oneshot::channel();
        let (queues, stop) = (self.clone(), self.context.stop.clone());
        self.context.tasks.spawn(async move {
            let _permit = permit;
            // Keep the key when the node stops, so that the client can resume waiting through another node.
            tokio::select! {
                () = queues.contend(contender, sender) => {}
                () = stop.cancelled() => {}
            }
        });
        receiver.await.unwrap_or_else(|_| Err(Status::unavailable("etcdserver: server stopped")))
    }

    async fn contend(&self, mut contender: Contender, mut sender: oneshot::Sender<Result<Ownership, Status>>) {
        // Copy the name, so that a wait of days does not retain the whole request message.
        contender.name = Bytes::copy_from_slice(&contender.name);
        let value = contender.value.take();
        let entry = match self.enter(&contender, value).await {
            Ok(entry) => entry,
            Err(status) => {
                // Ignore a failed send, because the client may have disconnected.
                let _sent = sender.send(Err(status));
                return;
            }
        };
        let call = self.open_call(contender.requester.clone());
        let (start, end) = (prefix(&contender.name), prefix_end(&contender.name));
        let revoked = call.revoked(|machine, who| {
            machine.permit(who, Access::Read(&start, &end))?;
            machine.permit(who, Access::Write(&entry.key, b""))
        });
        let ownership = tokio::select! {
            // Check permissions first, so that a revoked caller does not acquire the lock even if it is next.
            biased;
            refusal = revoked => Err(Status::new(Code::Unknown, refusal.to_string())),
            ownership = self.wait(&contender, &entry) => ownership,
            () = sender.closed() => Err(Status::cancelled("the client disconnected")),
        };
        let first = ownership.is_ok();
        if !first {
            self.leave(&entry).await;
        }
        // If the client disconnected just as it won, delete the key only if its lease was granted for this call. With a
        // lease of its own, the client may already have retried and acquired the same key.
        if sender.send(ownership).is_err() && first && contender.lease == 0 {
            self.leave(&entry).await;
        }
    }

    async fn enter(&self, contender: &Contender, wanted: Option<Bytes>) -> Result<QueueEntry, Status> {
        // In etcd, a contender reads the whole queue when it enters, so require permission for that read.
        self.permit_read(&contender.requester, &contender.name).await?;
        let lease = self.lease(&contender.requester, contender.lease).await?;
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
        let done = self.propose(&contender.requester, enter).await?;
        let created = match &done.response {
            Response::Txn { succeeded: true, .. } => Some(done.revision),
            Response::Txn { responses, .. } => match responses.first() {
                Some(Response::Range(found)) => found.kvs.first().map(|kv| kv.create_revision),
                _ => None,
            },
            _ => None,
        };
        let created = created.ok_or_else(|| unexpected_response(&done.response))?;
        Ok(QueueEntry { key, lease, created, entered: done.revision })
    }

    async fn wait(&self, contender: &Contender, entry: &QueueEntry) -> Result<Ownership, Status> {
        let mut subscriber = self.context.watch_hub.subscribe(None);
        subscriber.add_range(OWN, &entry.key, &Bytes::new());
        let (mut waited, mut watched) = (false, None);
        loop {
            let (position, revision) = self.position(&contender.name, entry)?;
            match position {
                QueuePosition::Lost => return Err(contender.lost_error.into()),
                QueuePosition::First if waited => {
                    // Catch up with the leader before confirming the position, because a log entry that this node has
                    // not applied yet may have deleted the key.
                    self.context.raft.barrier().await.map_err(|error| from_raft(&error))?;
                    return match self.position(&contender.name, entry)? {
                        (QueuePosition::First, revision) => Ok(Ownership { entry: entry.clone(), revision }),
                        _ => Err(contender.lost_error.into()),
                    };
                }
                QueuePosition::First => return Ok(Ownership { entry: entry.clone(), revision }),
                QueuePosition::Behind(before) => {
                    waited = true;
                    if watched.as_ref() != Some(&before) {
                        subscriber.add_range(BEFORE, &before, &Bytes::new());
                        watched = Some(before);
                        // Check the position again, because the key ahead may have been deleted before the subscription
                        // began.
                        continue;
                    }
                }
            }
            subscriber.notified().await;
            drop(subscriber.take());
        }
    }

    /// The entry's position in the local state, and that state's revision.
    fn position(&self, name: &[u8], entry: &QueueEntry) -> Result<(QueuePosition, Revision), Status> {
        let own = RangeRequest { key: entry.key.clone(), ..RangeRequest::default() };
        let before = RangeRequest {
            max_create_revision: entry.created - 1,
            sort_order: SortOrder::Descend,
            keys_only: true,
            ..by_creation(name)
        };
        let read = |machine: &Machine| -> Result<_, Refusal> {
            let own = machine.range(&own)?.kvs.into_iter().next();
            // Skip the lookup for a key created at revision 1. No key precedes it, and a `max_create_revision` of 0
            // would mean no limit.
            let before = if entry.created > 1 { machine.range(&before)?.kvs.into_iter().next() } else { None };
            Ok((own, before, machine.revision()))
        };
        let (own, before, revision) = self.context.raft.read(read).map_err(|refusal| from_refusal(&refusal))?;
        let position = match (own, before) {
            (Some(own), Some(before)) if own.create_revision == entry.created => QueuePosition::Behind(before.key),
            (Some(own), None) if own.create_revision == entry.created => QueuePosition::First,
            _ => QueuePosition::Lost,
        };
        Ok((position, revision))
    }

    /// Deletes an entry's key. If that fails, the key expires with its lease.
    async fn leave(&self, entry: &QueueEntry) {
        // Act as the node, because the disconnected client's token may no longer be valid.
        let node = Requester::trusted("the node", "");
        if let Err(status) = self.remove(&node, &entry.key, entry.created).await {
            tracing::warn!(key = ?entry.key, %status, "cannot delete an abandoned lock or election key");
        }
    }

    /// Deletes `key` if its create revision is still `created`.
    pub(super) async fn remove(
        &self,
        requester: &Requester,
        key: &Bytes,
        created: Revision,
    ) -> Result<Revision, Status> {
        let delete = Op::Delete(DeleteRequest { key: key.clone(), ..DeleteRequest::default() });
        Ok(self.change(requester, key, created, delete).await?.revision)
    }

    /// Applies `op` if the create revision of `key` is still `created`.
    pub(super) async fn change(
        &self,
        requester: &Requester,
        key: &Bytes,
        created: Revision,
        op: Op,
    ) -> Result<ProposalResult, Status> {
        let compare = vec![compare(key, CompareResult::Equal, CompareTarget::Create(created))];
        self.propose(requester, Command::Txn(TxnRequest { compare, success: vec![op], failure: vec![] })).await
    }

    /// Returns `id`, or grants a new lease if `id` is 0. The client must renew the new lease itself, and learns the
    /// lease id from the returned key.
    pub(super) async fn lease(&self, requester: &Requester, id: LeaseId) -> Result<LeaseId, Status> {
        if id != 0 {
            return Ok(id);
        }
        let done = self.propose(requester, Command::LeaseGrant { id, ttl_s: QUEUE_LEASE_TTL_S }).await?;
        match done.response {
            Response::Lease { id, .. } => Ok(id),
            other => Err(unexpected_response(&other)),
        }
    }

    /// Proposes a command. Rejections have the code `Unknown`, as in etcd, which implements these services with its own
    /// client.
    pub(super) async fn propose(&self, requester: &Requester, command: Command) -> Result<ProposalResult, Status> {
        self.context.raft.propose_as(requester, command).await.map_err(|error| match &error {
            RaftError::Consensus(ConsensusError::Refused(refusal)) => Status::new(Code::Unknown, refusal.to_string()),
            other => from_raft(other),
        })
    }

    fn open_call(&self, requester: Requester) -> OpenCall {
        OpenCall::new(&self.context.raft, requester, self.context.watch_hub.watch_auth())
    }

    /// Waits until the caller loses permission to read the queue, and returns the resulting error.
    pub(super) fn read_revoked(
        &self,
        requester: Requester,
        name: &[u8],
    ) -> impl Future<Output = Status> + Send + 'static {
        let (call, start, end) = (self.open_call(requester), prefix(name), prefix_end(name));
        async move {
            let refusal = call.revoked(move |machine, who| machine.permit(who, Access::Read(&start, &end))).await;
            Status::new(Code::Unknown, refusal.to_string())
        }
    }

    /// Checks that the caller may read the queue.
    pub(super) async fn permit_read(&self, requester: &Requester, name: &[u8]) -> Result<(), Status> {
        let (start, end) = (prefix(name), prefix_end(name));
        let access = Access::Read(&start, &end);
        let checked = self.context.raft.read_as(requester, |machine, who| machine.permit(who, access)).await;
        checked.map_err(|refusal| Status::new(Code::Unknown, refusal.to_string()))
    }

    /// The first key of a queue at `revision`, read from this node's local state. Revision 0 means the current
    /// revision.
    pub(super) fn first(&self, name: &[u8], revision: Revision) -> Result<(Option<KeyValue>, Revision), Refusal> {
        let request = RangeRequest { revision, ..by_creation(name) };
        self.context.raft.read(|machine| Ok((machine.range(&request)?.kvs.into_iter().next(), machine.revision())))
    }
}

/// The common prefix of a queue's keys.
pub(super) fn prefix(name: &[u8]) -> Bytes {
    [name, b"/"].concat().into()
}

/// The end of a queue's key range: the name followed by `0`, the ASCII character after `/`.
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
