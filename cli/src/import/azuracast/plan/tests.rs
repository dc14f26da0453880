use std::collections::BTreeMap;

use autoradio_azuracast::{Database, Schema, generate::Generator};
use jiff::Timestamp;
use serde_json::{Value, json};

use super::{Context, Standby, StationPlan, Zone};
use crate::import::azuracast::{
    changes,
    cluster::Cluster,
    item::{Fields, Id, Kind},
    notes::Notes,
    record::Record,
};

const MAIN: &str = "/listen/one/radio.mp3";

/// A station with three tracks of ten minutes.
fn backup() -> Generator {
    backup_of(Schema::newest())
}

fn backup_of(schema: Schema) -> Generator {
    let mut backup = Generator::default();
    backup.release(schema).station(1, "one", &json!({"frontend_config": {"port": 8000}}));
    for (id, path) in [(1, "Rock/a.mp3"), (2, "Rock/b.mp3"), (3, "Rockabilly/c.mp3")] {
        backup.track(1, id, path, b"", &json!({"length": 600}));
    }
    backup
}

struct Planned {
    plan: StationPlan,
    notes: String,
}

impl Planned {
    /// Plans the last station.
    fn new(backup: &Generator, cluster: &Cluster, standby: Option<&str>) -> Self {
        let (database, mut notes) = (Database::read(backup.dump().as_bytes()).unwrap(), Notes::default());
        let stations = Vec::from_iter(&database.stations);
        let now = "2027-01-04T12:00Z".parse::<Timestamp>().unwrap();
        let zone = Zone::choose(cluster, &stations, Some(&stations[0].timezone), now, &mut notes).unwrap();
        let standby = standby.map(|url| Standby { url: url.parse().unwrap(), is_private: false });
        let tracks = database.media.keys().map(|id| (*id, Some(format!("t{id}")))).collect();
        let (record, covers) = (&Record::default(), &BTreeMap::new());
        let context = Context {
            database: &database,
            cluster,
            record,
            zone: &zone,
            standby: standby.as_ref(),
            tracks: &tracks,
            owners: &BTreeMap::new(),
            covers,
        };
        let plan = super::station(context, stations.last().unwrap(), &mut notes);
        // Every item must get into the request.
        let changes = changes::decide(&plan.items, cluster, record, false, &mut notes);
        assert_eq!(changes.len(), plan.items.len(), "{:?}", notes.lines());
        changes::request(&changes, cluster, &[].into()).unwrap();
        Self { plan, notes: notes.lines().join("\n") }
    }

    fn of(backup: &Generator) -> Self {
        Self::new(backup, &Cluster::default(), None)
    }

    fn get(&self, kind: Kind, name: &str) -> Value {
        let item = self.plan.items.iter().find(|it| it.id.kind == kind && it.id.name == name);
        item.map_or(Value::Null, |item| item.fields.clone().into())
    }

    #[track_caller]
    fn has(&self, kind: Kind, name: &str, expected: &Value) {
        let found = self.get(kind, name);
        assert!(found.is_object(), "no {name}");
        for (field, value) in expected.as_object().unwrap() {
            assert_eq!(found[field], *value, "{field} of {found}");
        }
    }
}

#[test]
fn each_kind_of_playlist_gets_its_rule() {
    let none = json!({});
    for (columns, schedule, expected) in [
        (
            json!({}),
            None,
            json!({"shuffle": true, "exclusive": null, "crossfade_ms": 2000, "repeat_track_ms": 7_200_000}),
        ),
        (json!({}), Some((2200, 200, &none)), json!({"slots": ["Fri 22:00-Sat 02:00"], "exclusive": true})),
        (json!({}), Some((900, 900, &none)), json!({"insert_at_times": ["09:00"], "slots": ["Fri 09:00-09:15"]})),
        (
            json!({"backend_options": "single_track,interrupt"}),
            Some((900, 1000, &none)),
            json!({"insert_at_times": ["09:00"], "on_time": true}),
        ),
        (
            json!({}),
            Some((900, 1200, &json!({"loop_once": true}))),
            json!({"slots": ["Fri 09:00-09:20"], "restart": true}),
        ),
        (
            json!({"type": "once_per_x_songs", "play_per_songs": 4, "backend_options": "interrupt"}),
            None,
            json!({"jingle_every_songs": 4, "on_time": null}),
        ),
        (
            json!({"type": "once_per_x_minutes", "play_per_minutes": 20}),
            Some((600, 1800, &json!({"end_date": "2027-03-31"}))),
            json!({"insert_every_ms": 1_200_000, "last_date": "2027-03-31", "exclusive": null}),
        ),
        (
            json!({"type": "once_per_hour", "backend_options": "merge"}),
            None,
            json!({"insert_at_minutes": ["0"], "clock": ["p tracks", "p tracks"]}),
        ),
    ] {
        let mut backup = backup();
        backup.playlist(1, 1, "p", &[2, 1], &columns);
        if let Some((start, end, more)) = schedule {
            backup.schedule(1, start, end, "5", more);
        }
        let planned = Planned::of(&backup);
        planned.has(Kind::Playlist, "p", &expected);
        planned.has(Kind::Mount, MAIN, &json!({"playlist": ["p"]}));
    }
}

