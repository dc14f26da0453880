//! Sends through `radioctl send` while origins die. Listeners on other nodes and HLS listeners get every packet exactly
//! once.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use autoradio_media::{Detection, Detector, FrameKind, LogLimits, MountLog, Splicer};
use autoradio_system::{
    Cluster, Encoding, HlsListener, Host, Job, Link, Recording, packets, program, record_time, wait_until,
};
use serde_json::Value;

/// The timeout of each test step. It is generous enough for a busy machine.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(40);
/// The bytes that a listener must receive to show progress. This is more than one second of any stream, because a node
/// writes to listeners once per second.
pub(super) const PROGRESS_BYTES: u64 = 17_000;
/// The data rate of the MP3 stream.
const BYTES_PER_S: usize = 16_000;
/// Generates noise, so that every packet is unique.
pub(super) const NOISE: &str = "ffmpeg -v error -nostdin -f lavfi -i anoisesrc=c=pink:r=48000:a=0.3";
pub(super) const LOG: &str = "send.log";

/// Runs the shell command `line` on the client host, with `SEND` replaced by a `radioctl send` that only knows host 1.
pub(super) fn send(cluster: &Cluster, mount: &str, log: &str, line: &str) -> Job {
    let secret = cluster.testbed.folder("studio").join(format!("{log}.password"));
    let password = cluster.create_mount(2, mount).password;
    std::fs::write(&secret, &password).expect("a file is written");
    let (radioctl, secret) = (program("radioctl"), secret.display());
    let send = format!("{} -o json send {mount} --to host1 --password-file {secret}", radioctl.display());
    let line = line.replace("SEND", &send).replace("PASSWORD", &password);
    cluster.testbed.spawn(Host::Client, log, &["bash", "-c", &line])
}

/// Sends noise in MP3 to `/live` in real time. Returns the sender, and the file that gets a copy of the encoder's output.
pub(super) fn send_noise(cluster: &Cluster) -> (Job, PathBuf) {
    let made = cluster.testbed.folder("studio").join("made.mp3");
    let encoder = format!("{} -ac 2 {}", NOISE.replace("-f lavfi", "-re -f lavfi"), Encoding::Mp3.ffmpeg().join(" "));
    (send(cluster, "/live", LOG, &format!("{encoder} -flush_packets 1 - | tee {} | SEND", made.display())), made)
}

pub(super) fn hashes(path: &Path) -> Vec<String> {
    packets(path).into_iter().map(|packet| packet.hash).collect()
}

/// The sender's last status line.
fn sender_status(cluster: &Cluster, log: &str) -> Value {
    let log = cluster.testbed.log(log);
    log.lines().rev().find_map(|line| serde_json::from_str(line).ok()).unwrap_or_default()
}

/// Waits until the sender is on air, and returns its node.
pub(super) fn origin(cluster: &Cluster, log: &str) -> usize {
    let at = || {
        let said =
            Some(sender_status(cluster, log)).filter(|said| said["state"] == "on_air" && said["problem"] == "")?;
        said["node"].as_str()?.strip_prefix("host")?.parse().ok()
    };
    wait_until("the sender is on air", STEP_TIMEOUT, at).0
}

pub(super) fn listen(cluster: &Cluster, name: &str, n: usize, mount: &str) -> Recording {
    let starts = || {
        let mut recording = Recording::start(&cluster.testbed, name, Host::Node(n), mount);
        wait_until("an answer", STEP_TIMEOUT, || (!recording.is_empty() || !recording.connected()).then_some(()));
        recording.connected().then_some(recording)
    };
    wait_until("the node serves listeners", STEP_TIMEOUT, starts).0
}

/// Compares the recordings with the encoder's output. Returns the numbers of received, lost and duplicated packets.
pub(super) fn count(made: &Path, recordings: &[Vec<String>]) -> (usize, usize, usize) {
    let made = packets(made);
    let index: BTreeMap<&str, usize> = made.iter().enumerate().map(|(i, p)| (p.hash.as_str(), i)).collect();
    assert_eq!(index.len(), made.len(), "every packet differs from every other");
    let (mut all, mut lost, mut doubled) = (0, 0, 0);
    for (listener, recording) in recordings.iter().enumerate() {
        let name = |hash: &str| *index.get(hash).expect("a packet that was made, whole");
        let heard: Vec<_> = recording.iter().map(|hash| name(hash)).collect();
        assert!(!heard.is_empty(), "listener {listener}");
        all += heard.len();
        for step in heard.windows(2).filter(|step| step[1] != step[0] + 1) {
            println!("listener {listener}: {} after {}", step[1], step[0]);
            lost += step[1].saturating_sub(step[0] + 1);
            doubled += (step[0] + 1).saturating_sub(step[1]);
        }
    }
    (all, lost, doubled)
}

