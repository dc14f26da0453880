//! A mutex whose guard cannot outlive one call.

use std::sync::{Mutex, PoisonError};

/// A value behind a mutex.
#[derive(Debug, Default)]
pub struct Locked<T>(Mutex<T>);

impl<T> Locked<T> {
    /// Calls `f` under the lock. `f` must not block or take another lock.
    pub fn with<R>(&self, f: impl FnOnce(&mut T) -> R) -> R {
        // The values are caches and reports that the next poll replaces, so a panic cannot leave lasting damage.
        f(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }
}
