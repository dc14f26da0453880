//! Routine administration with radioctl, and the shipped Prometheus configuration.

use std::{fs, path::Path, process::Command};

use autoradio_system::{
    Cluster, Credentials, Encoding, FfmpegLoop, Host, Job, Recording, TIMEOUT, program, wait_until,
};
use serde_json::{Value, json};

/// Writes a file in the testbed's folder, and returns its path.
fn file(cluster: &Cluster, name: &str, text: &str) -> String {
    let path = cluster.testbed.folder("files").join(name);
    fs::write(&path, text).expect("it is written");
    path.display().to_string()
}

#[track_caller]
fn assert_radioctl(cluster: &Cluster, line: &[&str], code: i32, text: &str) {
    let (ended, out, err) = cluster.radioctl(1, line);
    assert!(ended == code && (out.contains(text) || err.contains(text)), "{line:?}: {ended}\n{out}{err}");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn apply_changes_all_mounts_or_none() {
    let cluster = Cluster::up_with(1, &["--icecast", "off"]);
    let apply = |text: &str, more: &[&str], code, said: &str| {
        assert_radioctl(&cluster, &[&["apply", "-f", &file(&cluster, "mounts.toml", text)], more].concat(), code, said);
    };
    let both = "['/a']\nfallback = ['/b']\nhold = '1m'\n['/b']\nfallback = ['/a']\n";
    apply(both, &["--dry-run"], 0, "2 to create");
    apply(&format!("{both}['/c']\nfallback = ['/none']"), &[], 2, "/c: there is no mount /none");
    assert_radioctl(&cluster, &["show-mount", "/a"], 3, "no mount");
    apply(both, &[], 0, "+ password = ");
    assert_radioctl(&cluster, &["dj", "create", "/a", "anna"], 0, "anna");
    apply(both, &[], 0, "0 created, 0 changed, 0 deleted, 2 unchanged");
    let one = "['/a']\nfallback = ['/b']\ntitle = 'A'";
    apply(one, &[], 0, "change /a\n  - hold = 60s\n  + title = A\n0 created, 1 changed, 0 deleted");
    assert_radioctl(&cluster, &["dj", "list", "/a"], 0, "anna");
    apply(one, &["--prune", "--yes"], 2, "/a: there is no mount /b");
    let many: String = (0..150).map(|n| format!("['/{n}']\n")).collect();
    apply(&many, &["--prune", "--yes"], 0, "150 created, 0 changed, 2 deleted");
    assert_radioctl(&cluster, &["check", "--mount", "/7"], 2, "CRITICAL - /7 is not on air");
    assert_radioctl(&cluster, &["check", "--nonsense"], 3, "UNKNOWN");
}

#[test]
#[ignore = "needs root and network namespaces"]
fn export_of_a_station_applies_without_a_change() {
    let cluster = Cluster::up_with(1, &["--icecast", "off"]);
    let station = "['/a']\nplaylist = ['night']\n['/a'.djs.anna]\npriority = 3\nuntil = '2099-01-01T00:00:00Z'\n\
                   ['/a'.shows.Jazz]\nslot = ['Tue 20:00-22:00']\ndj = ['anna']\nexpire = '3d'\n\
                   [playlists.night]\nfolder = ['Jazz']\nshuffle = true\ncrossfade = '3s'\n\
                   [[alerts]]\nchannel = 'ntfy'\nurl = 'http://127.0.0.1:9/secret-topic'\ndelay = '5m'\n";
    assert_radioctl(&cluster, &["apply", "-f", &file(&cluster, "station.toml", station)], 0, "0 changed");
    let socket = cluster.socket(1).display().to_string();
    let output =
        std::process::Command::new(program("radioctl")).args(["--socket", &socket, "export"]).output().unwrap();
    let export = String::from_utf8(output.stdout).unwrap();
    assert!(["anna", "Jazz", "night", "ntfy"].iter().all(|name| export.contains(name)), "{export}");
    assert!(!export.contains("secret-topic"), "{export}");
    let path = file(&cluster, "export.toml", &export);
    assert_radioctl(&cluster, &["apply", "-f", &path, "--prune", "--yes"], 0, "0 created, 0 changed, 0 deleted");
}

#[test]
#[ignore = "needs root, network namespaces and ffmpeg"]
fn imported_password_works_and_events_cover_all_nodes() {
    let cluster = Cluster::up_with(2, &["--icecast", "off"]);
    let xml = "<icecast><mount><mount-name>/live.mp3</mount-name><password>as-before</password></mount></icecast>";
    assert_radioctl(&cluster, &["import", &file(&cluster, "icecast.xml", xml)], 0, "1 created");
    let (radioctl, socket) = (program("radioctl").display().to_string(), cluster.socket(1).display().to_string());
    let _events = cluster.testbed.spawn(Host::Node(1), "events", &[&radioctl, "--socket", &socket, "events"]);
    let wait_event =
        |text: &str| wait_until(text, TIMEOUT, || cluster.testbed.log("events").contains(text).then_some(()));
    wait_event("host2: receiving events");
    // A node announces no event for a source that was on air before the node reported ready.
    wait_until("both have reported twice", TIMEOUT, || {
        ["host1", "host2"].iter().all(|name| cluster.member(1, name)["uptime_s"].as_u64() >= Some(2)).then_some(())
    });
    let login = Credentials { mount: "/live.mp3".into(), username: "source".into(), password: "as-before".into() };
    let _encoder = FfmpegLoop::start(&cluster.testbed, Encoding::Mp3, &login, &[Host::Node(2)]);
    wait_event("source-up     host2  /live.mp3");
    wait_until("it is OK", TIMEOUT, || (cluster.radioctl(1, &["check", "--mount", "/live.mp3"]).0 == 0).then_some(()));
    let title = "http://source:as-before@10.77.0.1/admin/metadata?mode=updinfo&mount=/live.mp3&song=One";
    assert!(cluster.testbed.exec(Host::Client, &["curl", "--noproxy", "*", "-sf", title]).status.success());
    wait_event("title=\"One\"");
    let listener = Recording::start(&cluster.testbed, "heard", Host::Node(2), "/live.mp3");
    wait_event("listener-in   host2");
    wait_until("it is counted", TIMEOUT, || (cluster.member(1, "host2")["listeners"] == 1).then_some(()));
    assert_radioctl(&cluster, &["drain", "host2", "--wait", "1s"], 7, "listeners left: 1");
    drop(listener);
    assert_radioctl(&cluster, &["drain", "host2", "--wait", "1m"], 0, "is drained");
    wait_event("listener-out  host2");
}

/// Serves the parent zone, without a delegation, with NSD on the client host.
fn parent_zone(cluster: &Cluster) -> Job {
    let zone = file(cluster, "zone", "$TTL 1\n@ SOA ns root 1 60 60 60 1\n@ NS ns\nns A 10.77.0.100\n");
    let none =
        ["username", "pidfile", "database", "zonelistfile", "xfrdfile"].map(|it| format!("{it}: \"\"\n")).concat();
    let config = format!(
        "server:\nip-address: 10.77.0.100\nxfrdir: {}\n{none}remote-control:\ncontrol-enable: no\nzone:\nname: test\nzonefile: {zone}\n",
        cluster.testbed.folder("files").display()
    );
    cluster.testbed.spawn(Host::Client, "nsd", &["/usr/sbin/nsd", "-d", "-c", &file(cluster, "nsd.conf", &config)])
}

#[test]
#[ignore = "needs root, network namespaces, nsd, unbound and icecast2"]
fn doctor_prints_a_working_delegation_and_detects_a_firewall() {
    let cluster = Cluster::up_with(2, &["--icecast", "auto"]);
    let doctor = |topic: &str, severity: &str, text: &str| {
        let find_fix = || {
            let all = cluster.json(1, &["doctor", "--resolver", "127.0.0.1"]);
            let is_it =
                |it: &&Value| it["topic"] == topic && it["severity"] == severity && it.to_string().contains(text);
            all["findings"].as_array()?.iter().find(is_it)?["cure"].as_str().map(str::to_owned)
        };
        wait_until(text, TIMEOUT, find_fix).0
    };
    let config = "server:\ninterface: 127.0.0.1\nusername: \"\"\nchroot: \"\"\npidfile: \"\"\nuse-syslog: no\n\
                  module-config: iterator\nlocal-zone: test. nodefault\nstub-zone:\nname: test\nstub-addr: 10.77.0.100\n";
    let config = file(&cluster, "unbound.conf", config);
    let parent = parent_zone(&cluster);
    wait_until("NSD runs", TIMEOUT, || cluster.testbed.log("nsd").contains("nsd started").then_some(()));
    let _resolver = cluster.testbed.spawn(Host::Node(1), "unbound", &["/usr/sbin/unbound", "-d", "-c", &config]);
    let cure = doctor("delegation", "problem", "test does not delegate radio.test to host1.radio.test, host2");
    let zone = fs::read_to_string(cluster.testbed.folder("files").join("zone")).unwrap();
    file(&cluster, "zone", &format!("{zone}{}\n", cure.split_once('\n').unwrap().1));
    assert!(Command::new("kill").args(["-HUP", &parent.pid().to_string()]).status().unwrap().success());
    doctor("delegation", "ok", "resolves to 10.77.0.");
    doctor("ports", "ok", "All 8 public ports");
    doctor("icecast", "ok", "host1, host2: Icecast 2.");
    doctor("certificates", "ok", "the peer TLS certificate is valid");
    cluster.testbed.script(&["close", "2", "80"]);
    doctor("ports", "problem", "Port 80/tcp of host2 (10.77.0.2) is not reachable from host1");
}

#[test]
#[ignore = "needs promtool"]
fn promtool_passes_the_alerts_and_the_dashboards_queries() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/monitoring");
    let dashboard: Value = serde_json::from_slice(&fs::read(dir.join("dashboard.json")).unwrap()).unwrap();
    let targets = dashboard["panels"].as_array().unwrap().iter().flat_map(|it| it["targets"].as_array().unwrap());
    let rule = |(n, it): (usize, &Value)| json!({"record": format!("query{n}"), "expr": it["expr"]});
    let rules = json!({"groups": [{"name": "dashboard", "rules": targets.enumerate().map(rule).collect::<Vec<_>>()}]});
    let queries = tempfile::NamedTempFile::new().unwrap();
    fs::write(&queries, rules.to_string().replace("$__rate_interval", "1m")).unwrap();
    let queries = queries.path().to_str().unwrap();
    // The token's file exists only on a station's Prometheus.
    let config = ["check", "config", "--syntax-only", "prometheus.yml"];
    for line in [&config[..], &["check", "rules", queries], &["test", "rules", "alerts.test.yml"]] {
        let output = Command::new("promtool").args(line).current_dir(&dir).output().unwrap();
        assert!(output.status.success(), "{line:?}: {output:?}");
    }
}
