//! The history agrees with a script of 200 listeners, although the origin is killed.

mod listeners;

use std::{thread::sleep, time::Duration};

use autoradio_system::{Cluster, Credentials, Encoding, Host, RawSource, TIMEOUT, wait_until};
use serde_json::{Value, json};

use self::listeners::{Group, MOUNT, listen_by_hls, listen_by_http};

/// How far the end of an HLS session may lie after the last fetch: half a segment, and the delay of the fetch's report.
const HLS_END_MARGIN: Duration = Duration::from_secs(5);
/// Lengthens the sessions, so that scheduling delays on a busy machine are a small part of the 1 % tolerance.
const STEADY_LISTENING: Duration = Duration::from_secs(18);
/// How far the cluster times of two nodes may differ on a busy machine. One node dates a play, and another its listeners.
const CLOCK_MARGIN: Duration = Duration::from_secs(1);

fn set_title(cluster: &Cluster, credentials: &Credentials, n: usize, query: &str) {
    let login = format!("{}:{}", credentials.username, credentials.password);
    let url = format!("http://{}/admin/metadata?mode=updinfo&mount={MOUNT}&{query}", Host::Node(n).ip());
    let output = cluster.testbed.exec(Host::Client, &["curl", "--silent", "--fail", "--user", &login, &url]);
    assert!(output.status.success(), "{output:?}");
}

/// Each play's text and audience, as node `n` reports them.
fn audiences(cluster: &Cluster, n: usize) -> Value {
    let history = cluster.json(n, &["history", MOUNT]);
    history["plays"].as_array().into_iter().flatten().map(|play| json!([play["text"], play["listeners"]])).collect()
}

fn wait_for_audiences(cluster: &Cluster, n: usize, expected: &Value) {
    let mut shown = Value::Null;
    wait_until(&format!("host{n} reports the audiences {expected}"), TIMEOUT, || {
        let found = audiences(cluster, n);
        if found != shown {
            println!("host{n}: {found}");
            shown = found;
        }
        sleep(Duration::from_millis(300));
        (shown == *expected).then_some(())
    });
}

/// Sets a title, and waits until the play log has it. Listeners who left before do not count for the new play, and those
/// who join afterwards do not count for the previous one.
fn start_play(cluster: &Cluster, credentials: &Credentials, query: &str, text: &str) {
    sleep(CLOCK_MARGIN);
    set_title(cluster, credentials, 3, query);
    wait_until(&format!("a play of {text}"), TIMEOUT, || {
        sleep(Duration::from_millis(200));
        (audiences(cluster, 2).as_array()?.last()?[0] == text).then_some(())
    });
    sleep(CLOCK_MARGIN);
}

#[test]
#[ignore = "needs root and network namespaces"]
fn history_matches_200_scripted_listeners_when_the_origin_dies() {
    let mut cluster = Cluster::up(3);
    let credentials = cluster.create_mount(2, MOUNT);
    let file = Encoding::Mp3.make_file(&cluster.testbed.folder("audio"), 240);
    let _source = RawSource::start(&cluster.testbed, "audio/mpeg", &file, &credentials, &[1, 2].map(Host::Node));
    wait_until("on air at host1", TIMEOUT, || (cluster.origin(3, MOUNT)? == "host1").then_some(()));
    cluster.testbed.enter(Host::Client);

    start_play(&cluster, &credentials, "artist=Ann&title=One&isrc=US-RC1-76-07839", "Ann - One");
    // A third of these listeners start at host1, and fail over when it dies.
    let regulars = Group::start(90, |n, stop| listen_by_http(&format!("VLC/3 regular {n}"), &[1 + n % 3, 2], stop));
    let stranded = Group::start(3, |n, stop| listen_by_http(&format!("mpv stranded {n}"), &[1], stop));
    let early = Group::start(30, |n, stop| listen_by_http(&format!("mpv early {n}"), &[2 + n % 2], stop));
    let hls = Group::start(50, |n, stop| listen_by_hls(n, 2 + n % 2, stop));
    wait_for_audiences(&cluster, 2, &json!([["Ann - One", 173]]));
    let mut listened = early.stop();
    wait_until("the early listeners have left", TIMEOUT, || {
        (cluster.json(2, &["show-mount", MOUNT])["mount"]["listeners"] == 143).then_some(())
    });

    start_play(&cluster, &credentials, "song=%3DBob+-+Two&album=Z%C3%BCrich&label=L", "=Bob - Two");
    // These listeners share an address and a user agent with regular listeners.
    let twins = Group::start(10, |n, stop| listen_by_http(&format!("VLC/3 regular {}", 3 * n + 1), &[3], stop));
    wait_for_audiences(&cluster, 2, &json!([["Ann - One", 173], ["=Bob - Two", 153]]));
    sleep(STEADY_LISTENING);
    cluster.kill(1);
    wait_until("on air at host2", TIMEOUT, || (cluster.origin(3, MOUNT)? == "host2").then_some(()));
    listened += stranded.stop() + hls.stop() + twins.stop();
    sleep(HLS_END_MARGIN);

    start_play(&cluster, &credentials, "song=Jingle", "Jingle");
    let late = Group::start(17, |n, stop| listen_by_http(&format!("mpv late {n}"), &[2 + n % 2], stop));
    let expected = json!([["Ann - One", 173], ["=Bob - Two", 153], ["Jingle", 107]]);
    wait_for_audiences(&cluster, 2, &expected);
    listened += regulars.stop() + late.stop();

    for n in [2, 3] {
        wait_for_audiences(&cluster, n, &expected);
        check_totals(&cluster, n, listened);
    }
    check_reports(&cluster);
}

fn check_totals(cluster: &Cluster, n: usize, listened: Duration) {
    // The total stops growing when the ends of all sessions have reached the node.
    let mut previous = Value::Null;
    let (total, _) = wait_until("the total is final", TIMEOUT, || {
        sleep(Duration::from_millis(1_500));
        let total = cluster.json(n, &["stats", "--from", "1h", "--by", "player"])["total"].take();
        let hours = std::mem::replace(&mut previous, total["listener_hours"].clone());
        (hours.is_number() && hours == previous).then_some(total)
    });
    let (recorded_s, scripted_s) = (total["listener_hours"].as_f64().unwrap_or(0.0) * 3_600.0, listened.as_secs_f64());
    println!("host{n}: {recorded_s:.0} s recorded, {scripted_s:.0} s scripted");
    assert!((recorded_s / scripted_s - 1.0).abs() < 0.01, "{recorded_s} s recorded, {scripted_s} s scripted");
    assert_eq!((&total["unique_listeners"], &total["sessions"]), (&json!(190), &json!(200)), "{total}");
}

fn check_reports(cluster: &Cluster) {
    let csv = cluster.radioctl_ok(3, &["history", MOUNT, "-o", "csv"]);
    assert!(csv.contains(",Ann,One,,,USRC17607839,") && csv.contains(",'=Bob,Two,Zürich,L,"), "{csv}");
    // The plays are reported in the month in which they began, so a run across the end of a month has two reports.
    let history = cluster.json(3, &["history", MOUNT]);
    let report = |play: usize| {
        let month = history["plays"][play]["start"].as_str().and_then(|start| start.get(..7)).unwrap_or_default();
        cluster.radioctl(3, &["report", "soundexchange", "--month", month])
    };
    let ((code, file, _), (_, _, notices)) = (report(0), report(2));
    assert!(code == 0 && file.contains("^ANN^|^ONE^|^USRC17607839^|^^|^^|173"), "{file}");
    assert!(notices.contains("missing in 1 play;") && notices.contains("Jingle"), "{notices}");
}
