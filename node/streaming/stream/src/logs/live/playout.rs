//! A mount's playout clock on this node (`docs/architecture/continuity.md`).

use std::time::Duration;

use autoradio_machine::Mount;
use autoradio_media::{
    Format,
    playout::{ListenerClock, PlayerBuffer, PlayoutClock, TOLERANCE_US, duration, is_timed, micros},
};
use autoradio_placement::fallback;

use super::{Delivery, LiveMount, UNPOISONED};
use crate::logs::Burst;

/// The minimum initial burst for a new listener, in microseconds. It applies however far the mount's audio has fallen
/// behind real time.
const BURST_US_MIN: i64 = 1_000_000;
/// The minimum bit rate that is assumed when the burst size is converted from bytes to time. A lower measured rate
/// indicates silence.
const BITS_PER_S_MIN: u64 = 24_000;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Playout {
    clock: PlayoutClock,
    /// The listeners' clock and the size of their buffers. `None` while the mount has no listeners here.
    listeners: Option<(ListenerClock, Duration)>,
    /// Whether the mount has a fallback, whose audio can fill the gap if the log falls behind the playout clock.
    has_fallback: bool,
    /// Whether the fallback starts before the players run dry.
    has_timely_fallback: bool,
    /// Whether another node's log has diverged from this log. If so, the origin must start a new epoch to merge the
    /// logs.
    needs_merge: bool,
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

    /// Advances the clocks by audio that was appended to the log. Players wait for its `first` frame to be complete.
    pub(super) fn advance_clocks(&self, audio_us: i64, first: Duration) {
        let now = self.playout_time();
        self.with_playout(|Playout { clock, listeners, .. }| {
            if let Some((listeners, buffer)) = listeners.as_mut().filter(|_| audio_us > 0) {
                listeners.advance(*clock, now, audio_us, *buffer + first);
            }
            clock.advance(now, audio_us);
        });
    }

    /// Calls `f` with the listeners' clock, the log's clock and the time.
    pub(crate) fn with_listener_clock<R>(&self, f: impl FnOnce(&mut ListenerClock, PlayoutClock, Duration) -> R) -> R {
        let now = self.playout_time();
        self.with_playout(|playout| match &mut playout.listeners {
            Some((listeners, _)) => f(listeners, playout.clock, now),
            None => f(&mut ListenerClock::default(), playout.clock, now),
        })
    }

    /// Applies the mount's settings, and starts or stops the listeners' clock.
    pub(crate) fn track_listeners(&self, settings: Option<&Mount>) {
        let buffer = (self.listeners() > 0).then(|| self.player_buffer(settings).max);
        // The first listeners join only when the log has caught up, and miss nothing before that.
        let new = (self.live() && !self.catching_up()).then(ListenerClock::default);
        let delay = settings.filter(|mount| !mount.fallback.is_empty()).map(fallback::delay);
        self.with_playout(|playout| {
            (playout.has_fallback, playout.has_timely_fallback) = (delay.is_some(), delay.is_some() && delay < buffer);
            playout.listeners = playout.listeners.map(|(listeners, _)| listeners).or(new).zip(buffer);
        });
    }

    /// Makes listeners skip the audio for the time in which they were dry. The log keeps it for HLS and recordings.
    /// Returns false while they must get nothing, because too little of that audio has arrived.
    pub(crate) fn skip_surplus(&self) -> bool {
        let Some(surplus) = self.with_listener_clock(|listeners, log, now| listeners.surplus(log, now)) else {
            return true;
        };
        let has_fallback = self.with_playout(|playout| playout.has_timely_fallback);
        // `radioctl send` is lossless even if its listeners have to wait, unless a fallback is to keep them from waiting.
        let may_skip = self.with_log(|log| {
            (has_fallback || log.sender_progress().is_none())
                && Format::of(log).is_some_and(|it| is_timed(&it.describe()))
        });
        let feeds = [Delivery::AsSent, Delivery::OneChain].into_iter().filter(|it| self.feed(*it).listeners() > 0);
        let skip = |delivery| self.with_chunks(delivery, |chunks, log| chunks.skip_ahead(log, surplus));
        let skipped = if may_skip { feeds.filter_map(skip).max() } else { Some(surplus) };
        self.with_listener_clock(|listeners, _, _| listeners.skip(skipped.unwrap_or_default()));
        skipped.is_some() || !self.live()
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
