//! The soak workload: sources and listeners that come and go, wrong passwords, read and unread watches, page requests
//! and DNS queries.

use std::{
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use autoradio_proto::etcd::etcdserverpb::{
    CompactionRequest, PutRequest, WatchCreateRequest, WatchRequest, kv_client::KvClient, watch_client::WatchClient,
    watch_request::RequestUnion,
};
use base64::{Engine, prelude::BASE64_STANDARD};
use fastrand::Rng;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpStream, UdpSocket},
    sync::mpsc,
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use tokio_stream::wrappers::ReceiverStream;

use crate::node::{Ports, make_mount};

const MOUNTS: u64 = 12;
const LISTENERS: u64 = 150;
const WATCHERS: u64 = 40;
/// The number of keys that the workload writes. The Raft log also keeps the last few thousand writes, but that memory
/// is bounded and is not a leak.
const KEYS: u64 = 50;
const VALUE_BYTES: usize = 500;
/// The header of an MP3 frame of 128 kbit/s at 44,100 Hz. The next constants give the frame's size and play time.
const FRAME: [u8; 4] = [0xff, 0xfb, 0x90, 0x00];
const FRAME_BYTES: usize = 417;
const FRAME_US: u64 = 26_122;
/// The request timeout. It is generous, so that requests do not time out on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(20);

fn seconds(rng: &mut Rng, least: u64, most: u64) -> Duration {
    Duration::from_millis(rng.u64(least * 1_000..most * 1_000))
}

/// Starts the workload. Dropping the result stops it.
pub(crate) fn begin(ports: &Ports) -> JoinSet<()> {
    let mut all = JoinSet::new();
    (0..MOUNTS).for_each(|number| drop(all.spawn(sources(ports.clone(), number))));
    (0..LISTENERS).for_each(|number| drop(all.spawn(listeners(ports.http, number))));
    (0..WATCHERS).for_each(|number| drop(all.spawn(watchers(ports.clone(), number))));
    all.spawn(writers(ports.clone()));
    all.spawn(guessers(ports.http));
    all.spawn(visitors(ports.http));
    all.spawn(resolvers(ports.dns));
    all
}

fn mount(number: u64) -> String {
    format!("/soak{number}.mp3")
}

/// Sends a request and reads the start of the response, whatever its status.
async fn send_request(at: SocketAddr, request: &str, most: usize) -> std::io::Result<TcpStream> {
    let asked = async {
        let mut stream = TcpStream::connect(at).await?;
        stream.write_all(request.as_bytes()).await?;
        let mut answer = vec![0; most];
        let _read = stream.read(&mut answer).await?;
        Ok(stream)
    };
    timeout(TIMEOUT, asked).await?
}

fn put(mount: &str, login: &str) -> String {
    let login = BASE64_STANDARD.encode(login);
    format!("PUT {mount} HTTP/1.1\r\nHost: x\r\nAuthorization: Basic {login}\r\nContent-Type: audio/mpeg\r\n\r\n")
}

/// Runs a source that repeatedly streams and disconnects. The mount is recreated after every fourth connection.
async fn sources(ports: Ports, number: u64) {
    let (mut rng, mount) = (Rng::with_seed(number), mount(number));
    loop {
        let login = make_mount(&ports, &mount).await;
        for _ in 0..4 {
            if let Ok(mut stream) = send_request(ports.http, &put(&mount, &login), 1_000).await {
                let (began, length, mut sent) = (Instant::now(), seconds(&mut rng, 10, 40), 0);
                let mut frame = [0; FRAME_BYTES];
                frame[..FRAME.len()].copy_from_slice(&FRAME);
                while began.elapsed() < length && matches!(timeout(TIMEOUT, stream.write_all(&frame)).await, Ok(Ok(())))
                {
                    sent += 1;
                    tokio::time::sleep_until(began + Duration::from_micros(sent * FRAME_US)).await;
                }
            }
            sleep(seconds(&mut rng, 1, 8)).await;
        }
    }
}

