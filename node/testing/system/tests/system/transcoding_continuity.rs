//! A transcoder keeps running when another mount changes, needs no majority, and continues where a dead one stopped.

use std::fs;

use autoradio_system::{
    Cluster, Encoding, FfmpegLoop, Host, Recording, TIMEOUT, decoder_complaints, detect_tones, wait_until,
};

use crate::playlists::{add_music, make_track};

/// The size of two seconds of a transcoded stream.
const BYTES: u64 = 16_000;

/// The process ids of a node's liquidsoaps, which run in a folder of that node.
fn liquidsoaps(cluster: &Cluster, n: usize) -> Vec<String> {
    let folder = cluster.data_dir(n).join("liquidsoap");
    let processes = fs::read_dir("/proc").expect("proc(5)").flatten();
    let own = processes.filter(|process| fs::read_link(process.path().join("cwd")).is_ok_and(|cwd| cwd == folder));
    own.map(|process| process.file_name().to_string_lossy().into_owned()).collect()
}

/// A cluster with `/live.mp3` and these outputs, and an encoder that connects after they were all created.
fn station(nodes: usize, outputs: &[&str]) -> (Cluster, FfmpegLoop) {
    let cluster = Cluster::up_with(nodes, &["--icecast", "off", "--liquidsoap", "auto"]);
    wait_until("each node has probed liquidsoap", TIMEOUT, || {
        let status = cluster.status(1);
        let encodes = |node: &serde_json::Value| node["encodes"].as_array().is_some_and(|all| !all.is_empty());
        status["nodes"].as_array()?.iter().all(encodes).then_some(())
    });
    let login = cluster.create_mount(1, "/live.mp3");
    outputs.iter().for_each(|mount| create_output(&cluster, mount));
    let hosts: Vec<_> = (1..=nodes).map(Host::Node).collect();
    let encoder = FfmpegLoop::start(&cluster.testbed, Encoding::Mp3, &login, &hosts);
    outputs.iter().for_each(|mount| wait_on_air(&cluster, 1, mount));
    (cluster, encoder)
}

fn create_output(cluster: &Cluster, mount: &str) {
    let create = ["create-transcoding-mount", mount, "--source", "/live.mp3", "--codec", "mp3", "--bitrate", "64"];
    let _output = cluster.radioctl_ok(1, &create);
}

fn wait_on_air(cluster: &Cluster, n: usize, mount: &str) {
    let url = format!("http://127.0.0.1{mount}");
    let is_on_air = || cluster.exec(n, &["curl", "--silent", "--fail", "--head", "--max-time", "2", &url]).0 == 0;
    wait_until(&format!("{mount} on node {n}"), TIMEOUT, || is_on_air().then_some(()));
}

#[test]
#[ignore = "needs root, network namespaces and liquidsoap"]
fn creating_editing_and_deleting_an_output_does_not_interrupt_its_sibling() {
    let (cluster, _encoder) = station(1, &["/kept.mp3", "/edited", "/deleted.mp3"]);
    let shared = liquidsoaps(&cluster, 1);
    assert_eq!(shared.len(), 1, "outputs that start together share a process");
    create_output(&cluster, "/new.mp3");
    wait_on_air(&cluster, 1, "/new.mp3");

    let mut listener = Recording::start(&cluster.testbed, "kept.mp3", Host::Node(1), "/kept.mp3");
    let _output = cluster.radioctl_ok(1, &["delete-mount", "--yes", "/deleted.mp3"]);
    let _output =
        cluster.radioctl_ok(1, &["edit-transcoding-mount", "/edited", "--source", "/live.mp3", "--codec", "aac"]);
    wait_until("the edited output in its new codec", TIMEOUT, || {
        cluster
            .exec(1, &["curl", "--silent", "--head", "http://127.0.0.1/edited"])
            .1
            .contains("audio/aac")
            .then_some(())
    });
    // Listen for longer than liquidsoap's reconnect delay, so that it retries the two retired outputs during the test.
    listener.wait_more(2 * BYTES, TIMEOUT);
    assert!(listener.connected() && liquidsoaps(&cluster, 1).contains(&shared[0]));
    assert!(!cluster.log(1).contains("source refused"));
    assert_eq!(decoder_complaints(&listener.finish(Encoding::Mp3)), "");

    let _output = cluster.radioctl_ok(1, &["delete-mount", "--yes", "/kept.mp3"]);
    wait_until("the process ends with its last output", TIMEOUT, || {
        (!liquidsoaps(&cluster, 1).contains(&shared[0])).then_some(())
    });
}

