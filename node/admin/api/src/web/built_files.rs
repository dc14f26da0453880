//! Keeps the files that were built from recordings, because a player sends a new request for each seek.

use std::{
    ops::Range,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use autoradio_machine::Recording;
use autoradio_proto::admin::{ListRecordingsReply, RecordingGap};
use axum::http::StatusCode;
use tokio_util::{
    sync::{CancellationToken, DropGuard},
    task::TaskTracker,
};

use super::download::{Reservation, TemporaryFile};
use crate::web::Problem;

/// How long a file is kept after it was built.
const LIFETIME: Duration = Duration::from_secs(10 * 60);
/// The most files that are kept. Each needs a file descriptor.
const FILES_MAX: usize = 16;

/// The stored audio of a time range. It changes while the range is being recorded, and when audio expires or returns.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Extent {
    from_ms: Option<u64>,
    until_ms: Option<u64>,
    gaps: Vec<RecordingGap>,
    /// The places that could not be searched.
    warnings: Vec<String>,
}

impl From<ListRecordingsReply> for Extent {
    fn from(ListRecordingsReply { spans, gaps, warnings, .. }: ListRecordingsReply) -> Self {
        let from_ms = spans.iter().map(|span| span.from_ms).min();
        Self { from_ms, until_ms: spans.iter().map(|span| span.until_ms).max(), gaps, warnings }
    }
}

/// Identifies the audio that a caller may get of a time range.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Selection {
    pub(crate) mount: String,
    pub(crate) range_ms: Range<u64>,
    pub(crate) recordings: Vec<Recording>,
}

struct Entry {
    selection: Selection,
    extent: Extent,
    file: TemporaryFile,
    /// Stops the task that ends the entry's lifetime.
    _expiry: DropGuard,
}

/// The kept files, least recently used first. They count as temporary space, and give way to new downloads. This type
/// checks no permissions. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct BuiltFiles(Arc<Mutex<Vec<Entry>>>);

impl BuiltFiles {
    fn with<R>(&self, change: impl FnOnce(&mut Vec<Entry>) -> R) -> R {
        change(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Returns the file of a selection, unless the stored audio has changed since it was built.
    pub(crate) fn get(&self, selection: &Selection, extent: &Extent) -> Option<TemporaryFile> {
        self.with(|entries| {
            let entry = entries.remove(entries.iter().position(|entry| entry.selection == *selection)?);
            let file = (entry.extent == *extent).then(|| entry.file.clone())?;
            entries.push(entry);
            Some(file)
        })
    }

    /// Keeps a file for [`LIFETIME`], or until `stop` is cancelled.
    pub(crate) fn keep(
        &self,
        (selection, extent): (Selection, Extent),
        file: TemporaryFile,
        tasks: &TaskTracker,
        stop: &CancellationToken,
    ) {
        let (files, kept, removed) = (self.clone(), Arc::downgrade(&file.file), stop.child_token());
        self.with(|entries| {
            entries.retain(|entry| entry.selection != selection);
            entries.push(Entry { selection, extent, file, _expiry: removed.clone().drop_guard() });
            entries.drain(..entries.len().saturating_sub(FILES_MAX));
        });
        tasks.spawn(async move {
            removed.run_until_cancelled(tokio::time::sleep(LIFETIME)).await;
            files.with(|entries| entries.retain(|entry| !kept.ptr_eq(&Arc::downgrade(&entry.file.file))));
        });
    }

    /// Grows a reservation, and drops kept files if they take the space that it needs.
    pub(crate) fn reserve(&self, space: &mut Reservation, bytes: u64) -> Result<(), Problem> {
        loop {
            match space.grow_to(bytes) {
                Err(problem) if problem.status() == StatusCode::TOO_MANY_REQUESTS && self.drop_oldest() => {}
                outcome => return outcome,
            }
        }
    }

    fn drop_oldest(&self) -> bool {
        self.with(|entries| (!entries.is_empty()).then(|| entries.remove(0))).is_some()
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::UniqueId;

    use super::*;
    use crate::web::download::tests::SPACE;

    fn until(until_ms: u64) -> Selection {
        Selection { range_ms: 0..until_ms, ..Selection::default() }
    }

    fn keep(files: &BuiltFiles, selection: Selection, space: Reservation) {
        let (file, space) = (tempfile::tempfile().unwrap().into(), space.into());
        let file = TemporaryFile { file, space, name: String::new(), content_type: "", is_attachment: false };
        files.keep((selection, Extent::default()), file, &TaskTracker::new(), &CancellationToken::new());
    }

    #[tokio::test]
    async fn file_is_served_only_for_the_same_audio() {
        let (files, same) = (BuiltFiles::default(), Extent::default());
        keep(&files, until(9), Reservation::default());
        let recordings = vec![Recording { mount_id: UniqueId(1), start_ms: 0, is_fallback: true }];
        assert!(files.get(&Selection { recordings, ..until(9) }, &same).is_none());
        assert!(files.get(&until(8), &same).is_none() && files.get(&until(9), &same).is_some());
        assert!(files.get(&until(9), &Extent { until_ms: Some(5), ..Extent::default() }).is_none());
        assert!(files.get(&until(9), &same).is_none(), "the outdated file is dropped");
    }

    #[tokio::test(start_paused = true)]
    async fn number_and_age_of_files_are_limited() {
        let files = BuiltFiles::default();
        (0..=FILES_MAX as u64).for_each(|until_ms| keep(&files, until(until_ms), Reservation::default()));
        tokio::time::sleep(LIFETIME / 2).await;
        assert_eq!([0, 1].map(|until_ms| files.get(&until(until_ms), &Extent::default()).is_some()), [false, true]);
        tokio::time::sleep(LIFETIME).await;
        assert!(files.with(|entries| entries.is_empty()));
    }

    #[tokio::test]
    async fn kept_files_give_way_to_a_download() {
        let _space = SPACE.lock().await;
        let files = BuiltFiles::default();
        for until_ms in 0..3 {
            let mut space = Reservation::default();
            files.reserve(&mut space, 512 << 20).unwrap();
            keep(&files, until(until_ms), space);
        }
        assert_eq!(files.with(std::mem::take).len(), 2);
    }
}
