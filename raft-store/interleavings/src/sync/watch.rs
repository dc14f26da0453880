//! Replaces `tokio::sync::watch`. Callers can hold guards of the value's lock, so this module uses shuttle's `RwLock`.
//! That lock panics if a thread acquires it twice, because a real lock would deadlock if a writer arrived in between.

use std::sync::Arc;

use real_tokio::sync::watch;
use shuttle::sync::{RwLock, RwLockReadGuard};

const UNPOISONED: &str = "the watch lock is not poisoned";

/// Mirrors `tokio::sync::watch::error`.
pub mod error {
    pub use real_tokio::sync::watch::error::RecvError;
}

/// A read guard for the channel's value.
pub type Ref<'a, T> = RwLockReadGuard<'a, T>;

/// Creates a channel with an initial value.
pub fn channel<T>(first: T) -> (Sender<T>, Receiver<T>) {
    let sender = Sender::new(first);
    let receiver = sender.subscribe();
    (sender, receiver)
}

/// Mirrors `tokio::sync::watch::Sender`.
#[derive(Debug)]
pub struct Sender<T> {
    value: Arc<RwLock<T>>,
    changes: watch::Sender<u64>,
}

impl<T: Default> Default for Sender<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self { value: self.value.clone(), changes: self.changes.clone() }
    }
}

impl<T> Sender<T> {
    /// Creates a sender that has no receivers yet.
    pub fn new(first: T) -> Self {
        Self { value: Arc::new(RwLock::new(first)), changes: watch::Sender::new(0) }
    }

    /// Creates a receiver that has already seen the current value.
    pub fn subscribe(&self) -> Receiver<T> {
        Receiver { value: self.value.clone(), changes: self.changes.subscribe() }
    }

    /// Locks the value for reading.
    pub fn borrow(&self) -> Ref<'_, T> {
        self.value.read().expect(UNPOISONED)
    }

    /// Modifies the value, and notifies the receivers if `modify` returns true.
    pub fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) -> bool {
        let modified = modify(&mut self.value.write().expect(UNPOISONED));
        if modified {
            self.changes.send_modify(|changes| *changes += 1);
        }
        modified
    }

    /// Modifies the value and notifies the receivers.
    pub fn send_modify(&self, modify: impl FnOnce(&mut T)) {
        self.send_if_modified(|value| {
            modify(value);
            true
        });
    }
}

fn read_if<'a, T>(value: &'a RwLock<T>, predicate: &mut impl FnMut(&T) -> bool) -> Option<Ref<'a, T>> {
    let found = value.read().expect(UNPOISONED);
    predicate(&found).then_some(found)
}

/// Mirrors `tokio::sync::watch::Receiver`.
#[derive(Clone, Debug)]
pub struct Receiver<T> {
    value: Arc<RwLock<T>>,
    changes: watch::Receiver<u64>,
}

impl<T> Receiver<T> {
    /// Locks the value for reading.
    pub fn borrow(&self) -> Ref<'_, T> {
        self.value.read().expect(UNPOISONED)
    }

    /// Locks the value for reading and marks it as seen.
    pub fn borrow_and_update(&mut self) -> Ref<'_, T> {
        self.changes.mark_unchanged();
        self.value.read().expect(UNPOISONED)
    }

    /// Waits until the value satisfies the predicate, and returns it locked for reading.
    ///
    /// # Errors
    /// All senders were dropped.
    pub async fn wait_for(&mut self, mut predicate: impl FnMut(&T) -> bool) -> Result<Ref<'_, T>, error::RecvError> {
        let Self { value, changes } = self;
        let (value, mut closed) = (&*value, None);
        loop {
            // Mark the value as seen before checking it, so that no later change is missed.
            changes.mark_unchanged();
            if let Some(found) = read_if(value, &mut predicate) {
                return Ok(found);
            }
            if let Some(closed) = closed {
                return Err(closed);
            }
            closed = changes.changed().await.err();
        }
    }
}
