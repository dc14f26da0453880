//! The daemon as a child process on loopback ports.

use std::{
    fs,
    io::{Read, Write},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use tempfile::TempDir;

use crate::{Process, TIMEOUT, free_addr, wait_until};

/// How long a node may take to become healthy. On a busy machine, a cluster that is recreated needs several attempts.
const HEALTHY_TIMEOUT: Duration = Duration::from_secs(90);

/// The folder, ports and options of one node, which stay the same for each of its processes.
#[derive(Debug)]
pub struct LoopbackNode {
    /// The HTTP port.
    pub http: SocketAddr,
    /// The DNS port.
    pub dns: SocketAddr,
    /// The client port.
    pub clients: SocketAddr,
    /// The peer port.
    pub peers: SocketAddr,
    /// The options other than the name, the addresses and the paths.
    pub options: Vec<String>,
    /// Holds the data folder `data`, the admin socket `admin` and the file `log`.
    pub dir: TempDir,
    program: PathBuf,
    name: String,
}

impl LoopbackNode {
    /// A node that runs `program` without Icecast and Liquidsoap.
    #[must_use]
    pub fn new(program: impl Into<PathBuf>, name: &str) -> Self {
        let [http, dns, clients, peers] = [(); 4].map(|()| free_addr());
        let options = ["--icecast=off", "--liquidsoap=off", "--domain=radio.test"].map(String::from).into();
        let dir = tempfile::tempdir().expect("a temporary folder can be made");
        Self { http, dns, clients, peers, options, dir, program: program.into(), name: name.into() }
    }

    /// Nodes `n0`, `n1`, … that form one cluster when each is started with `run`.
    #[must_use]
    pub fn cluster(program: &str, count: usize) -> Vec<Self> {
        let mut nodes: Vec<_> = (0..count).map(|index| Self::new(program, &format!("n{index}"))).collect();
        let members: Vec<_> = nodes.iter().map(|node| format!("{}=http://{}", node.name, node.peers)).collect();
        nodes.iter_mut().for_each(|node| node.options.push(format!("--initial-cluster={}", members.join(","))));
        nodes
    }

    /// The command that runs the shell code `setup`, and then the daemon with `subcommand`. Its output goes to the log.
    #[must_use]
    pub fn command(&self, setup: &str, subcommand: &str) -> Command {
        let (Self { name, http, dns, clients, peers, .. }, dir) = (self, self.dir.path());
        let addresses = format!(
            "--public-ip=127.0.0.1 --http-listen={http} --dns-listen={dns} --listen-client-urls=http://{clients} \
             --listen-peer-urls=http://{peers} --initial-advertise-peer-urls=http://{peers}"
        );
        let mut command = Command::new("sh");
        command.args(["-ec", &format!("{setup}\nexec \"$0\" \"$@\"")]).arg(&self.program);
        command.arg(subcommand).args(daemon_options(
            name,
            &dir.join("data"),
            &dir.join("admin"),
            &addresses,
            &self.options,
        ));
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        let log = || fs::File::options().create(true).append(true).open(dir.join("log")).expect("the log opens");
        command.env("AUTORADIO_ENVIRONMENT_FILES", "none").stdin(Stdio::null()).stdout(log()).stderr(log());
        command
    }

    /// Starts the daemon with `subcommand`, and returns at once.
    #[must_use]
    pub fn start(&self, subcommand: &str) -> Process {
        Process::spawn(&mut self.command("", subcommand))
    }

    /// The output of all the node's processes.
    #[must_use]
    pub fn log(&self) -> String {
        fs::read_to_string(self.dir.path().join("log")).unwrap_or_default()
    }

    /// Waits until the log contains `text`.
    pub fn wait_log(&self, text: &str) {
        wait_until(&format!("{text:?} in the log of {}", self.name), TIMEOUT, || {
            self.log().contains(text).then_some(())
        });
    }

    /// Sends a GET to the HTTP port, and returns the whole response.
    #[must_use]
    pub fn get(&self, path: &str) -> Option<String> {
        let mut stream = TcpStream::connect_timeout(&self.http, TIMEOUT).ok()?;
        stream.set_read_timeout(Some(TIMEOUT)).ok()?;
        stream.write_all(format!("GET {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").as_bytes()).ok()?;
        let mut response = String::new();
        stream.read_to_string(&mut response).ok().map(|_| response)
    }

    /// Waits until `/healthz` reports that the node is healthy.
    pub fn wait_healthy(&self) {
        let is_healthy = || self.get("/healthz").filter(|response| response.contains("200 OK"));
        wait_until(&format!("{} to be healthy", self.name), HEALTHY_TIMEOUT, is_healthy);
    }
}

impl Drop for LoopbackNode {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- the log of {}\n{}", self.name, self.log());
        }
    }
}

/// The daemon's options for one node. `defaults` has `--option=value` words, and each applies unless `options` has that
/// option.
#[must_use]
pub fn daemon_options(name: &str, data_dir: &Path, socket: &Path, defaults: &str, options: &[String]) -> Vec<String> {
    let is_given = |default: &&str| options.iter().any(|option| option.split('=').next() == default.split('=').next());
    let own = [
        format!("--name={name}"),
        format!("--data-dir={}", data_dir.display()),
        format!("--admin-socket={}", socket.display()),
    ];
    let defaults = defaults.split(' ').filter(|default| !is_given(default)).map(String::from);
    own.into_iter().chain(defaults).chain(options.iter().cloned()).collect()
}
