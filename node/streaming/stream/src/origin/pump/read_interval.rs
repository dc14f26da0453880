//! Batches reads: a node reads all its sources together, a few times a second.
//!
//! Encoders write up to 40 times a second. A source's CPU cost depends mostly on the number of reads, and the cost of
//! replication on the number of batches and packets. If all sources are read together, their frames reach another node
//! in one write.

use std::time::Duration;

use autoradio_runtime::quiet_socket::QuietSocket;
pub use autoradio_runtime::quiet_socket::SocketOf;
use tokio::{
    io::AsyncRead,
    time::{Instant, sleep_until, timeout_at},
};

use crate::origin::{Body, BodyError};

/// The longest time for which a source's data waits unread.
pub(in crate::origin) const READ_INTERVAL_MAX: Duration = Duration::from_millis(250);
/// The read intervals, longest first. They are well below the playout clock's tolerance, and share their wake-ups with
/// the node's other timers.
const INTERVALS: [Duration; 2] = [READ_INTERVAL_MAX, Duration::from_millis(125)];
/// A read interval takes at most one part in this many of the players' buffer.
const BUFFER_DIVISOR: u32 = 20;

/// The interval between a source's reads; `None` if its reads are not batched.
pub(super) fn read_interval(player_buffer: Duration) -> Option<Duration> {
    INTERVALS.into_iter().find(|interval| *interval <= player_buffer / BUFFER_DIVISOR)
}

/// Reads the next bytes of a source at `due`. A socket that closes is read at once, so that the mount is free for the
/// next encoder.
pub(super) async fn read_at<S: AsyncRead + Unpin>(
    due: Option<Instant>,
    body: &mut Body,
    stream: &mut S,
    socket_of: SocketOf<S>,
) -> Result<Option<bytes::Bytes>, BodyError> {
    if let Some(due) = due.filter(|due| *due > Instant::now()) {
        match QuietSocket::new(stream, socket_of) {
            Some(mut quiet) => {
                if let Ok(read) = timeout_at(due, body.next(quiet.stream())).await {
                    return read;
                }
            }
            None => sleep_until(due).await,
        }
    }
    body.next(stream).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_are_batched_as_far_as_the_buffer_allows() {
        let interval_ms = |buffer_ms| Some(read_interval(Duration::from_millis(buffer_ms))?.as_millis());
        assert_eq!([5_000, 2_500, 1_000].map(interval_ms), [Some(250), Some(125), None]);
    }
}
