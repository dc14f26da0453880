//! The daily export of listener sessions, against a real S3 server.

use std::{
    fs,
    io::Read,
    path::Path,
    thread::sleep,
    time::{Duration, UNIX_EPOCH},
};

use autoradio_archive::{Archives, garage::Garage};
use autoradio_history_db::{Connection, Detail, Record, Store};
use autoradio_system::{Cluster, Host, wait_until};
use flate2::read::GzDecoder;

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;
/// Longer than the pauses between the attempts of an export.
const TIMEOUT: Duration = Duration::from_secs(90);

/// Makes node `n` restore a backup with a session of two hours at each of the times.
fn restore(cluster: &Cluster, n: usize, writer: u64, starts_ms: &[i64]) {
    let session = |(id, start_ms): (u64, &i64)| Record {
        id,
        mount: "/live.mp3".into(),
        start_ms: *start_ms,
        end_ms: Some(start_ms + 2 * HOUR_MS),
        detail: Detail::Connection(Connection { listener: 100 * writer + id, ..Connection::default() }),
    };
    let (records, folder): (Vec<_>, _) = ((0..).zip(starts_ms).map(session).collect(), cluster.data_dir(n));
    let heartbeat_ms = records.iter().filter_map(|record| record.end_ms).max().expect("there are sessions");
    let store = Store::open(folder.join("backup.db"), "former", writer);
    store.and_then(|mut store| store.write(&records, heartbeat_ms)).expect("the backup is written");
    fs::rename(folder.join("backup.db"), folder.join("history/restore.db")).expect("the backup is moved");
}

/// The number of sessions in each exported file, in order of the dates. Returns `None` if a request fails.
fn exported(garage: &Garage) -> Option<Vec<usize>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let archive = Archives::default().get(&garage.settings()).await.ok()?;
        let mut counts = Vec::new();
        for object in archive.list("sessions").await.ok()?.objects {
            let date = object.name.strip_suffix(".csv.gz").expect("the folder has only CSV files");
            let (file, mut csv) = (archive.get(&format!("sessions/{}", object.name)).await.ok()?, String::new());
            GzDecoder::new(&file[..]).read_to_string(&mut csv).expect("the file is compressed text");
            assert!(csv.starts_with("mount,start,end,listened_s,"), "{csv}");
            assert!(csv.lines().skip(1).all(|line| line.starts_with(&format!("/live.mp3,{date}T"))), "{csv}");
            counts.push(csv.lines().count() - 1);
        }
        Some(counts)
    })
}

fn wait_for_files(garage: &Garage, counts: &[usize]) {
    wait_until(&format!("files with {counts:?} sessions"), TIMEOUT, || {
        sleep(Duration::from_millis(300));
        (exported(garage)? == counts).then_some(())
    });
}

/// The number of a node that reports a failed export, as node `n` sees it.
fn failing_exporter(cluster: &Cluster, n: usize) -> Option<usize> {
    let status = cluster.status(n);
    let mut problems = status["problems"].as_array()?.iter().filter_map(|problem| problem.as_str());
    let problem = problems.find(|problem| problem.contains("the export of listener sessions is queued"))?;
    (1..=3).find(|n| problem.contains(&format!("host{n}")))
}

fn has_file(folder: &Path, name: &str) -> bool {
    folder.join("history").join(name).exists()
}

#[test]
#[ignore = "needs root and network namespaces"]
fn export_survives_an_outage_and_the_exporters_death_and_adds_late_sessions() {
    let mut cluster = Cluster::up(3);
    cluster.testbed.enter(Host::Client);
    let Some(mut garage) = Garage::start(Host::Client.ip().parse().expect("an address")) else { return };
    garage.stop();
    let settings = garage.settings();
    let key = settings.credentials.as_ref().map(|key| format!("{}:{}", key.id, key.secret)).expect("Garage has a key");
    for (name, value) in [
        ("archive-credentials", key.as_str()),
        ("archive-endpoint", &settings.endpoint),
        ("archive-region", &settings.region),
        ("archive", &settings.url),
        ("history-retention", "1d"),
    ] {
        let (code, _, error) = cluster.etcdctl(1, &["put", &format!("autoradio/cluster/{name}"), value]);
        assert_eq!(code, 0, "{error}");
    }
    let now_ms = i64::try_from(UNIX_EPOCH.elapsed().expect("the clock is set").as_millis()).expect("it is not 2^63");
    let day_ms = now_ms / DAY_MS * DAY_MS - 5 * DAY_MS;
    // These sessions are past their retention. The last one crosses midnight.
    restore(&cluster, 2, 1, &[day_ms + HOUR_MS, day_ms + 5 * HOUR_MS, day_ms + 23 * HOUR_MS]);
    wait_until("the restore", TIMEOUT, || has_file(&cluster.data_dir(2), "restored.db").then_some(()));
    // A restarted node applies the retention after a few seconds, and then sets this metric.
    cluster.kill(2);
    cluster.restart(2);
    wait_until("host2 has applied the retention", TIMEOUT, || {
        sleep(Duration::from_millis(300));
        let (_, metrics, _) = cluster.exec(2, &["curl", "--silent", "http://127.0.0.1:2379/metrics"]);
        metrics.lines().find_map(|line| {
            line.strip_prefix("autoradio_history_database_bytes ")?.parse().ok().filter(|n: &u64| *n > 0)
        })
    });
    let by_hour = cluster.json(2, &["stats", "--from", "7d", "--by", "hour"]);
    assert_eq!(by_hour["total"]["listener_hours"], 6.0, "{}", by_hour["warnings"]);

    let (exporter, _) = wait_until("the status reports the outage", TIMEOUT, || failing_exporter(&cluster, 1));
    let survivor = exporter % 3 + 1;
    cluster.kill(exporter);
    garage.restart();
    wait_for_files(&garage, &[3, 1]);

    let _ = cluster.radioctl_ok(survivor, &["cluster", "set", "history-retention", "400d"]);
    restore(&cluster, survivor, 2, &[day_ms + 3 * DAY_MS + HOUR_MS]);
    wait_for_files(&garage, &[3, 1, 1]);
    wait_until("the restore", TIMEOUT, || (!has_file(&cluster.data_dir(survivor), "restore.db")).then_some(()));
    restore(&cluster, survivor, 3, &[day_ms + 3 * DAY_MS + 9 * HOUR_MS]);
    wait_for_files(&garage, &[3, 1, 2]);
    let secret = &settings.credentials.expect("Garage has a key").secret;
    assert!((1..=3).all(|n| !cluster.log(n).contains(secret)));
}
