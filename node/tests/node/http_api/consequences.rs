//! What an edit does on the side, and how that is announced before it is saved.

use std::collections::BTreeSet;

use autoradio_machine::{
    Catalog, Fallback, MountName,
    library::{Playlist, PlaylistName, TrackId},
};
use autoradio_text::plural;
use jiff::{Timestamp, ToSpan, tz::TimeZone};
use serde_json::{Value, json};

use super::{Client, JSON, Reply, mp3, text};
use crate::support::Cluster;

impl Client {
    pub(super) async fn confirming(&self, consent: &str, line: &str, body: &Value) -> Reply {
        let body = if body.is_null() { Vec::new() } else { body.to_string().into() };
        self.raw(line, &[JSON, ("autoradio-confirm", consent)], body).await
    }

    /// Makes a change as the console does. Returns what it has asked about, or `None` if the change is invalid.
    pub(super) async fn change(&self, line: &str, body: Value) -> Option<Vec<String>> {
        let asked = self.confirming("ask", line, &body).await;
        if asked.status < 300 {
            return Some(Vec::new());
        }
        assert!(asked.status < 500, "{line} {body}: {}", asked.expect(asked.status));
        let consequences = serde_json::from_value(asked.expect(asked.status)["consequences"].take()).ok()?;
        let confirmed = self.confirming("yes", line, &body).await;
        assert!(confirmed.status < 300, "{line} {body}: {}", confirmed.expect(confirmed.status));
        Some(consequences)
    }
}

async fn station_with_rock(api: &Client) {
    for (frames, path) in (20..).zip(["Rock/1.mp3", "Rock/2.mp3"]) {
        api.upload(&format!("path={path}"), frames).await;
    }
    api.send("POST playlists", json!({ "name": "Rock", "content": { "folders": ["Rock"] } })).await.expect(201);
    api.send("POST mounts", json!({ "name": "/a.mp3", "settings": { "playlist": ["Rock"] } })).await.expect(201);
}

