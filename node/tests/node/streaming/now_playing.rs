//! Tests the now-playing API, the covers and the public page.

use autoradio_proto::admin::{DeleteFileRequest, EditMountRequest, ListFilesRequest};
use serde_json::Value;
use tokio_util::task::AbortOnDropHandle;

use super::*;

const PNG: &[u8] = b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR and the rest";

async fn get(context: &Context, target: &str) -> String {
    round_trip(context, &format!("GET {target} HTTP/1.0\r\nHost: radio.test\r\n\r\n")).await
}

async fn json(context: &Context, target: &str) -> Value {
    let response = get(context, target).await;
    let (_, body) = response.split_once("\r\n\r\n").expect("the response has a head");
    serde_json::from_str(body).expect("the body is JSON")
}

/// Sends MP3 to `/live.mp3` until the handle is dropped.
async fn broadcast(context: &Context, mounted: &MountLogin) -> AbortOnDropHandle<()> {
    let head =
        format!("PUT /live.mp3 HTTP/1.0\r\nAuthorization: {}\r\nContent-Type: audio/mpeg\r\n\r\n", mounted.login);
    let mut stream = send(context, &head).await;
    assert_eq!(head_of(&mut stream).await, "HTTP/1.0 200 OK\r\n\r\n");
    AbortOnDropHandle::new(tokio::spawn(async move {
        let mut ticks = tokio::time::interval(std::time::Duration::from_millis(104));
        while stream.write_all(&mp3("").repeat(4)).await.is_ok() {
            ticks.tick().await;
        }
    }))
}

/// Waits until `context` has the origin's report of the source. Until then, the node may show a title from another
/// node's log, which has no start time and is not added to the history.
async fn wait_for_report(context: &Context, origin: &Context) {
    let (mount, origin) =
        ("/live.mp3".parse::<autoradio_machine::MountName>().expect("the name is valid"), origin.raft.node_id());
    eventually("the origin reports its source", async || {
        let view = context.view.now();
        let (claim, log) = (view.catalog.origins.get(&mount)?, view.loads.get(&origin)?.load.mounts.get(&mount)?);
        (claim.origin.node == origin && log.live && log.epoch >= claim.epoch).then_some(())
    })
    .await;
}

async fn set_title(context: &Context, mounted: &MountLogin, query: &str) {
    let target = format!("/admin/metadata?mode=updinfo&mount=/live.mp3&{query}");
    wait_for_page(context, mounted, &target, "successful").await;
}

