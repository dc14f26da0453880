//! Tests the server over real sockets.

use std::{
    net::{SocketAddr, UdpSocket as StdUdp},
    process::Command,
    sync::Arc,
    time::{Duration, Instant},
};

use hickory_proto::{
    op::{Edns, Message, MessageType, OpCode, Query, ResponseCode},
    rr::{Name, RecordType},
};
use proptest::prelude::*;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpSocket, TcpStream, UdpSocket},
    sync::watch,
    time::timeout,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{Context, Metrics, server, shared::Shared, sockets, test_zone};

const TIMEOUT: Duration = Duration::from_secs(5);

struct TestServer {
    address: SocketAddr,
    /// A second descriptor of the TCP listener.
    listener: std::net::TcpListener,
    metrics: Metrics,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl TestServer {
    fn start() -> Self {
        Self::limited_to(0)
    }

    fn limited_to(rate_per_s: u32) -> Self {
        let sockets = sockets::bind(SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
        let running = Self {
            address: sockets.address,
            listener: sockets.tcp.try_clone().unwrap(),
            metrics: Metrics::default(),
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
        };
        let defaults = test_zone::context(watch::channel(Arc::new(test_zone::view())).1);
        let context = Context { rate_limit_per_s: rate_per_s, metrics: running.metrics.clone(), ..defaults };
        server::serve(&Shared::new(&context, running.stop.clone()), sockets, &running.tasks);
        running
    }

    async fn stop(self) {
        self.stop.cancel();
        self.tasks.close();
        timeout(TIMEOUT, self.tasks.wait()).await.expect("all loops stop when cancelled");
    }

    async fn udp(&self, request: &[u8]) -> Option<Vec<u8>> {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        socket.send_to(request, self.address).await.unwrap();
        let mut buffer = vec![0; 65_535];
        let length = timeout(Duration::from_secs(2), socket.recv(&mut buffer)).await.ok()?.unwrap();
        buffer.truncate(length);
        Some(buffer)
    }

    async fn ask(&self, request: &Message) -> Message {
        let bytes = self.udp(&request.to_vec().unwrap()).await.expect("an answer");
        Message::from_vec(&bytes).unwrap()
    }
}

fn question(name: &str, kind: RecordType) -> Message {
    let mut message = Message::new(4_711, MessageType::Query, OpCode::Query);
    message.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    message
}

#[tokio::test]
async fn an_answer_keeps_the_case_of_the_question() {
    let server = TestServer::start();
    let answer = server.ask(&question("rAdIo.TeSt.", RecordType::A)).await;
    assert_eq!(answer.metadata.id, 4_711);
    assert!(answer.metadata.authoritative && !answer.metadata.recursion_available);
    assert_eq!(answer.queries[0].name().to_string(), "rAdIo.TeSt.");
    assert_eq!(answer.answers[0].name.to_string(), "rAdIo.TeSt.");
    assert_eq!(server.metrics.queries_total.get(), 1);
    server.stop().await;
}

#[tokio::test]
async fn errors_have_their_codes() {
    let server = TestServer::start();
    let mut notify = question("radio.test.", RecordType::A);
    notify.metadata.op_code = OpCode::Notify;
    assert_eq!(server.ask(&notify).await.metadata.response_code, ResponseCode::NotImp);

    let mut two = question("radio.test.", RecordType::A);
    two.add_query(Query::query(Name::from_ascii("radio.test.").unwrap(), RecordType::AAAA));
    assert_eq!(server.ask(&two).await.metadata.response_code, ResponseCode::FormErr);
    let none = Message::new(1, MessageType::Query, OpCode::Query);
    assert_eq!(server.ask(&none).await.metadata.response_code, ResponseCode::FormErr);

    let elsewhere = server.ask(&question("example.org.", RecordType::A)).await;
    assert_eq!(elsewhere.metadata.response_code, ResponseCode::Refused);
    assert!(!elsewhere.metadata.authoritative);

    // A header that announces a question, followed by a truncated name.
    for (opcode, code) in [(0, ResponseCode::FormErr), (15, ResponseCode::NotImp)] {
        let response = server.udp(&[0, 1, opcode << 3, 0, 0, 1, 0, 0, 0, 0, 0, 0, 9]).await.unwrap();
        assert_eq!(Message::from_vec(&response).unwrap().metadata.response_code, code);
    }
    server.stop().await;
}

#[tokio::test]
async fn edns_is_echoed() {
    let server = TestServer::start();
    assert!(server.ask(&question("radio.test.", RecordType::A)).await.edns.is_none());

    let mut edns = Edns::new();
    edns.set_max_payload(4_096).set_dnssec_ok(true);
    let mut request = question("radio.test.", RecordType::A);
    request.set_edns(edns);
    let answer = server.ask(&request).await;
    let theirs = answer.edns.as_ref().expect("EDNS is echoed");
    assert_eq!(theirs.max_payload(), 1_232);
    assert!(theirs.flags().dnssec_ok, "DO is copied");

    let mut edns = Edns::new();
    edns.set_version(1);
    let mut request = question("radio.test.", RecordType::A);
    request.set_edns(edns);
    let answer = server.ask(&request).await;
    // Compare the numeric code: 16 means both BADVERS and BADSIG, and hickory decodes it as BADSIG.
    assert_eq!(u16::from(answer.metadata.response_code), 16);
    assert!(answer.answers.is_empty());
    server.stop().await;
}

#[tokio::test]
async fn a_long_answer_is_truncated_over_udp_and_whole_over_tcp() {
    let server = TestServer::start();
    let request = question("huge.radio.test.", RecordType::TXT);
    for (payload, most) in [(None, 512), (Some(4_096), 1_232), (Some(700), 700)] {
        let mut request = request.clone();
        if let Some(payload) = payload {
            let mut edns = Edns::new();
            edns.set_max_payload(payload);
            request.set_edns(edns);
        }
        let bytes = server.udp(&request.to_vec().unwrap()).await.unwrap();
        assert!(bytes.len() <= most, "{} bytes with payload {payload:?}", bytes.len());
        assert!(Message::from_vec(&bytes).unwrap().metadata.truncation);
    }

    let mut stream = TcpStream::connect(server.address).await.unwrap();
    for _ in 0..2 {
        let bytes = request.to_vec().unwrap();
        stream.write_u16(bytes.len() as u16).await.unwrap();
        stream.write_all(&bytes).await.unwrap();
        let length = timeout(TIMEOUT, stream.read_u16()).await.unwrap().unwrap();
        let mut bytes = vec![0; length.into()];
        stream.read_exact(&mut bytes).await.unwrap();
        let answer = Message::from_vec(&bytes).unwrap();
        assert!(!answer.metadata.truncation);
        let hickory_proto::rr::RData::TXT(text) = &answer.answers[0].data else { panic!("{answer}") };
        assert_eq!(text.txt_data.concat(), "é".repeat(2_000).as_bytes());
    }
    server.stop().await;
}

#[tokio::test]
async fn tcp_queries_may_be_pipelined_and_fragmented() {
    let server = TestServer::start();
    let framed = |id| {
        let mut request = question("radio.test.", if id % 2 == 0 { RecordType::A } else { RecordType::SRV });
        request.metadata.id = id;
        let bytes = request.to_vec().unwrap();
        [&(bytes.len() as u16).to_be_bytes()[..], &bytes].concat()
    };
    let mut stream = TcpStream::connect(server.address).await.unwrap();
    // Send more than fits in one read, so that a read ends in the middle of a query.
    stream.write_all(&(0..300).flat_map(framed).collect::<Vec<_>>()).await.unwrap();
    // Closing the sending side must not discard the responses.
    stream.shutdown().await.unwrap();
    for id in 0..300 {
        let mut bytes = vec![0; stream.read_u16().await.unwrap().into()];
        stream.read_exact(&mut bytes).await.unwrap();
        assert_eq!(Message::from_vec(&bytes).unwrap().metadata.id, id);
    }
    server.stop().await;
}

#[tokio::test]
async fn tcp_response_is_sent_while_the_next_query_is_incomplete() {
    let server = TestServer::start();
    let mut stream = TcpStream::connect(server.address).await.unwrap();
    let (malformed, response) =
        ([0, 13, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 9], [0, 12, 0, 2, 0x80, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
    // An empty message and a response get no response.
    stream.write_all(&[&[0, 0][..], &response, &malformed, &response, &malformed[..5]].concat()).await.unwrap();
    for rest in [&malformed[5..], &[]] {
        let mut bytes = vec![0; timeout(TIMEOUT, stream.read_u16()).await.unwrap().unwrap().into()];
        stream.read_exact(&mut bytes).await.unwrap();
        let metadata = Message::from_vec(&bytes).unwrap().metadata;
        assert_eq!((metadata.id, metadata.response_code), (1, ResponseCode::FormErr));
        stream.write_all(rest).await.unwrap();
    }
    assert_eq!(server.metrics.queries_total.get(), 2);
    assert!(timeout(4 * TIMEOUT, stream.read_u8()).await.expect("an idle connection is closed").is_err());
    server.stop().await;
}

/// Sends one query over a connection. Returns `None` if the connection is closed.
async fn ask_over(stream: &mut TcpStream) -> Option<Message> {
    let bytes = question("radio.test.", RecordType::A).to_vec().unwrap();
    stream.write_all(&[&(bytes.len() as u16).to_be_bytes()[..], &bytes].concat()).await.ok()?;
    let mut bytes = vec![0; stream.read_u16().await.ok()?.into()];
    stream.read_exact(&mut bytes).await.ok()?;
    Some(Message::from_vec(&bytes).unwrap())
}

async fn wait_until_tcp_is_served(address: SocketAddr) {
    let attempt = async || ask_over(&mut TcpStream::connect(address).await.ok()?).await;
    let retry = async {
        while attempt().await.is_none() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TIMEOUT, retry).await.expect("TCP is served");
}

async fn connect_from(source: [u8; 4], server: SocketAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind((source, 0).into()).unwrap();
    socket.connect(server).await.unwrap()
}

#[tokio::test]
async fn client_with_too_many_tcp_connections_loses_only_its_own() {
    let server = TestServer::start();
    let mut resolver = connect_from([127, 0, 0, 2], server.address).await;
    assert!(ask_over(&mut resolver).await.is_some());
    let mut idle = Vec::new();
    for _ in 0..60 {
        idle.push(connect_from([127, 0, 0, 3], server.address).await);
    }
    let mut newcomer = connect_from([127, 0, 0, 4], server.address).await;
    assert!(ask_over(&mut newcomer).await.is_some());
    assert!(ask_over(&mut resolver).await.is_some());
    // The idle client keeps its newest 14 connections, which fill the limit of 16.
    for (at, stream) in idle.iter_mut().enumerate() {
        assert_eq!(ask_over(stream).await.is_some(), at >= 46, "connection {at}");
    }
    assert_eq!(server.metrics.dropped_total.get(), 46);
    server.stop().await;
}

#[tokio::test]
async fn failed_tcp_listener_is_reopened() {
    let server = TestServer::start();
    wait_until_tcp_is_served(server.address).await;
    socket2::SockRef::from(&server.listener).shutdown(std::net::Shutdown::Both).unwrap();
    wait_until_tcp_is_served(server.address).await;
    server.stop().await;
}

#[tokio::test]
async fn a_response_is_never_answered() {
    let server = TestServer::start();
    let mut response = question("radio.test.", RecordType::A);
    response.metadata.message_type = MessageType::Response;
    assert_eq!(server.udp(&response.to_vec().unwrap()).await, None);
    // A malformed response is ignored too.
    assert_eq!(server.udp(&[0, 1, 0x80, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0xff]).await, None);
    server.stop().await;
}

#[tokio::test]
async fn flood_from_one_network_is_truncated_or_dropped() {
    let server = TestServer::limited_to(5);
    let request = question("radio.test.", RecordType::A).to_vec().unwrap();
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let mut buffer = [0; 1_500];
    let mut is_truncated = async |limit| {
        socket.send_to(&request, server.address).await.unwrap();
        let length = timeout(limit, socket.recv(&mut buffer)).await.ok()?.unwrap();
        Some(Message::from_vec(&buffer[..length]).unwrap().metadata.truncation)
    };
    let (began, mut beyond_burst) = (Instant::now(), 0);
    for _ in 0..10 {
        assert_eq!(is_truncated(TIMEOUT).await, Some(false), "the burst is answered");
    }
    let flood = async {
        loop {
            match is_truncated(Duration::from_millis(1)).await {
                Some(true) if server.metrics.dropped_total.get() > 0 => break,
                Some(false) => beyond_burst += 1,
                _ => {}
            }
        }
    };
    timeout(TIMEOUT, flood).await.expect("some responses are truncated, and some are dropped");
    assert!(beyond_burst <= 5 * (began.elapsed().as_secs() + 1), "{beyond_burst} whole responses exceed the rate");
    server.stop().await;
}

#[tokio::test]
async fn port_in_use_error_names_the_process() {
    let taken = StdUdp::bind("127.0.0.1:0").unwrap();
    let error = sockets::bind(taken.local_addr().unwrap()).err().expect("UDP is taken");
    assert_eq!(error.kind(), std::io::ErrorKind::AddrInUse);
    let text = super::DnsError::of(taken.local_addr().unwrap(), error).await.to_string();
    assert!(text.contains(&format!("(process {}) has this port", std::process::id())), "{text}");
}

fn dig(server: SocketAddr, question: &[&str]) -> String {
    let mut dig = Command::new("dig");
    // dig sets SO_REUSEPORT, as the server does. On the server's address it can get the server's port, and then
    // receives its own query.
    dig.args(["-b", "127.0.0.2"]);
    dig.args([&format!("@{}", server.ip()), "-p", &server.port().to_string(), "+norecurse", "+time=20", "+tries=1"]);
    let output = dig.args(question).output().expect("dig is installed");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dig_accepts_the_responses() {
    if !autoradio_skip::require_program("dig") {
        return;
    }
    let server = TestServer::start();
    let address = server.address;
    for (question, wanted) in [
        (
            &["radio.test", "A"][..],
            &["status: NOERROR", "flags: qr aa;", "ANSWER: 3", "192.0.2.2", "EDNS: version: 0"][..],
        ),
        (&["radio.test", "AAAA"], &["ANSWER: 3", "2001:db8::3"]),
        (&["RaDiO.tEsT", "A"], &["RaDiO.tEsT.\t\t10\tIN\tA\t192.0.2.1"]),
        (&["host3.radio.test", "A"], &["ANSWER: 1", "192.0.2.3"]),
        (&["radio.test", "NS"], &["ANSWER: 3", "host2.radio.test.", "ADDITIONAL: 7", "192.0.2.2"]),
        (&["radio.test", "SOA"], &["hostmaster.radio.test. 41 14400 3600 1209600 300"]),
        (&["nobody.radio.test", "A"], &["status: NXDOMAIN", "IN\tSOA"]),
        (&["radio.test", "TXT"], &["status: NOERROR", "ANSWER: 0", "IN\tSOA"]),
        (&["example.org", "A"], &["status: REFUSED"]),
        (&["radio.test", "AXFR", "+tcp"], &["Transfer failed"]),
        (&["radio.test", "A", "+tcp"], &["ANSWER: 3"]),
        (&["radio.test", "A", "+noedns"], &["ANSWER: 3"]),
        (&["radio.test", "A", "+edns=7", "+noednsneg"], &["status: BADVERS"]),
        (&["radio.test", "A", "+dnssec"], &["flags: do; udp: 1232"]),
        (&["radio.test", "ANY", "+notcp"], &["RFC8482"]),
        (&["radio.test", "A", "+opcode=NOTIFY"], &["status: NOTIMP"]),
        (&["+noedns", "+opcode=15", "+header-only"], &["status: NOTIMP", "flags: qr;"]),
        (&["+noedns", "+opcode=15", "+header-only", "+tcp"], &["status: NOTIMP", "flags: qr;"]),
        (&["version.bind", "TXT", "CH"], &["status: REFUSED", "flags: qr;"]),
        (&["radio.test", "CAA"], &["128 issue \"letsencrypt.org\""]),
    ] {
        let output = tokio::task::spawn_blocking(move || dig(address, question)).await.unwrap();
        for part in wanted {
            assert!(output.contains(part), "{question:?}: {part:?} is missing in\n{output}");
        }
        assert!(!output.contains("Warning") && !output.contains("malformed"), "{question:?}:\n{output}");
    }
    server.stop().await;
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn random_bytes_never_stop_the_server(
        packets in proptest::collection::vec(proptest::collection::vec(any::<u8>(), 0..600), 1..40),
        flips in proptest::collection::vec((0usize..40, any::<u8>()), 0..40),
    ) {
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            let server = TestServer::start();
            let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
            for packet in &packets {
                socket.send_to(packet, server.address).await.unwrap();
            }
            // Also send valid queries with a few corrupted bytes, which reach deeper into the parser than random bytes.
            let mut nearly = question("radio.test.", RecordType::A).to_vec().unwrap();
            for (at, byte) in flips {
                if let Some(there) = nearly.get_mut(at) {
                    *there = byte;
                }
                socket.send_to(&nearly, server.address).await.unwrap();
            }
            let mut stream = TcpStream::connect(server.address).await.unwrap();
            // Ignore a write error, because the server may close the connection at any byte.
            let _ = stream.write_all(&packets.concat()).await;
            for _ in 0..4 {
                let answer = server.ask(&question("radio.test.", RecordType::A)).await;
                assert_eq!(answer.metadata.response_code, ResponseCode::NoError);
            }
            server.stop().await;
        });
    }
}
