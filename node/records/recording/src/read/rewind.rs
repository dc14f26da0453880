//! Provides the segment marks and frames for HLS rewind. The nodes keep the files of the rewind time even if they are
//! archived, so this module never waits for the archive.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_files::{File, FormatError, Locked, layout::timestamp, rules::copies::is_covered};
use autoradio_machine::{Audio, AudioCaller, MountName};
use autoradio_media::{LogLimits, MountLog};

use super::{
    cursor::Cursor,
    locate::{fetch, locate},
};
use crate::{
    block::{Contents, RecordedMark},
    disk::Selection,
    error::RecordingError,
    file_name::FileInfo,
    rules::timeline::Run,
    shared::Shared,
};

const REFRESH_INTERVAL: Duration = Duration::from_secs(2);
/// The marks of a mount that was not requested for this long are dropped at the next request for any mount.
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);
/// Bounds the log of one segment. An Ogg page at either end can hold half a minute of audio, and a video segment
/// can last 16 s at 20 Mbit/s.
const SEGMENT_LIMITS: LogLimits = LogLimits { duration_us_max: 300_000_000, bytes_max: 64 << 20 };

#[derive(Debug, Default)]
struct Marks {
    refreshed: Option<(Instant, Duration)>,
    by_file: BTreeMap<FileInfo, Arc<Vec<RecordedMark>>>,
    all: Arc<Vec<RecordedMark>>,
}

#[derive(Debug, Default)]
struct MountCache {
    /// The mount's [`autoradio_machine::Catalog::created`].
    created: u64,
    /// Concurrent requests wait for one refresh.
    marks: tokio::sync::Mutex<Marks>,
    runs: Locked<Arc<Vec<Run>>>,
}

/// The recent marks of the mounts that listeners rewind.
#[derive(Debug, Default)]
pub(crate) struct RewindCache(Locked<BTreeMap<MountName, (Instant, Arc<MountCache>)>>);

/// Finds the recordings that the mount's listeners may get. The caller has checked the listener against the rules.
async fn locate_for_listeners(shared: &Shared, mount: &MountName, range_ms: (u64, u64)) -> Arc<Vec<Run>> {
    let catalog = shared.ctx.raft.catalog();
    let is_permitted = |recording| {
        catalog.permit_audio(AudioCaller::Listener(&|_| true), Audio::Recorded(mount, &[recording])).is_ok()
    };
    Arc::new(locate(shared, &shared.likely_holders(mount), mount, range_ms, &|it, _| is_permitted(it)).await.runs)
}

impl RewindCache {
    fn of(&self, shared: &Shared, mount: &MountName) -> Arc<MountCache> {
        let created = shared.ctx.raft.with_catalog(|catalog| catalog.created(mount));
        self.0.with(|mounts| {
            mounts.retain(|name, (used, cache)| {
                used.elapsed() < IDLE_TIMEOUT && (name != mount || cache.created == created)
            });
            let new = || (Instant::now(), Arc::new(MountCache { created, ..MountCache::default() }));
            let (used, cache) = mounts.entry(mount.clone()).or_insert_with(new);
            *used = Instant::now();
            cache.clone()
        })
    }

    pub(crate) async fn marks(
        &self,
        shared: &Shared,
        mount: &MountName,
        window: Duration,
    ) -> Result<Arc<Vec<RecordedMark>>, RecordingError> {
        let cache = self.of(shared, mount);
        cache.marks.lock().await.refresh(shared, mount, window, &cache.runs).await
    }

    pub(crate) async fn segment_log(
        &self,
        shared: &Shared,
        mount: &MountName,
        from: &RecordedMark,
        to: &RecordedMark,
    ) -> Result<MountLog, RecordingError> {
        let (first, last) = (from.mark.frame, to.mark.frame);
        let mut runs = self.of(shared, mount).runs.with(|runs| runs.clone());
        if ![from, to].into_iter().all(|mark| runs.iter().any(|run| is_in(mark, run))) {
            let range_ms = (from.time_ms.saturating_sub(60_000), to.time_ms.saturating_add(60_000));
            runs = locate_for_listeners(shared, mount, range_ms).await;
        }
        let mut log = MountLog::new(SEGMENT_LIMITS);
        // A run that another side of a partition interrupts is listed once for each of its parts.
        let runs: BTreeMap<_, _> = runs.iter().map(|run| ((run.epoch, run.first_seq), run)).collect();
        for run in runs.into_values().filter(|run| (first.epoch..=last.epoch).contains(&run.epoch)) {
            let first_seq = if run.epoch == first.epoch { first.seq.max(run.first_seq) } else { run.first_seq };
            let last_seq = if run.epoch == last.epoch { last.seq.min(run.last_seq) } else { run.last_seq };
            let mut cursor = Cursor::new(mount.clone(), run.files.clone(), (first_seq, last_seq), 0);
            while let Some(contents) = cursor.next(shared).await? {
                append(&mut log, contents, [from, to]).map_err(|_| FormatError::Damaged)?;
            }
        }
        if log.contains(first) && log.contains(last) {
            return Ok(log);
        }
        let reason = "no reachable node has the segment".to_owned();
        Err(RecordingError::Unreadable { mount: mount.clone(), time: timestamp(from.time_ms), reason })
    }
}

fn is_in(recorded: &RecordedMark, run: &Run) -> bool {
    let frame = recorded.mark.frame;
    frame.epoch == run.epoch
        && (run.first_seq..=run.last_seq).contains(&frame.seq)
        && !(run.is_start_cut && recorded.time_ms < run.start_ms)
        && !(run.is_end_cut && recorded.time_ms > run.end_ms)
}

