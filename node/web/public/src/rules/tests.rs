use std::sync::Arc;

use autoradio_machine::{Codec, Transcode};
use autoradio_placement::{
    example::{Example, name},
    reports::song::{Song, TrackPlay},
};
use autoradio_text::Title;
use serde_json::{Value, json};

use super::{
    azuracast::{self, NowPlaying, Rendering},
    broadcast::Broadcast,
    cover::Cover,
    directory::{Directory, STATIONS_PER_PAGE},
    query::Query,
    song_list::{SONGS_SHOWN, SongList},
    stations::{Stations, derived_id},
};

/// A cluster with these mounts, created in this order.
fn cluster(mounts: &[&str]) -> Example {
    let mut cluster = Example::nodes(3);
    for (revision, mount) in (1..).zip(mounts) {
        cluster.mount(mount);
        cluster.view.catalog.created.insert(name(mount), revision);
    }
    cluster
}

fn transcode(cluster: &mut Example, mount: &str, source: &str) {
    cluster.mount(mount).transcode = Some(Transcode::new(name(source), Codec::Opus));
}

fn stations(cluster: &Example, main: Option<&str>) -> Stations {
    Stations::of(&cluster.view.catalog, main.map(name).as_ref())
}

fn now_playing(cluster: &Example, songs: &SongList) -> Value {
    let stations = stations(cluster, None);
    let broadcast = Broadcast::of(&cluster.view, &stations.all()[0], songs);
    let rendering = Rendering { base: "https://radio.test", timezone: "UTC", now_ms: 130_000 };
    serde_json::to_value(NowPlaying::of(&broadcast, rendering)).unwrap()
}

/// A list in which each title is on air from its second until the next title's.
fn list(titles: &[(u64, &str)]) -> SongList {
    let mut list = SongList::new(1);
    for (second, title) in titles {
        list.record_title(&(*title).into(), "", second * 1_000);
    }
    list
}

/// Each play's text, start and duration in seconds.
fn plays(list: &SongList) -> Vec<String> {
    let plays = list.plays(None).into_iter();
    plays
        .map(|it| format!("{} {} {}", it.song.title.text(), it.song.started_ms / 1_000, it.duration_ms / 1_000))
        .collect()
}

#[test]
fn hidden_and_protected_mounts_and_their_copies_are_not_listed() {
    let mut cluster = cluster(&["/hidden", "/private", "/account", "/backend", "/live"]);
    cluster.mount("/hidden").hidden = true;
    cluster.mount("/private").private = true;
    cluster.mount("/account").require_account = true;
    cluster.mount("/backend").auth_url = Some("http://auth.test/".into());
    for source in ["/hidden", "/private", "/account", "/backend", "/live"] {
        transcode(&mut cluster, &format!("{source}.opus"), source);
    }
    transcode(&mut cluster, "/members.opus", "/live");
    cluster.mount("/members.opus").private = true;
    let stations = stations(&cluster, Some("/private"));
    let mounts: Vec<_> = stations.all().iter().map(|station| station.mounts.clone()).collect();
    assert_eq!(mounts, [[name("/live"), name("/live.opus")]]);
    assert!(stations.get("private").is_none() && stations.with_mount("/hidden.opus").is_none());
}

#[test]
fn transcoders_in_a_loop_are_listed_but_not_one_whose_source_is_unknown() {
    let mut cluster = cluster(&[]);
    for (mount, source) in [("/a", "/b"), ("/b", "/a"), ("/c", "/deleted")] {
        transcode(&mut cluster, mount, source);
    }
    assert_eq!(stations(&cluster, None).all().iter().map(|it| it.mounts.len()).collect::<Vec<_>>(), [1, 1]);
}

