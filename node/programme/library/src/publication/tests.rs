//! Series of uploads, in situations that users of other programs have reported.

use std::sync::Arc;

use autoradio_machine::library::{Levels, Playlist, Tag};

use super::*;

#[derive(Default)]
struct Station {
    catalog: Catalog,
    index: TrackIndex,
    now_ms: u64,
}

/// A file such as `a1`. The letter stands for the recording, and the digit for the tags.
fn content(path: &str, file: &str) -> Content {
    Content { mount: None, path: path.into(), sha256: file.into() }
}

impl Station {
    /// Publishes audio that was stored for the track `id`. Returns whether that is still its destination.
    fn publish(&mut self, content: &Content, id: TrackId) -> bool {
        self.now_ms += 1;
        // All recordings have the same length, as the episodes of a weekly show have.
        let loudness_cdb = Some(-i32::from(content.sha256.as_bytes()[0]));
        let levels = Levels { length_us: 9_000_000, end_us: 9_000_000, loudness_cdb, ..Levels::default() };
        let (paths, sha256) = (vec![content.path.clone()], content.sha256.clone());
        let new = Track { paths, sha256, levels, added_ms: self.now_ms, ..Track::default() };
        let publication = Publication { content, id, new: &new };
        let Some(changes) = publication.changes(&self.catalog, &mut self.index) else { return false };
        for (id, track) in changes {
            match track {
                Some(track) => self.catalog.library.tracks.insert(id, Arc::new(track)),
                None => self.catalog.library.tracks.remove(&id),
            };
        }
        true
    }

    fn destination(&mut self, content: &Content) -> TrackId {
        content.destination(&self.catalog, &mut self.index).id()
    }

    fn add(&mut self, content: &Content) -> TrackId {
        let id = self.destination(content);
        assert!(self.publish(content, id));
        id
    }

    fn upload(&mut self, path: &str, file: &str) -> TrackId {
        self.add(&content(path, file))
    }

    fn track(&mut self, id: TrackId) -> &mut Track {
        Arc::make_mut(self.catalog.library.tracks.get_mut(&id).unwrap())
    }

    fn listing(&self) -> Vec<String> {
        let tracks = self.catalog.library.tracks.values();
        let mut lines = Vec::from_iter(tracks.map(|it| format!("{}={}", it.paths.join(","), it.sha256)));
        lines.sort();
        lines
    }
}

#[test]
fn weekly_show_of_the_same_name_and_length_is_one_track() {
    let mut station = Station::default();
    let id = station.upload("latest.mp3", "a1");
    assert_eq!([station.upload("latest.mp3", "b1"), station.upload("latest.mp3", "c1")], [id; 2]);
    assert_eq!(station.listing(), ["latest.mp3=c1"]);
}

#[test]
fn chosen_song_stays_whichever_of_its_copies_is_overwritten() {
    for (changed, other) in [("album", "pick"), ("pick", "album")] {
        let mut station = Station::default();
        let id = station.upload("album", "a1");
        assert_eq!(station.upload("pick", "a1"), id);
        station.track(id).cues.gain_cdb = Some(-300);
        let new = station.upload(changed, "b1");
        assert_eq!((station.track(id).paths.join(","), station.track(id).sha256.clone()), (other.into(), "a1".into()));
        assert!(station.track(new).cues.is_empty() && !station.track(id).cues.is_empty());
    }
}

#[test]
fn archived_copies_do_not_stop_a_bulletin_from_changing() {
    let mut station = Station::default();
    let id = station.upload("news", "a1");
    for (day, file) in [("monday", "b1"), ("tuesday", "c1")] {
        assert_eq!(station.upload("news", file), id);
        assert_ne!(station.upload(day, file), id);
    }
    assert_eq!(station.listing(), ["monday=b1", "news=c1", "tuesday=c1"]);
}

#[test]
fn retagged_copies_become_one_track_again_with_its_edits() {
    let mut station = Station::default();
    let id = ["x", "y", "z"].map(|path| station.upload(path, "a1"))[0];
    station.track(id).tags.artist = "Ann".into();
    station.track(id).edited.insert(Tag::Artist);
    for path in ["x", "y", "z"] {
        let id = station.upload(path, "a2");
        assert_eq!(station.track(id).tags.artist, "Ann");
    }
    assert_eq!(station.listing().len(), 1);
    assert_eq!((station.track(id).paths.len(), station.track(id).sha256.clone()), (3, "a2".into()));
}

#[test]
fn copy_that_was_chosen_or_edited_stays_a_track() {
    for is_chosen in [true, false] {
        let mut station = Station::default();
        station.upload("x", "a1");
        station.upload("y", "a1");
        let copy = station.upload("x", "a2");
        if is_chosen {
            let playlist = Playlist { tracks: vec![copy], ..Playlist::default() };
            station.catalog.library.playlists.insert("p".parse().unwrap(), Arc::new(playlist));
        } else {
            station.track(copy).cues.gain_cdb = Some(100);
        }
        station.upload("y", "a2");
        assert_eq!(station.listing(), ["x=a2", "y=a2"]);
    }
}

#[test]
fn simultaneous_uploads_never_put_two_tracks_at_one_path() {
    let mut station = Station::default();
    let [first, second] = ["a1", "b1"].map(|file| content("news", file));
    let ids = [station.destination(&first), station.destination(&second)];
    assert_eq!([station.publish(&first, ids[0]), station.publish(&second, ids[1])], [true, false]);
    assert_eq!(station.add(&second), ids[0]);
}

#[test]
fn upload_by_a_person_clears_the_expiry() {
    for file in ["a1", "b1"] {
        let mut station = Station::default();
        let id = station.upload("news", "a1");
        station.track(id).expires_ms = Some(5);
        station.upload("news", file);
        assert_eq!(station.track(id).expires_ms, None);
    }
}
