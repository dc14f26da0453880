//! Follows a transcoder's audio in the log of its input mount, so that the next transcoder continues where it stops.

use std::{sync::Arc, time::Duration};

use autoradio_media::{Cut, FrameKind, InputPoint, Position, playout::micros};

use super::Pump;
use crate::logs::LiveMount;

/// The past audio with which a transcoder starts if it continues no other one.
pub const TRANSCODER_BURST: Duration = Duration::from_secs(2);
/// The most audio that a working transcoder holds back, in microseconds.
const LATENCY_US_MAX: i64 = 500_000;
/// A transcoder that stays further behind during this much output has dropped audio, in microseconds.
const WINDOW_US: i64 = 10_000_000;

/// How much of the input's past audio a new transcoder plays, in microseconds. `unplayed_us` is the input that follows
/// the end of the transcoded log, if that is known. Audio that is older than the players' `buffer` would only add delay.
/// `deficit` is the audio that the transcoded log lacks, which is none while a fallback plays.
fn backlog_us(unplayed_us: Option<i64>, deficit: Option<Duration>, buffer: Duration) -> i64 {
    match unplayed_us {
        None => micros(deficit.map_or(TRANSCODER_BURST, |deficit| deficit.min(TRANSCODER_BURST))),
        Some(us) if us <= micros(buffer + TRANSCODER_BURST) => us,
        Some(_) => micros(buffer),
    }
}

/// Estimates how much of the input has not come out of the transcoder yet. The difference of their play times would
/// drift, because durations are rounded and a decoder drops damaged frames.
#[derive(Debug, Default)]
struct Lag {
    us: i64,
    /// The lowest lag and the output of the current window.
    lowest_us: Option<i64>,
    window_us: i64,
}

impl Lag {
    fn record(&mut self, input_us: i64, output_us: i64) {
        self.us = (self.us + input_us - output_us).max(0);
        let lowest_us = self.lowest_us.map_or(self.us, |lowest_us| lowest_us.min(self.us));
        self.lowest_us = Some(lowest_us);
        self.window_us += output_us;
        if self.window_us >= WINDOW_US {
            *self = Self { us: self.us - (lowest_us - LATENCY_US_MAX).max(0), ..Self::default() };
        }
    }
}

/// The place of a transcoder in its input.
pub(super) struct TranscoderInput {
    log: Arc<LiveMount>,
    /// The last frame of the input that `lag` includes.
    counted: Position,
    lag: Lag,
    /// The audio at the start of the output that must still be left out. `None` once the output plays.
    skip_us: Option<i64>,
}

impl Pump {
    /// The frame of `input` at which this source, a transcoder that has sent nothing yet, should start to read.
    pub(crate) fn transcoder_start(&self, input: &LiveMount) -> Option<Position> {
        let (played, buffer) = (self.transcoded_until(input), self.ctx().player_buffer(&self.live).max);
        let deficit = self.live.playout().deficit();
        input.with_log(|log| {
            let backlog_us = backlog_us(played.map(|point| log.audio_us_after_point(point)), deficit, buffer);
            Some(log.join_point(backlog_us.unsigned_abs())?.first)
        })
    }

    /// See [`crate::ingest::Publication::transcoding`].
    pub(crate) fn transcoding(mut self, input: Arc<LiveMount>, first: Option<Position>) -> Self {
        let (played, buffer) = (self.transcoded_until(&input), self.ctx().player_buffer(&self.live).max);
        let deficit = self.live.playout().deficit();
        let (counted, received_us, backlog_us) = input.with_log(|log| {
            let received_us = first.map_or(0, |first| log.audio_us_after(first.before()));
            let backlog_us = backlog_us(played.map(|point| log.audio_us_after_point(point)), deficit, buffer);
            (log.newest().unwrap_or_default(), received_us, backlog_us)
        });
        if played.is_some() && received_us >= backlog_us {
            self.output.regulator().expect_backlog();
        }
        // The audio that is left out must not count against the pace.
        self.intake.pace().allow_catch_up();
        self.output.follow(TranscoderInput {
            log: input,
            counted,
            lag: Lag { us: received_us, ..Lag::default() },
            skip_us: Some(received_us - backlog_us),
        });
        self
    }

    fn transcoded_until(&self, input: &LiveMount) -> Option<InputPoint> {
        self.live.with_log(|log| log.transcoded_until(input.name().as_str()))
    }
}

impl TranscoderInput {
    /// Counts a frame of the output. Returns false if it must be left out, because its audio has already played.
    pub(super) fn admit(&mut self, cut: &Cut) -> bool {
        let output_us = i64::from(cut.duration_us);
        let (newest, input_us) = self.log.with_log(|log| (log.newest(), log.audio_us_after(self.counted)));
        self.counted = newest.unwrap_or_default();
        self.lag.record(input_us, output_us);
        let Some(skip_us) = self.skip_us.filter(|_| cut.kind != FrameKind::Header) else { return true };
        let is_first = cut.kind == FrameKind::Join && skip_us <= output_us / 2;
        self.skip_us = (!is_first).then_some(skip_us - output_us);
        is_first
    }

    /// The point that the output has reached, without its last `queued_us`.
    pub(super) fn point(&self, queued_us: i64) -> Option<InputPoint> {
        self.log.with_log(|log| log.point_before(self.counted, self.lag.us + queued_us))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backlog_is_complete_unless_the_listeners_have_run_dry() {
        let backlog = |unplayed_us| backlog_us(unplayed_us, None, Duration::from_secs(5));
        assert_eq!([Some(0), Some(4_300_000), Some(6_000_000)].map(backlog), [0, 4_300_000, 6_000_000]);
        assert_eq!([Some(20_000_000), None].map(backlog), [5_000_000, 2_000_000]);
    }

    #[test]
    fn transcoder_that_follows_other_audio_makes_up_only_the_deficit() {
        let backlog = |deficit_ms| backlog_us(None, Some(Duration::from_millis(deficit_ms)), Duration::from_secs(5));
        assert_eq!([0, 700, 60_000].map(backlog), [0, 700_000, 2_000_000]);
    }

    /// Records seconds whose input arrives at once, and whose output follows in ten parts.
    fn play(lag: &mut Lag, seconds: usize, input_us: i64, output_us: i64) {
        for _ in 0..seconds {
            lag.record(input_us, 0);
            (0..10).for_each(|_| lag.record(0, output_us / 10));
        }
    }

    #[test]
    fn lag_keeps_the_latency_and_forgets_dropped_audio() {
        let mut lag = Lag { us: 120_000, ..Lag::default() };
        play(&mut lag, 60, 1_000_000, 1_000_000);
        assert_eq!(lag.us, 120_000);
        lag.record(4_000_000, 0);
        play(&mut lag, 5, 1_000_000, 1_000_000);
        assert_eq!(lag.us, 4_120_000, "the transcoder may only be late");
        play(&mut lag, 15, 1_000_000, 1_000_000);
        assert_eq!(lag.us, LATENCY_US_MAX);
    }

    #[test]
    fn rounded_durations_do_not_add_up_over_a_day() {
        for (input_us, output_us) in [(999_980, 1_000_000), (1_000_000, 999_980)] {
            let mut lag = Lag::default();
            play(&mut lag, 86_400, input_us, output_us);
            assert!((0..LATENCY_US_MAX + 1_000).contains(&lag.us), "{lag:?}");
        }
    }
}
