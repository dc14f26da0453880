//! Splits a source's bytes into frames, and limits how fast and for how long the source is read.

use std::time::Duration;

use autoradio_description::StreamDescription;
use autoradio_machine::{IdleTimeout, Mount};
use autoradio_media::{
    Cut, Detection, Detector, Overlap, Parser, PlayTime, UnplayableError,
    icy::{IcyExtractor, Part},
};
use autoradio_placement::failover::takeover::SOURCE_STALLED_MS;
use autoradio_runtime::pace::Pacer;
use autoradio_text::Title;
use bytes::Bytes;
use tokio::time::Instant;

use crate::logs::LiveMount;

/// The default idle timeout of a source. It is a last resort: TCP detects a dead connection, and a stalled encoder is
/// replaced by the next source or the fallback. The timeout is long because lossless silence takes 27 s to fill an Ogg
/// page at 44.1 kHz, and twice as long at half that sample rate.
const SOURCE_TIMEOUT: Duration = Duration::from_secs(120);
/// The idle timeout for a source that has not sent audio yet, and for a relay, which can simply reconnect.
const SHORT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a new source may send data before its first valid frame.
const JUNK_AT_START_TIMEOUT: Duration = Duration::from_secs(4);
/// How long a source may send data that contains no valid frame, once its stream has started. Such data may be a
/// damaged part of a file, or the file's cover art.
const JUNK_TIMEOUT: Duration = Duration::from_secs(10);

/// The idle timeout for the sources of this mount.
pub fn source_timeout(mount: &Mount) -> Duration {
    mount.source_timeout_ms.map_or(SOURCE_TIMEOUT, |ms| Duration::from_millis(ms.into()))
}

pub(super) struct Intake {
    /// Set if the source sends ICY titles inside its audio.
    icy: Option<IcyExtractor>,
    /// Inspects the first bytes until the format is known.
    detector: Detector,
    parser: Option<Parser>,
    /// Finds the audio at the start of a stream that the log already has, and knows when the first frames arrived.
    overlap: Option<(Overlap, Instant)>,
    skip_overlap: bool,
    /// Set from the first frame that the log already had until the first new one.
    awaits_new_audio: bool,
    /// The total of skipped bytes at the last check, and when the first byte after the last valid frame was skipped.
    junk: (u64, Option<Duration>),
    pace: Pacer,
    play_time: PlayTime,
    /// When reading resumes, if the source is ahead of real time.
    resume_at: Instant,
    /// When the source last sent data, by the clock that stops while the process is suspended.
    last_received: Duration,
    /// The same in real time.
    last_read: Instant,
}

impl Intake {
    pub(super) fn new(detector: Detector, now: Duration) -> Self {
        let (pace, resume_at) = (Pacer::new(Instant::now().into_std()), Instant::now());
        let (icy, parser, overlap, skip_overlap, junk, play_time) = Default::default();
        let (last_received, last_read) = (now, resume_at);
        Self {
            icy,
            detector,
            parser,
            overlap,
            skip_overlap,
            awaits_new_audio: false,
            junk,
            pace,
            play_time,
            resume_at,
            last_received,
            last_read,
        }
    }

    pub(super) fn save(self) -> (Detector, Option<Parser>, Option<IcyExtractor>) {
        (self.detector, self.parser, self.icy)
    }

    pub(super) fn restore(&mut self, detector: Detector, parser: Option<Parser>, icy: Option<IcyExtractor>) {
        (self.detector, self.parser, self.icy) = (detector, parser, icy);
        self.junk = (self.skipped_bytes(), None);
    }

    pub(super) fn with_metaint(self, bytes: Option<usize>) -> Self {
        Self { icy: bytes.map(IcyExtractor::new), ..self }
    }

    pub(super) fn skip_overlap(self) -> Self {
        Self { skip_overlap: true, ..self }
    }

    pub(super) fn pace(&mut self) -> &mut Pacer {
        &mut self.pace
    }

    /// `None` until the format is known.
    pub(super) fn parser(&self) -> Option<&Parser> {
        self.parser.as_ref()
    }

    pub(super) fn take_title(&mut self) -> Option<Title> {
        self.parser.as_mut()?.take_title()
    }

    /// Separates the audio from ICY metadata blocks.
    pub(super) fn split(&mut self, data: &Bytes) -> Vec<Part> {
        self.icy.as_mut().map_or_else(|| vec![Part::Audio(data.clone())], |icy| icy.push(data))
    }

    /// Returns the complete frames, or `None` while the format is unknown. Corrects a wrong `content_type`.
    pub(super) fn parse(&mut self, data: &Bytes, live: &LiveMount, content_type: &mut String) -> Option<Vec<Cut>> {
        let cuts = match &mut self.parser {
            Some(parser) => parser.push(data),
            None => self.detector.push(data).map(|detected| self.begin(detected, live, content_type))?,
        };
        if !cuts.is_empty() {
            self.junk = (self.skipped_bytes(), None);
        }
        Some(cuts)
    }

    /// Returns the last frames of a stream that has ended.
    pub(super) fn finish(&mut self, live: &LiveMount, content_type: &mut String) -> Vec<Cut> {
        let mut cuts = match &mut self.parser {
            Some(parser) => parser.finish(),
            None => {
                let detected = self.detector.finish();
                self.begin(detected, live, content_type)
            }
        };
        if let Some((mut overlap, since)) = self.overlap.take() {
            cuts = overlap.push(cuts, since.elapsed());
            cuts.extend(overlap.finish());
        }
        cuts
    }

