//! The content of audio files is stored on disk, and is erased from the data folder after deletion.

use std::{
    fs,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    time::Duration,
};

use autoradio_machine::{
    Command, ContentId, DeleteRequest, FILE_CHUNK_BYTES, InitRequest, Level, Member, StoredFile, Value, put_file_chunk,
};
use autoradio_store::ConsensusError;

use crate::{Cluster, TIMEOUT, eventually};

/// The size of the test file. It is larger than both journal files together, and its last chunk is short.
const FILE_BYTES: usize = 18 * FILE_CHUNK_BYTES + 1_600;

fn marker(content: ContentId) -> String {
    format!("sound of file {content} ")
}

fn sound(content: ContentId) -> Vec<u8> {
    marker(content).repeat(FILE_BYTES / marker(content).len()).into_bytes()
}

/// Proposes a command and retries on timeouts. All commands in these tests are idempotent.
pub(crate) async fn propose(cluster: &Cluster, command: Command) {
    eventually("a proposal", || async {
        match cluster.node(cluster.leader().await).propose(&command, TIMEOUT).await {
            Err(ConsensusError::NotLeader { .. } | ConsensusError::NoQuorum | ConsensusError::Timeout(_)) => None,
            done => Some(done.unwrap()),
        }
    })
    .await;
}

async fn cluster(voters: u64, level: Level) -> Cluster {
    let mut cluster = Cluster::empty(5_000);
    cluster.adjust = |options| options.erase_after = Duration::from_millis(100);
    cluster.bootstrap(voters).await;
    init(&cluster, level).await;
    let has_level = |node| cluster.node(node).read(|machine| machine.level()) == level;
    eventually("the level on every node", || async { (1..=voters).all(has_level).then_some(()) }).await;
    cluster
}

pub(crate) async fn init(cluster: &Cluster, level: Level) {
    let member =
        Member { id: 1, name: "host1".into(), peer_urls: vec!["http://host1:2380".into()], ..Member::default() };
    propose(cluster, Command::Init(InitRequest { cluster_id: 7, members: vec![member] })).await;
    raise(cluster, level).await;
}

async fn raise(cluster: &Cluster, level: Level) {
    propose(cluster, Command::MemberLevel { id: 1, level }).await;
    propose(cluster, Command::Raise { to: level }).await;
}

async fn upload(cluster: &Cluster, content: ContentId) {
    for (number, piece) in sound(content).chunks(FILE_CHUNK_BYTES).enumerate() {
        propose(cluster, put_file_chunk(content, number * FILE_CHUNK_BYTES, piece.to_vec().into())).await;
    }
}

async fn delete(cluster: &Cluster, content: ContentId) {
    let [key, range_end] = ["/", "0"].map(|end| format!("autoradio-files/pieces/{content:016x}{end}").into());
    propose(cluster, Command::Delete(DeleteRequest { key, range_end, prev_kv: false })).await;
}

async fn pieces(cluster: &Cluster, node: u64, content: ContentId) -> Vec<Value> {
    let file = StoredFile { content, bytes: FILE_BYTES };
    eventually("the whole file", || async { cluster.node(node).read(|machine| machine.file_chunks(file)) }).await
}

async fn assert_on_disk(cluster: &Cluster, node: u64, content: ContentId) {
    let pieces = pieces(cluster, node, content).await;
    assert!(pieces.iter().all(|piece| matches!(piece, Value::Stored(_))), "node {node} holds content in memory");
    assert!(pieces.iter().map(|piece| piece.load().unwrap()).collect::<Vec<_>>().concat() == sound(content));
}

/// The files under `dir` that contain any part of `content`. Files may vanish while they are read.
fn files_containing(dir: &Path, content: ContentId) -> Vec<PathBuf> {
    let holds =
        |path: &Path| fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(&marker(content)));
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    paths
        .flat_map(|path| {
            if path.is_dir() { files_containing(&path, content) } else { Vec::from_iter(holds(&path).then_some(path)) }
        })
        .collect()
}

async fn wait_erased(cluster: &Cluster, node: u64, content: ContentId) {
    eventually("the content to leave the data folder", || async {
        tokio::time::sleep(Duration::from_millis(500)).await;
        files_containing(&cluster.folder(node), content).is_empty().then_some(())
    })
    .await;
}

