//! Orders each pass of a shuffled playlist, so that every artist's songs are spread over the whole pass.

mod recent;

use std::{
    collections::BTreeMap,
    sync::{Mutex, PoisonError},
};

use autoradio_machine::library::{Track, TrackId};
use autoradio_placement::seeded_hash::{hash, mix};
use autoradio_text::credits::{credits, featured_in};

/// The number of a pass, and a sort key within it.
pub(super) type Place = (u32, u64);

/// The hashes of the names by which the repeat rules know a track.
#[derive(Default)]
pub(super) struct Names {
    /// Everybody who is credited as an artist, or as a guest in the title.
    pub artists: Vec<u64>,
    /// Albums with one name count as one, because the tracks of a compilation share nothing else.
    pub album: Option<u64>,
}

/// The time from a track's start to its end.
pub(super) fn length_ms(track: &Track) -> u64 {
    let levels = track.cued_levels();
    levels.end_us.saturating_sub(levels.start_us) / 1_000
}

fn hashes(names: &[String]) -> Vec<u64> {
    names.iter().map(|name| hash(name)).collect()
}

fn album_hash(album: &str) -> Option<u64> {
    (!album.is_empty()).then(|| mix(hash(&album.to_lowercase())))
}

impl Names {
    pub(super) fn of(track: &Track) -> Self {
        Self::with_guests(hashes(&credits(&track.tags.artist)), album_hash(&track.tags.album), track)
    }

    fn with_guests(mut artists: Vec<u64>, album: Option<u64>, track: &Track) -> Self {
        for guest in hashes(&featured_in(&track.tags.title)) {
            if !artists.contains(&guest) {
                artists.push(guest);
            }
        }
        Self { artists, album }
    }
}

/// The artists and albums of a playlist. Making it reads all tags, so plans share it (`recent.rs`).
pub(super) struct Shuffle {
    seed: u32,
    /// The number of tracks of each artist and album.
    counts: BTreeMap<u64, usize>,
    /// Each track's most frequent artist, its id, and its index in the playlist. Sorted.
    by_artist: Vec<(u64, TrackId, usize)>,
    /// The sort keys and indices of the passes that were needed last, in order.
    passes: Mutex<BTreeMap<u32, Vec<(u64, usize)>>>,
    pub length_ms: u64,
}

impl Shuffle {
    fn new(seed: u32, members: &[(TrackId, &Track)]) -> Self {
        let (mut artists, mut albums) = (BTreeMap::new(), BTreeMap::new());
        let (mut counts, mut all_names, mut length_ms) = (BTreeMap::new(), Vec::new(), 0);
        for (_, track) in members {
            let tags = &track.tags;
            let credited = artists.entry(&tags.artist).or_insert_with(|| hashes(&credits(&tags.artist)));
            let album = *albums.entry(&tags.album).or_insert_with(|| album_hash(&tags.album));
            let names = Names::with_guests(credited.clone(), album, track);
            for name in names.artists.iter().chain(&names.album) {
                *counts.entry(*name).or_insert(0) += 1;
            }
            all_names.push(names);
            length_ms += self::length_ms(track);
        }
        let mut by_artist = Vec::new();
        for (index, ((id, _), names)) in members.iter().zip(all_names).enumerate() {
            let artist = names.artists.into_iter().max_by_key(|artist| (counts.get(artist), *artist));
            by_artist.push((artist.unwrap_or(id.0), *id, index));
        }
        by_artist.sort_unstable();
        Self { seed, counts, by_artist, passes: Mutex::default(), length_ms }
    }

    /// The number of the playlist's tracks, and of those that have the most frequent of these names.
    pub(super) fn share(&self, names: &[u64]) -> (usize, usize) {
        (self.by_artist.len(), names.iter().filter_map(|name| self.counts.get(name)).copied().max().unwrap_or(1))
    }

    /// Up to `count` tracks of this pass and the following one, each with its place and its index.
    pub(super) fn after(&self, place: Place, count: usize) -> Vec<(Place, usize)> {
        let (mut found, mut passes) = (Vec::new(), self.passes.lock().unwrap_or_else(PoisonError::into_inner));
        passes.retain(|pass, _| pass.abs_diff(place.0) <= 1);
        for pass in [place.0, place.0.saturating_add(1)] {
            if found.len() < count {
                let order = passes.entry(pass).or_insert_with(|| self.order(pass));
                let rest = &order[order.partition_point(|(key, _)| (pass, *key) <= place)..];
                found.extend(rest.iter().take(count - found.len()).map(|(key, index)| ((pass, *key), *index)));
            }
        }
        found
    }

    /// An artist's songs divide the range of the keys evenly, from a random start. Each song is moved by up to half of
    /// that distance, so that the artists do not follow each other in a fixed cycle.
    fn order(&self, pass: u32) -> Vec<(u64, usize)> {
        let (seed, mut order) = (mix(u64::from(self.seed) << 32 | u64::from(pass)), Vec::new());
        for songs in self.by_artist.chunk_by(|a, b| a.0 == b.0) {
            let mut shuffled: Vec<_> = songs.iter().map(|(_, id, index)| (mix(seed ^ id.0), *index)).collect();
            shuffled.sort_unstable();
            let (start, distance) = (mix(!seed ^ songs[0].0), u64::MAX / songs.len() as u64);
            for (rank, (random, index)) in (0..).zip(shuffled) {
                order.push((start.wrapping_add(rank * distance + mix(random) % (distance / 2)), index));
            }
        }
        order.sort_unstable();
        order
    }
}
