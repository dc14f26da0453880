//! Rechecks the permissions of long-lived calls when users, roles or passwords change.
//! A caller that was deleted or logged out receives no further data.

use std::{
    pin::Pin,
    task::{Context, Poll},
};

use autoradio_cluster::{
    caller::Requester,
    raft::{RaftHandle, TokenGuard},
};
use autoradio_machine::{CallerIdentity, Machine, Refusal};
use tokio::sync::watch;
use tokio_stream::Stream;
use tonic::Status;

use super::watch_hub::AuthState;

/// The caller of a long-lived call, and a subscription to changes of users and roles.
pub(super) struct OpenCall {
    raft: RaftHandle,
    requester: Requester,
    auth: watch::Receiver<AuthState>,
    /// Keeps the caller's token from expiring while the call is open.
    _token_guard: Option<TokenGuard>,
}

impl OpenCall {
    pub(super) fn new(raft: &RaftHandle, requester: Requester, auth: watch::Receiver<AuthState>) -> Self {
        Self { _token_guard: raft.hold_token(&requester), raft: raft.clone(), requester, auth }
    }

    pub(super) fn requester(&self) -> &Requester {
        &self.requester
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
            // Wait for ever: the sender is dropped only when the node stops, which also ends this call.
            std::future::pending::<()>().await;
        }
    }

    /// Runs `read` on the local state with the caller's identity, which is resolved from the same state.
    pub(super) fn read<R>(
        &self,
        read: impl FnOnce(&Machine, &CallerIdentity) -> Result<R, Refusal>,
    ) -> Result<R, Refusal> {
        self.raft.read(|machine| read(machine, &machine.identify(&self.requester.credentials)?))
    }

    /// Waits until `check` rejects the caller, and returns the rejection.
    pub(super) async fn revoked(mut self, check: impl Fn(&Machine, &CallerIdentity) -> Result<(), Refusal>) -> Refusal {
        loop {
            // Check before the first wait too, because permissions may have changed since the call was admitted.
            if let Err(refusal) = self.read(&check) {
                return refusal;
            }
            self.changed().await;
        }
    }
}

/// A response stream that ends with an error when the caller's permission is revoked.
pub(super) struct RevocableStream<S> {
    responses: S,
    revoked: Option<Pin<Box<dyn Future<Output = Status> + Send>>>,
}

impl<S> RevocableStream<S> {
    pub(super) fn new(responses: S, revoked: impl Future<Output = Status> + Send + 'static) -> Self {
        Self { responses, revoked: Some(Box::pin(revoked)) }
    }
}

impl<T, S: Stream<Item = Result<T, Status>> + Unpin> Stream for RevocableStream<S> {
    type Item = Result<T, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let Some(revoked) = &mut self.revoked else { return Poll::Ready(None) };
        if let Poll::Ready(status) = revoked.as_mut().poll(cx) {
            self.revoked = None;
            return Poll::Ready(Some(Err(status)));
        }
        Pin::new(&mut self.responses).poll_next(cx)
    }
}
