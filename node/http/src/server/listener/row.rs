//! A listener to which nothing unusual befalls: no task, no timer, no buffer.

use std::{io::IoSlice, net::TcpStream};

use autoradio_stream::logs::{Attendance, Chunk};
use bytes::Buf;
use socket2::SockRef;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::{Listener, task};
use crate::server::{connection::Front, socket::Socket, transport::Transport};

/// Pieces of one write: the largest chunk with a title each 16,000 bytes has eleven.
const PIECES_MAX: usize = 12;

/// A listener that has been written all that it has begun.
pub(crate) struct Row {
    pub(crate) socket: TcpStream,
    pub(crate) listener: Box<Listener>,
    /// In the place of that of the task that it had.
    pub(crate) request: TaskTrackerToken,
}

impl Row {
    /// Sends the chunk `number`, by one call of the system. False where that was not all: the socket is full or broken, or the
    /// player cannot follow.
    pub(crate) fn send(&mut self, number: u64, chunk: &Chunk) -> bool {
        let progress = &mut self.listener.progress;
        if progress.number >= number {
            // It came in its burst.
            return true;
        }
        if progress.number + 1 != number || !progress.can_follow(chunk) {
            return false;
        }
        progress.go_on(chunk);
        let mut pieces = [IoSlice::new(&[]); PIECES_MAX];
        let count = progress.chunks_vectored(&mut pieces);
        // A broken socket fails again for the task, which says so.
        let Ok(sent) = SockRef::from(&self.socket).send_vectored_with_flags(&pieces[..count], libc::MSG_NOSIGNAL)
        else {
            return false;
        };
        progress.advance(sent);
        !progress.has_remaining()
    }

    /// Whether an operator wants something of it.
    pub(crate) fn has_order(&self) -> bool {
        self.listener.attendance.as_ref().is_some_and(Attendance::has_order)
    }

    /// Gives it a task, which finds out by itself what the matter is.
    pub(crate) fn into_task(self, front: &Front) {
        let (Self { socket, listener, request }, own) = (self, front.clone());
        let served = async move {
            let _request = request;
            let stream = Transport::Plain(Socket::new(socket));
            task::serve(own, stream, listener, false).await
        };
        let stop = front.context().stop.clone();
        front.context().tasks.spawn(async move {
            if let Some(Err(error)) = stop.run_until_cancelled(served).await {
                tracing::debug!(%error, "connection ended");
            }
        });
    }
}
