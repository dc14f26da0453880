//! Plans programmes for generated libraries.

mod dayparts;
mod inserts;
mod lateness;
mod preview;
mod properties;
mod real_music_tests;
mod repeats;
mod requests;
mod segues;
mod shows;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use autoradio_machine::{
    Mount, MountName,
    library::{InsertRule, Levels, Library, Playlist, QueueEdits, QueueRequest, Track, TrackId, TrackTags},
};

use jiff::tz::{Offset, TimeZone};

use super::*;
use crate::{
    render::Encoded,
    store::{decode_segment, encode_segment},
};

const HOUR_MS: u64 = 3_600_000;
/// The time at which a station starts: 04:30 on Monday, 1970-01-05, by its clocks.
const START_MS: u64 = 100 * HOUR_MS;

/// A mount that plays in virtual time.
#[derive(Clone)]
pub(crate) struct Station {
    pub library: Library,
    name: MountName,
    mount: Mount,
    agenda: Agenda,
    zone: TimeZone,
    start_ms: u64,
    broken: BTreeSet<u64>,
    pub programme: Programme,
    pub position: u64,
    /// Every entry that has begun.
    played: Vec<Entry>,
}

impl Station {
    fn new(path: &str) -> Self {
        let name = MountName::parse(path).unwrap();
        let programme = Programme::new(&name, OutputFormat::for_path(&name).unwrap());
        let (library, mount, agenda, broken, played) = Default::default();
        let zone = TimeZone::fixed(Offset::from_seconds(1_800).unwrap());
        Self { library, name, mount, agenda, zone, start_ms: START_MS, broken, programme, position: 0, played }
    }

    /// Adds the tracks `ids` to a folder. Their artists repeat after `artists` tracks.
    fn add(&mut self, folder: &str, ids: std::ops::Range<u64>, artists: u64, length_ms: u64) {
        for id in ids {
            let (start_us, end_us) = (30_000, 30_000 + length_ms * 1_000);
            let levels =
                Levels { length_us: end_us, start_us, end_us, loudness_cdb: Some(-1_000), ..Levels::default() };
            let tags =
                TrackTags { artist: format!("A{}", id % artists), title: format!("T{id}"), ..TrackTags::default() };
            let track = Track { paths: vec![format!("{folder}/{id}.mp3")], levels, tags, ..Track::default() };
            self.library.tracks.insert(TrackId(id), Arc::new(track));
        }
    }

    /// Puts a folder on the mount. `entry` is the folder's name, and may have a weight.
    fn with(mut self, entry: &str, playlist: Playlist) -> Self {
        let entry: autoradio_machine::library::WeightedPlaylist = entry.parse().unwrap();
        self.define(entry.name.as_str(), playlist);
        self.mount.playlist.push(entry);
        self
    }

    /// Creates a playlist that is not on the mount. Unless it is a clock or names folders, it has the folder of its name.
    fn define(&mut self, name: &str, mut playlist: Playlist) {
        if playlist.clock.is_empty() && playlist.folders.is_empty() {
            playlist.folders.push(name.into());
        }
        self.library.playlists.insert(name.parse().unwrap(), Arc::new(playlist));
    }

    pub(crate) fn songs(count: u64, artists: u64, length_ms: u64, playlist: Playlist) -> Self {
        let mut station = Self::new("/a.mp3");
        station.add("songs", 0..count, artists, length_ms);
        station.with("songs", playlist)
    }

    fn edit(&mut self, requests: &[u64], dropped: &[u64]) {
        let requests = (1..)
            .zip(requests)
            .map(|(number, id)| QueueRequest { number, track: TrackId(*id), playlist: None })
            .collect();
        self.library.queues.insert(
            self.name.clone(),
            Arc::new(QueueEdits { requests, dropped: dropped.into(), ..QueueEdits::default() }),
        );
    }

    fn ms(&self, frames: u64) -> u64 {
        self.programme.format.ms(frames * self.programme.format.frame_samples())
    }

