//! Passes the messages of a result from the query's thread to the async runtime.

use std::{
    io, thread,
    time::{Duration, Instant},
};

use bytes::Bytes;
use prost::Message;
use tokio::sync::mpsc::{self, error::TrySendError};

/// The most messages that wait for the client.
const QUEUED_MESSAGES_MAX: usize = 8;
/// A query ends when its client reads nothing for this long. A running query keeps SQLite from recycling its log.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(super) struct Sink(mpsc::Sender<Bytes>);

impl Sink {
    pub(super) fn channel() -> (Self, mpsc::Receiver<Bytes>) {
        let (sender, receiver) = mpsc::channel(QUEUED_MESSAGES_MAX);
        (Self(sender), receiver)
    }

    /// Queues a message, blocking while the client is behind. It polls, because tokio's blocking send has no timeout.
    pub(super) fn send(&self, message: &impl Message) -> io::Result<()> {
        let deadline = Instant::now() + CLIENT_TIMEOUT;
        loop {
            match self.0.try_reserve() {
                Ok(slot) => {
                    slot.send(message.encode_to_vec().into());
                    return Ok(());
                }
                Err(TrySendError::Full(())) if Instant::now() < deadline => thread::sleep(POLL_INTERVAL),
                Err(_) => return Err(io::Error::other("the client stopped reading the result")),
            }
        }
    }
}
