//! Batches reads: a node with several sources reads all of them together, a few times a second.
//!
//! Encoders write up to 40 times a second. A source's CPU cost depends mostly on the number of reads, and the cost of
//! replication on the number of batches and packets. If all sources are read together, their frames reach another node
//! in one write.

use std::time::Duration;

use tokio::{
    io::AsyncRead,
    time::{Instant, sleep_until},
};

use crate::origin::{Body, BodyError};

/// A node with fewer sources reads each one as soon as it has data.
const SOURCES_MIN: usize = 4;
/// The read intervals, longest first. They are well below the playout clock's tolerance, and share their wake-ups with
/// the node's other timers.
const INTERVALS: [Duration; 2] = [Duration::from_millis(250), Duration::from_millis(125)];
/// A read interval takes at most one part in this many of the players' buffer.
const BUFFER_DIVISOR: u32 = 20;

/// The interval between a source's reads on a node with this many sources; `None` if its reads are not batched.
pub(super) fn read_interval(sources: usize, player_buffer: Duration) -> Option<Duration> {
    INTERVALS.into_iter().find(|interval| sources >= SOURCES_MIN && *interval <= player_buffer / BUFFER_DIVISOR)
}

/// Reads the next bytes of a source, but not before `due`.
pub(super) async fn read_at(
    due: Option<Instant>,
    body: &mut Body,
    stream: &mut (impl AsyncRead + Unpin),
) -> Result<Option<bytes::Bytes>, BodyError> {
    if let Some(due) = due {
        sleep_until(due).await;
    }
    body.next(stream).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_are_batched_on_a_busy_node_as_far_as_the_buffer_allows() {
        let interval_ms =
            |sources, buffer_ms| Some(read_interval(sources, Duration::from_millis(buffer_ms))?.as_millis());
        assert_eq!([3, 4].map(|sources| interval_ms(sources, 5_000)), [None, Some(250)]);
        assert_eq!([2_500, 1_000].map(|buffer_ms| interval_ms(500, buffer_ms)), [Some(125), None]);
    }
}
