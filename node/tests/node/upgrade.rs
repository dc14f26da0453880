//! Restarts that keep all listeners and sources connected.

use std::net::SocketAddr;

use autoradio_icy::head::basic_authorization;
use autoradio_media::{
    Detector, EpochStart, LogLimits, MountLog, Splicer, UnchainedLog,
    icy::{IcyExtractor, Part},
};
use autoradio_proto::admin::MountSettings;
use bytes::{Bytes, BytesMut};
use rustix::process::Signal;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use crate::{
    connection::{connect, head_of, status_of, until_closed, wait_for_stream, wait_until_open},
    support::{TIMEOUT, eventually},
};

mod access;
mod conversion;
mod intro;
mod rtmp;
mod service;
mod shoutcast;
mod turns;
use service::Service;

const SONG: &[u8] = include_bytes!("../../demo/src/assets/loop.opus");

/// Ten seconds of MP3 with a number in each frame.
fn numbered_frames() -> Bytes {
    (0..400).flat_map(|number| [&b"\xff\xfb\x90\x00"[..], format!("{number:413}").as_bytes()].concat()).collect()
}

/// The bytes that ordinary players and browsers get from an Ogg stream if no node restarts.
fn undisturbed(stream: &Bytes) -> [Bytes; 2] {
    let (mut log, mut one) = (MountLog::new(LogLimits::default()), UnchainedLog::default());
    let mut splicer = Splicer::new(1, "audio/ogg", &log);
    log.begin_epoch(EpochStart::new(1, "audio/ogg", None)).expect("it is the first");
    let cuts = Detector::new("audio/ogg").push(stream).expect("it is Ogg").cuts;
    cuts.into_iter().flat_map(|cut| splicer.push(cut)).for_each(|frame| log.append(frame).expect("it is the next"));
    one.follow(&log);
    [&log, one.log()].map(|log| log.frames().flat_map(|frame| frame.data).collect())
}

async fn is_ok(stream: &mut TcpStream) -> bool {
    status_of(&head_of(stream).await) == 200
}

/// A source that sends its whole stream as one HTTP chunk, so that every restart happens in the middle of a chunk.
struct Source(TcpStream, Bytes);

impl Source {
    async fn start(service: &Service, mount: &str, content_type: &str, all: &Bytes) -> Self {
        // The source pauses while the nodes restart. After a pause longer than the burst, its backlog would be dropped.
        let settings = MountSettings { burst_ms: Some(20_000), ..MountSettings::default() };
        let (login, length) = (basic_authorization("source", service.create_mount(mount, settings).await), all.len());
        let request = format!(
            "PUT {mount} HTTP/1.1\r\nHost: a\r\nAuthorization: {login}\r\nContent-Type: {content_type}\r\n\
             Transfer-Encoding: chunked\r\n\r\n{length:x}\r\n"
        );
        let mut source = Self(connect(service.http, &request).await, all.clone());
        assert!(is_ok(&mut source.0).await);
        // Send less than a burst, so that all listeners start at the beginning of the stream.
        source.send(length / 8).await;
        source
    }

    async fn send(&mut self, bytes: usize) {
        self.0.write_all(&self.1.split_to(bytes)).await.expect("the source is still connected");
    }
}

struct Listener {
    stream: TcpStream,
    icy: Option<IcyExtractor>,
    heard: Vec<u8>,
    expected: Bytes,
}

impl Listener {
    async fn start(front: SocketAddr, mount: &str, header: &str, expected: Bytes) -> Self {
        let mut stream = connect(front, &format!("GET {mount} HTTP/1.0\r\n{header}\r\n\r\n")).await;
        assert!(is_ok(&mut stream).await);
        Self { stream, icy: header.starts_with("Icy").then(|| IcyExtractor::new(16_000)), heard: Vec::new(), expected }
    }

    async fn receive_until(&mut self, percent: usize) {
        while self.heard.len() < self.expected.len() * percent / 100 {
            let mut read = BytesMut::with_capacity(1 << 16);
            let count = timeout(TIMEOUT, self.stream.read_buf(&mut read)).await.expect("more comes").expect("no reset");
            assert!(count > 0, "dropped after {} bytes", self.heard.len());
            let read = read.freeze();
            for part in self.icy.as_mut().map_or_else(|| vec![Part::Audio(read.clone())], |icy| icy.push(&read)) {
                if let Part::Audio(sound) = part {
                    self.heard.extend(sound);
                }
            }
            if !self.expected.starts_with(&self.heard) {
                let at =
                    self.heard.iter().zip(&self.expected).take_while(|(heard, expected)| heard == expected).count();
                let next = self.heard[at..].iter().take(8).copied().collect::<Vec<_>>();
                panic!("at byte {at} from {:?}: {}", self.stream.peer_addr(), next.escape_ascii());
            }
        }
    }
}

