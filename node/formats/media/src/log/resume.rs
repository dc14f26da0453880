//! The one rule for continuing a copy of a log that does not lead up to the next frames: audio resumes only at a join
//! point, after the headers that it needs. The sending node chooses such a point, and the receiving node checks it.

use super::{EpochKind, EpochStart, MountLog, Progress};
use crate::{
    Container, Frame, FrameKind, Position,
    ogg::page_id,
    playout::{micros, missing_after_fork},
};

/// The end of another node's copy of the log.
#[derive(Clone, Copy, Debug)]
pub struct CopyEnd {
    /// The copy's newest frame.
    pub position: Position,
    /// How far the sending log's audio and the copy's audio are ahead of real time, in microseconds.
    pub leads_us: (i64, i64),
    /// The sender's progress at `position`, if that frame came from `radioctl send`.
    pub progress: Option<Progress>,
    /// See [`MountLog::page_id`]. `None` without `progress`.
    pub page_id: Option<u64>,
}

/// The end of a log that a new origin should continue.
#[derive(Clone, Copy, Debug)]
pub struct LogEnd {
    /// The newest frame, or the default position if the log is empty.
    pub position: Position,
    /// That log's [`MountLog::sender_next`] for the new origin's sender. `None` if it is unknown.
    pub sender_next: Option<u64>,
    /// That log's [`MountLog::timeline_ms`], if it is live.
    pub timeline_ms: Option<u64>,
}

/// The starting point of the frames for a copy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resume {
    /// The copy continues with the frame after this position.
    After(Position),
    /// This log has nothing for the copy yet.
    Later,
    /// Both logs have numbered the pages of one Ogg stream differently, so the origin must begin a new one.
    NeedsChain,
}

/// How a copy can continue with a batch of frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Joint {
    /// The batch continues the copy's last frame.
    Seamless,
    /// The copy resumes at the frame with this index. The index is the batch's length if it has no join point.
    At(usize),
    /// The frames need headers that the copy has replaced since the fork.
    OtherHeaders,
}

impl MountLog {
    /// The progress of `radioctl send` at the newest frame.
    #[must_use]
    pub fn sender_progress(&self) -> Option<Progress> {
        let source = &self.newest_epoch()?.source;
        self.newest_progress().filter(|_| !source.is_fallback() && source.kind != EpochKind::Transcoder)
    }

    /// The number at which a sender would resume in this log. It is 0 if the log has none of the sender's frames.
    #[must_use]
    pub fn sender_next(&self, sender: u64) -> u64 {
        self.progress_of(sender).map_or(0, |progress| progress.next)
    }

    /// Whether this log ends before `end`, and fencing still allows it to accept that frame.
    #[must_use]
    pub fn lacks(&self, end: Position) -> bool {
        end != Position::default() && self.newest < Some(end) && self.fenced_below() <= end.epoch
    }

    /// Whether another log has frames that a new origin needs. For a sender, these are only the frames that it would
    /// resend. A fallback on the other side of a partition does not count.
    #[must_use]
    pub fn lacks_tail(&self, other: LogEnd, sender: Option<u64>) -> bool {
        self.lacks(other.position)
            && sender.zip(other.sender_next).is_none_or(|(sender, next)| next > self.sender_next(sender))
    }

    /// The serial number and sequence number of the last Ogg page with audio, up to a position. `None` in other formats.
    #[must_use]
    pub fn page_id(&self, upto: Position) -> Option<u64> {
        let page = self.last_audio(upto)?;
        let is_ogg = self.container(page.position.epoch) == Some(Container::Ogg);
        page_id(&page.data).filter(|_| is_ogg)
    }

    fn last_audio(&self, upto: Position) -> Option<Frame> {
        self.frames.range(..=upto).rfind(|frame| frame.duration_us > 0)
    }

