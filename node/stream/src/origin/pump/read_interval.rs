//! A node with many sources reads them all at the same moments, a few times a second.
//!
//! The cost of a source is mostly per read, and that of a copy per batch and packet. Encoders write up to 40 times a second. Read
//! together, their frames reach another node in one write.

use std::{sync::LazyLock, time::Duration};

use futures_util::FutureExt;
use tokio::{
    io::AsyncRead,
    time::{Instant, sleep_until},
};

use super::{Body, Ended, Pump};
use crate::origin::error::BodyError;

/// From this many sources on a node, the interval between reads. The longest stays well below the playout clock's tolerance.
const INTERVALS: [(usize, Duration); 2] = [(64, Duration::from_millis(250)), (16, Duration::from_millis(100))];
/// Reads in a row before the source's task attends to anything else. Over TLS each read returns one record.
const READS_MAX: usize = 32;

/// The next moment at which a node with so many sources reads them; `None` if it reads at once.
fn next_read(sources: usize, now: Instant) -> Option<Instant> {
    static BASE: LazyLock<Instant> = LazyLock::new(Instant::now);
    let (_, interval) = INTERVALS.into_iter().find(|(least, _)| sources >= *least)?;
    let past_ns = now.saturating_duration_since(*BASE).as_nanos() % interval.as_nanos();
    Some(now + interval - Duration::from_nanos(u64::try_from(past_ns).ok()?))
}

/// The next bytes of a source, not before `due`.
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

impl Pump {
    /// Takes a read, and on a node with many sources all else that has arrived. Returns when to read next, or how the source ended.
    pub(super) async fn take_arrived(
        &mut self,
        mut read: Result<Option<bytes::Bytes>, BodyError>,
        body: &mut Body,
        stream: &mut (impl AsyncRead + Unpin),
    ) -> Result<Option<Instant>, Ended> {
        let due = next_read(self.claims.context().on_air.running_sources(), Instant::now());
        for reads in 1.. {
            match read {
                Ok(Some(data)) => self.take_read(&data).map_or(Ok(()), Err)?,
                Ok(None) => return Err(self.finish(Ended::Source).await),
                Err(error) => return Err(self.finish(Ended::Broke(error)).await),
            }
            if due.is_none() || reads == READS_MAX || !self.pause().is_zero() {
                break;
            }
            let Some(next) = body.next(stream).now_or_never() else { return Ok(due) };
            read = next;
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sources_of_a_busy_node_share_their_moments() {
        assert_eq!(next_read(15, Instant::now()), None);
        let first = next_read(64, Instant::now() + Duration::from_secs(1)).unwrap();
        let next = |ms| next_read(500, first + Duration::from_millis(ms)).unwrap() - first;
        assert_eq!([0, 1, 249, 250].map(|ms| next(ms).as_millis()), [250, 250, 250, 500]);
    }
}