/// Signals all nodes to restart at once. Starts each exited node again once the remaining nodes report that they are
/// waiting for it.
async fn restart_all(services: &mut [Service], sources: &mut [Source]) {
    let mut left: Vec<_> = (0..services.len()).collect();
    services.iter_mut().for_each(|service| assert!(!service.has_ended()));
    services.iter().for_each(|service| service.signal(Signal::USR2));
    while !left.is_empty() {
        let ended = eventually("one has ended, and the others wait for it", async || {
            for source in &mut *sources {
                source.send(7).await;
            }
            let ended: Vec<_> = (0..services.len()).filter(|index| services[*index].has_ended()).collect();
            assert!(ended.len() <= 1, "down at the same time: {ended:?}");
            let ended = *ended.first()?;
            let waits = |index: &usize| {
                *index == ended
                    || services[*index].notifications.contains(&format!("restarts only after n{ended} is healthy"))
            };
            left.iter().all(waits).then_some(ended)
        })
        .await;
        left.retain(|index| *index != ended);
        let mut newcomer = connect(services[ended].http, "OPTIONS * HTTP/1.1\r\nHost: a\r\n\r\n").await;
        services[ended].start();
        assert!(is_ok(&mut newcomer).await);
    }
}

/// Makes the test's clients use an extra port instead of the HTTP port.
async fn move_to_extra_port(service: &mut Service) {
    service.http = crate::support::free_addr();
    let (name, value) = ("extra-http-ports".into(), service.http.port().to_string());
    let request = autoradio_proto::admin::SetSettingRequest { name, value };
    let mut admin = service.admin().await;
    eventually("the cluster accepts the setting", async || admin.set_setting(request.clone()).await.ok()).await;
    wait_until_open(service.http).await;
}

async fn assert_seamless_restart(nodes: usize, uses_extra_port: bool) {
    let mut services = Service::cluster(nodes);
    if uses_extra_port {
        move_to_extra_port(&mut services[0]).await;
    }
    let (mp3, ogg) = (numbered_frames(), Bytes::from(SONG.repeat(2)));
    let [chained, one_chain] = undisturbed(&ogg);
    let mut sources = [
        Source::start(&services[0], "/a", "audio/mpeg", &mp3).await,
        Source::start(&services[0], "/b", "audio/ogg", &ogg).await,
    ];
    let kinds = [
        ("/a", "A: a", &mp3),
        ("/a", "Icy-MetaData: 1", &mp3),
        ("/b", "A: a", &chained),
        ("/b", "User-Agent: Mozilla/5.0", &one_chain),
    ];
    let all = services.iter().flat_map(|service| {
        kinds.map(|(mount, header, bytes)| Listener::start(service.http, mount, header, bytes.clone()))
    });
    let mut listeners = futures_util::future::join_all(all).await;
    // Advance into the second song, whose pages are rewritten for browsers.
    for source in &mut sources {
        source.send(source.1.len() * 3 / 5).await;
    }
    for listener in &mut listeners {
        listener.receive_until(55).await;
    }
    restart_all(&mut services, &mut sources).await;
    for source in &mut sources {
        source.send(source.1.len()).await;
    }
    for listener in &mut listeners {
        listener.receive_until(100).await;
    }
    // A normal stop hands nothing over, and closes the connections.
    services[0].signal(Signal::TERM);
    eventually("it has ended", async || services[0].has_ended().then_some(())).await;
    assert!(services[0].stored.is_none());
    timeout(TIMEOUT, listeners[0].stream.read_to_end(&mut Vec::new())).await.expect("an end").expect("in order");
}

#[tokio::test]
async fn a_single_node_restarts_and_no_byte_is_lost_or_doubled() {
    assert_seamless_restart(1, false).await;
}

#[tokio::test]
async fn extra_port_and_its_connections_survive_a_restart() {
    assert_seamless_restart(1, true).await;
}

#[tokio::test]
async fn three_nodes_signalled_at_once_restart_in_turn_and_no_byte_is_lost_or_doubled() {
    assert_seamless_restart(3, false).await;
}
