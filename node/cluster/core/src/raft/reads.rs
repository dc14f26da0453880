//! Batches a node's linearizable reads. One read index request is in flight at a time, and all readers that arrive
//! meanwhile share the next one.
//! A follower thus sends one request for hundreds of readers, and one round of the leader's heartbeats serves all
//! nodes.

use std::{panic::AssertUnwindSafe, sync::Arc, time::Duration};

use autoradio_store::ConsensusError;
use futures_util::FutureExt;
use tokio::sync::{mpsc, oneshot};

use super::{RaftError, RaftHandle};

/// Capacity of the queue of readers. It exceeds a node's connection limit; further readers wait for a slot.
const WAITERS_MAX: usize = 65_536;

fn panicked() -> RaftError {
    ConsensusError::Stopped("a read panicked, which is a bug".into()).into()
}

type RoundResult = Result<(), Arc<RaftError>>;

/// Queues readers for the next round. The background task ends when the last `RaftHandle` is dropped.
pub(super) struct ReadBatcher {
    waiters: mpsc::Sender<oneshot::Sender<RoundResult>>,
}

impl ReadBatcher {
    /// Starts the background task. `handle` returns `None` once the `RaftHandle` has been dropped.
    pub(super) fn start(handle: impl Fn() -> Option<RaftHandle> + Send + 'static) -> Self {
        let (waiters, mut receiver) = mpsc::channel::<oneshot::Sender<RoundResult>>(WAITERS_MAX);
        tokio::spawn(async move {
            while let Some(first) = receiver.recv().await {
                // Let other ready readers queue up first. Otherwise the first reader of a burst gets a round to itself,
                // and the rest wait for it.
                tokio::task::yield_now().await;
                let mut waiting = vec![first];
                while let Ok(next) = receiver.try_recv() {
                    waiting.push(next);
                }
                let Some(raft) = handle() else { return };
                // Catch panics, so that a panic fails only the readers of this round and not all later reads.
                let outcome = AssertUnwindSafe(raft.read_round()).catch_unwind().await;
                let result = outcome.unwrap_or_else(|_| Err(panicked())).map_err(Arc::new);
                for waiter in waiting {
                    // Ignore a failed send, because the reader may have stopped waiting.
                    drop(waiter.send(result.clone()));
                }
            }
        });
        Self { waiters }
    }

    /// Waits until a read of the local state is linearizable.
    pub(super) async fn barrier(&self, limit: Duration) -> Result<(), RaftError> {
        let (sender, receiver) = oneshot::channel();
        let stopped = || RaftError::from(ConsensusError::Stopped("reads are no longer served".into()));
        let wait = async {
            self.waiters.send(sender).await.map_err(|_| stopped())?;
            receiver.await.map_err(|_| stopped())?.map_err(|shared| shared.copy())
        };
        tokio::time::timeout(limit, wait).await.map_err(|_| RaftError::NoLeader)?
    }
}
