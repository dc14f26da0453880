//! The audio that waits at this node for one listener.

use std::{
    os::fd::{AsRawFd, BorrowedFd},
    sync::atomic::{AtomicI32, AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use autoradio_cluster::trust::now_ms;
use autoradio_runtime::tcp_info::tcp_info;

/// A slow listener's audio first fills the socket's buffer, and then waits in the mount's log. The socket is queried
/// only for a listing, so a listener who keeps up costs nothing.
#[derive(Debug, Default)]
pub struct Backlog {
    /// The socket's descriptor; 0 if the listener has none of their own. It is only queried, so one that has just been
    /// closed gives at worst one wrong figure.
    socket: AtomicI32,
    /// When the audio that is being written was live; 0 while no write is in flight.
    audio_at_ms: AtomicU64,
}

impl Backlog {
    pub fn set_socket(&self, socket: Option<BorrowedFd<'_>>) {
        self.socket.store(socket.map_or(0, |socket| socket.as_raw_fd()), Relaxed);
    }

    /// `behind` is the audio in the log after the part that is written.
    pub fn begin_write(&self, behind: Duration) {
        self.audio_at_ms.store(now_ms().saturating_sub(behind.as_millis().try_into().unwrap_or(u64::MAX)), Relaxed);
    }

    pub fn end_write(&self) {
        self.audio_at_ms.store(0, Relaxed);
    }

    pub(super) fn lag_ms(&self, bits_per_s: u64) -> u64 {
        let socket = Some(self.socket.load(Relaxed)).filter(|socket| *socket != 0);
        let unsent_bytes = socket.and_then(|socket| tcp_info(&socket)).map_or(0, |info| info.tcpi_notsent_bytes);
        let in_socket_ms = (u64::from(unsent_bytes) * 8_000).checked_div(bits_per_s).unwrap_or(0);
        let audio_at_ms = Some(self.audio_at_ms.load(Relaxed)).filter(|at_ms| *at_ms != 0);
        in_socket_ms + audio_at_ms.map_or(0, |at_ms| now_ms().saturating_sub(at_ms))
    }
}
