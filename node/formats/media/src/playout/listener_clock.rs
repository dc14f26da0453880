//! Tracks how much more audio a node's listeners have than the mount's playout clock shows.
//!
//! The two differ after the listeners have run dry, and after their node has switched to another version of the log (a
//! *fork*). Without a correction, each such event would leave them with lasting delay or a drained buffer.

use std::time::Duration;

use super::{PlayerBuffer, PlayoutClock, TOLERANCE_US, duration, micros};

/// The largest difference that is left as it is, in microseconds.
const OFFSET_US_MAX: i64 = 3 * TOLERANCE_US;
/// A difference fades by one part in this many, so that the drift between two machines' clocks does not add up.
const FADE_DIVISOR: i64 = 1_000;

/// The playout clock as this node's listeners experience it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ListenerClock {
    /// The listeners' own clock and when it last advanced. `None` while it equals the log's clock.
    diverged: Option<(PlayoutClock, Duration)>,
    /// The audio that was counted but not yet sent, in microseconds. It keeps no player going while the node is paused.
    unsent_us: i64,
    /// The log's clock when audio was last sent.
    sent: PlayoutClock,
    /// The lead that the unsent audio gives to listeners who have run dry, in microseconds.
    refilled_lead_us: i64,
}

impl ListenerClock {
    /// The clock of listeners with this [`Self::offset_us`], whom another process has served until now.
    #[must_use]
    pub fn with_offset(log: PlayoutClock, now: Duration, offset_us: i64) -> Self {
        let mut own = log;
        own.shift(offset_us);
        Self { diverged: (offset_us != 0).then_some((own, now)), sent: log, ..Self::default() }
    }

    /// Starts to count separately. Call this before appending frames that do not continue the log.
    pub fn diverge(&mut self, log: PlayoutClock, now: Duration) {
        self.diverged.get_or_insert((log, now));
    }

    /// Counts audio before it advances the `log`'s clock. A player that has missed more than `buffer` has paused.
    pub fn advance(&mut self, log: PlayoutClock, now: Duration, audio_us: i64, buffer: Duration) {
        // A source's initial burst does not advance the log's clock, and so makes up for no time without audio.
        let advanced_us = log.lead_us(now).zip(self.sent.lead_us(now)).map_or(0, |(new, old)| new.saturating_sub(old));
        let dry_lead_us = self.unsent_us.min(advanced_us.max(0)).saturating_sub(micros(buffer));
        self.unsent_us = self.unsent_us.saturating_add(audio_us);
        self.refilled_lead_us = dry_lead_us.saturating_add(audio_us);
        if log.lead_us(now).is_some_and(|lead_us| lead_us < dry_lead_us) {
            self.diverge(log, now);
        }
        let offset_us = self.offset_us(log, now);
        let Some((own, advanced)) = &mut self.diverged else { return };
        let fade_us = micros(now.saturating_sub(std::mem::replace(advanced, now))) / FADE_DIVISOR;
        own.shift(-offset_us.clamp(-fade_us, fade_us));
        own.raise_lead(now, dry_lead_us);
        own.advance(now, audio_us);
    }

    /// Records that all audio so far has been passed to the listeners. They have played none of it while it waited.
    pub fn note_sent(&mut self, log: PlayoutClock, now: Duration) {
        if let Some((own, _)) = self.diverged.as_mut().filter(|_| self.unsent_us > 0) {
            own.raise_lead(now, self.refilled_lead_us);
        }
        (self.unsent_us, self.sent) = (0, log);
    }

    /// How much more audio the listeners have than the `log`'s clock shows, in microseconds.
    #[must_use]
    pub fn offset_us(self, log: PlayoutClock, now: Duration) -> i64 {
        let leads = self.diverged.and_then(|(own, _)| own.lead_us(now).zip(log.lead_us(now)));
        leads.map_or(0, |(own_us, log_us)| own_us.saturating_sub(log_us))
    }

    /// The audio that the listeners must skip, or they would stay late for good.
    #[must_use]
    pub fn surplus(self, log: PlayoutClock, now: Duration) -> Option<Duration> {
        Some(self.offset_us(log, now)).filter(|offset_us| *offset_us > OFFSET_US_MAX).map(duration)
    }

    /// Records that the listeners have skipped this much audio.
    pub fn skip(&mut self, audio: Duration) {
        self.diverged.iter_mut().for_each(|(own, _)| own.shift(-micros(audio)));
        self.unsent_us = self.unsent_us.saturating_sub(micros(audio)).max(0);
        self.refilled_lead_us = self.refilled_lead_us.saturating_sub(micros(audio));
    }

    /// The listeners' lead in microseconds, which the node sends when it subscribes. A large difference is left out,
    /// because it does not apply to the listeners who have connected since.
    #[must_use]
    pub fn lead_us(self, log: PlayoutClock, now: Duration) -> Option<i64> {
        log.lead_us(now).map(|lead| lead.saturating_add(self.offset_us(log, now).clamp(-OFFSET_US_MAX, OFFSET_US_MAX)))
    }

