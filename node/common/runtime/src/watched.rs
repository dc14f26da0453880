//! Deadlock-free access to tokio `watch` channels, through the extension traits [`WatchExt`] and [`WatchReceiverExt`].
//!
//! tokio's `borrow` and `wait_for` return a guard of the channel's read lock. A thread that holds a guard and reads the
//! same channel again deadlocks if a writer arrives in between. Every later reader and writer then blocks too, which
//! can freeze a leader under ordinary writes. The methods here drop their guards before they return. Clippy forbids
//! tokio's methods everywhere else (`disallowed-methods`).
#![allow(clippy::disallowed_methods, reason = "this module wraps the disallowed methods")]

use tokio::sync::watch::{Receiver, Sender, error::RecvError};

/// Reads the current value of a watch channel, from a sender or a receiver.
pub trait WatchExt<T> {
    /// Calls `f` with the value, without cloning it. `f` must be quick and must not use any channel or lock.
    fn with_value<R>(&self, f: impl FnOnce(&T) -> R) -> R;

    /// Returns a clone of the value.
    fn value(&self) -> T
    where
        T: Clone,
    {
        self.with_value(T::clone)
    }
}

impl<T> WatchExt<T> for Receiver<T> {
    fn with_value<R>(&self, f: impl FnOnce(&T) -> R) -> R {
        f(&self.borrow())
    }
}

impl<T> WatchExt<T> for Sender<T> {
    fn with_value<R>(&self, f: impl FnOnce(&T) -> R) -> R {
        f(&self.borrow())
    }
}

/// Follows the changes of a watch channel.
pub trait WatchReceiverExt<T> {
    /// Returns a clone of the value and marks it as seen, so that `changed` waits for the next one.
    fn latest(&mut self) -> T
    where
        T: Clone;

    /// Waits until the value satisfies `predicate`, and returns a clone of it. The current value is checked first.
    ///
    /// # Errors
    /// All senders were dropped before the predicate was satisfied.
    fn until(&mut self, predicate: impl FnMut(&T) -> bool + Send) -> impl Future<Output = Result<T, RecvError>> + Send
    where
        T: Clone + Send + Sync;
}

impl<T> WatchReceiverExt<T> for Receiver<T> {
    fn latest(&mut self) -> T
    where
        T: Clone,
    {
        self.borrow_and_update().clone()
    }

    async fn until(&mut self, predicate: impl FnMut(&T) -> bool + Send) -> Result<T, RecvError>
    where
        T: Clone + Send + Sync,
    {
        self.wait_for(predicate).await.map(|found| found.clone())
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::watch;

    use super::*;

    #[tokio::test]
    async fn until_does_not_hold_the_lock() {
        let (sender, mut receiver) = watch::channel(1);
        let found = receiver.until(|n| *n == 1).await.expect("the initial value matches");
        // This send would deadlock if `found` were a guard.
        sender.send_replace(found + 1);
        assert_eq!((receiver.value(), sender.value()), (2, 2));
        assert!(receiver.has_changed().expect("the channel is open"));
        assert_eq!(receiver.latest(), 2);
        assert!(!receiver.has_changed().expect("the channel is open"));
        drop(sender);
        assert!(receiver.until(|n| *n == 3).await.is_err(), "the sender was dropped");
    }
}