#[test]
fn ids_and_shortcodes_do_not_depend_on_newer_mounts() {
    let before = stations(&cluster(&["/dj/Live.mp3"]), None);
    let after = stations(&cluster(&["/dj/Live.mp3", "/dj-live.mp3", "/7", "/радио"]), None);
    assert_eq!(before.get("dj_live_mp3"), after.get("dj_live_mp3"));
    // Apps store this number, so it must be the same in every release.
    assert_eq!(before.all()[0].id, 592_227_693);
    for station in after.all() {
        assert_eq!([after.get(&station.shortcode), after.get(&station.id.to_string())], [Some(station); 2]);
    }
    let younger = &after.with_mount("dj-live.mp3").unwrap().0.shortcode;
    assert!(stations(&cluster(&["/dj-live.mp3"]), None).get(younger).is_some(), "{younger} outlives the older station");
}

#[test]
fn chosen_shortcode_takes_precedence_and_the_derived_one_keeps_working() {
    let mut cluster = cluster(&["/jazz", "/live.mp3", "/late.mp3"]);
    for mount in ["/live.mp3", "/late.mp3"] {
        cluster.mount(mount).shortcode = Some("jazz".into());
    }
    let stations = stations(&cluster, None);
    assert_eq!(["jazz", "live_mp3"].map(|code| stations.get(code).unwrap().source.as_str()), ["/live.mp3"; 2]);
    assert_eq!(stations.get("live_mp3").unwrap().shortcode, "jazz");
    for station in stations.all() {
        assert_eq!(stations.get(&station.shortcode), Some(station));
    }
}

#[test]
fn song_of_the_library_has_its_length_and_playlist() {
    let mut cluster = cluster(&["/live.mp3"]);
    cluster.on_air("/live.mp3", 2, 7, 9, &[2]);
    let track = Some(TrackPlay { length_ms: 179_600, playlist: "Night".into(), is_request: true }.into());
    cluster.log("/live.mp3", 2, 7, 9).song = Song { started_ms: 100_000, title: "A".into(), track, ..Song::default() };
    let play = &now_playing(&cluster, &SongList::default())["now_playing"];
    let fields = ["duration", "elapsed", "remaining", "playlist", "is_request"].map(|field| &play[field]);
    assert_eq!(json!(fields), json!([180, 30, 150, "Night", true]));
}

#[test]
fn time_has_azuracasts_shape() {
    let expected = json!({
        "timestamp": 1_799_179_407, "utc_datetime": "2027-01-05 20:03:27", "utc_date": "January 5, 2027",
        "utc_time": "8:03pm", "utc_json": "2027-01-05T20:03:27.045000Z",
    });
    assert_eq!(azuracast::time(1_799_179_407_045), expected);
}

#[test]
fn main_mount_is_the_setting_or_sid_1_or_the_oldest() {
    let mut cluster = cluster(&["/old", "/b", "/a"]);
    transcode(&mut cluster, "/a.opus", "/a");
    let main = |cluster: &Example, setting| stations(cluster, setting).main().unwrap().1.to_string();
    assert_eq!([main(&cluster, None), main(&cluster, Some("/deleted"))], ["/old", "/old"]);
    assert_eq!(stations(&cluster, Some("/a.opus")).get("1").unwrap().id, derived_id(&name("/a")));
    cluster.mount("/b").sid = Some(1);
    assert_eq!([main(&cluster, None), main(&cluster, Some("/a.opus"))], ["/b", "/a.opus"]);
    assert_eq!(stations(&cluster, Some("/a")).get("1").unwrap().shortcode, "b");
}

#[test]
fn song_continues_after_a_failover_but_not_after_a_long_interruption() {
    let songs = list(&[(100, "A"), (120, "A"), (125, "B"), (130, "B"), (500, "B")]);
    assert_eq!(plays(&songs), ["B 500 0", "B 125 5", "A 100 25"]);
}

#[test]
fn lists_merge_to_the_same_songs_in_any_order() {
    let (one, other) = (list(&[(100, "A"), (110, "B")]), list(&[(100, "A"), (113, "B"), (120, "C")]));
    let [merged, reversed] = [(&one, &other), (&other, &one)].map(|(first, second)| {
        let mut merged = first.clone();
        merged.merge(second.clone());
        merged
    });
    assert_eq!((merged.digest(), &merged), (reversed.digest(), &reversed));
    assert_ne!(merged.digest(), other.digest());
    assert_eq!(plays(&merged), ["C 120 0", "B 110 10", "A 100 10"], "two origins dated B");
}

