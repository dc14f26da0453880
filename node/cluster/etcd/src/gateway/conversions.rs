//! Schedules conversions between JSON and protobuf. They use reflection, which is slow for large messages.

use std::{sync::Arc, time::Duration};

use tokio::{sync::Semaphore, time::timeout};
use tonic::Status;

use super::super::error::EtcdError;

/// A conversion up to this size takes a millisecond or two, and runs directly on the runtime thread.
const INLINE_BYTES_MAX: usize = 64 << 10;
/// How long a conversion of more than `INLINE_BYTES_MAX` bytes waits for other large conversions to finish.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs large conversions one at a time, because each needs many times its input's size in memory. Clones share the
/// permit.
#[derive(Clone, Debug)]
pub(super) struct Conversions(Arc<Semaphore>);

impl Default for Conversions {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(1)))
    }
}

impl Conversions {
    /// Runs `convert`. `bytes` is the size of its input; a large input is converted on a blocking thread.
    pub(super) async fn run(
        &self,
        bytes: usize,
        convert: impl FnOnce() -> Result<Vec<u8>, Status> + Send + 'static,
    ) -> Result<Vec<u8>, Status> {
        if bytes <= INLINE_BYTES_MAX {
            return convert();
        }
        let permit = timeout(PERMIT_TIMEOUT, self.0.clone().acquire_owned()).await;
        let permit = permit.map_err(|_| Status::from(EtcdError::TooManyRequests))?;
        let converting = tokio::task::spawn_blocking(move || {
            let _permit = permit;
            convert()
        });
        converting.await.map_err(|error| Status::internal(format!("the JSON conversion failed: {error}")))?
    }
}
