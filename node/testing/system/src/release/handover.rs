//! The hand-over fixture: the state that a release passed to its next process during a restart, with streams of every
//! format on air.
//!
//! The archive holds the data folder, the state, the rest of each source's stream, and the bytes that each listener
//! received when the release itself resumed from that state.

use std::{
    io::{ErrorKind, Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    os::fd::OwnedFd,
    path::Path,
    process::Command,
    thread,
    time::Duration,
};

use serde::{Deserialize, Serialize};

use super::{Release, http, parcel, read, read_json, write, write_json};
use crate::{Cluster, Credentials, Encoding, TIMEOUT, wait_until};

const ARCHIVE: &str = "handover.tar.xz";

/// ffmpeg options for the test audio. It is short and has a low bit rate, to keep the fixture small.
const AUDIO: [&str; 6] = ["-t", "5", "-ac", "1", "-b:a", "32k"];

/// While recording, a listener has received everything once nothing has arrived for this long.
const QUIET: Duration = Duration::from_secs(8);

/// Describes the sockets that the node handed over, in their order.
#[derive(Serialize, Deserialize)]
struct Index {
    recorded_at_s: u64,
    listening: Vec<SocketAddr>,
    /// File names that start with `source` or `listener`.
    connections: Vec<String>,
}

/// The client's end of a connection.
struct Client {
    name: String,
    stream: TcpStream,
    /// For a source: the bytes that it has not sent yet.
    unsent: Vec<u8>,
}

/// Writes the fixture with the release's binaries.
pub fn record(release: &Release, binaries: &Path) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    park(binaries, folder);
    let (_cluster, mut listeners, _sources) = resume(Some(binaries), folder);
    thread::scope(|scope| {
        for Client { name, stream, .. } in &mut listeners {
            scope.spawn(move || {
                let received = read_until_quiet(stream, QUIET);
                assert!(!received.is_empty(), "{name} received nothing after the hand-over");
                write(&folder.join(name), &received);
            });
        }
    });
    super::pack(folder, &release.fixture(ARCHIVE));
}

/// Starts the current build on the fixture. Each listener must receive the bytes that the release would have sent it.
pub fn check(release: &Release) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    super::unpack(&release.fixture(ARCHIVE), folder.path());
    let (_cluster, listeners, _sources) = resume(None, folder.path());
    assert!(listeners.len() >= Encoding::ALL.len(), "the fixture has a listener for each format");
    for Client { name, mut stream, .. } in listeners {
        let expected = read(&folder.path().join(&name));
        let mut received = vec![0; expected.len()];
        stream.read_exact(&mut received).unwrap_or_else(|error| panic!("{name} was not resumed: {error}"));
        let difference = received.iter().zip(&expected).position(|(a, b)| a != b);
        assert_eq!(difference, None, "{name} received other bytes than from {}", release.commit);
    }
}

/// Runs the release with sources and listeners, signals it to restart, and writes the handed-over state into `folder`.
fn park(binaries: &Path, folder: &Path) {
    let mut cluster = super::single_host(Some(binaries));
    cluster.supervise(1);
    cluster.init();
    super::wait_healthy(&cluster, 1);
    let mut clients: Vec<_> =
        Encoding::ALL.into_iter().flat_map(|encoding| connect_public(&cluster, encoding)).collect();
    clients.extend(connect_private(&cluster));
    let (state, sockets) = parcel::open(&cluster.hand_over(1));
    let mut index = Index { recorded_at_s: super::now_s(), listening: Vec::new(), connections: Vec::new() };
    for mut socket in sockets.into_iter().map(TcpStream::from) {
        let Ok(peer) = socket.peer_addr() else {
            index.listening.push(socket.local_addr().expect("a listening socket has an address"));
            continue;
        };
        let client = clients.iter().find(|client| client.stream.local_addr().is_ok_and(|address| address == peer));
        let client = client.expect("the connection is one of ours");
        // The source must resend the bytes that the node had not read yet.
        let unread = read_until_quiet(&mut socket, Duration::from_millis(100));
        write(&folder.join(&client.name), &[unread, client.unsent.clone()].concat());
        index.connections.push(client.name.clone());
    }
    assert_eq!(index.connections.len(), clients.len(), "every connection was handed over");
    write(&folder.join("state.msgpack"), &state);
    write_json(&folder.join("index.json"), &index);
    copy_folder(&cluster.data_dir(1), &folder.join("data"));
}

/// Connects a source and two listeners. One listener gets the plain stream, and the other gets a rewritten stream.
fn connect_public(cluster: &Cluster, encoding: Encoding) -> Vec<Client> {
    let login = cluster.create_mount(1, &format!("/live.{}", encoding.ending()));
    let rewritten = match encoding {
        Encoding::Mp3 | Encoding::Aac => ("icy", "", "Icy-MetaData: 1"),
        Encoding::Vorbis | Encoding::Opus | Encoding::WebM => ("browser", "", "User-Agent: Mozilla/5.0"),
    };
    connect(&login, encoding, [("plain", "", "User-Agent: test"), rewritten])
}

