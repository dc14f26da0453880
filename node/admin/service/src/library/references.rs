//! Finds the track that an id or a path names. This module does no IO.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
};

use autoradio_icy::{charset, playlist::Location};
use autoradio_machine::{
    SharedMap,
    library::{Library, Track, TrackId},
};
use autoradio_proto::failure;
use autoradio_text::{Action, advise, redact, unicode};
use percent_encoding::percent_decode_str;
use tonic::{Code, Status};

/// The words of which many albums' folders and files are named, such as `Greatest Hits/CD 1/Track 01.mp3`.
const COMMON_WORDS: &str = "album artist artists audio best bonus cd disc disk greatest hits interlude intro live music \
    of outro part piste pista side singles the titel title traccia track unknown untitled various vol volume";

/// Building the index of file names costs as much as this many lookups without it.
const LOOKUPS_WITHOUT_INDEX: usize = 4;

/// Finds the tracks that have a file name. All lookups of one request share it, and so its index.
#[derive(Clone)]
pub(super) struct FileNames(Arc<FileNameIndex>);

struct FileNameIndex {
    tracks: SharedMap<TrackId, Arc<Track>>,
    lookups: AtomicUsize,
    /// For each folded name, the tracks and the indices of their paths.
    by_name: OnceLock<BTreeMap<String, Vec<(TrackId, usize)>>>,
}

impl FileNames {
    pub(super) fn of(library: &Library) -> Self {
        let (lookups, by_name) = Default::default();
        Self(Arc::new(FileNameIndex { tracks: library.tracks.clone(), lookups, by_name }))
    }

    fn all(&self) -> impl Iterator<Item = (&str, (TrackId, usize))> {
        self.0.tracks.iter().flat_map(|(id, track)| {
            let paths = track.paths.iter().enumerate();
            paths.map(move |(index, path)| (parts(path).next().unwrap_or_default(), (*id, index)))
        })
    }

    fn find(&self, name: &str) -> Vec<(TrackId, usize)> {
        let name = folded(name);
        if self.0.lookups.fetch_add(1, Ordering::Relaxed) < LOOKUPS_WITHOUT_INDEX {
            let is_same = |it: &str| if it.is_ascii() { it.eq_ignore_ascii_case(&name) } else { folded(it) == name };
            return self.all().filter(|(other, _)| is_same(other)).map(|(_, place)| place).collect();
        }
        let by_name = self.0.by_name.get_or_init(|| {
            let mut by_name = BTreeMap::<_, Vec<_>>::new();
            self.all().for_each(|(name, place)| by_name.entry(folded(name)).or_default().push(place));
            by_name
        });
        by_name.get(&name).cloned().unwrap_or_default()
    }
}

/// Looks up tracks among those that `is_candidate` accepts.
pub(super) struct References<'a, F> {
    library: &'a Library,
    is_candidate: F,
    names: FileNames,
}

/// Removes the differences of case and of Unicode form.
pub(super) fn folded(text: &str) -> String {
    if text.is_ascii() { text.to_ascii_lowercase() } else { unicode::composed(&text.to_lowercase()).into() }
}

/// The parts of a path, last first. Playlists from Windows have backslashes.
fn parts(path: &str) -> impl Iterator<Item = &str> {
    let mut levels_up = 0_usize;
    path.rsplit(['/', '\\']).filter(move |part| match *part {
        "" | "." => false,
        ".." => {
            levels_up += 1;
            false
        }
        _ if levels_up > 0 => {
            levels_up -= 1;
            false
        }
        _ => true,
    })
}

/// The paths that an entry of a playlist file can mean, the likeliest first. A name may contain quotes or `%20` itself.
fn readings(entry: &str) -> Vec<String> {
    let decoded = |text: &str| charset::decode(&Vec::from_iter(percent_decode_str(text)), None);
    let entry = entry.trim();
    let unquoted = ['"', '\''].into_iter().find_map(|quote| entry.strip_prefix(quote)?.strip_suffix(quote));
    let mut readings = Vec::new();
    for text in unquoted.into_iter().chain([entry]) {
        match Location::parse(text) {
            Location::FileUrl(path) => {
                let path = path.trim_start_matches('/');
                readings.extend([decoded(path), path.into()]);
            }
            // A stream is no file, whatever its URL ends with.
            Location::Stream => break,
            Location::Path(path) => readings.extend([path.into(), decoded(path)]),
        }
    }
    readings.dedup();
    readings
}

/// Whether a folded name, without its extension, has more than numbers and common words.
fn is_distinctive(name: &str) -> bool {
    let mut words = name.split(|c: char| !c.is_alphabetic()).filter(|word| !word.is_empty());
    words.any(|word| !COMMON_WORDS.split(' ').any(|common| common == word))
}

