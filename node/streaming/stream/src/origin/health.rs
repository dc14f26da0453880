//! Source health: detects silent audio and frozen streams.
//!
//! A source counts as healthy unless a fault is measured, so a failed decoder never takes a source off the air.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Catalog, MountName, SilenceRule};
use autoradio_media::{Container, Cut, FrameKind, SilenceWatch};
use autoradio_runtime::{
    backoff::Backoff,
    problems::{Problem, Problems, Scope},
};
use bytes::Bytes;
use tokio::time::Instant;

use super::silence_meter::SilenceMeter;
use crate::{Context, Metrics, logs::SoundReading};

/// The minimum time without data before a source counts as frozen. Some encoders pause almost this long between writes.
const FROZEN_MIN: Duration = Duration::from_millis(3_500);
/// The initial and the maximum delay before a failed decoder is restarted. The initial delay also limits restarts
/// when a source begins many Ogg chains in a row.
const RESTART_BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));

const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(250);

/// A problem with a source's audio.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Fault {
    Silent,
    Frozen,
    /// Silence cannot be measured, for the given reason.
    Unknown(String),
}

/// The health of one source.
pub(super) struct SourceHealth {
    metrics: Arc<Metrics>,
    problems: Problems,
    mount: MountName,
    rule: Option<SilenceRule>,
    watch: SilenceWatch,
    header: Option<Bytes>,
    /// ffmpeg decodes the formats to which the watch is blind, but only for a mount with `--silence-after`.
    meter: Option<SilenceMeter>,
    /// The latest silence measurement. It is kept when the meter that produced it is replaced.
    reading: Result<Duration, String>,
    /// If the last frames have ended a silence: the length of their sound.
    new_sound: Option<Duration>,
    next_start: Instant,
    backoff: Backoff,
    fault: Option<(Fault, Problem)>,
}

impl SourceHealth {
    pub(super) fn new(ctx: &Context, mount: MountName) -> Self {
        Self {
            metrics: ctx.metrics.clone(),
            problems: ctx.problems.clone(),
            rule: ctx.known_mount(&mount).and_then(|mount| mount.silence_rule()),
            mount,
            watch: SilenceWatch::default(),
            header: None,
            meter: None,
            reading: Ok(Duration::ZERO),
            new_sound: None,
            next_start: Instant::now(),
            backoff: Backoff::new(RESTART_BACKOFF.0, RESTART_BACKOFF.1),
            fault: None,
        }
    }

    /// The longest time between two checks of a source that sends nothing.
    pub(super) fn check_interval(&self) -> Duration {
        self.rule
            .map_or(Duration::MAX, |rule| Duration::from_millis((rule.after_ms / 10).into()).max(CHECK_INTERVAL_MIN))
    }

    /// Whether the source has been silent or frozen for longer than the mount allows.
    fn is_silent(&self) -> bool {
        matches!(self.fault, Some((Fault::Silent | Fault::Frozen, _)))
    }

    /// The state of a source that has sent nothing for `idle`.
    pub(super) fn reading(&self, idle: Duration) -> SoundReading {
        if self.is_silent() {
            SoundReading::Silent(self.reading.as_ref().map_or(idle, |silent| *silent + idle))
        } else {
            SoundReading::Audible(self.new_sound.unwrap_or_default())
        }
    }

    /// Whether other audio must replace the source because of its silence.
    pub(super) fn is_dead_air(&self) -> bool {
        self.is_silent() && self.rule.is_some_and(|rule| rule.replaces)
    }

    /// If the source must make a sound before it replaces other audio: how long it has been silent.
    pub(super) fn awaited_sound(&self) -> Option<Duration> {
        self.watch.silence().filter(|_| self.rule.is_some_and(|rule| rule.awaits_sound))
    }

    fn needs_ffmpeg(&self) -> bool {
        self.watch.is_blind() && self.rule.is_some_and(|rule| rule.is_set)
    }

