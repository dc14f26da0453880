//! Compares the audio that the index refers to with the stored files (invariant 15).

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use autoradio_files::{
    DataError, ObjectFiles, ObjectStore,
    layout::{Day, Group, day_of},
    rules::copies::Holder,
};
use autoradio_machine::{Catalog, NodeId, library::AudioId};
use autoradio_placement::{
    nodes::eligibility::is_alive,
    status::{data_copies::FILE_COPIES, missing_audio::MissingAudio},
};
use autoradio_runtime::aligned;
use futures_util::future::BoxFuture;
use tokio::task::spawn_blocking;

use crate::{
    Library, Shared,
    file::{TrackFile, group_of},
    kind::Tracks,
    needed::{NeededAudio, needed_audio},
};

const INTERVAL: Duration = Duration::from_secs(10);
/// How long a folder's listing counts while no node reports a change. The archive reports none, and each request to it
/// may cost money.
const LISTING_TRUSTED: Duration = Duration::from_secs(6 * 3_600);
/// The same for a folder that lacked some audio.
const SHORT_LISTING_TRUSTED: Duration = Duration::from_secs(600);

/// The files of one group and one day.
pub(crate) type Folder = (Group, Day);

/// The audio that was not found, and the archive's error if it could not be searched.
type OutOfReach = (Vec<NeededAudio>, Option<DataError>);

/// The result of this node's last scan of a folder.
struct Listing {
    holders: Vec<(NodeId, u64)>,
    complete: BTreeSet<AudioId>,
    at: Instant,
}

/// The results of the last round.
#[derive(Default)]
pub(crate) struct Census {
    /// Set only on the node that counts for the cluster.
    pub(crate) missing: Option<MissingAudio>,
    pub(crate) bin_bytes: u64,
}

pub(crate) fn by_folder(needed: &[NeededAudio]) -> BTreeMap<Folder, Vec<NeededAudio>> {
    let mut folders = BTreeMap::<_, Vec<_>>::new();
    for it in needed {
        folders.entry((group_of(it.audio.track), day_of(it.audio.added_ms))).or_default().push(*it);
    }
    folders
}

/// The number of holders of the audio's rarest block. `files` is sorted, and has one entry for each copy of a file.
fn copies(needed: &NeededAudio, files: &[(TrackFile, Holder)]) -> usize {
    let own = &files[files.partition_point(|(file, _)| file.audio < needed.audio)..];
    let own = &own[..own.partition_point(|(file, _)| file.audio == needed.audio)];
    // A block can have fewer holders than the one before it only behind the end of a file.
    let edges = own.iter().map(|(file, _)| file.last + 1).chain([0]).filter(|block| *block < needed.blocks);
    let holders_of = |block| {
        let holders = own.iter().filter(|(file, _)| (file.first..=file.last).contains(&block));
        let holders = BTreeSet::from_iter(holders.map(|(_, holder)| *holder));
        if holders.contains(&Holder::Archive) { FILE_COPIES.max(holders.len()) } else { holders.len() }
    };
    edges.map(holders_of).min().unwrap_or(FILE_COPIES)
}

impl Shared {
    /// The audio of one folder that has fewer than `wanted` copies among these holders.
    async fn short_in_folder(
        &self,
        (group, day): &Folder,
        mut needed: Vec<NeededAudio>,
        holders: Vec<Holder>,
        wanted: usize,
    ) -> Result<Vec<NeededAudio>, DataError> {
        let (mut holders, mut files) = (holders.into_iter(), Vec::new());
        while let Some(holder) = holders.next().filter(|_| !needed.is_empty()) {
            files.extend(self.files.list(holder, group, *day..=*day).await?.iter().map(|it| (it.file, it.holder)));
            files.sort_unstable();
            needed.retain(|it| copies(it, &files) < wanted);
        }
        Ok(needed)
    }

