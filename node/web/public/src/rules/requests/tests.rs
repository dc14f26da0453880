use std::sync::Arc;

use autoradio_icy::head::{HeadResult, RequestHead, parse_head};
use autoradio_machine::{
    Catalog, Mount, Slot,
    library::{InsertRule, ListenerRequest, Playlist, QueueEdits, Track, TrackId, TrackTags},
};
use autoradio_placement::example::name;
use autoradio_text::duration::HOUR_MS;
use jiff::tz::TimeZone;
use serde_json::{Value, json};

use super::{
    Refusal, addressed_mount, due_playlists,
    index::{Column, LIFETIME_MIN_MS, SongIndex},
    is_enabled,
    limits::{Candidate, INTERVAL_MS, Playback, WAITING_MAX},
    listing::{ListQuery, PER_PAGE_MAX, PLAIN_SONGS_MAX, Urls, without_parameters},
};
use crate::rules::stations::Stations;

/// Noon in UTC.
const NOW_MS: u64 = 20_000 * 24 * HOUR_MS + 12 * HOUR_MS;

fn add_track<'a>(catalog: &'a mut Catalog, id: u64, path: &str, [artist, title, album]: [&str; 3]) -> &'a mut Track {
    let tags = TrackTags { artist: artist.into(), title: title.into(), album: album.into(), ..TrackTags::default() };
    let track = Track { paths: vec![path.into()], tags, ..Track::default() };
    Arc::make_mut(catalog.library.tracks.entry(TrackId(id)).or_insert(track.into()))
}

/// Adds a playlist of a folder to `/live`. It allows requests.
fn add_playlist<'a>(catalog: &'a mut Catalog, folder: &str) -> &'a mut Playlist {
    let mount = Arc::make_mut(catalog.mounts.entry(name("/live")).or_default());
    mount.playlist.push(folder.parse().unwrap());
    let playlist = Playlist { folders: vec![folder.into()], requests: true, ..Playlist::default() };
    Arc::make_mut(catalog.library.playlists.entry(folder.parse().unwrap()).or_insert(playlist.into()))
}

fn station() -> Catalog {
    let mut catalog = Catalog::default();
    add_playlist(&mut catalog, "Hits");
    add_track(&mut catalog, 1, "Hits/secret.mp3", ["Björk", "Jóga", "Homogenic"]);
    add_track(&mut catalog, 2, "Hits/2.mp3", ["ABBA", "Waterloo", "Gold"]).has_cover = true;
    add_track(&mut catalog, 3, "Hits/3.mp3", ["abba", "SOS", "Gold"]);
    catalog
}

fn index_at(catalog: &Catalog, now_ms: u64) -> SongIndex {
    let due = due_playlists(catalog, &name("/live"), Some(&TimeZone::UTC), now_ms);
    SongIndex::build(&catalog.library, &name("/live"), due, now_ms)
}

fn found(index: &SongIndex, phrase: &str) -> Vec<u64> {
    index.search(phrase, Column::Artist).iter().map(|song| song.id.0).collect()
}

fn head(query: &str) -> RequestHead {
    let text = format!("GET /api/station/1/requests?{query} HTTP/1.0\r\n\r\n");
    let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
    head
}

fn list(index: &SongIndex, query: &str, credentials: &str) -> Value {
    let urls = Urls {
        base: "https://radio.test".into(),
        station_path: "/api/station/1".into(),
        credentials: credentials.into(),
        default_art: "https://radio.test/default.png".into(),
    };
    serde_json::from_slice(&ListQuery::of(&head(query)).render(index, &urls).unwrap().json).unwrap()
}

fn titles(rows: &Value) -> Vec<&str> {
    rows.as_array().unwrap().iter().map(|row| row["song"]["title"].as_str().unwrap()).collect()
}

fn candidate(track: u64, listener: u64) -> Candidate {
    Candidate { track: TrackId(track), repeat_ms: HOUR_MS, has_us_limits: true, listener, paused: [].into() }
}

fn request(age_ms: u64, track: u64, listener: u64) -> ListenerRequest {
    ListenerRequest { time_ms: NOW_MS - age_ms, track: TrackId(track), listener }
}

#[test]
fn requests_are_off_until_a_playlist_of_the_mount_allows_them() {
    let mut catalog = Catalog::default();
    add_playlist(&mut catalog, "Album").requests = false;
    catalog.mounts.insert(name("/other"), Mount::default().into());
    assert!(!is_enabled(&catalog, &name("/live")));
    add_playlist(&mut catalog, "Hits");
    assert!(is_enabled(&catalog, &name("/live")) && !is_enabled(&catalog, &name("/other")));
}

