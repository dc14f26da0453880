//! The listener history on several nodes: copies, incomplete results, damage, a failed disk and a backup.

use std::{fs, os::unix::fs::FileExt, path::Path};

use autoradio_events::history::Play;
use autoradio_history_db::{Connection, Detail, Reader, Record, Selection, Store};
use autoradio_machine::MountName;
use autoradio_node::context::Context;
use autoradio_placement::reports::history::HistoryRole;
use autoradio_proto::admin::{HistoryCoverage, StatsReply, StatsRequest};
use futures_util::TryStreamExt;
use jiff::Timestamp;

use crate::support::{Cluster, eventually, put};

const HOUR_MS: i64 = 3_600_000;

/// Creates a database in which a former node recorded `count` sessions of one hour, two hours ago.
fn write_database(file: &Path, writer: u64, count: u64) {
    let start_ms = Timestamp::now().as_millisecond() - 2 * HOUR_MS;
    let session = |id| Record {
        id,
        mount: "/live.mp3".into(),
        start_ms,
        end_ms: Some(start_ms + HOUR_MS),
        detail: Detail::Connection(Connection { listener: (writer << 32) + id, ..Connection::default() }),
    };
    fs::create_dir_all(file.parent().expect("the file is in a folder")).expect("the folder is created");
    let mut store = Store::open(file, "former", writer).expect("the database is created");
    store.write(&(0..count).map(session).collect::<Vec<_>>(), start_ms + HOUR_MS).expect("the sessions are stored");
}

/// The listener hours and the coverage that a node reports for the last day, without its last `omitted_ms`.
async fn hours(context: &Context, omitted_ms: u64) -> (u64, HistoryCoverage) {
    let now_ms = context.history.calendar().now_ms;
    let request = StatsRequest { from_ms: now_ms - 86_400_000, until_ms: now_ms - omitted_ms, ..Default::default() };
    let replies = context.history.stats(request).await.expect("a node can run the query");
    let replies: Vec<StatsReply> = replies.try_collect().await.expect("the query succeeds");
    let total = replies.last().and_then(|reply| reply.total.as_ref()).expect("the last message has the total");
    (total.listened_ms / 3_600_000, replies[0].coverage.clone().expect("the first message has the coverage"))
}

/// Waits until a node reports a complete result. Returns its hours, and the node whose copy was read.
async fn complete_hours(context: &Context) -> (u64, String) {
    eventually("the result is complete", async || {
        let (hours, coverage) = hours(context, 0).await;
        coverage.warnings.is_empty().then_some((hours, coverage.node))
    })
    .await
}

async fn wait_for_warning(context: &Context, parts: [&str; 2]) {
    let matches = |warning: &String| parts.iter().all(|part| warning.contains(part));
    eventually(parts[1], async || hours(context, 0).await.1.warnings.iter().any(matches).then_some(())).await;
}

fn has_problem(context: &Context, text: &str) -> bool {
    context.problems.all().iter().any(|problem| problem.contains(text))
}

async fn wait_for_role(context: &Context, role: HistoryRole) {
    eventually(&format!("the role {role:?}"), async || (context.history.load().role == role).then_some(())).await;
}

/// Waits until the load reports that `context` has received show a complete copy on `other`.
async fn wait_for_reported_copy(context: &Context, other: &Context) {
    eventually("the complete copy is reported", async || {
        let history = context.view.now().loads.get(&other.raft.node_id())?.load.history?;
        (history.role == HistoryRole::Complete).then_some(())
    })
    .await;
}

/// Overwrites the first tables of a stopped node's database.
async fn damage(file: &Path) {
    // A stopping node waits only briefly for its database. Pages that remain in the log would hide the damage.
    eventually("the write-ahead log is moved into the file", async || {
        drop(Store::open(file, "former", 0).expect("the database opens"));
        (!file.with_extension("db-wal").exists()).then_some(())
    })
    .await;
    let file = fs::OpenOptions::new().write(true).open(file).expect("the file opens");
    file.write_all_at(&vec![0xa5; 200_000], 8_192).expect("the file is overwritten");
}

