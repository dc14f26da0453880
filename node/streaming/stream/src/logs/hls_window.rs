//! Caches a mount's most recent HLS segments on this node, and maintains their playlist.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Arc, OnceLock},
    time::Duration,
};

use autoradio_icy::paths::hls_folder_uri as folder_uri;
use autoradio_machine::MountName;
use autoradio_media::{
    FLICKS_PER_S, MountLog, Position,
    hls::{SEGMENT_S, Segment, playlist},
    playout::micros,
};
use autoradio_placement::{ClusterView, deadline::CHECK_INTERVAL, replication::followers::is_replicated};
use autoradio_runtime::memory_file::MemoryFile;
use bytes::Bytes;
use tokio::time::Instant;
use tracing_mutex::stdsync::Mutex;

use super::{ListenerHandle, LiveMount};

mod memory;

/// The number of segments in a playlist, as Apple's authoring rules require. While a mount has HLS players, its
/// log is long enough for any node to build all of them on the first request.
const LISTED: usize = 6;
/// The shortest playlist, in target durations (RFC 8216 §6.2.2). Format changes and irregular key frames shorten
/// segments, so a playlist may need more than [`LISTED`] of them.
const LISTED_TARGETS_MIN: u64 = 3;
/// Players start this many segments before the end of a playlist.
const START_FROM_END: usize = 3;
/// The number of cached segments. A segment stays cached for one more playlist length after it leaves the playlist (RFC
/// 8216 §6.2.2), and the newest segment is not listed yet.
const KEPT_MAX: usize = 2 * LISTED + 2;
/// How long a new segment waits for replication to other nodes before it is listed anyway. The wait is safe because
/// players still have two segments buffered.
const OVERDUE_AFTER: Duration = Duration::from_secs(SEGMENT_S / 2);
/// How far the log's segment numbers may fall behind the playlist when a partition heals. Up to this limit, the
/// playlist waits for the log to catch up. Beyond it, the playlist restarts, because players' buffers would run empty
/// during the wait.
const NUMBERS_BEHIND_MAX: u64 = 2;

/// The consecutive segments of the current playlist.
#[derive(Default)]
pub struct MediaPlaylist {
    /// The segments, oldest first.
    pub segments: Vec<Segment>,
    /// Whether this node's log was behind other nodes' logs when the playlist was built.
    pub is_behind: bool,
    /// Whether a new player would start before a change of codec. Most players stop at such a change.
    pub is_changing_codec: bool,
    /// The cached playlist text and the mount name that it was rendered for. The name matters because the playlist of a
    /// mount's AAC copy is requested under two names.
    playlist: OnceLock<(MountName, Bytes)>,
}

impl MediaPlaylist {
    /// The media playlist of this mount.
    pub fn playlist(&self, mount: &MountName) -> Bytes {
        let write = || Bytes::from(playlist::media(&folder_uri(mount), &self.segments));
        let (rendered_for, text) = self.playlist.get_or_init(|| (mount.clone(), write()));
        if rendered_for == mount { text.clone() } else { write() }
    }
}

/// A mount's most recent segments. The mount's log is replicated to this node for as long as the window exists.
pub struct Window {
    live: Arc<LiveMount>,
    _listener: ListenerHandle,
    cache: Mutex<SegmentCache>,
    /// Held while large segments are built, so that concurrent requests wait for one build.
    building: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct SegmentCache {
    /// Segments by number, each with its creation time.
    segments: BTreeMap<u64, (Instant, Segment)>,
    /// Old segments whose numbers the log has reused. They are kept because players may still request them: an earlier
    /// playlist may have listed them with their checksums.
    replaced: VecDeque<Segment>,
    listed: Arc<MediaPlaylist>,
    refreshed_at: Option<Instant>,
    /// The files that hold the data of large segments.
    files: Vec<MemoryFile>,
    /// [`Window::prepare`] has built the segments that start before this frame, as far as they can be built.
    built_before: Position,
    /// The segments that start before this frame were dropped to save memory.
    dropped_before: Position,
}

impl Window {
    /// Creates an empty window. The `listening` handle keeps the log replicated to this node, but does not count as a
    /// listener.
    pub fn new(live: Arc<LiveMount>, listening: ListenerHandle) -> Arc<Self> {
        let (cache, building) = Default::default();
        let window = Arc::new(Self { live, _listener: listening.as_probe(), cache, building });
        window.live.feeds().set_window(&window);
        window
    }

    /// The mount that the segments are made from.
    pub fn live(&self) -> &Arc<LiveMount> {
        &self.live
    }