#[test]
fn only_fresh_songs_of_the_mounts_due_playlists_are_offered() {
    let mut catalog = station();
    add_playlist(&mut catalog, "Album").requests = false;
    add_playlist(&mut catalog, "Night").slots = Slot::parse_all(&["daily 22:00-23:00".into()]).unwrap();
    let spots = add_playlist(&mut catalog, "Spots");
    (spots.requests, spots.insert, spots.tracks) = (false, Some(InsertRule::EverySongs(3)), vec![TrackId(6)]);
    add_track(&mut catalog, 4, "Album/1.mp3", ["Z", "Not allowed", ""]);
    add_track(&mut catalog, 5, "Night/1.mp3", ["Z", "Late", ""]);
    add_track(&mut catalog, 6, "Hits/spot.mp3", ["Z", "Spot", ""]);
    add_track(&mut catalog, 7, "Hits/foreign.mp3", ["Z", "Foreign", ""]).mount = Some(name("/other"));
    add_track(&mut catalog, 8, "Hits/news.mp3", ["Z", "Stale", ""]).expires_ms = Some(NOW_MS);
    let index = index_at(&catalog, NOW_MS);
    assert_eq!(found(&index, ""), [3, 2, 1]);
    assert!((4..=9).all(|id| index.repeat_ms(TrackId(id)).is_none()), "a guessed id is refused too");
    assert_eq!(found(&index_at(&catalog, NOW_MS + 10 * HOUR_MS), "z"), [5]);
    assert_eq!(due_playlists(&catalog, &name("/live"), None, NOW_MS + 10 * HOUR_MS).len(), 1);
}

#[test]
fn exclusive_daypart_pauses_the_requests_of_other_playlists() {
    let mut catalog = station();
    let night = add_playlist(&mut catalog, "Night");
    (night.slots, night.exclusive) = (Slot::parse_all(&["daily 22:00-23:00".into()]).unwrap(), true);
    let offered = |catalog: &Catalog, now_ms| found(&index_at(catalog, now_ms), "");
    assert_eq!(offered(&catalog, NOW_MS + 10 * HOUR_MS), [3, 2, 1], "an empty daypart pauses nothing");
    add_track(&mut catalog, 5, "Night/1.mp3", ["Z", "Late", ""]);
    assert_eq!(offered(&catalog, NOW_MS + 10 * HOUR_MS), [5]);
    assert_eq!(offered(&catalog, NOW_MS), [3, 2, 1]);
}

#[test]
fn exclusive_clock_pauses_requests_only_while_one_of_its_steps_has_songs() {
    let mut catalog = station();
    let slots = Slot::parse_all(&["daily 22:00-23:00".into()]).unwrap();
    let step = Playlist { folders: vec!["Night".into()], slots, ..Playlist::default() };
    catalog.library.playlists.insert("Night".parse().unwrap(), step.into());
    add_track(&mut catalog, 5, "Night/1.mp3", ["Z", "Late", ""]);
    let clock = add_playlist(&mut catalog, "Hour");
    (clock.folders, clock.clock, clock.exclusive) = (Vec::new(), vec!["Night".parse().unwrap()], true);
    assert_eq!(found(&index_at(&catalog, NOW_MS), ""), [3, 2, 1]);
    assert_eq!(found(&index_at(&catalog, NOW_MS + 10 * HOUR_MS), ""), [5]);
}

#[test]
fn song_in_two_playlists_is_listed_once_with_the_shorter_repeat_time() {
    let mut catalog = station();
    let best = add_playlist(&mut catalog, "Best");
    (best.tracks, best.repeat_track_ms) = (vec![TrackId(1)], 1_000);
    let index = index_at(&catalog, NOW_MS);
    assert_eq!((index.song_count(), index.repeat_ms(TrackId(1))), (3, Some(1_000)));
}

#[test]
fn search_ignores_case_accents_and_word_order_and_never_matches_a_path() {
    let index = index_at(&station(), NOW_MS);
    for (phrase, expected) in [
        ("JOGA bjork", &[1][..]),
        ("Bjo\u{308}rk - Jóga", &[1]),
        ("gold", &[3, 2]),
        ("abba joga", &[]),
        ("secret", &[]),
        ("%", &[]),
    ] {
        assert_eq!(found(&index, phrase), expected, "{phrase}");
    }
}

