//! Describes tracks to the component that stores them.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_files::{Files, Kind, Policy, layout::Group, rules::deletion::Rules};
use autoradio_machine::library::AudioId;
use autoradio_placement::status::data_copies::TRACKS;

use crate::file::{TrackFile, group_of, group_start, group_starts, ids_of};
use crate::retention::collections;

/// Audio that was replaced stays for this long. So does that of a deleted track in a cluster that has no bin yet.
pub const UNDO_MS: u64 = 24 * 3_600_000;

pub(crate) struct Tracks;

/// The retention of one group.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Retention {
    discarded: BTreeMap<AudioId, u64>,
    is_archive_enough: bool,
}

impl Kind for Tracks {
    const NAME: &'static str = TRACKS;
    const HAS_NAMED_GROUPS: bool = false;
    type File = TrackFile;
    type Policy = Retention;

    fn written_groups(files: &Files<Self>) -> BTreeSet<Group> {
        let (library, bin) = files.ctx.raft.with_catalog(|catalog| (catalog.library.clone(), catalog.bin.clone()));
        let now_ms = files.now_ms();
        let tracks = group_starts().filter_map(|first| library.tracks.range(first..).next().map(|(id, _)| *id));
        let tracks = tracks.chain(group_starts().filter_map(|first| bin.track_from(first)));
        // Audio that is being stored is listed as discarded.
        let unexpired = library.discarded.iter().filter(|(_, ms)| **ms > now_ms).map(|(audio, _)| audio.track);
        let clips = library.clips().chain(bin.episodes().flat_map(|(_, item)| item.episode.clips()));
        let starts: BTreeSet<_> = tracks.chain(clips.map(|it| it.id)).chain(unexpired).map(group_start).collect();
        starts.into_iter().map(group_of).collect()
    }

    fn rules(files: &Files<Self>) -> Rules {
        let (catalog, bin) = (files.ctx.raft.catalog(), crate::bin::rule(&files.ctx.raft.settings()));
        collections(&catalog).iter().map(|it| (it.subject(), it.rule())).chain([bin]).collect()
    }

    fn policy(files: &Files<Self>, group: &Group) -> Retention {
        let all = files.ctx.raft.with_catalog(|catalog| catalog.library.discarded.clone());
        let range = ids_of(group)
            .map(|(first, last)| AudioId { track: first, added_ms: 0 }..=AudioId { track: last, added_ms: u64::MAX });
        let discarded = range.into_iter().flat_map(|range| all.range(range)).map(|(audio, ms)| (*audio, *ms)).collect();
        Retention { discarded, is_archive_enough: files.ctx.raft.settings().library_cache_bytes.is_some() }
    }
}

impl Policy<TrackFile> for Retention {
    fn note(&mut self, _: &TrackFile) {}

    fn expiry_ms(&self, file: &TrackFile) -> u64 {
        self.discarded.get(&file.audio).copied().unwrap_or(u64::MAX)
    }

    fn local_ms(&self) -> u64 {
        0
    }

    fn stays_local(&self, _: &TrackFile, _: u64) -> bool {
        !self.is_archive_enough
    }
}
