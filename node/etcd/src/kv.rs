//! etcd's KV service.

use autoradio_cluster::{caller::Asker, raft::RaftHandle};
use autoradio_machine::{
    Access, Budget, Command, DeleteRequest, Machine, RangeRequest as Range, RangeResponse as Found, Refusal,
    Response as Answer, Revision, TxnRequest as Txn, Who,
};
use autoradio_proto::etcd::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse,
    RangeRequest, RangeResponse, TxnRequest, TxnResponse, kv_server::Kv,
};
use autoradio_store::Proposed;
use prost::Message;
use tonic::{Request, Response, Status};

use super::{
    convert::{self, Serializable},
    encoded::Encoded,
    error::{EtcdError, from_raft, from_refusal},
    header,
    limits::{DELETE_PIECE, REQUEST_MAX_BYTES},
    long_reads::{LongReads, SHORT},
    response_budget::{Place, Shelf, of_answer, of_range},
    responses,
};

pub(super) struct KvService {
    pub(super) raft: RaftHandle,
    /// Limits the memory of responses that clients have not read yet.
    pub(super) shelf: Shelf,
    pub(super) long: LongReads,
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
    async fn range_apart(&self, asker: Asker, request: Range) -> Result<Response<RangeResponse>, Status> {
        let most = if request.count_only { 0 } else { self.raft.read(|machine| machine.size().bytes) };
        let mut place = self.shelf.take(usize::try_from(most).unwrap_or(usize::MAX)).await?;
        let raft = self.raft.clone();
        let read = move |machine: &Machine| -> Result<_, Refusal> {
            let who = machine.identify(&asker.credentials)?;
            let (found, revision) = range(machine, &who, &request, Budget::new(usize::MAX, usize::MAX))?;
            place.fit(of_range(&found));
            Ok((Encoded::range(header(&raft, revision), &found)?, place))
        };
        let read = self.long.read(read).await?;
        let (encoded, place) = read.map_err(|refusal| from_refusal(&refusal))?;
        let mut response = told(RangeResponse::default(), Some(place));
        response.extensions_mut().insert(encoded);
        Ok(response)
    }

    /// Runs a read-only transaction.
    async fn read_txn(&self, asker: &Asker, request: Txn) -> Result<(Revision, Answer), Status> {
        let short = self.raft.read_as(asker, |machine, who| txn(machine, who, &request, SHORT)).await;
        let found = match short {
            Err(Refusal::TooManyKeys | Refusal::AnswerTooLarge) => {
                let credentials = asker.credentials.clone();
                let read =
                    move |machine: &Machine| txn(machine, &machine.identify(&credentials)?, &request, Budget::COMMAND);
                self.long.read(read).await?
            }
            short => short,
        };
        found.map_err(|refusal| from_refusal(&refusal))
    }

    /// Reserves memory for the response to a completed command. If none is free, the client gets a timeout, which tells
    /// it that the command may have been applied.
    fn place(&self, answer: &Answer) -> Result<Option<Place>, Status> {
        self.shelf.try_take(of_answer(answer)).map_err(|_full| Status::unavailable("etcdserver: request timed out"))
    }

    async fn propose(&self, asker: &Asker, command: Command) -> Result<Proposed, Status> {
        self.raft.propose_as(asker, command).await.map_err(|error| from_raft(&error))
    }

    /// Deletes a range. A range with more keys than one command may change is deleted in batches, each with its own
    /// revision.
    /// It cannot simply be rejected, because it may be what has filled the store.
    async fn delete_all(&self, asker: &Asker, mut rest: DeleteRequest) -> Result<(Revision, Answer), Status> {
        let mut before = 0;
        loop {
            let whole = self.raft.propose_as(asker, Command::Delete(rest.clone())).await;
            let too_many = matches!(&whole, Err(error) if error.refusal() == Some(&Refusal::TooManyKeys));
            // With `prev_kv`, all pairs must be in one response, so the delete cannot be split.
            let piece = if too_many && !rest.prev_kv {
                let of = rest.clone();
                self.long.read(move |machine| machine.first_of(&of, DELETE_PIECE)).await?
            } else {
                None
            };
            let Some(piece) = piece else {
                let done = whole.map_err(|error| from_raft(&error))?;
                return Ok((done.revision, add_deleted(done.response, before)));
            };
            rest.key = piece.range_end.clone();
            let done = self.propose(asker, Command::Delete(piece)).await?;
            if let Answer::Delete { deleted, .. } = done.response {
                before += deleted;
            }
        }
    }

    /// Waits until a read is linearizable. Serializable reads use the local state at once.
    async fn pass(&self, serializable: bool) -> Result<(), Status> {
        if serializable { Ok(()) } else { self.raft.barrier().await.map_err(|error| from_raft(&error)) }
    }
}