#[tokio::test(flavor = "multi_thread")]
async fn moved_tracks_stay_on_air_unless_a_person_confirms_otherwise() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    station_with_rock(&api).await;
    let leave = json!({ "tracks": ["1.mp3", "2.mp3"], "edit": { "folder": "Old", "leave_playlists": true } });
    let refused = api.send("POST tracks/edit", leave.clone()).await.expect(409);
    assert_eq!(refused["code"], "unconfirmed");
    assert_eq!(refused["consequences"], json!(["/a.mp3 goes off air.", "The playlist Rock becomes empty."]));
    api.confirming("dry-run", "POST tracks/edit", &leave).await.expect(400);
    assert_eq!(api.tracks("folder=Rock", "bytes").await, json!([20 * 417, 21 * 417]));

    let kept =
        api.change("POST tracks/edit", json!({ "tracks": ["1.mp3", "2.mp3"], "edit": { "folder": "Old" } })).await;
    assert_eq!(kept.unwrap(), ["The playlist Rock keeps 2 tracks outside its folders."]);
    assert_eq!(api.tracks("playlist=Rock", "paths").await, json!([["Old/1.mp3"], ["Old/2.mp3"]]));
    let back = api.change("POST track-folders/move", json!({ "folder": "Old", "to": "Rock" })).await;
    assert_eq!((back, api.tracks("playlist=Rock", "bytes").await), (Some(vec![]), json!([20 * 417, 21 * 417])));
    api.send("POST playlists", json!({ "name": "rock" })).await.expect(409);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn deleted_fallback_is_named_first_but_not_to_another_station() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    station_with_rock(&api).await;
    api.send("POST mounts", json!({ "name": "/b.mp3", "settings": { "fallback": ["/a.mp3"] } })).await.expect(201);
    let token = json!({ "name": "a", "role": "operator", "prefix": "/a.mp3" });
    let operator = api.with_bearer(Some(text(&api.send("POST api-tokens", token).await.expect(201)["token"])));
    let hidden = operator.confirming("ask", "DELETE mounts/a.mp3", &Value::Null).await.expect(409);
    assert_eq!(hidden["consequences"], json!(["A mount of another station goes off air."]));
    assert!(!hidden.to_string().contains("/b.mp3"), "{hidden}");

    api.call("DELETE mounts/a.mp3").await.expect(409);
    let asked = api.change("DELETE mounts/a.mp3", Value::Null).await.unwrap();
    assert_eq!(asked, ["/b.mp3 goes off air.", "/b.mp3 can no longer play its fallback /a.mp3."]);
    assert_eq!(
        api.send("POST bin/empty", json!({ "items": ["mounts"] })).await.expect(409)["consequences"],
        json!(["The bin loses 1 item for good."])
    );
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn gained_access_is_named_first() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    api.send("POST mounts", json!({ "name": "/a.mp3", "settings": { "private": true } })).await.expect(201);
    let leaking = api.change("POST mounts", json!({ "name": "/b.mp3", "settings": { "fallback": ["/a.mp3"] } })).await;
    assert_eq!(leaking.unwrap(), ["Anyone can hear /a.mp3 while /b.mp3 plays it as its fallback."]);
    let opened = api.change("PATCH mounts/a.mp3", json!({ "settings": { "private": false } })).await;
    assert_eq!(opened.unwrap(), ["Anyone can listen to /a.mp3."]);
    api.send("POST users", json!({ "name": "jo", "role": "operator", "prefix": "/jazz/" })).await.expect(201);
    assert_eq!(api.change("POST mounts", json!({ "name": "/jazz/b" })).await.unwrap(), ["jo can manage /jazz/b."]);

    api.send("POST mounts/a.mp3/djs", json!({ "name": "anna" })).await.expect(201);
    let show = json!({ "name": "Jazz", "slots": ["daily 10:00-11:00"], "djs": ["anna"] });
    assert_eq!(
        api.change("POST mounts/a.mp3/shows", show).await.unwrap(),
        ["anna may send to /a.mp3 only during their shows."]
    );
    let deleted = api.change("DELETE mounts/a.mp3/shows/Jazz", Value::Null).await;
    assert_eq!(deleted.unwrap(), ["anna has no show any more, and cannot send to /a.mp3."]);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dates_and_files_of_a_show_survive_a_change_of_its_time() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    let day = |days: i64| TimeZone::UTC.to_datetime(Timestamp::now()).date().checked_add(days.days()).unwrap();
    api.send("POST mounts", json!({ "name": "/a.mp3" })).await.expect(201);
    api.send("POST mounts/a.mp3/shows", json!({ "name": "Jazz", "slots": ["daily 10:00-11:00"] })).await.expect(201);
    let broadcast = |days| format!("mounts/a.mp3/shows/Jazz/broadcasts/{}", day(days));
    api.send(&format!("PUT {}", broadcast(2)), json!({ "state": "cancelled" })).await.expect(200);
    let moved = json!({ "state": "moved", "to": format!("{} 15:00-16:00", day(3)) });
    api.send(&format!("PUT {}", broadcast(3)), moved).await.expect(200);
    super::episodes::upload(&api, &format!("{}/upload", broadcast(4)), &mp3(100)).await.expect(200);

    let later =
        api.change("PATCH mounts/a.mp3/shows/Jazz", json!({ "settings": { "slots": ["daily 10:30-11:30"] } })).await;
    assert_eq!(later, Some(vec![]));
    let catalog = cluster.context(0).raft.catalog();
    let (name, mount) = catalog.mounts.iter().next().unwrap();
    let changed = Vec::from_iter(mount.shows[0].times.changes.keys().copied());
    assert_eq!(changed, [2, 3].map(|days| day(days).at(10, 30, 0, 0)));
    let uploads = Vec::from_iter(catalog.uploads(name, mount.shows[0].id).iter().map(|(key, _)| key.regular_start));
    assert_eq!(uploads, [day(4).at(10, 30, 0, 0)]);
    assert!(catalog.library.discarded.is_empty());

    let ended = api.send("PATCH mounts/a.mp3/shows/Jazz", json!({ "settings": { "until": day(1).to_string() } })).await;
    let expected = [
        format!("The show Jazz on /a.mp3 loses the file that was uploaded for {}.", day(4)),
        format!("The show Jazz on /a.mp3 loses the broadcast that was moved from {}.", day(3)),
    ];
    assert_eq!(ended.expect(409)["consequences"], json!(expected));
    cluster.shutdown().await;
}