async fn restart(cluster: &mut Cluster, node: u64) {
    cluster.stop(node).await;
    cluster.start(node).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn content_is_on_disk_after_upload_replay_and_snapshot() {
    let mut cluster = cluster(1, Level::SECOND).await;
    upload(&cluster, 1).await;
    assert_on_disk(&cluster, 1, 1).await;
    restart(&mut cluster, 1).await;
    assert_on_disk(&cluster, 1, 1).await;
    cluster.node(1).snapshot_now(TIMEOUT).await.unwrap();
    restart(&mut cluster, 1).await;
    assert_on_disk(&cluster, 1, 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleted_content_leaves_every_folder_also_that_of_a_node_that_was_down() {
    let mut cluster = cluster(3, Level::THIRD).await;
    upload(&cluster, 1).await;
    for node in 1..=3 {
        assert_on_disk(&cluster, node, 1).await;
        cluster.node(node).snapshot_now(TIMEOUT).await.unwrap();
        assert!(files_containing(&cluster.folder(node), 1).len() > 3);
    }
    cluster.stop(3).await;
    upload(&cluster, 2).await;
    delete(&cluster, 1).await;
    for node in [1, 2] {
        wait_erased(&cluster, node, 1).await;
    }
    // The other nodes have purged the entries that node 3 lacks, so it installs a snapshot.
    cluster.start(3).await.unwrap();
    for node in 1..=3 {
        assert_on_disk(&cluster, node, 2).await;
    }
    wait_erased(&cluster, 3, 1).await;
    restart(&mut cluster, 3).await;
    assert_on_disk(&cluster, 3, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn raising_the_level_erases_content_that_was_deleted_before() {
    let cluster = cluster(1, Level::SECOND).await;
    upload(&cluster, 1).await;
    delete(&cluster, 1).await;
    let folder = cluster.folder(1);
    assert!(
        files_containing(&folder.join("log/entries"), 1).is_empty(),
        "the previous release cannot open entry files"
    );
    assert!(files_containing(&folder, 1).contains(&folder.join("file-content")));
    raise(&cluster, Level::THIRD).await;
    // sled keeps the bytes of removed entries until it reuses their space.
    let is_sled = |path: &PathBuf| path.ends_with("log/db") || path.starts_with(folder.join("log/blobs"));
    eventually("the content to leave the data folder", || async {
        tokio::time::sleep(Duration::from_millis(500)).await;
        files_containing(&folder, 1).iter().all(is_sled).then_some(())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn erasure_that_a_restart_interrupts_is_finished() {
    for with_snapshot in [false, true] {
        let mut cluster = cluster(1, Level::THIRD).await;
        let quick = std::mem::replace(&mut cluster.adjust, |options| options.erase_after = Duration::from_secs(3_600));
        restart(&mut cluster, 1).await;
        upload(&cluster, 1).await;
        delete(&cluster, 1).await;
        if with_snapshot {
            cluster.node(1).snapshot_now(TIMEOUT).await.unwrap();
        }
        cluster.adjust = quick;
        restart(&mut cluster, 1).await;
        wait_erased(&cluster, 1, 1).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_content_file_stops_the_node_and_a_restart_repairs_it() {
    for read_by_command in [false, true] {
        let mut cluster = cluster(1, Level::THIRD).await;
        upload(&cluster, 1).await;
        let file = fs::File::options().write(true).open(cluster.folder(1).join("file-content")).unwrap();
        file.write_all_at(b"?", 100).unwrap();
        if read_by_command {
            let Command::Put(put) = put_file_chunk(1, 0, "".into()) else { panic!("expected a put command") };
            let rewrite = Command::Put(autoradio_machine::PutRequest { ignore_value: true, ..put });
            let failed = cluster.node(1).propose(&rewrite, TIMEOUT).await.unwrap_err();
            assert!(!matches!(failed, ConsensusError::Refused(_)), "other nodes would apply it: {failed}");
        } else {
            assert!(pieces(&cluster, 1, 1).await[0].load().is_err());
        }
        let fatal = eventually("the node to stop", || async { cluster.node(1).status().fatal }).await;
        assert!(fatal.contains("a restart rebuilds it"), "{fatal}");
        cluster.abandon(1).await;
        cluster.start(1).await.unwrap();
        assert_on_disk(&cluster, 1, 1).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damaged_or_missing_entry_file_is_noticed_at_the_start() {
    let damages: [fn(&Path); 2] = [|path| fs::write(path, [2; 100]).unwrap(), |path| fs::remove_file(path).unwrap()];
    for damage in damages {
        let mut cluster = cluster(1, Level::THIRD).await;
        upload(&cluster, 1).await;
        cluster.stop(1).await;
        damage(files_containing(&cluster.folder(1).join("log/entries"), 1).iter().min().unwrap());
        let error = cluster.start(1).await.unwrap_err();
        assert!(matches!(error, autoradio_store::StoreError::MovedAside { .. }), "{error}");
    }
}
