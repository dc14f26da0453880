//! Seeded properties of plans for generated stations.

use autoradio_machine::library::ListenerRequest;
use autoradio_timetable::airings;
use proptest::{collection::vec, prelude::*, sample::subsequence, test_runner::RngSeed};

use super::*;

const HOURS: u64 = 3;

/// A playlist of songs: their lengths in seconds, the number of artists, and its settings.
fn music() -> impl Strategy<Value = (Vec<u64>, u64, Playlist)> {
    let slot = prop::option::of((3..8_u64, 1..3_u64, any::<bool>()));
    let settings = (any::<bool>(), any::<u32>(), prop::option::of(0..4_000_u32), 0..86_400_000_u32, slot);
    let playlist = settings.prop_map(|(shuffle, seed, crossfade_ms, repeat_artist_ms, slot)| Playlist {
        shuffle,
        seed,
        crossfade_ms,
        repeat_artist_ms,
        requests: true,
        slots: slot
            .map_or_else(Vec::new, |(hour, hours, _)| slots(&format!("Mon {hour:02}:00-{:02}:59", hour + hours - 1))),
        exclusive: slot.is_some_and(|(.., is_exclusive)| is_exclusive),
        ..Playlist::default()
    });
    (vec(40..400_u64, 1..25), 1..12_u64, playlist)
}

/// An insert, and its length in seconds. Its times are further apart than the longest song.
fn spot() -> impl Strategy<Value = (u64, Playlist)> {
    let rule = prop_oneof![
        (1..5_u32).prop_map(InsertRule::EverySongs),
        (15..90_u32).prop_map(|minutes| InsertRule::EveryMs(minutes * 60_000)),
        (subsequence(vec![0, 20, 40], 1..=3), 0..20_u32)
            .prop_map(|(minutes, past)| InsertRule::AtMinutes(minutes.iter().map(|minute| minute + past).collect())),
    ];
    (2..40_u64, rule, any::<bool>()).prop_map(|(seconds, rule, on_time)| {
        (seconds, Playlist { on_time: on_time && rule.is_timed(), insert: Some(rule), ..Playlist::default() })
    })
}

fn station() -> impl Strategy<Value = Station> {
    (vec(music(), 1..4), vec(spot(), 0..4)).prop_map(|(music, spots)| {
        let mut station = Station::new("/a.mp3");
        for (list, (lengths_s, artists, playlist)) in (0..).zip(music) {
            let name = format!("music{list}");
            (100 * list..)
                .zip(lengths_s)
                .for_each(|(id, seconds)| station.add(&name, id..id + 1, artists, seconds * 1_000));
            station = station.with(&name, playlist);
        }
        for (id, (seconds, playlist)) in (1_000..).zip(spots) {
            station.add(&format!("spot{id}"), id..id + 1, 1, seconds * 1_000);
            station = station.with(&format!("spot{id}"), playlist);
        }
        station
    })
}

impl std::fmt::Debug for Station {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let lengths_s = Vec::from_iter(self.library.tracks.iter().map(|(id, track)| (id.0, track.length_ms() / 1_000)));
        write!(f, "{:?} {lengths_s:?}", self.library.playlists)
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, rng_seed: RngSeed::Fixed(110), ..ProptestConfig::default() })]

    /// `plan_with` asserts that each plan has no gap and no overlap other than a joint.
    #[test]
    fn planning_in_steps_equals_planning_at_once(mut station in station(), step_s in 5..55_u64) {
        station.play(step_s, step_s);
        let period = START_MS + 60_000..START_MS + HOURS * HOUR_MS;
        let planned = station.preview(&period).0.into_iter().filter(|entry| period.contains(&entry.start_ms));
        let planned = Vec::from_iter(planned);
        station.play(HOURS * 3_600 + 120, step_s);
        let played = Vec::from_iter(station.played.iter().filter(|it| station.time_ms(it) + 2 >= period.start));
        prop_assert!(planned.len() > 20 && played.len() >= planned.len());
        for (planned, played) in planned.iter().zip(played) {
            prop_assert_eq!(&planned.track, &played.track.to_string());
            prop_assert!(planned.start_ms.abs_diff(station.time_ms(played)) <= 2);
        }
    }

    #[test]
    fn each_insert_airs_as_often_as_ordered(mut station in station()) {
        station.play(HOURS * 3_600 + 900, 30);
        let period = START_MS + 1_000..START_MS + HOURS * HOUR_MS;
        for (name, playlist) in station.library.playlists.iter().filter(|(_, it)| it.is_insert()) {
            let own = Vec::from_iter(station.played.iter().filter(|it| it.playlist.as_ref() == Some(name)));
            prop_assert!(own.iter().all(|it| it.placement.full_length.is_none()), "{} is cut", name);
            let served = Vec::from_iter(own.iter().filter_map(|it| it.due_ms).filter(|ms| period.contains(ms)));
            prop_assert_eq!(served, airings(playlist, &station.zone, &period), "{}", name);
            if let Some(InsertRule::EverySongs(songs)) = playlist.insert {
                let runs = station.played.split(|it| it.playlist.as_ref() == Some(name));
                let mut counts = Vec::from_iter(runs.map(|run| run.iter().filter(|it| !it.is_jingle).count()));
                counts.pop();
                // It waits for up to two songs if it would delay something that starts on the second.
                prop_assert!(counts.iter().all(|count| (0..=2).contains(&(*count as i64 - i64::from(songs)))), "{:?}", counts);
            }
        }
    }

    #[test]
    fn each_accepted_request_plays_soon(mut station in station(), wishes in vec((1..40_u64, 0..300_u64), 1..8)) {
        let mut accepted = Vec::new();
        for (wait_min, wish) in wishes {
            station.play(wait_min * 60, 30);
            let time_ms = station.situation().due_ms;
            let Station { library, name, mount, zone, .. } = &station;
            let is_due = |list: (_, &Playlist)| autoradio_timetable::is_due(list.1, zone, time_ms);
            let lists = library.taking_requests(library.due_music(name, mount, is_due, |_| true), is_due);
            let offered = Vec::from_iter(lists.iter().flat_map(|list| library.members(list.1, time_ms)).map(|it| it.0));
            if let Some(track) = offered.get(wish as usize % offered.len().max(1)).copied() {
                station.edits().listener_requests.push(ListenerRequest { time_ms, track, listener: wish });
                accepted.push((time_ms, track));
            }
        }
        station.play(3_600, 30);
        for (time_ms, track) in accepted {
            let soon = time_ms..time_ms + HOUR_MS;
            prop_assert!(station.played.iter().any(|it| it.track == track && soon.contains(&station.time_ms(it))), "{:?}", track);
        }
    }
}