#[test]
fn song_that_an_isolated_node_ended_continues() {
    let mut origin = list(&[(100, "A"), (125, "A"), (150, "A")]);
    let mut isolated = list(&[(100, "A"), (105, "A")]);
    isolated.end_if_interrupted(150_000);
    origin.merge(isolated.clone());
    isolated.record_song(&origin.record_title(&"A".into(), "", 151_000), 151_000);
    assert_eq!([plays(&origin), plays(&isolated)], [["A 100 0"], ["A 100 0"]]);
}

#[test]
fn list_is_bounded() {
    let mut songs = SongList::new(1);
    for number in 0..1_000 {
        songs.record_title(&format!("{number:03}").as_str().into(), "", 1_000);
    }
    assert_eq!(songs.plays(None).len(), SONGS_SHOWN);
    assert!(songs.text_bytes() < 3 * 2 * SONGS_SHOWN);
}

#[test]
fn only_image_urls_are_song_covers() {
    for (url, is_cover) in [
        ("https://a.test/1.JPG?size=2", true),
        ("http://a.test/art?file=1.png", true),
        ("https://a.test/song.html", false),
        ("https://a.png", false),
        ("https://ann:secret@a.test/1.png", false),
        ("javascript:alert(1)//.png", false),
    ] {
        assert_eq!(Cover::of_title(&Title::new("A", url)).is_some(), is_cover, "{url}");
    }
}

#[test]
fn station_has_azuracasts_shape() {
    let mut cluster = cluster(&["/live.mp3"]);
    cluster.on_air("/live.mp3", 2, 7, 9, &[1, 2]);
    transcode(&mut cluster, "/low.opus", "/live.mp3");
    cluster.mount("/live.mp3").cover = Some("file:logo.png".into());
    Arc::make_mut(&mut cluster.view.catalog.origins.get_mut(&name("/live.mp3")).unwrap().origin).dj = "login".into();
    cluster.log("/low.opus", 3, 8, 1).listeners = 2;
    let mut songs = list(&[(100, "Ann - One")]);
    let song = songs.record_title(&Title::new("Bob - Two", "https://a.test/2.png"), "Radio X", 120_000);
    let log = cluster.log("/live.mp3", 2, 7, 9);
    (log.song, log.listeners) = (song, 3);

    let json = now_playing(&cluster, &songs);
    assert_eq!(json["listeners"], json!({"total": 5, "unique": 5, "current": 5}));
    assert_eq!(
        json["live"],
        json!({"is_live": true, "streamer_name": "Radio X", "broadcast_start": null, "art": null})
    );
    let song = json!({
        "id": "2d07c1f26cac334cd2c9d7be01ebcbd3", "art": "https://a.test/2.png", "custom_fields": [], "text": "Bob - Two", "artist": "Bob",
        "title": "Two", "album": "", "genre": "", "isrc": "", "lyrics": "",
    });
    let current = json!({
        "sh_id": 120, "played_at": 120, "duration": 0, "playlist": "", "streamer": "Radio X", "is_request": false,
        "song": song, "elapsed": 10, "remaining": 0,
    });
    assert_eq!(json["now_playing"], current);
    let (earlier, station) = (&json["song_history"][0], &json["station"]);
    assert_eq!(
        [&earlier["duration"], &earlier["song"]["art"]],
        [&json!(20), &json!("https://radio.test/api/cover/live.mp3")]
    );
    assert_eq!(
        [&station["listen_url"], &station["hls_url"]],
        ["https://radio.test/live.mp3", "https://radio.test/live.mp3.m3u8"]
    );
    assert_eq!([&station["mounts"][0]["format"], &station["mounts"][1]["format"]], ["mp3", "opus"]);
    assert!(!json.to_string().contains("login") && !json.to_string().contains("host2"), "{json}");
}

