//! Rechecks the permissions of long-lived calls when users, roles or passwords change.
//! A caller that was deleted or logged out receives no further data.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use autoradio_cluster::{
    caller::Asker,
    raft::{HeldToken, RaftHandle},
};
use autoradio_machine::{Machine, Refusal, Who};
use tokio::sync::watch;
use tokio_stream::Stream;
use tonic::Status;

use super::watch_hub::AuthState;

/// The caller of a long-lived call, and a subscription to changes of users and roles.
pub(super) struct OpenCall {
    raft: RaftHandle,
    asker: Asker,
    auth: watch::Receiver<AuthState>,
    /// Keeps the caller's token from expiring while the call is open.
    _held: Option<HeldToken>,
}

impl OpenCall {
    pub(super) fn new(raft: &RaftHandle, asker: Asker, auth: watch::Receiver<AuthState>) -> Self {
        Self { _held: raft.hold_token(&asker), raft: raft.clone(), asker, auth }
    }

    pub(super) fn asker(&self) -> &Asker {
        &self.asker
    }

    /// Whether users or roles changed since the last call to this method or to [`OpenCall::changed`].
    pub(super) fn has_changed(&mut self) -> bool {
        let has_changed = self.auth.has_changed().unwrap_or(false);
        self.auth.mark_unchanged();
        has_changed
    }

    /// Waits until users or roles change.
    pub(super) async fn changed(&mut self) {
        if self.auth.changed().await.is_err() {
            // The sender is dropped only when the node stops, which also ends this call.
            std::future::pending::<()>().await;
        }
    }

    /// Runs `read` on the local state with the caller's identity, which is resolved from the same state.
    pub(super) fn read<R>(&self, read: impl FnOnce(&Machine, &Who) -> Result<R, Refusal>) -> Result<R, Refusal> {
        self.raft.read(|machine| read(machine, &machine.identify(&self.asker.credentials)?))
    }

    /// Waits until `check` rejects the caller, and returns the rejection.
    pub(super) async fn lost(mut self, may: impl Fn(&Machine, &Who) -> Result<(), Refusal>) -> Refusal {
        loop {
            // Check before the first wait too, because permissions may have changed since the call was admitted.
            if let Err(refusal) = self.read(&may) {
                return refusal;
            }
            self.changed().await;
        }
    }
}

/// A response stream that ends with an error when the caller's permission is revoked.
pub(super) struct While<S> {
    answers: S,
    lost: Option<Pin<Box<dyn Future<Output = Status> + Send>>>,
}

impl<S> While<S> {
    pub(super) fn new(answers: S, lost: impl Future<Output = Status> + Send + 'static) -> Self {
        Self { answers, lost: Some(Box::pin(lost)) }
    }
}

impl<T, S: Stream<Item = Result<T, Status>> + Unpin> Stream for While<S> {
    type Item = Result<T, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some(lost) = &mut self.lost else { return Poll::Ready(None) };
        if let Poll::Ready(why) = lost.as_mut().poll(cx) {
            self.lost = None;
            return Poll::Ready(Some(Err(why)));
        }
        Pin::new(&mut self.answers).poll_next(cx)
    }
}

//~ asker>requester _held>_token_guard While>RevocableStream answers>responses lost>revoked may>check why>status