    fn with_inputs<T>(&self, work: impl FnOnce(&Inputs<'_>) -> T) -> T {
        let Self { library, name, mount, agenda, zone, .. } = self;
        work(&Inputs { library, name, mount, agenda, zone, can_play: &|id| !self.broken.contains(&id.0), base_url: "" })
    }

    fn situation(&self) -> Situation {
        Situation {
            format: self.programme.format,
            position: self.position,
            is_on_air: true,
            due_ms: self.start_ms + self.ms(self.position),
            margin: Duration::from_secs(3),
            pace: Pace::default(),
            is_interrupted: false,
        }
    }

    pub(crate) fn plan_with(&mut self, change: impl FnOnce(&mut Situation)) {
        let (format, mut situation) = (self.programme.format, self.situation());
        change(&mut situation);
        let new = self.with_inputs(|inputs| plan(&self.programme, inputs, situation));
        if situation.is_on_air {
            let change = new.first_change(&self.programme).unwrap_or(u64::MAX);
            assert!(change >= self.position + format.frames(situation.margin), "audio changed too late");
        }
        assert!(new.segments.windows(2).all(|two| two[0].end == two[1].start && two[0].start < two[0].end));
        let is_joined = |two: &[Entry]| two[1].start + two[1].fade_in == two[0].end() + two[1].placement.pause;
        assert!(self.mount.playlist.is_empty() || new.entries.windows(2).all(is_joined), "a gap");
        self.programme = new;
    }

    /// Plays for a time, and plans again after each step.
    fn play(&mut self, seconds: u64, step_s: u64) {
        for _ in 0..seconds / step_s {
            self.plan_with(|_| {});
            self.position += self.programme.format.frames(Duration::from_secs(step_s));
            assert!(self.position < self.programme.end(), "the programme ran dry");
            let now = self.position * self.programme.format.frame_samples();
            let after = self.played.last().map(|last| last.start);
            self.played
                .extend(self.programme.entries.iter().filter(|it| Some(it.start) > after && it.start < now).cloned());
        }
    }

    /// Waits off air, and starts as a player does.
    fn return_from_source(&mut self) {
        self.plan_with(|it| (it.is_on_air, it.is_interrupted) = (false, true));
        let first = self.programme.frame_on_return(self.position, self.situation().due_ms);
        self.start_ms -= self.ms(first) - self.ms(self.position);
        self.position = first;
    }

    /// The time of an entry that has begun since playout last returned.
    fn time_ms(&self, entry: &Entry) -> u64 {
        self.start_ms + self.programme.format.ms(entry.start)
    }

    /// The seconds at which the tracks from `first` on have started, with the tracks.
    fn starts_of(&self, first: u64) -> Vec<(u64, u64)> {
        let own = self.played.iter().filter(|entry| entry.track.0 >= first);
        own.map(|entry| ((self.programme.format.ms(entry.start) + 500) / 1_000, entry.track.0)).collect()
    }

    fn edits(&mut self) -> &mut QueueEdits {
        Arc::make_mut(self.library.queues.entry(self.name.clone()).or_default())
    }

    fn order(&self) -> Vec<u64> {
        self.played.iter().map(|entry| entry.track.0).collect()
    }
}

fn slots(text: &str) -> Vec<autoradio_machine::Slot> {
    autoradio_machine::Slot::parse_all(&[text.into()]).unwrap()
}

/// Plays in order, without overlaps.
fn plain() -> Playlist {
    Playlist { crossfade_ms: Some(0), ..Playlist::default() }
}

fn insert(rule: InsertRule) -> Playlist {
    Playlist { insert: Some(rule), ..plain() }
}

fn on_time(minutes: &[u32]) -> Playlist {
    Playlist { on_time: true, ..insert(InsertRule::AtMinutes(minutes.into())) }
}

fn clock(steps: &str) -> Playlist {
    Playlist { clock: steps.split(',').map(|name| name.parse().unwrap()).collect(), ..Playlist::default() }
}

fn shuffled(seed: u32) -> Playlist {
    Playlist { shuffle: true, seed, ..Playlist::default() }
}

/// The smallest distance between two equal values.
fn closest(values: impl IntoIterator<Item = u64>) -> usize {
    let values = Vec::from_iter(values);
    let distance = |at: usize| values[at + 1..].iter().position(|other| *other == values[at]).map(|more| more + 1);
    (0..values.len()).filter_map(distance).min().unwrap_or(usize::MAX)
}

#[test]
fn folder_plays_in_order_and_keeps_its_place_when_it_changes() {
    let mut station = Station::songs(12, 12, 62_000, Playlist::default());
    station.play(150, 10);
    station.library.tracks.remove(&TrackId(2));
    station.library.tracks.remove(&TrackId(0));
    station.play(660, 10);
    assert_eq!(station.order(), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 1, 3]);
}

#[test]
fn segments_do_not_depend_on_when_the_programme_is_planned() {
    for (path, length_ms) in [("/a.mp3", 700), ("/a.aac", 23_456), ("/a.opus", 9_100), ("/a.mp3", 1_500_000)] {
        let mut station = Station::new(path);
        station.add("songs", 0..9, 4, length_ms);
        station.add("ids", 20..22, 1, 1_234);
        let jingles = Playlist { insert: Some(InsertRule::EverySongs(2)), ..Playlist::default() };
        let station = station.with("songs", shuffled(7)).with("ids", jingles);
        let [often, seldom] = [1, 20].map(|step_s| {
            let (mut station, mut heard) = (station.clone(), BTreeSet::new());
            for _ in 0..600 / step_s {
                station.play(step_s, step_s);
                let begun = station
                    .programme
                    .segments
                    .iter()
                    .filter(|it| it.start < station.position && station.ms(it.start) < 500_000);
                heard.extend(begun.map(|it| (it.start, it.end, it.id)));
            }
            heard
        });
        assert!(often.len() >= 4, "{path}");
        assert_eq!(often, seldom, "{path}");
    }
}

