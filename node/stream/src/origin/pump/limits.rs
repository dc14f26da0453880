//! How long a source may send nothing, or nothing that can be played.

use std::time::Duration;

use autoradio_machine::{Mount, RELAY_PRIORITY, TRANSCODER_PRIORITY};
use autoradio_media::{Parser, Unplayable};

use super::Pump;

/// An encoder whose line is dead is noticed by TCP, and one that hangs gives way to the next source or the fallback; this only ends
/// one that hangs unnoticed. Lossless silence fills a page in 27 s at 44.1 kHz, and in twice that at half the rate.
const SOURCE_TIMEOUT: Duration = Duration::from_secs(120);
/// For one that has not begun to send, and for another station, which can be asked again.
const SHORT_TIMEOUT: Duration = Duration::from_secs(10);
/// A transcoder of this node is silent while its source is, and is ended by the node after that.
const TRANSCODER_TIMEOUT: Duration = Duration::from_secs(90);
/// How long bytes may come in which there is no frame: at the start, and later, when it may be a file's damage or its cover.
const JUNK_AT_START_MAX: Duration = Duration::from_secs(4);
const JUNK_MAX: Duration = Duration::from_secs(10);

/// How long a mount's source may send nothing.
pub fn source_timeout(mount: &Mount) -> Duration {
    mount.source_timeout_ms.map_or(SOURCE_TIMEOUT, |ms| Duration::from_millis(ms.into()))
}

/// Bytes that were passed over since the last frame.
#[derive(Debug, Default)]
pub(super) struct Junk {
    /// All that were ever passed over, when that was looked at last.
    skipped_bytes: u64,
    since: Option<Duration>,
}

impl Junk {
    /// None, after so many bytes that do not count.
    pub(super) fn after(skipped_bytes: u64) -> Self {
        Self { skipped_bytes, since: None }
    }

    /// For how long it has come, if more has.
    fn grown_for(&mut self, skipped_bytes: u64, now: Duration) -> Option<Duration> {
        let has_grown = std::mem::replace(&mut self.skipped_bytes, skipped_bytes) < skipped_bytes;
        has_grown.then(|| now.saturating_sub(*self.since.get_or_insert(now)))
    }
}

impl Pump {
    /// How long it may send nothing.
    pub(super) fn silence_max(&self) -> Duration {
        // Not the view: it may lack a mount that was made a moment ago, and nothing would ask again.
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

    /// Why its listeners hear nothing though it sends, if that is so.
    pub(super) fn unplayable(&mut self) -> Option<Unplayable> {
        let (sure, limit) = match &self.parser {
            None => (self.detector.unplayable(), JUNK_AT_START_MAX),
            Some(parser) if parser.is_in_tag() => {
                self.junk = Junk::after(parser.skipped_bytes());
                return None;
            }
            Some(_) => (None, JUNK_MAX),
        };
        let (skipped_bytes, now) = (self.skipped_bytes(), self.now());
        sure.or_else(|| (self.junk.grown_for(skipped_bytes, now)? >= limit).then_some(Unplayable::NoFrames))
    }
}
