//! HLS and the numbered stream, fetched from different nodes. A frame lasts 26 ms. A node accepts ten seconds of frames
//! at once, and the rest in real time.

use super::{sender::frames, *};

fn numbers(body: &str) -> Vec<u32> {
    body.split('<').filter_map(|part| part.split_once('>')?.0.parse().ok()).collect()
}

/// Sends a GET, and returns the response's head and body.
pub(super) async fn get(context: &Context, target: &str, agent: &str) -> (String, String) {
    let answer = round_trip(context, &format!("GET {target} HTTP/1.1\r\nHost: a\r\nUser-Agent: {agent}\r\n\r\n")).await;
    answer.split_once("\r\n\r\n").map(|(head, body)| (head.to_owned(), body.to_owned())).expect("a head")
}

/// The number of the first segment in a mount's playlist.
pub(super) async fn first_listed(context: &Context, mount: &str, agent: &str) -> u64 {
    let (head, playlist) = get(context, &format!("{mount}.m3u8"), agent).await;
    assert!(head.contains(" 200 ") && head.contains("Connection: close\r\n"), "{head}{playlist}");
    let first = playlist.lines().find_map(|line| line.strip_prefix("live.hls/")?.split_once(".mp3?v=")?.0.parse().ok());
    first.expect(&playlist)
}