#[test]
fn station_without_a_source_keeps_its_history() {
    let json = now_playing(&cluster(&["/live.mp3"]), &list(&[(100, "Ann - One")]));
    assert_eq!((&json["is_online"], &json["now_playing"]["song"]["text"]), (&json!(false), &json!("Station Offline")));
    assert_eq!(json["now_playing"]["song"]["art"], "https://radio.test/static/public/cover.png");
    assert_eq!(json["song_history"][0]["song"]["title"], "One");
}

#[test]
fn origin_of_an_earlier_release_still_has_a_current_song() {
    let mut cluster = cluster(&["/live.mp3"]);
    cluster.on_air("/live.mp3", 2, 7, 9, &[2]);
    let log = cluster.log("/live.mp3", 2, 7, 9);
    (log.title, log.song) = ("Ann - One".into(), Song::default());
    assert_eq!(now_playing(&cluster, &SongList::default())["now_playing"]["song"]["artist"], "Ann");
}

#[test]
fn a_thousand_stations_are_paged_and_searchable() {
    let names: Vec<String> = (0..1_000).map(|number| format!("/s{number}.mp3")).collect();
    let mut cluster = cluster(&names.iter().map(String::as_str).collect::<Vec<_>>());
    cluster.mount("/s777.mp3").genre = Some("Späte Musik".into());
    let stations = stations(&cluster, None);
    let render = |search: &str, page| {
        let query = Query { search: search.into(), page, ..Query::default() };
        let broadcast = |station| Broadcast::of(&cluster.view, station, &SongList::default());
        Directory::of(&cluster.view.catalog, stations.all(), (&query, None), broadcast).render(&query).into_string()
    };
    for (search, page, cards, expected) in [
        ("", 0, STATIONS_PER_PAGE, "Page 1 of 42"),
        ("", usize::MAX, 16, ">s999.mp3<"),
        ("musik SPÄTE", 1, 1, ">s777.mp3<"),
        ("<b>", 1, 0, "No stream matches “&lt;b&gt;”"),
    ] {
        let html = render(search, page);
        assert!(html.matches("<li").count() == cards && html.contains(expected), "{html}");
    }
}

#[test]
fn song_that_plays_twice_is_listed_twice_and_an_insert_adds_nothing() {
    let mut list = SongList::new(1);
    let [first, second] = [1, 2].map(|id| Title::from("Ann - One").with_play_id(id));
    let insert = autoradio_text::InsertPlay::default();
    let song = list.record_title(&first, "", 1_000);
    assert_eq!(list.record_title(&first.with_insert(&insert), "", 5_000), song);
    assert_eq!(list.record_title(&Title::from("Ann - One").with_insert(&insert), "", 6_000), song);
    list.record_title(&second, "", 9_000);
    let times: Vec<_> = list.plays(None).iter().map(|play| (play.song.started_ms, play.duration_ms)).collect();
    assert_eq!(times, [(9_000, 0), (1_000, 8_000)]);
}

#[test]
fn station_with_its_own_logo_has_it_as_its_art_and_links_to_its_own_page() {
    let mut cluster = cluster(&["/jazz.mp3"]);
    let links = |cluster: &Example| {
        let json = now_playing(cluster, &SongList::default());
        json!([json["now_playing"]["song"]["art"], json["station"]["public_player_url"]])
    };
    cluster.view.catalog.settings = Arc::new([(autoradio_machine::Setting::StationLogo, "file:all.png".into())].into());
    assert_eq!(links(&cluster), json!(["https://radio.test/api/logo", "https://radio.test/?mount=/jazz.mp3"]));
    cluster.mount("/jazz.mp3").station_logo = Some("file:jazz.png".into());
    let expected = ["https://radio.test/api/logo?mount=/jazz.mp3", "https://radio.test/?station=/jazz.mp3"];
    assert_eq!(links(&cluster), json!(expected));
}
