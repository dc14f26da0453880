//! A mount's playout clock on this node (`docs/architecture/continuity.md`).

use std::time::Duration;

use autoradio_machine::Mount;
use autoradio_media::playout::{ListenerClock, PlayerBuffer, PlayoutClock, TOLERANCE_US, duration, micros};
use autoradio_placement::failover::fallback;
use serde::{Deserialize, Serialize};
use tracing_mutex::stdsync::Mutex;

use super::{AwakeClock, UNPOISONED};

/// The minimum initial burst for a new listener, in microseconds. It applies however far the mount's audio has fallen
/// behind real time.
const BURST_US_MIN: i64 = 1_000_000;
/// The minimum bit rate that is assumed when the burst size is converted from bytes to time. A lower measured rate
/// indicates silence.
const BITS_PER_S_MIN: u64 = 24_000;

#[derive(Clone, Copy, Debug, Default)]
struct State {
    clock: PlayoutClock,
    /// The listeners' clock and the size of their buffers. `None` while the mount has no listeners here.
    listeners: Option<(ListenerClock, Duration)>,
    /// The longest distance between join points since the listeners became late.
    rounding_us: i64,
    /// Whether the mount has a fallback, whose audio can fill the gap if the log falls behind the playout clock.
    has_fallback: bool,
    /// Whether the fallback starts before the players run dry.
    has_timely_fallback: bool,
}

/// How late a mount's listeners are. The next process needs this, or their delay could grow with every restart.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct ListenerDelay {
    offset_us: i64,
    rounding_us: i64,
}

pub(super) fn buffer_of((burst_us, burst_bytes): (u64, usize), bits_per_s: u64, frame_us: u32) -> PlayerBuffer {
    let bytes_us = if bits_per_s < BITS_PER_S_MIN { 0 } else { burst_bytes as u64 * 8_000_000 / bits_per_s };
    let [least, most, frame] = [burst_us, burst_us.max(bytes_us), frame_us.into()].map(Duration::from_micros);
    let buffer = PlayerBuffer { min: least, max: most, frame };
    // Raise the buffer to at least the longest tolerated stall. Otherwise a mount with a very short burst would not
    // make up the audio that such a stall delays.
    PlayerBuffer { max: most.max(buffer.stall_limit()), ..buffer }
}

/// The playout clocks of a mount's log and of its listeners.
#[derive(Debug)]
pub struct Playout {
    clock: AwakeClock,
    state: Mutex<State>,
}

impl Playout {
    pub(super) fn new(clock: AwakeClock) -> Self {
        Self { clock, state: Mutex::default() }
    }

    fn with_state<R>(&self, f: impl FnOnce(&mut State) -> R) -> R {
        f(&mut self.state.lock().expect(UNPOISONED))
    }

    /// The current time on the playout clock's time base, which includes pauses of the process.
    pub fn now(&self) -> Duration {
        self.clock.total()
    }

    /// Calls `f` with the playout clock and its current time.
    pub fn with_clock<R>(&self, f: impl FnOnce(&mut PlayoutClock, Duration) -> R) -> R {
        let now = self.now();
        self.with_state(|state| f(&mut state.clock, now))
    }

    /// The current value of [`PlayoutClock::lead_us`].
    pub fn lead_us(&self) -> Option<i64> {
        self.with_clock(|clock, now| clock.lead_us(now))
    }

    /// The current value of [`PlayoutClock::deficit`].
    pub fn deficit(&self) -> Option<Duration> {
        self.with_clock(|clock, now| clock.deficit(now))
    }

    /// Sets how far the mount's audio is currently ahead of real time, in microseconds.
    pub fn set_lead_us(&self, lead_us: i64) {
        self.with_clock(|clock, now| clock.set_lead(now, lead_us));
    }

    /// Advances the clocks by audio that was appended to the log. Players wait for its `first` frame to be complete.
    pub(super) fn advance(&self, audio_us: i64, first: Duration) {
        let now = self.now();
        self.with_state(|State { clock, listeners, .. }| {
            if let Some((listeners, buffer)) = listeners.as_mut().filter(|_| audio_us > 0) {
                listeners.advance(*clock, now, audio_us, *buffer + first);
            }
            clock.advance(now, audio_us);
        });
    }