    /// Returns how much filler audio to insert before a batch of frames that does not continue the log. `start_lead_us`
    /// is the batch's lead minus its play time.
    #[must_use]
    pub fn shortfall(
        self,
        log: PlayoutClock,
        now: Duration,
        start_lead_us: i64,
        buffer: PlayerBuffer,
    ) -> Option<Duration> {
        let lead_us = self.lead_us(log, now)?.max(-micros(buffer.max));
        Some(start_lead_us.saturating_sub(lead_us)).filter(|gap_us| *gap_us > TOLERANCE_US).map(duration)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::playout::missing_after_fork;

    const NOW: Duration = Duration::from_secs(100);
    const BUFFER: PlayerBuffer =
        PlayerBuffer { min: Duration::from_secs(5), max: Duration::from_secs(5), frame: Duration::ZERO };

    fn clock(lead_us: i64) -> PlayoutClock {
        let mut clock = PlayoutClock::default();
        clock.set_lead(NOW, lead_us);
        clock
    }

    /// A node whose lead was `lead_us` at each of two forks, while the log that it switched to had a lead of zero.
    fn at_second_fork(lead_us: i64) -> (ListenerClock, PlayoutClock) {
        let mut listeners = ListenerClock::default();
        let first = (listeners.shortfall(clock(lead_us), NOW, 0, BUFFER), missing_after_fork(25_000, 0, lead_us));
        assert_eq!(first, (None, None));
        listeners.diverge(clock(lead_us), NOW);
        listeners.diverged.iter_mut().for_each(|(own, _)| own.shift(lead_us));
        (listeners, clock(lead_us))
    }

    #[test]
    fn small_losses_are_filled_when_they_add_up() {
        let (listeners, log) = at_second_fork(-400_000);
        assert_eq!(listeners.shortfall(log, NOW, 0, BUFFER), Some(Duration::from_millis(800)));
    }

    #[test]
    fn small_gains_are_skipped_when_they_add_up() {
        let (listeners, log) = at_second_fork(400_000);
        assert_eq!(missing_after_fork(25_000, 0, listeners.lead_us(log, NOW).unwrap()), Some(Duration::ZERO));
    }

    #[test]
    fn outdated_log_is_filled_by_one_burst_at_most() {
        let (listeners, log) = (ListenerClock::default(), clock(-90_000_000));
        assert_eq!(listeners.shortfall(log, NOW, 0, BUFFER), Some(BUFFER.max));
        assert_eq!(listeners.shortfall(log, NOW, -40_000_000, BUFFER), None);
    }

    #[test]
    fn listeners_skip_the_time_for_which_they_were_dry() {
        let surplus_after = |outage_us: i64| {
            let mut listeners = ListenerClock::default();
            listeners.advance(clock(-outage_us), NOW, outage_us, BUFFER.max);
            let surplus = listeners.surplus(clock(0), NOW);
            listeners.skip(surplus.unwrap_or_default());
            (surplus, listeners.surplus(clock(0), NOW))
        };
        assert_eq!([4_000_000, 6_000_000].map(surplus_after), [(None, None); 2]);
        assert_eq!(surplus_after(12_000_000), (Some(Duration::from_secs(7)), None));
    }

    #[test]
    fn backlog_that_was_not_sent_before_a_pause_is_skipped_too() {
        let surplus_after_pause = |was_sent: bool| {
            let (mut listeners, woke) = (ListenerClock::default(), NOW + Duration::from_secs(4));
            listeners.note_sent(clock(-4_000_000), NOW);
            listeners.advance(clock(-4_000_000), NOW, 4_000_000, BUFFER.max);
            let mut log = clock(0);
            if was_sent {
                listeners.note_sent(log, NOW);
            }
            listeners.advance(log, woke, 4_000_000, BUFFER.max);
            log.advance(woke, 4_000_000);
            listeners.surplus(log, woke)
        };
        assert_eq!([true, false].map(surplus_after_pause), [None, Some(Duration::from_secs(3))]);
    }

    #[test]
    fn initial_burst_of_a_source_is_not_skipped() {
        let mut listeners = ListenerClock::default();
        listeners.note_sent(clock(0), NOW);
        (0..12).for_each(|_| listeners.advance(clock(0), NOW, 1_000_000, BUFFER.max));
        assert_eq!(listeners.surplus(clock(0), NOW), None);
    }

    #[test]
    fn drift_between_two_machines_causes_no_skip() {
        let (mut listeners, mut log) = (ListenerClock::default(), clock(0));
        listeners.diverge(log, NOW);
        for now in (1..100_000).map(|seconds| NOW + Duration::from_secs(seconds)) {
            listeners.advance(log, now, 1_000_200, BUFFER.max);
            log.set_lead(now, 0);
            listeners.note_sent(log, now);
            assert_eq!(listeners.surplus(log, now), None);
        }
    }

    #[test]
    fn time_in_which_audio_was_held_back_counts_as_dry() {
        let (mut listeners, sent) = (ListenerClock::default(), NOW + Duration::from_secs(2));
        listeners.advance(clock(-6_000_000), NOW, 6_000_000, BUFFER.max);
        assert_eq!(listeners.surplus(clock(0), sent), None);
        listeners.note_sent(clock(0), sent);
        assert_eq!(listeners.surplus(clock(0), sent), Some(Duration::from_secs(3)));
    }
}