/// `AUTORADIO_DEATHS` sets the number of failures. They rotate between `kill -9`, a power cut that sends no reset, and
/// a partition in which the sender still reaches the node.
#[test]
#[ignore = "needs root and network namespaces"]
fn no_frame_is_lost_or_doubled_when_origins_die() {
    let deaths = std::env::var("AUTORADIO_DEATHS").map_or(3, |n| n.parse().expect("AUTORADIO_DEATHS is a number"));
    let (mut cluster, encoding) = (Cluster::up(3), Encoding::Mp3);
    let (_sender, made) = send_noise(&cluster);
    origin(&cluster, LOG);
    let mut listeners: BTreeMap<_, _> =
        (1..=3).map(|n| (n, listen(&cluster, &format!("0at{n}.mp3"), n, "/live"))).collect();
    let by_hls = HlsListener::start(&cluster.testbed, "/live");
    wait_until("HLS is heard", STEP_TIMEOUT, || by_hls.received().pop());
    let (mut recordings, mut took, mut oldest_s) = (Vec::new(), BTreeMap::<_, Vec<_>>::new(), 0);
    for death in 1..=deaths {
        let (dead, fault) = (origin(&cluster, LOG), ["cut", "kill", "unplug"][death % 3]);
        let logs = [1, 2, 3].map(|n| cluster.log(n).matches("the stream goes on").count());
        let leads = cluster.member(dead, &format!("host{dead}"))["role"] == "leader";
        let suspension = by_hls.suspend();
        match fault {
            "kill" => cluster.kill(dead),
            silent => drop(cluster.testbed.script(&[silent, &dead.to_string()])),
        }
        // A node that is cut off still accepts requests, and may hold them until it is killed.
        let suspension = (fault == "cut").then_some(suspension);
        let goes_on = |n: &usize| cluster.log(*n).matches("the stream goes on").count() > logs[n - 1];
        let (_, after) = wait_until("another origin", STEP_TIMEOUT, || (1..=3).filter(|n| *n != dead).find(goes_on));
        took.entry((fault, if leads { "the leader" } else { "a follower" })).or_default().push(after.as_millis());
        if cluster.is_running(dead) {
            cluster.kill(dead);
        }
        drop(suspension);
        recordings.extend(listeners.remove(&dead).map(|listener| listener.finish(encoding)));
        let lengths: Vec<_> = listeners.values().map(|listener| listener.len() + PROGRESS_BYTES).collect();
        cluster.testbed.script(&["heal", &dead.to_string()]);
        if death % 3 == 0 {
            // Slow the link, so that the restarted node needs seconds to fetch the mount log, as on a busy machine.
            cluster.testbed.script(&["slow", &dead.to_string(), "1"]);
        }
        oldest_s = oldest_s.max(restart_and_measure_lag(&mut cluster, dead, &made));
        cluster.testbed.script(&["heal", &dead.to_string()]);
        let have_more = || listeners.values().zip(&lengths).all(|(listener, length)| listener.len() >= *length);
        wait_until("the others' listeners hear it", STEP_TIMEOUT, || have_more().then_some(()));
        assert!(listeners.values_mut().all(Recording::connected), "they stay connected");
        listeners.insert(dead, listen(&cluster, &format!("{death}at{dead}.mp3"), dead, "/live"));
        cluster.wait_healthy(dead);
    }
    recordings.extend(listeners.into_values().map(|listener| listener.finish(encoding)));
    for ((how, whose), mut took) in took {
        took.sort_unstable();
        println!("{how} of {whose}: on air at another node after {took:?} ms");
    }
    // The last packet may be incomplete.
    by_hls.wait_for(hashes(&made).iter().nth_back(1).expect("it was made"), STEP_TIMEOUT);
    let recordings: Vec<_> = recordings.iter().map(|path| hashes(path)).chain([by_hls.received()]).collect();
    let (all, lost, doubled) = count(&made, &recordings);
    println!("{deaths} deaths, {all} frames at {} listeners: {lost} lost, {doubled} doubled", recordings.len());
    assert_eq!((lost, doubled), (0, 0));
    // A burst is five seconds long, while the other nodes' logs hold more than twelve seconds.
    let (behind, goal) = (Duration::from_secs(oldest_s as u64), Duration::from_secs(11));
    record_time("the first listener of a restarted node starts behind the source", behind, goal);
}

