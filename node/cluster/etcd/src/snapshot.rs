//! Snapshots for `etcdctl snapshot save`.

use std::sync::Arc;

use autoradio_proto::etcd::etcdserverpb::SnapshotResponse;
use tokio::sync::Semaphore;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{
    error::EtcdError,
    header_now,
    limits::{SERVER_VERSION, SNAPSHOTS_MAX},
};
use crate::{
    backup::{self, BackupChunk},
    context::Context,
};

/// Limits the number of concurrent snapshot downloads. Clones share the permits.
#[derive(Clone)]
pub(super) struct Snapshots {
    permits: Arc<Semaphore>,
}

impl Default for Snapshots {
    fn default() -> Self {
        Self { permits: Arc::new(Semaphore::new(SNAPSHOTS_MAX)) }
    }
}

impl Snapshots {
    /// Streams the current state in chunks. Each response has a header and a version. etcd 3.5 omits both, but release
    /// `ff069e2` sent them.
    pub(super) async fn stream(
        &self,
        context: &Context,
    ) -> Result<ReceiverStream<Result<SnapshotResponse, Status>>, Status> {
        let permit = self.permits.clone().try_acquire_owned().map_err(|_| Status::from(EtcdError::TooManyRequests))?;
        let header = Some(header_now(&context.raft));
        let to_message = move |BackupChunk { data: blob, remaining_bytes }| SnapshotResponse {
            header,
            remaining_bytes,
            blob,
            version: SERVER_VERSION.into(),
        };
        backup::stream(context, permit, to_message).await
    }
}
