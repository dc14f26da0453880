//! Decides which days need an export, from the index of the files that the archive already has.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The archive's folder for sessions.
const FOLDER: &str = "sessions";
/// The key of the index. It is outside the folder, so that a wildcard in the folder matches only sessions.
pub(crate) const INDEX_KEY: &str = "sessions-index.json";
const INDEX_VERSION: u32 = 1;
/// A day with more sessions is split into files for equal times. A file is built in memory, and then has about 10 MB.
const SESSIONS_PER_FILE: u64 = 250_000;
/// The most files for one day, which is one for each minute.
const FILES_MAX: u64 = 1_440;

/// A finished day that has listeners.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Day {
    /// The date in the cluster's time zone.
    pub(crate) date: String,
    pub(crate) from_ms: i64,
    pub(crate) until_ms: i64,
    /// This figure and the next grow when late records arrive.
    pub(crate) listened_ms: u64,
    pub(crate) sessions: u64,
}

/// A day, and the name of its files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Export {
    name: String,
    pub(crate) day: Day,
}

/// One file of an export.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct File {
    pub(crate) key: String,
    pub(crate) from_ms: i64,
    pub(crate) until_ms: i64,
}

impl Export {
    pub(crate) fn files(&self) -> impl Iterator<Item = File> {
        let Day { from_ms, until_ms, sessions, .. } = self.day;
        let count = sessions.div_ceil(SESSIONS_PER_FILE).clamp(1, FILES_MAX).cast_signed();
        let bound = move |part: i64| from_ms + (until_ms - from_ms) * part / count;
        (1..=count).map(move |part| {
            let suffix = if part == 1 { String::new() } else { format!(".part{part}") };
            File {
                key: format!("{FOLDER}/{}{suffix}.csv.gz", self.name),
                from_ms: bound(part - 1),
                until_ms: bound(part),
            }
        })
    }
}

/// Why the index cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum IndexError {
    #[error("{INDEX_KEY} in the archive is invalid ({0}); delete that object to export all days again")]
    Invalid(#[from] serde_json::Error),
    #[error("{INDEX_KEY} in the archive has format version {0}, which this release cannot read; upgrade this node")]
    TooNew(u32),
}

/// The exported days, by the name of their files. The index is stored in the archive, so any replica can take over.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Index {
    version: u32,
    days: BTreeMap<String, Day>,
}

impl Default for Index {
    fn default() -> Self {
        Self { version: INDEX_VERSION, days: BTreeMap::new() }
    }
}

impl Index {
    pub(crate) fn decode(bytes: &[u8]) -> Result<Self, IndexError> {
        #[derive(Deserialize)]
        struct Header {
            version: u32,
        }
        match serde_json::from_slice::<Header>(bytes)?.version {
            ..=INDEX_VERSION => Ok(serde_json::from_slice(bytes)?),
            version => Err(IndexError::TooNew(version)),
        }
    }

    pub(crate) fn encode(&self) -> Result<Vec<u8>, IndexError> {
        Ok(serde_json::to_vec(self)?)
    }

    pub(crate) fn add(&mut self, export: Export) {
        self.days.insert(export.name, export.day);
    }

