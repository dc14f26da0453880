//! A mount's last segments on this node, each made once, and the playlist of them.

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock},
    time::Duration,
};

use autoradio_machine::MountName;
use autoradio_media::{
    MountLog, Position,
    hls::{SEGMENT_S, Segment, playlist},
};
use autoradio_policy::{
    ClusterView,
    hls::{folder_uri, is_replicated},
};
use bytes::Bytes;
use tokio::time::Instant;
use tracing_mutex::stdsync::Mutex;

use super::{Listening, LiveMount};

/// Segments in a playlist. A node that nobody has asked yet must be able to make them all of its log.
const LISTED_MAX: usize = 4;
/// Those that are kept: as long again after they were listed (RFC 8216 §6.2.2), and the one that is not listed yet.
const KEPT_MAX: usize = 2 * LISTED_MAX + 2;
/// A node that does not have a segment so long after this one is not waited for: players hold two more.
const OVERDUE_AFTER: Duration = Duration::from_secs(SEGMENT_S / 2);
/// However many ask, the log is looked at no more often.
const FRESH_FOR: Duration = Duration::from_millis(100);

/// Segments that follow each other, up to the newest that may be listed.
#[derive(Default)]
pub(crate) struct Listed {
    pub(crate) segments: Vec<Segment>,
    /// Whether the log was behind the others' when they were taken from it.
    pub(crate) is_behind: bool,
    /// Their playlist, and the mount under whose name it was asked for first: a sibling's is read under two.
    playlist: OnceLock<(MountName, Bytes)>,
}

impl Listed {
    /// The media playlist of this mount.
    pub(crate) fn playlist(&self, mount: &MountName) -> Bytes {
        let write = || Bytes::from(playlist::media(&folder_uri(mount), &self.segments));
        let (whose, text) = self.playlist.get_or_init(|| (mount.clone(), write()));
        if whose == mount { text.clone() } else { write() }
    }
}

/// A mount's last segments. Its log is copied to this node for as long as this lives.
pub(crate) struct Window {
    live: Arc<LiveMount>,
    _copied: Listening,
    made: Mutex<Made>,
}

#[derive(Default)]
struct Made {
    /// By number, with when each was made.
    segments: BTreeMap<u64, (Instant, Segment)>,
    listed: Arc<Listed>,
    looked_at: Option<Instant>,
}

impl Window {
    pub(crate) fn new(live: Arc<LiveMount>, listening: Listening) -> Self {
        Self { live, _copied: listening.as_probe(), made: Mutex::default() }
    }

    pub(crate) fn live(&self) -> &Arc<LiveMount> {
        &self.live
    }

    /// What a playlist has now.
    pub(crate) fn listed(&self, view: &ClusterView) -> Arc<Listed> {
        self.fresh(view, |made| made.listed.clone())
    }

    /// The first segment that is the wanted one, listed or not: another node may have listed it.
    pub(crate) fn find(&self, view: &ClusterView, is_wanted: impl Fn(&Segment) -> bool) -> Option<Segment> {
        self.fresh(view, |made| made.segments.values().map(|(_, it)| it).rfind(|it| is_wanted(it)).cloned())
    }

    fn fresh<R>(&self, view: &ClusterView, read: impl FnOnce(&Made) -> R) -> R {
        let (mut made, now) = (self.made.lock().expect("nothing panics while it holds the segments"), Instant::now());
        if made.looked_at.is_none_or(|at| now >= at + FRESH_FOR) {
            made.looked_at = Some(now);
            let is_behind = self.live.is_behind(view);
            self.live.with_log(|log| made.follow(log, now));
            made.list(now, is_behind, |end, is_overdue| {
                is_replicated(view, self.live.name(), (end.epoch, end.seq), is_overdue)
            });
        }
        read(&made)
    }
}

impl Made {
    /// Makes the segments that have become whole.
    fn follow(&mut self, log: &MountLog, now: Instant) {
        // A dead origin's last one is cut anew where the next origin did not have its end.
        let is_recut = |number: u64, end: Position| log.mark(number + 1).is_some_and(|next| next.frame != end);
        // Where the numbers jump, the mount was off the air: nobody starts before that.
        let mut steps = log.marks().rev().zip(log.marks().rev().skip(1));
        let first = steps.find(|(mark, before)| mark.number != before.number + 1).map_or(0, |(mark, _)| mark.number);
        self.segments.retain(|number, (_, it)| *number >= first && !is_recut(*number, it.end));
        for mark in log.marks().rev().take(KEPT_MAX).filter(|mark| mark.number >= first) {
            if !self.segments.contains_key(&mark.number) {
                self.segments.extend(Segment::of(log, mark.number).map(|segment| (mark.number, (now, segment))));
            }
        }
        while self.segments.len() > KEPT_MAX {
            self.segments.pop_first();
        }
    }

    fn list(&mut self, now: Instant, is_behind: bool, may_list: impl Fn(Position, bool) -> bool) {
        // What was listed stays so, whatever is heard of the others since.
        let was_listed = |segment: &Segment| self.listed.segments.last().is_some_and(|last| last.end == segment.end);
        let newest_first = self.segments.values().rev();
        let mut ready =
            newest_first.skip_while(|(at, it)| !was_listed(it) && !may_list(it.end, now >= *at + OVERDUE_AFTER));
        let mut listed: Vec<Segment> = ready.next().map(|(_, newest)| newest.clone()).into_iter().collect();
        for (_, segment) in ready.take(LISTED_MAX - 1) {
            // No player goes on from one codec to another.
            let leads_to =
                |next: &Segment| segment.mark.number + 1 == next.mark.number && segment.track.codec == next.track.codec;
            if !listed.last().is_some_and(leads_to) {
                break;
            }
            listed.push(segment.clone());
        }
        listed.reverse();
        let bounds = |segments: &[Segment]| segments.iter().map(|it| (it.mark.number, it.end)).collect::<Vec<_>>();
        if bounds(&listed) != bounds(&self.listed.segments) || is_behind != self.listed.is_behind {
            self.listed = Arc::new(Listed { segments: listed, is_behind, playlist: OnceLock::new() });
        }
    }
}

#[cfg(test)]
mod tests {
    use autoradio_media::LogLimits;

    use super::*;

    #[test]
    fn a_log_has_what_is_listed_what_waits_to_be_and_what_is_open() {
        assert!((LISTED_MAX as u64 + 2) * SEGMENT_S * 1_000_000 <= LogLimits::default().duration_us_max);
    }
}
