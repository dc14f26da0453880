//! etcd's KV service.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    Access, Budget, CallerIdentity, Command, DeleteRequest, Machine, RangeRequest as Range, RangeResponse as Found,
    Refusal, Response as Answer, Revision, TxnRequest as Txn,
};
use autoradio_proto::etcd::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse,
    RangeRequest, RangeResponse, TxnRequest, TxnResponse, kv_server::Kv,
};
use autoradio_store::ProposalResult;
use prost::Message;
use tonic::{Request, Response, Status};

use super::{
    convert::{self, Serializable},
    encoded::EncodedResponse,
    error::{EtcdError, from_raft, from_refusal},
    header,
    limits::{DELETE_BATCH_KEYS, REQUEST_MAX_BYTES},
    long_reads::{LongReads, SHORT_READ_BUDGET},
    response_budget::{Reservation, ResponseBudget, range_bytes, response_bytes},
    responses,
};

pub(super) struct KvService {
    pub(super) raft: RaftHandle,
    /// Limits the memory of responses that clients have not read yet.
    pub(super) budget: ResponseBudget,
    pub(super) long_reads: LongReads,
}

/// Rejects a request that would make too large a log entry.
pub(super) fn check_size(request: &impl Message) -> Result<(), Status> {
    if request.encoded_len() > REQUEST_MAX_BYTES {
        return Err(EtcdError::RequestTooLarge.into());
    }
    Ok(())
}

impl KvService {
    /// Serves a slow or large range. It reserves memory for the response, then reads and encodes it on a blocking
    /// thread.
    async fn long_range(&self, requester: Requester, request: Range) -> Result<Response<RangeResponse>, Status> {
        let bytes_max = if request.count_only { 0 } else { self.raft.read(|machine| machine.size().bytes) };
        let mut reservation = self.budget.reserve(usize::try_from(bytes_max).unwrap_or(usize::MAX)).await?;
        let raft = self.raft.clone();
        let read = move |machine: &Machine| -> Result<_, Refusal> {
            let who = machine.identify(&requester.credentials)?;
            let (found, revision) = range(machine, &who, &request, Budget::new(usize::MAX, usize::MAX))?;
            reservation.shrink_to(range_bytes(&found));
            Ok((EncodedResponse::range(header(&raft, revision), &found)?, reservation))
        };
        let read = self.long_reads.read(read).await?;
        let (encoded, reservation) = read.map_err(|refusal| from_refusal(&refusal))?;
        let mut response = reserved_response(RangeResponse::default(), Some(reservation));
        response.extensions_mut().insert(encoded);
        Ok(response)
    }

    /// Runs a read-only transaction.
    async fn read_txn(&self, requester: &Requester, request: Txn) -> Result<(Revision, Answer), Status> {
        let short = self.raft.read_as(requester, |machine, who| txn(machine, who, &request, SHORT_READ_BUDGET)).await;
        let found = match short {
            Err(Refusal::TooManyKeys | Refusal::AnswerTooLarge) => {
                let credentials = requester.credentials.clone();
                let read =
                    move |machine: &Machine| txn(machine, &machine.identify(&credentials)?, &request, Budget::COMMAND);
                self.long_reads.read(read).await?
            }
            short => short,
        };
        found.map_err(|refusal| from_refusal(&refusal))
    }

    /// Reserves memory for the response to a completed command. If the budget is exhausted, returns a timeout error,
    /// which tells the client that the command may have been applied.
    fn reserve(&self, result: &Answer) -> Result<Option<Reservation>, Status> {
        self.budget
            .try_reserve(response_bytes(result))
            .map_err(|_full| Status::unavailable("etcdserver: request timed out"))
    }

    async fn propose(&self, requester: &Requester, command: Command) -> Result<ProposalResult, Status> {
        self.raft.propose_as(requester, command).await.map_err(|error| from_raft(&error))
    }

    /// Deletes a range. A range with more keys than one command may change is deleted in batches, each with its own
    /// revision. Rejecting such a delete is not an option, because the range may be the reason that the store is full.
    async fn delete_all(&self, requester: &Requester, mut rest: DeleteRequest) -> Result<(Revision, Answer), Status> {
        let mut before = 0;
        loop {
            let whole = self.raft.propose_as(requester, Command::Delete(rest.clone())).await;
            let too_many = matches!(&whole, Err(error) if error.refusal() == Some(&Refusal::TooManyKeys));
            // With `prev_kv`, all pairs must be in one response, so the delete cannot be split.
            let batch = if too_many && !rest.prev_kv {
                let of = rest.clone();
                self.long_reads.read(move |machine| machine.first_delete_batch(&of, DELETE_BATCH_KEYS)).await?
            } else {
                None
            };
            let Some(batch) = batch else {
                let done = whole.map_err(|error| from_raft(&error))?;
                return Ok((done.revision, add_deleted(done.response, before)));
            };
            rest.key = batch.range_end.clone();
            let done = self.propose(requester, Command::Delete(batch)).await?;
            if let Answer::Delete { deleted, .. } = done.response {
                before += deleted;
            }
        }
    }