#[test]
fn folders_are_followed_unless_the_order_matters() {
    let mut backup = backup();
    backup
        .playlist(1, 1, "p", &[3, 2, 1], &json!({}))
        .row("station_playlist_folders", json!({"playlist_id": 1, "path": "Rock"}));
    Planned::of(&backup).has(Kind::Playlist, "p", &json!({"content": {"tracks": ["t3"], "folders": ["one/Rock"]}}));
    backup.update("station_playlists", 1, &json!({"playback_order": "sequential"}));
    Planned::of(&backup).has(Kind::Playlist, "p", &json!({"content": {"tracks": ["t3", "t2", "t1"], "folders": []}}));
}

#[test]
fn playlist_above_the_limit_keeps_all_its_tracks() {
    let (mut backup, ids) = (backup(), Vec::from_iter(10..10_011));
    for id in &ids {
        backup.track(1, *id, &format!("{id}.mp3"), b"", &json!({}));
    }
    let planned = Planned::of(backup.playlist(1, 1, "p", &ids, &json!({})));
    planned.has(Kind::Playlist, "p", &json!({"clock": ["p part 1", "p part 2"]}));
    let count = |name| planned.get(Kind::Playlist, name)["content"]["tracks"].as_array().unwrap().len();
    assert_eq!([count("p part 1"), count("p part 2")], [5_001, 5_000]);
}

#[test]
fn group_becomes_a_clock_and_idle_playlists_stay_off_air() {
    let mut backup = backup();
    backup.playlist(1, 1, "group", &[], &json!({"source": "playlists", "weight": 3}));
    backup.playlist(1, 2, "a", &[1], &json!({})).playlist(1, 3, "b", &[2, 3], &json!({}));
    backup.playlist(1, 4, "off", &[1], &json!({"is_enabled": false})).playlist(
        1,
        5,
        "code",
        &[1],
        &json!({"type": "custom"}),
    );
    backup.row(
        "station_playlist_group",
        json!({"playlist_group_id": 1, "playlist_id": 3, "weight": 2, "play_full_cycle": true}),
    );
    backup.row("station_playlist_group", json!({"playlist_group_id": 1, "playlist_id": 2, "weight": 1}));
    let planned = Planned::of(&backup);
    planned.has(Kind::Playlist, "group", &json!({"clock": ["a", "b", "b"]}));
    planned.has(Kind::Mount, MAIN, &json!({"playlist": ["group:3"]}));
    assert!(
        planned.get(Kind::Playlist, "off").is_object() && planned.notes.contains("playlist code of one: In AzuraCast")
    );
}

fn group(backup: &mut Generator, id: u32, name: &str, members: &[u32]) {
    backup.playlist(1, id, name, &[], &json!({"source": "playlists"}));
    for (weight, member) in members.iter().enumerate() {
        backup.row("station_playlist_group", json!({"playlist_group_id": id, "playlist_id": member, "weight": weight}));
    }
}

#[test]
fn nested_groups_become_one_clock_with_their_times() {
    let mut backup = backup();
    for (id, name) in [(1, "a"), (2, "b"), (3, "c")] {
        backup.playlist(1, id, name, &[id], &json!({}));
    }
    group(&mut backup, 4, "first", &[1, 2]);
    group(&mut backup, 5, "second", &[3]);
    group(&mut backup, 6, "hour", &[4, 5]);
    let planned = Planned::of(backup.schedule(5, 2200, 200, "7", &json!({"play_only_via_groups": true})));
    planned.has(Kind::Playlist, "hour", &json!({"clock": ["a", "c in hour", "b", "c in hour"]}));
    planned.has(Kind::Playlist, "c in hour", &json!({"slots": ["Mon 00:00-02:00", "Sun 22:00-Mon 00:00"]}));
    planned.has(Kind::Mount, MAIN, &json!({"playlist": ["hour"]}));
    group(&mut backup, 7, "loop", &[6, 7]);
    Planned::of(&backup);
}