#[test]
fn index_outlasts_requests_and_is_rebuilt_for_other_songs() {
    let mut catalog = station();
    add_track(&mut catalog, 4, "Hits/news.mp3", ["", "News", ""]).expires_ms = Some(NOW_MS + HOUR_MS);
    let (index, due) = (index_at(&catalog, NOW_MS), ["Hits".parse().unwrap()]);
    catalog.library.queues.insert(name("/live"), QueueEdits::default().into());
    assert!(index.is_current(&catalog.library, &due, NOW_MS + HOUR_MS - 1));
    assert!(!index.is_current(&catalog.library, &due, NOW_MS + HOUR_MS));
    assert!(!index.is_current(&catalog.library, &[], NOW_MS));
    add_track(&mut catalog, 5, "Hits/5.mp3", ["", "New", ""]);
    assert!(index.is_current(&catalog.library, &due, NOW_MS + 1));
    assert!(!index.is_current(&catalog.library, &due, NOW_MS + LIFETIME_MIN_MS));
    add_playlist(&mut catalog, "More");
    assert!(!index.is_current(&catalog.library, &due, NOW_MS + 1));
}

#[test]
fn plain_list_has_azuracasts_shape() {
    let mut rows = list(&index_at(&station(), NOW_MS), "page=2", "");
    assert_eq!(titles(&rows), ["SOS", "Waterloo", "Jóga"]);
    assert_eq!(rows[0]["song"]["art"], "https://radio.test/default.png");
    assert_eq!(rows[1]["song"]["id"].take().as_str().unwrap().len(), 32);
    let song = json!({
        "id": null, "art": "https://radio.test/api/covers/0000000000000002.jpg", "custom_fields": [], "genre": "",
        "text": "ABBA - Waterloo", "artist": "ABBA", "title": "Waterloo", "album": "Gold", "isrc": "", "lyrics": "",
    });
    let url = "/api/station/1/request/0000000000000002";
    assert_eq!(rows[1], json!({ "request_id": "0000000000000002", "request_url": url, "song": song }));
}

#[test]
fn links_keep_the_search_the_order_and_the_credentials() {
    let index = index_at(&station(), NOW_MS);
    let page = list(&index, "searchPhrase=a+o&sort=title&sortOrder=DESC&rowCount=2&current=1", "t=1");
    assert_eq!(json!(["page", "per_page", "total", "total_pages"].map(|field| &page[field])), json!([1, 2, 3, 2]));
    assert_eq!(titles(&page["rows"]), ["Waterloo", "SOS"]);
    assert_eq!(page["rows"][0]["request_url"], "/api/station/1/request/0000000000000002?t=1");
    let (path, next) = page["links"]["next"].as_str().unwrap().split_once('?').unwrap();
    assert_eq!(path, "/api/station/1/requests");
    assert_eq!(titles(&list(&index, next, "t=1")["rows"]), ["Jóga"]);
    let rest = without_parameters(&head(next));
    assert_eq!((rest.target.as_str(), rest.query.len()), ("/api/station/1/requests?t=1", 1));
}

/// AzuraCast fails if a listener searches while on a later page.
#[test]
fn page_after_the_last_is_empty_and_odd_numbers_are_replaced() {
    let index = index_at(&station(), NOW_MS);
    for (query, rows) in [
        ("per_page=1&page=4&searchPhrase=sos", 0),
        ("per_page=2&page=18446744073709551615", 0),
        ("per_page=2&page=-1", 2),
        ("per_page=x&page=0", 3),
    ] {
        assert_eq!(titles(&list(&index, query, "")["rows"]).len(), rows, "{query}");
    }
}

#[test]
fn responses_stay_bounded_in_a_large_library() {
    let mut catalog = station();
    for id in 10..10 + PLAIN_SONGS_MAX as u64 {
        add_track(&mut catalog, id, "Hits/x.mp3", ["Many", "Song", ""]);
    }
    let index = index_at(&catalog, NOW_MS);
    assert_eq!(titles(&list(&index, "", "")).len(), PLAIN_SONGS_MAX);
    for query in ["per_page=999999", "rowCount=-1"] {
        assert_eq!(titles(&list(&index, query, "")["rows"]).len(), PER_PAGE_MAX);
    }
}

#[test]
fn hidden_mount_cannot_be_addressed_and_a_protected_one_only_by_its_path() {
    let mut catalog = station();
    catalog.mounts.insert(name("/studio.mp3"), Mount { hidden: true, ..Mount::default() }.into());
    catalog.mounts.insert(name("/club/hd.mp3"), Mount { private: true, ..Mount::default() }.into());
    let stations = Stations::of(&catalog, None);
    for (key, expected) in [
        ("1", Some("/live")),
        ("live", Some("/live")),
        ("club/hd.mp3", Some("/club/hd.mp3")),
        ("club_hd_mp3", None),
        ("studio.mp3", None),
        ("studio_mp3", None),
        ("..", None),
    ] {
        assert_eq!(addressed_mount(&catalog, &stations, key), expected.map(name), "{key}");
    }
}

