//! Tests that need the daemon in its own process: standard output and error, signals, and open files.

use std::{
    fs,
    io::{self, Read, Write},
    net::TcpStream,
    process::Command,
    thread::sleep,
    time::Duration,
};

use autoradio_launcher::{LoopbackNode, Process, TIMEOUT, wait_until};
use autoradio_proto::admin::{CreateMountRequest, MountSettings, StatusRequest, admin_client::AdminClient};
use autoradio_runtime::open_files;
use data_encoding::BASE64;
use rustix::process::Signal;

use crate::support::NODE;

/// Runs the shell code `setup` and then `init`, and waits until the node is healthy. Bindings are dropped in reverse
/// order, so the process ends before its folder is removed.
fn start(setup: &str) -> (LoopbackNode, Process) {
    let node = LoopbackNode::new(NODE, "one");
    let process = Process::spawn(&mut node.command(setup, "init"));
    node.wait_log("created");
    node.wait_healthy();
    (node, process)
}

/// The problems that `radioctl status` shows.
fn problems(node: &LoopbackNode) -> String {
    let status = async {
        let mut admin =
            AdminClient::connect(format!("http://{}", node.clients)).await.expect("the client port is open");
        admin.status(StatusRequest {}).await.expect("the node reports its status").into_inner().problems.concat()
    };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime starts");
    runtime.block_on(async { tokio::time::timeout(TIMEOUT, status).await }).expect("the node responds in time")
}

/// Regression test: a stopped terminal or a hung log driver blocked the threads that logged, and so stopped the audio.
#[test]
fn unread_log_output_does_not_block_the_node() {
    let (mut reader, writer) = io::pipe().unwrap();
    let setup = "ulimit -n 4000 && export AUTORADIO_LOG_LEVEL=h2=debug";
    let node = LoopbackNode::new(NODE, "one");
    let mut process = Process::spawn(node.command(setup, "init").stdout(writer.try_clone().unwrap()).stderr(writer));
    node.wait_healthy();
    // Each call logs its HTTP/2 frames, which take more than 1 KiB. A pipe holds 64 KiB.
    for _ in 0..200 {
        problems(&node);
    }
    node.wait_healthy();
    process.signal(Signal::TERM);
    let code = process.wait_exit();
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
    let (_node, mut process) = start("ulimit -n 4000");
    let (node, mut spared) = start("trap '' HUP");
    spared.signal(Signal::HUP);
    process.signal(Signal::HUP);
    let code = process.wait_exit();
    assert!(code.success(), "{code}");
    node.wait_healthy();
    spared.signal(Signal::TERM);
    assert!(spared.wait_exit().success());
}