#[test]
#[ignore = "needs root, network namespaces and liquidsoap"]
fn node_that_reboots_alone_transcodes_and_keeps_its_process_when_the_majority_is_back() {
    let (mut cluster, _encoder) = station(2, &["/low.mp3"]);
    let survivor = if liquidsoaps(&cluster, 1).is_empty() { 1 } else { 2 };
    cluster.kill_all();
    cluster.restart(survivor);
    wait_on_air(&cluster, survivor, "/low.mp3");
    let mut listener = Recording::start(&cluster.testbed, "low.mp3", Host::Node(survivor), "/low.mp3");
    listener.wait_more(BYTES, TIMEOUT);
    let process = liquidsoaps(&cluster, survivor);
    assert_eq!(process.len(), 1);

    cluster.restart(3 - survivor);
    cluster.wait_log(survivor, "provisional transcoding leases were stored");
    listener.wait_more(BYTES, TIMEOUT);
    assert!(listener.connected());
    assert_eq!((liquidsoaps(&cluster, survivor), liquidsoaps(&cluster, 3 - survivor)), (process, Vec::new()));
}

/// The transcoding node of two stops responding, while the source plays a tone that rises by 100 Hz every two seconds.
fn copy_continues_on_the_other_node(options: &[&str], codec: &str, encoding: Encoding) {
    let cluster = Cluster::up_with(2, &[&["--icecast", "off"], options].concat());
    let folder = cluster.testbed.folder("music");
    make_track(&folder, "steps.flac", "aevalsrc=0.3*sin(2*PI*(300+100*floor(t/2))*t):s=8000:d=60");
    add_music(&cluster, &folder, &["steps", "--crossfade", "off"]);
    let _output = cluster.radioctl_ok(1, &["create-mount", "/live.mp3", "--playlist", "steps"]);
    let create = ["create-transcoding-mount", "/copy", "--source", "/live.mp3", "--codec", codec, "--bitrate", "64"];
    let _output = cluster.radioctl_ok(1, &create);
    wait_on_air(&cluster, 1, "/copy");
    wait_until("both nodes can take over", TIMEOUT, || {
        let status = cluster.status(1);
        let encodes = |node: &serde_json::Value| node["encodes"].as_array().is_some_and(|all| !all.is_empty());
        status["nodes"].as_array()?.iter().all(encodes).then_some(())
    });
    let holder = if cluster.origin(1, "/copy").as_deref() == Some("host1") { 1 } else { 2 };
    let mut listener = Recording::start(&cluster.testbed, "copy", Host::Node(3 - holder), "/copy");
    listener.wait_more(8 * BYTES, TIMEOUT);

    cluster.pause(holder);
    cluster.wait_log(3 - holder, "transcoding source=/live.mp3");
    listener.wait_more(6 * BYTES, TIMEOUT);
    assert!(listener.connected());
    let mut heard = detect_tones(&listener.finish(encoding));
    cluster.resume(holder);
    // The joint may be silent for a frame.
    heard.retain(|(hz, time)| *hz > 0 || time.as_millis() > 100);
    let mut steps: Vec<(u32, u128)> = Vec::new();
    for (hz, time) in heard {
        match steps.last_mut() {
            Some((last, ms)) if *last == hz => *ms += time.as_millis(),
            _ => steps.push((hz, time.as_millis())),
        }
    }
    println!("{steps:?}");
    assert!(
        steps.windows(2).all(|two| two[1].0 == two[0].0 + 100 || (two[0].0, two[1].0) == (3_200, 300)),
        "{steps:?}"
    );
    assert!(steps[1..steps.len() - 1].iter().all(|(_, ms)| (1_500..=2_500).contains(ms)), "{steps:?}");
}

#[test]
#[ignore = "needs root, network namespaces and liquidsoap"]
fn liquidsoap_continues_where_the_dead_node_stopped() {
    copy_continues_on_the_other_node(&["--liquidsoap", "auto"], "mp3", Encoding::Mp3);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn ffmpeg_continues_where_the_dead_node_stopped() {
    copy_continues_on_the_other_node(&["--transcoder", "ffmpeg"], "opus", Encoding::Opus);
}