/// Checks permission and reads a range. Also returns the revision of the read.
fn range(machine: &Machine, who: &Who, request: &Range, budget: Budget) -> Result<(Found, Revision), Refusal> {
    machine.permit(who, Access::Read(&request.key, &request.range_end))?;
    Ok((machine.range_within(request, budget)?, machine.revision()))
}

/// Checks permission and runs a read-only transaction.
fn txn(machine: &Machine, who: &Who, request: &Txn, budget: Budget) -> Result<(Revision, Answer), Refusal> {
    machine.permit(who, Access::Txn(request))?;
    Ok((machine.revision(), machine.read_txn(request, budget)?))
}

/// Builds a response that holds its memory reservation until the client has read it.
fn told<T>(answer: T, place: Option<Place>) -> Response<T> {
    let mut response = Response::new(answer);
    place.map(|place| response.extensions_mut().insert(place.until_taken()));
    response
}

/// Adds the count from earlier batches to the response of the last batch of a delete.
fn add_deleted(answer: Answer, before: i64) -> Answer {
    match answer {
        Answer::Delete { deleted, prev_kvs } => Answer::Delete { deleted: deleted + before, prev_kvs },
        other => other,
    }
}

#[tonic::async_trait]
impl Kv for KvService {
    async fn range(&self, request: Request<RangeRequest>) -> Result<Response<RangeResponse>, Status> {
        let (asker, request) = (Asker::of(&request), request.into_inner());
        let serializable = request.serializable;
        let request = convert::range(request)?;
        if request.key.is_empty() {
            return Err(EtcdError::EmptyKey.into());
        }
        self.pass(serializable).await?;
        let read = |machine: &Machine, who: &Who| -> Result<_, Refusal> {
            let (found, revision) = range(machine, who, &request, SHORT)?;
            // Do not wait for memory while holding the result. The slow path reserves first and then reads again.
            let place = self.shelf.try_take(of_range(&found));
            Ok(place.ok().map(|place| (found, revision, place)))
        };
        match self.raft.read_as(&asker, read).await {
            Ok(Some((found, revision, place))) => {
                Ok(told(responses::range(header(&self.raft, revision), found), place))
            }
            Ok(None) | Err(Refusal::TooManyKeys | Refusal::AnswerTooLarge) => self.range_apart(asker, request).await,
            Err(refusal) => Err(from_refusal(&refusal)),
        }
    }

    async fn put(&self, request: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        let (asker, request) = (Asker::of(&request), request.into_inner());
        check_size(&request)?;
        let done = self.propose(&asker, Command::Put(convert::put(request))).await?;
        let place = self.place(&done.response)?;
        Ok(told(responses::put(header(&self.raft, done.revision), done.response)?, place))
    }

    async fn delete_range(
        &self,
        request: Request<DeleteRangeRequest>,
    ) -> Result<Response<DeleteRangeResponse>, Status> {
        let (asker, request) = (Asker::of(&request), request.into_inner());
        check_size(&request)?;
        let (revision, deleted) = self.delete_all(&asker, convert::delete(request)).await?;
        let place = self.place(&deleted)?;
        Ok(told(responses::delete(header(&self.raft, revision), deleted)?, place))
    }

    async fn txn(&self, request: Request<TxnRequest>) -> Result<Response<TxnResponse>, Status> {
        let (asker, request) = (Asker::of(&request), request.into_inner());
        check_size(&request)?;
        let reads = convert::reads_only(&request);
        let request = convert::txn(request)?;
        request.check().map_err(|refusal| from_refusal(&refusal))?;
        let (revision, response) = match reads {
            Some(Serializable(serializable)) => {
                self.pass(serializable).await?;
                self.read_txn(&asker, request).await?
            }
            None => {
                let done = self.propose(&asker, Command::Txn(request)).await?;
                (done.revision, done.response)
            }
        };
        let place = self.place(&response)?;
        Ok(told(responses::txn(header(&self.raft, revision), response)?, place))
    }

    /// Ignores `physical`, which asks to wait until compacted data is removed, because removal is immediate.
    async fn compact(&self, request: Request<CompactionRequest>) -> Result<Response<CompactionResponse>, Status> {
        let (asker, revision) = (Asker::of(&request), request.into_inner().revision);
        loop {
            let next = self.raft.read(|machine| machine.compaction(revision));
            let done = self.propose(&asker, Command::Compact { revision: next }).await?;
            if next == revision {
                let header = Some(header(&self.raft, done.revision));
                return Ok(Response::new(CompactionResponse { header }));
            }
        }
    }
}

//~ asker>requester shelf>budget long>long_reads range_apart>long_range most>bytes_max place#5>reserve place#0>reservation place#6>reservation place#7>reservation place#10>reservation place#11>reservation place#14>reservation place#16>reservation place#19>reservation place#22>reservation place#3>reservation told>reserved_response pass>read_barrier piece>batch answer>result
