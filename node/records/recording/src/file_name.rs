//! The names of recording files. A name states which frames the file holds, so a folder listing is a complete index.

use std::{fmt, ops::RangeInclusive};

use autoradio_files::layout::{Day, day_of};
use autoradio_machine::{Recording, UniqueId};
use autoradio_media::Position;
use serde::{Deserialize, Serialize};

/// A file ends at this size, because whole files are read into memory.
pub(crate) const FILE_BYTES: u64 = 32 << 20;
/// How far a search for files extends beyond the requested time.
pub(crate) const MARGIN_MS: u64 = 3_600_000;
const EXTENSION: &str = ".rec";
/// Marks a file that is still being written. Such a name occurs in listings, but never on disk.
const OPEN_EXTENSION: &str = ".open";

/// The days on which the files start that can overlap a time range. A file is much shorter than the margin.
pub(crate) fn days_around(from_ms: u64, until_ms: u64) -> RangeInclusive<Day> {
    day_of(from_ms.saturating_sub(MARGIN_MS))..=day_of(until_ms.saturating_add(MARGIN_MS))
}

/// What a reader must know about an epoch's source to choose between the sides of a partition. The fields are those of
/// `EpochSource`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct RecordedSource {
    /// The priority of the source's claim.
    pub priority: i32,
    /// The start of the DJ's slot, or of the show whose content the source played.
    pub slot_start_ms: Option<u64>,
    /// Whether the source sends again what a dead node had not replicated.
    pub resends: bool,
}

impl RecordedSource {
    /// As `Origin::rank`.
    pub(crate) fn rank(self) -> (i32, Option<u64>) {
        (self.priority, self.slot_start_ms)
    }

    fn parse(text: &str) -> Option<Self> {
        let [priority, slot_start_ms, resends] = text.split('_').collect::<Vec<_>>().try_into().ok()?;
        let slot_start_ms = Some(slot_start_ms.parse().ok()?).filter(|start_ms| *start_ms > 0);
        Some(Self { priority: priority.parse().ok()?, slot_start_ms, resends: resends == "1" })
    }
}

/// The description of a file that holds consecutive frames of one epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileInfo {
    pub epoch: u64,
    pub first_seq: u64,
    pub last_seq: u64,
    pub start_ms: u64,
    pub end_ms: u64,
    /// The last frame before the epoch. Earlier releases omit it for a merge epoch.
    pub continues: Option<Position>,
    /// The retention time that was set when the frames were recorded.
    pub keep_s: u64,
    pub bytes: u64,
    pub is_fallback: bool,
    /// Whether the mount had `rewind` but no `record`. Such files are not archived.
    pub is_for_rewind: bool,
    pub is_open: bool,
    /// The mount that played the frames. Other mounts may have had its name.
    pub mount_id: UniqueId,
    /// Set only together with `mount_id`.
    pub source: Option<RecordedSource>,
}

impl FileInfo {
    pub(crate) fn recording(&self) -> Recording {
        Recording { mount_id: self.mount_id, start_ms: self.start_ms, is_fallback: self.is_fallback }
    }

    pub(crate) fn last(&self) -> Position {
        Position { epoch: self.epoch, seq: self.last_seq }
    }

    /// Returns `None` for any name that [`fmt::Display`] does not produce.
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        let is_open = name.ends_with(OPEN_EXTENSION);
        let stem = name.strip_suffix(if is_open { OPEN_EXTENSION } else { EXTENSION })?;
        let (stem, mount_id) = stem.split_once('-').unwrap_or((stem, "0"));
        let (mount_id, source) = mount_id.split_once('_').unwrap_or((mount_id, ""));
        let (numbers, flags) = stem.rsplit_once('_')?;
        let numbers: Vec<u64> = numbers.split('_').map(|number| number.parse().ok()).collect::<Option<_>>()?;
        let [start_ms, duration_ms, epoch, first_seq, last_seq, after_epoch, after_seq, keep_s, bytes] =
            numbers.try_into().ok()?;
        let file = Self {
            epoch,
            first_seq,
            last_seq,
            start_ms,
            end_ms: start_ms.checked_add(duration_ms)?,
            continues: (after_epoch > 0).then_some(Position { epoch: after_epoch, seq: after_seq }),
            keep_s,
            bytes,
            is_fallback: flags.starts_with('f'),
            is_for_rewind: flags.ends_with('w'),
            is_open,
            mount_id: mount_id.parse().ok()?,
            source: RecordedSource::parse(source),
        };
        (first_seq <= last_seq && last_seq < u64::MAX && file.to_string() == name).then_some(file)
    }
}

impl fmt::Display for FileInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { epoch, first_seq, last_seq, start_ms, keep_s, bytes, .. } = self;
        let (duration_ms, after) = (self.end_ms.saturating_sub(*start_ms), self.continues.unwrap_or_default());
        write!(f, "{start_ms}_{duration_ms}_{epoch}_{first_seq}_{last_seq}_{}_{}", after.epoch, after.seq)?;
        let source = if self.is_fallback { 'f' } else { 's' };
        let purpose = if self.is_for_rewind { 'w' } else { 'r' };
        write!(f, "_{keep_s}_{bytes}_{source}{purpose}")?;
        if !self.mount_id.is_none() {
            write!(f, "-{}", self.mount_id)?;
            if let Some(RecordedSource { priority, slot_start_ms, resends }) = self.source {
                write!(f, "_{priority}_{}_{}", slot_start_ms.unwrap_or(0), u8::from(resends))?;
            }
        }
        f.write_str(if self.is_open { OPEN_EXTENSION } else { EXTENSION })
    }
}

#[cfg(test)]
mod tests {
    use autoradio_files::{
        File,
        layout::{day_folder, parse_day_folder},
    };

    use super::*;

    #[test]
    fn names_round_trip_and_other_names_are_ignored() {
        let name = "1798404300000_600012_77_5_900_70_3_3628800_9600000_fr.rec";
        let file = FileInfo::parse(name).unwrap();
        assert_eq!((file.end_ms, file.continues), (1_798_404_900_012, Some(Position { epoch: 70, seq: 3 })));
        assert_eq!((file.to_string().as_str(), day_folder(file.day()).as_str()), (name, "2026-12-27"));
        assert_eq!(parse_day_folder("2026-12-27"), Some(file.day()));
        let with_id = FileInfo { mount_id: UniqueId(0xab), ..file };
        assert_eq!(with_id.to_string(), name.replace(".rec", "-00000000000000ab.rec"));
        assert_eq!(FileInfo::parse(&with_id.to_string()), Some(with_id));
        let source = Some(RecordedSource { priority: -5, slot_start_ms: Some(9), resends: true });
        let with_source = FileInfo { source, ..with_id };
        assert_eq!(with_source.to_string(), name.replace(".rec", "-00000000000000ab_-5_9_1.rec"));
        assert_eq!(FileInfo::parse(&with_source.to_string()), Some(with_source));
        for other in [
            "1_1_1_1_1_0_0_1_1_sr-00000000000000ab_5.rec",
            "",
            "1_1_1_1_1_0_0_1_1_sr-ab.rec",
            "notes.txt",
            "../1_1_1_1_1_0_0_1_1_sr.rec",
            "1_1_1_9_1_0_0_1_1_sr.rec",
            "1_1_sr.rec",
        ] {
            assert_eq!(FileInfo::parse(other), None, "{other}");
        }
    }
}
