//! Wraps `scripts/testbed`. The hosts are removed when the value is dropped or the test is killed.

use std::{
    fs::File,
    os::fd::AsFd,
    path::{Path, PathBuf},
    process::{Child, Command, Output, Stdio},
    sync::{
        OnceLock,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};

use crate::{undo::Undo, wait_until};

/// A host of the testbed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Host {
    /// A node's host, numbered from 1.
    Node(usize),
    /// The host that encoders and players run on.
    Client,
}

impl Host {
    /// The host's address.
    #[must_use]
    pub fn ip(self) -> String {
        match self {
            Self::Node(n) => format!("10.77.0.{n}"),
            Self::Client => "10.77.0.100".into(),
        }
    }

    fn argument(self) -> String {
        match self {
            Self::Node(n) => n.to_string(),
            Self::Client => "client".into(),
        }
    }
}

/// The quality of a host's link, for [`Testbed::delay`]. The default has no delay and no loss.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Link {
    /// The round trip. Each direction takes half of it.
    pub rtt_ms: u32,
    /// The most by which the delay varies in each direction. Packets keep their order.
    pub jitter_ms: u32,
    /// The share of packets that is lost in each direction.
    pub loss_percent: f64,
}

/// Hosts in network namespaces, joined by a bridge.
#[derive(Debug)]
pub struct Testbed {
    id: String,
    down: Undo,
    folder: tempfile::TempDir,
    /// The network namespace that the thread was in before [`Testbed::enter`].
    outside: OnceLock<File>,
}

/// A program on a host; killed with its children when dropped.
#[derive(Debug)]
pub struct Job {
    child: Child,
}

static NEXT: AtomicU32 = AtomicU32::new(0);

/// The project's folder.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(3).expect("the crate is three below the root").to_owned()
}

fn script() -> PathBuf {
    root().join("scripts/testbed")
}

/// The path of a program under test, in `AUTORADIO_BIN_DIR` or by default in `target/release`.
#[must_use]
pub fn program(name: &str) -> PathBuf {
    let folder = std::env::var_os("AUTORADIO_BIN_DIR").map_or_else(|| root().join("target/release"), PathBuf::from);
    let program = folder.join(name);
    assert!(program.exists(), "{} is not built: run the test with scripts/test", program.display());
    program
}

impl Testbed {
    /// Brings hosts up.
    #[must_use]
    pub fn up(hosts: usize) -> Self {
        let id = format!("{}n{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let folder = tempfile::tempdir().expect("a temporary folder");
        let down = Undo::by(r#"AUTORADIO_TESTBED_ID=$1 "$2" down"#, &[id.as_ref(), script().as_ref()]);
        let testbed = Self { id, down, folder, outside: OnceLock::new() };
        testbed.script(&["up", &hosts.to_string()]);
        testbed
    }

    /// Returns a subfolder of the testbed's temporary folder, and creates it if needed.
    #[must_use]
    pub fn folder(&self, name: &str) -> PathBuf {
        let folder = self.folder.path().join(name);
        std::fs::create_dir_all(&folder).expect("a folder in the temporary folder");
        folder
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(script());
        command.args(arguments).env("AUTORADIO_TESTBED_ID", &self.id).stdin(Stdio::null());
        command
    }

    fn namespace(&self, host: Host) -> String {
        format!("autoradio-{}-{}", self.id, host.argument())
    }

    /// Moves the calling thread into a host's network. Sockets that it opens from now on belong to that host.
    /// The same thread must drop the testbed.
    pub fn enter(&self, host: Host) {
        self.outside.get_or_init(|| File::open("/proc/thread-self/ns/net").expect("the thread has a network"));
        let namespace = File::open(Path::new("/run/netns").join(self.namespace(host))).expect("the host is up");
        move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network)).expect("this runs as root");
    }

    /// Equivalent to `scripts/testbed exec`, without the cost of a shell. Tests run thousands of these commands.
    fn on(&self, host: Host, command: &[&str]) -> Command {
        let mut ip = Command::new("ip");
        ip.args(["netns", "exec", &self.namespace(host)]);
        ip.args(command).stdin(Stdio::null());
        ip
    }