/// The studio's network link stalls first, and the sender must stay at its node during the stall. The mount has no
/// fallback, so a slow machine can delay frames but not drop them.
#[test]
#[ignore = "needs root and network namespaces"]
fn distant_origin_loses_power_and_no_frame_is_lost_or_repeated() {
    let (cluster, encoding) = (Cluster::up(3), Encoding::Mp3);
    for host in [Host::Node(1), Host::Node(2), Host::Node(3), Host::Client] {
        cluster.testbed.delay(host, Link { rtt_ms: 150, jitter_ms: 15, loss_percent: 1.0 });
    }
    let (_sender, made) = send_noise(&cluster);
    origin(&cluster, LOG);
    let mut listeners: BTreeMap<_, _> =
        (1..=3).map(|n| (n, listen(&cluster, &format!("at{n}.mp3"), n, "/live"))).collect();
    let encode_for = |seconds: usize| {
        let bytes = || std::fs::read(&made).expect("it is made").len();
        let target = bytes() + seconds * BYTES_PER_S;
        wait_until("the encoder has made more", STEP_TIMEOUT, || (bytes() >= target).then_some(()));
    };

    let dead = origin(&cluster, LOG);
    cluster.testbed.stall(Host::Client, Duration::from_secs(1));
    encode_for(4);
    assert_eq!(origin(&cluster, LOG), dead, "the sender stays at its node");

    cluster.testbed.script(&["unplug", &dead.to_string()]);
    listeners.remove(&dead);
    let (_, took) = wait_until("another origin", STEP_TIMEOUT, || Some(origin(&cluster, LOG)).filter(|n| *n != dead));
    println!("on air at another node after {took:?}");
    encode_for(4);
    let last = std::fs::read(&made).expect("it is made");
    let last = &last[last.len() - 1_000..];
    for n in listeners.keys() {
        let path = cluster.testbed.folder("recordings").join(format!("at{n}.mp3"));
        let is_heard = || std::fs::read(&path).ok()?.windows(last.len()).rposition(|part| part == last);
        wait_until("the new origin is heard", STEP_TIMEOUT, is_heard);
    }
    assert!(listeners.values_mut().all(Recording::connected), "the listeners stay connected");
    let recordings: Vec<_> = listeners.into_values().map(|listener| hashes(&listener.finish(encoding))).collect();
    let (all, lost, repeated) = count(&made, &recordings);
    assert_eq!((lost, repeated), (0, 0), "of {all} frames");
}

/// Restarts a node, and returns how many seconds behind the source its first listener starts.
fn restart_and_measure_lag(cluster: &mut Cluster, n: usize, made: &Path) -> usize {
    const BYTES: usize = 2_000;
    let first = made.with_file_name("first");
    let line = format!(
        "until curl -sf http://host{n}/live | head -c {BYTES} >{0}.new && [ -s {0}.new ]; do sleep 0.01; done; mv {0}.new {0}",
        first.display()
    );
    let _asks = cluster.testbed.spawn(Host::Client, "first.log", &["sh", "-c", &line]);
    std::thread::scope(|scope| {
        scope.spawn(|| cluster.restart(n));
        let (heard, _) = wait_until("the first listener", STEP_TIMEOUT, || std::fs::read(&first).ok());
        let made = std::fs::read(made).expect("it is made");
        std::fs::remove_file(&first).expect("it was read");
        made.windows(heard.len()).rev().position(|part| part == heard).expect("it was made so") / BYTES_PER_S
    })
}

/// The ffmpeg options and the file extension of each format.
pub(super) fn formats() -> Vec<(String, &'static str)> {
    let flac = [("-c:a flac -f flac".into(), "flac"), ("-c:a flac -page_duration 100000 -f ogg".into(), "oga")];
    Encoding::ALL.iter().map(|it| (it.ffmpeg().join(" "), it.ending())).chain(flac).collect()
}

/// Creates `made.ENDING` for every format before any is sent, because encoding times vary widely on a busy machine.
fn make_each_format(studio: &Path, seconds: u32) {
    let outputs = formats().into_iter().map(|(encoding, ending)| format!("{encoding} pipe:1 >made.{ending}"));
    let encode = outputs.map(|output| format!("{NOISE} -t {seconds} -ac 2 {output} & ")).collect::<String>() + "wait";
    assert!(Command::new("bash").args(["-c", &encode]).current_dir(studio).status().is_ok_and(|it| it.success()));
}

/// The headers and the audio that a node without failures would produce from a file.
fn undisturbed(made: &Path) -> (Vec<u8>, Vec<u8>) {
    let bytes = std::fs::read(made).expect("it was made").into();
    let Detection { content_type, mut parser, cuts } = Detector::new("").push(&bytes).expect("it is sound");
    let mut splicer = Splicer::new(1, &content_type, &MountLog::new(LogLimits::default()));
    let frames = cuts.into_iter().chain(parser.finish()).flat_map(|cut| splicer.push(cut));
    let (headers, sound): (Vec<_>, Vec<_>) = frames.partition(|frame| frame.kind == FrameKind::Header);
    [headers, sound].map(|frames| frames.into_iter().flat_map(|frame| frame.data).collect()).into()
}