    pub(crate) async fn short_on_reachable_nodes(
        &self,
        needed: &[NeededAudio],
        wanted: usize,
        archive: Option<Holder>,
    ) -> Result<Vec<NeededAudio>, DataError> {
        let (view, mut short) = (self.files.ctx.view.now(), Vec::new());
        let nodes = view.catalog.members.keys().copied().filter(|node| *node == view.me || is_alive(&view, *node));
        let holders = Vec::from_iter(nodes.map(Holder::Node).chain(archive));
        for (folder, needed) in by_folder(needed) {
            short.extend(self.short_in_folder(&folder, needed, holders.clone(), wanted).await?);
        }
        Ok(short)
    }

    /// See [`Library::missing`]. A folder is listed again unless it is unchanged since its entry in `known`. If that
    /// entry lacks some audio, it counts only with `trusts_short_listings`.
    async fn find_missing(
        &self,
        folders: &BTreeMap<Folder, Vec<NeededAudio>>,
        known: &mut BTreeMap<Folder, Listing>,
        trusts_short_listings: bool,
    ) -> Result<Vec<NeededAudio>, DataError> {
        if let Some(node) = self.files.unsurveyed_node().filter(|_| !folders.is_empty()) {
            return Err(DataError::Peer { node, reason: "it has not reported its files yet".into() });
        }
        let mut missing = Vec::new();
        known.retain(|folder, _| folders.contains_key(folder));
        for (folder, needed) in folders {
            let holders = self.files.holders_of(&folder.0, folder.1);
            let is_current = |listing: &Listing| {
                let is_short = needed.iter().any(|it| !listing.complete.contains(&it.audio));
                let trusted = if is_short { SHORT_LISTING_TRUSTED } else { LISTING_TRUSTED };
                listing.holders == holders && listing.at.elapsed() < trusted && (trusts_short_listings || !is_short)
            };
            let listing = match known.remove(folder).filter(is_current) {
                Some(listing) => listing,
                None => {
                    let asked = holders.iter().map(|(node, _)| Holder::Node(*node)).chain([Holder::Archive]).collect();
                    let mut complete = BTreeSet::from_iter(needed.iter().map(|it| it.audio));
                    for short in self.short_in_folder(folder, needed.clone(), asked, 1).await? {
                        complete.remove(&short.audio);
                    }
                    Listing { holders, complete, at: Instant::now() }
                }
            };
            missing.extend(needed.iter().filter(|it| !listing.complete.contains(&it.audio)));
            known.insert(folder.clone(), listing);
        }
        Ok(missing)
    }
}

impl Library {
    /// The audio of which some part is on no reachable node, and not in the archive.
    pub fn missing<'a>(&'a self, needed: &'a [NeededAudio]) -> BoxFuture<'a, Result<Vec<NeededAudio>, DataError>> {
        Box::pin(async move {
            self.0.files.refresh_holders().await?;
            // A node's summary is a few seconds old, and may lack a track that it has just received.
            let suspects = self.0.find_missing(&by_folder(needed), &mut BTreeMap::new(), false).await?;
            self.short_of_copies(&suspects, 1).await
        })
    }

    /// The audio of which some part has fewer than `wanted` copies. The archive counts as enough copies.
    pub fn short_of_copies<'a>(
        &'a self,
        needed: &'a [NeededAudio],
        wanted: usize,
    ) -> BoxFuture<'a, Result<Vec<NeededAudio>, DataError>> {
        Box::pin(self.0.short_on_reachable_nodes(needed, wanted, Some(Holder::Archive)))
    }

    /// Like [`Self::missing`], for work that must go on while the archive fails. The archive then counts as empty, and
    /// the result includes its error.
    pub fn missing_or_out_of_reach<'a>(
        &'a self,
        needed: &'a [NeededAudio],
    ) -> BoxFuture<'a, Result<OutOfReach, DataError>> {
        Box::pin(async move {
            match self.missing(needed).await {
                Err(error @ DataError::Peer { .. }) => Err(error),
                Err(error) => Ok((self.0.short_on_reachable_nodes(needed, 1, None).await?, Some(error))),
                Ok(missing) => Ok((missing, None)),
            }
        })
    }

    /// The audio of which some part is not in a backup.
    pub fn missing_in<'a>(
        store: &'a dyn ObjectStore,
        needed: &'a [NeededAudio],
    ) -> BoxFuture<'a, Result<Vec<NeededAudio>, DataError>> {
        Box::pin(async move {
            let (objects, mut missing) = (ObjectFiles::<Tracks>::new(store), Vec::new());
            for ((group, day), needed) in by_folder(needed) {
                let files = objects.files_of(&group, day).await?;
                let files = Vec::from_iter(files.into_iter().map(|file| (file, Holder::Archive)));
                missing.extend(needed.into_iter().filter(|it| copies(it, &files) == 0));
            }
            Ok(missing)
        })
    }
}

