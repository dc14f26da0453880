//! Several stations with separate staff, and a podcast of uploaded episodes.

use http_body_util::BodyExt;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::{Client, mp3, text};
use crate::{
    connection::{connect, status_of, until_closed},
    support::{Cluster, TIMEOUT, eventually},
};

const PNG: &[u8] = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR\0\0\0\x01\0\0\0\x01\x08\x02";

/// Repeats an upload until it has a final state, or fails.
pub(super) async fn upload(client: &Client, line: &str, file: &[u8]) -> super::Reply {
    loop {
        let reply = client.raw(&format!("{line}&bytes={}", file.len()), &[], file.into()).await;
        if reply.status != 200 || !["receiving", "measuring"].contains(&text(&reply.expect(200)["state"])) {
            return reply;
        }
    }
}

/// Requests a page outside the API, without a login.
pub(super) async fn public(client: &Client, path: &str) -> (u16, Vec<u8>) {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let (mut stream, mut response) =
        (tokio::net::TcpStream::connect(client.address).await.expect("the port is open"), Vec::new());
    stream
        .write_all(format!("GET {path} HTTP/1.0\r\nHost: radio.test\r\n\r\n").as_bytes())
        .await
        .expect("the node reads");
    timeout(TIMEOUT, stream.read_to_end(&mut response))
        .await
        .expect("the node responds")
        .expect("the response is whole");
    let body = response.windows(4).position(|it| it == b"\r\n\r\n").expect("the head ends") + 4;
    (String::from_utf8_lossy(&response[9..12]).parse().expect("the head has a status"), response[body..].to_vec())
}

async fn public_text(client: &Client, path: &str) -> String {
    String::from_utf8(public(client, path).await.1).expect("the page is text")
}

