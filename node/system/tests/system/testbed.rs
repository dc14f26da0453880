//! The testbed itself: a test that is killed leaves nothing that runs.

use std::{
    io::{BufRead, BufReader, Read},
    os::unix::process::CommandExt,
    path::Path,
    process::{Command, Stdio},
    time::Duration,
};

use autoradio_system::{Host, Testbed, wait_until};
use rustix::process::{Pid, Signal, kill_process_group};

/// Set for the copy of this test that is killed.
const VICTIM: &str = "AUTORADIO_TEST_VICTIM";
const SOON: Duration = Duration::from_secs(30);

fn victim() {
    let testbed = Testbed::up(1);
    let job = testbed.spawn(Host::Node(1), "job.log", &["sh", "-c", "echo there; exec sleep 600"]);
    wait_until("it is on its host", SOON, || testbed.log("job.log").contains("there").then_some(()));
    println!("\njob {}", job.pid());
    std::io::stdin().read_to_end(&mut Vec::new()).expect("its input can be read");
}

/// What tests that ran into their time limits had left once made all later ones run into theirs.
#[test]
#[ignore = "needs root and network namespaces"]
fn what_a_killed_test_has_started_ends_with_it() {
    if std::env::var_os(VICTIM).is_some() {
        return victim();
    }
    let folder = tempfile::tempdir().unwrap();
    let mut line = Command::new(std::env::current_exe().unwrap());
    line.args(["--ignored", "--nocapture", "what_a_killed_test"]).env(VICTIM, "1").env("TMPDIR", folder.path());
    let mut test = line.process_group(0).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut said = BufReader::new(test.stdout.take().unwrap()).lines().map_while(Result::ok);
    let job = said.find_map(|line| line.strip_prefix("job ").map(str::to_owned)).expect("it has started its job");
    // A process that has ended has none, also while nobody has waited for it.
    let runs = || Path::new(&format!("/proc/{job}/exe")).exists();
    let host = format!("/run/netns/autoradio-{}n0-switch", test.id());
    assert!(runs() && Path::new(&host).exists());

    kill_process_group(Pid::from_child(&test), Signal::KILL).unwrap();
    test.wait().unwrap();
    wait_until("its job and its testbed are gone", SOON, || (!runs() && !Path::new(&host).exists()).then_some(()));
}
