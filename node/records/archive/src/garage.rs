//! Test support: a real S3 server (Garage) with one bucket. `scripts/test` installs it from conda-forge.

use std::{
    env, fs,
    net::{IpAddr, SocketAddr, TcpListener, TcpStream},
    path::PathBuf,
    process::{Child, Command, Stdio},
    thread::sleep,
    time::{Duration, Instant},
};

use autoradio_placement::settings::{ArchiveSettings, KeyPair};
use tempfile::TempDir;

const KEY_ID: &str = "GK0123456789abcdef01234567";
const SECRET: &str = "5ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2e75ec2";
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// A running server. Dropping it kills the server and deletes its data.
#[derive(Debug)]
pub struct Garage {
    program: PathBuf,
    folder: TempDir,
    address: SocketAddr,
    server: Option<Child>,
}

impl Garage {
    /// Starts a server on `ip`, in the calling thread's network namespace. Reports a skip and returns `None` if Garage
    /// is not installed.
    ///
    /// # Panics
    /// The server does not start.
    #[must_use]
    pub fn start(ip: IpAddr) -> Option<Self> {
        let program = env::var_os("AUTORADIO_GARAGE").filter(|path| !path.is_empty());
        let program =
            program.or_else(|| autoradio_skip::require_conda_program("garage").then(|| "garage".into()))?.into();
        let ports = [(); 2].map(|()| TcpListener::bind((ip, 0)).expect("a free port"));
        let [address, rpc] = ports.map(|port| port.local_addr().expect("a bound port"));
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (path, rpc_secret) = (folder.path().display(), "0".repeat(64));
        let config = format!(
            "metadata_dir = '{path}/meta'\ndata_dir = '{path}/data'\ndb_engine = 'sqlite'\nreplication_factor = 1\n\
             rpc_bind_addr = '{rpc}'\nrpc_public_addr = '{rpc}'\nrpc_secret = '{rpc_secret}'\n\
             [s3_api]\ns3_region = 'garage'\napi_bind_addr = '{address}'\n"
        );
        fs::write(folder.path().join("garage.toml"), config).expect("the configuration is written");
        let mut garage = Self { program, folder, address, server: None };
        garage.restart();
        let node = garage.run("node id --quiet");
        garage.run(&format!("layout assign --zone test --capacity 1G {}", &node[..16]));
        garage.run("layout apply --version 1");
        garage.run("bucket create radio");
        garage.run(&format!("key import --yes {KEY_ID} {SECRET}"));
        garage.run(&format!("bucket allow --read --write radio --key {KEY_ID}"));
        Some(garage)
    }

    /// The settings for this server's bucket.
    #[must_use]
    pub fn settings(&self) -> ArchiveSettings {
        ArchiveSettings {
            url: "s3://radio/station".into(),
            endpoint: format!("http://{}", self.address),
            region: "garage".into(),
            credentials: Some(KeyPair { id: KEY_ID.into(), secret: SECRET.into() }),
        }
    }

    /// Kills the server, and keeps its data.
    ///
    /// # Panics
    /// The server cannot be killed.
    pub fn stop(&mut self) {
        if let Some(mut server) = self.server.take() {
            server.kill().and_then(|()| server.wait()).expect("Garage is killed");
        }
    }

    /// Starts the server again, and waits until it accepts connections.
    ///
    /// # Panics
    /// The server does not start.
    pub fn restart(&mut self) {
        self.stop();
        let server = self.command("server").stdout(Stdio::null()).spawn();
        self.server = Some(server.expect("Garage starts"));
        wait_until("Garage accepts connections", || TcpStream::connect(self.address).is_ok());
        wait_until("Garage accepts commands", || {
            self.command("status").output().is_ok_and(|output| output.status.success())
        });
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new(&self.program);
        command.arg("--config").arg(self.folder.path().join("garage.toml")).args(arguments.split(' '));
        command.env("RUST_LOG", "error").stdin(Stdio::null());
        command
    }

    fn run(&self, arguments: &str) -> String {
        let output = self.command(arguments).output().expect("Garage runs");
        assert!(output.status.success(), "garage {arguments}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8_lossy(&output.stdout).into_owned()
    }
}

impl Drop for Garage {
    fn drop(&mut self) {
        self.stop();
    }
}

fn wait_until(condition: &str, holds: impl Fn() -> bool) {
    let deadline = Instant::now() + START_TIMEOUT;
    while !holds() {
        assert!(Instant::now() < deadline, "timed out waiting until {condition}");
        sleep(Duration::from_millis(50));
    }
}