    /// Chooses where a copy resumes. If the copy has played other audio, this log's audio for that time is left out.
    #[must_use]
    pub fn resume_point(&self, copy: CopyEnd) -> Resume {
        let CopyEnd { position: mut end, leads_us: (own_us, copy_us), progress, page_id } = copy;
        if self.contains(end) {
            return Resume::After(end);
        }
        if self.newest <= Some(end) {
            return Resume::Later;
        }
        // A sender that has moved resends the frames that only its former node had.
        if let Some(theirs) = progress {
            let is_resending = |own: Progress| own.sender == theirs.sender && own.next < theirs.next;
            let later = self.frames.iter().rev().take_while(|frame| frame.position > end);
            let mut marks = later.filter_map(|frame| self.progress_at(frame.position));
            match marks.find(|mark| (mark.sender, mark.next) == (theirs.sender, theirs.next)) {
                Some(same) if page_id.is_none_or(|theirs| self.page_id(same.position) == Some(theirs)) => {
                    return Resume::After(same.position);
                }
                // The logs had forked before, so the same Ogg pages have other numbers and times in each. That holds
                // even in a chain that both began with the same headers, so the copy needs a later chain.
                Some(same) => end = self.last_audio(same.position).map_or(end, |page| page.position.max(end)),
                None if self.sender_progress().is_some_and(is_resending) => return Resume::Later,
                None => {}
            }
        }
        let start = match missing_after_fork(self.audio_us_after(end), own_us, copy_us) {
            None if Some(end) < self.oldest() => return Resume::After(end),
            None => end,
            Some(_) if own_us < copy_us => return Resume::Later,
            Some(missing) => {
                self.join_point(micros(missing).unsigned_abs()).map_or(end, |it| it.first.before().max(end))
            }
        };
        let Some(newest) = self.newest.filter(|newest| self.container(newest.epoch) == Some(Container::Ogg)) else {
            return Resume::After(start);
        };
        // A merge epoch begins no chain if the stream has several tracks.
        let chain = self.header_for(newest).map(|header| header.position).max(self.merge_point());
        match chain.filter(|chain| *chain > end) {
            Some(_) if self.header_for(start).is_some_and(|header| header.position > end) => Resume::After(start),
            Some(chain) => Resume::After(chain.before().max(start)),
            None => Resume::NeedsChain,
        }
    }

    /// Decides where this copy continues with `frames` of the epoch `start`. `header` holds the headers that the first
    /// frame needs, and `progress` is the sender's progress at that frame.
    #[must_use]
    pub fn joint(
        &self,
        start: &EpochStart,
        frames: &[Frame],
        header: Option<&Frame>,
        progress: Option<Progress>,
    ) -> Joint {
        let Some((newest, first)) = self.newest.zip(frames.first()) else { return Joint::Seamless };
        let Position { epoch, seq } = first.position;
        if first.position.before() <= newest && epoch <= newest.epoch
            || (seq == 0 && start.predecessor() == Some(newest))
        {
            return Joint::Seamless;
        }
        let is_own = |header: &Frame| self.header_for(newest).is_some_and(|own| own.data == header.data);
        let is_resent = self.sender_progress().zip(progress).is_some_and(|(own, next)| {
            own.sender == next.sender && (own.next..=own.next.saturating_add(1)).contains(&next.next)
        });
        // A sender that has returned after other audio may have left a gap in time, although none of its frames is missing.
        let has_returned = start.source.node.is_some() && !start.source.resends;
        let stands_alone = first.kind == FrameKind::Header || (first.kind == FrameKind::Join && header.is_none());
        if is_resent && seq > 0 && !(has_returned && stands_alone) && header.is_none_or(is_own) {
            return Joint::Seamless;
        }
        let at = frames.iter().position(|frame| matches!(frame.kind, FrameKind::Header | FrameKind::Join));
        let lacks_headers = header.is_some_and(|header| header.position <= newest && !is_own(header));
        match at {
            Some(at) if frames[at].kind == FrameKind::Join && lacks_headers => Joint::OtherHeaders,
            at => Joint::At(at.unwrap_or(frames.len())),
        }
    }
}

#[cfg(test)]
mod tests;