fn members(catalog: &Catalog, playlist: &Playlist) -> BTreeSet<TrackId> {
    catalog.library.members(playlist, 0).into_iter().map(|(id, _)| id).collect()
}

/// The fallbacks of this test form no cycle.
fn plays(catalog: &Catalog, name: &MountName) -> bool {
    let Some(mount) = catalog.mounts.get(name) else { return false };
    let playlists = mount.playlist.iter().filter_map(|it| catalog.library.playlists.get(&it.name));
    playlists.filter(|it| !it.is_insert()).any(|it| !members(catalog, it).is_empty())
        || mount.fallback.iter().any(|it| matches!(it, Fallback::Mount(other) if plays(catalog, other)))
}

/// The consequences of a change, from a comparison of everything that plays.
fn real_consequences(before: &Catalog, after: &Catalog) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (name, mount) in after.mounts.iter().filter(|(name, _)| before.mounts.contains_key(*name)) {
        found.extend((plays(before, name) && !plays(after, name)).then(|| format!("{name} goes off air.")));
        let broken =
            mount.fallback_mounts().filter(|it| before.mounts.contains_key(*it) && !after.mounts.contains_key(*it));
        found.extend(broken.map(|it| format!("{name} can no longer play its fallback {it}.")));
    }
    let (old_tracks, new_tracks) = (&before.library.tracks, &after.library.tracks);
    for (name, new) in &after.library.playlists {
        let Some(old) = before.library.playlists.get(name) else { continue };
        let (had, has) = (members(before, old), members(after, new));
        if has.is_empty() && !had.is_empty() {
            found.insert(format!("The playlist {name} becomes empty."));
            continue;
        } else if old != new && old_tracks == new_tracks {
            continue;
        }
        let is_edited = |id: &TrackId| old_tracks.get(id) != new_tracks.get(id);
        let lost =
            had.difference(&has).filter(|id| new_tracks.get(*id).is_some_and(|it| is_edited(id) || it.is_song()));
        let gained = has.difference(&had).filter(|id| !is_edited(id) && old.folders != new.folders);
        let kept = new.tracks.iter().filter(|id| !old.tracks.contains(id) && had.contains(id));
        for (count, verb, end) in [
            (lost.count(), "loses", ""),
            (gained.count(), "gains", " that the new folder has already"),
            (kept.count(), "keeps", " outside its folders"),
        ] {
            found.extend((count > 0).then(|| format!("The playlist {name} {verb} {}{end}.", plural(count, "track"))));
        }
    }
    found
}

const FOLDERS: [&str; 5] = ["A", "A/X", "B", "C", "D"];
const PLAYLISTS: [&str; 5] = ["a", "b", "jazz", "ids", "spare"];

fn random_change(rng: &mut fastrand::Rng, catalog: &Catalog) -> (String, Value) {
    let tracks = Vec::from_iter(catalog.library.tracks.keys().filter(|_| rng.u8(..4) == 0).map(ToString::to_string));
    let [folder, other] = [(); 2].map(|()| FOLDERS[rng.usize(..FOLDERS.len())]);
    let (playlist, leaves) = (PLAYLISTS[rng.usize(..PLAYLISTS.len())], rng.bool());
    let (line, body) = match rng.u8(..10) {
        0 | 1 => {
            ("POST tracks/edit", json!({ "tracks": tracks, "edit": { "folder": folder, "leave_playlists": leaves } }))
        }
        2 => ("POST track-folders/move", json!({ "folder": folder, "to": other, "leave_playlists": leaves })),
        3 => {
            ("POST tracks/edit", json!({ "tracks": tracks, "edit": { "genre": if rng.bool() { "Jazz" } else { "" } } }))
        }
        4 => ("POST tracks/edit", json!({ "tracks": tracks, "edit": { "artist": "Ann", "isrc": "USRC17607839" } })),
        5 | 6 => ("POST tracks/delete", json!({ "tracks": tracks })),
        7 => return (format!("PATCH playlists/{playlist}"), json!({ "content": { "folders": [folder] } })),
        8 => ("DELETE playlists/spare", Value::Null),
        _ => ("DELETE mounts/a.mp3", Value::Null),
    };
    (line.into(), body)
}

