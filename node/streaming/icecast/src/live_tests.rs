//! Starts, feeds, kills and listens to a real Icecast.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    process::Command,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_launcher::{eventually_within, free_addr};
use autoradio_placement::{ClusterView, fixture};
use autoradio_runtime::child::{ProgramMode, TERM_TIMEOUT};
use bytes::Bytes;
use prometheus_client::metrics::counter::Counter;
use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    sync::watch,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{configuration::configuration, *};
use crate::{
    context::Config,
    state::{SharedState, State},
};

const TIMEOUT: Duration = Duration::from_secs(20);
/// The demo's loop: 500 frames of 192 bytes, 24 ms each.
const LOOP: &[u8] = include_bytes!("../../../demo/src/assets/loop.mp3");

/// Repeats the loop in real time, four frames at a time.
struct LoopTap {
    at: usize,
    sent_bytes: Counter,
}

#[async_trait::async_trait]
impl Tap for LoopTap {
    async fn begin(&mut self) -> Option<StreamStart> {
        let ice = vec![("name".into(), "Loop".into())];
        Some(StreamStart { content_type: "audio/mpeg".into(), ice, title: "Ünder & out".into() })
    }

    async fn next(&mut self) -> FeedItem {
        sleep(Duration::from_millis(24 * 4)).await;
        let frames = &LOOP[self.at..self.at + 4 * 192];
        self.at = (self.at + frames.len()) % LOOP.len();
        self.sent_bytes.inc_by(frames.len() as u64);
        FeedItem::Audio(vec![Bytes::from_static(frames)])
    }
}

async fn get(address: SocketAddr, path: &str, until: usize) -> Vec<u8> {
    let request = async {
        let mut stream = TcpStream::connect(address).await.ok()?;
        stream.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await.ok()?;
        let mut response = Vec::new();
        while response.len() < until && stream.read_buf(&mut response).await.ok()? > 0 {}
        Some(response)
    };
    timeout(TIMEOUT / 2, request).await.ok().flatten().unwrap_or_default()
}

/// Retries until a response has 12,000 bytes, and returns its body.
async fn listen(address: SocketAddr) -> Vec<u8> {
    let began = Instant::now();
    loop {
        let response = get(address, "/loop.mp3", 12_000).await;
        if let Some(at) = response.windows(4).position(|w| w == b"\r\n\r\n")
            && response.starts_with(b"HTTP/1.0 200")
            && response.len() >= 12_000
        {
            return response[at + 4..].to_vec();
        }
        assert!(began.elapsed() < TIMEOUT, "no audio: {}", String::from_utf8_lossy(&response));
        sleep(Duration::from_millis(100)).await;
    }
}

/// Reads a response for four seconds, and then until it has as many bytes as the source has sent meanwhile. Asserts
/// that the audio has no gap.
async fn assert_keeps_up(mut listener: TcpStream, sent_bytes: &Counter) {
    let (mut response, began, sent_before) = (Vec::new(), Instant::now(), sent_bytes.get());
    let is_behind = |bytes: usize| bytes <= 24_000 || (bytes as u64) < sent_bytes.get() - sent_before;
    let read = async {
        while began.elapsed() < Duration::from_secs(4) || is_behind(response.len()) {
            assert!(listener.read_buf(&mut response).await.unwrap() > 0, "the listener was dropped");
        }
    };
    timeout(TIMEOUT * 2, read).await.expect("the listener keeps up with the source");
    let audio = &response[response.windows(4).position(|w| w == b"\r\n\r\n").unwrap() + 4..];
    let source = LOOP.repeat(audio.len() / LOOP.len() + 2);
    assert!(source.windows(audio.len()).any(|part| part == audio), "the audio has a gap");
}

async fn until(state: &SharedState, what: &str, test: impl Fn(&State) -> bool) {
    let began = Instant::now();
    while !test(&state.get()) {
        assert!(began.elapsed() < TIMEOUT, "timed out waiting for {what}; the state is {}", state.get());
        sleep(Duration::from_millis(20)).await;
    }
}

fn pid_of(dir: &Path) -> i32 {
    let found = Command::new("pgrep").args(["-x", "icecast2"]).output().unwrap();
    let text = String::from_utf8(found.stdout).unwrap();
    let ours = |pid: &&str| std::fs::read_link(format!("/proc/{pid}/cwd")).is_ok_and(|cwd| cwd == dir.join("icecast"));
    text.split_whitespace().find(ours).expect("our Icecast runs in its folder").parse().unwrap()
}

