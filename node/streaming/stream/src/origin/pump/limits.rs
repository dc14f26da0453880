//! Timeouts for a source that sends no data, or no playable data.

use std::time::Duration;

use autoradio_machine::{Mount, RELAY_PRIORITY, TRANSCODER_PRIORITY};
use autoradio_media::{Parser, UnplayableError};

use super::Pump;

/// The default idle timeout of a source. It is a last resort: TCP detects a dead connection, and a stalled encoder is
/// replaced by the next source or the fallback. The timeout is long because lossless silence takes 27 s to fill an Ogg
/// page at 44.1 kHz, and twice as long at half that sample rate.
const SOURCE_TIMEOUT: Duration = Duration::from_secs(120);
/// The idle timeout for a source that has not sent audio yet, and for a relay, which can simply reconnect.
const SHORT_TIMEOUT: Duration = Duration::from_secs(10);
/// The idle timeout for a local transcoder. A transcoder sends nothing while its input mount has no source. In that
/// case the node eventually stops the transcoder.
const TRANSCODER_TIMEOUT: Duration = Duration::from_secs(90);
/// How long a new source may send data before its first valid frame.
const JUNK_AT_START_TIMEOUT: Duration = Duration::from_secs(4);
/// How long a source may send data that contains no valid frame, once its stream has started. Such data may be a
/// damaged part of a file, or the file's cover art.
const JUNK_TIMEOUT: Duration = Duration::from_secs(10);

/// The idle timeout for the sources of this mount.
pub fn source_timeout(mount: &Mount) -> Duration {
    mount.source_timeout_ms.map_or(SOURCE_TIMEOUT, |ms| Duration::from_millis(ms.into()))
}

/// Tracks the bytes that the parser has skipped since the last valid frame.
#[derive(Debug, Default)]
pub(super) struct JunkTracker {
    /// The parser's total of skipped bytes at the last check.
    skipped_bytes: u64,
    since: Option<Duration>,
}

impl JunkTracker {
    /// Creates a tracker. `skipped_bytes` is the number of bytes that the parser has skipped so far.
    pub(super) fn after(skipped_bytes: u64) -> Self {
        Self { skipped_bytes, since: None }
    }

    /// If more bytes were skipped since the last check, returns how long the parser has been skipping.
    fn grown_for(&mut self, skipped_bytes: u64, now: Duration) -> Option<Duration> {
        let has_grown = std::mem::replace(&mut self.skipped_bytes, skipped_bytes) < skipped_bytes;
        has_grown.then(|| now.saturating_sub(*self.since.get_or_insert(now)))
    }
}

impl Pump {
    /// How long this source may send no data.
    pub(super) fn idle_timeout(&self) -> Duration {
        // Read the catalog rather than the view. The view may lack a mount that was just created, and the timeout would
        // not be computed again.
        let catalog = self.claims.context().raft.catalog();
        match (self.origin.priority, catalog.mounts.get(self.live.name())) {
            (TRANSCODER_PRIORITY, _) => TRANSCODER_TIMEOUT,
            (_, Some(mount)) if mount.source_timeout_ms.is_some() => source_timeout(mount),
            (RELAY_PRIORITY, _) if !self.codec.contains("flac") => SHORT_TIMEOUT,
            _ if self.parser.is_none() => SHORT_TIMEOUT,
            _ => SOURCE_TIMEOUT,
        }
    }

    pub(super) fn skipped_bytes(&self) -> u64 {
        self.parser.as_ref().map_or_else(|| self.detector.skipped_bytes(), Parser::skipped_bytes)
    }

    /// Returns the reason if the source sends data that cannot be played.
    pub(super) fn unplayable(&mut self) -> Option<UnplayableError> {
        if let Some(failure) = self.conversion.failure() {
            return Some(failure);
        }
        let (certain, limit) = match &self.parser {
            None => (self.detector.unplayable(), JUNK_AT_START_TIMEOUT),
            Some(parser) if parser.is_in_tag() => {
                self.junk = JunkTracker::after(parser.skipped_bytes());
                return None;
            }
            Some(_) => (None, JUNK_TIMEOUT),
        };
        let (skipped_bytes, now) = (self.skipped_bytes(), self.now());
        certain.or_else(|| (self.junk.grown_for(skipped_bytes, now)? >= limit).then_some(UnplayableError::NoFrames))
    }
}
