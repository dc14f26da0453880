//! A summary of this node's files with one entry per mount and day. It is the only index that stays in memory.

use std::{
    collections::BTreeMap,
    fs, io,
    time::{Duration, SystemTime},
};

use autoradio_machine::{MountName, UniqueId};
use autoradio_placement::seeded_hash::mix;

use super::store::Store;
use crate::file_name::{Day, FileInfo};

/// A folder that changed more recently is listed again, because a second change could get the same modification time.
const SETTLE_TIME: Duration = Duration::from_secs(2);

/// The files of one mount that start on one day.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DaySummary {
    /// Changes when a file is created, finished or deleted, but not while an open file grows.
    pub digest: u64,
    /// The size of the finished files.
    pub bytes: u64,
    /// For each mount id, the earliest end and the shortest retention time of the finished files.
    pub oldest: BTreeMap<UniqueId, (u64, u64)>,
    /// For each mount id, the retention time of the newest file.
    pub last_keep_s: BTreeMap<UniqueId, u64>,
}

impl DaySummary {
    fn add(&mut self, file: &FileInfo) {
        let end = if file.is_open { 0 } else { file.bytes };
        let digest = [file.epoch, file.first_seq, file.start_ms, end].into_iter().fold(0, |hash, it| mix(hash ^ it));
        self.digest = self.digest.wrapping_add(digest);
        self.last_keep_s.insert(file.mount_id, file.keep_s);
        if !file.is_open {
            let (end_ms, keep_s) = self.oldest.entry(file.mount_id).or_insert((u64::MAX, u64::MAX));
            (*end_ms, *keep_s) = (file.end_ms.min(*end_ms), file.keep_s.min(*keep_s));
            self.bytes = self.bytes.saturating_add(file.bytes);
        }
    }
}

pub(crate) type Summary = BTreeMap<MountName, BTreeMap<Day, DaySummary>>;

/// Builds summaries, and lists only the folders that have changed since the last one. It thereby also notices files
/// that an operator has restored or deleted.
#[derive(Debug, Default)]
pub(crate) struct Index {
    folders: BTreeMap<(MountName, Day), (SystemTime, DaySummary)>,
}

impl Index {
    pub(crate) fn refresh(&mut self, store: &Store) -> io::Result<Summary> {
        let (open, mut known, mut summary) = (store.open_files(), std::mem::take(&mut self.folders), Summary::new());
        for mount in store.mounts()? {
            for day in store.days(&mount)? {
                let modified = match fs::metadata(store.day_path(&mount, day)) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                    metadata => metadata?.modified()?,
                };
                let is_settled = !modified.elapsed().is_ok_and(|age| age < SETTLE_TIME);
                let key = (mount.clone(), day);
                let mut files = DaySummary::default();
                match known.remove(&key) {
                    Some((time, unchanged)) if time == modified => files = unchanged,
                    _ => store.finished(&mount, day)?.iter().for_each(|file| files.add(file)),
                }
                if is_settled {
                    self.folders.insert(key, (modified, files.clone()));
                }
                if !files.oldest.is_empty() {
                    summary.entry(mount.clone()).or_default().insert(day, files);
                }
            }
        }
        for (mount, file) in open {
            summary.entry(mount).or_default().entry(file.day()).or_default().add(&file);
        }
        Ok(summary)
    }
}
