//! Decides what leaves the bin, and which audio goes with it. This module does no IO.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_files::rules::deletion::Rule;
use autoradio_machine::{
    Catalog, Setting,
    bin::{BinId, BinWrite, ENTRIES_MAX, Item},
    library::{AudioId, Clip, LibraryWrite},
};
use autoradio_placement::settings::ClusterSettings;

use crate::{
    release_cover,
    retention::{Collection, collections},
};

/// The most entries, episodes or uploads in one command. An episode has up to three clips, which have keys of their own.
const ITEMS_PER_WRITE: usize = LibraryWrite::ENTRIES_MAX / 6;

/// The setting in the ledger of the deletion guard.
pub(crate) fn rule(settings: &ClusterSettings) -> (String, Rule) {
    let keep_s = settings.bin_retention.map_or(u64::MAX, |time| time.as_secs());
    (Setting::BinRetention.name().into(), Rule { keep_s, scope: 0 })
}

/// The entries that were deleted at or before a time, and the oldest ones beyond the bin's limit.
#[must_use]
pub fn expired(catalog: &Catalog, deleted_by_ms: Option<u64>) -> BTreeSet<BinId> {
    let entries = &catalog.bin.entries;
    let surplus = entries.len().saturating_sub(ENTRIES_MAX);
    let is_old = |deleted_ms: u64| deleted_by_ms.is_some_and(|limit_ms| deleted_ms <= limit_ms);
    let all = entries.iter().map(|(id, entry)| (entry.deleted_ms, *id));
    let mut oldest = Vec::from_iter(all.filter(|(deleted_ms, _)| surplus > 0 || is_old(*deleted_ms)));
    oldest.sort_unstable();
    oldest.truncate(oldest.partition_point(|(deleted_ms, _)| is_old(*deleted_ms)).max(surplus));
    oldest.into_iter().map(|(_, id)| id).collect()
}

/// The size of the audio of each entry that has any.
#[must_use]
pub fn sizes(catalog: &Catalog) -> BTreeMap<BinId, u64> {
    let tracks = catalog.bin.entries.iter().filter_map(|(id, entry)| match &entry.item {
        Item::Track { track, .. } => Some((*id, track.bytes)),
        Item::Episode(item) => Some((*id, item.episode.clips().map(|clip| clip.track.bytes).sum::<u64>())),
        _ => None,
    });
    let mut sizes = BTreeMap::from_iter(tracks);
    for collection in collections(catalog) {
        if let Some(id) = collection.in_bin.first() {
            *sizes.entry(*id).or_default() += collection.clips(catalog).map(|clip| clip.track.bytes).sum::<u64>();
        }
    }
    sizes
}

/// The next command that removes some of these entries for good, or `None` if the bin has none of them. Their audio may
/// be deleted from `from_ms` on. An entry goes after its episodes, so an interruption leaves none of these behind.
#[must_use]
pub fn next_removal(catalog: &Catalog, ids: &BTreeSet<BinId>, from_ms: u64) -> Option<BinWrite> {
    let mut present = ids.iter().filter_map(|id| Some((*id, catalog.bin.entries.get(id)?.item.owner()))).peekable();
    let owner = present.peek()?.1;
    let batch = Vec::from_iter(present.filter(|it| it.1 == owner).map(|(id, _)| id).take(ITEMS_PER_WRITE));
    let start = LibraryWrite::new(owner.cloned(), catalog.revision);
    let is_given_up = |it: &Collection<'_>| {
        it.in_bin.iter().all(|id| ids.contains(id)) && it.in_bin.iter().any(|id| batch.contains(id))
    };
    if let Some(collection) = collections(catalog).into_iter().find(is_given_up) {
        let episodes = collection.entries(&catalog.library.episodes).take(ITEMS_PER_WRITE);
        let write = episodes.fold(start, |write, (key, episode)| write.episode(*key, Some(episode), None, from_ms));
        let uploads = collection.entries(&catalog.library.uploads).take(ITEMS_PER_WRITE);
        let write = uploads.fold(write, |write, (key, clip)| write.upload(*key, Some(clip), None, from_ms));
        return Some(BinWrite::new(write, None, &[]).while_in_bin(&collection.in_bin));
    }
    let is_in_use = |audio: &AudioId| {
        catalog.library.tracks.get(&audio.track).is_some_and(|track| track.added_ms == audio.added_ms)
    };
    let write = batch.iter().fold(start, |write, entry| {
        let Some(Item::Track { id, track }) = catalog.bin.entries.get(entry).map(|it| &it.item) else { return write };
        let present = catalog.library.tracks.get(id).map(|it| &**it);
        let write = release_cover(write, catalog, track.cover_audio(*id), present, &batch, from_ms);
        if is_in_use(&track.audio(*id)) { write } else { write.discard(track.audio(*id), Some(from_ms)) }
    });
    let write = released_clips(catalog, &batch).into_iter().fold(write, |write, it| write.discard(it, Some(from_ms)));
    Some(BinWrite::new(write, None, &batch))
}

/// The audio that only the episodes among these entries have. A backup may have brought the same episode back.
fn released_clips(catalog: &Catalog, leaving: &[BinId]) -> BTreeSet<AudioId> {
    let (gone, staying): (Vec<_>, Vec<_>) = catalog.bin.episodes().partition(|(id, _)| leaving.contains(id));
    let present = gone.iter().filter_map(|(_, item)| catalog.library.episodes.get(&item.key));
    let kept = staying.iter().map(|(_, item)| &item.episode).chain(present);
    let kept = BTreeSet::from_iter(kept.flat_map(|episode| episode.clips()).map(Clip::audio));
    let all = gone.iter().flat_map(|(_, item)| item.episode.clips()).map(Clip::audio);
    all.filter(|audio| !kept.contains(audio)).collect()
}
