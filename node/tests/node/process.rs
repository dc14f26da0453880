//! Tests that need the daemon in its own process: standard output and error, signals, and open files.

use std::{
    fs,
    io::{self, Read, Write},
    net::{SocketAddr, TcpStream},
    process::{Child, Command, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use autoradio_proto::admin::{CreateMountRequest, MountSettings, StatusRequest, admin_client::AdminClient};
use autoradio_runtime::open_files;
use base64::Engine;
use tempfile::TempDir;

use crate::support::{TIMEOUT, free_addr};

/// A daemon started with `init`. Dropping it kills the process.
struct Daemon {
    child: Child,
    http: SocketAddr,
    /// The HTTP, client, peer and DNS ports.
    ports: [SocketAddr; 4],
    _dir: TempDir,
}

impl Drop for Daemon {
    fn drop(&mut self) {
        let _gone = self.child.kill();
        let _gone = self.child.wait();
    }
}

pub(crate) fn wait<T>(what: &str, mut check: impl FnMut() -> Option<T>) -> T {
    let deadline = Instant::now() + TIMEOUT * 2;
    loop {
        if let Some(found) = check() {
            return found;
        }
        assert!(Instant::now() < deadline, "waited in vain for: {what}");
        sleep(Duration::from_millis(50));
    }
}

impl Daemon {
    /// Starts the daemon with this open-file limit and these output streams.
    fn start(files: u64, output: impl Into<Stdio>, errors: impl Into<Stdio>) -> Self {
        Self::start_after(&format!("ulimit -n {files}"), output, errors)
    }

    /// Starts the daemon from a shell that runs the command `first` beforehand.
    fn start_after(first: &str, output: impl Into<Stdio>, errors: impl Into<Stdio>) -> Self {
        let dir = tempfile::tempdir().expect("a temporary folder can be made");
        let ports @ [http, clients, peers, dns] = [(); 4].map(|()| free_addr());
        let mut program = Command::new("bash");
        program.args(["-c", &format!("{first} && exec \"$0\" \"$@\""), env!("CARGO_BIN_EXE_autoradio-node")]);
        program.args([
            "init",
            "--name",
            "one",
            "--icecast",
            "off",
            "--public-ip",
            "127.0.0.1",
            "--domain",
            "radio.test",
        ]);
        program.arg(format!("--http-listen={http}")).arg(format!("--dns-listen={dns}"));
        program.arg(format!("--listen-client-urls=http://{clients}"));
        program.arg(format!("--listen-peer-urls=http://{peers}"));
        program.arg(format!("--initial-advertise-peer-urls=http://{peers}"));
        program.arg("--data-dir").arg(dir.path().join("data")).arg("--admin-socket").arg(dir.path().join("admin"));
        program.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        program.env("AUTORADIO_ENVIRONMENT_FILES", "none");
        let child = program.stdin(Stdio::null()).stdout(output).stderr(errors).spawn().expect("it starts");
        let daemon = Self { child, http, ports, _dir: dir };
        wait("it is healthy", || daemon.get("/healthz").filter(|answer| answer.contains("200 OK")));
        daemon
    }

    /// Sends a request to the HTTP port, and returns the response within [`TIMEOUT`].
    fn http_request(&self, request: &str) -> io::Result<String> {
        let mut stream = TcpStream::connect_timeout(&self.http, TIMEOUT)?;
        stream.set_read_timeout(Some(TIMEOUT))?;
        stream.write_all(request.as_bytes())?;
        let mut answer = String::new();
        stream.read_to_string(&mut answer)?;
        Ok(answer)
    }

    fn get(&self, path: &str) -> Option<String> {
        self.http_request(&format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")).ok()
    }

    /// The problems that `radioctl status` shows.
    fn problems(&self) -> String {
        let status = async {
            let mut admin =
                AdminClient::connect(format!("http://{}", self.ports[1])).await.expect("the client port is open");
            admin.status(StatusRequest {}).await.expect("the node reports its status").into_inner().problems.concat()
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts");
        runtime.block_on(async { tokio::time::timeout(TIMEOUT, status).await }).expect("the node responds in time")
    }

    fn open_files(&self) -> usize {
        fs::read_dir(format!("/proc/{}/fd", self.child.id())).expect("it runs").count()
    }
}

/// Regression test: a stopped terminal or a hung log driver blocked the threads that logged, and so stopped the audio.
#[test]
fn unread_log_output_does_not_block_the_node() {
    let (mut reader, writer) = io::pipe().unwrap();
    let setup = "ulimit -n 4000 && export AUTORADIO_LOG_LEVEL=h2=debug";
    let mut daemon = Daemon::start_after(setup, writer.try_clone().unwrap(), writer);
    // Each call logs its HTTP/2 frames, which take more than 1 KiB. A pipe holds 64 KiB.
    for _ in 0..200 {
        daemon.problems();
    }
    assert!(daemon.get("/healthz").unwrap().contains("200 OK"));
    assert!(Command::new("kill").arg(daemon.child.id().to_string()).status().unwrap().success());
    let code = wait("it ends", || daemon.child.try_wait().unwrap());
    assert!(code.success(), "{code}");
    let mut logged = String::new();
    reader.read_to_string(&mut logged).unwrap();
    assert!(
        logged.contains("created") && logged.lines().filter(|line| line.contains("h2::")).count() > 100,
        "{logged}"
    );
}

/// Regression test: closing the terminal killed the daemon at once. Its sources were cut off, and the other nodes had
/// to wait for an election.
#[test]
fn sighup_shuts_down_cleanly_unless_ignored() {
    let mut daemon = Daemon::start(4_000, Stdio::null(), Stdio::null());
    let mut spared = Daemon::start_after("trap '' HUP", Stdio::null(), Stdio::null());
    let signal = |name: &str, daemon: &Daemon| {
        assert!(Command::new("kill").args([name, &daemon.child.id().to_string()]).status().unwrap().success());
    };
    signal("-HUP", &spared);
    signal("-HUP", &daemon);
    let code = wait("it ends", || daemon.child.try_wait().unwrap());
    assert!(code.success(), "{code}");
    assert!(spared.get("/healthz").unwrap().contains("200 OK"));
    signal("-TERM", &spared);
    assert!(wait("it ends", || spared.child.try_wait().unwrap()).success());
}

/// Regression test: enough connections used up the descriptors that the next snapshot needed, which stopped the node.
#[test]
fn full_ports_leave_descriptors_for_the_node_and_the_limit_is_reported() {
    const FILES: u64 = 900;
    const MANY: usize = 400;
    assert!(open_files::raise(4_000) > 4 * MANY as u64 + 100, "this test opens many connections itself");
    let (mut reader, writer) = io::pipe().unwrap();
    let mut daemon = Daemon::start(FILES, Stdio::null(), writer);
    let status = daemon.get("/status.json").unwrap();
    assert!(status.contains("the open-file limit is 900,") && status.contains("LimitNOFILE="), "{status}");
    let all: Vec<_> =
        (0..MANY).flat_map(|_| daemon.ports.map(|port| TcpStream::connect_timeout(&port, TIMEOUT).ok())).collect();
    // Wait until the number of open files stops growing.
    let mut before = 0;
    let open = wait("the ports are full", || {
        let now = daemon.open_files();
        let same = now == std::mem::replace(&mut before, now);
        sleep(Duration::from_millis(300));
        // The node accepts a connection only after one second if the client sends nothing.
        (same && now > 300).then_some(now)
    });
    assert!(open as u64 + 200 < FILES, "{open} of {FILES} are open");
    assert!(daemon.child.try_wait().unwrap().is_none());
    drop(all);
    wait("it serves again", || daemon.get("/healthz").filter(|answer| answer.contains("200 OK")));
    drop(daemon);
    let mut logged = String::new();
    reader.read_to_string(&mut logged).unwrap();
    assert!(logged.contains("the open-file limit is 900,"), "{logged}");
}

/// Reads until the text ends with `end`.
fn read_to(stream: &mut TcpStream, end: &str) -> String {
    let (mut read, mut byte) = (Vec::new(), [0]);
    while !read.ends_with(end.as_bytes()) {
        let count = stream.read(&mut byte).unwrap_or_else(|error| panic!("{end:?} did not come: {error}"));
        assert!(count > 0, "the connection ended before {end:?}: {:?}", String::from_utf8_lossy(&read));
        read.extend_from_slice(&byte);
    }
    String::from_utf8_lossy(&read).into_owned()
}

/// Regression test: after a pause longer than the hold time, a node disconnected listeners whose source had just
/// returned.
#[test]
fn process_pause_does_not_count_towards_the_hold_time() {
    const HOLD: Duration = Duration::from_secs(6);
    let daemon = Daemon::start(4_000, Stdio::null(), Stdio::null());
    let url = format!("http://{}", daemon.ports[1]);
    let settings = MountSettings { hold_ms: Some(6_000), ..MountSettings::default() };
    let request =
        CreateMountRequest { name: "/live".into(), settings: Some(settings), ..CreateMountRequest::default() };
    let created = tokio::runtime::Runtime::new()
        .unwrap()
        .block_on(async { AdminClient::connect(url).await.unwrap().create_mount(request).await.unwrap().into_inner() });
    let login = base64::engine::general_purpose::STANDARD.encode(format!("source:{}", created.password));
    let connect = |request: &str| {
        let mut stream = TcpStream::connect_timeout(&daemon.http, TIMEOUT).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        stream.write_all(request.as_bytes()).unwrap();
        assert!(read_to(&mut stream, "\r\n\r\n").contains(" 200 OK"));
        stream
    };
    let put = format!("PUT /live HTTP/1.1\r\nHost: a\r\nAuthorization: Basic {login}\r\nContent-Type: a/b\r\n\r\n");
    let mut source = connect(&put);
    source.write_all(b"first;").unwrap();
    let mut listener = connect("GET /live HTTP/1.0\r\n\r\n");
    read_to(&mut listener, "first;");
    drop(source);
    let signal = |name: &str| {
        assert!(Command::new("kill").args([name, &daemon.child.id().to_string()]).status().unwrap().success());
    };
    signal("-STOP");
    sleep(HOLD + Duration::from_secs(1));
    signal("-CONT");
    let mut source = connect(&put);
    source.write_all(b"second;").unwrap();
    assert_eq!(read_to(&mut listener, "second;"), "second;");
}

#[test]
fn file_from_another_editor_applies_and_its_typo_is_reported_until_corrected() {
    let dir = tempfile::tempdir().unwrap();
    let (path, log) = (dir.path().join("default"), dir.path().join("log"));
    let start = b"\xef\xbb\xbfexport AUTORADIO_LOG_FORMAT=json  # gepr\xfcft\r\n";
    fs::write(&path, [start, &b"AUTORADIO_BWLIMT=400\r\n"[..]].concat()).unwrap();
    let export = format!("export AUTORADIO_ENVIRONMENT_FILES={}", path.display());
    let daemon = Daemon::start_after(&export, Stdio::null(), fs::File::create(&log).unwrap());
    let expected = "default:2: AUTORADIO_BWLIMT is ignored, because there is no such option; the closest match is AUTORADIO_BWLIMIT";
    wait("the status shows the typo", || daemon.problems().contains(expected).then_some(()));
    assert!(!daemon.get("/status.json").unwrap().contains("BWLIMT"), "the public page must not show the typo");
    let is_logged = |line: &str| line.starts_with('{') && line.contains(expected);
    wait("it is logged as JSON", || fs::read_to_string(&log).unwrap().lines().any(is_logged).then_some(()));
    fs::write(&path, start).unwrap();
    wait("the status is clear", || (!daemon.problems().contains("BWLIMT")).then_some(()));
}
