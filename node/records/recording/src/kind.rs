//! Describes recordings to the component that stores them.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use autoradio_files::{
    DataError, Extent, File, Files, FormatError, Kind, Part, Policy,
    rules::{
        copies::Stored,
        deletion::{Hold, Rules},
    },
};
use autoradio_machine::{MountName, UniqueId};
use bytes::Bytes;

use crate::{
    builder::Builder,
    disk::{Selection, select},
    file_name::FileInfo,
    format::Records,
    rules::retention::{Retention, Retentions, Settings, identity_of},
};

/// A recording file and the place where it is stored.
pub(crate) type StoredFile = Stored<FileInfo>;

pub(crate) struct Recorded;

/// What retention must know about the files of one mount and day.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct DayNotes {
    /// For each mount id, the earliest end and the shortest retention time of the finished files.
    pub oldest: BTreeMap<UniqueId, (u64, u64)>,
    /// For each mount id, the retention time of the newest file.
    pub last_keep_s: BTreeMap<UniqueId, u64>,
}

/// Returns `None` if the mount's setting may delete recordings.
pub(crate) fn hold(files: &Files<Recorded>, mount: &MountName) -> Option<Hold> {
    let catalog = files.ctx.raft.catalog();
    let own =
        files.ctx.guard.hold(mount.as_str(), &Settings::lookup(&catalog, mount).rule(&identity_of(&catalog, mount)));
    match files.held_elsewhere_s(mount) {
        0 => own,
        other_s => Some(own.unwrap_or_default()).map(|own| Hold { previous_s: own.previous_s.max(other_s), ..own }),
    }
}

impl Kind for Recorded {
    const NAME: &'static str = "recordings";
    type File = FileInfo;
    type Policy = Retentions;

    fn written_groups(files: &Files<Self>) -> BTreeSet<MountName> {
        Settings::of_recorded(&files.ctx.raft.catalog()).into_keys().collect()
    }

    fn rules(files: &Files<Self>) -> Rules {
        let catalog = files.ctx.raft.catalog();
        let recorded = Settings::of_recorded(&catalog).into_iter();
        recorded.map(|(mount, settings)| (mount.to_string(), settings.rule(&identity_of(&catalog, &mount)))).collect()
    }

    fn policy(files: &Files<Self>, mount: &MountName) -> Retentions {
        let (catalog, hold) = (files.ctx.raft.catalog(), hold(files, mount));
        let own = Retention {
            settings: Settings::lookup(&catalog, mount),
            is_confirmed: hold.is_none(),
            previous_s: hold.map_or(0, |hold| hold.previous_s),
            last_keep_s: 0,
        };
        let mut retentions = Retentions::new(own, identity_of(&catalog, mount));
        let (summary, mut newest) = (files.summary(), BTreeMap::<&UniqueId, &u64>::new());
        // Later days replace earlier ones.
        newest.extend(summary.get(mount).into_iter().flatten().flat_map(|(_, day)| &day.notes.last_keep_s));
        newest.into_iter().for_each(|(id, keep_s)| retentions.note_newest(*id, *keep_s));
        retentions
    }
}

impl Policy<FileInfo> for Retentions {
    fn note(&mut self, file: &FileInfo) {
        self.note_newest(file.mount_id, file.keep_s);
    }

    fn expiry_ms(&self, file: &FileInfo) -> u64 {
        self.of(file.mount_id).expiry_ms(file.end_ms, file.keep_s)
    }

    fn local_ms(&self) -> u64 {
        self.own.settings.rewind_s * 1_000
    }

    fn stays_local(&self, file: &FileInfo, now_ms: u64) -> bool {
        self.of(file.mount_id).settings.can_rewind_to(file.end_ms, now_ms)
    }
}

impl File for FileInfo {
    type Assembly = Builder;
    type Notes = DayNotes;

    fn parse(name: &str) -> Option<Self> {
        Self::from_name(name)
    }

    fn extent(&self) -> Extent {
        Extent { series: self.epoch.into(), first: self.first_seq, last: self.last_seq }
    }

    fn time_ms(&self) -> (u64, u64) {
        (self.start_ms, self.end_ms)
    }

    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn is_open(&self) -> bool {
        self.is_open
    }

    fn is_temporary(&self) -> bool {
        self.is_for_rewind
    }

    fn note(&self, notes: &mut DayNotes) {
        notes.last_keep_s.insert(self.mount_id, self.keep_s);
        if !self.is_open {
            let (end_ms, keep_s) = notes.oldest.entry(self.mount_id).or_insert((u64::MAX, u64::MAX));
            (*end_ms, *keep_s) = (self.end_ms.min(*end_ms), self.keep_s.min(*keep_s));
        }
    }

    fn verify(&self, data: &Bytes) -> Result<(), FormatError> {
        Records::verified(data, self).map(drop)
    }

    fn read(&self, handle: &fs::File, Part { first, last, from_ms }: Part) -> Result<Bytes, DataError> {
        select(handle, self.bytes, Selection::Blocks { first_seq: first, last_seq: last, from_ms })
    }
}
