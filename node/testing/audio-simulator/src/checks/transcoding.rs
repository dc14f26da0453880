//! The symptoms that the manual admits on a transcoding mount.

use super::{RECOVERY_MS, Situation, outages::separates};
use crate::machine::links::Host;

/// A transcoder that continues on another node loses or repeats less than this.
const JOINT_MS_MAX: u64 = 1_000;
/// The longest pause before a node starts a failed transcoder again.
const RETRY_MS_MAX: u64 = 15_000;

impl Situation<'_> {
    /// How long a transcoding mount may have lacked audio just now, because no node had a working ffmpeg.
    pub(super) fn copy_outage_ms(&self) -> u64 {
        let periods = self.faults().filter_map(|it| self.period_without_ffmpeg(it));
        let current = periods
            .filter(|it| self.mount.has_transcoded_audio() && (it.start..it.end + RETRY_MS_MAX).contains(&self.now_ms));
        current.map(|it| self.now_ms - it.start).max().unwrap_or(0)
    }

    /// How far a transcoding mount may jump on `node` now: its transcoder has moved, or its input has jumped.
    pub(super) fn copy_jump_ms_max(&self, node: Host) -> u64 {
        let copy = Self { mount: &self.plan.mounts[1], ..*self };
        let Some((started_ms, transcoder)) = copy.logged("on air", 0).next() else { return 0 };
        let is_cut_off =
            self.faults().any(|it| self.now_ms < it.until_ms + RECOVERY_MS && separates(&it.kind, node, transcoder));
        let has_moved = self.faults().next().is_some() && self.now_ms < started_ms + RECOVERY_MS;
        let joint_ms = if has_moved || is_cut_off { JOINT_MS_MAX } else { 0 };
        joint_ms + self.copy_outage_ms() + self.jump_ms_max(transcoder)
    }
}
