//! Alerts and webhooks, against aiosmtpd and a mock of the chat services.

use std::{
    fs,
    ops::Range,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use autoradio_system::{Cluster, Encoding, Host, Job, OwnCa, RawSource, TIMEOUT, Tone, record_time, wait_until};
use serde_json::{Value, json};

const DELAY: Duration = Duration::from_secs(15);
/// The goal for a message's arrival after its delay. A scenario of the simulator asserts it.
const LATENESS_MAX: Duration = Duration::from_secs(10);

/// Starts a cluster that trusts the receiver's certificate, and the receiver on the client host.
fn start(nodes: usize) -> (Cluster, Job) {
    let mut cluster = Cluster::idle(nodes, &["--icecast", "off"]);
    let (ca, ip) = (OwnCa::make(&cluster.testbed.folder("ca")), Host::Client.ip());
    ca.certify("mail", &format!("IP:{ip}"));
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/system/alerts/receiver.py");
    let line = ["/usr/bin/python3", script, &ip, &ca.path("mail.pem"), &ca.path("mail.key")];
    let receiver = cluster.testbed.spawn(Host::Client, "receiver.log", &line);
    (1..=nodes).for_each(|n| {
        cluster.set_command_prefix(n, vec!["env".into(), format!("SSL_CERT_FILE={}", ca.path("ca.pem"))])
    });
    cluster.form(nodes);
    wait_for(&cluster, "ready", 1);
    (cluster, receiver)
}

fn http_url(path: &str) -> String {
    format!("http://{}:8099{path}", Host::Client.ip())
}

fn mail_url(password: &str) -> String {
    format!("smtp://radio%40example.org:{password}@{}:2587", Host::Client.ip())
}

/// Adds an alert or a hook, and returns its id.
fn add(cluster: &Cluster, kind: &str, arguments: &[&str]) -> String {
    let out = cluster.radioctl_ok(1, &[&["-o", "json", kind, "add"], arguments].concat());
    serde_json::from_str::<Value>(&out).expect("JSON")[kind]["id"].to_string()
}

/// The requests whose path starts with `path`.
fn received(cluster: &Cluster, path: &str) -> Vec<Value> {
    let log = cluster.testbed.log("receiver.log");
    let all = log.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    all.filter(|request| text(&request["path"]).starts_with(path)).collect()
}

fn wait_for(cluster: &Cluster, path: &str, count: usize) -> Vec<Value> {
    let enough = || Some(received(cluster, path)).filter(|requests| requests.len() >= count);
    wait_until(&format!("{path} has got {count} requests"), DELAY + TIMEOUT, enough).0
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn now() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock is past 1970")
}

/// Waits for the messages with these states and conditions, which must be the next ones.
/// Their delay ends at some moment within `due`.
fn expect(cluster: &Cluster, seen: &mut usize, due: Range<Duration>, expected: &[&str]) -> Vec<Value> {
    let new = wait_for(cluster, "/json", *seen + expected.len()).split_off(*seen);
    let name = |request: &Value| format!("{} {}", text(&request["body"]["state"]), text(&request["body"]["condition"]));
    let mut names: Vec<_> = new.iter().map(name).collect();
    names.sort();
    assert_eq!(names, expected, "{new:#?}");
    for request in &new {
        let arrived = Duration::from_millis(request["time_ms"].as_u64().expect("a time"));
        assert!(arrived >= due.start, "{request} came before its delay had passed");
        let late = arrived.saturating_sub(due.end);
        record_time(&format!("alert after its delay: {}", name(request)), late, LATENESS_MAX);
    }
    *seen += new.len();
    new
}

/// Waits until node `n` lists this many incidents for each alert.
fn wait_for_incidents(cluster: &Cluster, n: usize, count: usize) {
    let has_count = |alert: &Value| alert["incidents"].as_array().is_some_and(|all| all.len() == count);
    let is_listed = || cluster.json(n, &["alert", "list"])["alerts"].as_array()?.iter().all(has_count).then_some(());
    wait_until(&format!("host{n} lists {count} incidents"), TIMEOUT, is_listed);
}

fn wait_on_air(cluster: &Cluster) {
    let is_on_air = || cluster.status(1)["mounts"][0]["playing"]["kind"] == "source";
    wait_until("the source is on air", TIMEOUT, || is_on_air().then_some(()));
}

#[test]
#[ignore = "needs root and network namespaces"]
fn dead_air_a_death_and_a_rolling_restart_send_exactly_their_messages() {
    let ((mut cluster, _receiver), mut seen) = (start(2), 0);
    let mount = cluster.create_mount(1, "/live.mp3");
    let _ = cluster.radioctl_ok(1, &["edit-mount", "/live.mp3", "--silence-after", "2s"]);
    // The disk of the machine that runs the test may really be filling up.
    let options =
        ["--delay", &format!("{DELAY:?}"), "--on", "dead-air,fallback,missed-show,node-down,no-majority,one-copy"];
    add(&cluster, "alert", &[&["json", &http_url("/json")], &options[..]].concat());
    add(
        &cluster,
        "alert",
        &[&["mail", &mail_url("SECRET%2F1"), "--to", "gone@example.org", "--to", "owner@example.org"], &options[..]]
            .concat(),
    );
    let file = Encoding::Mp3.make_file(&cluster.testbed.folder("audio"), 10);
    fs::write(&file, fs::read(&file).expect("the audio").repeat(30)).expect("five minutes of audio");

    let started = now();
    let silence = Tone::of(&cluster.testbed, Encoding::Mp3, &mount, &Host::Node(2).ip(), "anullsrc=r=48000");
    cluster.wait_log(2, "has been silent");
    let message = &expect(&cluster, &mut seen, started + DELAY..now() + DELAY, &["firing dead-air"])[0]["body"];
    assert!(text(&message["text"]).contains("Listeners of /live.mp3 hear silence.\nCheck the encoder"), "{message}");
    let (dead, survivor) = if message["node"] == "host1" { (1, 2) } else { (2, 1) };
    wait_for_incidents(&cluster, survivor, 1);
    silence.end();
    let (started, hosts) = (now(), [survivor, dead].map(Host::Node));
    let _source = RawSource::start(&cluster.testbed, Encoding::Mp3.mime(), &file, &mount, &hosts);
    wait_on_air(&cluster);
    expect(&cluster, &mut seen, started..now(), &["resolved dead-air"]);
    wait_for_incidents(&cluster, survivor, 0);

    // The node that has sent the messages so far loses its power.
    let started = now();
    cluster.testbed.script(&["unplug", &dead.to_string()]);
    cluster.kill(dead);
    let firing = ["firing no-majority", "firing node-down", "firing one-copy"];
    expect(&cluster, &mut seen, started + DELAY..now() + DELAY, &firing);
    wait_for_incidents(&cluster, survivor, 3);
    let started = now();
    cluster.testbed.script(&["heal", &dead.to_string()]);
    cluster.restart(dead);
    cluster.wait_healthy(dead);
    expect(&cluster, &mut seen, started..now(), &["resolved no-majority", "resolved node-down", "resolved one-copy"]);
    wait_for_incidents(&cluster, survivor, 0);

    for n in [survivor, dead] {
        assert_eq!(cluster.terminate(n), 0);
        cluster.restart(n);
        cluster.wait_healthy(n);
        wait_on_air(&cluster);
    }
    // A new heartbeat starts when a restarted node may send, so any message about the restarts has come before it.
    add(&cluster, "alert", &["heartbeat", &http_url("/beat")]);
    wait_for(&cluster, "/beat", 1);
    let mails = wait_for(&cluster, "mail", seen);
    let sorted = |requests: Vec<Value>, pointer: &str| {
        let mut titles: Vec<_> = requests.iter().map(|it| it.pointer(pointer).map(Value::to_string)).collect();
        titles.sort();
        titles
    };
    assert_eq!(mails.len(), 8);
    assert_eq!(sorted(mails, "/headers/Subject"), sorted(received(&cluster, "/json"), "/body/title"));
}

#[test]
#[ignore = "needs root and network namespaces"]
fn every_channel_delivers_and_failures_show_without_secrets() {
    let (cluster, _receiver) = start(1);
    let _ = cluster.radioctl_ok(1, &["cluster", "set", "station-name", "Radio Ü @all"]);
    let file = cluster.testbed.folder("backup").join("file");
    fs::write(&file, "").expect("a file");
    let _ = cluster.radioctl_ok(1, &["cluster", "set", "backup", &file.join("nightly").display().to_string()]);
    add(&cluster, "alert", &["json", &http_url("/backup"), "--on", "backup", "--delay", "5s"]);
    add(&cluster, "alert", &["heartbeat", &http_url("/beat"), "--every", "5s"]);
    let test = |kind: &str, arguments: &[&str]| cluster.radioctl(1, &[kind, "test", &add(&cluster, kind, arguments)]);
    for (channel, field) in [("slack", "text"), ("mattermost", "text"), ("discord", "content"), ("telegram", "text")] {
        let (url, chat) = (http_url(&format!("/{channel}/botSECRET/sendMessage")), ["--to", "-100"]);
        assert_eq!(
            test("alert", &[&[channel, &url], &chat[..if channel == "telegram" { 2 } else { 0 }]].concat()).0,
            0
        );
        let body = &received(&cluster, &format!("/{channel}"))[0]["body"];
        assert!(text(&body[field]).starts_with("Radio Ü @\u{200b}all: Test of an alert\nThis is a test"), "{body}");
    }
    assert_eq!(test("alert", &["ntfy", &http_url("/SECRET")]).0, 0);
    assert!(text(&received(&cluster, "/SECRET?title=Radio")[0]["body"]).starts_with("This is a test"));
    assert_eq!(
        test("alert", &["mail", &mail_url("SECRET%2F1"), "--to", "a@example.org", "--to", "b@example.org"]).0,
        0
    );
    let mail = &received(&cluster, "mail")[0];
    assert_eq!(
        [&mail["headers"]["Subject"], &mail["headers"]["From"]],
        ["Radio Ü @all: Test of an alert", "radio@example.org"]
    );
    assert_eq!(mail["to"], json!(["a@example.org", "b@example.org"]));

    let mount = cluster.create_mount(1, "/live.mp3");
    let template = http_url("/air?key=SECRET&artist={artist}&title={title}");
    assert_eq!(test("hook", &["title", &template, "--mount", "/live.mp3"]).0, 0);
    let request = &received(&cluster, "/air")[0];
    assert_eq!([&request["method"], &request["path"]], ["GET", "/air?key=SECRET&artist=autoradio&title=Test"]);
    add(&cluster, "hook", &["source-up", &http_url("/broken/SECRET")]);
    // A cluster announces no source in its first second. The first heartbeat comes later.
    wait_for(&cluster, "/beat", 1);
    let _tone = Tone::start(&cluster.testbed, Encoding::Mp3, &mount, Host::Node(1), 400);
    assert_eq!(wait_for(&cluster, "/broken", 1)[0]["body"]["reason"], "connected");

    let (code, _, mut shown) = test("alert", &["mail", &mail_url("SECRET"), "--to", "a@example.org"]);
    assert!(code == 1 && shown.contains("535"), "{code} {shown}");
    let has_both = |status: &String| status.contains("HTTP 400") && status.contains("535");
    shown += &wait_until("the status has both failures", TIMEOUT, || {
        Some(cluster.radioctl(1, &["status"]).1).filter(has_both)
    })
    .0;
    let lists = cluster.radioctl_ok(1, &["alert", "list"]) + &cluster.radioctl_ok(1, &["hook", "list"]);
    assert!(has_both(&lists), "{lists}");
    for command in [&["alert", "list"][..], &["hook", "list"], &["audit"]] {
        shown += &cluster.json(1, command).to_string();
    }
    shown +=
        &(lists + &cluster.log(1) + &fs::read_to_string(cluster.data_dir(1).join("alerts.json")).expect("the ledger"));
    assert!(!shown.contains("SECRET"), "{shown}");

    assert!(text(&wait_for(&cluster, "/backup", 1)[0]["body"]["title"]).ends_with("The nightly backup is failing"));
    assert_eq!(wait_for(&cluster, "/beat", 2)[1]["method"], "GET");
}
