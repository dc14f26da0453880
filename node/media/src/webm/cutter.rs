//! Groups blocks into short clusters and computes their durations.

use serde::{Deserialize, Serialize};

use super::{
    cluster::{Block, Cluster},
    setup::Setup,
};
use crate::{Cut, FrameKind};

/// Maximum duration of a cluster, unless one block is longer. It bounds a listener's wait for data, and keeps the
/// overhead of the 22-byte cluster header under 2 kbit/s.
const CUT_US_MAX: u64 = 100_000;
/// Maximum size of a cluster, which equals 100 ms at 80 Mbit/s. A single larger block may exceed it.
const CUT_BYTES_MAX: usize = 1024 * 1024;
/// The largest gap between time codes that counts as a block's duration. A larger gap is a jump in the source's clock.
const STEP_US_MAX: u64 = 10_000_000;

/// Groups blocks into clusters, each of which becomes one frame.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Cutter {
    setup: Setup,
    cluster: Option<Cluster>,
    /// The end time of the clusters emitted so far, in ticks. Durations are measured from this time. Their sum
    /// therefore follows the block timestamps, even when reordered video frames make the timestamps go backwards.
    mark: i64,
    /// One entry per track that has had a block. Bounded by the number of tracks in the setup.
    seen: Vec<TrackTiming>,
}

/// The timing of a track's latest block.
#[derive(Debug, Serialize, Deserialize)]
struct TrackTiming {
    track: u64,
    time: i64,
    /// The time since the previous block. Used as this block's duration until the next block arrives.
    step: i64,
}

impl Cutter {
    pub(crate) fn new(setup: Setup) -> Self {
        Self { setup, cluster: None, mark: i64::MIN, seen: Vec::new() }
    }

    pub(crate) fn setup(&self) -> &Setup {
        &self.setup
    }

    /// Adds a block of a known track. If the block starts a new cluster, returns the completed previous cluster.
    pub(crate) fn push(&mut self, block: Block) -> Option<Cut> {
        let video = self.setup.video_track();
        let full = self.cluster.as_ref().is_some_and(|cluster| {
            // With very coarse ticks the limit is 0, and every block starts a new cluster.
            let limit = self.setup.ticks(CUT_US_MAX);
            let relative = block.time - cluster.time;
            !cluster.can_hold(&block)
                || relative >= limit
                || relative <= -limit
                || (block.key && Some(block.track) == video)
                || cluster.len() + block.len() > CUT_BYTES_MAX
        });
        let cut = if full { self.flush(Some(block.time)) } else { None };
        self.update_timing(&block);
        match &mut self.cluster {
            Some(cluster) => cluster.push(block),
            None => self.cluster = Some(Cluster::new(block, video)),
        }
        cut
    }

    fn update_timing(&mut self, block: &Block) {
        let longest = self.setup.ticks(STEP_US_MAX);
        match self.seen.iter_mut().find(|seen| seen.track == block.track) {
            Some(seen) => {
                let step = block.time - seen.time;
                if (0..=longest).contains(&step) {
                    seen.step = step;
                }
                seen.time = block.time;
            }
            None => self.seen.push(TrackTiming { track: block.track, time: block.time, step: 0 }),
        }
    }

    /// Emits the current cluster. It lasts until `next`, the start of the following cluster, if that is known.
    pub(crate) fn flush(&mut self, next: Option<i64>) -> Option<Cut> {
        let cluster = self.cluster.take()?;
        let longest = self.setup.ticks(STEP_US_MAX);
        let near = |time: i64, other: i64| (-longest..=longest).contains(&time.saturating_sub(other));
        // At the start of the stream or after a jump, measure from the cluster's own time.
        let from = if near(self.mark, cluster.time) { self.mark } else { cluster.time };
        let ends = self.seen.iter().map(|seen| seen.time + seen.step).filter(|&end| near(end, cluster.time));
        let to = next.filter(|&next| near(next, from)).or_else(|| ends.max()).unwrap_or(from).max(from);
        self.mark = to;
        let ticks = to - from;
        let kind = if cluster.join { FrameKind::Join } else { FrameKind::Continue };
        // Report at least 1 µs, because a duration of 0 means "unknown".
        let duration_us = u32::try_from(self.setup.us(ticks)).unwrap_or(u32::MAX).max(1);
        Some(Cut { kind, duration_us, data: cluster.finish() })
    }
}