#[test]
fn shuffle_plays_every_track_equally_often() {
    let mut station = Station::songs(100, 100, 202_000, shuffled(1));
    station.play(300 * 200, 50);
    assert_eq!(BTreeSet::from_iter(&station.order()[..100]).len(), 100);
    assert!((0..100).all(|id| (2..=4).contains(&station.order().iter().filter(|it| **it == id).count())));
    assert!(closest(station.order()) >= 36, "a track repeats within two hours");
    let mut other = Station::songs(100, 100, 202_000, shuffled(2));
    other.play(2_000, 50);
    assert_ne!(other.order(), station.order()[..other.played.len()]);
}

#[test]
fn artists_are_kept_apart() {
    let mut station = Station::songs(200, 20, 202_000, shuffled(3));
    station.play(400 * 200, 50);
    assert!(closest(station.order().iter().map(|id| id % 20)) >= 9, "an artist repeats within half an hour");
    assert!(BTreeSet::from_iter(station.order()).len() == 200);
}

#[test]
fn rules_are_relaxed_for_small_playlists() {
    for (count, artists, distance_min) in [(1, 1, 1), (2, 1, 2), (6, 1, 3), (10, 3, 5)] {
        let mut station = Station::songs(count, artists, 62_000, shuffled(4));
        station.play(100 * 60, 30);
        assert!(closest(station.order()) >= distance_min, "{:?}", station.order());
        assert_eq!(BTreeSet::from_iter(&station.order()[70..]).len() as u64, count);
    }
}

#[test]
fn playlists_share_the_songs_by_weight() {
    let mut station = Station::new("/a.mp3");
    station.add("hits", 0..5, 5, 32_000);
    station.add("old", 10..15, 5, 32_000);
    let mut station =
        station.with("hits:3", Playlist::default()).with("old", Playlist::default()).with("none:9", shuffled(0));
    station.play(235, 5);
    assert_eq!(station.order(), [0, 1, 10, 2, 3, 4, 11, 0]);
}

#[test]
fn playlist_that_returns_to_the_mount_continues() {
    let mut station = Station::songs(9, 9, 62_000, Playlist::default());
    station.add("night", 20..29, 9, 62_000);
    let mut station = station.with("night", Playlist::default());
    let both = station.mount.playlist.clone();
    for (index, seconds) in [(0, 90), (1, 120), (0, 120)] {
        station.mount.playlist = vec![both[index].clone()];
        station.play(seconds, 10);
    }
    assert_eq!(station.order(), [0, 1, 20, 21, 2, 3]);
}

#[test]
fn jingles_play_whole_and_keep_the_title() {
    let mut station = Station::songs(9, 9, 62_000, Playlist::default());
    station.add("ids", 20..22, 1, 3_000);
    let mut station = station.with("ids", Playlist { insert: Some(InsertRule::EverySongs(2)), ..Playlist::default() });
    station.play(330, 10);
    assert_eq!(station.order(), [0, 1, 20, 2, 3, 21, 4, 5]);
    let (jingle, next) = (&station.played[2], &station.played[3]);
    assert_eq!((jingle.title.text(), jingle.fade_in, next.fade_in), ("A1 - T1", 88_200, 882));
    assert!(jingle.starts_at_full_level && next.starts_at_full_level);
}

#[test]
fn timed_jingle_follows_the_song_at_its_local_minute() {
    let mut station = Station::songs(9, 9, 202_000, Playlist::default());
    station.add("news", 20..21, 1, 3_000);
    let mut station = station.with("news", Playlist { insert: Some(InsertRule::AtMinute(45)), ..Playlist::default() });
    station.play(3 * 3_600, 10);
    let starts = station.played.iter().filter(|it| it.is_jingle).map(|it| station.programme.format.ms(it.start));
    let late_ms = Vec::from_iter(starts.zip(0..).map(|(ms, hour)| ms - hour * HOUR_MS - 15 * 60_000));
    assert!(late_ms.len() == 3 && late_ms.iter().all(|ms| *ms <= 202_000), "{late_ms:?}");
}

#[test]
fn requests_come_first_and_removed_entries_stay_away() {
    let mut station = Station::songs(9, 9, 62_000, Playlist::default());
    station.play(10, 10);
    let third = station.programme.entries.iter().find(|entry| entry.track.0 == 1).unwrap().id;
    station.edit(&[7, 99, 8, 5], &[third, request_entry_id(3)]);
    station.play(250, 10);
    assert_eq!(station.order(), [0, 7, 5, 2, 3]);
}