    /// The current playlist.
    pub fn listed(&self, view: &ClusterView) -> Arc<MediaPlaylist> {
        self.with_refreshed(view, |cache| cache.listed.clone())
    }

    /// The newest segment for which `is_wanted` returns true. Segments that are not in this node's playlist are
    /// searched too, because another node's playlist may list them.
    pub fn find(&self, view: &ClusterView, is_wanted: impl Fn(&Segment) -> bool) -> Option<Segment> {
        self.with_refreshed(view, |cache| cache.segments.values().map(|(_, it)| it).rfind(|it| is_wanted(it)).cloned())
    }

    /// The segment with this number, and with this checksum if one is given.
    pub fn segment(&self, view: &ClusterView, number: u64, checksum: Option<u32>) -> Option<Segment> {
        self.with_refreshed(view, |cache| cache.segment(number, checksum).cloned())
    }

    /// Calls `read` with the cache. The log is checked at most once per [`CHECK_INTERVAL`], whatever the request rate.
    fn with_refreshed<R>(&self, view: &ClusterView, read: impl FnOnce(&SegmentCache) -> R) -> R {
        let (mut cache, now) = (self.cache.lock().expect("the segment cache lock is not poisoned"), Instant::now());
        if cache.refreshed_at.is_none_or(|at| now >= at + CHECK_INTERVAL) {
            cache.refreshed_at = Some(now);
            // Segments cannot be added at the start of a playlist later, so wait until the log's older frames have been
            // fetched.
            let lacks_history = self.live.copying().request_history();
            let is_behind = lacks_history || self.live.is_behind(view);
            if !lacks_history {
                self.live.with_log(|log| cache.follow(log, now));
            }
            cache.list(now, is_behind, |end, is_overdue| {
                let is_overdue = is_overdue || self.live.with_log(|log| has_ended_long_ago(log, end));
                is_replicated(view, self.live.name(), (end.epoch, end.seq), is_overdue)
            });
        }
        read(&cache)
    }
}

impl SegmentCache {
    fn segment(&self, number: u64, checksum: Option<u32>) -> Option<&Segment> {
        let current = self.segments.get(&number).map(|(_, segment)| segment);
        let Some(checksum) = checksum else { return current };
        let mut all = current.into_iter().chain(&self.listed.segments).chain(&self.replaced);
        all.find(|segment| segment.mark.number == number && segment.checksum == checksum)
    }

    /// Builds newly completed segments and drops outdated ones.
    fn follow(&mut self, log: &MountLog, now: Instant) {
        let open = log.marks().next_back().map_or(u64::MAX, |mark| mark.number);
        // Detect cached segments whose number the log has reused. That happens if a new origin lacked a dead origin's
        // last frames, or was on the other side of a partition.
        let is_replaced = |number: u64, segment: &Segment| {
            number >= open
                || log.mark(number).is_some_and(|mark| *mark != segment.mark)
                || log.mark(number + 1).is_some_and(|next| next.frame != segment.end)
        };
        // A jump in the numbers means that the mount was off air. Segments before the jump are not served.
        let mut steps = log.marks().rev().zip(log.marks().rev().skip(1));
        let first = steps.find(|(mark, before)| mark.number != before.number + 1).map_or(0, |(mark, _)| mark.number);
        self.segments.retain(|number, (_, segment)| {
            let is_current = *number >= first && !is_replaced(*number, segment);
            if !is_current {
                self.replaced.push_front(segment.clone());
            }
            is_current
        });
        self.replaced.truncate(LISTED);
        for mark in log.marks().rev().take(KEPT_MAX).filter(|mark| mark.number >= first) {
            if mark.frame >= self.built_before.max(self.dropped_before) && !self.segments.contains_key(&mark.number) {
                let segment = Segment::of(log, mark.number).filter(|segment| fits_timeline(log, segment));
                self.segments.extend(segment.map(|segment| (mark.number, (now, segment))));
            }
        }
        while self.segments.len() > KEPT_MAX {
            self.segments.pop_first();
        }
        self.release_expired();
        let continuable = first..=open.saturating_add(NUMBERS_BEHIND_MAX);
        if self.listed.segments.last().is_some_and(|last| !continuable.contains(&last.mark.number)) {
            self.listed = Arc::default();
        }
    }