#[tokio::test(flavor = "multi_thread")]
async fn records_outlive_their_node_and_refill_a_damaged_database() {
    // The sessions need more than one batch.
    let seed = |index, config: &mut autoradio_node::config::Config| {
        if index == 2 {
            write_database(&config.data_dir.join("history/history.db"), 1, 6_000);
        }
    };
    // Each of three nodes is always a replica. With a fourth, the damaged node might have resigned in its favour.
    let mut cluster = Cluster::start_with(3, seed).await;
    let folders: Vec<_> = cluster.configs.iter().map(|config| config.data_dir.join("history")).collect();
    for (index, folder) in folders.iter().enumerate() {
        eventually("the copy is marked as complete", async || folder.join("complete-copy").exists().then_some(()))
            .await;
        assert_eq!(complete_hours(cluster.context(index)).await.0, 6_000, "on n{index}");
    }

    let replica = 0;
    cluster.stop(2).await;
    cluster.stop(replica).await;
    let file = folders[replica].join("history.db");
    damage(&file).await;
    cluster.restart(replica).await;
    let context = cluster.context(replica);
    // The first query waits for the load reports, and then finds another copy.
    let (found, coverage) = hours(context, 0).await;
    assert_eq!(found, 6_000, "{coverage:?}");
    eventually("the damage is reported", async || {
        hours(context, 0).await;
        has_problem(context, "was damaged").then_some(())
    })
    .await;
    wait_for_role(context, HistoryRole::Complete).await;
    eventually("the refill is reported", async || has_problem(context, "it was refilled").then_some(())).await;
    let (found, coverage) = hours(context, 0).await;
    assert_eq!((found, coverage.node), (6_000, format!("n{replica}")));
    let names = fs::read_dir(file.parent().unwrap()).unwrap().map(|entry| entry.unwrap().file_name());
    assert!(names.into_iter().any(|name| name.to_string_lossy().starts_with("history.db.damaged-")));

    wait_for_warning(context, ["the records of n2 since", "the server is unreachable"]).await;
    eventually("an earlier range is complete", async || {
        let (found, coverage) = hours(context, 600_000).await;
        (found == 6_000 && coverage.warnings.is_empty()).then_some(())
    })
    .await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn records_wait_for_a_failed_disk_and_a_backup_is_merged() {
    let block_folder = |index, config: &mut autoradio_node::config::Config| {
        if index == 1 {
            fs::create_dir_all(&config.data_dir).unwrap();
            fs::write(config.data_dir.join("history"), "not a folder").unwrap();
        }
    };
    let cluster = Cluster::start_with(2, block_folder).await;
    let (healthy, failing) = (cluster.context(0), cluster.context(1));
    let [healthy_folder, failing_folder] = [0, 1].map(|index| cluster.configs[index].data_dir.join("history"));
    wait_for_role(failing, HistoryRole::Failed).await;
    wait_for_reported_copy(failing, healthy).await;
    let (observer, mount) = (&failing.http.reporter.history, MountName::parse("/live.mp3").unwrap());
    drop(observer.play(&mount, observer.now_ms() - 1_000, Play { text: "Queued".into(), ..Play::default() }));
    wait_for_warning(failing, ["the records of n1", "the server cannot store them"]).await;
    assert!(has_problem(failing, "cannot store the listener history"));

    let backup = healthy_folder.with_file_name("backup.db");
    write_database(&backup, 2, 7);
    fs::rename(backup, healthy_folder.join("restore.db")).unwrap();
    fs::remove_file(failing_folder).unwrap();
    // No query runs meanwhile, so the record arrives by the regular copy.
    let copy = Reader::open(healthy_folder.join("history.db")).unwrap();
    eventually("the other node has the queued record", async || {
        let (mut texts, until_ms) = (Vec::new(), Timestamp::now().as_millisecond());
        let visit = |play: autoradio_history_db::PlayRow| {
            texts.push(play.track.text);
            Ok(())
        };
        copy.plays(&Selection { mount: None, from_ms: until_ms - HOUR_MS, until_ms }, visit).unwrap();
        (texts == ["Queued"]).then_some(())
    })
    .await;
    eventually("the backup is restored", async || healthy_folder.join("restored.db").exists().then_some(())).await;
    wait_for_role(failing, HistoryRole::Complete).await;
    assert_eq!(complete_hours(healthy).await, (7, "n0".into()));
    assert_eq!(complete_hours(failing).await, (7, "n1".into()));
    assert!(!has_problem(failing, "history"));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn mistyped_mount_is_not_found() {
    let cluster = Cluster::start(1).await;
    complete_hours(cluster.context(0)).await;
    let request = StatsRequest { mount: "/lvie.mp3".into(), from_ms: 1, until_ms: 2, ..Default::default() };
    let status = cluster.context(0).history.stats(request).await.err().expect("the query fails");
    assert_eq!(status.code(), tonic::Code::NotFound, "{status}");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn period_without_recording_stays_reported() {
    let cluster = Cluster::start(1).await;
    let context = cluster.context(0);
    complete_hours(context).await;
    put(context, "autoradio/cluster/history", "false").await;
    wait_for_warning(context, ["listener statistics", "are switched off"]).await;
    // Each query makes the writer read the setting. A period needs two readings at different times.
    hours(context, 0).await;
    let first_ms = context.history.calendar().now_ms;
    eventually("the clock advances", async || (context.history.calendar().now_ms > first_ms + 1).then_some(())).await;
    hours(context, 0).await;
    put(context, "autoradio/cluster/history", "true").await;
    wait_for_warning(context, ["listener statistics", "were switched off between"]).await;
    let is_complete = async || hours(context, 600_000).await.1.warnings.is_empty().then_some(());
    eventually("an earlier range is complete", is_complete).await;
    cluster.shutdown().await;
}