/// The settings of a node whose Icecast listens on `icecast_listen`.
fn node_config(dir: &Path, icecast_listen: SocketAddr) -> Config {
    Config {
        name: "host2".into(),
        data_dir: dir.into(),
        http_listen: Vec::new(),
        icecast: ProgramMode::Auto,
        icecast_listen,
        has_access_log: false,
        max_clients: 1_000,
        places: Default::default(),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fed_mount_plays_and_recovers_from_a_crash() {
    if !autoradio_skip::require_program("icecast2") {
        return;
    }
    let address = free_addr();
    // The directory has mode 0700. The child's user cannot traverse it, and does not need to.
    let dir = tempfile::tempdir().unwrap();
    let secrets = Secrets::random().unwrap();
    let settings = node_config(dir.path(), address);
    let render = |view: &ClusterView| {
        let mut wanted = ConfigInputs::default();
        wanted.update(view);
        let target = Target::new(address, secrets.clone(), Counter::default());
        configuration(&settings, SHARE_DIRS[0], &target, &wanted)
    };
    let (mut view, name) = (fixture::view(), MountName::parse("/loop.mp3").unwrap());
    view.catalog.mounts.insert(name.clone(), Arc::default());
    let (config, receiver) = watch::channel(render(&view));
    let (state, stop, connections) = (SharedState::default(), CancellationToken::new(), Counter::default());
    let mut supervisor = ChildSupervisor {
        program: Program::new(find(&ProgramMode::Auto, &PROGRAMS).expect("icecast2"), dir.path().join("icecast")),
        listen: address,
        is_port_released: watch::channel(false).1,
        config: receiver,
        state: state.clone(),
        starts: Counter::default(),
        stop: stop.clone(),
        handover: CancellationToken::new(),
        health_check_interval: child::HEALTH_CHECK_INTERVAL,
    };
    let supervising = tokio::spawn(async move { supervisor.run().await });
    until(&state, "running", |state| *state == State::Running).await;
    let target = Target::new(address, secrets.clone(), connections.clone());
    let (_live, mut receiver) = watch::channel(BTreeSet::from([name]));
    let sent_bytes = Counter::default();
    let (counter, end) = (sent_bytes.clone(), stop.clone());
    let tap = move |_: &MountName| Some(LoopTap { at: 0, sent_bytes: counter.clone() });
    let feeding = tokio::spawn(async move { feeds::run(&target, 8, &mut receiver, &tap, end).await });

    let audio = listen(address).await;
    assert!(
        audio.as_chunks::<192>().0.iter().all(|frame| LOOP.as_chunks::<192>().0.iter().any(|of| of == frame)),
        "whole frames, unchanged"
    );
    eventually_within("the status shows the title and the name", TIMEOUT, async || {
        let status = String::from_utf8(get(address, "/status-json.xsl", 100_000).await).unwrap();
        (status.contains("Ünder & out") && status.contains("\"Loop\"")).then_some(())
    })
    .await;
    // Admin pages need a password.
    let refused = get(address, "/admin/stats", 1_000).await;
    assert!(refused.starts_with(b"HTTP/1.0 401"), "{}", String::from_utf8_lossy(&refused));

    // A reload disconnects no listener, and loses no audio.
    let mut listener = TcpStream::connect(address).await.unwrap();
    listener.write_all(b"GET /loop.mp3 HTTP/1.0\r\n\r\n").await.unwrap();
    view.catalog.mounts.insert(MountName::parse("/new.mp3").unwrap(), Arc::default());
    config.send_replace(render(&view));
    assert_keeps_up(listener, &sent_bytes).await;

    let pid = pid_of(dir.path());
    kill_process(Pid::from_raw(pid).unwrap(), Signal::KILL).unwrap();
    until(&state, "the crash", |state| state.to_string().contains("killed by signal 9 (")).await;
    until(&state, "running again", |state| *state == State::Running).await;
    listen(address).await;
    assert_eq!(connections.get(), 2);
    assert_ne!(pid_of(dir.path()), pid);

    let began = Instant::now();
    stop.cancel();
    timeout(TIMEOUT, supervising).await.unwrap().unwrap();
    timeout(TIMEOUT, feeding).await.unwrap().unwrap();
    assert!(began.elapsed() < TERM_TIMEOUT, "Icecast exits without being killed");
    assert!(TcpStream::connect(address).await.is_err());
}