#[test]
fn address_waits_for_the_interval_even_if_its_request_has_played() {
    let played = request(60_000, 1, 7);
    let playback = Playback { granted: vec![played.time_ms], ..Playback::default() };
    let list = candidate(2, 8).add_to(&[played], &playback, NOW_MS).unwrap();
    let wait_ms = INTERVAL_MS - 60_000;
    assert_eq!(candidate(3, 7).add_to(&list, &playback, NOW_MS), Err(Refusal::TooSoon { wait_ms }));
    let list = candidate(3, 7).add_to(&list, &playback, NOW_MS + wait_ms).unwrap();
    assert_eq!(list.iter().map(|request| request.track.0).collect::<Vec<_>>(), [2, 3]);
}

#[test]
fn waiting_requests_are_limited_for_each_song_each_address_and_the_mount() {
    let playback = Playback::default();
    let own = [1, 2, 3].map(|track| request(HOUR_MS - track, track, 7));
    assert_eq!(candidate(1, 8).add_to(&own, &playback, NOW_MS), Err(Refusal::AlreadyRequested));
    assert_eq!(candidate(4, 7).add_to(&own, &playback, NOW_MS), Err(Refusal::TooManyOwn));
    let full: Vec<_> = (0..WAITING_MAX as u64).map(|at| request(HOUR_MS - at, at, at)).collect();
    assert_eq!(candidate(50, 50).add_to(&full, &playback, NOW_MS), Err(Refusal::ListFull));
    let one_played = Playback { granted: vec![full[4].time_ms], ..Playback::default() };
    assert_eq!(candidate(50, 50).add_to(&full, &one_played, NOW_MS).unwrap().len(), WAITING_MAX);
}

#[test]
fn requests_that_wait_for_another_daypart_stay_but_fill_no_limit() {
    let full: Vec<_> = (0..WAITING_MAX as u64).map(|at| request(HOUR_MS - at, at, 7)).collect();
    let at_night = Candidate { paused: full.iter().map(|request| request.track).collect(), ..candidate(50, 7) };
    assert_eq!(at_night.add_to(&full, &Playback::default(), NOW_MS).unwrap().len(), WAITING_MAX + 1);
}

#[test]
fn requests_that_never_played_stop_blocking_the_list() {
    let old: Vec<_> = (0..WAITING_MAX as u64).map(|at| request(ListenerRequest::TIMEOUT_MS + 50 - at, at, 7)).collect();
    assert_eq!(candidate(1, 7).add_to(&old, &Playback::default(), NOW_MS), Ok(vec![request(0, 1, 7)]));
}

#[test]
fn song_is_refused_while_it_plays_and_within_its_repeat_time() {
    let ages_ms = [(TrackId(1), 0), (TrackId(2), HOUR_MS - 1), (TrackId(3), HOUR_MS)].into();
    let playback = Playback { current: Some(TrackId(1)), granted: Vec::new(), ages_ms };
    let results = [1, 2, 3].map(|track| candidate(track, 7).add_to(&[], &playback, NOW_MS).err());
    assert_eq!(results, [Some(Refusal::PlayingNow), Some(Refusal::PlayedRecently { wait_ms: 1 }), None]);
    assert!(Refusal::PlayedRecently { wait_ms: 1 }.to_string().ends_with("in 1 min."));
}

#[test]
fn request_beyond_the_us_limits_is_refused() {
    let mut catalog = Catalog::default();
    for id in 1..=5 {
        add_track(&mut catalog, id, &format!("{id}.mp3"), ["Ann", "Song", ""]);
    }
    let check = |oldest_ms, waiting: &[ListenerRequest]| {
        let ages_ms = [(TrackId(1), oldest_ms), (TrackId(2), HOUR_MS), (TrackId(3), 0)].into();
        candidate(5, 7).check_us_limits(&catalog.library, waiting, &Playback { ages_ms, ..Playback::default() }, NOW_MS)
    };
    let waiting = [request(0, 4, 8)];
    assert_eq!(check(2 * HOUR_MS, &waiting), Err(Refusal::PlayedOften));
    assert_eq!([check(3 * HOUR_MS, &waiting), check(2 * HOUR_MS, &[])], [Ok(()); 2]);
}

#[test]
fn request_gets_a_later_time_than_one_from_a_node_whose_clock_is_ahead() {
    let list = candidate(2, 8).add_to(&[request(0, 1, 7)], &Playback::default(), NOW_MS - 500).unwrap();
    assert_eq!(list[1].time_ms, NOW_MS + 1);
}