/// Each stream reaches `radioctl send` through its Icecast-compatible port. The first part arrives slowly, and the rest
/// arrives while the studio is cut off from the cluster.
#[test]
#[ignore = "needs root and network namespaces"]
fn every_format_is_lossless_after_a_studio_outage_and_origin_death() {
    let mut cluster = Cluster::up(3);
    let studio = cluster.testbed.folder("studio");
    make_each_format(&studio, 11);
    let mut streams = Vec::new();
    for (port, (_, ending)) in (8001..).zip(formats()) {
        let (mount, log) = (format!("/{ending}"), format!("{ending}.log"));
        let line = format!(
            "SEND --listen 127.0.0.1:{port} & cd {}; split -n 64 made.{ending} {ending}-; \
             for part in {ending}-*; do cat $part; [ -e away ] || sleep 0.5; done | \
             curl -sS --retry 9 --retry-connrefused -u source:PASSWORD -T - http://127.0.0.1:{port}{mount}; wait",
            studio.display()
        );
        streams.push((send(&cluster, &mount, &log, &line), ending, mount, log));
    }
    let mut listeners = Vec::new();
    for (_, ending, mount, log) in &streams {
        origin(&cluster, log);
        listeners.push(Recording::start(&cluster.testbed, &format!("heard.{ending}"), Host::Node(3), mount));
    }
    wait_until("all listen", STEP_TIMEOUT, || listeners.iter().all(|listener| !listener.is_empty()).then_some(()));
    cluster.testbed.script(&["unplug", "client"]);
    std::fs::write(studio.join("away"), "").expect("a file is written");
    let is_behind = |log| sender_status(&cluster, log)["problem"].as_str().is_some_and(|problem| !problem.is_empty());
    wait_until("the senders notice", STEP_TIMEOUT, || streams.iter().all(|(.., log)| is_behind(log)).then_some(()));
    cluster.kill(1);
    cluster.testbed.script(&["heal", "client"]);
    for (_, ending, _, log) in &streams {
        let is_sent =
            || Some(sender_status(&cluster, log)).filter(|said| said["state"] == "idle" && said["sent_ms"] != 0);
        let (said, _) = wait_until("all is sent", STEP_TIMEOUT, is_sent);
        assert!(said["left_out_ms"] == 0 && said["reconnects"] != 0, "{said}");
        let (headers, sound) = undisturbed(&studio.join(format!("made.{ending}")));
        let path = cluster.testbed.folder("recordings").join(format!("heard.{ending}"));
        let whole = || std::fs::read(&path).ok().filter(|heard| heard.ends_with(&sound[sound.len() - 100..]));
        let (heard, _) = wait_until(&format!("the end of the {ending}"), STEP_TIMEOUT, whole);
        assert!(heard.strip_prefix(&headers[..]).is_some_and(|heard| sound.ends_with(heard)), "{ending}");
        assert!(heard.len() > sound.len() / 2, "{ending}: {} of {} bytes", heard.len(), sound.len());
    }
}

/// The failing node has the sources, and is also the first address of the players' host name.
#[test]
#[ignore = "needs root and network namespaces"]
fn hls_is_lossless_in_every_format_when_its_node_loses_power() {
    let cluster = Cluster::up(3);
    let studio = cluster.testbed.folder("studio");
    make_each_format(&studio, 70);
    let mut streams = Vec::new();
    for (_, ending) in formats().into_iter().filter(|(_, ending)| *ending != Encoding::Vorbis.ending()) {
        let (mount, log, made) = (format!("/{ending}"), format!("{ending}.log"), studio.join(format!("made.{ending}")));
        let line = format!("cat {} | SEND", made.display());
        streams.push((send(&cluster, &mount, &log, &line), mount, log, made));
    }
    let listen = |(_, mount, log, _): &(Job, String, String, _)| {
        origin(&cluster, log);
        HlsListener::start(&cluster.testbed, mount)
    };
    let listeners: Vec<_> = streams.iter().map(listen).collect();
    wait_until("all hear", STEP_TIMEOUT, || {
        listeners.iter().all(|listener| !listener.received().is_empty()).then_some(())
    });
    let suspensions: Vec<_> = listeners.iter().map(HlsListener::suspend).collect();
    cluster.testbed.script(&["unplug", "1"]);
    drop(suspensions);
    let had: Vec<_> = listeners.iter().map(|listener| listener.received().len()).collect();
    for ((listener, (.., made)), had) in listeners.iter().zip(&streams).zip(had) {
        // Continue well past the audio that the dead node had: a fifth of the file is more than two segments.
        let sent = hashes(made);
        listener.wait_for(&sent[had + sent.len() / 5], STEP_TIMEOUT);
        let (_, lost, doubled) = count(made, &[listener.received()]);
        assert_eq!((lost, doubled), (0, 0), "{}", made.display());
    }
}