#[test]
fn skip_fades_into_the_next_track_after_the_margin() {
    for crossfade_ms in [None, Some(0)] {
        let mut station = Station::songs(3, 3, 900_000, Playlist { crossfade_ms, ..Playlist::default() });
        station.play(100, 10);
        station.edit(&[], &[station.played[0].id]);
        station.play(10, 1);
        let [cut, next, ..] = &station.programme.entries[..] else { panic!() };
        assert!(cut.fade_out == 44_100 && (103_000..104_500).contains(&station.programme.format.ms(next.start)));
        assert!(
            station.ms(station.programme.segment_at(station.position).map(|it| it.end - it.start).unwrap()) < 16_000
        );
    }
}

#[test]
fn rotation_continues_with_a_new_track_after_a_show() {
    for (played_s, next) in [(90, 2), (62, 1)] {
        let mut station = Station::songs(9, 9, 62_000, Playlist::default());
        station.play(played_s, 2);
        station.plan_with(|it| (it.is_on_air, it.is_interrupted) = (false, true));
        let waiting = station.programme.clone();
        station.plan_with(|it| (it.is_on_air, it.is_interrupted) = (false, true));
        assert_eq!(station.programme, waiting);
        assert_eq!((waiting.entries[0].track.0, waiting.entries[0].start), (next, station.position * 1_152));
    }
}

#[test]
fn unreadable_tracks_are_passed_over() {
    let mut station = Station::songs(4, 4, 3_000_000, Playlist::default());
    station.play(100, 10);
    station.broken.extend([0, 1]);
    station.play(400, 10);
    assert_eq!(station.order(), [0, 2]);
}

#[test]
fn music_of_another_mount_does_not_play() {
    let other = MountName::parse("/other.mp3").ok();
    let mut station = Station::songs(2, 2, 62_000, Playlist::default());
    Arc::make_mut(station.library.tracks.get_mut(&TrackId(1)).unwrap()).mount.clone_from(&other);
    station.add("theirs", 5..6, 1, 62_000);
    let mut station = station.with("theirs", Playlist { mount: other, ..Playlist::default() });
    station.edit(&[1], &[]);
    station.play(170, 10);
    assert_eq!(station.order(), [0, 0, 0]);
}

#[test]
fn mix_does_not_depend_on_where_a_segment_begins() {
    let mut station = Station::songs(3, 3, 10_000, Playlist { crossfade_ms: Some(2_000), ..Playlist::default() });
    station.plan_with(|_| {});
    let ones = 1.0_f32.to_le_bytes().repeat(2 * 20 * 44_100);
    let mixed = |frames: std::ops::Range<u64>| {
        let mix = Mix::new(&station.programme, frames, 128, &|_| true);
        let mut samples = vec![0.0; 2 * mix.samples as usize];
        for clip in mix.clips.iter().filter(|clip| clip.audio.track.0 == 1) {
            let place = 2 * clip.place.start as usize..2 * clip.place.end as usize;
            clip.add(&mut samples[place], clip.place.start, &ones, 2);
        }
        samples.split_off(2 * 1_152 * mix.format.pre_roll_frames() as usize)
    };
    let (whole, late) = (mixed(0..500), mixed(340..500));
    assert_eq!(whole[2 * 340 * 1_152..], late);
    assert_eq!([8, 9, 10, 11].map(|second| whole[2 * second * 44_100]), [0.0, 0.5, 1.0, 1.0]);
}

#[test]
fn only_formats_with_equal_frames_are_produced() {
    for good in ["mp3 22050 Hz mono 32 kbit/s", "aac 48000 Hz stereo", "ogg opus 44100 Hz stereo"] {
        assert!(OutputFormat::of(&good.into()).is_some(), "{good}");
    }
    for bad in [
        "",
        "mp2 48000 Hz stereo",
        "ogg vorbis 44100 Hz stereo",
        "webm opus 48000 Hz stereo",
        "aac 48000 Hz 6 channels",
    ] {
        assert_eq!(OutputFormat::of(&bad.into()), None, "{bad}");
    }
}

#[test]
fn stored_files_of_version_1_are_read() {
    let mut station = Station::songs(9, 9, 62_000, Playlist::default());
    station.programme = serde_json::from_str(include_str!("../../fixtures/programme-1.json")).unwrap();
    station.position = 3_000;
    station.play(120, 10);
    assert_eq!(station.order(), [0, 1, 2, 3]);
    let stored = include_bytes!("../../fixtures/frames.segment1");
    let Encoded { header, frames } = decode_segment(stored).unwrap();
    assert_eq!((header.is_none(), frames[0].duration_us, &frames[0].data[..]), (true, 26_122, &b"mp3"[..]));
    assert_eq!(encode_segment(&Encoded { header, frames }).unwrap(), stored);
    assert_eq!(decode_segment(&stored[1..]), None);
}
