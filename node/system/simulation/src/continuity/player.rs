//! A listener's player, which starts with the burst and plays one second of audio per second.

use super::{BURST, FRAME_MS, TICK_MS, at, ledger::Audio, node::Node, plan::FAULTS_FROM_MS};

/// A listener joins only while the node has received a frame within this time.
const LIVE_MS: u64 = 300;

pub(super) struct Player {
    pub(super) buffer_ms: u64,
    /// How long it has had nothing to play, in all.
    pub(super) dry_ms: u64,
    pub(super) last: Option<Audio>,
    /// When it last received anything but the studio. A player that connects during the faults may have missed that.
    pub(super) covered_ms: Option<u64>,
}

impl Player {
    /// Connects once the node's log holds the burst, which is corrected by the lead.
    pub(super) fn join(node: &Node, now: u64) -> Option<Self> {
        node.accepted.filter(|(_, accepted_ms)| now < accepted_ms + LIVE_MS)?;
        let buffer_ms = (BURST.as_millis() as u64).checked_add_signed(node.clock.lead_us(at(now))? / 1_000)?;
        node.log.frames().nth((buffer_ms.max(BURST.as_millis() as u64) / FRAME_MS) as usize)?;
        Some(Self { buffer_ms, dry_ms: 0, last: None, covered_ms: (now > FAULTS_FROM_MS).then_some(now) })
    }

    /// Receives frames, and plays for one tick. Returns whether it had audio for that.
    pub(super) fn tick(&mut self, frames: usize) -> bool {
        let buffer_ms = self.buffer_ms + frames as u64 * FRAME_MS;
        self.buffer_ms = buffer_ms.saturating_sub(TICK_MS);
        self.dry_ms += TICK_MS.saturating_sub(buffer_ms);
        buffer_ms >= TICK_MS
    }
}
