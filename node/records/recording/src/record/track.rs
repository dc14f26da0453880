//! Writes one mount's frames to a sequence of files.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_files::DataError;
use autoradio_machine::{MountName, UniqueId};
use autoradio_media::{EpochSource, EpochStart, Position};
use autoradio_stream::logs::LiveMount;

use super::capture::{Bookmark, Captured, before_break, capture, marked_start_us, remainder};
use crate::{
    block::{Block, Description},
    disk::{OpenFile, Store},
    file_name::{FILE_BYTES, FileInfo, RecordedSource, days_around},
    rules::{
        clock::{Timing, correct_drift, file_period, timing},
        retention::Settings,
    },
};

/// A file is finished after the mount has had no audio for this long.
const IDLE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long late frames wait before a gap is recorded. After a failover, the delayed audio arrives within this time.
const CATCH_UP_TIMEOUT: Duration = Duration::from_millis(1_500);
/// How long a new copy of a mount log may take to fetch its older frames.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(10);

/// The inputs of one write.
#[derive(Clone, Copy, Debug)]
pub(super) struct Tick {
    pub now_us: u64,
    pub settings: Settings,
    pub mount_id: UniqueId,
    /// Whether recording ends after this write, so that nothing may be deferred.
    pub is_last: bool,
}

/// The recording of one mount on this node.
#[derive(Debug)]
pub(super) struct Track {
    store: Arc<Store>,
    mount: MountName,
    bookmark: Option<Bookmark>,
    /// When the recorded audio ends, in microseconds since 1970.
    end_us: Option<u64>,
    file: Option<OpenFile>,
    deferred_since: Option<Instant>,
}

impl Track {
    pub(super) fn new(store: Arc<Store>, mount: MountName) -> Self {
        Self { store, mount, bookmark: None, end_us: None, file: None, deferred_since: None }
    }

    /// Writes the mount's new frames, and returns the number of bytes written. After an error, the next call writes the
    /// same frames to a new file.
    pub(super) fn write(&mut self, live: &LiveMount, tick: Tick) -> Result<u64, DataError> {
        if live.copying().request_history() && self.defer(HISTORY_TIMEOUT, tick) {
            return Ok(0);
        }
        if self.bookmark.is_none() {
            self.resume(live, tick)?;
        }
        let idle = live.idle_for().unwrap_or_default();
        let captured = live.with_log(|log| capture(log, self.bookmark.clone()));
        let Some(first) = captured.first() else {
            return if idle >= IDLE_TIMEOUT { self.finish().map(|()| 0) } else { Ok(0) };
        };
        let arrival_us = tick.now_us.saturating_sub(u64::try_from(idle.as_micros()).unwrap_or(u64::MAX));
        let mut start_us = arrival_us.saturating_sub(captured.iter().map(|it| it.block.duration_us).sum());
        if self.timing(&first.block, start_us) == Timing::Late && self.defer(CATCH_UP_TIMEOUT, tick) {
            return Ok(0);
        }
        self.deferred_since = None;
        let mut written = 0;
        let earlier = match before_break(&captured) {
            [] => remainder(&captured, idle >= CATCH_UP_TIMEOUT).unwrap_or_default(),
            blocks => blocks,
        };
        let (earlier_blocks, skipped_us) = (earlier.len(), self.skipped_us(earlier, start_us).unwrap_or(0));
        for (index, Captured { epoch, block, is_untimed }) in captured.into_iter().enumerate() {
            let EpochSource { node, priority, slot_start_ms, resends, .. } = epoch.source;
            // A file name has a source only after an id, which a mount lacks until its old data is migrated.
            let has_source = node.is_some() && !tick.mount_id.is_none();
            let description = Description {
                mount: self.mount.clone(),
                is_fallback: epoch.source.is_fallback(),
                epoch: EpochStart::new(epoch.epoch, epoch.content_type.as_str(), epoch.predecessor()),
                keep_s: tick.settings.keep_s(),
                is_for_rewind: tick.settings.record_s == 0,
                mount_id: tick.mount_id,
                source: has_source.then_some(RecordedSource { priority, slot_start_ms, resends }),
            };
            let duration_us = block.duration_us;
            let estimate_us = if index < earlier_blocks { start_us - skipped_us } else { start_us };
            written += self.append(description, block, estimate_us, is_untimed)?;
            start_us += duration_us;
        }
        Ok(written)
    }