    /// Measures the source's frames, whether or not the source is on air.
    pub(super) fn feed(&mut self, content_type: &str, cuts: &[Cut]) {
        let (container, after_ms) = (Container::of_mime(content_type), self.rule.map(|rule| rule.after_ms));
        self.watch.is_awaited = self.rule.is_some_and(|rule| rule.replaces || rule.awaits_sound);
        if self.rule.is_none() {
            self.watch.pause();
        }
        for cut in cuts {
            // Detection may be turned on later, and then needs the header.
            if after_ms.is_some() || cut.kind == FrameKind::Header {
                self.watch(container, cut, Duration::from_millis(after_ms.unwrap_or(0).into()));
            }
            if cut.kind == FrameKind::Header {
                // Some ffmpeg versions stop decoding at a new Ogg chain, so each chain gets a new decoder.
                (self.header, self.meter) = (Some(cut.data.clone()), None);
            }
            if self.needs_ffmpeg()
                && self.meter.is_none()
                && cut.kind == FrameKind::Join
                && self.next_start <= Instant::now()
            {
                let meter =
                    SilenceMeter::start(content_type, self.header.as_ref(), self.reading.clone().unwrap_or_default());
                self.meter = Some(meter).filter(|meter| self.header.iter().all(|header| meter.push(header)));
                self.next_start = Instant::now() + RESTART_BACKOFF.0;
            }
            if let Some(meter) = self.meter.take_if(|meter| !meter.push(&cut.data)) {
                self.fail(
                    meter.reading().err().unwrap_or_else(|| "ffmpeg decodes slower than the stream plays".into()),
                );
            }
        }
    }

    fn watch(&mut self, container: Container, cut: &Cut, limit: Duration) {
        let (was_silent, length) = (self.watch.silence().is_some(), Duration::from_micros(cut.duration_us.into()));
        self.watch.push(container, cut, limit);
        self.new_sound = match self.watch.silence() {
            Some(_) => None,
            // The sound began somewhere in this frame, which in Ogg can last for a second.
            None if was_silent => Some(length / 2),
            None => self.new_sound.map(|sound| sound + length),
        };
    }

    fn fail(&mut self, why: String) {
        (self.meter, self.reading, self.next_start) = (None, Err(why), Instant::now() + self.backoff.next_delay());
    }

    /// Updates the fault of a source that has sent nothing for `idle`. A DJ who is early for their slot may be silent.
    pub(super) fn check(&mut self, catalog: &Catalog, idle: Duration, is_early: bool) {
        self.rule = catalog.mounts.get(&self.mount).and_then(|mount| mount.silence_rule());
        self.new_sound = self.new_sound.filter(|_| matches!(self.fault, Some((Fault::Silent, _))));
        if !self.needs_ffmpeg() {
            self.meter = None;
            self.reading = Ok(self.watch.silence().unwrap_or_default());
        }
        let Some(after) = self.rule.filter(|_| !is_early).map(|rule| Duration::from_millis(rule.after_ms.into()))
        else {
            self.fault = None;
            return;
        };
        match self.meter.as_ref().map(SilenceMeter::reading) {
            Some(Err(why)) => self.fail(why),
            Some(silent) => self.reading = silent,
            None => {}
        }
        let fault = match &self.reading {
            Ok(silent) if *silent >= after => Some(Fault::Silent),
            _ if idle >= after.max(FROZEN_MIN) => Some(Fault::Frozen),
            Ok(_) => None,
            Err(why) => Some(Fault::Unknown(why.clone())),
        };
        if fault.as_ref() != self.fault.as_ref().map(|(known, _)| known) {
            self.fault = fault.map(|fault| (fault.clone(), self.raise(&fault, after)));
        }
    }

    fn raise(&self, fault: &Fault, after: Duration) -> Problem {
        let (metrics, mount) = (&self.metrics, &self.mount);
        let message = match fault {
            Fault::Silent => {
                metrics.sources_silent_total.inc();
                format!("a source of {mount} has been silent for more than {after:?}; check its encoder's audio input")
            }
            Fault::Frozen => {
                metrics.sources_frozen_total.inc();
                format!(
                    "a source of {mount} is frozen: it is connected but sends no data; check its encoder and network"
                )
            }
            Fault::Unknown(why) => format!("silence on {mount} cannot be detected: {why}"),
        };
        self.problems.raise(Scope::Mount(mount.clone()), &message)
    }
}
