//! Tests the watchdog on child processes that freeze on purpose. Each child is this test binary, run with a scenario
//! name.
//!
//! The watchdog exists because one lock once froze a leader: it responded on no port, ignored SIGTERM, and had to be
//! killed by hand.

use std::{
    io::{BufRead, BufReader, Read},
    os::unix::{net::UnixDatagram, process::ExitStatusExt},
    process::{Child, Command, ExitStatus, Stdio},
    sync::{Arc, Mutex, mpsc},
    time::{Duration, Instant},
};

use autoradio_node::watchdog::{self, EXIT_FROZEN, Patience};
use rustix::process::{Pid, Signal, kill_process};

use crate::support::LIMIT;

/// The variable that names the child's scenario. It is unset in a normal test run.
const PART: &str = "AUTORADIO_TEST_PART";

/// Short timeouts, to keep the tests fast. The watchdog's unit tests use the daemon's real values.
const PATIENCE: Patience =
    Patience { frozen: Duration::from_secs(2), computing: Duration::from_secs(60), ending: Duration::from_secs(2) };

/// Longer than the `frozen` and `ending` timeouts.
const LONG: Duration = Duration::from_secs(5);

/// Not a test: the entry point of the child processes.
#[test]
fn the_process() {
    let Ok(part) = std::env::var(PART) else { return };
    let (runtime, ending) = watchdog::runtime(PATIENCE).unwrap();
    let lock = Arc::new(Mutex::new(()));
    let held = lock.clone().lock_owned();
    let blocked = |tasks: usize| {
        for _ in 0..tasks {
            let lock = lock.clone();
            runtime.spawn(async move { drop(lock.lock()) });
        }
    };
    println!("begun");
    match part.as_str() {
        "one thread is blocked" => blocked(1),
        "all threads are blocked" => blocked(1_000),
        "all threads compute" => {
            for _ in 0..runtime.metrics().num_workers() {
                runtime.spawn(async {
                    let began = Instant::now();
                    while began.elapsed() < LONG {
                        std::hint::spin_loop();
                    }
                });
            }
            std::thread::sleep(LONG + Duration::from_secs(1));
            return;
        }
        "it lives" => {
            let mut line = String::new();
            std::io::stdin().read_line(&mut line).unwrap();
            return;
        }
        "it does not end" => ending.heed(&watchdog::signals()).unwrap(),
        "it ends and does not come to it" => ending.begin(70),
        other => panic!("{other}?"),
    }
    std::thread::sleep(LIMIT);
    drop(held);
}

/// Holds a lock through a handle that does not borrow the mutex.
trait LockOwned {
    fn lock_owned(self) -> mpsc::Sender<()>;
}

impl LockOwned for Arc<Mutex<()>> {
    /// Starts a thread that holds the lock until the returned sender is dropped.
    fn lock_owned(self) -> mpsc::Sender<()> {
        let ((keeper, kept), (locked, is_locked)) = (mpsc::channel::<()>(), mpsc::channel());
        std::thread::spawn(move || {
            let _guard = self.lock();
            locked.send(()).expect("the test can be set up");
            let _dropped = kept.recv();
        });
        is_locked.recv().expect("the test can be set up");
        keeper
    }
}

fn start(part: &str, variables: &[(&str, &str)]) -> Child {
    let mut child = Command::new(std::env::current_exe().expect("the test can be set up"))
        .args(["--exact", "watchdog::the_process", "--nocapture"])
        .env(PART, part)
        .envs(variables.iter().copied())
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the test can be set up");
    let (stdout, (begun, has_begun)) = (child.stdout.take().expect("the test can be set up"), mpsc::channel());
    std::thread::spawn(move || {
        for line in BufReader::new(stdout).lines().map_while(Result::ok) {
            if line.contains("begun") {
                begun.send(()).expect("the test can be set up");
            }
        }
    });
    has_begun.recv_timeout(LIMIT).expect("it begins");
    child
}