/// Connects a DJ to a private, recorded mount, a listener with a signed link, and a listener with an account.
fn connect_private(cluster: &Cluster) -> Vec<Client> {
    let mount = "/private.mp3";
    super::shell_ok(cluster, 1, &format!("radioctl create-mount {mount} --private --record 1d"));
    super::shell_ok(cluster, 1, &format!("radioctl listener add {mount} lena --password-from - <<<lena-password"));
    let (query, account) = (cluster.link_query(1, mount), http::basic_auth("lena", "lena-password"));
    let listeners = [("link", query.as_str(), "User-Agent: test"), ("account", "", account.as_str())];
    connect(&cluster.create_dj(1, mount, "anna"), Encoding::Mp3, listeners)
}

/// Connects a source that stops in the middle of its stream, and listeners that each have a name, a query and a header.
fn connect(login: &Credentials, encoding: Encoding, listeners: [(&str, &str, &str); 2]) -> Vec<Client> {
    let (ending, media_type) = (encoding.ending(), encoding.mime());
    let mut audio = encode(encoding);
    let unsent = audio.split_off(audio.len() * 3 / 5);
    let mut stream = http::source(&login.mount, &login.username, &login.password, media_type).expect("it is accepted");
    stream.write_all(&audio).expect("the source is connected");
    let mut clients = vec![Client { name: format!("source-{}.{ending}", login.username), stream, unsent }];
    for (kind, query, header) in listeners {
        let path = format!("{}{query}", login.mount);
        let (stream, _) = wait_until("a listener", TIMEOUT, || http::listener(&path, &[header]));
        stream.peek(&mut [0]).expect("the listener receives audio");
        clients.push(Client { name: format!("listener-{kind}.{ending}"), stream, unsent: Vec::new() });
    }
    let title = format!("GET /admin/metadata?mode=updinfo&mount={}&song=Before", login.mount);
    let response = http::request(http::HTTP_PORT, &title, &[&http::basic_auth(&login.username, &login.password)], "");
    assert_eq!(response.expect("the node responds").status, 200, "{title}");
    clients
}

/// Encodes noise, so that no two frames are equal.
fn encode(encoding: Encoding) -> Vec<u8> {
    let mut ffmpeg = Command::new("ffmpeg");
    ffmpeg.args(["-v", "error", "-nostdin", "-f", "lavfi", "-i", "anoisesrc=c=pink:r=44100:a=0.3:s=7"]);
    let output = ffmpeg.args(encoding.ffmpeg()).args(AUDIO).arg("pipe:1").output().expect("ffmpeg runs");
    assert!(output.status.success(), "{ffmpeg:?}: {}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

/// Starts a node on the recorded state with new sockets, and sends the rest of each stream. Returns listeners and sources.
fn resume(binaries: Option<&Path>, folder: &Path) -> (Cluster, Vec<Client>, Vec<Client>) {
    let index: Index = read_json(&folder.join("index.json"));
    let mut cluster = super::single_host(binaries);
    super::turn_clock_back(&mut cluster, index.recorded_at_s);
    cluster.supervise(1);
    copy_folder(&folder.join("data"), &cluster.data_dir(1));
    let bind = |address: &SocketAddr| TcpListener::bind(address).expect("the port is free");
    let mut sockets: Vec<OwnedFd> = index.listening.iter().map(|address| bind(address).into()).collect();
    let port = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let mut clients = Vec::new();
    for name in index.connections {
        let stream = port.local_addr().and_then(TcpStream::connect).expect("loopback connects");
        stream.set_read_timeout(Some(TIMEOUT)).and(stream.set_write_timeout(Some(TIMEOUT))).expect("a valid timeout");
        sockets.push(port.accept().expect("loopback accepts").0.into());
        clients.push(Client { name, stream, unsent: Vec::new() });
    }
    cluster.take_over(1, parcel::pack(&read(&folder.join("state.msgpack")), &sockets));
    drop(sockets);
    super::wait_healthy(&cluster, 1);
    let (mut sources, listeners): (Vec<_>, _) =
        clients.into_iter().partition(|client| client.name.starts_with("source"));
    for Client { name, stream, .. } in &mut sources {
        stream.write_all(&read(&folder.join(&*name))).unwrap_or_else(|error| panic!("{name} was not resumed: {error}"));
    }
    (cluster, listeners, sources)
}

fn read_until_quiet(stream: &mut TcpStream, quiet: Duration) -> Vec<u8> {
    stream.set_nonblocking(false).and(stream.set_read_timeout(Some(quiet))).expect("a valid timeout");
    let mut bytes = Vec::new();
    let ended = stream.read_to_end(&mut bytes).map_err(|error| error.kind());
    assert_eq!(ended, Err(ErrorKind::WouldBlock), "the connection stays open");
    bytes
}

fn copy_folder(from: &Path, to: &Path) {
    let mut copy = Command::new("cp");
    copy.args(["--archive", "--no-target-directory"]).args([from, to]);
    assert!(copy.status().expect("cp runs").success(), "{copy:?}");
}
