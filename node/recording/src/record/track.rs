//! Writes one mount's frames to a sequence of files.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_machine::MountName;
use autoradio_stream::logs::LiveMount;

use super::capture::{Bookmark, Captured, capture};
use crate::{
    block::{Block, Description},
    disk::{OpenFile, Store},
    error::RecordingError,
    file_name::{FileInfo, days_around},
    rules::{
        clock::{Timing, correct_drift, timing},
        retention::Settings,
    },
};

/// Files end at multiples of this time. Shorter files would make listings longer, and longer files would reach the
/// archive later.
const FILE_MS: u64 = 600_000;
/// A file also ends at this size, because a file from the archive is read into memory.
const FILE_BYTES: u64 = 32 << 20;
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
    pub(super) fn write(&mut self, live: &LiveMount, tick: Tick) -> Result<u64, RecordingError> {
        if live.request_history() && self.defer(HISTORY_TIMEOUT, tick) {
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
        let (newest_epoch, mut written) = (captured.last().map(|last| last.epoch.epoch), 0);
        for Captured { epoch, block, is_untimed } in captured {
            let description = Description {
                mount: self.mount.clone(),
                is_fallback: Some(epoch.epoch) == newest_epoch && live.ends_with_fallback(),
                epoch,
                keep_s: tick.settings.keep_s(),
                is_for_rewind: tick.settings.record_s == 0,
            };
            let duration_us = block.duration_us;
            written += self.append(description, block, start_us, is_untimed)?;
            start_us += duration_us;
        }
        Ok(written)
    }

    pub(super) fn finish(&mut self) -> Result<(), RecordingError> {
        self.file.take().map_or(Ok(()), OpenFile::finish)
    }

    fn defer(&mut self, timeout: Duration, tick: Tick) -> bool {
        !tick.is_last && self.deferred_since.get_or_insert_with(Instant::now).elapsed() < timeout
    }

    /// Continues after the newest frame on disk, so that a restart does not record the mount log twice.
    fn resume(&mut self, live: &LiveMount, tick: Tick) -> Result<(), RecordingError> {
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
    ) -> Result<u64, RecordingError> {
        let end_us = self.end_us.filter(|_| self.timing(&block, estimated_start_us) == Timing::Continuous);
        let fits = |file: &OpenFile| {
            end_us.is_some_and(|end_us| end_us / 1_000 / FILE_MS <= file.info.start_ms / FILE_MS)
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
