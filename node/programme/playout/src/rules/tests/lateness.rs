//! Replaces programmes and keeps a reserve while the encoder is slow.

use super::{shows::*, *};

fn ids(segments: &[Segment]) -> BTreeSet<u64> {
    segments.iter().map(|segment| segment.id).collect()
}

/// The programme to install if the first `new` segments that `installed` lacks have been encoded.
fn successor(station: &Station, installed: &Programme, new: usize, start_frames: Option<u64>) -> Programme {
    let (draft, mut on_disk) = (&station.programme, ids(&installed.segments));
    let missing = Vec::from_iter(draft.segments.iter().map(|it| it.id).filter(|id| !on_disk.contains(id)).take(new));
    on_disk.extend(missing);
    Succession { installed, draft, on_disk: &on_disk, position: station.position, start_frames }.next()
}

#[test]
fn song_is_not_shortened_before_the_audio_after_it_exists() {
    let mut station = station(Vec::new());
    station.play(10, 10);
    let installed = station.programme.clone();
    station.agenda.parts = vec![with_file(part(130..900), 700)];
    station.plan_with(|_| {});
    for new in [0, 1] {
        let next = successor(&station, &installed, new, None);
        assert_eq!(next, Programme { anchor_ms: station.programme.anchor_ms, ..installed.clone() });
    }
    let next = successor(&station, &installed, 2, None);
    assert_eq!(next.due_at(next.end() - 1).unwrap().track.0, FILE);
}

#[test]
fn late_skip_is_joined_if_enough_of_it_is_left_and_planned_again_if_not() {
    let mut station = Station::songs(9, 9, 200_000, Playlist::default());
    station.play(100, 10);
    let installed = station.programme.clone();
    station.edit(&[], &[station.played[0].id]);
    station.plan_with(|_| {});
    let (cut, format) = (station.programme.cut, station.programme.format);
    assert_eq!(successor(&station, &installed, 0, None), installed);
    for (late_s, is_joined) in [(2, true), (12, false)] {
        station.position = cut + format.frames(Duration::from_secs(late_s));
        assert_eq!(successor(&station, &installed, 1, None) != installed, is_joined);
    }
    let (draft, on_disk, position) = (&station.programme, &ids(&installed.segments), station.position);
    assert!(Succession { installed: &installed, draft, on_disk, position, start_frames: None }.is_missed());
}

#[test]
fn clock_stops_at_once_when_a_dj_takes_over_and_the_new_music_replaces_the_old_when_it_can_start() {
    let mut station = station(vec![part(10..900)]);
    station.play(20, 10);
    let installed = station.programme.clone();
    station.plan_with(|it| (it.is_on_air, it.is_interrupted) = (false, true));
    let start_frames = Some(installed.format.frames(Duration::from_secs(20)));
    assert!(installed.anchor_ms.is_some());
    assert_eq!(successor(&station, &installed, 1, start_frames), Programme { anchor_ms: None, ..installed.clone() });
    assert_eq!(successor(&station, &installed, 2, start_frames).entries[0].track.0, 1);
}

#[test]
fn slow_node_plans_short_segments_and_keeps_those_that_exist() {
    let slow = Pace::default().after_run(Duration::from_secs(90), Duration::from_secs(50));
    let mut station = Station::songs(9, 9, 200_000, Playlist::default());
    station.plan_with(|it| it.pace = slow);
    let planned = station.programme.segments.clone();
    assert!(planned.iter().all(|it| station.ms(it.end - it.start) <= 15_100.max(station.ms(it.start) / 2 + 100)));
    station.plan_with(|_| {});
    assert_eq!(station.programme.segments, planned);
}

struct Stock {
    reserve: Reserve,
    on_disk: BTreeSet<u64>,
}

impl Stock {
    fn update(&mut self, station: &Station, dropped: &[u64]) -> bool {
        self.on_disk = self.reserve.segments().chain(ids(&station.programme.segments)).collect();
        let selection = Selection { library: &station.library, dropped, includes_shows: false };
        self.reserve.update(&station.programme, &self.on_disk, &selection)
    }

    /// The tracks of one pass.
    fn tracks(&self, station: &Station) -> Vec<u64> {
        let (mut reserve, mut tracks) = (self.reserve.clone(), Vec::new());
        for _ in self.reserve.segments() {
            let (excerpt, _) = reserve.next(station.programme.format).unwrap();
            tracks.push(excerpt.track.0);
            reserve.seek(excerpt.id(), u64::MAX);
        }
        tracks.dedup();
        tracks
    }
}

#[test]
fn reserve_has_the_last_half_hour_of_songs_without_jingles_shows_and_removed_tracks() {
    let mut station = station(vec![with_file(part(2_000..2_100), 100)]);
    station.add("songs", 9..40, 9, 100_000);
    station.add("ids", 70..71, 1, 9_000);
    let mut station = station.with("ids", Playlist { insert: Some(InsertRule::EverySongs(2)), ..Playlist::default() });
    let mut stock = Stock { reserve: Reserve::default(), on_disk: BTreeSet::new() };
    for _ in 0..250 {
        station.play(10, 10);
        stock.update(&station, &[]);
        assert!(!stock.update(&station, &[]), "an update is final");
    }
    let tracks = stock.tracks(&station);
    assert!((17..=18).contains(&tracks.len()) && tracks.iter().all(|id| *id < 40) && tracks.is_sorted(), "{tracks:?}");
    station.library.tracks.remove(&TrackId(tracks[0]));
    stock.update(&station, &[station.played.iter().find(|entry| entry.track.0 == tracks[1]).unwrap().id]);
    assert_eq!(stock.tracks(&station), tracks[2..]);
}

#[test]
fn reserve_of_one_long_track_is_bounded_and_outlasts_its_skip() {
    let mut station = Station::songs(1, 1, 5 * HOUR_MS, Playlist::default());
    let mut stock = Stock { reserve: Reserve::default(), on_disk: BTreeSet::new() };
    for _ in 0..150 {
        station.play(60, 60);
        stock.update(&station, &[]);
    }
    assert!(stock.reserve.segments().count() <= 12);
    stock.update(&station, &[station.played[0].id]);
    assert_eq!(stock.tracks(&station), [0]);
}

#[test]
fn stored_reserve_of_version_1_is_read() {
    let stored = include_str!("../../../fixtures/reserve-1.json").trim_end();
    let (reserve, station) = (serde_json::from_str::<Reserve>(stored).unwrap(), Station::new("/a.mp3"));
    let (excerpt, frame) = reserve.next(station.programme.format).unwrap();
    assert_eq!((excerpt.title.text(), excerpt.track.0, frame), ("A1 - T1", 1, 85));
    assert_eq!(serde_json::to_string(&reserve).unwrap(), stored);
}

#[test]
fn deleted_show_of_a_mount_without_playlists_ends_after_one_run() {
    let mut station = station(vec![with_file(part(10..900), 800)]);
    station.mount.playlist.clear();
    station.play(50, 10);
    let installed = station.programme.clone();
    station.agenda.parts.clear();
    station.plan_with(|_| {});
    let next = successor(&station, &installed, 1, None);
    assert!(next.segments.len() < station.programme.segments.len() && next.due_at(next.end()).is_none());
}