/// Whether the parts of the catalog that the census reads are the same.
fn is_same(one: &Catalog, other: &Catalog) -> bool {
    one.library.tracks.ptr_eq(&other.library.tracks)
        && one.library.episodes.ptr_eq(&other.library.episodes)
        && one.library.uploads.ptr_eq(&other.library.uploads)
        && one.mounts.ptr_eq(&other.mounts)
        && one.bin.entries.ptr_eq(&other.bin.entries)
}

/// Runs until it is dropped. The reachable member with the lowest id counts for all.
pub(crate) async fn run(shared: &Shared) {
    let (mut known, mut needed) = (Catalog::default(), BTreeMap::new());
    let (mut listings, mut suspects) = (BTreeMap::new(), BTreeSet::new());
    loop {
        aligned::sleep(INTERVAL).await;
        let (catalog, view) = (shared.files.ctx.raft.catalog(), shared.files.ctx.view.now());
        if !is_same(&known, &catalog) {
            known = catalog.clone();
            let read = move || (by_folder(&needed_audio(&catalog)), crate::bin::sizes(&catalog).values().sum());
            let (all, bin_bytes) = spawn_blocking(read).await.unwrap_or_else(|error| {
                tracing::error!(%error, "cannot read the library's index; this is a bug");
                Default::default()
            });
            needed = all;
            shared.census.with(|census| census.bin_bytes = bin_bytes);
        }
        if view.catalog.members.keys().any(|node| *node < view.me && is_alive(&view, *node)) {
            shared.census.with(|census| census.missing = None);
            listings.clear();
            suspects.clear();
            continue;
        }
        let has_reported = shared.census.with(|census| census.missing.is_some_and(|it| it.is_any()));
        match shared.find_missing(&needed, &mut listings, has_reported).await {
            // Audio counts as missing only in its second round, because a file may be new, or may have just moved.
            Ok(missing) => {
                let confirmed = Vec::from_iter(missing.iter().filter(|it| suspects.contains(&it.audio)).copied());
                let is_known = missing.is_empty() || !confirmed.is_empty();
                shared.census.with(|census| census.missing = is_known.then(|| NeededAudio::count(&confirmed)));
                suspects = missing.iter().map(|it| it.audio).collect();
            }
            Err(error) => tracing::debug!(%error, "cannot compare the library with the stored files; retrying"),
        }
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::library::TrackId;

    use super::*;
    use crate::{file::BLOCK_BYTES, needed::AudioUse};

    #[test]
    fn audio_has_as_many_copies_as_its_rarest_block() {
        let audio = AudioId { track: TrackId(1), added_ms: 5 };
        let file =
            |first, blocks: usize, holder| (TrackFile::encode(audio, first, &vec![0; blocks * BLOCK_BYTES]).0, holder);
        let count = |mut files: Vec<_>| {
            files.sort_unstable();
            copies(&NeededAudio { audio, blocks: 4, used_by: AudioUse::Track }, &files)
        };
        let (one, two) = (Holder::Node(1), Holder::Node(2));
        assert_eq!(count(vec![]), 0);
        assert_eq!(count(vec![file(0, 3, one), file(0, 3, two)]), 0, "the last block is nowhere");
        assert_eq!(count(vec![file(1, 3, one)]), 0, "the first block is nowhere");
        assert_eq!(count(vec![file(0, 2, one), file(2, 2, two), file(0, 3, two)]), 1);
        assert_eq!(count(vec![file(0, 2, one), file(2, 2, one), file(0, 4, two)]), 2);
        assert_eq!(count(vec![file(0, 4, Holder::Archive)]), 2);
    }
}
