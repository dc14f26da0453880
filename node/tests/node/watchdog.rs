//! Tests the watchdog on child processes that freeze on purpose. Each child is this test binary, run with a scenario
//! name.
//!
//! The watchdog exists because one lock once froze a leader: it responded on no port, ignored SIGTERM, and had to be
//! killed by hand.

use std::{
    io::{BufRead, BufReader},
    os::unix::{net::UnixDatagram, process::ExitStatusExt},
    process::{Command, ExitStatus, Stdio},
    sync::{Mutex, mpsc},
    time::{Duration, Instant},
};

use autoradio_launcher::Process;
use autoradio_watchdog::{self as watchdog, EXIT_FROZEN, Timeouts};
use rustix::process::Signal;

use crate::support::TIMEOUT;

/// The variable that names the child's scenario. It is unset in a normal test run.
const SCENARIO: &str = "AUTORADIO_TEST_PART";

/// Short timeouts, to keep the tests fast. The watchdog's unit tests use the daemon's real values.
const TIMEOUTS: Timeouts =
    Timeouts { frozen: Duration::from_secs(2), computing: Duration::from_secs(60), ending: Duration::from_secs(2) };

/// A wait that is longer than the watchdog's `frozen` and `ending` timeouts.
const LONG: Duration = Duration::from_secs(5);

/// The lock on which a child blocks its threads. The child never releases it.
static LOCK: Mutex<()> = Mutex::new(());

/// Not a test: the entry point of the child processes.
#[test]
fn the_process() {
    let Ok(part) = std::env::var(SCENARIO) else { return };
    // Only the second signal may end this scenario, however late it comes.
    let timeouts =
        if part == "it awaits a second signal" { Timeouts { ending: TIMEOUT, ..TIMEOUTS } } else { TIMEOUTS };
    let (runtime, ending) = watchdog::runtime(timeouts).unwrap();
    let workers = runtime.metrics().num_workers();
    let block = |tasks: usize| {
        let (entered, has_entered) = mpsc::channel();
        for entered in vec![entered; tasks] {
            runtime.spawn(async move {
                entered.send(()).unwrap();
                drop(LOCK.lock());
            });
        }
        (0..tasks.min(workers)).for_each(|_| has_entered.recv_timeout(TIMEOUT).unwrap());
    };
    std::mem::forget(LOCK.lock());
    match part.as_str() {
        "one thread is blocked" => block(1),
        "all threads are blocked" => block(1_000),
        "all threads compute" => {
            for _ in 0..workers {
                runtime.spawn(async {
                    let began = Instant::now();
                    while began.elapsed() < LONG {
                        std::hint::spin_loop();
                    }
                });
            }
        }
        "it lives" => {}
        "it does not end" | "it awaits a second signal" => {
            ending.install(&watchdog::signals()).unwrap();
            // The handler has run when `raise` returns.
            signal_hook::low_level::raise(Signal::TERM.as_raw()).unwrap();
        }
        "it ends and does not come to it" => ending.begin(70),
        other => panic!("{other}?"),
    }
    println!("begun");
    match part.as_str() {
        "all threads compute" => std::thread::sleep(LONG + Duration::from_secs(1)),
        "it lives" => drop(std::io::read_to_string(std::io::stdin())),
        _ => {
            std::thread::sleep(TIMEOUT);
            // Dropping the runtime would wait for the blocked threads.
            runtime.shutdown_background();
        }
    }
}

/// Starts a child, and waits until it has set up its scenario.
fn start(part: &str, variables: &[(&str, &str)]) -> Process {
    let mut command = Command::new(std::env::current_exe().expect("the test has a path"));
    command
        .args(["--exact", "watchdog::the_process", "--nocapture"])
        .env(SCENARIO, part)
        .envs(variables.iter().copied());
    let mut child = Process::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()));
    let (stdout, (begun, has_begun)) = (child.0.stdout.take().expect("it is a pipe"), mpsc::channel());
    std::thread::spawn(move || {
        for line in BufReader::new(stdout).lines().map_while(Result::ok) {
            if line.contains("begun") {
                begun.send(()).expect("the test waits");
            }
        }
    });
    has_begun.recv_timeout(TIMEOUT).expect("it begins");
    child
}

/// Waits for the child to exit. Returns its exit status and standard error.
fn end(mut child: Process) -> (ExitStatus, String) {
    let status = child.wait_exit();
    (status, std::io::read_to_string(child.0.stderr.take().expect("it is a pipe")).expect("it is text"))
}

#[test]
fn blocked_thread_ends_the_process_with_diagnostics() {
    let (status, printed) = end(start("one thread is blocked", &[]));
    assert_eq!(status.code(), Some(EXIT_FROZEN.into()), "{printed}");
    assert!(
        printed.contains("is frozen: thread") && printed.contains("futex") && printed.contains("tokio-r"),
        "{printed}"
    );
}

#[test]
fn stalled_runtime_ends_the_process() {
    let (status, printed) = end(start("all threads are blocked", &[]));
    assert_eq!(status.code(), Some(EXIT_FROZEN.into()), "{printed}");
}

#[test]
fn busy_or_paused_process_is_not_frozen() {
    let computes = start("all threads compute", &[]);
    let mut stopped = start("it lives", &[]);
    stopped.signal(Signal::STOP);
    std::thread::sleep(LONG);
    stopped.signal(Signal::CONT);
    std::thread::sleep(Duration::from_secs(1));
    assert!(stopped.status().is_none(), "it goes on");
    drop(stopped.0.stdin.take());
    for child in [computes, stopped] {
        let (status, printed) = end(child);
        assert!(status.success(), "{status:?}: {printed}");
    }
}

#[test]
fn hung_shutdown_times_out_and_a_second_signal_ends_it_at_once() {
    let (once, twice) = (start("it does not end", &[]), start("it awaits a second signal", &[]));
    twice.signal(Signal::TERM);
    let (status, printed) = end(twice);
    assert_eq!(status.signal(), Some(Signal::TERM.as_raw()), "{printed}");
    let (status, printed) = end(once);
    assert_eq!(status.code(), Some(EXIT_FROZEN.into()), "{printed}");
    let (status, printed) = end(start("it ends and does not come to it", &[]));
    assert_eq!(status.code(), Some(70), "{printed}");
}

#[test]
fn systemd_watchdog_is_pinged_only_while_healthy() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let variables = [("NOTIFY_SOCKET", path.to_str().unwrap()), ("WATCHDOG_USEC", "1000000")];
    let expect_ping = |what: &str| {
        let mut bytes = [0; 64];
        let length = socket.recv(&mut bytes).expect(what);
        assert_eq!(&bytes[..length], b"WATCHDOG=1\n");
    };
    let mut lives = start("it lives", &variables);
    (0..3).for_each(|_| expect_ping("it says that it lives"));
    drop(lives.0.stdin.take());
    assert!(end(lives).0.success());
    socket.set_nonblocking(true).unwrap();
    let blocked = start("all threads are blocked", &variables);
    while socket.recv(&mut [0; 64]).is_ok() {}
    assert!(!end(blocked).0.success());
    let printed = std::iter::from_fn(|| socket.recv(&mut [0; 64]).ok()).count();
    assert!(printed <= 3, "it went on for {printed} times");
}
