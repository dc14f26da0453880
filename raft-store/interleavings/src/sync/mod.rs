//! Replaces `tokio::sync`. Each type wraps tokio's own and adds a scheduling point before every operation. The
//! operations themselves count as atomic. The exception is the lock of a [`watch`] channel, whose guards are visible to
//! callers.

pub mod mpsc;
pub mod oneshot;
pub mod watch;

use std::sync::Arc;

use real_tokio::sync::MutexGuard;
pub use real_tokio::sync::OwnedMutexGuard;

use crate::threads::scheduling_point;

/// Wraps `tokio::sync::Mutex`.
#[derive(Debug, Default)]
pub struct Mutex<T>(Arc<real_tokio::sync::Mutex<T>>);

impl<T> Mutex<T> {
    /// Creates an unlocked mutex.
    pub fn new(value: T) -> Self {
        Self(Arc::new(real_tokio::sync::Mutex::new(value)))
    }

    /// Yields to the scheduler, then locks the mutex.
    pub async fn lock(&self) -> MutexGuard<'_, T> {
        scheduling_point();
        self.0.lock().await
    }

    /// Yields to the scheduler, then locks the mutex and returns an owned guard.
    pub async fn lock_owned(self: Arc<Self>) -> OwnedMutexGuard<T> {
        scheduling_point();
        self.0.clone().lock_owned().await
    }
}