/// Gives a station one of everything. All of it has the station's name.
async fn add_station(owner: &Client, name: &str, frames: usize) {
    owner.raw(&format!("PUT files/{name}.png"), &[], PNG.into()).await.expect(200);
    let settings = json!({"title": format!("Radio {name}"), "station_logo": format!("file:{name}.png")});
    owner.send("POST mounts", json!({"name": format!("/{name}"), "settings": settings})).await.expect(201);
    owner.send(&format!("POST mounts/{name}/djs"), json!({"name": format!("{name}-dj")})).await.expect(201);
    owner.send(&format!("POST mounts/{name}/shows"), json!({"name": name, "podcast": true})).await.expect(201);
    upload(owner, &format!("POST mounts/{name}/shows/{name}/episodes?name={name}.mp3&key=k"), &mp3(50))
        .await
        .expect(200);
    for (path, frames) in [("kept", frames), ("deleted", frames + 1)] {
        let line = format!("POST tracks?mount=/{name}&path={name}/{path}.mp3&key={path}");
        upload(owner, &line, &mp3(frames)).await.expect(200);
    }
    owner.call(&format!("DELETE tracks/{name}%2Fdeleted.mp3")).await.expect(204);
    owner.send("POST playlists", json!({"name": name, "mount": format!("/{name}")})).await.expect(201);
    owner.send(&format!("PATCH mounts/{name}"), json!({"settings": {"playlist": ["everyone"]}})).await.expect(200);
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_sees_their_station_and_what_is_shared() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    upload(&owner, "POST tracks?path=common.mp3&key=common", &mp3(100)).await.expect(200);
    owner.send("POST playlists", json!({"name": "everyone"})).await.expect(201);
    add_station(&owner, "rock", 110).await;
    assert_eq!(owner.call("GET session").await.expect(200)["default_mount"], Value::Null);
    add_station(&owner, "jazz", 120).await;
    let new = json!({"name": "anna", "role": "operator", "prefix": "/jazz"});
    owner.send("POST users", new.clone()).await.expect(201);
    let anna = owner.with_bearer(Some(text(&owner.send("POST api-tokens", new).await.expect(201)["token"])));
    assert_eq!(owner.call("GET session").await.expect(200)["default_mount"], "/rock");

    assert_eq!(anna.call("GET status").await.expect(200)["mounts"], 1);
    let listings = "mounts djs shows episodes files tracks track-folders playlists bin session";
    for listing in listings.split(' ') {
        let body = anna.call(&format!("GET {listing}")).await.expect(200).to_string();
        assert!(body.contains("jazz") && !body.contains("rock"), "{listing}: {body}");
    }
    for listing in ["status", "sources", "uploads", "downloads", "missing-audio", "stats?by=mount"] {
        assert!(!anna.call(&format!("GET {listing}")).await.expect(200).to_string().contains("rock"), "{listing}");
    }
    for part in ["", "/djs", "/shows", "/broadcasts", "/queue", "/programme", "/plays", "/recordings"] {
        let existing = anna.call(&format!("GET mounts/rock{part}")).await.expect(403);
        assert_eq!(existing, anna.call(&format!("GET mounts/none{part}")).await.expect(403), "{part}");
    }
    for query in ["stats", "episodes", "uploads"] {
        anna.call(&format!("GET {query}?mount=/rock")).await.expect(403);
    }

    let foreign = json!({"settings": {"cover": "file:rock.png"}});
    for target in ["PATCH mounts/jazz", "PATCH mounts/jazz/shows/jazz"] {
        anna.send(target, foreign.clone()).await.expect(403);
    }

    assert_eq!(anna.call("GET tracks/common.mp3").await.expect(200)["mount"], "", "shared music stays shared");
    assert_eq!(
        upload(&anna, "POST tracks?path=new.mp3&key=new", &mp3(130)).await.expect(200)["track"]["mount"],
        "/jazz"
    );
    anna.call("GET tracks/rock%2Fkept.mp3").await.expect(404);
    owner.send("PATCH tracks/rock%2Fkept.mp3", json!({"mount": ""})).await.expect(200);
    anna.call("GET tracks/rock%2Fkept.mp3").await.expect(200);

    // Each playlist's titles change every few seconds.
    let mut events = anna.open("GET events?types=title", &[], Vec::new()).await.into_body();
    let mut received = String::new();
    while received.matches("\"/jazz\"").count() < 3 {
        let frame = timeout(TIMEOUT, events.frame()).await.expect("a title changes").unwrap().unwrap();
        received += &String::from_utf8_lossy(&frame.into_data().unwrap_or_default());
    }
    assert!(!received.contains("\"/rock\""), "{received}");
    drop(events);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn station_has_its_own_page_logo_and_colour() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    owner.send("PUT settings/station-logo", json!({"value": "file:all.png"})).await.expect(400);
    for (name, picture) in [("all", PNG.to_vec()), ("jazz", [PNG, b"jazz"].concat())] {
        owner.raw(&format!("PUT files/{name}.png"), &[], picture).await.expect(200);
    }
    owner.send("PUT settings/station-logo", json!({"value": "file:all.png"})).await.expect(200);
    let own = json!({"title": "Blue Note", "station_logo": "file:jazz.png", "station_color": "#08f"});
    let hidden = json!({"hidden": true, "station_logo": "file:jazz.png"});
    for (name, settings) in [("/rock", json!({})), ("/secret", hidden), ("/jazz", own)] {
        owner.send("POST mounts", json!({"name": name, "settings": settings})).await.expect(201);
    }
    for wrong in [json!({"station_color": "blue"}), json!({"station_logo": "file:none.png"})] {
        owner.send("PATCH mounts/jazz", json!({"settings": wrong})).await.expect(400);
    }
    for file in ["all", "jazz"] {
        assert!(text(&owner.call(&format!("DELETE files/{file}.png")).await.expect(409)["detail"]).contains("logo"));
    }
    let own_page = async || Some(public_text(&owner, "/?station=/jazz").await).filter(|it| it.contains("Blue Note"));
    let page = eventually("the station has its page", own_page).await;
    assert!(page.contains("color-0088ff.css") && page.contains("/api/logo?mount=/jazz") && !page.contains("rock"));
    let shared = public_text(&owner, "/").await;
    assert!(shared.contains("Blue Note") && shared.contains("rock") && !shared.contains("color-0088ff.css"));
    assert!(public_text(&owner, "/api/schedule.json?mount=/jazz").await.contains("\"color\":\"#"));
    assert_eq!(public(&owner, "/api/logo?mount=/rock").await, (200, PNG.to_vec()));
    assert!(public(&owner, "/api/logo?mount=/jazz").await.1.ends_with(b"jazz"));
    for path in ["/api/logo?mount=/secret", "/?station=/secret"] {
        assert_eq!(public(&owner, path).await.0, 404, "{path}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn podcast_without_times_has_uploaded_episodes_with_their_old_ids() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    owner.send("POST mounts", json!({"name": "/a"})).await.expect(201);
    owner.send("POST mounts/a/shows", json!({"name": "Talk"})).await.expect(400);
    let podcast_guid = "917393e3-1b1e-5cef-ace4-edaa54e1f810";
    let show = json!({"name": "Talk", "podcast": true, "guid": podcast_guid});
    let created = owner.send("POST mounts/a/shows", show).await.expect(201);
    let (feed, episodes) = (text(&created["show"]["feed_path"]), "mounts/a/shows/Talk/episodes");
    let add = async |query: &str, file: &[u8]| upload(&owner, &format!("POST {episodes}?key=k&{query}"), file).await;

    // This episode is far older than the show's expiry.
    let old = "name=Pilot.mp3&guid=old-1&publish_ms=1262304000000&season=1&number=2";
    add(old, b"this is no audio").await.expect(400);
    let first = add(old, &mp3(100)).await.expect(200)["episode"].take();
    assert_eq!(["title", "state", "source"].map(|it| text(&first[it])), ["Pilot", "public", "upload"]);
    assert_eq!(add(old, &mp3(100)).await.expect(200)["episode"], first, "a repeated upload adds nothing");
    add(old, &mp3(101)).await.expect(409);
    let coming = add("name=Later.mp3&publish_ms=4102444800000", &mp3(102)).await.expect(200)["episode"].take();
    let later = format!("{episodes}/{}", text(&coming["id"]));
    assert_eq!(coming["state"], "scheduled");
    owner.send(&format!("PATCH {later}"), json!({"guid": "old-1"})).await.expect(400);
    upload(&owner, &format!("POST {later}/audio?name=b&key=b"), &mp3(200)).await.expect(200);

    // The picture is longer than one stored block.
    let (cover, picture) = (format!("{episodes}/guid:old-1/cover"), [PNG, &[7; 700_000]].concat());
    owner.raw(&format!("PUT {cover}"), &[], b"<svg/>".into()).await.expect(400);
    assert_eq!(owner.raw(&format!("PUT {cover}"), &[], picture.clone()).await.expect(200)["has_cover"], true);
    assert_eq!(owner.call(&format!("GET {cover}")).await.header("content-type"), "image/png");
    let xml = public_text(&owner, feed).await;
    assert!(xml.contains(podcast_guid) && xml.contains(">old-1</guid>") && !xml.contains("Later"), "{xml}");
    let path_after = |start: &str| xml.rsplit(start).next().unwrap().split('"').next().unwrap().to_owned();
    assert!(public(&owner, &path_after("<itunes:image href=\"http://radio.test")).await == (200, picture));
    assert!(public(&owner, &path_after("<enclosure url=\"http://radio.test")).await.1.ends_with(&mp3(100)));

    let moved = owner.send(&format!("PATCH {later}"), json!({"publish_ms": 1_500_000_000_000_u64})).await.expect(200);
    assert_eq!((&moved["guid"], text(&moved["state"])), (&coming["guid"], "public"));
    owner.call(&format!("DELETE {episodes}/guid:old-1")).await.expect(204);
    let xml = public_text(&owner, feed).await;
    assert!(xml.contains("Later") && !xml.contains("old-1"), "{xml}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn metrics_have_hidden_mounts_only_for_a_token_that_sees_all_mounts() {
    let cluster = Cluster::start(1).await;
    let owner = Client::owner(cluster.context(0)).await;
    owner.send("POST mounts", json!({"name": "/secret", "settings": {"hidden": true}})).await.expect(201);
    let token = async |role: Value| text(&owner.send("POST api-tokens", role).await.expect(201)["token"]).to_owned();
    let scrape = async |token: &str| {
        let request = format!("GET /metrics HTTP/1.0\r\nHost: localhost\r\nAuthorization: Bearer {token}\r\n\r\n");
        until_closed(connect(owner.address, &request).await).await
    };

    let viewer = token(json!({"role": "viewer"})).await;
    let all =
        eventually("the mount has metrics", async || Some(scrape(&viewer).await).filter(|it| it.contains("/secret")));
    assert!(all.await.contains("\nprocess_open_fds "));
    let operator = token(json!({"role": "operator", "prefix": "/jazz"})).await;
    for page in [scrape(&operator).await, public_text(&owner, "/metrics").await] {
        assert!(page.contains("autoradio_quorum") && !page.contains("/secret") && !page.contains("process_open"));
    }
    assert_eq!(status_of(&scrape("revoked").await), 401);
}
