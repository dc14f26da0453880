//! Starts the servers under test.

use std::{
    fs,
    io::{Read, Write},
    net::TcpStream,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::atomic::{AtomicU16, Ordering},
    time::Duration,
};

use autoradio_system::{CpuTime, program, wait_until};
use tempfile::TempDir;

pub(crate) const MOUNT: &str = "/bench.mp3";
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The programs of one version.
pub(crate) struct Build {
    pub(crate) name: &'static str,
    pub(crate) node: PathBuf,
    pub(crate) radioctl: PathBuf,
}

impl Build {
    pub(crate) fn earlier(folder: &Path) -> Self {
        Self { name: "earlier build", node: folder.join("autoradio-node"), radioctl: folder.join("radioctl") }
    }
}

/// A server's process id and port.
#[derive(Clone, Copy)]
pub(crate) struct Server {
    pub(crate) name: &'static str,
    pub(crate) pid: u32,
    pub(crate) port: u16,
}

impl Server {
    pub(crate) fn cpu_time(&self) -> CpuTime {
        CpuTime::of(self.pid)
    }

    /// Waits until a path is answered with this status.
    pub(crate) fn wait_for(&self, path: &str, status: &str) {
        wait_until(&format!("{} answers {path} with {status}", self.name), START_TIMEOUT, || {
            let mut stream = TcpStream::connect(("127.0.0.1", self.port)).ok()?;
            stream.set_read_timeout(Some(START_TIMEOUT)).ok()?;
            write!(stream, "GET {path} HTTP/1.0\r\n\r\n").ok()?;
            let mut line = [0; 12];
            stream.read_exact(&mut line).ok()?;
            line.ends_with(status.as_bytes()).then_some(())
        });
    }
}

/// A server process. Dropping it stops the server.
pub(crate) struct ServerProcess {
    pub(crate) server: Server,
    /// The port of the node's Icecast.
    icecast_port: u16,
    children: Vec<Child>,
    folder: TempDir,
}

impl ServerProcess {
    /// Starts a server on the next port. The benchmark has its own network namespace, so all ports are free.
    fn start(name: &'static str, command: impl FnOnce(&Path, u16) -> Command) -> Self {
        static PORTS: AtomicU16 = AtomicU16::new(10_000);
        let (folder, port) = (tempfile::tempdir().expect("a temporary folder"), PORTS.fetch_add(4, Ordering::Relaxed));
        // Make the folder readable by all, because Icecast runs as a separate user and reads its files from here.
        fs::set_permissions(folder.path(), PermissionsExt::from_mode(0o755)).expect("our own folder");
        let child = command(folder.path(), port).stdout(Stdio::null()).spawn().expect("the server starts");
        Self { server: Server { name, pid: child.id(), port }, icecast_port: port + 1, children: vec![child], folder }
    }

    /// Starts a node with its Icecast, and a source that sends the file `sound`.
    pub(crate) fn node(build: &Build, sound: &Path, is_proxy: bool) -> Self {
        let mut node = Self::start(build.name, |folder, port| {
            let (icecast, peers, clients, folder) = (port + 1, port + 2, port + 3, folder.display());
            let options = format!(
                "init --name bench --peer-ip 127.0.0.1 --public-ip 127.0.0.1 --log-level error --liquidsoap off \
                 --listen-peer-urls https://127.0.0.1:{peers} --listen-client-urls http://127.0.0.1:{clients} \
                 --http-listen 0.0.0.0:{port} --icecast-port {icecast} --enable-icecast-proxy={is_proxy} \
                 --max-clients 19100 --bwlimit 1000000 --data-dir {folder}/data --admin-socket {folder}/admin"
            );
            let mut command = Command::new(&build.node);
            command.args(options.split(' ')).env("AUTORADIO_ENVIRONMENT_FILES", "none");
            command
        });
        let made = node.run_radioctl(&build.radioctl, &["create-mount", MOUNT]);
        let login = ["/mount/username", "/password"].map(|field| made.pointer(field)?.as_str());
        let (path, mut source) = (format!("/_stream{MOUNT}"), Command::new(program("raw-source")));
        source.arg("audio/mpeg").arg(sound).arg(&path).args(login.map(|text| text.expect("radioctl prints the login")));
        source.arg(format!("127.0.0.1:{}", node.server.port)).stdout(Stdio::null());
        node.children.push(source.spawn().expect("the source starts"));
        node.server.wait_for(&path, "200");
        node
    }