    /// The time that the log has skipped after these blocks, as after a pause of this node. `start_us` was counted back
    /// from the newest frame, and is too late by this much. The blocks would then hide another branch's audio.
    fn skipped_us(&self, blocks: &[Captured], start_us: u64) -> Option<u64> {
        let first = blocks.first().filter(|it| !it.is_untimed)?.block.frames.first()?;
        let continues = self.bookmark.as_ref().is_some_and(|it| it.is_directly_before(first.position));
        let known_us = if continues { self.end_us } else { marked_start_us(blocks) }?;
        (timing(known_us, start_us, first.duration_us.into()) == Timing::Late).then(|| start_us - known_us)
    }

    /// No frame before this one is written any more.
    pub(super) fn next_position(&self) -> Position {
        self.bookmark.as_ref().map_or_else(Position::default, |it| Position { seq: it.position.seq + 1, ..it.position })
    }

    pub(super) fn finish(&mut self) -> Result<(), DataError> {
        self.file.take().map_or(Ok(()), OpenFile::finish)
    }

    fn defer(&mut self, timeout: Duration, tick: Tick) -> bool {
        !tick.is_last && self.deferred_since.get_or_insert_with(Instant::now).elapsed() < timeout
    }

    /// Continues after the newest frame on disk, so that a restart does not record the mount log twice.
    fn resume(&mut self, live: &LiveMount, tick: Tick) -> Result<(), DataError> {
        let (Some(newest), now_ms) = (live.newest(), tick.now_us / 1_000) else { return Ok(()) };
        let (files, _) = self.store.list(&self.mount, days_around(now_ms, now_ms), usize::MAX)?;
        if let Some(last) = files.into_iter().filter(|file| file.last() <= newest).max_by_key(FileInfo::last) {
            self.bookmark = Some(Bookmark { position: last.last(), header: None });
            self.end_us = Some(last.end_ms.saturating_mul(1_000));
        }
        Ok(())
    }

    fn timing(&self, block: &Block, estimated_start_us: u64) -> Timing {
        let frame_us = block.frames.iter().map(|frame| frame.duration_us).max().unwrap_or(0);
        self.end_us.map_or(Timing::Late, |end_us| timing(end_us, estimated_start_us, frame_us.into()))
    }

    fn append(
        &mut self,
        description: Description,
        mut block: Block,
        estimated_start_us: u64,
        is_untimed: bool,
    ) -> Result<u64, DataError> {
        let end_us = self.end_us.filter(|_| self.timing(&block, estimated_start_us) == Timing::Continuous);
        let period = |time_ms| file_period(&description.mount, description.keep_s, time_ms);
        let fits = |file: &OpenFile| {
            end_us.is_some_and(|end_us| period(end_us / 1_000) <= period(file.info.start_ms))
                && file.info.bytes < FILE_BYTES
                && file.info.last_seq + 1 == block.first_seq()
                && file.description == Description { is_fallback: file.description.is_fallback, ..description.clone() }
        };
        if !self.file.as_ref().is_some_and(fits) {
            self.finish()?;
        }
        block.start_us = match end_us {
            Some(end_us) if self.file.is_some() || is_untimed => end_us,
            Some(end_us) => correct_drift(end_us, estimated_start_us),
            None => estimated_start_us,
        };
        if is_untimed {
            block.duration_us = estimated_start_us.saturating_sub(block.start_us);
        }
        let start_ms = block.start_us / 1_000;
        block.marks.iter_mut().for_each(|mark| mark.time_ms += start_ms);
        let (file, bytes_before) = match self.file.take() {
            Some(mut file) => {
                let bytes_before = file.info.bytes;
                file.append(&block)?;
                (file, bytes_before)
            }
            None => (OpenFile::create(&self.store, description, &block)?, 0),
        };
        let written = file.info.bytes - bytes_before;
        (self.file, self.bookmark, self.end_us) = (Some(file), Bookmark::after(&block), Some(block.end_us()));
        Ok(written)
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, ops::RangeInclusive};

    use autoradio_machine::Catalog;
    use autoradio_stream::logs::MountLogs;

    use super::*;
    use crate::sample::{SECOND_US, START_US, contents, files, frame, mount, ranges, store};

    fn live() -> Arc<LiveMount> {
        let live = MountLogs::default().open(&mount(), &Catalog::default());
        live.begin_epoch(contents(0).description.epoch).unwrap();
        live
    }

