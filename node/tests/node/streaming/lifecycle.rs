//! The life cycle of claims, mounts and drained nodes.

use autoradio_machine::{Command, DeleteRequest, MountName, Origin, PutRequest, Response, claim_origin};
use autoradio_runtime::watched::WatchExt;

use autoradio_proto::admin::SetDrainedRequest;

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn claim_without_a_source_is_released() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    create(context, "/live", MountSettings::default()).await;
    let lease = eventually("the node has its lease", async || context.raft.watch_node_lease().value()).await;
    let origin = Origin { node: context.raft.node_id(), content_type: "audio/mpeg".into(), ..Origin::default() };
    let mount = MountName::parse("/live").unwrap();
    let claim = context.raft.propose(Command::Txn(claim_origin(&mount, 0, &origin, lease))).await.expect("claimed");
    assert!(matches!(claim.response, Response::Txn { succeeded: true, .. }), "{claim:?}");
    cluster.settle(Settled::Writes).await;
    eventually("the claim is given back", async || context.raft.catalog().origins.is_empty().then_some(())).await;
    cluster.shutdown().await;
}

/// Regression test: a DJ who reconnected after a brief outage was locked out by their own dead connection, on every
/// node.
#[tokio::test(flavor = "multi_thread")]
async fn reconnecting_source_replaces_its_own_dead_connection() {
    let cluster = Cluster::start_without_elections(2).await;
    let mounted = create(cluster.context(0), "/live", MountSettings::default()).await;
    let mut connections = Vec::new();
    for (index, payload) in [(0, "one;"), (0, "two;"), (1, "three;")] {
        cluster.settle(Settled::Writes).await;
        let mut sender = source(cluster.context(index), &mounted, "/live", "User-Agent: butt 1.47\r\n").await;
        sender.write_all(payload.as_bytes()).await.unwrap();
        eventually("it is on air", async || {
            let live = cluster.context(index).http.logs.all().into_iter().next()?;
            let newest = live.with_log(|log| log.frames().next_back().map(|frame| frame.data));
            (newest? == payload).then_some(())
        })
        .await;
        // Keep the old connection open, as if it had died without a reset.
        connections.push(sender);
    }
    cluster.shutdown().await;
}

/// Regression test: the first song of a show had no title, because encoders send it while they connect.
#[tokio::test(flavor = "multi_thread")]
async fn a_title_may_come_before_its_source() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted = create(context, "/live", MountSettings::default()).await;
    let set = "GET /admin/metadata?mode=updinfo&mount=/live&song=First HTTP/1.0\r\nAuthorization: ";
    let mut title = send(context, &format!("{set}{}\r\n\r\n", mounted.login)).await;
    let _sender = sending(context, &mounted, "/live", b"one;").await;
    assert!(read_to(&mut title, "</iceresponse>\n").await.contains("Metadata update successful"));
    eventually("it is in force", async || {
        let live = context.http.logs.all().into_iter().next()?;
        (live.with_log(|log| log.title())?.text() == "First").then_some(())
    })
    .await;
    cluster.shutdown().await;
}