    fn begin(&mut self, detected: Detection, live: &LiveMount, announced: &mut String) -> Vec<Cut> {
        let Detection { content_type, parser, cuts } = detected;
        if content_type != *announced {
            tracing::info!(mount = %live.name(), %announced, found = %content_type, "the source declared the wrong content type");
            *announced = content_type;
        }
        self.parser = Some(parser);
        if self.skip_overlap {
            self.overlap = Some((live.with_log(|log| Overlap::new(announced, log)), Instant::now()));
        }
        cuts
    }

    /// Trusts a sender's content type. Returns false if the format was already known.
    pub(super) fn assume_format(&mut self, content_type: &str) -> bool {
        let is_new = self.parser.is_none();
        self.parser.get_or_insert_with(|| Parser::new(content_type));
        is_new
    }

    /// Passes a frame to the parser, only to identify the codec and to check that it is audio. The log keeps the
    /// sender's frame boundaries, so that all nodes cut the stream identically.
    pub(super) fn inspect_frame(&mut self, cut: &Cut) {
        let Some(parser) = &mut self.parser else { return };
        if !parser.push(&cut.data).is_empty() {
            self.junk = (parser.skipped_bytes(), None);
        }
        let _is_sent_as_a_piece = parser.take_title();
    }

    /// Whether frames are held back as possible duplicates.
    pub(super) fn is_holding(&self) -> bool {
        self.overlap.is_some()
    }

    /// Whether audio that the log already has is being left out.
    pub(super) fn is_skipping(&self) -> bool {
        self.overlap.as_ref().is_some_and(|(overlap, _)| overlap.dropped_us() > 0)
    }

    /// Returns those of the given and the held frames that the log lacks. Once the end of the log has been located in
    /// the stream, also returns how many milliseconds were left out.
    pub(super) fn admit(&mut self, mut cuts: Vec<Cut>) -> (Vec<Cut>, Option<u64>) {
        let now = Instant::now();
        if let Some((overlap, since)) = &mut self.overlap {
            cuts = overlap.push(cuts, now.saturating_duration_since(*since));
        }
        self.awaits_new_audio |= self.is_skipping();
        self.resume_at = now + self.pace.record(now.into_std(), cuts.iter().map(|cut| self.play_time.of(cut)));
        (cuts, self.overlap.take_if(|(overlap, _)| overlap.is_over()).map(|(overlap, _)| overlap.dropped_us() / 1_000))
    }

    /// Whether these admitted frames are the first ones after audio that was left out.
    pub(super) fn resumes_with(&mut self, cuts: &[Cut]) -> bool {
        !cuts.is_empty() && std::mem::take(&mut self.awaits_new_audio)
    }

    /// Counts a sender's frames towards the pace.
    pub(super) fn record(&mut self, durations_us: Vec<u32>) {
        let now = Instant::now();
        self.resume_at = now + self.pace.record(now.into_std(), durations_us.into_iter());
    }

    /// How far the source is ahead of its pace.
    pub(super) fn ahead(&self) -> Duration {
        self.resume_at.saturating_duration_since(Instant::now())
    }

    /// Returns the time since the previous data, if the source or this process has stalled.
    pub(super) fn note_received(&mut self, now: Duration) -> Option<Duration> {
        self.last_received = now;
        let previous = std::mem::replace(&mut self.last_read, Instant::now());
        let idle = self.last_read.duration_since(previous);
        (idle >= Duration::from_millis(SOURCE_STALLED_MS)).then_some(idle)
    }

    pub(super) fn idle(&self, now: Duration) -> Duration {
        now.saturating_sub(self.last_received)
    }

    pub(super) fn idle_timeout(&self, rule: IdleTimeout, mount: Option<&Mount>, codec: &StreamDescription) -> Duration {
        match (rule, mount) {
            (IdleTimeout::Fixed, _) => SOURCE_TIMEOUT,
            (_, Some(mount)) if mount.source_timeout_ms.is_some() => source_timeout(mount),
            (IdleTimeout::Short, _) if !codec.is_quiet_when_silent() => SHORT_TIMEOUT,
            _ if self.parser.is_none() => SHORT_TIMEOUT,
            _ => SOURCE_TIMEOUT,
        }
    }

    pub(super) fn skipped_bytes(&self) -> u64 {
        self.parser.as_ref().map_or_else(|| self.detector.skipped_bytes(), Parser::skipped_bytes)
    }

    pub(super) fn unplayable(&mut self, now: Duration) -> Option<UnplayableError> {
        let skipped_bytes = self.skipped_bytes();
        let (certain, limit) = match &self.parser {
            None => (self.detector.unplayable(), JUNK_AT_START_TIMEOUT),
            Some(parser) if parser.is_in_tag() => {
                self.junk = (skipped_bytes, None);
                return None;
            }
            Some(_) => (None, JUNK_TIMEOUT),
        };
        certain.or_else(|| {
            let has_grown = std::mem::replace(&mut self.junk.0, skipped_bytes) < skipped_bytes;
            let is_too_long = has_grown && now.saturating_sub(*self.junk.1.get_or_insert(now)) >= limit;
            is_too_long.then_some(UnplayableError::NoFrames)
        })
    }
}