#[tokio::test(flavor = "multi_thread")]
async fn segments_are_identical_on_all_nodes_across_a_change_of_origin() {
    let mut cluster = Cluster::start(3).await;
    let mounted = create(cluster.context(0), "/a/live", MountSettings::default()).await;
    let origin = cluster.follower().await;
    let [one, other] = [(origin + 1) % 3, (origin + 2) % 3];
    let mut sender = source(cluster.context(origin), &mounted, "/a/live", "").await;
    wait_for_page(cluster.context(origin), &mounted, "/admin/metadata?mode=updinfo&mount=/a/live&song=Nina", "success")
        .await;
    sender.write_all(&frames(0..20)).await.unwrap();
    wait_for_page(cluster.context(origin), &mounted, "/currentsong", "Nina").await;
    sender.write_all(&frames(20..480)).await.unwrap();
    let first = first_listed(cluster.context(one), "/a/live", "a").await;
    let dates = async |node| {
        let (_, playlist) = get(cluster.context(node), "/a/live.m3u8", "a").await;
        let dates = playlist.lines().filter_map(|line| line.strip_prefix("#EXT-X-PROGRAM-DATE-TIME:"));
        dates.map(str::to_owned).collect::<Vec<_>>()
    };
    assert_eq!((dates(origin).await.len(), dates(origin).await), (2, dates(one).await));
    let (mut page, _) = listener(cluster.context(one), "/a/live?after=now&packed=audio/mpeg", "").await;
    let heard = read_to(&mut page, "<479>").await;
    assert!(heard.starts_with(r#"{"nodes":["http://"#) && heard.contains(r#""title":"Nina""#), "{heard:.400}");
    let after = heard.rsplit(r#"{"after":""#).next().and_then(|rest| rest.split('"').next()).unwrap();
    cluster.stop(origin).await;

    let segment = |node, n| {
        let context = cluster.context(node);
        async move { get(context, &format!("/a/live.hls/{}.mp3", first + n), "a").await.1 }
    };
    let rest = frames(480..700);
    let go_on = sending(cluster.context(other), &mounted, "/a/live", &rest);
    let (held, _sender) = tokio::join!(segment(one, 2), go_on);
    let mut all = Vec::new();
    for n in 0..3 {
        let body = segment(other, n).await;
        assert!(
            body.starts_with("ID3") && (n == 0 || body.contains("Nina")) && body == segment(one, n).await,
            "segment {n}"
        );
        all.extend(numbers(&body));
    }
    assert!(all.iter().copied().eq(0..690) && all.ends_with(&numbers(&held)) && held.contains("<480>"), "{all:?}");
    let (mut page, _) = listener(cluster.context(other), &format!("/a/live?after={after}"), "").await;
    let heard = read_to(&mut page, "<699>").await;
    assert!(heard.contains("audio/mp4") && numbers(&heard).into_iter().eq(480..700), "at the very next frame");
    let (mut page, _) = listener(cluster.context(other), "/a/live?after=99999.0", "").await;
    assert!(read_to(&mut page, "<699>").await.ends_with("<699>"), "a place in another cluster's stream is now");
    for (target, status) in [("/a/live.hls/1.mp3", " 404 "), ("/b.m3u8", " 404 "), ("/a/live?after=7", " 400 ")] {
        assert!(get(cluster.context(one), target, "a").await.0.contains(status), "{target}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn listener_counts_once_and_limits_and_kicks_apply_on_all_nodes() {
    let cluster = Cluster::start(3).await;
    let here = cluster.context(0);
    let (mounted, _sender) = start_mount(
        here,
        "/live",
        MountSettings { max_listeners: Some(3), ..MountSettings::default() },
        &frames(0..700),
    )
    .await;
    let first = first_listed(here, "/live", "monitor").await;
    let fetch =
        async |node, n, agent| get(cluster.context(node), &format!("/live.hls/{}.mp3", first + n), agent).await.0;
    for (node, n, agent) in [(0, 0, "one"), (1, 1, "one"), (0, 0, "twins"), (1, 0, "twins"), (1, 1, "twins")] {
        assert!(fetch(node, n, agent).await.contains(" 200 "));
    }
    wait_for_page(cluster.context(2), &mounted, "/admin/stats", "<listeners>3</listeners>").await;
    let list = get_as(here, &mounted, "/admin/listclients?mount=/live").await;
    assert_eq!([">one<", ">twins<", ">monitor<"].map(|agent| list.matches(agent).count()), [1, 2, 0], "{list}");
    assert!(fetch(2, 2, "late").await.contains(" 503 "));
    assert!(fetch(2, 2, "one").await.contains(" 200 "), "he listens already, though not here");

    let id = list.split(">one<").nth(1).and_then(|rest| rest.split("<ID>").nth(1)?.split('<').next()).expect(&list);
    wait_for_page(here, &mounted, &format!("/admin/killclient?mount=/live&id={id}"), "removed").await;
    for node in 0..3 {
        assert!(fetch(node, 2, "one").await.contains(" 403 "));
    }
    wait_for_page(cluster.context(2), &mounted, "/admin/stats", "<listeners>2</listeners>").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_segment_url_with_another_checksum_is_not_found() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let (_, _sender) = start_live(context, &frames(0..470)).await;
    let (_, playlist) = get(context, "/live.m3u8", "a").await;
    let (path, checksum) = playlist.lines().find_map(|line| line.split_once("?v=")).expect(&playlist);
    let (head, body) = get(context, &format!("/{path}?v={checksum}"), "a").await;
    assert!(head.contains(" 200 ") && body == get(context, &format!("/{path}"), "a").await.1, "{head}");
    for other in [(!checksum.parse::<u32>().unwrap()).to_string(), "x".into(), String::new()] {
        assert!(get(context, &format!("/{path}?v={other}"), "a").await.0.contains(" 404 "), "{other}");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn variants_are_listed_and_the_aac_sibling_follows_its_mount() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let low = create(context, "/low", MountSettings::default()).await;
    let high = create(context, "/live", MountSettings { variants: vec!["/low".into()], ..Default::default() }).await;
    let mut senders = [source(context, &low, "/low", "").await, source(context, &high, "/live", "").await];
    for sender in &mut senders {
        sender.write_all(&frames(0..470)).await.unwrap();
    }
    let variants = eventually("both variants are listed", async || {
        let (_, variants) = get(context, "/live.hls/variants.m3u8", "a").await;
        variants.lines().filter(|line| !line.starts_with('#')).eq(["../live.m3u8", "../low.m3u8"]).then_some(variants)
    })
    .await;
    assert!(variants.contains("BANDWIDTH=127"), "{variants}");

    create(context, "/b.ogg", MountSettings { hls_aac: Some(true), ..Default::default() }).await;
    let has_sibling = || context.raft.catalog().mounts.keys().any(|name| name.as_str() == "/b.ogg.aac");
    eventually("it is made", async || has_sibling().then_some(())).await;
    let stranger =
        round_trip(context, &format!("PUT /b.ogg.aac HTTP/1.0\r\nAuthorization: {}\r\n\r\n", low.login)).await;
    assert!(stranger.contains(" 401 "), "{stranger}");
    admin(context).await.delete_mount(DeleteMountRequest { name: "/b.ogg".into() }).await.unwrap();
    eventually("it is deleted", async || (!has_sibling()).then_some(())).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_segment_fetches_count_up_to_the_listener_limit() {
    let cluster = Cluster::start_with(1, |_, config| config.max_clients = 5).await;
    let context = cluster.context(0);
    let (mounted, _sender) = start_live(context, &frames(0..470)).await;
    let segment = format!("/live.hls/{}.mp3", first_listed(context, "/live", "a").await);
    for _ in 0..20 {
        assert!(get(context, &segment, "a").await.0.contains(" 200 "));
    }
    wait_for_page(context, &mounted, "/admin/stats", "<listeners>5</listeners>").await;
    assert!(get(context, &segment, "b").await.0.contains(" 503 "));
    assert_eq!(context.metrics.http.listeners.get(), 5);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rewind_serves_the_live_bytes_from_the_recording_under_the_current_rules() {
    let mut cluster = Cluster::start(2).await;
    let (_, sender) = start_mount(
        cluster.context(0),
        "/live",
        MountSettings { rewind_s: Some(600), ..Default::default() },
        &frames(0..470),
    )
    .await;
    let (_, playlist) = get(cluster.context(0), "/live.m3u8", "a").await;
    let name = playlist.lines().find_map(|line| line.strip_prefix("live.hls/")).expect(&playlist);
    let (segment, rewind) = (format!("/live.hls/{name}"), "/live.hls/rewind.m3u8");
    let (_, live_bytes) = get(cluster.context(0), &segment, "a").await;
    let is_listed = async |context, target| get(context, target, "a").await.1.contains(name).then_some(());
    eventually("the segment is recorded", async || is_listed(cluster.context(1), rewind).await).await;

    // After both nodes have restarted, the mount is off air and only the recording has the segment.
    drop(sender);
    cluster.stop_all().await;
    for node in 0..2 {
        cluster.restart(node).await;
    }
    cluster.leader().await;
    for context in cluster.running() {
        let delayed = async || get(context, "/live.hls/rewind.m3u8?ago=0", "a").await.1.contains(name).then_some(());
        eventually("the recording is found", delayed).await;
        assert!(get(context, &segment, "a").await.1 == live_bytes);
    }
    let context = cluster.context(0);
    assert!(get(context, "/live.hls/rewind.m3u8?ago=601", "a").await.0.contains(" 400 "));
    let (head, _) = get(context, "/live.hls/rewind.m3u8?ago=600", "a").await;
    assert!(head.contains(" 302 ") && head.contains("Location: rewind.m3u8?ago="), "{head}");
    let private = MountSettings { private: Some(true), ..Default::default() };
    let recorded_only = MountSettings { private: Some(false), record_s: Some(3_600), ..Default::default() };
    for (settings, clear, status) in [(private, vec![], " 403 "), (recorded_only, vec!["rewind".into()], " 404 ")] {
        let request = EditMountRequest { name: "/live".into(), settings: Some(settings), clear, ..Default::default() };
        admin(context).await.edit_mount(request).await.expect("the mount is edited");
        for target in [rewind, &segment] {
            let (head, body) = get(context, target, "b").await;
            assert!(head.contains(status), "{target}: {head}{body:.200}");
        }
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn latency_sets_the_segments_the_burst_and_the_web_player_on_every_node() {
    let cluster = Cluster::start(2).await;
    let (origin, other) = (cluster.context(0), cluster.context(1));
    let latency = |name: &str| MountSettings { latency: Some(name.into()), ..MountSettings::default() };
    let (_, mut sender) = start_mount(origin, "/live", latency("low"), &frames(0..300)).await;
    let playlist_has = async |text: &str| get(other, "/live.m3u8", "a").await.1.contains(text).then_some(());
    eventually("the segments are short", async || playlist_has("TARGETDURATION:2\n").await).await;
    let (mut page, _) = listener(other, "/live?after=now", "").await;
    assert!(read_to(&mut page, "<299>").await.contains(r#""delay_s":3.0,"timeout_s":1.0"#));
    let (mut player, _) = listener(other, "/live", "").await;
    let burst = numbers(&read_to(&mut player, "<299>").await).len();
    assert!((90..130).contains(&burst), "2.5 s have 96 frames, and not {burst}");

    // The source may have paused for longer than the buffer by now, and the backlog of such a stall is dropped.
    sender.write_all(&frames(300..310)).await.unwrap();
    read_to(&mut player, "<309>").await;
    edit(origin, "/live", latency("normal")).await;
    sender.write_all(&frames(310..900)).await.unwrap();
    eventually("the segments are long", async || playlist_has("TARGETDURATION:6\n").await).await;
    assert_eq!(numbers(&read_to(&mut player, "<600>").await), Vec::from_iter(310..=600), "the plain stream goes on");
    cluster.shutdown().await;
}