/// Whether an entry of a playlist file surely means `track`, whose `path` ends with the same file name. Both are given
/// as folded parts, of which the first `common` are equal.
fn is_same_song(entry: &[String], path: &[String], common: usize, track: &Track) -> bool {
    let Some((file, folders)) = path[..common].split_first() else { return false };
    let stem = file.rsplit_once('.').map_or(file.as_str(), |(stem, _)| stem);
    let distinctive = usize::from(is_distinctive(stem)) + folders.iter().filter(|it| is_distinctive(it)).count();
    let artist = folded(&track.tags.artist);
    let names_artist = |parts: &[String]| is_distinctive(&artist) && parts.contains(&artist);
    match (common == entry.len(), common == path.len()) {
        (true, true) => true,
        (true, false) | (false, true) => distinctive >= 1 || names_artist(entry),
        // The leading folders differ. They may be two places of one collection, or two artists.
        (false, false) => common >= 2 && (names_artist(entry) || (distinctive >= 2 && !names_artist(path))),
    }
}

impl<'a, F: Fn(&Track) -> bool> References<'a, F> {
    pub(super) fn new(library: &'a Library, is_candidate: F) -> Self {
        Self { library, is_candidate, names: FileNames::of(library) }
    }

    /// Uses the index that earlier lookups have built, if it describes the same tracks.
    pub(super) fn sharing(self, names: &FileNames) -> Self {
        if names.0.tracks.ptr_eq(&self.library.tracks) { Self { names: names.clone(), ..self } } else { self }
    }

    fn get(&self, id: TrackId) -> Option<(TrackId, &'a Track)> {
        Some((id, &**self.library.tracks.get(&id)?)).filter(|(_, track)| (self.is_candidate)(track))
    }

    /// The tracks that have the same file name as `reference`.
    fn namesakes(&self, reference: &str) -> Vec<(TrackId, &'a str)> {
        let places = self.names.find(parts(reference).next().unwrap_or_default()).into_iter();
        places.filter_map(|(id, index)| Some((id, self.get(id)?.1.paths.get(index)?.as_str()))).collect()
    }

    /// Finds a track by its id, its path, or the end of its path.
    pub(super) fn find(&self, reference: &str) -> Result<(TrackId, &'a Track), Status> {
        self.search(reference, false)
    }

    /// Finds the track for an entry of an M3U or PLS file, which may be the path or the URL of the file on another
    /// machine. If the entry could as well be another song with that file name, it fails.
    pub(super) fn find_imported(&self, entry: &str) -> Result<(TrackId, &'a Track), Status> {
        let readings = readings(entry);
        for reading in &readings {
            match self.search(reading, true) {
                Err(status) if status.code() == Code::NotFound => {}
                result => return result,
            }
        }
        let entry = redact::urls_in(entry);
        Err(failure::not_found(match readings.iter().find_map(|reading| self.namesakes(reading).first().copied()) {
            Some((_, path)) => {
                advise!(Action::ListTracks, "no track {entry:?} is available, and {path:?} may be another song")
            }
            None => advise!(Action::ListTracks, "no track {entry:?} is available"),
        }))
    }