    /// Waits until a read is linearizable. Serializable reads use the local state at once.
    async fn read_barrier(&self, serializable: bool) -> Result<(), Status> {
        if serializable { Ok(()) } else { self.raft.barrier().await.map_err(|error| from_raft(&error)) }
    }
}

/// Checks permission and reads a range. Also returns the revision of the read.
fn range(
    machine: &Machine,
    who: &CallerIdentity,
    request: &Range,
    budget: Budget,
) -> Result<(Found, Revision), Refusal> {
    machine.permit(who, Access::Read(&request.key, &request.range_end))?;
    Ok((machine.range_within(request, budget)?, machine.revision()))
}

/// Checks permission and runs a read-only transaction.
fn txn(machine: &Machine, who: &CallerIdentity, request: &Txn, budget: Budget) -> Result<(Revision, Answer), Refusal> {
    machine.permit(who, Access::Txn(request))?;
    Ok((machine.revision(), machine.read_txn(request, budget)?))
}

/// Builds a response that holds its memory reservation until the client has read the response.
fn reserved_response<T>(result: T, reservation: Option<Reservation>) -> Response<T> {
    let mut response = Response::new(result);
    reservation.map(|place| response.extensions_mut().insert(place.into_extension()));
    response
}

/// Adds the count from earlier batches to the response of the last batch of a delete.
fn add_deleted(result: Answer, before: i64) -> Answer {
    match result {
        Answer::Delete { deleted, prev_kvs } => Answer::Delete { deleted: deleted + before, prev_kvs },
        other => other,
    }
}

#[tonic::async_trait]
impl Kv for KvService {
    async fn range(&self, request: Request<RangeRequest>) -> Result<Response<RangeResponse>, Status> {
        let (requester, request) = (Requester::of(&request), request.into_inner());
        let serializable = request.serializable;
        let request = convert::range(request)?;
        if request.key.is_empty() {
            return Err(EtcdError::EmptyKey.into());
        }
        self.read_barrier(serializable).await?;
        let read = |machine: &Machine, who: &CallerIdentity| -> Result<_, Refusal> {
            let (found, revision) = range(machine, who, &request, SHORT_READ_BUDGET)?;
            // Do not wait for memory while holding the result. The slow path reserves first and then reads again.
            let reservation = self.budget.try_reserve(range_bytes(&found));
            Ok(reservation.ok().map(|place| (found, revision, place)))
        };
        match self.raft.read_as(&requester, read).await {
            Ok(Some((found, revision, reservation))) => {
                Ok(reserved_response(responses::range(header(&self.raft, revision), found), reservation))
            }
            Ok(None) | Err(Refusal::TooManyKeys | Refusal::AnswerTooLarge) => self.long_range(requester, request).await,
            Err(refusal) => Err(from_refusal(&refusal)),
        }
    }

    async fn put(&self, request: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        let (requester, request) = (Requester::of(&request), request.into_inner());
        check_size(&request)?;
        let done = self.propose(&requester, Command::Put(convert::put(request))).await?;
        let reservation = self.reserve(&done.response)?;
        Ok(reserved_response(responses::put(header(&self.raft, done.revision), done.response)?, reservation))
    }

    async fn delete_range(
        &self,
        request: Request<DeleteRangeRequest>,
    ) -> Result<Response<DeleteRangeResponse>, Status> {
        let (requester, request) = (Requester::of(&request), request.into_inner());
        check_size(&request)?;
        let (revision, deleted) = self.delete_all(&requester, convert::delete(request)).await?;
        let reservation = self.reserve(&deleted)?;
        Ok(reserved_response(responses::delete(header(&self.raft, revision), deleted)?, reservation))
    }

    async fn txn(&self, request: Request<TxnRequest>) -> Result<Response<TxnResponse>, Status> {
        let (requester, request) = (Requester::of(&request), request.into_inner());
        check_size(&request)?;
        let reads = convert::reads_only(&request);
        let request = convert::txn(request)?;
        request.check().map_err(|refusal| from_refusal(&refusal))?;
        let (revision, response) = match reads {
            Some(Serializable(serializable)) => {
                self.read_barrier(serializable).await?;
                self.read_txn(&requester, request).await?
            }
            None => {
                let done = self.propose(&requester, Command::Txn(request)).await?;
                (done.revision, done.response)
            }
        };
        let reservation = self.reserve(&response)?;
        Ok(reserved_response(responses::txn(header(&self.raft, revision), response)?, reservation))
    }

    /// Ignores `physical`, which asks to wait until compacted data is removed, because removal is immediate.
    async fn compact(&self, request: Request<CompactionRequest>) -> Result<Response<CompactionResponse>, Status> {
        let (requester, revision) = (Requester::of(&request), request.into_inner().revision);
        loop {
            let next = self.raft.read(|machine| machine.compaction_step(revision));
            let done = self.propose(&requester, Command::Compact { revision: next }).await?;
            if next == revision {
                let header = Some(header(&self.raft, done.revision));
                return Ok(Response::new(CompactionResponse { header }));
            }
        }
    }
}