async fn listeners(http: SocketAddr, number: u64) {
    let (mut rng, mut buffer) = (Rng::with_seed(number + 1_000), vec![0; 16 * 1024]);
    loop {
        let request = format!("GET {} HTTP/1.1\r\nHost: x\r\nIcy-MetaData: 1\r\n\r\n", mount(rng.u64(..MOUNTS)));
        if let Ok(mut stream) = send_request(http, &request, 1_000).await {
            let listen = async { while matches!(stream.read(&mut buffer).await, Ok(1..)) {} };
            let _until = timeout(seconds(&mut rng, 2, 25), listen).await;
        }
        sleep(seconds(&mut rng, 0, 3)).await;
    }
}

/// Opens watch streams repeatedly. Clients with an odd number never read them.
async fn watchers(ports: Ports, number: u64) {
    let mut rng = Rng::with_seed(number + 10_000);
    loop {
        let length = seconds(&mut rng, 5, 30);
        let create = move |key: u64| {
            let create = WatchCreateRequest { key: format!("soak/{key}").into(), prev_kv: true, ..Default::default() };
            WatchRequest { request_union: Some(RequestUnion::CreateRequest(create)) }
        };
        // The request stream ends when `_watching` is dropped. Until then it keeps the connection open.
        let (_watching, rest) = mpsc::channel(1);
        let requests =
            tokio_stream::StreamExt::chain(tokio_stream::iter((0..KEYS).map(create)), ReceiverStream::new(rest));
        // Use a separate connection, because unread responses would block a shared connection.
        let mut client = WatchClient::new(ports.clients.connect_lazy());
        if let Ok(Ok(answers)) = timeout(TIMEOUT, client.watch(requests)).await {
            let mut answers = answers.into_inner();
            if number.is_multiple_of(2) {
                let read = async { while matches!(answers.message().await, Ok(Some(_))) {} };
                let _until = timeout(length, read).await;
            } else {
                sleep(length).await;
            }
        }
        sleep(seconds(&mut rng, 0, 2)).await;
    }
}

/// Writes the keys in turn, and compacts the history periodically.
async fn writers(ports: Ports) {
    let mut store = KvClient::new(ports.channel);
    for turn in 0_u64.. {
        let (key, value) = (format!("soak/{}", turn % KEYS).into(), vec![b'x'; VALUE_BYTES].into());
        let written = store.put(PutRequest { key, value, ..Default::default() }).await;
        let revision = written.ok().and_then(|answer| answer.into_inner().header).map_or(0, |header| header.revision);
        if turn.is_multiple_of(200) && revision > 0 {
            let _compacted = store.compact(CompactionRequest { revision, physical: false }).await;
        }
        sleep(Duration::from_millis(30)).await;
    }
}

/// Connects sources with wrong passwords.
async fn guessers(http: SocketAddr) {
    for turn in 0_u64.. {
        let _refused = send_request(http, &put(&mount(turn % MOUNTS), &format!("source:guess{turn}")), 1_000).await;
        sleep(Duration::from_millis(400)).await;
    }
}

async fn visitors(http: SocketAddr) {
    for page in
        ["/", "/status.json", "/status-json.xsl", "/metrics", "/soak1.mp3.m3u", "/none", "/healthz"].iter().cycle()
    {
        let request = format!("GET {page} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
        if let Ok(mut stream) = send_request(http, &request, 1_000).await {
            let _rest = timeout(TIMEOUT, stream.read_to_end(&mut Vec::new())).await;
        }
        sleep(Duration::from_millis(150)).await;
    }
}

/// Sends each DNS query from a different network in 127.0.0.0/8.
async fn resolvers(dns: SocketAddr) {
    // A DNS query for the A record of `radio.test`.
    let question = b"\x12\x34\x01\x00\x00\x01\x00\x00\x00\x00\x00\x00\x05radio\x04test\x00\x00\x01\x00\x01";
    for turn in 0_u32.. {
        let from = Ipv4Addr::from_bits(0x7f00_0001 | (turn % 0xffff) << 8);
        if let Ok(socket) = UdpSocket::bind((from, 0)).await {
            let _sent = socket.send_to(question, dns).await;
            let _answered = timeout(Duration::from_millis(100), socket.recv(&mut [0; 512])).await;
        }
        sleep(Duration::from_millis(5)).await;
    }
}