#[tokio::test(flavor = "multi_thread")]
async fn announced_consequences_are_the_real_ones_and_a_restore_undoes_a_deletion() {
    let seed = std::env::var("AUTORADIO_SEED").map_or(1, |seed| seed.parse().unwrap());
    let (cluster, mut rng) = (Cluster::start(1).await, fastrand::Rng::with_seed(seed));
    let (api, raft) = (Client::owner(cluster.context(0)).await, &cluster.context(0).raft);
    for number in 0..12 {
        api.upload(&format!("path={}/{number}.mp3", FOLDERS[number % FOLDERS.len()]), 20 + number % 8).await;
    }
    for (name, folder, settings) in [
        ("a", "A", json!({})),
        ("b", "B", json!({ "shuffle": false })),
        ("jazz", "", json!({ "genres": ["Jazz"] })),
        ("ids", "C", json!({ "jingle_every_songs": 3 })),
        ("spare", "D", json!({})),
    ] {
        let body = json!({ "name": name, "content": { "folders": [folder] }, "settings": settings });
        api.change("POST playlists", body).await.unwrap();
    }
    for (name, settings) in [
        ("/a.mp3", json!({ "playlist": ["a", "ids"] })),
        ("/b.mp3", json!({ "playlist": ["b"], "fallback": ["/a.mp3"] })),
        ("/c.mp3", json!({ "fallback": ["/b.mp3"] })),
        ("/d.mp3", json!({ "playlist": ["jazz"] })),
    ] {
        api.change("POST mounts", json!({ "name": name, "settings": settings })).await.unwrap();
    }
    let mut verbs = BTreeSet::new();
    for step in 0..200 {
        if raft.catalog().library.tracks.len() < 8 {
            api.upload(
                &format!("path={}/{}.mp3", FOLDERS[rng.usize(..FOLDERS.len())], rng.u8(..14)),
                rng.usize(20..28),
            )
            .await;
        }
        let before = raft.catalog();
        let (line, body) = random_change(&mut rng, &before);
        let context = format!("seed {seed}, step {step}: {line} {body}");
        let (announced, after) = (api.change(&line, body).await.unwrap_or_default(), raft.catalog());
        assert_eq!(BTreeSet::from_iter(announced.iter().cloned()), real_consequences(&before, &after), "{context}");
        let said = |verb: &&str| announced.iter().any(|sentence| sentence.contains(*verb));
        verbs.extend(["off air", "fallback", "empty", "loses", "gains", "keeps"].into_iter().filter(said));

        let deleted = Vec::from_iter(
            after.bin.entries.keys().filter(|id| !before.bin.entries.contains_key(*id)).map(ToString::to_string),
        );
        if !deleted.is_empty() && (line.starts_with("DELETE") || rng.u8(..4) > 0) {
            api.confirming("yes", "POST bin/restore", &json!({ "items": deleted })).await.expect(200);
            let restored = raft.catalog();
            let spare = before.library.playlists.get(&"spare".parse::<PlaylistName>().unwrap()).unwrap();
            // An empty playlist brings the tracks that it had earlier.
            let is_refilled = line.ends_with("spare") && members(&before, spare).is_empty();
            assert!(
                is_refilled || (&restored.library.tracks, &restored.bin) == (&before.library.tracks, &before.bin),
                "{context}"
            );
            assert_eq!(
                (&restored.library.playlists, &restored.mounts),
                (&before.library.playlists, &before.mounts),
                "{context}"
            );
        }
    }
    assert_eq!(verbs.len(), 6, "seed {seed} had only {verbs:?}");
    cluster.shutdown().await;
}