    /// Runs the script and expects success.
    pub fn script(&self, arguments: &[&str]) -> String {
        let output = self.command(arguments).output().expect("scripts/testbed runs");
        assert!(
            output.status.success(),
            "testbed {arguments:?}: {}\n{}{}",
            output.status,
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8_lossy(&output.stdout).into_owned()
    }

    /// Runs the script, which may fail.
    ///
    /// # Errors
    /// The script's standard error, if it fails.
    pub fn try_script(&self, arguments: &[&str]) -> Result<(), String> {
        let output = self.command(arguments).output().map_err(|error| error.to_string())?;
        let said = || String::from_utf8_lossy(&output.stderr).trim().to_owned();
        if output.status.success() { Ok(()) } else { Err(said()) }
    }

    /// Sets the delay, jitter and loss of a host's link. For a node this affects traffic with the other nodes, and for
    /// the client host it affects traffic with all nodes. Between two delayed nodes, the larger of each value applies.
    /// The setting is not reset by `cut`, `unplug`, `kill` or `heal`.
    pub fn delay(&self, host: Host, link: Link) {
        let [rtt, jitter, loss] = [link.rtt_ms.into(), link.jitter_ms.into(), link.loss_percent].map(|n| n.to_string());
        self.script(&["delay", &host.argument(), &rtt, &jitter, &loss]);
    }

    /// Holds back all packets on the link that [`Testbed::delay`] sets, and delivers them after `duration`.
    /// Returns at once.
    pub fn stall(&self, host: Host, duration: Duration) {
        self.script(&["stall", &host.argument(), &duration.as_millis().to_string()]);
    }

    /// Makes new TCP connections between hosts use CUBIC, even if a program asks for another algorithm.
    pub fn force_cubic(&self) {
        self.script(&["cubic"]);
    }

    /// Runs a program on a host and waits for it to exit.
    #[must_use]
    pub fn exec(&self, host: Host, command: &[&str]) -> Output {
        self.on(host, command).output().expect("ip runs")
    }

    /// Runs a program on the client host, and returns its standard output.
    #[must_use]
    pub fn client_output(&self, command: &[&str]) -> String {
        String::from_utf8_lossy(&self.exec(Host::Client, command).stdout).into_owned()
    }

    /// Starts a program on a host; its output goes to a file in the testbed's folder.
    #[must_use]
    pub fn spawn(&self, host: Host, log: &str, command: &[&str]) -> Job {
        self.spawn_with_input(host, log, command, Stdio::null())
    }

    pub(crate) fn spawn_with_input(&self, host: Host, log: &str, command: &[&str], input: Stdio) -> Job {
        let path = self.folder("logs").join(log);
        // Keep the previous log under a numbered name, for debugging.
        if let Some(older) = (1..).map(|n| path.with_extension(format!("{n}.log"))).find(|path| !path.exists()) {
            let _is_first = std::fs::rename(&path, older);
        }
        let log = File::create(path).expect("a log file");
        let mut line = self.on(host, command);
        line.stdin(input);
        // Use a new process group, so that the program can be killed with its children.
        std::os::unix::process::CommandExt::process_group(&mut line, 0);
        let child = line.stdout(log.try_clone().expect("a second handle")).stderr(log).spawn().expect("ip runs");
        Job { child }
    }

    /// The output of a program that was started with [`Testbed::spawn`].
    #[must_use]
    pub fn log(&self, log: &str) -> String {
        std::fs::read_to_string(self.folder("logs").join(log)).unwrap_or_default()
    }
}

impl Drop for Testbed {
    fn drop(&mut self) {
        // Leave the testbed's network first, because taking the hosts down kills every process that is still in it.
        if let Some(outside) = self.outside.get()
            && let Err(error) = move_into_link_name_space(outside.as_fd(), Some(LinkNameSpaceType::Network))
        {
            eprintln!("cannot leave the testbed's network: {error}");
        }
        if std::thread::panicking() {
            for file in std::fs::read_dir(self.folder("logs")).into_iter().flatten().flatten() {
                let text = std::fs::read_to_string(file.path()).unwrap_or_default();
                let tail: Vec<_> = text.lines().rev().take(40).collect();
                eprintln!("--- {}", file.path().display());
                tail.into_iter().rev().for_each(|line| eprintln!("{line}"));
            }
        }
        self.down.run();
        if let Some(kept) = std::env::var_os("AUTORADIO_TESTBED_LOGS") {
            let kept = Path::new(&kept).join(&self.id);
            let copied = Command::new("cp").arg("--recursive").args([&self.folder("logs"), &kept]).status();
            println!("all logs: {} ({copied:?})", kept.display());
        }
    }
}

impl Job {
    /// Whether the program is still running.
    pub fn running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }

    pub(crate) fn signal(&self, signal: &str) {
        let group = format!("-{}", self.child.id());
        let _ = Command::new("kill").args([signal, "--", &group]).stderr(Stdio::null()).status();
    }

    /// The program's process id. `ip netns exec` replaces itself with the program.
    #[must_use]
    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Waits for the program to exit, and returns its exit code.
    ///
    /// # Panics
    /// If it has not exited within `limit`.
    pub fn wait_exit(&mut self, limit: Duration) -> i32 {
        let ended = || self.child.try_wait().expect("a child can be waited for");
        wait_until("the program's end", limit, ended).0.code().unwrap_or(-1)
    }

    /// Kills the program and its children with `SIGKILL`.
    pub fn kill(&mut self) {
        self.signal("-KILL");
        let _ = self.child.wait();
    }

    /// Sends `SIGTERM` and waits for the program to exit.
    pub fn terminate(&mut self) {
        self.signal("-TERM");
        let _ = self.child.wait();
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        if self.running() {
            self.kill();
        }
    }
}