    fn search(&self, reference: &str, is_imported: bool) -> Result<(TrackId, &'a Track), Status> {
        if let Some(found) = reference.parse().ok().and_then(|id| self.get(id)) {
            return Ok(found);
        }
        let wanted = Vec::from_iter(parts(reference).map(folded));
        let score = |(id, path): &(TrackId, &str)| {
            let stored = Vec::from_iter(parts(path).map(folded));
            let common = stored.iter().zip(&wanted).take_while(|(a, b)| a == b).count();
            let is_match = if is_imported {
                // Unless the library has that name too, a leading `#` has commented the entry out.
                let is_comment = reference.starts_with('#') && common < wanted.len();
                !is_comment && is_same_song(&wanted, &stored, common, self.get(*id)?.1)
            } else {
                common == wanted.len()
            };
            is_match.then(|| {
                let has_same_case = parts(path).zip(parts(reference)).take(common).all(|(a, b)| unicode::is_same(a, b));
                let is_whole = common == stored.len() && common == wanted.len();
                ((common, is_whole, has_same_case, *path == reference), *id)
            })
        };
        let matches: Vec<_> = self.namesakes(reference).iter().filter_map(score).collect();
        let best = matches.iter().map(|(score, _)| score).max();
        let mut ids: Vec<_> = matches.iter().filter(|(score, _)| Some(score) == best).map(|(_, id)| *id).collect();
        ids.dedup();
        let unknown = || failure::not_found(advise!(Action::ListTracks, "no track {reference:?} is available"));
        match ids[..] {
            [] | [_] => ids.pop().and_then(|id| self.get(id)).ok_or_else(unknown),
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

    /// Imports an entry into a library of paths and artists, and returns the path of the track.
    fn import(tracks: &[(&str, &str)], entry: &str) -> Result<String, Status> {
        let track = |(path, artist): &(&str, &str)| {
            let mut track = Track { paths: vec![(*path).into()], ..Track::default() };
            track.tags.artist = (*artist).into();
            track.into()
        };
        let tracks = (0..).map(TrackId).zip(tracks.iter().map(track)).collect::<Vec<(_, std::sync::Arc<_>)>>();
        let library = Library { tracks: tracks.into(), ..Library::default() };
        References::new(&library, |_| true).find_imported(entry).map(|(_, track)| track.path().into())
    }

    #[test]
    fn commented_entry_matches_no_track() {
        let tracks = [("Anna/Blue Moon.mp3", "Anna"), ("Hits/#1 Crush.mp3", "Ben"), ("#Top/Red Sun.mp3", "Cleo")];
        assert!(import(&tracks, "Music/Anna/Blue Moon.mp3").is_ok());
        assert_eq!(import(&tracks, "#Music/Anna/Blue Moon.mp3").unwrap_err().code(), Code::NotFound);
        assert_eq!(import(&tracks, "#1 Crush.mp3").unwrap(), "Hits/#1 Crush.mp3");
        assert_eq!(import(&tracks, "#Top\\Red Sun.mp3").unwrap(), "#Top/Red Sun.mp3");
    }

    #[test]
    fn entry_matches_in_any_spelling() {
        for path in ["Jazz/Caf\u{e9} Noir.mp3", "Jazz/Cafe\u{301} Noir.mp3"] {
            for entry in [
                "Jazz/Caf\u{e9} Noir.mp3",
                "JAZZ/CAFE\u{301} NOIR.MP3",
                "Jazz/Caf%C3%A9%20Noir.mp3",
                "Jazz/Cafe%cc%81%20Noir.mp3",
                "Jazz/Caf%E9%20Noir.mp3",
                " \"D:\\My Music\\Jazz\\Caf\u{e9} Noir.mp3\" ",
                "'../Lists/../Jazz/Caf\u{e9} Noir.mp3'",
                "file:///C:/Jazz/Caf\u{e9}%20Noir.mp3",
                "\"FILE://localhost/Jazz/Caf%C3%A9%20Noir.mp3\"",
                "smb://dj:secret@nas/share/Jazz/Caf%C3%A9%20Noir.mp3",
                "\\\\nas\\share\\Jazz\\Caf\u{e9} Noir.mp3",
            ] {
                assert_eq!(import(&[(path, "")], entry).unwrap(), path, "{entry}");
            }
        }
    }

    #[test]
    fn exact_name_comes_before_other_readings() {
        let tracks = ["a%20b.mp3", "a b.mp3", "A B.mp3", "9% #1+x.mp3", "\u{30c8}\u{3099}.mp3"].map(|path| (path, ""));
        for (entry, index) in [
            ("a%20b.mp3", 0),
            ("file:///m/a%2520b.mp3", 0),
            ("file:///m/a%20b.mp3", 1),
            ("/m/A B.mp3", 2),
            ("file:///m/9% #1+x.mp3", 3),
            ("\u{30c9}.mp3", 4),
        ] {
            assert_eq!(import(&tracks, entry).unwrap(), tracks[index].0, "{entry}");
        }
    }

    #[test]
    fn collection_may_lie_in_another_place() {
        for (path, artist, entry) in [
            ("Music/Jazz/Blue.mp3", "Ann", "D:/MP3/Jazz/Blue.mp3"),
            ("Music/Ann/First/01.mp3", "", "/mnt/Ann/First/01.mp3"),
            ("Pop/Greatest Hits/01.mp3", "Ann", "/mnt/Ann/Greatest Hits/01.mp3"),
            ("news.wav", "", "/home/dj/news.wav"),
            ("01.mp3", "", "01.mp3"),
        ] {
            assert_eq!(import(&[(path, artist)], entry).unwrap(), path);
        }
    }

    #[test]
    fn another_song_with_the_same_file_name_is_not_taken() {
        for (path, artist, entry) in [
            ("Ann/Greatest Hits/01.mp3", "", "/m/Ben/Greatest Hits/01.mp3"),
            ("Ann/First/CD1/Track 01.mp3", "", "/m/Ben/Second/CD1/Track 01.mp3"),
            ("Ann/Gold/Summer.mp3", "Ann", "/m/Ben/Gold/Summer.mp3"),
            ("01 Intro.mp3", "", "/m/Ben/Second/01 Intro.mp3"),
            ("Ann/First/01.mp3", "", "01.mp3"),
        ] {
            let status = import(&[(path, artist)], entry).unwrap_err();
            assert!(status.message().contains("may be another song"), "{entry}: {status}");
        }
    }

    #[test]
    fn streams_are_no_tracks_and_passwords_are_not_repeated() {
        for entry in ["http://dj:SECRET@radio.test/live.mp3", "smb://dj:SECRET@nas/other.mp3", "", "\"", "file:"] {
            assert!(!import(&[("live.mp3", "")], entry).unwrap_err().message().contains("SECRET"), "{entry}");
        }
    }
}
