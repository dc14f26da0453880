//! A listener's player, which starts with the burst and plays one second of audio per second.

use super::{BURST, FRAME_MS, TICK_MS, at, ledger::Audio, node::Node, plan::FAULTS_FROM_MS};

/// A listener joins only while the node has received a frame within this time.
const LIVE_MS: u64 = 300;

pub(super) struct Player {
    pub(super) buffer_ms: u64,
    /// The total time for which the player has had nothing to play.
    pub(super) dry_ms: u64,
    pub(super) last: Option<Audio>,
    /// When the player last received audio that was not from the main source (the studio). If the player connects after
    /// the faults have begun, the initial value is the connection time, because such audio may have played just before.
    pub(super) covered_ms: Option<u64>,
}

impl Player {
    /// Connects a player, or returns `None` if the node's log does not hold a full burst yet. The burst is adjusted by
    /// how far the log is ahead of real time.
    pub(super) fn join(node: &Node, now: u64) -> Option<Self> {
        node.accepted.filter(|(_, accepted_ms)| now < accepted_ms + LIVE_MS)?;
        let buffer_ms = (BURST.as_millis() as u64).checked_add_signed(node.clock.lead_us(at(now))? / 1_000)?;
        node.log.frames().nth((buffer_ms.max(BURST.as_millis() as u64) / FRAME_MS) as usize)?;
        Some(Self { buffer_ms, dry_ms: 0, last: None, covered_ms: (now > FAULTS_FROM_MS).then_some(now) })
    }

    /// Receives frames, and plays for one tick. Returns whether the player had enough audio for the tick.
    pub(super) fn tick(&mut self, frames: usize) -> bool {
        let buffer_ms = self.buffer_ms + frames as u64 * FRAME_MS;
        self.buffer_ms = buffer_ms.saturating_sub(TICK_MS);
        self.dry_ms += TICK_MS.saturating_sub(buffer_ms);
        buffer_ms >= TICK_MS
    }
}
