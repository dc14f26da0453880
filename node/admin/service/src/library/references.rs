//! Finds the track that an id or a path names. This module does no IO.

use std::{cell::OnceCell, collections::BTreeMap};

use autoradio_machine::library::{Library, Track, TrackId};
use autoradio_proto::failure;
use autoradio_text::{Action, advise};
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

    /// Finds a track by its id, its path, or the end of its path.
    pub(super) fn find(&self, reference: &str) -> Result<(TrackId, &'a Track), Status> {
        self.search(reference, false)
    }

    /// Also accepts the path of the file on another machine, as in an M3U file. It must end with the track's path, or
    /// with its folder and name.
    pub(super) fn find_imported(&self, reference: &str) -> Result<(TrackId, &'a Track), Status> {
        self.search(reference, true)
    }

    fn search(&self, reference: &str, is_imported: bool) -> Result<(TrackId, &'a Track), Status> {
        let get = |id| Some((id, &**self.library.tracks.get(&id)?)).filter(|(_, track)| (self.is_candidate)(track));
        if let Some(found) = reference.parse().ok().and_then(get) {
            return Ok(found);
        }
        let named = self.by_name.get_or_init(|| self.index()).get(&parts(reference).next().unwrap_or_default());
        let score = |(id, path): &(TrackId, &str)| {
            let common = parts(path).zip(parts(reference)).take_while(|(a, b)| a == b).count();
            let is_match = common == parts(reference).count() || (is_imported && common >= parts(path).count().min(2));
            is_match.then_some(((*path == reference, common), *id))
        };
        let matches: Vec<_> = named.into_iter().flatten().filter_map(score).collect();
        let best = matches.iter().map(|(score, _)| score).max();
        let mut ids: Vec<_> = matches.iter().filter(|(score, _)| Some(score) == best).map(|(_, id)| *id).collect();
        ids.dedup();
        let unknown = || failure::not_found(advise!(Action::ListTracks, "no track {reference:?} is available"));
        match ids[..] {
            [] | [_] => ids.pop().and_then(get).ok_or_else(unknown),
            _ => Err(failure::invalid(format!(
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
            [("a/01.MP3", 0), ("B/01.mp3", 1), ("Live\\B\\01.mp3", 2), ("only.mp3", 3), ("0000000000000001", 1)]
        {
            assert_eq!(found(reference), Ok(id), "{reference}");
        }
        assert_eq!(found("01.mp3"), Err(tonic::Code::InvalidArgument));
        for reference in ["", "x.mp3", "0000000000000004", "A", "Rock/Only.mp3", "Old/A/01.mp3"] {
            assert_eq!(found(reference), Err(tonic::Code::NotFound), "{reference}");
        }
        let imported = ["D:\\Music\\Live\\B\\01.mp3", "../A/01.mp3", "/music/Rock/Only.mp3"];
        assert_eq!(imported.map(|it| references.find_imported(it).ok().map(|(id, _)| id.0)), [Some(2), Some(0), None]);
    }
}
