//! Lists the audio that the index refers to. This module does no IO.

use std::collections::BTreeSet;

use autoradio_machine::{
    Catalog,
    bin::{BinId, Item},
    library::{AudioId, BroadcastKey, Clip, Track, TrackId},
};
use autoradio_placement::status::missing_audio::MissingAudio;

use crate::{
    file::audio_blocks,
    retention::{Collection, collections},
};

/// The entry of the index that refers to some audio.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AudioUse {
    /// The track with the audio's id.
    Track,
    /// An episode. If it is trimmed, it has two clips.
    Episode(BroadcastKey),
    /// The file that was uploaded for a broadcast.
    Upload(BroadcastKey),
}

/// Audio that must exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NeededAudio {
    /// Its id.
    pub audio: AudioId,
    /// The number of its blocks, without a cover. A track plays without that.
    pub(crate) blocks: u32,
    /// The item that needs it.
    pub used_by: AudioUse,
}

impl NeededAudio {
    /// The audio of a track.
    #[must_use]
    pub fn of_track(id: TrackId, track: &Track) -> Self {
        Self { audio: track.audio(id), blocks: audio_blocks(track.bytes), used_by: AudioUse::Track }
    }

    /// The audio of an episode or an upload.
    #[must_use]
    pub fn of_clip(clip: &Clip, used_by: AudioUse) -> Self {
        Self { used_by, ..Self::of_track(clip.id, &clip.track) }
    }

    /// Counts the tracks and the episodes that need this audio.
    #[must_use]
    pub fn count(all: &[Self]) -> MissingAudio {
        let others = BTreeSet::from_iter(all.iter().map(|it| it.used_by).filter(|it| *it != AudioUse::Track));
        MissingAudio { tracks: all.iter().filter(|it| it.used_by == AudioUse::Track).count(), episodes: others.len() }
    }
}

/// The audio of all tracks, and of the episodes and uploads of existing shows.
#[must_use]
pub fn needed_audio(catalog: &Catalog) -> Vec<NeededAudio> {
    let tracks = catalog.library.tracks.iter().map(|(id, track)| NeededAudio::of_track(*id, track));
    with_broadcasts(tracks.collect(), catalog, |collection| collection.owner.is_some())
}

/// The audio with which the items in the bin would return.
#[must_use]
pub fn audio_in_bin(catalog: &Catalog) -> Vec<NeededAudio> {
    let tracks = catalog.bin.entries.values().filter_map(|entry| match &entry.item {
        Item::Track { id, track } => Some(NeededAudio::of_track(*id, track)),
        _ => None,
    });
    let episodes = catalog.bin.episodes().flat_map(|(_, item)| {
        item.episode.clips().map(move |clip| NeededAudio::of_clip(clip, AudioUse::Episode(item.key)))
    });
    with_broadcasts(tracks.chain(episodes).collect(), catalog, |it| it.owner.is_none() && !it.in_bin.is_empty())
}

/// Adds the episodes and uploads of some shows.
fn with_broadcasts(
    mut needed: Vec<NeededAudio>,
    catalog: &Catalog,
    is_included: impl Fn(&Collection<'_>) -> bool,
) -> Vec<NeededAudio> {
    let library = &catalog.library;
    for collection in collections(catalog).iter().filter(|it| is_included(it)) {
        for (key, episode) in collection.entries(&library.episodes) {
            needed.extend(episode.clips().map(|clip| NeededAudio::of_clip(clip, AudioUse::Episode(*key))));
        }
        let uploads = collection.entries(&library.uploads);
        needed.extend(uploads.map(|(key, clip)| NeededAudio::of_clip(clip, AudioUse::Upload(*key))));
    }
    needed
}

fn covers(catalog: &Catalog) -> impl Iterator<Item = AudioId> {
    let deleted = catalog.bin.entries.values().filter_map(|entry| match &entry.item {
        Item::Track { id, track } => track.cover_audio(*id),
        _ => None,
    });
    catalog.library.tracks.iter().filter_map(|(id, track)| track.cover_audio(*id)).chain(deleted)
}

/// The separate covers of tracks, also in the bin. Each is stored as audio of one block.
pub(crate) fn separate_covers(catalog: &Catalog) -> Vec<NeededAudio> {
    covers(catalog).map(|audio| NeededAudio { audio, blocks: 1, used_by: AudioUse::Track }).collect()
}

/// All audio and separate covers that the index or the bin refers to.
pub fn referenced_audio(catalog: &Catalog) -> impl Iterator<Item = AudioId> {
    let tracks = catalog.library.tracks.iter().map(|(id, track)| track.audio(*id));
    let deleted = catalog.bin.entries.keys().filter_map(|id| match id {
        BinId::Track(audio) => Some(*audio),
        BinId::Other(_) => None,
    });
    let clips = catalog.library.clips().chain(catalog.bin.episodes().flat_map(|(_, item)| item.episode.clips()));
    tracks.chain(clips.map(Clip::audio)).chain(deleted).chain(covers(catalog))
}
