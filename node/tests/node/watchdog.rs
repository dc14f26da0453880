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

use autoradio_watchdog::{self as watchdog, EXIT_FROZEN, Timeouts};
use rustix::process::{Pid, Signal, kill_process};

use crate::support::TIMEOUT;

/// The variable that names the child's scenario. It is unset in a normal test run.
const SCENARIO: &str = "AUTORADIO_TEST_PART";

/// Short timeouts, to keep the tests fast. The watchdog's unit tests use the daemon's real values.
const TIMEOUTS: Timeouts =
    Timeouts { frozen: Duration::from_secs(2), computing: Duration::from_secs(60), ending: Duration::from_secs(2) };

/// A wait that is longer than the watchdog's `frozen` and `ending` timeouts.
const LONG: Duration = Duration::from_secs(5);

/// Not a test: the entry point of the child processes.
#[test]
fn the_process() {
    let Ok(part) = std::env::var(SCENARIO) else { return };
    let (runtime, ending) = watchdog::runtime(TIMEOUTS).unwrap();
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
        "it does not end" => ending.install(&watchdog::signals()).unwrap(),
        "it ends and does not come to it" => ending.begin(70),
        other => panic!("{other}?"),
    }
    std::thread::sleep(TIMEOUT);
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
        .env(SCENARIO, part)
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
    has_begun.recv_timeout(TIMEOUT).expect("it begins");
    child
}

/// Waits for the child to exit, with a timeout. Returns its exit status and standard error.
fn end(mut child: Child) -> (ExitStatus, String) {
    let began = Instant::now();
    while child.try_wait().expect("the test can be set up").is_none() {
        if began.elapsed() > TIMEOUT {
            child.kill().expect("the test can be set up");
            panic!("it did not end");
        }
        std::thread::sleep(Duration::from_millis(20));
    }
    let mut printed = String::new();
    child.stderr.take().expect("the test can be set up").read_to_string(&mut printed).expect("the test can be set up");
    (child.wait().expect("the test can be set up"), printed)
}

fn signal(child: &Child, signal: Signal) {
    kill_process(Pid::from_child(child), signal).expect("the test can be set up");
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
    signal(&stopped, Signal::STOP);
    std::thread::sleep(LONG);
    signal(&stopped, Signal::CONT);
    std::thread::sleep(Duration::from_secs(1));
    assert!(stopped.try_wait().unwrap().is_none(), "it goes on");
    drop(stopped.stdin.take());
    for child in [computes, stopped] {
        let (status, printed) = end(child);
        assert!(status.success(), "{status:?}: {printed}");
    }
}

#[test]
fn hung_shutdown_times_out_and_a_second_signal_ends_it_at_once() {
    let (once, twice) = (start("it does not end", &[]), start("it does not end", &[]));
    std::thread::sleep(Duration::from_millis(500));
    signal(&once, Signal::TERM);
    signal(&twice, Signal::TERM);
    std::thread::sleep(Duration::from_millis(200));
    let asked = Instant::now();
    signal(&twice, Signal::TERM);
    let (status, printed) = end(twice);
    assert_eq!(status.signal(), Some(Signal::TERM.as_raw()), "{printed}");
    assert!(asked.elapsed() < TIMEOUTS.ending, "at once");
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
    drop(lives.stdin.take());
    assert!(end(lives).0.success());
    socket.set_nonblocking(true).unwrap();
    while socket.recv(&mut [0; 64]).is_ok() {}
    assert!(!end(start("all threads are blocked", &variables)).0.success());
    let printed = std::iter::from_fn(|| socket.recv(&mut [0; 64]).ok()).count();
    assert!(printed <= 3, "it went on for {printed} times");
}
