//! A mount's playout clock on this node (`docs/architecture/continuity.md`).

use std::time::Duration;

use autoradio_machine::Mount;
use autoradio_media::playout::{ForkOffset, PlayerBuffer, PlayoutClock, TOLERANCE_US, duration, micros};

use super::{Delivery, LiveMount, UNPOISONED};
use crate::logs::Burst;

/// The minimum initial burst for a new listener, in microseconds. It applies however far the mount's audio has fallen
/// behind real time.
const BURST_US_MIN: i64 = 1_000_000;
/// The tolerance for the playout deficit, that is, how far the mount's audio is behind real time. Players are assumed
/// to have run out of audio if the deficit exceeds their buffer by this margin. A source's delayed audio is assumed to
/// have arrived once the deficit is below this margin.
const DRY_MARGIN: Duration = Duration::from_millis(1_500);
/// How long listeners wait for delayed audio. After this time, they are sent the part that has arrived.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(3);
/// The minimum bit rate that is assumed when the burst size is converted from bytes to time. A lower measured rate
/// indicates silence.
const BITS_PER_S_MIN: u64 = 24_000;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Playout {
    clock: PlayoutClock,
    fork_offset: ForkOffset,
    /// Whether the mount has a fallback, whose audio can fill the gap if the log falls behind the playout clock.
    has_fallback: bool,
    /// Whether another node's log has diverged from this log. If so, the origin must start a new epoch to merge the
    /// logs.
    needs_merge: bool,
    /// When listeners with empty buffers started to wait for a backlog.
    backlog_since: Option<Duration>,
}

fn burst_of(settings: Option<&Mount>) -> Burst {
    settings
        .and_then(|mount| mount.burst_ms)
        .map_or(Burst::Default, |ms| Burst::Fixed(Duration::from_millis(ms.into())))
}

fn buffer_of((burst_us, burst_bytes): (u64, usize), bits_per_s: u64, frame_us: u32) -> PlayerBuffer {
    let bytes_us = if bits_per_s < BITS_PER_S_MIN { 0 } else { burst_bytes as u64 * 8_000_000 / bits_per_s };
    let [least, most, frame] = [burst_us, burst_us.max(bytes_us), frame_us.into()].map(Duration::from_micros);
    let buffer = PlayerBuffer { min: least, max: most, frame };
    // Raise the buffer to at least the longest tolerated stall. Otherwise a mount with a very short burst would not
    // make up the audio that such a stall delays.
    PlayerBuffer { max: most.max(buffer.stall_limit()), ..buffer }
}

impl LiveMount {
    fn with_playout<R>(&self, f: impl FnOnce(&mut Playout) -> R) -> R {
        f(&mut self.playout.lock().expect(UNPOISONED))
    }

    /// The current time on the playout clock's time base, which includes pauses of the process.
    pub fn playout_time(&self) -> Duration {
        self.clock.total()
    }

    /// Calls `f` with the playout clock and its current time.
    pub fn with_playout_clock<R>(&self, f: impl FnOnce(&mut PlayoutClock, Duration) -> R) -> R {
        let now = self.playout_time();
        self.with_playout(|playout| f(&mut playout.clock, now))
    }

    /// The current value of [`PlayoutClock::lead_us`].
    pub fn lead_us(&self) -> Option<i64> {
        self.with_playout_clock(|clock, now| clock.lead_us(now))
    }

    /// The current value of [`PlayoutClock::deficit`].
    pub fn deficit(&self) -> Option<Duration> {
        self.with_playout_clock(|clock, now| clock.deficit(now))
    }

    /// Sets how far the mount's audio is currently ahead of real time, in microseconds.
    pub fn set_lead_us(&self, lead_us: i64) {
        self.with_playout_clock(|clock, now| clock.set_lead(now, lead_us));
    }

    /// How far the audio sent to this node's listeners is ahead of real time, in microseconds. The value differs from
    /// the playout clock's lead after the log has forked.
    pub(crate) fn listeners_lead_us(&self) -> Option<i64> {
        let now = self.playout_time();
        self.with_playout(|playout| playout.fork_offset.lead_us(playout.clock, now))
    }

    /// How much audio this node's listeners are missing before a merge epoch (an epoch that depends on no earlier
    /// frame) begins. See [`ForkOffset::shortfall`].
    pub(crate) fn shortfall_before_merge(&self, start_lead_us: i64, settings: &Mount) -> Option<Duration> {
        let (buffer, now) = (self.player_buffer(Some(settings)), self.playout_time());
        self.with_playout(|playout| playout.fork_offset.shortfall(playout.clock, now, start_lead_us, buffer))
    }

    /// Updates the playout lead from `lead_us`, the lead of a batch that was just appended. `has_forked` means that the
    /// batch did not continue from the end of the log.
    pub(crate) fn follow_lead(&self, lead_us: i64, has_forked: bool) {
        let now = self.playout_time();
        self.with_playout(|Playout { clock, fork_offset, .. }| match has_forked {
            true => fork_offset.adopt(clock, now, lead_us),
            false => clock.follow(now, lead_us),
        });
    }

