//! A listener in its steady state, in which it needs no task, timer or buffer of its own.

use std::{io::IoSlice, net::TcpStream};

use autoradio_stream::logs::{Chunk, ListenerRegistration};
use bytes::Buf;
use socket2::SockRef;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::{Delivery, Listener, task};
use crate::server::{socket::Socket, transport::Transport};

/// The maximum number of IO slices per write. The largest chunk, with a title every 16,000 bytes, needs eleven slices.
/// After an intro, each Ogg page, WebM cluster or FLAC frame needs two or three.
const SLICES_MAX: usize = 48;

/// A listener served by a fan-out loop, which writes to many listeners. The listener is always at a chunk boundary.
pub(crate) struct Row {
    pub(crate) socket: TcpStream,
    pub(crate) listener: Box<Listener>,
    /// Makes a handover wait until this listener has left the fan-out loop.
    pub(crate) request: TaskTrackerToken,
}

impl Row {
    /// Sends chunk `number`, usually with one system call. Returns false if the listener must move to its own task,
    /// because the socket is full or broken or the player cannot decode the chunk.
    pub(crate) fn send(&mut self, number: u64, chunk: &Chunk) -> bool {
        let progress = &mut self.listener.progress;
        if progress.number >= number {
            // The burst already contained this chunk.
            return true;
        }
        if progress.number + 1 != number || !progress.can_follow(chunk) {
            return false;
        }
        progress.queue_next(chunk);
        while progress.has_remaining() {
            let mut slices = [IoSlice::new(&[]); SLICES_MAX];
            let count = progress.chunks_vectored(&mut slices);
            let offered: usize = slices[..count].iter().map(|slice| slice.len()).sum();
            // Ignore the error here. The listener moves to its own task, where the write fails again and the error is
            // logged.
            let Ok(sent) = SockRef::from(&self.socket).send_vectored_with_flags(&slices[..count], libc::MSG_NOSIGNAL)
            else {
                return false;
            };
            progress.advance(sent);
            if sent < offered {
                return false;
            }
        }
        true
    }

    /// Whether an operator's command is pending for this listener.
    pub(crate) fn has_order(&self) -> bool {
        self.listener.attendance.as_ref().is_some_and(ListenerRegistration::has_command)
    }

    /// Moves the listener from the shared fan-out loop to its own task. That task detects and handles the cause, such
    /// as a full socket buffer.
    pub(crate) fn into_task(self, delivery: &Delivery) {
        let (Self { socket, listener, request }, own) = (self, delivery.clone());
        let served = async move {
            let _request = request;
            let stream = Transport::Plain(Socket::new(socket));
            task::serve(own, stream, listener, false).await
        };
        let stop = delivery.context().stop.clone();
        delivery.context().tasks.spawn(async move {
            if let Some(Err(error)) = stop.run_until_cancelled(served).await {
                tracing::debug!(%error, "connection ended");
            }
        });
    }
}
