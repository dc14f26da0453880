//! Batches reads: a node with many sources reads all of them together, a few times a second.
//!
//! Encoders write up to 40 times a second. A source's CPU cost depends mostly on the number of reads, and the cost of
//! replication on the number of batches and packets. If all sources are read together, their frames reach another node
//! in one write.

use std::{sync::LazyLock, time::Duration};

use tokio::{
    io::AsyncRead,
    time::{Instant, sleep_until},
};

use crate::origin::{Body, BodyError};

/// The read interval by number of sources, as (minimum number of sources, interval). The longest interval is well below
/// the playout clock's tolerance.
const INTERVALS: [(usize, Duration); 2] = [(64, Duration::from_millis(250)), (16, Duration::from_millis(100))];

/// The time of the next batched read on a node with this many sources; `None` if reads are not batched.
pub(super) fn next_read(sources: usize, now: Instant) -> Option<Instant> {
    static BASE: LazyLock<Instant> = LazyLock::new(Instant::now);
    let (_, interval) = INTERVALS.into_iter().find(|(least, _)| sources >= *least)?;
    let past_ns = now.saturating_duration_since(*BASE).as_nanos() % interval.as_nanos();
    Some(now + interval - Duration::from_nanos(u64::try_from(past_ns).ok()?))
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
    fn busy_node_reads_its_sources_at_the_same_instants() {
        assert_eq!(next_read(15, Instant::now()), None);
        let first = next_read(64, Instant::now() + Duration::from_secs(1)).unwrap();
        let next = |ms| next_read(500, first + Duration::from_millis(ms)).unwrap() - first;
        assert_eq!([0, 1, 249, 250].map(|ms| next(ms).as_millis()), [250, 250, 250, 500]);
    }
}