    /// Checks whether this node's listeners have run out of buffered audio. If so, the node sends them nothing until
    /// the delayed frames (the backlog) have arrived. The log still keeps the whole backlog for HLS.
    ///
    /// Call this before appending frames from another node. `frame` is the duration of the first of those frames.
    pub(crate) fn expect_backlog(&self, settings: Option<&Mount>, frame: Duration) {
        // The deficit is checked first, because this runs for every batch.
        let deficit = self.deficit().filter(|deficit| *deficit > DRY_MARGIN && self.listeners() > 0);
        if deficit.is_some_and(|deficit| deficit > self.player_buffer(settings).max + DRY_MARGIN + frame) {
            let now = self.playout_time();
            self.with_playout(|playout| playout.backlog_since = playout.backlog_since.or(Some(now)));
        }
    }

    /// Whether listeners have run out of audio and are waiting for delayed audio to arrive.
    pub(crate) fn awaits_backlog(&self) -> bool {
        self.with_playout(|playout| playout.backlog_since.is_some())
    }

    /// Once the backlog has arrived, makes listeners skip the part that does not fit into a player's buffer. Sending
    /// the whole backlog would delay the listeners permanently.
    pub(crate) fn skip_backlog(&self, settings: Option<&Mount>) {
        let Some(since) = self.with_playout(|playout| playout.backlog_since) else { return };
        let (buffer, deficit) = (self.player_buffer(settings), self.deficit().unwrap_or_default());
        let has_arrived = deficit <= DRY_MARGIN + buffer.frame;
        if has_arrived || self.playout_time() >= since + BACKLOG_TIMEOUT {
            // Leave room in the buffer for audio that is still to arrive. If the upstream has no more frames, the
            // source itself caused the deficit, so no room is needed.
            let to_come = if has_arrived || self.catching_up() { deficit } else { Duration::ZERO };
            let keep_us = micros(buffer.max.saturating_sub(to_come)).unsigned_abs();
            for delivery in [Delivery::AsSent, Delivery::OneChain]
                .into_iter()
                .filter(|delivery| self.feed(*delivery).listeners() > 0)
            {
                self.with_chunks(delivery, |chunks, log| chunks.skip_to_last(log, keep_us));
            }
            self.with_playout(|playout| playout.backlog_since = None);
        }
    }

    /// Records whether the mount has a fallback, which can fill in for missing audio.
    pub fn set_has_fallback(&self, has_fallback: bool) {
        self.with_playout(|playout| playout.has_fallback = has_fallback);
    }

    /// Whether the source on this node must start a new epoch to merge logs that have diverged.
    pub(crate) fn needs_merge(&self) -> bool {
        self.with_playout(|playout| playout.needs_merge)
    }

    pub(crate) fn set_needs_merge(&self, needs_merge: bool) {
        self.with_playout(|playout| playout.needs_merge = needs_merge);
    }

    /// How much audio this mount's players have buffered when the stream is neither ahead of nor behind real time.
    pub fn player_buffer(&self, settings: Option<&Mount>) -> PlayerBuffer {
        self.with_log(|log| {
            let burst = burst_of(settings).minimum(log.newest().and_then(|newest| log.container(newest.epoch)));
            buffer_of(burst, log.bitrate_bits_per_s(), log.frames().next_back().map_or(0, |frame| frame.duration_us))
        })
    }

    /// The default [`LiveMount::player_buffer`], for a mount that has no log on this node.
    pub fn default_buffer(settings: &Mount) -> PlayerBuffer {
        buffer_of(burst_of(Some(settings)).minimum(None), 0, 0)
    }

    /// Caps the amount by which the mount's audio counts as behind real time at the size of the players' buffer. Any
    /// delay beyond that has already caused an underrun, so it is not made up.
    pub fn limit_deficit(&self, settings: Option<&Mount>) {
        let most = self.player_buffer(settings).max;
        self.with_playout_clock(|clock, now| clock.limit_deficit(now, most));
    }

    /// Adjusts a new listener's burst (microseconds and bytes) by how far the stream is ahead of or behind real time.
    /// The new player then buffers as much audio as the players that are already connected.
    pub(super) fn corrected_burst(&self, (burst_us, bytes): (u64, usize), frame_us: u32) -> (u64, usize) {
        // Round the lead, so that listeners who join together share one burst.
        let lead_us = self.lead_us().unwrap_or(0) / TOLERANCE_US * TOLERANCE_US;
        let is_usual = lead_us.abs() <= TOLERANCE_US + i64::from(frame_us);
        let burst = micros(Duration::from_micros(burst_us));
        if is_usual || burst <= BURST_US_MIN || (lead_us < 0 && !self.with_playout(|playout| playout.has_fallback)) {
            return (burst_us, bytes);
        }
        let corrected = duration(burst.saturating_add(lead_us).max(BURST_US_MIN));
        (u64::try_from(corrected.as_micros()).unwrap_or(burst_us), if lead_us < 0 { 0 } else { bytes })
    }
}