/// Regression test: when a source uploaded a file at full speed, listeners only got its beginning and its end.
#[tokio::test(flavor = "multi_thread")]
async fn upload_faster_than_real_time_plays_without_gaps() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let mounted = create(context, "/live.mp3", MountSettings::default()).await;
    let mut sender = source_of_type(context, &mounted, "/live.mp3", "audio/mpeg", "").await;
    // Silent frames of 26 ms, each with its number.
    let frame = |number: u32| [&mp3("")[..413], &number.to_be_bytes()].concat();
    sender.write_all(&(0..10).flat_map(frame).collect::<Vec<_>>()).await.unwrap();
    let (mut stream, _) = listener(context, "/live.mp3", "").await;
    // Five minutes of audio.
    let file: Vec<_> = (10..11_500).flat_map(frame).collect();
    let sending = tokio::spawn(async move { sender.write_all(&file).await });
    let mut heard = vec![0; 417 * 300];
    timeout(TIMEOUT, stream.read_exact(&mut heard)).await.expect("it comes").expect("all of it");
    let numbers: Vec<_> = heard.chunks(417).map(|f| u32::from_be_bytes(f[413..].try_into().unwrap())).collect();
    assert!(numbers.windows(2).all(|pair| pair[1] == pair[0] + 1), "{numbers:?}");
    sending.abort();
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn drained_node_accepts_a_source_only_as_a_last_resort() {
    let cluster = Cluster::start_without_elections(2).await;
    let (here, other) = (cluster.context(0), cluster.context(1));
    let mounted = create(here, "/live", MountSettings::default()).await;
    let drain = async |node: &str| {
        let request = SetDrainedRequest { node: node.into(), drained: true };
        admin(here).await.set_drained(request).await.expect("drained");
        cluster.settle(Settled::All).await;
    };
    drain("n0").await;
    let put = format!("PUT /live HTTP/1.0\r\nAuthorization: {}\r\nContent-Type: audio/mpeg\r\n\r\n", mounted.login);
    let refused = round_trip(here, &put).await;
    assert!(refused.starts_with("HTTP/1.0 503 ") && refused.contains("this node is drained"), "{refused}");
    drop(source(other, &mounted, "/live", "").await);
    drain("n1").await;
    eventually("the claim is given back", async || here.raft.catalog().origins.is_empty().then_some(())).await;
    source(here, &mounted, "/live", "").await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recreated_mount_plays_on_every_node() {
    let cluster = Cluster::start(2).await;
    let (here, other) = (cluster.context(0), cluster.context(1));
    for round in ["first;", "second;"] {
        let (_, _sender) = start_live(here, round.as_bytes()).await;
        wait_for_claim(&cluster, "/live").await;
        let mut stream = hearing(other, "/live", round).await;
        admin(here).await.delete_mount(DeleteMountRequest { name: "/live".into() }).await.expect("deleted");
        assert_eq!(read_to(&mut stream, "never").await, "");
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recreating_a_mount_at_once_disconnects_its_old_clients() {
    let cluster = Cluster::start(2).await;
    let (here, other) = (cluster.context(0), cluster.context(1));
    let (_, mut sender) = start_live(here, b"one;").await;
    wait_for_claim(&cluster, "/live").await;
    let mut stream = hearing(other, "/live", "one;").await;
    // Delete and recreate almost at once, so that a node may never see the mount as missing.
    let name = MountName::parse("/live").unwrap();
    let value = here.raft.catalog().mounts[&name].to_json();
    let delete = Command::Delete(DeleteRequest { key: name.key(), ..DeleteRequest::default() });
    let again = Command::Put(PutRequest { key: name.key(), value, ..PutRequest::default() });
    let (deleted, made) = tokio::join!(here.raft.propose(delete), here.raft.propose(again.clone()));
    deleted.expect("deleted");
    made.expect("written");
    // Write again, in case the delete was applied last.
    here.raft.propose(again).await.expect("written");
    assert_eq!(read_to(&mut stream, "never").await, "", "the listener is let go");
    assert_eq!(read_to(&mut sender, "never").await, "", "the source is let go");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn half_closed_listener_stays_until_the_source_leaves() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    let settings = MountSettings { hold_ms: Some(0), ..MountSettings::default() };
    let (_, mut sender) = start_mount(context, "/live", settings, b"one;").await;
    let (mut stream, _) = listener(context, "/live", "").await;
    stream.shutdown().await.unwrap();
    assert_eq!(read_to(&mut stream, ";").await, "one;");
    let mut page = send(context, "GET /status.json HTTP/1.1\r\nHost: a\r\n\r\n").await;
    page.shutdown().await.unwrap();
    assert!(head_of(&mut page).await.starts_with("HTTP/1.1 200 "));
    tokio::time::sleep(std::time::Duration::from_millis(1_500)).await;
    sender.write_all(b"two;").await.unwrap();
    assert_eq!(read_to(&mut stream, ";").await, "two;");
    drop(sender);
    assert_eq!(read_to(&mut stream, "never").await, "", "let go with the source");
    cluster.shutdown().await;
}

/// A partition can begin between a rival's request for the end of the log and the report of its claim.
#[tokio::test(flavor = "multi_thread")]
async fn source_plays_again_after_a_fence_whose_claim_never_arrives() {
    let cluster = Cluster::start(1).await;
    let (context, name) = (cluster.context(0), MountName::parse("/a").unwrap());
    let mounted = create(context, "/a", MountSettings::default()).await;
    let stream = source_of_type(context, &mounted, "/a", "audio/mpeg", "").await;
    let sending = tokio::spawn(keep_sending(stream, mp3("").repeat(4), 104));
    let live = eventually("the mount has a log", async || context.http.logs.get(&name)).await;
    let fence = eventually("the source plays", async || live.newest()).await.epoch + 1;
    live.fence(fence);
    eventually("the source plays again", async || live.newest().filter(|newest| newest.epoch > fence)).await;
    sending.abort();
    cluster.shutdown().await;
}