    /// Appends frames to the log, and records them `at_s` seconds after the start.
    fn write(track: &mut Track, live: &LiveMount, frames: RangeInclusive<u64>, at_s: u64) -> Result<u64, DataError> {
        live.append(frames.map(frame).collect(), None).unwrap();
        record(track, live, at_s)
    }

    fn record(track: &mut Track, live: &LiveMount, at_s: u64) -> Result<u64, DataError> {
        let settings = Settings { record_s: 60, ..Settings::default() };
        track.write(
            live,
            Tick { now_us: START_US + at_s * SECOND_US, settings, mount_id: UniqueId::NONE, is_last: true },
        )
    }

    /// Asserts that the files hold each frame up to `last_seq` once.
    fn assert_complete(store: &Store, last_seq: u64) {
        let recorded: Vec<_> = ranges(store).into_iter().flat_map(|(first, last)| first..=last).collect();
        assert_eq!(recorded, (0..=last_seq).collect::<Vec<_>>());
    }

    #[test]
    fn restarted_recorder_continues_after_the_last_frame_on_disk() {
        let ((_folder, store), live) = (store(), live());
        let mut track = Track::new(store.clone(), mount());
        for seq in 0..25 {
            write(&mut track, &live, seq..=seq, seq + 1).unwrap();
        }
        track = Track::new(store.clone(), mount());
        crate::disk::recover(&store).unwrap();
        write(&mut track, &live, 25..=29, 30).unwrap();
        track.finish().unwrap();
        assert_complete(&store, 29);
        assert!(files(&store).len() >= 4, "files last ten seconds at this retention time");
    }

    #[test]
    fn pause_of_the_source_starts_a_file_at_the_later_time() {
        let ((_folder, store), live) = (store(), live());
        let mut track = Track::new(store.clone(), mount());
        write(&mut track, &live, 0..=1, 2).unwrap();
        write(&mut track, &live, 2..=3, 604).unwrap();
        track.finish().unwrap();
        let [first, second] = files(&store)[..] else { panic!("there are two files") };
        assert!((second.start_ms - first.end_ms).abs_diff(600_000) < 3_000, "{first} {second}");
    }

    #[test]
    fn frames_of_a_failed_write_are_written_later() {
        let ((folder, store), live) = (store(), live());
        let (mut track, obstacle) = (Track::new(store.clone(), mount()), folder.path().join("recordings"));
        fs::write(&obstacle, "").unwrap();
        assert!(write(&mut track, &live, 0..=1, 2).is_err());
        fs::remove_file(obstacle).unwrap();
        write(&mut track, &live, 2..=3, 4).unwrap();
        track.finish().unwrap();
        assert_complete(&store, 3);
    }

    #[test]
    fn late_remainder_of_an_epoch_keeps_its_earlier_time() {
        let ((_folder, store), live) = (store(), live());
        let mut track = Track::new(store.clone(), mount());
        write(&mut track, &live, 0..=1, 2).unwrap();
        let (last, mut next) = (frame(2), frame(0));
        next.position.epoch += 1;
        let start =
            EpochStart { epoch: next.position.epoch, continues: Some(last.position), ..contents(0).description.epoch };
        live.begin_epoch(start).unwrap();
        live.append(vec![last, next], None).unwrap();
        record(&mut track, &live, 20).unwrap();
        track.finish().unwrap();
        let [.., before, after] = files(&store)[..] else { panic!("there are two files") };
        assert_eq!((before.last_seq, after.first_seq), (2, 0));
        assert!((after.start_ms - before.end_ms).abs_diff(16_000) < 3_000, "{before} {after}");
    }

    #[test]
    fn backlog_before_a_break_keeps_its_earlier_time() {
        let ((_folder, store), live) = (store(), live());
        let mut track = Track::new(store.clone(), mount());
        write(&mut track, &live, 0..=1, 2).unwrap();
        live.append([2, 3, 600].map(frame).into(), Some(&mut 0)).unwrap();
        write(&mut track, &live, 601..=601, 602).unwrap();
        track.finish().unwrap();
        let [.., before, after] = files(&store)[..] else { panic!("there are two files") };
        assert_eq!((before.last_seq, after.first_seq), (3, 600));
        assert!((after.start_ms - before.end_ms).abs_diff(596_000) < 3_000, "{before} {after}");
    }
}
