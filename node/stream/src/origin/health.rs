//! Source health (`--silence-after`): whether a source's sound is silent, or its stream frozen.
//!
//! In doubt a source is healthy: a decoder that fails takes nobody off the air.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Catalog, MountName};
use autoradio_media::{Cut, FrameKind};
use autoradio_runtime::backoff::Backoff;
use bytes::Bytes;
use tokio::time::Instant;

use super::silence_meter::SilenceMeter;
use crate::{Metrics, problems::Problem};

/// Some encoders send no more often: below this nothing is called frozen.
const FROZEN_MIN: Duration = Duration::from_millis(3_500);
/// Waits after a decoder failed: the first, and the longest.
const BACK_OFF: (Duration, Duration) = (Duration::from_secs(2), Duration::from_secs(60));
/// A source that begins chain after chain starts no more decoders than one in this time.
const START_EVERY: Duration = Duration::from_secs(1);

/// What is wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Fault {
    Silent,
    Frozen,
    /// Nobody listens to it, and why.
    Unknown(String),
}

/// The health of one source.
pub(super) struct Health {
    metrics: Arc<Metrics>,
    mount: MountName,
    /// The mount's `--silence-after`.
    after: Option<Duration>,
    header: Option<Bytes>,
    meter: Option<SilenceMeter>,
    /// The last meter's last word.
    reading: Result<Duration, String>,
    next_start: Instant,
    backoff: Backoff,
    fault: Option<(Fault, Problem)>,
}

impl Health {
    pub(super) fn new(metrics: Arc<Metrics>, mount: MountName) -> Self {
        let (next_start, backoff) = (Instant::now(), Backoff::new(BACK_OFF.0, BACK_OFF.1));
        let reading = Ok(Duration::ZERO);
        Self { metrics, mount, after: None, header: None, meter: None, reading, next_start, backoff, fault: None }
    }

    /// Whether the mount wants to know.
    pub(super) fn is_watched(&self) -> bool {
        self.after.is_some()
    }

    /// Whether nothing has been heard of it for longer than the mount bears.
    pub(super) fn is_dead_air(&self) -> bool {
        matches!(self.fault, Some((Fault::Silent | Fault::Frozen, _)))
    }

    /// Listens to what the source sends, on air or not.
    pub(super) fn hear(&mut self, content_type: &str, cuts: &[Cut]) {
        for cut in cuts {
            if cut.kind == FrameKind::Header {
                // Not every ffmpeg follows into another chain.
                (self.header, self.meter) = (Some(cut.data.clone()), None);
            }
            if self.is_watched()
                && self.meter.is_none()
                && cut.kind == FrameKind::Join
                && self.next_start <= Instant::now()
            {
                let meter = SilenceMeter::start(content_type, self.reading.clone().unwrap_or_default());
                self.meter = Some(meter).filter(|meter| self.header.iter().all(|header| meter.push(header)));
                self.next_start = Instant::now() + START_EVERY;
            }
            if let Some(meter) = self.meter.take_if(|meter| !meter.push(&cut.data)) {
                self.fail(meter.reading().err().unwrap_or_else(|| "ffmpeg does not keep up".into()));
            }
        }
    }

    fn fail(&mut self, why: String) {
        (self.meter, self.reading, self.next_start) = (None, Err(why), Instant::now() + self.backoff.step());
    }

    /// Judges a source that has sent nothing for `idle`.
    pub(super) fn look(&mut self, catalog: &Catalog, idle: Duration) {
        let after_ms = catalog.mounts.get(&self.mount).and_then(|mount| mount.silence_after_ms);
        self.after = after_ms.map(|ms| Duration::from_millis(ms.into()));
        let Some(after) = self.after else {
            (self.meter, self.reading, self.fault) = (None, Ok(Duration::ZERO), None);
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
        metrics.problems.raise(&match fault {
            Fault::Silent => {
                metrics.sources_silent_total.inc();
                format!(
                    "a source of {mount} has been silent for more than {after:?}; look at what goes into its encoder"
                )
            }
            Fault::Frozen => {
                metrics.sources_frozen_total.inc();
                format!("a source of {mount} is frozen: connected, and nothing comes; look at its encoder and its line")
            }
            Fault::Unknown(why) => format!("silence on {mount} would not be noticed: {why}"),
        })
    }
}
