//! A summary of this node's files with one entry per group and day. It is the only index that stays in memory.

use std::{
    collections::BTreeMap,
    fs, io,
    time::{Duration, SystemTime},
};

use autoradio_placement::seeded_hash::mix;

use super::Folder;
use crate::{
    File,
    layout::{Day, Group},
};

/// A folder that changed more recently is listed again, because a second change could get the same modification time.
const SETTLE_TIME: Duration = Duration::from_secs(2);

/// The files of one group that start on one day.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DaySummary<Notes> {
    /// Changes when a file is created, finished or deleted, but not while an open file grows.
    pub digest: u64,
    /// The size of the finished files.
    pub bytes: u64,
    /// The kind's notes about the files.
    pub notes: Notes,
}

impl<Notes> DaySummary<Notes> {
    fn add<F: File<Notes = Notes>>(&mut self, file: &F) {
        let (extent, bytes) = (file.extent(), if file.is_open() { 0 } else { file.bytes() });
        let digest = [extent.series as u64, extent.first, file.time_ms().0, bytes];
        self.digest = self.digest.wrapping_add(digest.into_iter().fold(0, |hash, it| mix(hash ^ it)));
        self.bytes = self.bytes.saturating_add(bytes);
        file.note(&mut self.notes);
    }
}

/// The days of each group.
pub type Summary<F> = BTreeMap<Group, BTreeMap<Day, DaySummary<<F as File>::Notes>>>;

/// A folder's modification time when it was listed, and its summary.
type Listed<F> = (SystemTime, DaySummary<<F as File>::Notes>);

/// Builds summaries, and lists only the folders that have changed since the last one. It thereby also notices files
/// that an operator has restored or deleted.
#[derive(Debug)]
pub struct Index<F: File> {
    folders: BTreeMap<(Group, Day), Listed<F>>,
}

impl<F: File> Default for Index<F> {
    fn default() -> Self {
        Self { folders: BTreeMap::new() }
    }
}

impl<F: File> Index<F> {
    /// Summarizes the folder's finished and open files.
    pub fn refresh(&mut self, store: &Folder<F>) -> io::Result<Summary<F>> {
        let (open, mut known, mut summary) =
            (store.open_files(), std::mem::take(&mut self.folders), Summary::<F>::new());
        for group in store.groups()? {
            for day in store.days(&group)? {
                let modified = match fs::metadata(store.day_path(&group, day)) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                    metadata => metadata?.modified()?,
                };
                let is_settled = !modified.elapsed().is_ok_and(|age| age < SETTLE_TIME);
                let key = (group.clone(), day);
                let mut files = DaySummary::default();
                match known.remove(&key) {
                    Some((time, unchanged)) if time == modified => files = unchanged,
                    _ => store.finished(&group, day)?.iter().for_each(|file| files.add(file)),
                }
                if is_settled {
                    self.folders.insert(key, (modified, files.clone()));
                }
                if files.bytes > 0 {
                    summary.entry(group.clone()).or_default().insert(day, files);
                }
            }
        }
        for (group, file) in open {
            summary.entry(group).or_default().entry(file.day()).or_default().add(&file);
        }
        Ok(summary)
    }
}
