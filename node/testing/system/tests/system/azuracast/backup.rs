//! An invented station with everything that an import brings.

use std::{fs, path::Path, process::Command};

use autoradio_azuracast::generate::{Generator, MEDIA_LOCATIONS, PODCAST_LOCATIONS};
use serde_json::json;

use crate::playlists::make_track;

pub(super) const MAIN: &str = "/listen/bay/radio.mp3";
/// The tone of every song in the rotation.
pub(super) const MUSIC_HZ: u32 = 400;
pub(super) const DJ_PASSWORD: &str = "tulip,lantern";
/// Of that password, with PHP's default costs.
const DJ_HASH: &str =
    "$argon2id$v=19$m=65536,t=4,p=1$c2l4dGVlbiBieXRlIHNsdA$VP4YSxImUExbJuMXiBLVzcT2xKUhnZOEee48THJv6wk";

/// A FLAC file. Files of one tone differ if their lengths do.
pub(super) fn audio(folder: &Path, hz: u32, seconds: u32) -> Vec<u8> {
    let name = format!("{hz}-{seconds}.flac");
    if !folder.join(&name).exists() {
        make_track(folder, &name, &format!("sine={hz}:r=8000:d={seconds}"));
    }
    fs::read(folder.join(name)).expect("ffmpeg has written it")
}

fn picture() -> Vec<u8> {
    let line = "-v error -f lavfi -i color=red:s=64x64 -frames:v 1 -f mjpeg -";
    Command::new("ffmpeg").args(line.split(' ')).output().expect("ffmpeg runs").stdout
}

/// The station `bay` with one mount, and a rotation of two songs.
pub(super) fn small(folder: &Path) -> Generator {
    let mut backup = Generator::default();
    let frontend = json!({"port": 8000, "source_pw": "source-secret", "banned_ips": "192.0.2.7"});
    let columns =
        json!({"name": "Bay FM", "timezone": "Europe/Berlin", "enable_hls": true, "frontend_config": frontend});
    backup.station(1, "bay", &columns);
    let cues = json!({"cue_in": 1.5, "cue_out": 190, "cross_start_next": 188, "amplify": -2});
    let tags = json!({"title": "Retitled", "artist": "Bo", "genre": "Rock", "length": 200, "extra_metadata": cues});
    backup.track(1, 1, "Rock/Café.flac", &audio(folder, MUSIC_HZ, 200), &tags);
    backup.track(1, 2, "Rock/Two.flac", &audio(folder, MUSIC_HZ, 201), &json!({"length": 201}));
    backup.file(MEDIA_LOCATIONS + 1, ".albumart/u1.jpg", &picture());
    backup.playlist(1, 1, "default", &[1, 2], &json!({"avoid_duplicates": false}));
    backup.row("station_playlist_folders", json!({"playlist_id": 1, "path": "Rock"}));
    backup
}

/// Adds the DJs `ben`, who may always send, `anna`, who has times, and `old`, who is disabled. Adds a podcast.
pub(super) fn add_people(backup: &mut Generator, folder: &Path) {
    for (id, name) in [(1, "ben"), (2, "anna"), (3, "old")] {
        let (is_active, enforce) = (name != "old", name == "anna");
        let dj = json!({
            "id": id, "station_id": 1, "streamer_username": name, "streamer_password": DJ_HASH, "is_active": is_active,
            "enforce_schedule": enforce,
        });
        backup.row("station_streamers", dj);
    }
    let time = json!({"streamer_id": 2, "start_time": 2000, "end_time": 2100, "days": "2", "start_date": "2090-01-01"});
    backup.row("station_schedules", time);
    let location = PODCAST_LOCATIONS + 1;
    backup
        .row("podcast", json!({"id": "talk", "storage_location_id": location, "title": "Bay Talk", "language": "en"}));
    backup.file(location, ".podcast_art/talk.jpg", &picture()).file(
        location,
        ".podcast_episode_art/first.jpg",
        &picture(),
    );
    for (id, publish_at, seconds) in [("first", 1_700_000_000_u64, 4), ("future", 4_000_000_000, 5)] {
        let episode = json!({"id": id, "podcast_id": "talk", "title": id, "publish_at": publish_at});
        let path = format!("talk/{id}.flac");
        backup.row("podcast_episode", episode).file(location, &path, &audio(folder, 900, seconds));
        backup.row("podcast_media", json!({"episode_id": id, "storage_location_id": location, "path": path}));
    }
}

/// Adds a playlist of each kind.
pub(super) fn add_programme(backup: &mut Generator, folder: &Path) {
    let none = json!({});
    for (id, name, seconds, columns) in [
        (11, "night", 202, json!({})),
        (12, "ids", 3, json!({"type": "once_per_x_songs", "play_per_songs": 4, "is_jingle": true})),
        (13, "spots", 10, json!({"type": "once_per_x_minutes", "play_per_minutes": 20})),
        (14, "hour", 4, json!({"type": "once_per_hour", "play_per_hour_minute": 30, "backend_options": "interrupt"})),
        (15, "talk", 60, json!({"backend_options": "single_track"})),
        (16, "off", 203, json!({"is_enabled": false})),
        (17, "code", 204, json!({"type": "custom"})),
        (18, "block", 11, json!({"backend_options": "merge", "playback_order": "sequential"})),
        (19, "member", 205, json!({})),
    ] {
        backup.track(1, id, &format!("{name}.flac"), &audio(folder, MUSIC_HZ, seconds), &json!({"length": seconds}));
        backup.playlist(1, id, name, &[id], &columns);
    }
    backup.track(1, 20, "block 2.flac", &audio(folder, MUSIC_HZ, 12), &json!({"length": 12}));
    backup.row("station_playlist_media", json!({"playlist_id": 18, "media_id": 20, "weight": 1}));
    backup.playlist(1, 21, "group", &[], &json!({"source": "playlists"}));
    backup.row("station_playlist_group", json!({"playlist_group_id": 21, "playlist_id": 19}));
    backup.playlist(
        1,
        22,
        "partner",
        &[],
        &json!({"source": "remote_url", "remote_url": "http://partner.invalid/live"}),
    );
    let file = json!({"source": "remote_url", "remote_type": "other", "remote_url": "http://news.invalid/a.mp3"});
    backup.playlist(1, 23, "news", &[], &file);
    for (id, start, end) in [
        (11, 2200, 200),
        (13, 600, 1000),
        (15, 905, 905),
        (18, 1405, 1405),
        (21, 1600, 1700),
        (22, 1205, 1225),
        (23, 805, 810),
    ] {
        backup.schedule(id, start, end, "", &none);
    }
}