#[test]
fn member_plays_by_itself_outside_its_group_and_an_insert_only_inside() {
    let mut backup = backup();
    backup.playlist(1, 1, "jazz", &[1], &json!({})).schedule(1, 900, 1200, "1", &json!({}));
    backup.playlist(1, 2, "id", &[2], &json!({"type": "once_per_x_songs", "play_per_songs": 6}));
    group(&mut backup, 3, "morning", &[1, 2]);
    let planned = Planned::of(backup.schedule(3, 600, 1000, "1", &json!({})));
    planned.has(Kind::Playlist, "jazz", &json!({"slots": ["Mon 10:00-12:00"], "public_name": "jazz"}));
    planned.has(Kind::Playlist, "id", &json!({"slots": ["Mon 06:00-10:00"], "jingle_every_songs": 6}));
    planned.has(Kind::Playlist, "morning", &json!({"clock": ["jazz in morning"]}));
    planned.has(Kind::Mount, MAIN, &json!({"playlist": ["jazz", "id", "morning"]}));
}

#[test]
fn each_release_keeps_the_meaning_of_its_times() {
    for schema in Schema::all() {
        let (mut backup, is_old) = (backup_of(schema), schema.release < "0.24");
        let backend = json!({"duplicate_prevention_artist_time_range": 20});
        backup.update("station", 1, &json!({"enable_requests": true, "backend_config": backend}));
        let columns = json!({"end_date": "2027-03-05", "reset_queue_at_start": true, "prevent_requests": true});
        let planned = Planned::of(backup.playlist(1, 1, "p", &[1], &json!({})).schedule(1, 2200, 200, "", &columns));
        let (last_date, restart) = if is_old { ("2027-03-04", None) } else { ("2027-03-05", Some(true)) };
        planned.has(
            Kind::Playlist,
            "p",
            &json!({"last_date": last_date, "restart": restart, "repeat_artist_ms": 1_200_000}),
        );
        assert_eq!(planned.get(Kind::Playlist, "p")["requests"] == true, is_old, "{}", schema.release);
    }
}

#[test]
fn remote_stream_becomes_a_relay_and_a_file_a_download() {
    for (url, is_stream) in [("live/index.m3u8?a=b", true), ("live", true), ("show.MP3?a=b", false)] {
        let columns =
            json!({"source": "remote_url", "remote_type": "other", "remote_url": format!("https://a.test/{url}")});
        let planned = Planned::of(backup().playlist(1, 1, "r", &[], &columns).schedule(1, 2000, 2200, "", &json!({})));
        assert_eq!(planned.get(Kind::Show, "r").is_object(), is_stream, "{url}");
    }
}

#[test]
fn owner_must_choose_a_zone_if_times_would_move_during_the_year() {
    let choose = |zones: [&str; 2]| {
        let mut backup = backup();
        backup.update("station", 1, &json!({"timezone": zones[0]})).station(2, "two", &json!({"timezone": zones[1]}));
        for id in [1, 2] {
            backup.playlist(id, id, "p", &[], &json!({})).schedule(id, 1800, 1900, "", &json!({}));
        }
        let database = Database::read(backup.dump().as_bytes()).unwrap();
        let now = "2027-01-04T12:00Z".parse().unwrap();
        Zone::choose(&Cluster::default(), &Vec::from_iter(&database.stations), None, now, &mut Notes::default())
    };
    assert_eq!(choose(["Europe/Berlin", "Europe/London"]).unwrap().name, "Europe/Berlin");
    assert!(choose(["Europe/Berlin", "America/New_York"]).unwrap_err().contains("--timezone America/New_York"));
}

#[test]
fn name_that_is_in_use_is_not_taken_over() {
    let mut cluster = Cluster::default();
    cluster.items.insert(Id::new(Kind::Playlist, "a b"), Fields::new());
    let planned = Planned::new(
        backup().playlist(1, 1, "a,b", &[1], &json!({})).playlist(1, 2, "a:b", &[2], &json!({})),
        &cluster,
        None,
    );
    planned.has(Kind::Mount, MAIN, &json!({"playlist": ["a b 2", "a b 3"]}));
}

#[test]
fn station_in_another_zone_keeps_its_moments_and_gets_a_warning() {
    let mut backup = backup();
    backup.update("station", 1, &json!({"timezone": "Europe/Berlin"})).station(
        2,
        "two",
        &json!({"timezone": "America/Bogota"}),
    );
    backup.track(2, 9, "a.mp3", b"", &json!({})).playlist(2, 1, "p", &[9], &json!({})).schedule(
        1,
        2000,
        2100,
        "7",
        &json!({}),
    );
    let planned = Planned::of(&backup);
    planned.has(Kind::Playlist, "two p", &json!({"slots": ["Mon 02:00-03:00"]}));
    assert!(planned.notes.contains("two: The station's time zone is America/Bogota"), "{}", planned.notes);
}