    /// Updates the playlist. The playlist only moves forward, and a segment number that was listed never gets a
    /// different URL (RFC 8216 §6.2.1).
    fn list(&mut self, now: Instant, is_behind: bool, may_list: impl Fn(Position, bool) -> bool) {
        let before = &self.listed.segments;
        // A segment that was listed stays listed, regardless of later load reports. A short segment does not wait for
        // a report, which would take up to half of its duration.
        let mut ready = self.segments.values().rev().skip_while(|(at, it)| {
            it.mark.length.is_standard()
                && before.last().is_none_or(|last| last.end != it.end)
                && !may_list(it.end, now >= *at + OVERDUE_AFTER)
        });
        let newest = ready.next().map(|(_, it)| it.mark.number);
        let oldest = self.segments.keys().next().copied().max(before.first().map(|first| first.mark.number));
        let find = |number: u64| {
            before.iter().find(|old| old.mark.number == number).or(self.segments.get(&number).map(|(_, it)| it))
        };
        let mut listed: Vec<Segment> = Vec::new();
        for segment in
            oldest.zip(newest).into_iter().flat_map(|(oldest, newest)| (oldest..=newest).rev()).map_while(find)
        {
            let is_full = listed.len() >= LISTED && is_long_enough(&listed);
            if is_full || listed.last().is_some_and(|next| !is_followed_by(segment, next)) {
                break;
            }
            listed.push(segment.clone());
        }
        listed.reverse();
        let last = |segments: &[Segment]| segments.last().map(|segment| segment.mark.number);
        // Packed audio needs a playlist of its own after MP4. Keep the old playlist until the new one is long enough.
        let is_postponed = !is_long_enough(&listed)
            && before.last().zip(listed.first()).is_some_and(|(old, new)| is_packed_after_mp4(old, new));
        let is_newer = !is_postponed && last(&listed) > last(before);
        let segments = if is_newer { &listed } else { before };
        let start = &segments[segments.len().saturating_sub(START_FROM_END)..];
        let is_changing_codec =
            is_postponed || start.windows(2).any(|two| two[0].tracks.codecs() != two[1].tracks.codecs());
        if is_newer || (is_behind, is_changing_codec) != (self.listed.is_behind, self.listed.is_changing_codec) {
            let (segments, playlist) = (segments.clone(), OnceLock::new());
            self.listed = Arc::new(MediaPlaylist { segments, is_behind, is_changing_codec, playlist });
        }
    }
}

/// Whether a segment is overdue although it was only just built, as after a pause of this node.
fn has_ended_long_ago(log: &MountLog, end: Position) -> bool {
    log.audio_us_after(end) >= micros(OVERDUE_AFTER)
}

fn target_s(segment: &Segment) -> u64 {
    segment.mark.length.target_s(segment.tracks.video().is_some())
}

fn is_long_enough(segments: &[Segment]) -> bool {
    let target_s = segments.iter().map(target_s).max().unwrap_or(SEGMENT_S);
    segments.iter().map(|segment| segment.duration_flicks).sum::<u64>() >= LISTED_TARGETS_MIN * target_s * FLICKS_PER_S
}

/// No tag ends the effect of `EXT-X-MAP`, so one playlist cannot list packed audio after fragmented MP4.
fn is_packed_after_mp4(segment: &Segment, next: &Segment) -> bool {
    segment.init.is_some() && next.init.is_none()
}

/// Whether `next` may follow `segment` in one playlist. The discontinuity sequence can only increase, and must do so
/// if the format changes.
fn is_followed_by(segment: &Segment, next: &Segment) -> bool {
    let format = |it: &Segment| (it.tracks.codecs(), it.init.as_ref().map(|(name, _)| *name));
    segment.mark.number + 1 == next.mark.number
        && !is_packed_after_mp4(segment, next)
        && match next.mark.discontinuity.checked_sub(segment.mark.discontinuity) {
            Some(0) => format(segment) == format(next),
            step => step == Some(1),
        }
}

/// Whether a segment's duration is consistent with the stream's timeline. After a network partition, a video segment may
/// end at a boundary set by a different origin, and so be up to twice as long as a playlist allows.
fn fits_timeline(log: &MountLog, segment: &Segment) -> bool {
    let end_flicks = segment.mark.start_flicks.saturating_add(segment.duration_flicks);
    let (next, target_s) = (log.mark(segment.mark.number + 1), target_s(segment));
    next.is_some_and(|next| {
        next.start_flicks.saturating_add(FLICKS_PER_S / 2) > end_flicks
            || segment.duration_flicks < target_s * FLICKS_PER_S + FLICKS_PER_S / 2
    })
}

#[cfg(test)]
mod tests;