    /// The export that `day` needs, if any.
    ///
    /// No file is replaced by one with less listening, because the archive may have the only copy. After a change of
    /// time zone, files keep their old bounds, and the next file starts where they end.
    pub(crate) fn needed(&self, day: &Day) -> Option<Export> {
        let overlapping = self.days.iter().filter(|(_, old)| old.from_ms < day.until_ms && day.from_ms < old.until_ms);
        match overlapping.max_by_key(|(_, old)| old.until_ms) {
            Some((name, old)) if old.until_ms == day.until_ms && old.from_ms >= day.from_ms => {
                let has_grown = (day.listened_ms, day.sessions) > (old.listened_ms, old.sessions);
                // The number of files must not shrink, because the last one would stay in the archive.
                let day = Day { from_ms: old.from_ms, sessions: day.sessions.max(old.sessions), ..day.clone() };
                has_grown.then(|| Export { name: name.clone(), day })
            }
            Some((_, old)) if old.until_ms >= day.until_ms => None,
            earlier => {
                let from_ms = earlier.map_or(day.from_ms, |(_, old)| old.until_ms);
                let mut names = [day.date.clone()].into_iter().chain((2..).map(|n: u32| format!("{}.{n}", day.date)));
                let name = names.find(|name| !self.days.contains_key(name))?;
                Some(Export { name, day: Day { from_ms, ..day.clone() } })
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn day(date: &str, from_ms: i64, listened_ms: u64) -> Day {
        Day { date: date.into(), from_ms, until_ms: from_ms + 24, listened_ms, sessions: 1 }
    }

    /// Exports `day` if that is needed, and returns the files.
    fn export(index: &mut Index, day: &Day) -> Vec<String> {
        let Some(export) = index.needed(day) else { return Vec::new() };
        let files = export.files().map(|file| format!("{} {}..{}", file.key, file.from_ms, file.until_ms)).collect();
        index.add(export);
        files
    }

    #[test]
    fn day_is_exported_again_only_if_it_has_grown() {
        let mut index = Index::default();
        assert_eq!(export(&mut index, &day("27", 0, 5)), ["sessions/27.csv.gz 0..24"]);
        assert_eq!(export(&mut index, &day("27", 0, 5)), [""; 0]);
        assert_eq!(export(&mut index, &day("27", 0, 4)), [""; 0]);
        assert_eq!(export(&mut index, &day("27", 0, 6)), ["sessions/27.csv.gz 0..24"]);
        assert_eq!(export(&mut index, &day("28", 24, 1)), ["sessions/28.csv.gz 24..48"]);
    }

    #[test]
    fn change_of_time_zone_leaves_no_gap_and_no_overlap() {
        let (mut west, mut east) = (Index::default(), Index::default());
        for index in [&mut west, &mut east] {
            export(index, &day("27", 0, 5));
        }
        assert_eq!(export(&mut west, &day("26", -19, 9)), [""; 0]);
        assert_eq!(export(&mut west, &day("27", 5, 9)), ["sessions/27.2.csv.gz 24..29"]);
        assert_eq!(export(&mut west, &day("27", 5, 9)), [""; 0]);
        assert_eq!(export(&mut west, &day("27", 5, 10)), ["sessions/27.2.csv.gz 24..29"]);
        assert_eq!(export(&mut west, &day("28", 29, 9)), ["sessions/28.csv.gz 29..53"]);
        assert_eq!(export(&mut east, &day("27", -2, 9)), [""; 0]);
        assert_eq!(export(&mut east, &day("28", 22, 9)), ["sessions/28.csv.gz 24..46"]);
    }

    #[test]
    fn busy_day_is_split_into_consecutive_files() {
        let mut index = Index::default();
        let files = ["sessions/27.csv.gz 0..12", "sessions/27.part2.csv.gz 12..24"];
        assert_eq!(export(&mut index, &Day { sessions: SESSIONS_PER_FILE + 1, ..day("27", 0, 5) }), files);
        assert_eq!(export(&mut index, &day("27", 0, 6)), files);
    }

    #[test]
    fn index_of_version_1_opens_and_others_are_rejected() {
        let stored = include_str!("../../fixtures/sessions-index-v1.json").trim_end().as_bytes();
        let index = Index::decode(stored).unwrap();
        assert_eq!((index.days["2026-12-27"].sessions, index.encode().unwrap().as_slice()), (3, stored));
        assert!(matches!(Index::decode(br#"{"version":2}"#), Err(IndexError::TooNew(2))));
        assert!(matches!(Index::decode(b"<html>"), Err(IndexError::Invalid(_))));
    }
}
