//! Replacing, moving and editing the tracks of the library.

use autoradio_machine::{
    Command,
    library::{Levels, LibraryWrite, Track, TrackTags},
};
use serde_json::{Value, json};

use super::{Client, bmp, mp3, text};
use crate::support::{Cluster, eventually};

impl Client {
    /// Uploads a file of this many frames. `place` is the query with the path and the mount.
    pub(super) async fn upload(&self, place: &str, frames: usize) -> Value {
        let file = mp3(frames);
        let line = format!("POST tracks?{place}&key=k{frames}&bytes={}", file.len());
        let mut reply = self.raw(&line, &[], file).await.expect(200);
        while reply["state"] == "measuring" {
            reply = self.call(&line).await.expect(200);
        }
        reply
    }

    /// One field of each listed track.
    pub(super) async fn tracks(&self, query: &str, field: &str) -> Value {
        let page = self.call(&format!("GET tracks?{query}")).await.expect(200);
        page["items"].as_array().expect("a page has items").iter().map(|track| track[field].clone()).collect()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn upload_to_a_path_replaces_the_audio_and_the_bin_brings_it_back() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    let first = api.upload("path=Cafe%CC%81/news.mp3", 100).await;
    let track = format!("tracks/{}", text(&first["track"]["id"]));
    api.send("POST playlists", json!({ "name": "news", "content": { "tracks": ["news.mp3"] } })).await.expect(201);
    api.send(&format!("PATCH {track}"), json!({ "artist": "Desk", "end_ms": 2_000, "gain_db": -3 })).await.expect(200);

    let second = api.upload("path=Caf%C3%A9/news.mp3", 200).await;
    assert_eq!((&second["state"], &second["replaced"]), (&json!("added"), &json!(true)));
    assert_eq!(
        (&second["track"]["id"], &second["track"]["edited"]),
        (&first["track"]["id"], &json!(["artist", "gain_db"]))
    );
    assert!(text(&second["warning"]).contains("do not fit the new audio"), "{second}");
    assert_eq!(api.tracks("playlist=news", "bytes").await, json!([200 * 417]));
    assert_eq!(api.call(&format!("GET {track}/audio")).await.body, mp3(200));

    let by_name = api.send("POST bin/restore", json!({ "items": ["news.mp3"] })).await.expect(200);
    assert_eq!(by_name["items"][0]["state"], "skipped", "{by_name}");
    api.send("POST bin/restore", json!({ "items": [by_name["items"][0]["id"]] })).await.expect(200);
    assert_eq!(api.call(&format!("GET {track}/audio")).await.body, mp3(100));
    assert_eq!((api.tracks("", "artist").await, api.tracks("", "end_ms").await), (json!(["Desk"]), json!([2_000])));
    assert_eq!(api.call("GET bin").await.expect(200)["items"][0]["bytes"], 200 * 417);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn same_audio_in_two_folders_is_two_tracks() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    for (path, state) in [("Morning/a.mp3", "added"), ("Rock/a.mp3", "added"), ("Rock/a.mp3", "duplicate")] {
        assert_eq!(api.upload(&format!("path={path}"), 100).await["state"], state);
    }
    api.send("PATCH tracks/Rock%2Fa.mp3", json!({ "title": "Edited", "path": "Pop/a.mp3" })).await.expect(200);
    assert_eq!(api.tracks("", "title").await, json!(["a", "Edited"]));
    api.call("DELETE tracks/Pop%2Fa.mp3").await.expect(204);
    assert_eq!(api.tracks("", "paths").await, json!([["Morning/a.mp3"]]));
    assert_eq!(api.call("GET tracks/a.mp3/audio").await.body, mp3(100));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn track_that_an_earlier_release_stored_at_two_paths_becomes_two() {
    let cluster = Cluster::start(1).await;
    let (api, raft) = (Client::owner(cluster.context(0)).await, &cluster.context(0).raft);
    let id = text(&api.upload("path=A/a.mp3", 100).await["track"]["id"]).parse().unwrap();
    api.raw("PUT tracks/a.mp3/cover", &[], bmp(0)).await.expect(200);
    api.send("PATCH tracks/a.mp3", json!({ "artist": "Ann", "gain_db": -3 })).await.expect(200);
    let catalog = raft.catalog();
    let old = Track { paths: vec!["A/a.mp3".into(), "B/b.mp3".into()], ..Track::clone(&catalog.library.tracks[&id]) };
    raft.propose(Command::Library(LibraryWrite::new(None, catalog.revision).track(id, &old))).await.unwrap();
    let separated = async || (api.tracks("", "paths").await == json!([["A/a.mp3"], ["B/b.mp3"]])).then_some(());
    eventually("each path has its track", separated).await;
    for field in ["artist", "gain_db", "added_ms", "edited"] {
        let values = api.tracks("", field).await;
        assert_eq!(values[0], values[1], "{field}");
    }
    api.call(&format!("DELETE tracks/{id}")).await.expect(204);
    api.confirming("yes", "POST bin/empty", &json!({ "items": ["tracks"] })).await.expect(200);
    assert_eq!(api.call("GET tracks/b.mp3/audio").await.body, mp3(100));
    let copy = text(&api.tracks("", "id").await[0]).parse().unwrap();
    assert!(cluster.context(0).sources.playout.library().cover(copy).await.unwrap().is_some());
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn file_that_returns_is_its_deleted_track_again() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    let id = api.upload("path=a.mp3", 20).await["track"]["id"].clone();
    api.send("PATCH tracks/a.mp3", json!({ "title": "Edited", "gain_db": -3 })).await.expect(200);
    api.send("POST playlists", json!({ "name": "one", "content": { "tracks": ["a.mp3"] } })).await.expect(201);
    for (frames, left_in_bin) in [(20, 0), (30, 1)] {
        api.call("DELETE tracks/a.mp3").await.expect(204);
        let track = api.upload("path=a.mp3", frames).await["track"].take();
        assert_eq!((&track["title"], &track["gain_db"]), (&json!("Edited"), &json!(-3.0)));
        assert_eq!(api.tracks("playlist=one", "id").await, json!([id]));
        assert_eq!(api.call("GET tracks/a.mp3/audio").await.body, mp3(frames));
        assert_eq!(api.call("GET bin").await.expect(200)["total"], left_in_bin);
    }
    assert_eq!(api.call("GET bin").await.expect(200)["items"][0]["is_earlier_version"], true);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_items_return_to_a_renamed_folder_and_a_playlist_brings_its_tracks() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    for (frames, path) in (20..).zip(["Rock/1.mp3", "Rock/2.mp3", "Rock/3.mp3", "Pop/4.mp3"]) {
        api.upload(&format!("path={path}"), frames).await;
    }
    api.send("POST playlists", json!({ "name": "rock", "content": { "folders": ["Rock"] } })).await.expect(201);
    for item in ["tracks/1.mp3", "playlists/rock", "tracks/2.mp3", "tracks/4.mp3"] {
        api.call(&format!("DELETE {item}")).await.expect(204);
    }
    api.send("POST track-folders/move", json!({ "folder": "Rock", "to": "Loud" })).await.expect(200);
    api.send("POST bin/restore", json!({ "items": ["playlist:rock"] })).await.expect(200);
    assert_eq!(api.tracks("", "paths").await, json!([["Loud/2.mp3"], ["Loud/3.mp3"]]));
    api.send("POST bin/restore", json!({ "items": ["1.mp3"] })).await.expect(200);
    assert_eq!(
        api.tracks("playlist=rock&sort=path", "paths").await,
        json!([["Loud/1.mp3"], ["Loud/2.mp3"], ["Loud/3.mp3"]])
    );
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn upload_replaces_a_shared_track_only_for_those_who_may_edit_it() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    api.send("POST mounts", json!({ "name": "/a" })).await.expect(201);
    api.upload("path=Spots/spot.mp3", 20).await;
    assert_eq!(api.upload("path=Spots/spot.mp3&mount=/a", 21).await["replaced"], true);
    assert_eq!((api.tracks("", "mount").await, api.tracks("", "bytes").await), (json!([""]), json!([21 * 417])));
    let token = json!({ "name": "a", "role": "operator", "prefix": "/a" });
    let operator = api.with_bearer(Some(text(&api.send("POST api-tokens", token).await.expect(201)["token"])));
    assert_eq!(operator.upload("path=Spots/spot.mp3&mount=/a", 22).await["replaced"], false);
    assert_eq!(api.tracks("mount=", "bytes").await, json!([21 * 417]));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn folder_moves_with_its_playlists_and_never_onto_another_track() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    api.send("POST mounts", json!({ "name": "/a" })).await.expect(201);
    for (frames, path) in (20..).zip(["Jazz/1.mp3", "Jazz/Live/2.mp3", "Jazzy/1.mp3"]) {
        api.upload(&format!("path={path}"), frames).await;
    }
    api.send("POST playlists", json!({ "name": "live", "content": { "folders": ["Jazz/Live"] } })).await.expect(201);
    for (to, status) in [("Jazzy", 409), ("Jazz/Old", 400), ("a//b", 400), ("Music/Jazz", 200), ("Again", 404)] {
        api.send("POST track-folders/move", json!({ "folder": "Jazz", "to": to })).await.expect(status);
    }
    assert_eq!(api.tracks("playlist=live", "paths").await, json!([["Music/Jazz/Live/2.mp3"]]));
    let folders = api.call("GET track-folders?folder=Music").await.expect(200);
    assert_eq!(folders["folders"], json!([{ "path": "Music/Jazz", "tracks": 2, "has_subfolders": true }]));

    let give = async || api.send("POST track-folders/move", json!({ "folder": "Music", "mount": "/a" })).await;
    let refused = give().await.expect(409);
    assert!(refused.to_string().contains("the playlist live would lose 1 track"), "{refused}");
    assert_eq!(api.tracks("playlist=live", "mount").await, json!([""]));
    api.call("DELETE playlists/live").await.expect(204);
    assert_eq!(give().await.expect(200), json!({ "tracks": 2, "warnings": [] }));
    assert_eq!(api.upload("path=copy.mp3&mount=/a", 20).await["state"], "added");
    assert_eq!(api.upload("path=copy.mp3", 20).await["state"], "duplicate");

    let token = json!({ "name": "a", "role": "operator", "prefix": "/a" });
    let operator = api.with_bearer(Some(text(&api.send("POST api-tokens", token).await.expect(201)["token"])));
    operator.send("POST track-folders/move", json!({ "folder": "Music", "mount": "" })).await.expect(403);
    operator.send("POST track-folders/move", json!({ "folder": "Jazzy", "mount": "/a" })).await.expect(403);
    operator.send("POST track-folders/move", json!({ "folder": "Music", "to": "Mine" })).await.expect(200);

    api.upload("path=Ids/id.mp3", 30).await;
    api.send("POST playlists", json!({ "name": "ids", "content": { "folders": ["Ids"] } })).await.expect(201);
    let merged = api.change("POST track-folders/move", json!({ "folder": "Ids", "to": "Jazzy" })).await;
    assert_eq!(merged.unwrap(), ["The playlist ids gains 1 track that the new folder has already."]);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn edit_applies_to_all_tracks_or_none_and_lists_are_sorted() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    for (frames, name) in [(100, "Zoe%20-%20A"), (20, "%C3%89mile%20-%20B"), (50, "adam%20-%20C")] {
        api.upload(&format!("path={name}.mp3"), frames).await;
    }
    let tracks = api.tracks("", "id").await;
    let edit = async |edit: Value| api.send("POST tracks/edit", json!({ "tracks": tracks, "edit": edit })).await;
    assert_eq!(edit(json!({ "genre": "Jazz", "end_ms": 1_000 })).await.expect(400)["field"], "end_ms");
    edit(json!({ "path": "same.mp3" })).await.expect(409);
    assert_eq!(api.tracks("q=jazz", "id").await, json!([]));
    edit(json!({ "genre": "Jazz", "year": 1959, "folder": "Old" })).await.expect(200);
    assert_eq!(api.tracks("q=jazz+1959&folder=Old&sort=artist", "title").await, json!(["C", "B", "A"]));
    assert_eq!(api.tracks("sort=-length&limit=2", "title").await, json!(["A", "C"]));
    assert_eq!(api.tracks("q=EMILE", "title").await, json!(["B"]));
    api.call("GET tracks?sort=size").await.expect(400);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn uploaded_cover_has_a_new_url_and_outlives_the_audio() {
    let cluster = Cluster::start(1).await;
    let api = Client::owner(cluster.context(0)).await;
    api.upload("path=a.mp3", 20).await;
    api.raw("PUT tracks/a.mp3/cover", &[], b"<svg/>".to_vec()).await.expect(400);
    let first = api.raw("PUT tracks/a.mp3/cover", &[], bmp(0)).await.expect(200);
    let second = api.raw("PUT tracks/a.mp3/cover", &[], bmp(200)).await.expect(200);
    assert_ne!(first["cover"], second["cover"]);
    assert_eq!(api.upload("path=a.mp3", 30).await["track"]["cover"], second["cover"]);
    let id = text(&second["id"]).parse().unwrap();
    let jpeg = cluster.context(0).sources.playout.library().cover(id).await.unwrap().unwrap();
    assert!(jpeg.starts_with(b"\xff\xd8"));
    assert_eq!(api.call("DELETE tracks/a.mp3/cover").await.expect(200)["cover"], "");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn track_from_the_first_release_is_read_again_and_keeps_its_edits() {
    let cluster = Cluster::start(1).await;
    let (api, raft) = (Client::owner(cluster.context(0)).await, &cluster.context(0).raft);
    let id = text(&api.upload("path=01%20-%20Morning.mp3", 100).await["track"]["id"]).parse().unwrap();
    let catalog = raft.catalog();
    let new = Track::clone(&catalog.library.tracks[&id]);
    let tags = TrackTags { artist: "01".into(), title: "Edited".into(), ..TrackTags::default() };
    let old = Track {
        tags,
        sha256: String::new(),
        levels: Levels { segue_us: None, ..new.levels },
        expires_ms: Some(u64::MAX),
        ..new.clone()
    };
    raft.propose(Command::Library(LibraryWrite::new(None, catalog.revision).track(id, &old))).await.unwrap();
    let read = async || Some(api.call(&format!("GET tracks/{id}")).await.expect(200)).filter(|it| it["sha256"] != "");
    let track = eventually("the track is read again", read).await;
    let fields = ["artist", "title", "track_number", "edited", "sha256"].map(|name| track[name].clone());
    assert_eq!(json!(fields), json!(["", "Edited", 1, ["title"], new.sha256]));
    assert!(track["segue_ms"].is_u64() && api.call("GET bin").await.expect(200)["total"] == 0, "{track}");
    assert_eq!(raft.catalog().library.tracks[&id].expires_ms, Some(u64::MAX));
    cluster.shutdown().await;
}
