//! Decides when a newly planned programme, the *draft*, replaces the installed one.
//!
//! Prepared audio is given up only after its replacement has been encoded (invariant 16).

use std::{collections::BTreeSet, time::Duration};

use super::{Entry, Programme};

/// A programme that is playing or follows the clock is replaced only by one with this much audio ahead.
const LEAD_MIN: Duration = Duration::from_secs(5);

/// An installed programme and its draft.
pub(crate) struct Succession<'a> {
    pub installed: &'a Programme,
    pub draft: &'a Programme,
    pub on_disk: &'a BTreeSet<u64>,
    /// The frame of the draft that plays next.
    pub position: u64,
    /// While playout is off air, the frames that a programme needs in order to start.
    pub start_frames: Option<u64>,
}

impl Succession<'_> {
    /// The programme to install now. It may equal the installed one.
    pub(crate) fn next(&self) -> Programme {
        let (installed, draft) = (self.installed, self.draft);
        let mut part = Programme { edition: installed.edition, ..draft.clone() };
        part.segments.truncate(draft.ready_segments(self.position, self.on_disk));
        if part.segments.len() == draft.segments.len() || self.is_enough(&part) {
            return part;
        } else if draft.id != installed.id {
            return installed.clone();
        }
        let now = self.position * draft.format.frame_samples();
        let has_content = installed.entries.iter().any(|it| it.placement.content.is_some() && it.end() > now);
        match draft.anchor_ms {
            // The audio of a show that is over must not play later.
            None if has_content => part,
            // The position must follow the draft's clock at once. Each new plan would otherwise move its segments.
            anchor_ms => Programme { anchor_ms, ..installed.clone() },
        }
    }

    /// Whether the installed programme has played past the point at which the draft differs from it. The change must
    /// then be planned again.
    pub(crate) fn is_missed(&self) -> bool {
        self.installed_end() > self.position
            && self.draft.first_change(self.installed).is_some_and(|frame| frame < self.position)
    }

    /// The end of the installed audio that the draft would replace.
    fn installed_end(&self) -> u64 {
        match self.installed.id == self.draft.id {
            true => self.installed.ready_until(self.position, self.on_disk),
            false => 0,
        }
    }

    fn is_enough(&self, part: &Programme) -> bool {
        let (installed, end) = (self.installed, part.end().max(self.position));
        if let Some(frames) = self.start_frames.filter(|_| part.anchor_ms.is_none()) {
            return end > part.frame_on_return(self.position, u64::MAX) + frames;
        }
        let is_known = |entry: &Entry| {
            installed.entries.iter().any(|it| (it.id, it.start) == (entry.id, entry.start) && it.length >= entry.length)
        };
        let has_new_entry = part.entries.iter().any(|it| it.start < end * part.format.frame_samples() && !is_known(it));
        let has_new_audio = part.segments.last().is_some_and(|it| installed.segments.iter().all(|old| old.id != it.id));
        // A mount without playlists continues with silence.
        let ends_in_silence = part.due_at(end).is_none();
        let is_replacement = part.id != installed.id || ((has_new_entry || ends_in_silence) && has_new_audio);
        (part.id == installed.id && end >= self.installed_end())
            || (is_replacement && end >= self.position + part.format.frames(LEAD_MIN))
    }
}
