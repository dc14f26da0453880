//! Runs slow reads of large parts of the store on a blocking thread, one at a time.
//!
//! On a runtime thread, such a read would stall other tasks, including audio. Running many in parallel would take CPU
//! time from listeners.

use std::sync::Arc;

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::{Budget, Machine};
use tokio::{sync::Semaphore, time::timeout};
use tonic::Status;

use super::{error::EtcdError, limits::LONG_READ_TIMEOUT};

/// The budget for a read on a runtime thread: a few milliseconds of work, and a result that etcd clients accept in one
/// message.
pub(super) const SHORT_READ_BUDGET: Budget = Budget::new(10_000, 1 << 20);

/// Serializes slow reads. Clones share the permit.
#[derive(Clone)]
pub(super) struct LongReads {
    raft: RaftHandle,
    permit: Arc<Semaphore>,
}

impl LongReads {
    pub(super) fn new(raft: RaftHandle) -> Self {
        Self { raft, permit: Arc::new(Semaphore::new(1)) }
    }

    /// Waits for the permit, then runs `read` on the local state.
    pub(super) async fn read<R: Send + 'static>(
        &self,
        read: impl FnOnce(&Machine) -> R + Send + 'static,
    ) -> Result<R, Status> {
        let permit = timeout(LONG_READ_TIMEOUT, self.permit.clone().acquire_owned()).await;
        let permit = permit.map_err(|_| Status::from(EtcdError::TooManyRequests))?;
        let raft = self.raft.clone();
        let reading = tokio::task::spawn_blocking(move || {
            // Hold the permit until the read ends, even if the client has disconnected.
            let _permit = permit;
            raft.read(read)
        });
        reading.await.map_err(|error| Status::internal(format!("the read failed: {error}")))
    }
}
