//! Replaces `tokio::sync::oneshot`.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use real_tokio::sync::oneshot;

use crate::threads::scheduling_point;

/// Creates a channel for a single value.
pub fn channel<T>() -> (Sender<T>, Receiver<T>) {
    let (sender, receiver) = oneshot::channel();
    (Sender(sender), Receiver(receiver))
}

/// Wraps `tokio::sync::oneshot::Sender`.
#[derive(Debug)]
pub struct Sender<T>(oneshot::Sender<T>);

impl<T> Sender<T> {
    /// Yields to the scheduler, then sends the value.
    ///
    /// # Errors
    /// The receiver was dropped.
    pub fn send(self, value: T) -> Result<(), T> {
        scheduling_point();
        self.0.send(value)
    }

    /// Yields to the scheduler, then checks whether the receiver was dropped.
    pub fn is_closed(&self) -> bool {
        scheduling_point();
        self.0.is_closed()
    }
}

/// Wraps `tokio::sync::oneshot::Receiver`.
#[derive(Debug)]
pub struct Receiver<T>(oneshot::Receiver<T>);

impl<T> Future for Receiver<T> {
    type Output = Result<T, oneshot::error::RecvError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(cx)
    }
}
