//! Tells a show's own audio from whatever filled the rest of its slot.

use std::ops::Range;

use autoradio_machine::{Catalog, OriginKind, Recording};
use autoradio_recording::RecordedSource;

use super::pending::Pending;

/// The recorder and the history date the start of a source up to this far apart.
const SKEW_MS: u64 = 2_000;

/// Selects the recordings that belong to one broadcast. A recording has one source, so the cuts fall between frames.
pub(crate) struct OwnAudio {
    start_ms: u64,
    /// Whether the show has no DJs and no content, so that the mount's own encoder sends it.
    is_sent_by_encoder: bool,
    /// The periods in which the show's DJs were on air.
    dj_sessions: Vec<Range<u64>>,
}

impl OwnAudio {
    pub(crate) fn new(catalog: &Catalog, pending: &Pending, dj_sessions: Vec<Range<u64>>) -> Self {
        let Pending { mount, show, key, .. } = pending;
        let has_content = show.content.is_some() || catalog.upload(mount, show.id, key.regular_start).is_some();
        Self {
            start_ms: pending.aired_ms().start,
            is_sent_by_encoder: show.djs.is_empty() && !has_content,
            dj_sessions,
        }
    }

    pub(crate) fn includes(&self, recording: Recording, source: Option<RecordedSource>) -> bool {
        let Some(RecordedSource { priority, slot_start_ms, .. }) = source else { return !recording.is_fallback };
        if !recording.is_fallback && self.is_sent_by_encoder {
            return true;
        }
        if OriginKind::of_priority(priority) != OriginKind::Encoder {
            // A file, a playlist or a relay is the show's if it played with the show's rank, and not the previous one's.
            return slot_start_ms.is_some_and(|start_ms| start_ms >= self.start_ms);
        }
        // A DJ who was on air before the show was scheduled has no slot in their claim.
        let is_dj = self.dj_sessions.iter().any(|session| session.contains(&(recording.start_ms + SKEW_MS)));
        // An encoder that ranks below every slot only fills in.
        !recording.is_fallback && (slot_start_ms.is_some() || priority > 0 || is_dj)
    }
}