#[test]
fn vorbis_station_gets_a_mount_for_its_playlists() {
    let mut backup = backup();
    backup.playlist(1, 1, "p", &[1], &json!({})).update(
        "station_mounts",
        1,
        &json!({"name": "/a.ogg", "autodj_format": "ogg"}),
    );
    let planned = Planned::of(&backup);
    planned.has(Kind::Mount, "/listen/one/autodj.mp3", &json!({"playlist": ["p"]}));
    assert_eq!(planned.get(Kind::Mount, "/listen/one/a.ogg")["transcode"]["codec"], "vorbis");
    assert_eq!(planned.get(Kind::Alias, ":8000/a.ogg")["target"]["mount"], "/listen/one/a.ogg");
}

#[test]
fn standby_relays_the_main_mount_and_repeats_nothing_that_azuracast_does() {
    let mut backup = backup();
    backup.row(
        "station_mounts",
        json!({"station_id": 1, "name": "/low.aac", "autodj_format": "aac", "autodj_bitrate": 64, "is_public": true}),
    );
    backup.playlist(1, 1, "p", &[1], &json!({})).playlist(
        1,
        2,
        "r",
        &[],
        &json!({"source": "remote_url", "remote_url": "http://r.test/"}),
    );
    backup.schedule(2, 1200, 1300, "", &json!({}));
    backup.row("station_webhooks", json!({"station_id": 1, "type": "tunein", "config": {"partner_key": "a&b"}}));
    let (standby, moved) = (Planned::new(&backup, &Cluster::default(), Some("https://az.test")), Planned::of(&backup));
    let (main, low) = (standby.get(Kind::Mount, MAIN), standby.get(Kind::Mount, "/listen/one/low.aac"));
    assert_eq!(main["relay"]["urls"], json!(["https://az.test/listen/one/radio.mp3", "http://az.test:8000/radio.mp3"]));
    assert_eq!((&main["playlist"], &low["public"]), (&json!(["p"]), &json!(false)));
    assert_eq!(low["transcode"]["source"], MAIN);
    assert!(standby.get(Kind::Show, "r").is_null() && standby.plan.additions.is_empty());
    moved.has(Kind::Mount, "/listen/one/low.aac", &json!({"relay": null, "playlist": null, "public": true}));
    moved.has(Kind::Show, "r", &json!({"relay_urls": ["http://r.test/"]}));
    assert!(format!("{:?}", moved.plan.additions).contains("partnerKey=a%26b&"));
}

#[test]
fn only_enforced_times_restrict_a_dj_and_a_disabled_dj_cannot_send() {
    let mut backup = backup();
    for (id, name, is_active, enforce) in [(1, "anna", true, true), (2, "ben", true, false), (3, "old", false, false)] {
        backup.row("station_streamers", json!({"id": id, "station_id": 1, "streamer_username": name}));
        backup.update("station_streamers", id, &json!({"is_active": is_active, "enforce_schedule": enforce}));
        backup.row("station_schedules", json!({"streamer_id": id, "start_time": 2000, "end_time": 2200, "days": "2"}));
    }
    let planned = Planned::of(&backup);
    planned.has(Kind::Show, "anna", &json!({"djs": ["anna"], "slots": ["Tue 20:00-22:00"]}));
    planned.has(Kind::Show, "ben", &json!({"djs": null}));
    assert!(planned.get(Kind::Dj, "old")["until_ms"].is_u64() && planned.get(Kind::Show, "old").is_null());
}

#[test]
fn wildcard_ban_never_becomes_a_ban_of_everybody() {
    let config = json!({"banned_user_agents": "*\n*Ripper*\nVLC*3", "banned_ips": "192.0.2.7\r\nnonsense"});
    let planned = Planned::of(backup().update("station", 1, &json!({"frontend_config": config})));
    assert_eq!(planned.plan.additions.len(), 2);
    assert!(planned.notes.contains("ban * of one; ban VLC*3 of one") && planned.notes.contains("ban nonsense"));
}

#[test]
fn no_user_gains_access() {
    let mut backup = backup();
    backup.station(2, "two", &json!({}));
    for (id, station, action, secret) in [
        (1, None, "administer all", ""),
        (2, None, "administer all", "x"),
        (3, Some(1), "administer all", ""),
        (4, Some(1), "manage station media", ""),
    ] {
        backup.row("users", json!({"id": id, "email": format!("u{id}"), "two_factor_secret": secret}));
        backup.row("user_has_role", json!({"user_id": id, "role_id": id}));
        backup.row("role_permissions", json!({"role_id": id, "station_id": station, "action_name": action}));
    }
    let database = Database::read(backup.dump().as_bytes()).unwrap();
    let names = |count| {
        let users = super::users(&database, &Vec::from_iter(&database.stations[..count]), &mut Notes::default());
        Vec::from_iter(users.into_iter().map(|user| user.id.name))
    };
    assert_eq!((names(2), names(1)), (vec!["u1".to_owned(), "u3".into()], vec!["u3".to_owned()]));
}