    /// Calls `f` with the listeners' clock, the log's clock and the time.
    pub(crate) fn with_listener_clock<R>(&self, f: impl FnOnce(&mut ListenerClock, PlayoutClock, Duration) -> R) -> R {
        let now = self.now();
        self.with_state(|state| match &mut state.listeners {
            Some((listeners, _)) => f(listeners, state.clock, now),
            None => f(&mut ListenerClock::default(), state.clock, now),
        })
    }

    /// Keeps the listeners' clock, or starts the `new` one. Stops it if there is no `buffer`.
    pub(super) fn track_listeners(
        &self,
        settings: Option<&Mount>,
        new: Option<ListenerClock>,
        buffer: Option<Duration>,
    ) {
        let delay = settings.filter(|mount| mount.has_stand_in()).map(fallback::delay);
        self.with_state(|state| {
            (state.has_fallback, state.has_timely_fallback) = (delay.is_some(), delay.is_some() && delay < buffer);
            state.listeners = state.listeners.map(|(listeners, _)| listeners).or(new).zip(buffer);
        });
    }

    /// Takes the current distance between join points, or `None` if the listeners are not late. Returns the longest one
    /// since they became late, so that a source with more key frames does not make them skip a delay that they may keep.
    pub(super) fn record_rounding(&self, interval_us: Option<i64>) -> i64 {
        self.with_state(|state| {
            state.rounding_us = interval_us.map_or(0, |interval_us| interval_us.max(state.rounding_us));
            state.rounding_us
        })
    }

    /// Stops making up for the audio that earlier listeners lack. That would delay a new listener, whose buffer is full.
    pub(super) fn note_new_listener(&self) {
        self.with_listener_clock(|listeners, log, now| {
            if listeners.offset_us(log, now) < -TOLERANCE_US {
                *listeners = ListenerClock::with_offset(log, now, -TOLERANCE_US);
            }
        });
    }

    /// `None` if the mount has no listeners here.
    pub(super) fn listener_delay(&self) -> Option<ListenerDelay> {
        let now = self.now();
        self.with_state(|state| {
            let offset_us = state.listeners?.0.offset_us(state.clock, now);
            Some(ListenerDelay { offset_us, rounding_us: state.rounding_us })
        })
    }

    /// Continues the listeners' clock of the previous process. Call this after the log's lead is set.
    pub(super) fn restore_listeners(&self, ListenerDelay { offset_us, rounding_us }: ListenerDelay, buffer: Duration) {
        let now = self.now();
        self.with_state(|state| {
            state.listeners = Some((ListenerClock::with_offset(state.clock, now, offset_us), buffer));
            state.rounding_us = rounding_us;
        });
    }

    pub(super) fn tracks_listeners(&self) -> bool {
        self.with_state(|state| state.listeners.is_some())
    }

    pub(super) fn has_timely_fallback(&self) -> bool {
        self.with_state(|state| state.has_timely_fallback)
    }

    /// Adjusts a new listener's burst (microseconds and bytes) by how far the stream is ahead of or behind real time.
    /// The new player then buffers as much audio as the players that are already connected.
    pub(super) fn corrected_burst(&self, (burst_us, bytes): (u64, usize), frame_us: u32) -> (u64, usize) {
        // Round the lead, so that listeners who join together share one burst.
        let lead_us = self.lead_us().unwrap_or(0) / TOLERANCE_US * TOLERANCE_US;
        let is_usual = lead_us.abs() <= TOLERANCE_US + i64::from(frame_us);
        let burst = micros(Duration::from_micros(burst_us));
        if is_usual || burst <= BURST_US_MIN || (lead_us < 0 && !self.with_state(|state| state.has_fallback)) {
            return (burst_us, bytes);
        }
        let corrected = duration(burst.saturating_add(lead_us).max(BURST_US_MIN));
        (u64::try_from(corrected.as_micros()).unwrap_or(burst_us), if lead_us < 0 { 0 } else { bytes })
    }
}