fn append(log: &mut MountLog, contents: Contents, marks: [&RecordedMark; 2]) -> Result<(), autoradio_media::LogError> {
    log.begin_epoch(contents.description.epoch)?;
    for block in contents.blocks {
        if let Some(header) = block.header.filter(|_| log.newest().is_none()) {
            log.set_header(header);
        }
        for frame in block.frames {
            let position = frame.position;
            log.append_after_gap(frame)?;
            marks.iter().filter(|it| it.mark.frame == position).for_each(|it| log.push_mark(it.mark.clone()));
        }
    }
    Ok(())
}

impl Marks {
    async fn refresh(
        &mut self,
        shared: &Shared,
        mount: &MountName,
        window: Duration,
        cached_runs: &Locked<Arc<Vec<Run>>>,
    ) -> Result<Arc<Vec<RecordedMark>>, RecordingError> {
        if self.refreshed.is_some_and(|(at, known)| known == window && at.elapsed() < REFRESH_INTERVAL) {
            return Ok(self.all.clone());
        }
        let from_ms = shared.now_ms().saturating_sub(u64::try_from(window.as_millis()).unwrap_or(u64::MAX));
        let runs = locate_for_listeners(shared, mount, (from_ms, u64::MAX)).await;
        let (mut used, mut all, mut failure) = (Vec::new(), Vec::new(), None);
        for run in runs.iter() {
            let mut marks = BTreeMap::new();
            for stored in run.files.iter().filter(|stored| stored.file.end_ms > from_ms) {
                if !is_needed(&stored.file, &used, &marks) {
                    continue;
                }
                if let Entry::Vacant(entry) = self.by_file.entry(stored.file) {
                    match fetch(shared, mount, *stored, Selection::Marks).await.and_then(|it| Ok(it.marks()?)) {
                        Ok(fetched) => _ = entry.insert(Arc::new(fetched)),
                        Err(error) => failure = Some(error),
                    }
                }
                let Some(known) = self.by_file.get(&stored.file) else { continue };
                used.push(stored.file);
                add_marks(&mut marks, known.iter().filter(|mark| mark.time_ms >= from_ms && is_in(mark, run)));
            }
            // A new origin reuses the numbers of segments that it never received. Its segments replace those.
            if let Some(first) = marks.keys().next() {
                all.truncate(all.partition_point(|known: &RecordedMark| known.mark.number < *first));
            }
            all.extend(marks.into_values());
        }
        if let Some(error) = failure.filter(|_| all.is_empty()) {
            return Err(error.into());
        }
        self.by_file.retain(|file, _| used.contains(file));
        cached_runs.with(|cached| *cached = runs);
        (self.refreshed, self.all) = (Some((Instant::now(), window)), Arc::new(all));
        Ok(self.all.clone())
    }
}

/// Whether a file may add to the `marks` of the `used` files, which start no later than it does.
///
/// A node that starts to record in the middle of a segment cannot describe that segment in its first mark. Another copy
/// of the same frames is then needed, or the playlist would show a gap.
fn is_needed(file: &FileInfo, used: &[FileInfo], marks: &BTreeMap<u64, RecordedMark>) -> bool {
    let mut since_start = marks.values().rev().take_while(|known| known.mark.frame.seq >= file.first_seq);
    !is_covered(file.extent(), used)
        || since_start.any(|known| known.previous.is_none() && known.mark.frame.seq <= file.last_seq)
}

/// Of two copies of a mark, keeps the one that describes the previous segment.
fn add_marks<'a>(marks: &mut BTreeMap<u64, RecordedMark>, more: impl Iterator<Item = &'a RecordedMark>) {
    for mark in more {
        if marks.get(&mark.mark.number).is_none_or(|known| known.previous.is_none()) {
            marks.insert(mark.mark.number, mark.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use autoradio_media::{
        AudioCodec,
        hls::{SegmentMark, playlist},
    };

    use super::*;
    use crate::sample::{contents, frame};

    #[test]
    fn second_copy_is_read_only_if_it_may_describe_a_missing_segment() {
        let Contents { description, blocks } = contents(20);
        let file = |first: usize, last: usize| description.file(&blocks[first], &blocks[last], 0);
        let recorded = |number: u64, is_described: bool| {
            let mark = SegmentMark {
                number,
                frame: frame(6 * number).position,
                packet: 0,
                start_flicks: 0,
                discontinuity: 0,
                title: Default::default(),
                wall_clock_ms: None,
                video: bytes::Bytes::new(),
                length: Default::default(),
            };
            let previous = is_described.then_some(playlist::Entry {
                number: number - 1,
                discontinuity: 0,
                duration_flicks: 0,
                wall_clock_ms: None,
                codec: AudioCodec::Aac,
                checksum: Some(7),
                init: None,
                is_video: false,
                length: Default::default(),
            });
            (number, RecordedMark { mark, time_ms: 0, previous })
        };
        // The used file starts in the middle of segment 0, so its mark at frame 6 does not describe that segment.
        let (used, marks) = ([file(2, 15)], BTreeMap::from([recorded(1, false), recorded(2, true)]));
        let others = [file(4, 15), file(3, 5), file(7, 15), file(7, 20)];
        assert_eq!(others.map(|other| is_needed(&other, &used, &marks)), [true, false, false, true]);
    }
}
