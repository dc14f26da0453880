//! Exactly one liquidsoap in the cluster transcodes a mount, whichever node dies.

use std::{
    fs,
    path::{Path, PathBuf},
    thread::sleep,
    time::{Duration, Instant},
};

use autoradio_system::{
    Cluster, Encoding, FfmpegLoop, Host, Recording, TIMEOUT, decoder_complaints, raise_priority, record_time,
    wait_until,
};

const KILLS: usize = 20;
/// The goal for the time from a node's death until another node's transcoder is on air.
const MOVE_GOAL: Duration = Duration::from_secs(5);
/// How long after each restart the test keeps checking that only one transcoder runs.
const COUNTED: Duration = Duration::from_secs(4);

/// The node of each running liquidsoap, identified by the process's working directory.
fn transcoders(cluster: &Cluster) -> Vec<usize> {
    let folders: Vec<PathBuf> = (1..=3).map(|n| cluster.data_dir(n).join("liquidsoap")).collect();
    let node_of = |process: &Path| {
        let folder = fs::read_link(process.join("cwd")).ok()?;
        let node = folders.iter().position(|own| folder.as_os_str() == own.as_os_str())? + 1;
        let line = fs::read(process.join("cmdline")).ok()?;
        line.split(|byte| *byte == 0).any(|word| word == b"--no-stdlib").then_some(node)
    };
    let processes = fs::read_dir("/proc").expect("proc(5)").flatten();
    processes.filter_map(|process| node_of(&process.path())).collect()
}

fn only_one(found: &[usize]) -> Option<usize> {
    assert!(found.len() <= 1, "liquidsoap runs for the same mount on {found:?}");
    found.first().copied()
}

#[test]
#[ignore = "needs root, network namespaces and liquidsoap"]
fn one_node_transcodes_and_another_after_its_death() {
    raise_priority();
    let mut cluster = Cluster::up_with(3, &["--icecast", "off", "--liquidsoap", "auto"]);
    let credentials = cluster.create_mount(1, "/live.ogg");
    let hosts = [Host::Node(1), Host::Node(2), Host::Node(3)];
    let _encoder = FfmpegLoop::start(&cluster.testbed, Encoding::Vorbis, &credentials, &hosts);
    wait_until("each node has found out what it can", TIMEOUT, || {
        let status = cluster.status(1);
        let nodes = status["nodes"].as_array()?;
        nodes.iter().all(|node| node["encodes"].as_array().is_some_and(|all| !all.is_empty())).then_some(())
    });
    let create = ["create-transcoding-mount", "/low.mp3", "--source", "/live.ogg", "--codec", "mp3", "--bitrate", "64"];
    assert!(cluster.radioctl_ok(2, &create).contains("/low.mp3 is ready"));
    wait_until("on air", TIMEOUT, || cluster.origin(1, "/low.mp3").filter(|node| !node.is_empty()));

    for kill in 1..=KILLS {
        let holder = only_one(&transcoders(&cluster)).expect("one runs");
        let witness = holder % 3 + 1;
        cluster.kill(holder);
        let killed = Instant::now();
        // The killed node's Liquidsoap may take a moment to end.
        let successor = || only_one(&transcoders(&cluster)).filter(|next| *next != holder);
        let (next, _) = wait_until("another node's", TIMEOUT, successor);
        let is_heard = || (cluster.origin(witness, "/low.mp3")? == format!("host{next}")).then_some(());
        wait_until("on air there", TIMEOUT, is_heard);
        record_time(&format!("kill {kill}: another transcoder is on air"), killed.elapsed(), MOVE_GOAL);
        cluster.restart(holder);
        let back = Instant::now();
        while back.elapsed() < COUNTED {
            assert_eq!(transcoders(&cluster), [next], "one at every moment");
            sleep(Duration::from_millis(20));
        }
    }

    let listener = Recording::start(&cluster.testbed, "low.mp3", Host::Node(1), "/low.mp3");
    listener.wait_more(60_000, TIMEOUT);
    assert_eq!(decoder_complaints(&listener.finish(Encoding::Mp3)), "");
    assert!(cluster.radioctl_ok(1, &["delete-mount", "--yes", "/low.mp3"]).contains("Deleted /low.mp3"));
    let ((), took) = wait_until("it ends with its mount", TIMEOUT, || transcoders(&cluster).is_empty().then_some(()));
    record_time("the transcoder of a deleted mount ends", took, MOVE_GOAL);
}
