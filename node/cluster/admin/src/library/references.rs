//! Finds the track that an id or a path names. This module does no IO.

use std::{cell::OnceCell, collections::BTreeMap};

use autoradio_machine::library::{Library, Track, TrackId};
use tonic::Status;

/// The tracks with each file name in lower case, and their paths.
type ByName<'a> = BTreeMap<String, Vec<(TrackId, &'a str)>>;

/// Looks up tracks among those that `is_candidate` accepts.
pub(super) struct References<'a, F> {
    library: &'a Library,
    is_candidate: F,
    by_name: OnceCell<ByName<'a>>,
}

/// The parts of a path, last first. Playlists from Windows have backslashes, and ignore case.
fn parts(path: &str) -> impl Iterator<Item = String> {
    path.rsplit(['/', '\\']).filter(|part| !["", "."].contains(part)).map(str::to_lowercase)
}

impl<'a, F: Fn(&Track) -> bool> References<'a, F> {
    pub(super) fn new(library: &'a Library, is_candidate: F) -> Self {
        Self { library, is_candidate, by_name: OnceCell::new() }
    }

    fn index(&self) -> ByName<'a> {
        let mut by_name = ByName::new();
        for (id, track) in self.library.tracks.iter().filter(|(_, track)| (self.is_candidate)(track)) {
            for path in &track.paths {
                by_name.entry(parts(path).next().unwrap_or_default()).or_default().push((*id, path));
            }
        }
        by_name
    }

    /// A path names the track whose path is the same, or else has the longest ending in common with it.
    pub(super) fn find(&self, reference: &str) -> Result<(TrackId, &'a Track), Status> {
        let get = |id| Some((id, &**self.library.tracks.get(&id)?)).filter(|(_, track)| (self.is_candidate)(track));
        if let Some(found) = reference.parse().ok().and_then(get) {
            return Ok(found);
        }
        let named = self.by_name.get_or_init(|| self.index()).get(&parts(reference).next().unwrap_or_default());
        let score =
            |path: &str| (path == reference, parts(path).zip(parts(reference)).take_while(|(a, b)| a == b).count());
        let named = named.map_or(&[][..], Vec::as_slice);
        let best = named.iter().map(|(_, path)| score(path)).max();
        let mut ids: Vec<_> = named.iter().filter(|(_, path)| Some(score(path)) == best).map(|(id, _)| *id).collect();
        ids.dedup();
        let unknown = || Status::not_found(format!("no track {reference:?} is available; see radioctl library list"));
        match ids[..] {
            [] | [_] => ids.pop().and_then(get).ok_or_else(unknown),
            _ => Err(Status::invalid_argument(format!(
                "{} tracks match {reference:?}; give an id, such as {}",
                ids.len(),
                ids[0]
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn longest_common_ending_decides() {
        let track = |path: &str| Track { paths: vec![path.into()], ..Track::default() }.into();
        let paths = ["A/01.mp3", "B/01.mp3", "Live/B/01.mp3", "C/Only.mp3", "Hidden/x.mp3"];
        let tracks = (0..).map(TrackId).zip(paths.map(track)).collect::<Vec<(_, std::sync::Arc<_>)>>();
        let library = Library { tracks: tracks.into(), ..Library::default() };
        let references = References::new(&library, |track| track.path() != "Hidden/x.mp3");
        let found = |reference| references.find(reference).map(|(id, _)| id.0).map_err(|status| status.code());
        for (reference, id) in
            [("a/01.MP3", 0), ("B/01.mp3", 1), ("D:\\Live\\B\\01.mp3", 2), ("only.mp3", 3), ("0000000000000001", 1)]
        {
            assert_eq!(found(reference), Ok(id), "{reference}");
        }
        assert_eq!(found("01.mp3"), Err(tonic::Code::InvalidArgument));
        for reference in ["", "x.mp3", "0000000000000004", "A"] {
            assert_eq!(found(reference), Err(tonic::Code::NotFound), "{reference}");
        }
    }
}
