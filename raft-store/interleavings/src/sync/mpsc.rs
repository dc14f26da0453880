//! Replaces `tokio::sync::mpsc`.

use real_tokio::sync::mpsc;

use crate::threads::scheduling_point;

/// Creates a bounded channel.
pub fn channel<T>(capacity: usize) -> (Sender<T>, Receiver<T>) {
    let (sender, receiver) = mpsc::channel(capacity);
    (Sender(sender), Receiver(receiver))
}

/// Wraps `tokio::sync::mpsc::Sender`.
#[derive(Debug)]
pub struct Sender<T>(mpsc::Sender<T>);

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<T> Sender<T> {
    /// Yields to the scheduler, then sends a value.
    ///
    /// # Errors
    /// The receiver was dropped.
    pub async fn send(&self, value: T) -> Result<(), mpsc::error::SendError<T>> {
        scheduling_point();
        self.0.send(value).await
    }
}

/// Wraps `tokio::sync::mpsc::Receiver`.
#[derive(Debug)]
pub struct Receiver<T>(mpsc::Receiver<T>);

impl<T> Receiver<T> {
    /// Yields to the scheduler, then waits for a value.
    pub async fn recv(&mut self) -> Option<T> {
        scheduling_point();
        self.0.recv().await
    }

    /// Yields to the scheduler, then takes a value without waiting.
    ///
    /// # Errors
    /// The channel is empty or closed.
    pub fn try_recv(&mut self) -> Result<T, mpsc::error::TryRecvError> {
        scheduling_point();
        self.0.try_recv()
    }
}
