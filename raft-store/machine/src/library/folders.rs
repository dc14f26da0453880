//! Finds a track among the folders of a playlist.

use std::{borrow::Cow, iter::once};

use autoradio_text::unicode::composed;

use super::Track;

/// A playlist's folders, prepared for a search of the whole library. Comparing each track with each folder would take
/// most of a preview's time.
pub(super) struct Folders<'a> {
    /// Each composed path with its first index in the playlist. Sorted.
    sorted: Vec<(Cow<'a, str>, usize)>,
    /// The fewest and the most segments that a folder has.
    depth_min: usize,
    depth_max: usize,
}

impl<'a> Folders<'a> {
    pub(super) fn new(folders: &'a [String]) -> Self {
        let mut sorted: Vec<_> = folders.iter().map(|folder| composed(folder)).zip(0..).collect();
        sorted.sort();
        sorted.dedup_by(|later, earlier| later.0 == earlier.0);
        let depths = folders.iter().map(|folder| folder.split_terminator('/').count());
        Self { sorted, depth_min: depths.clone().min().unwrap_or(0), depth_max: depths.max().unwrap_or(0) }
    }

    /// The index of the first folder that has the track, and the track's first path there.
    pub(super) fn place<'t>(&self, track: &'t Track) -> Option<(usize, &'t str)> {
        let places = track.paths.iter().filter_map(|path| Some((self.first_index(path)?, path.as_str())));
        places.min_by_key(|(index, _)| *index)
    }

    fn first_index(&self, path: &str) -> Option<usize> {
        let parents = once("").chain(path.match_indices('/').map(|(end, _)| &path[..end]));
        let index = |parent| {
            let parent = composed(parent);
            self.sorted.binary_search_by(|(folder, _)| folder.cmp(&parent)).ok().map(|at| self.sorted[at].1)
        };
        parents.take(self.depth_max + 1).skip(self.depth_min).filter_map(index).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn place_is_in_the_first_folder_that_has_the_track() {
        let paths = ["Jazz/a.mp3", "Best/Old/a.mp3", "Cafe\u{301}/Night/a.mp3", "a.mp3"];
        let track = Track { paths: paths.map(String::from).into(), ..Track::default() };
        let names = ["", "Jazz", "Jaz", "Best", "Best/Old", "Old", "Caf\u{e9}", "Cafe\u{301}/Night", "Jazz/a.mp3"];
        for folders in names.into_iter().flat_map(|first| names.map(|second| [first, second, first].map(String::from)))
        {
            let expected = folders.iter().enumerate().find_map(|(at, folder)| Some((at, track.path_in(folder)?)));
            assert_eq!(Folders::new(&folders).place(&track), expected, "{folders:?}");
        }
    }
}