/// Waits until the current song and the history have these titles, and returns their start times.
async fn start_times(context: &Context, titles: &[&str]) -> Vec<Value> {
    eventually(&format!("{} lists {titles:?}", context.config.name), async || {
        let station = json(context, "/api/nowplaying_static/live_mp3.json").await;
        let plays: Vec<_> = [&station["now_playing"]].into_iter().chain(station["song_history"].as_array()?).collect();
        let is_expected = plays.iter().map(|play| &play["song"]["title"]).eq(titles.iter());
        is_expected.then(|| plays.iter().map(|play| play["played_at"].clone()).collect())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn recent_songs_are_the_same_on_every_node_and_outlive_the_origin() {
    let mut cluster = Cluster::start(3).await;
    let mounted = create(cluster.context(0), "/live.mp3", MountSettings::default()).await;
    let leader = cluster.leader().await;
    let (origin, late) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.stop(late).await;
    let source = broadcast(cluster.context(origin), &mounted).await;
    wait_for_report(cluster.context(leader), cluster.context(origin)).await;
    set_title(cluster.context(origin), &mounted, "song=Ann+-+One").await;
    let mut events = send(
        cluster.context(leader),
        "GET /api/live/nowplaying/sse?cf_connect=%7B%22subs%22:%7B%22station:1%22:%7B%7D%7D%7D HTTP/1.0\r\n\r\n",
    )
    .await;
    assert!(read_to(&mut events, r#""text":"Ann - One""#).await.contains(r#"data: {"connect":{"subs":{"station:1""#));
    set_title(cluster.context(origin), &mounted, "song=Bob+-+Two&url=https://art.test/2.jpg").await;
    assert!(read_to(&mut events, "https://art.test/2.jpg").await.contains(r#"data: {"channel":"station:1","pub""#));

    cluster.restart(late).await;
    let times = start_times(cluster.context(origin), &["Two", "One"]).await;
    for index in [leader, late] {
        assert_eq!(start_times(cluster.context(index), &["Two", "One"]).await, times);
    }

    cluster.stop(origin).await;
    drop(source);
    let _source = broadcast(cluster.context(late), &mounted).await;
    wait_for_report(cluster.context(leader), cluster.context(late)).await;
    set_title(cluster.context(late), &mounted, "song=Three").await;
    assert_eq!(start_times(cluster.context(leader), &["Three", "Two", "One"]).await[1..], times);

    // Without any other node, the songs can only come from the node's own file.
    cluster.stop(leader).await;
    cluster.stop(late).await;
    cluster.restart(leader).await;
    assert_eq!(start_times(cluster.context(leader), &["Station Offline", "Three", "Two", "One"]).await[2..], times);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_public_mounts_and_their_covers_are_served() {
    let cluster = Cluster::start(1).await;
    let (context, mut client) = (cluster.context(0), admin(cluster.context(0)).await);
    upload(context, "logo.png", PNG.into()).await;
    upload(context, "night.mp3", b"ID3".into()).await;
    let covered = || MountSettings { cover: Some("file:logo.png".into()), ..Default::default() };
    create(context, "/secret1", MountSettings { hidden: Some(true), ..covered() }).await;
    create(context, "/secret2", MountSettings { private: Some(true), ..covered() }).await;
    let mounted =
        create(context, "/dj/live.mp3", MountSettings { title: Some("<b>\"Jazz\"".into()), ..covered() }).await;
    wait_for_page(context, &mounted, "/api/nowplaying/dj_live_mp3", "200 OK").await;

    let all = json(context, "/api/nowplaying").await;
    assert_eq!(all[0]["now_playing"]["song"]["art"], "http://radio.test/api/cover/dj%2Flive.mp3");
    let by_id = get(context, &format!("/api/nowplaying/{}", all[0]["station"]["id"])).await.to_lowercase();
    assert!(by_id.contains("access-control-allow-origin: *\r\n") && by_id.contains("dj_live_mp3"), "{by_id}");
    let cover = get(context, "/api/cover/dj%2Flive.mp3").await;
    assert!(cover.contains("image/png") && cover.ends_with("IHDR and the rest"), "{cover}");
    for target in ["/", "/?q=secret", "/player.html", "/api/nowplaying"] {
        let response = get(context, target).await;
        assert!(
            response.contains("/dj/live.mp3") && !response.contains("secret1") && !response.contains("secret2"),
            "{response}"
        );
    }
    for target in ["/?mount=/secret1", "/api/nowplaying/secret1", "/api/nowplaying/secret2/art", "/api/cover/secret2"] {
        assert_eq!(get(context, target).await.split(' ').nth(1), Some("404"), "{target}");
    }

    let (page, frame) = (get(context, "/").await, get(context, "/player.html").await);
    assert!(page.contains(r#"<meta property="og:title" content="&lt;b&gt;&quot;Jazz&quot;">"#), "{page}");
    assert!(page.contains("frame-ancestors 'none'") && !page.contains("unsafe") && !page.contains("<b>"), "{page}");
    assert!(frame.contains("frame-ancestors *") && !frame.to_lowercase().contains("x-frame-options"), "{frame}");

    assert_eq!(client.list_files(ListFilesRequest::default()).await.unwrap().into_inner().files[0].mounts.len(), 3);
    let refusal = client.delete_file(DeleteFileRequest { name: "logo.png".into() }).await.unwrap_err();
    assert!(refusal.message().contains("--clear cover"), "{refusal}");
    for (settings, reason) in [
        (MountSettings { cover: Some("file:night.mp3".into()), ..Default::default() }, "not an image"),
        (MountSettings { cover: Some("file:none.png".into()), ..Default::default() }, "there is no file"),
        (MountSettings { fallback: vec!["file:logo.png".into()], ..Default::default() }, "is an image"),
    ] {
        let edit = EditMountRequest { name: "/dj/live.mp3".into(), settings: Some(settings), ..Default::default() };
        let refusal = client.edit_mount(edit).await.unwrap_err();
        assert!(refusal.message().contains(reason), "{refusal}");
    }
    cluster.shutdown().await;
}
