//! Runs `etcd-fuzz` against three nodes while a stream is on air. No node may exit or become unresponsive, all members
//! must end up equal, and a listener must receive the stream without a gap. The test runs for two minutes;
//! `scripts/fuzz-etcd` runs it for an hour.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use autoradio_system::{Cluster, Encoding, Host, RawSource, Recording, TIMEOUT, program, wait_until};

use crate::chaos::number_from;

const HOSTS: usize = 3;
/// How long the fuzzer runs, unless `AUTORADIO_FUZZ_SECONDS` is set.
const SECONDS: u64 = 120;
/// Additional time for the fuzzer to compare the members.
const COMPARE_TIMEOUT: Duration = Duration::from_secs(120);
/// The mount that the listener plays. Its name sorts before all names that the fuzzer uses, so no generated range
/// includes it.
const MOUNT: &str = "/a-stream";
/// Extra audio for the time before and after the fuzzing.
const MARGIN_S: u64 = 180;

#[test]
#[ignore = "needs root and network namespaces"]
fn no_request_ends_or_freezes_a_node_or_parts_the_members() {
    let seconds = number_from("AUTORADIO_FUZZ_SECONDS").unwrap_or(SECONDS);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    let seed = number_from("AUTORADIO_FUZZ_SEED").unwrap_or(now);
    println!("AUTORADIO_FUZZ_SEED={seed} makes the same requests");
    let mut cluster = Cluster::up(HOSTS);
    let pids: Vec<u32> = (1..=HOSTS).map(|n| cluster.pid(n)).collect();
    let credentials = cluster.create_mount(1, MOUNT);
    let encoding = Encoding::Mp3;
    let length = u32::try_from(seconds + MARGIN_S).expect("less than a century");
    let file = encoding.make_file(&cluster.testbed.folder("audio"), length);
    let _source = RawSource::start(&cluster.testbed, encoding.mime(), &file, &credentials, &[Host::Node(1)]);
    wait_until("it is on air", TIMEOUT, || cluster.origin(3, MOUNT));
    let mut listener = Recording::start(&cluster.testbed, "fuzz.mp3", Host::Node(2), MOUNT);
    listener.wait_more(30_000, TIMEOUT);

    let (binary, duration, seed_text) =
        (program("etcd-fuzz").display().to_string(), seconds.to_string(), seed.to_string());
    let endpoints: Vec<_> = (1..=HOSTS).map(|n| format!("http://{}:2379", Host::Node(n).ip())).collect();
    let mut line = vec![binary.as_str(), &seed_text, &duration];
    line.extend(endpoints.iter().map(String::as_str));
    let mut fuzz = cluster.testbed.spawn(Host::Client, "etcd-fuzz.log", &line);
    wait_until("the requests' end", Duration::from_secs(seconds) + COMPARE_TIMEOUT, || (!fuzz.running()).then_some(()));
    let report = cluster.testbed.log("etcd-fuzz.log");
    println!("{report}");
    for (n, pid) in (1..=HOSTS).zip(pids) {
        assert!(cluster.is_running(n) && cluster.pid(n) == pid, "host{n} ended, seed {seed}: {}", cluster.log(n));
        let log = cluster.log(n);
        let broken = log.lines().find(|line| line.contains("panicked") || line.contains("which is a bug"));
        assert_eq!(broken, None, "host{n}, seed {seed}");
    }
    assert!(report.contains(" requests") && !report.contains("FAILED") && !report.contains("panicked"), "seed {seed}");

    listener.wait_more(30_000, TIMEOUT);
    assert!(listener.connected(), "the listener stays connected");
    let (sent, heard) = (
        std::fs::read(&file).expect("it was made"),
        std::fs::read(listener.finish(encoding)).expect("it was recorded"),
    );
    // Every frame is unique, so the first received bytes identify where the listener started.
    let first = &heard[..heard.len().min(2_000)];
    let from = sent.windows(first.len()).position(|piece| piece == first).expect("what was heard was sent");
    let same = heard.iter().zip(&sent[from..]).take_while(|(heard, sent)| heard == sent).count();
    assert_eq!(same, heard.len(), "a gap after {same} of {} bytes, seed {seed}", heard.len());
    println!("{} bytes were heard without a gap", heard.len());
}
