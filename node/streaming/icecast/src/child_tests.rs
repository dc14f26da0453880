//! Tests the supervisor with shell scripts in place of Icecast. `live_tests` uses the real program.

use std::{fs, net::TcpListener, os::unix::fs::PermissionsExt};

use autoradio_launcher::free_addr;
use autoradio_runtime::child::TERM_TIMEOUT;

use super::*;

const TIMEOUT: Duration = Duration::from_secs(15);

struct Fixture {
    dir: tempfile::TempDir,
    state: SharedState,
    starts: prometheus_client::metrics::counter::Counter,
    stop: CancellationToken,
    handover: CancellationToken,
    config: watch::Sender<String>,
    listen: SocketAddr,
    task: Option<tokio::task::JoinHandle<()>>,
}

impl Fixture {
    /// Starts a supervisor for a shell script, which runs in the child's directory.
    fn start(script: &str, listen: SocketAddr) -> Self {
        Self::start_with_interval(script, listen, HEALTH_CHECK_INTERVAL)
    }

    fn start_with_interval(script: &str, listen: SocketAddr, health_check_interval: Duration) -> Self {
        // The child may run as another user, who needs access to the script.
        let dir = tempfile::tempdir().unwrap();
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
        let path = dir.path().join("program");
        fs::write(&path, format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        let (config, receiver) = watch::channel("<first/>".to_owned());
        let (state, stop, handover) = (SharedState::default(), CancellationToken::new(), CancellationToken::new());
        let starts = prometheus_client::metrics::counter::Counter::default();
        let mut supervisor = ChildSupervisor {
            program: Program::new(path, dir.path().join("icecast")),
            listen,
            is_port_released: watch::channel(false).1,
            config: receiver,
            state: state.clone(),
            starts: starts.clone(),
            stop: stop.clone(),
            handover: handover.clone(),
            health_check_interval,
        };
        let task = Some(tokio::spawn(async move { supervisor.run().await }));
        Self { dir, state, starts, stop, handover, config, listen, task }
    }

    /// Starts a script that creates the file `started`, and waits until it counts as running. Also returns its port.
    async fn running(script: &str) -> (Self, TcpListener) {
        let fixture = Self::start(script, free_addr());
        let port = fixture.listen_once_started().await;
        fixture.until("running", |fixture| fixture.state.get() == State::Running).await;
        (fixture, port)
    }

    /// Opens the port on the script's behalf once the script has started.
    async fn listen_once_started(&self) -> TcpListener {
        self.until("the script", |fixture| fixture.dir.path().join("icecast/started").exists()).await;
        TcpListener::bind(self.listen).expect("the port is still free")
    }

    async fn until(&self, what: &str, mut test: impl FnMut(&Self) -> bool) {
        let began = Instant::now();
        while !test(self) {
            assert!(began.elapsed() < TIMEOUT, "timed out waiting for {what}; the state is {}", self.state.get());
            sleep(Duration::from_millis(20)).await;
        }
    }

    fn read_file(&self, file: &str) -> String {
        fs::read_to_string(self.dir.path().join("icecast").join(file)).unwrap_or_default()
    }

    async fn stop(mut self) -> SharedState {
        self.stop.cancel();
        timeout(TIMEOUT, self.task.take().unwrap()).await.expect("the supervisor stops").unwrap();
        self.state.clone()
    }
}

#[tokio::test]
async fn crash_is_reported_and_restarted() {
    let fixture = Fixture::start("echo one; echo 'port is bad' >&2; exit 3", free_addr());
    fixture.until("a restart", |fixture| fixture.starts.get() >= 2).await;
    fixture.until("the reason", |fixture| fixture.state.get().to_string().contains("exited with status 3")).await;
    let status = fixture.state.get().to_string();
    assert!(status.starts_with("restarting in ") && status.contains("port is bad"), "{status}");
    assert_eq!(fixture.stop().await.get(), State::Off);
}

#[tokio::test]
async fn reload_sends_sighup_and_stop_sends_sigterm() {
    let script = "trap 'cat icecast.xml >> hup' HUP; trap 'echo bye > term; exit 0' TERM; \
                  touch started; while :; do sleep 0.05; done";
    let (mut fixture, _port) = Fixture::running(script).await;
    fixture.config.send_replace("<second/>".into());
    fixture.until("a hang-up", |fixture| fixture.read_file("hup") == "<second/>").await;
    fixture.config.send_replace("<third/>".into());
    fixture.config.send_replace("<fourth/>".into());
    fixture.until("one hang-up for two changes", |fixture| fixture.read_file("hup") == "<second/><fourth/>").await;
    assert_eq!(fixture.starts.get(), 1);
    fixture.stop.cancel();
    timeout(TIMEOUT, fixture.task.take().unwrap()).await.expect("the supervisor stops").unwrap();
    assert_eq!(fixture.read_file("term"), "bye\n");
    assert_eq!(fixture.state.get(), State::Off);
}

#[tokio::test]
async fn handover_kills_the_child_without_waiting_for_it() {
    let script = "trap 'echo bye > term; exit 0' TERM; touch started; while :; do sleep 0.05; done";
    let (mut fixture, _port) = Fixture::running(script).await;
    fixture.handover.cancel();
    fixture.stop.cancel();
    timeout(TIMEOUT, fixture.task.take().unwrap()).await.expect("the supervisor stops").unwrap();
    assert_eq!((fixture.read_file("term").as_str(), fixture.state.get()), ("", State::Off));
}

#[tokio::test]
async fn child_with_leaked_threads_is_restarted_instead_of_reloaded() {
    let script = format!(
        "[ -e started ] && exec sleep 60; exec /usr/bin/python3 -c 'import _thread, signal, time\n\
         signal.signal(signal.SIGHUP, signal.SIG_IGN)\n\
         for _ in range({}): _thread.start_new_thread(time.sleep, (60,))\n\
         open(\"started\", \"w\").close(); time.sleep(60)'",
        threads::limit("")
    );
    let (fixture, _) = Fixture::running(&script).await;
    fixture.config.send_replace("<second/>".into());
    fixture.until("a restart", |fixture| fixture.starts.get() == 2).await;
    assert_eq!(fixture.read_file("icecast.xml"), "<second/>");
    fixture.stop().await;
}

#[tokio::test]
async fn child_that_ignores_sigterm_is_killed() {
    let (fixture, _) = Fixture::running("trap '' TERM; touch started; while :; do sleep 0.05; done").await;
    let began = Instant::now();
    fixture.stop().await;
    assert!(began.elapsed() >= TERM_TIMEOUT, "the child gets its grace period");
}

/// Icecast 2.5.0 can hang after a reload without exiting, which would leave port 8000 dead until an operator restarts
/// it.
#[tokio::test]
async fn hung_child_is_restarted() {
    let script = "touch started; while :; do sleep 0.05; done";
    let fixture = Fixture::start_with_interval(script, free_addr(), Duration::from_millis(20));
    let _port = fixture.listen_once_started().await;
    fixture.until("the reason", |fixture| fixture.state.get().to_string().contains("stopped responding")).await;
    fixture.stop().await;
}

#[tokio::test]
async fn child_is_not_started_on_a_port_in_use() {
    let other = TcpListener::bind("127.0.0.1:0").unwrap();
    let fixture = Fixture::start("touch started; sleep 60", other.local_addr().unwrap());
    fixture
        .until(
            "the port conflict",
            |fixture| matches!(fixture.state.get(), State::PortTaken { listen, .. } if listen == fixture.listen),
        )
        .await;
    assert_eq!(fixture.starts.get(), 0);
    assert!(!fixture.dir.path().join("icecast/started").exists());
    fixture.stop().await;
}

#[tokio::test]
async fn missing_program_is_reported() {
    let fixture = Fixture::start("exit 0", free_addr());
    fs::remove_file(fixture.dir.path().join("program")).unwrap();
    fixture.until("a reason", |fixture| matches!(fixture.state.get(), State::Restarting { .. })).await;
    fixture.stop().await;
}
