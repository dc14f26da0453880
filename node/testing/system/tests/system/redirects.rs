//! With proxying off, sources and listeners use the nodes' Icecasts. `AUTORADIO_TEST_ICECAST=PROGRAM` selects another
//! Icecast binary.

use autoradio_system::{
    Cluster, Credentials, Encoding, Host, Recording, TIMEOUT, Tone, detect_tones, raise_priority, wait_until,
};

fn cluster(hosts: usize) -> Cluster {
    let icecast = std::env::var("AUTORADIO_TEST_ICECAST").unwrap_or_else(|_| "auto".into());
    let cluster =
        Cluster::up_with(hosts, &["--icecast", &icecast, "--enable-icecast-proxy=false", "--bwlimit", "10000"]);
    // The client host cannot resolve the cluster's domain.
    let _output = cluster.radioctl_ok(1, &["cluster", "unset", "domain"]);
    wait_until("all Icecasts run", TIMEOUT, || {
        (1..=hosts).all(|n| cluster.member(1, &format!("host{n}"))["icecast"] == "running").then_some(())
    });
    cluster
}

/// Runs a shell command on the client host. Returns whether it succeeded, and its output.
fn sh(cluster: &Cluster, line: &str) -> (bool, String) {
    let output = cluster.testbed.exec(Host::Client, &["timeout", "40", "sh", "-c", line]);
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

fn wait_answer(cluster: &Cluster, curl: &str, text: &str) {
    wait_until(&format!("{text:?} from {curl}"), TIMEOUT, || {
        sh(cluster, &format!("curl -sig -m 2 {curl}")).1.contains(text).then_some(())
    });
}

fn wait_shown(cluster: &Cluster, mount: &str, field: &str, value: impl Into<serde_json::Value>) {
    let value = value.into();
    wait_until(&format!("{field} {value}"), TIMEOUT, || {
        (cluster.json(3, &["show-mount", mount])["mount"][field] == value).then_some(())
    });
}

#[test]
#[ignore = "needs root, network namespaces and icecast2"]
fn source_at_one_icecast_plays_at_all_and_listeners_survive_its_node() {
    let mut cluster = cluster(3);
    let live = cluster.create_mount(1, "/live.mp3");
    wait_answer(&cluster, "-X SOURCE http://host1/live.mp3", " 307 ");
    let _redirected = Tone::start(&cluster.testbed, Encoding::Mp3, &live, Host::Node(1), 400);
    cluster.wait_log(1, "source redirected to an Icecast");
    let mut listeners = [2, 3].map(|n| {
        let url = format!("http://10.77.0.{n}:8000/live.mp3");
        wait_answer(&cluster, &url, " 200 OK");
        Recording::at(&cluster.testbed, &format!("at{n}.mp3"), &url)
    });
    wait_shown(&cluster, "/live.mp3", "source", Host::Client.ip());
    wait_shown(&cluster, "/live.mp3", "listeners", 2);
    wait_answer(&cluster, "http://host2/live.mp3", ":8000/live.mp3\r\n");
    wait_answer(&cluster, "http://host2/_stream/live.mp3", " 200 OK");
    for player in ["ffmpeg -v error -t 1 -i URL -f null -", "mpv --no-config --ao=null --length=1 URL"] {
        let (played, said) = sh(&cluster, &player.replace("URL", "http://host2/live.mp3"));
        assert!(played, "{player}: {said}");
    }
    let title = "'http://host1:8000/admin/metadata?mode=updinfo&mount=/live.mp3&song=A%E2%80%93B'";
    wait_answer(&cluster, &format!("-u source:wrong {title}"), " 401 ");
    wait_answer(&cluster, &format!("-u source:{} {title}", live.password), " 200 OK");
    wait_answer(&cluster, "-H Icy-MetaData:1 http://host3:8000/live.mp3", "StreamTitle='A–B'");
    wait_answer(&cluster, "-X SOURCE -u source:wrong http://host2:8000/live.mp3", " 401 ");
    wait_answer(
        &cluster,
        "-d action=source -u icecast:wrong http://host2/admin/icecast-login?mount=/live.mp3",
        " 401 ",
    );

    cluster.kill(1);
    let direct = Tone::of(&cluster.testbed, Encoding::Mp3, &live, "10.77.0.2:8000", "sine=frequency=800:r=48000");
    wait_shown(&cluster, "/live.mp3", "origin", "host2");
    listeners[1].wait_more(48_000, TIMEOUT);
    // The source's connection stalls without closing. Its first reconnect must succeed.
    direct.stall();
    let mut direct = Tone::of(&cluster.testbed, Encoding::Mp3, &live, "10.77.0.2:8000", "sine=frequency=1200:r=48000");
    listeners[1].wait_more(48_000, TIMEOUT);
    let _output = cluster.radioctl_ok(3, &["reset-password", "/live.mp3", "--yes"]);
    wait_until("the source is cut off", TIMEOUT, || (!direct.sends()).then_some(()));
    assert!(listeners.iter_mut().all(Recording::connected), "also at the Icecast that the source left");
    for n in [2, 3] {
        let heard = detect_tones(&cluster.testbed.folder("recordings").join(format!("at{n}.mp3")));
        assert_eq!(heard.iter().map(|(hz, _)| *hz).filter(|hz| *hz > 0).collect::<Vec<_>>(), [400, 800, 1_200]);
    }
}

#[test]
#[ignore = "needs root, network namespaces and icecast2"]
fn libshout_connects_on_both_ports_and_listeners_are_balanced() {
    // A node whose load report is late would get no listeners.
    raise_priority();
    let cluster = cluster(3);
    let [_at_front, mut at_icecast] = [("/a.ogg", 80, "/_stream"), ("/b.ogg", 8000, "")].map(|(path, port, prefix)| {
        let Credentials { password, .. } = cluster.create_mount(1, path);
        wait_answer(&cluster, &format!("-X SOURCE http://host1{path}"), " 307 ");
        let line = format!(
            "gst-launch-1.0 -q audiotestsrc is-live=true wave=pink-noise ! audioconvert ! vorbisenc ! oggmux ! \
             shout2send ip=10.77.0.1 port={port} mount={prefix}{path} password={password}"
        );
        let source = cluster.testbed.spawn(Host::Client, &format!("shout{port}.log"), &["sh", "-c", &line]);
        (1..=3).for_each(|n| wait_answer(&cluster, &format!("http://host{n}:8000{path}"), "OggS"));
        source
    });
    wait_answer(&cluster, "http://host2/a.ogg", " 302 ");
    let crowd = "curl -s -Z --parallel-immediate --parallel-max 250 'http://host2/a.ogg?[1-250]'";
    let (_, sent) = sh(&cluster, &format!("{crowd} & {crowd}; wait"));
    let counts = [1, 2, 3].map(|n| sent.matches(&format!("10.77.0.{n}:8000")).count());
    println!("500 listeners: {counts:?}");
    assert!(counts.iter().all(|count| (150..=183).contains(count)), "{counts:?}");
    let _output = cluster.radioctl_ok(3, &["delete-mount", "/b.ogg", "--yes"]);
    wait_until("the source is cut off", TIMEOUT, || (!at_icecast.running()).then_some(()));
}

#[test]
#[ignore = "needs root, network namespaces and icecast2"]
fn icecast_accepts_the_configuration_for_any_names_and_titles() {
    let cluster = cluster(1);
    let mut rng = fastrand::Rng::with_seed(15);
    let mut text =
        |of: &str| -> String { (0..12).filter_map(|_| rng.choice(of.chars().collect::<Vec<_>>())).collect() };
    for _ in 0..20 {
        let (path, title) =
            (format!("/{}x", text("a&;'[]{}$=+*é–")), format!("x{}", text("<>&\"']!- #{}\\%é\u{ffff}")));
        let _output = cluster.radioctl_ok(1, &["create-mount", &path, "--title", &title, "--url", &title]);
    }
    let _output =
        cluster.radioctl_ok(1, &["create-mount", "/relay", "--relay", "http://a.example/", "--relay-on-demand"]);
    let last = cluster.create_mount(1, "/é&b=c+d.mp3");
    let last = Credentials { mount: "/%C3%A9&b=c+d.mp3".into(), ..last };
    wait_answer(&cluster, &format!("-X SOURCE 'http://host1{}'", last.mount), " 307 ");
    let _source = Tone::start(&cluster.testbed, Encoding::Mp3, &last, Host::Node(1), 400);
    wait_answer(&cluster, &format!("-L 'http://host1{}'", last.mount), " 200 OK");
    let log = std::fs::read(cluster.data_dir(1).join("icecast/error.log")).expect("it has a log");
    let log = String::from_utf8_lossy(&log);
    // Ignore the warning that the host name is not a domain, which is true in this test.
    let is_complaint =
        |line: &&str| line.contains(" CONFIG/") && !line.contains("INFO") && !line.contains("<hostname>");
    assert_eq!(log.lines().filter(is_complaint).collect::<Vec<_>>(), [""; 0]);
}