    /// Runs this build's radioctl on the node until the command succeeds, and returns its JSON output.
    pub(crate) fn radioctl(&self, arguments: &[&str]) -> serde_json::Value {
        self.run_radioctl(&program("radioctl"), arguments)
    }

    fn run_radioctl(&self, radioctl: &Path, arguments: &[&str]) -> serde_json::Value {
        let run = || {
            let mut command = Command::new(radioctl);
            command.arg("--socket").arg(self.folder.path().join("admin")).args(["-o", "json"]).args(arguments);
            let output = command.output().expect("radioctl runs");
            serde_json::from_slice(&output.stdout).ok().filter(|_| output.status.success())
        };
        wait_until(&format!("radioctl {arguments:?} succeeds"), START_TIMEOUT, run).0
    }

    /// Waits until the node's Icecast serves the mount, and returns that Icecast.
    pub(crate) fn icecast(&self) -> Server {
        let mut icecast = Server { name: "Icecast", pid: 0, port: self.icecast_port };
        icecast.wait_for(MOUNT, "200");
        let found = Command::new("pgrep").args(["-P", &self.server.pid.to_string(), "icecast"]).output();
        icecast.pid = String::from_utf8_lossy(&found.expect("pgrep runs").stdout).trim().parse().expect("one child");
        icecast
    }

    /// A server that does nothing but `send`.
    pub(crate) fn floor() -> Self {
        let floor = Self::start("nothing but `send`", |_, port| {
            let mut command = Command::new(std::env::current_exe().expect("this program is a file"));
            command.args(["--floor", &port.to_string()]);
            command
        });
        floor.server.wait_for(MOUNT, "200");
        floor
    }

    /// Starts nginx as one process without a log. It serves the playlist from a file, and the other paths with `return`
    /// directives.
    pub(crate) fn nginx() -> Self {
        let nginx = Self::start("nginx", |folder, port| {
            let temporary =
                ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|it| format!("{it}_temp_path {it};"));
            let configuration = format!(
                "daemon off; master_process off; pid nginx.pid; events {{ }}
                 http {{ access_log off; {} server {{ listen {port}; root .;
                   location = {MOUNT} {{ return 302 http://127.0.0.1:8000{MOUNT}; }}
                   location = /healthz {{ return 200 'ok\\n'; }} }} }}",
                temporary.concat()
            );
            fs::write(folder.join("nginx.conf"), configuration).expect("our own folder");
            let playlist = format!("#EXTM3U\n#EXTINF:-1,{MOUNT}\nhttp://127.0.0.1:{port}{MOUNT}\n");
            fs::write(folder.join("bench.mp3.m3u"), playlist).expect("our own folder");
            let mut command = Command::new("/usr/sbin/nginx");
            command.arg("-p").arg(folder).args(["-c", "nginx.conf", "-e", "stderr"]);
            command
        });
        nginx.server.wait_for("/healthz", "200");
        nginx
    }
}

impl Drop for ServerProcess {
    fn drop(&mut self) {
        for child in self.children.iter_mut().rev() {
            // Use SIGTERM, because a killed node does not stop its Icecast.
            let ended = Command::new("kill").arg(child.id().to_string()).status().and_then(|_| child.wait());
            if let Err(error) = ended {
                eprintln!("{} could not be stopped: {error}", self.server.name);
            }
        }
    }
}