/// Waits for the child to exit, with a timeout. Returns its exit status and standard error.
fn end(mut child: Child) -> (ExitStatus, String) {
    let began = Instant::now();
    while child.try_wait().expect("the test can be set up").is_none() {
        if began.elapsed() > LIMIT {
            child.kill().expect("the test can be set up");
            panic!("it did not end");
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    let mut said = String::new();
    child.stderr.take().expect("the test can be set up").read_to_string(&mut said).expect("the test can be set up");
    (child.wait().expect("the test can be set up"), said)
}

fn signal(child: &Child, signal: Signal) {
    kill_process(Pid::from_child(child), signal).expect("the test can be set up");
}

#[test]
fn one_blocked_thread_ends_the_process_and_it_says_what_it_knows() {
    let (status, said) = end(start("one thread is blocked", &[]));
    assert_eq!(status.code(), Some(EXIT_FROZEN.into()), "{said}");
    assert!(said.contains("is frozen: thread") && said.contains("futex") && said.contains("tokio-r"), "{said}");
}

#[test]
fn a_runtime_that_runs_nothing_ends_the_process() {
    let (status, said) = end(start("all threads are blocked", &[]));
    assert_eq!(status.code(), Some(EXIT_FROZEN.into()), "{said}");
}

#[test]
fn who_computes_or_was_stopped_is_not_frozen() {
    let computes = start("all threads compute", &[]);
    let mut stopped = start("it lives", &[]);
    signal(&stopped, Signal::STOP);
    std::thread::sleep(LONG);
    signal(&stopped, Signal::CONT);
    std::thread::sleep(Duration::from_secs(1));
    assert!(stopped.try_wait().unwrap().is_none(), "it goes on");
    drop(stopped.stdin.take());
    for child in [computes, stopped] {
        let (status, said) = end(child);
        assert!(status.success(), "{status:?}: {said}");
    }
}

#[test]
fn a_process_that_does_not_end_is_ended_and_at_once_when_asked_again() {
    let (once, twice) = (start("it does not end", &[]), start("it does not end", &[]));
    std::thread::sleep(Duration::from_millis(500));
    signal(&once, Signal::TERM);
    signal(&twice, Signal::TERM);
    std::thread::sleep(Duration::from_millis(200));
    let asked = Instant::now();
    signal(&twice, Signal::TERM);
    let (status, said) = end(twice);
    assert_eq!(status.signal(), Some(Signal::TERM.as_raw()), "{said}");
    assert!(asked.elapsed() < PATIENCE.ending, "at once");
    let (status, said) = end(once);
    assert_eq!(status.code(), Some(EXIT_FROZEN.into()), "{said}");
    let (status, said) = end(start("it ends and does not come to it", &[]));
    assert_eq!(status.code(), Some(70), "{said}");
}

#[test]
fn systemd_hears_that_all_is_well_only_while_it_is() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    let variables = [("NOTIFY_SOCKET", path.to_str().unwrap()), ("WATCHDOG_USEC", "1000000")];
    let heard = |what: &str| {
        let mut bytes = [0; 64];
        let length = socket.recv(&mut bytes).expect(what);
        assert_eq!(&bytes[..length], b"WATCHDOG=1\n");
    };
    let mut lives = start("it lives", &variables);
    (0..3).for_each(|_| heard("it says that it lives"));
    drop(lives.stdin.take());
    assert!(end(lives).0.success());
    socket.set_nonblocking(true).unwrap();
    while socket.recv(&mut [0; 64]).is_ok() {}
    assert!(!end(start("all threads are blocked", &variables)).0.success());
    let said = std::iter::from_fn(|| socket.recv(&mut [0; 64]).ok()).count();
    assert!(said <= 3, "it went on for {said} times");
}

//~ PATIENCE>TIMEOUTS PART>SCENARIO said>printed heard>expect_ping one_blocked_thread_ends_the_process_and_it_says_what_it_knows>blocked_thread_ends_the_process_with_diagnostics a_runtime_that_runs_nothing_ends_the_process>stalled_runtime_ends_the_process who_computes_or_was_stopped_is_not_frozen>busy_or_paused_process_is_not_frozen a_process_that_does_not_end_is_ended_and_at_once_when_asked_again>hung_shutdown_times_out_and_a_second_signal_ends_it_at_once systemd_hears_that_all_is_well_only_while_it_is>systemd_watchdog_is_pinged_only_while_healthy
