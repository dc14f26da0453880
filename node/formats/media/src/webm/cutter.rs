//! Groups blocks into short clusters and computes their durations.

use serde::{Deserialize, Serialize};

use super::{
    cluster::{Block, Cluster},
    setup::Setup,
};
use crate::{Cut, FrameKind, h264::AvcConfig};

/// Maximum duration of a cluster, unless one block is longer. It bounds a listener's wait for data, and keeps the
/// overhead of the 22-byte cluster header under 2 kbit/s.
const CUT_US_MAX: u64 = 100_000;
/// Maximum size of a cluster, which equals 100 ms at 80 Mbit/s. A single larger block may exceed it.
const CUT_BYTES_MAX: usize = 1024 * 1024;
/// The largest gap between time codes that counts as a block's duration. A larger gap is a jump in the source's clock.
const STEP_US_MAX: u64 = 10_000_000;
/// In video, a block may be this much older than its cluster, because pictures are reordered and tracks lag.
const VIDEO_LAG_US_MAX: u64 = 10_000_000;
/// A join point lasts up to this long until it has an audio packet.
const AUDIO_WAIT_US: u64 = 1_000_000;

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
    /// Whether the stream has video and has not had a key frame yet. Earlier blocks cannot be played.
    #[serde(default)]
    awaits_key_frame: bool,
    /// Whether the open cluster starts with a key frame and has no audio yet. A splice aligns the stream by that audio.
    #[serde(default)]
    awaits_audio: bool,
    /// Set for H.264. Each key frame gets its parameter sets, so that another encoder can continue the stream.
    #[serde(default)]
    avc: Option<AvcConfig>,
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
        let (awaits_key_frame, avc) = (setup.video_track().is_some(), setup.avc_config());
        Self { setup, cluster: None, mark: i64::MIN, seen: Vec::new(), awaits_key_frame, awaits_audio: false, avc }
    }

    pub(crate) fn setup(&self) -> &Setup {
        &self.setup
    }

    /// Gives an H.264 key frame its parameter sets. Returns `None` for a block that holds such sets, but no picture.
    pub(crate) fn with_parameter_sets(&mut self, block: Block) -> Option<Block> {
        let is_video = Some(block.track) == self.setup.video_track();
        let Some(avc) = self.avc.as_mut().filter(|_| is_video) else { return Some(block) };
        if block.packet().is_some_and(|packet| avc.takes_whole(packet)) {
            return None;
        }
        Some(block.key.then(|| block.rewritten(|picture| avc.complete_key_frame(picture))).flatten().unwrap_or(block))
    }

    /// Adds a block of a known track. If the block starts a new cluster, returns the completed previous cluster.
    pub(crate) fn push(&mut self, block: Block) -> Option<Cut> {
        let video = self.setup.video_track();
        let is_key_frame = block.key && Some(block.track) == video;
        self.awaits_key_frame &= !is_key_frame;
        if self.awaits_key_frame {
            return None;
        }
        let lag_max = self.setup.ticks(if video.is_some() { VIDEO_LAG_US_MAX } else { CUT_US_MAX });
        let full = self.cluster.as_ref().is_some_and(|cluster| {
            // With very coarse ticks the limit is 0, and every block starts a new cluster.
            let limit = self.setup.ticks(if self.awaits_audio { AUDIO_WAIT_US } else { CUT_US_MAX });
            let relative = block.time - cluster.time;
            !cluster.can_hold(&block)
                || relative >= limit
                || relative <= -lag_max
                || is_key_frame
                || cluster.len() + block.len() > CUT_BYTES_MAX
        });
        let (next, is_rewound) = match self.cluster.as_ref().filter(|_| video.is_some()) {
            Some(cluster) if block.time - cluster.time <= -lag_max.min(i16::MAX.into()) => (block.time, true),
            // A video cluster lasts exactly until the next one starts, so their times must increase.
            Some(cluster) => (block.time.max(cluster.time + 1), false),
            None => (block.time, false),
        };
        let cut = if full { self.flush((!is_rewound).then_some(next)) } else { None };
        if is_rewound {
            (self.mark, self.seen) = (i64::MIN, Vec::new());
        }
        let is_other_than_audio = self.setup.audio().is_some_and(|(audio, ..)| audio != block.track);
        self.awaits_audio = is_other_than_audio && (is_key_frame || (self.awaits_audio && !full));
        self.update_timing(&block);
        self.cluster.get_or_insert_with(|| Cluster::empty(next, is_key_frame || video.is_none())).push(block);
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