/// Regression test: enough connections used up the descriptors that the next snapshot needed, which stopped the node.
#[test]
fn full_ports_leave_descriptors_for_the_node_and_the_limit_is_reported() {
    const FILES: u64 = 900;
    const MANY: usize = 400;
    assert!(open_files::raise(4_000) > 4 * MANY as u64 + 100, "this test opens many connections itself");
    let (node, mut process) = start(&format!("ulimit -n {FILES}"));
    let is_reported =
        |status: &String| status.contains("the open-file limit is 900,") && status.contains("LimitNOFILE=");
    wait_until("the status shows the limit", TIMEOUT, || Some(problems(&node)).filter(is_reported));
    let ports = [node.http, node.clients, node.peers, node.dns];
    let all: Vec<_> =
        (0..MANY).flat_map(|_| ports.map(|port| TcpStream::connect_timeout(&port, TIMEOUT).ok())).collect();
    // Wait until the number of open files stops growing.
    let mut before = 0;
    let (open, _) = wait_until("the ports are full", TIMEOUT, || {
        let now = fs::read_dir(format!("/proc/{}/fd", process.0.id())).unwrap().count();
        let same = now == std::mem::replace(&mut before, now);
        sleep(Duration::from_millis(300));
        // The node accepts a connection only after one second if the client sends nothing.
        (same && now > 300).then_some(now)
    });
    assert!(open as u64 + 200 < FILES, "{open} of {FILES} are open");
    assert!(process.status().is_none());
    drop(all);
    node.wait_healthy();
    node.wait_log("the open-file limit is 900,");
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
    let (node, process) = start("ulimit -n 4000");
    let url = format!("http://{}", node.clients);
    let settings = MountSettings { hold_ms: Some(6_000), ..MountSettings::default() };
    let request =
        CreateMountRequest { name: "/live".into(), settings: Some(settings), ..CreateMountRequest::default() };
    let created = tokio::runtime::Runtime::new()
        .unwrap()
        .block_on(async { AdminClient::connect(url).await.unwrap().create_mount(request).await.unwrap().into_inner() });
    let login = BASE64.encode(format!("source:{}", created.password).as_bytes());
    let connect = |request: &str| {
        let mut stream = TcpStream::connect_timeout(&node.http, TIMEOUT).unwrap();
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
    process.signal(Signal::STOP);
    sleep(HOLD + Duration::from_secs(1));
    process.signal(Signal::CONT);
    let mut source = connect(&put);
    source.write_all(b"second;").unwrap();
    assert_eq!(read_to(&mut listener, "second;"), "second;");
}

#[test]
fn file_from_another_editor_applies_and_its_typo_is_reported_until_corrected() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("default");
    let first_line = b"\xef\xbb\xbfexport AUTORADIO_LOG_FORMAT=json  # gepr\xfcft\r\n";
    fs::write(&path, [first_line, &b"AUTORADIO_BWLIMT=400\r\n"[..]].concat()).unwrap();
    let export = format!("export AUTORADIO_ENVIRONMENT_FILES={}", path.display());
    let (node, _process) = start(&export);
    let expected = "default:2: AUTORADIO_BWLIMT is ignored, because there is no such option; the closest match is AUTORADIO_BWLIMIT";
    wait_until("the status shows the typo", TIMEOUT, || problems(&node).contains(expected).then_some(()));
    assert!(!node.get("/status.json").unwrap().contains("BWLIMT"), "the public page must not show the typo");
    let is_logged = |line: &str| line.starts_with('{') && line.contains(expected);
    wait_until("it is logged as JSON", TIMEOUT, || node.log().lines().any(is_logged).then_some(()));
    fs::write(&path, first_line).unwrap();
    wait_until("the status is clear", TIMEOUT, || (!problems(&node).contains("BWLIMT")).then_some(()));
}

#[test]
fn check_config_names_the_mistake_in_a_file_of_any_name_and_creates_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (path, data) = (dir.path().join("tmp1234"), dir.path().join("data"));
    let check = |text: &str| {
        fs::write(&path, text).unwrap();
        let mut command = Command::new(NODE);
        command.env_clear().env("AUTORADIO_ENVIRONMENT_FILES", "none").env("AUTORADIO_DATA_DIR", &data);
        let output = command.arg("check-config").arg(&path).args(["--", "--name=one", "--public-ip=127.0.0.1"]);
        let output = output.output().unwrap();
        (output.status.success(), String::from_utf8(output.stderr).unwrap())
    };
    for good in ["", "max-clients = 5\n", "AUTORADIO_MAX_CLIENTS=5\n"] {
        let (is_valid, errors) = check(good);
        assert!(is_valid, "{good}: {errors}");
    }
    for (bad, cause) in [
        ("max-client = 5\n", "max-client"),
        ("max-clients = \"many\"\n", "many"),
        ("AUTORADIO_BWLIMT=400\n", "AUTORADIO_BWLIMIT"),
        ("http-listen = \"192.0.2.77:80\"\n", "not an address of this machine"),
    ] {
        let (is_valid, errors) = check(bad);
        assert!(!is_valid && errors.contains(cause), "{bad}: {errors}");
    }
    assert!(!data.exists());
}
