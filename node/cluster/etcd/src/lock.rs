//! etcd's Lock service (<https://etcd.io/docs/v3.5/dev-guide/api_concurrency_reference_v3/>).
//! A lock is a queue of keys. The oldest key holds the lock for as long as its lease lives.

use autoradio_cluster::caller::Requester;
use autoradio_machine::{Command, DeleteRequest};
use autoradio_proto::etcd::v3lockpb::{LockRequest, LockResponse, UnlockRequest, UnlockResponse, lock_server::Lock};
use tonic::{Request, Response, Status};

use super::{
    error::EtcdError,
    header,
    kv::check_size,
    wait_queue::{Contender, Queues},
};

pub(super) struct LockService {
    pub(super) queues: Queues,
}

#[tonic::async_trait]
impl Lock for LockService {
    /// Responds once the lock is acquired. If the request has no lease, a new lease is granted, and its id is part of
    /// the returned key.
    async fn lock(&self, request: Request<LockRequest>) -> Result<Response<LockResponse>, Status> {
        let (requester, request) = (Requester::of(&request), request.into_inner());
        check_size(&request)?;
        let LockRequest { name, lease } = request;
        let contender = Contender { requester, name, lease, value: None, lost_error: EtcdError::LockLost };
        let ownership = self.queues.acquire(contender).await?;
        let header = Some(header(&self.queues.context.raft, ownership.revision));
        Ok(Response::new(LockResponse { header, key: ownership.entry.key }))
    }

    /// Deletes the key, even if the caller is not the lock's holder. A missing key is not an error.
    async fn unlock(&self, request: Request<UnlockRequest>) -> Result<Response<UnlockResponse>, Status> {
        let (requester, request) = (Requester::of(&request), request.into_inner());
        check_size(&request)?;
        let delete = DeleteRequest { key: request.key, ..DeleteRequest::default() };
        let done = self.queues.propose(&requester, Command::Delete(delete)).await?;
        Ok(Response::new(UnlockResponse { header: Some(header(&self.queues.context.raft, done.revision)) }))
    }
}
