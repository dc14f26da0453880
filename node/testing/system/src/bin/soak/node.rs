//! The node under test: a release build on loopback.

use std::{
    net::{SocketAddr, TcpListener},
    path::Path,
    process::{Child, Command},
    time::Duration,
};

use autoradio_proto::admin::{CreateMountRequest, DeleteMountRequest, admin_client::AdminClient};
use autoradio_system::{program, wait_until};
use tokio::time::sleep;
use tonic::transport::{Channel, Endpoint};

/// The node's addresses. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Ports {
    pub(crate) http: SocketAddr,
    pub(crate) dns: SocketAddr,
    pub(crate) clients: Endpoint,
    /// A connection to the client port, shared by all clients that read their responses.
    pub(crate) channel: Channel,
}

/// A running daemon. Dropping it sends `SIGTERM`.
pub(crate) struct Node {
    child: Child,
    pub(crate) ports: Ports,
}

fn free() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("loopback has free ports");
    listener.local_addr().expect("it is bound")
}

impl Node {
    /// Creates a one-node cluster with its data below `folder`. The node runs Icecast if it is installed.
    pub(crate) async fn start(folder: &Path) -> Self {
        let [http, dns, clients, peers, icecast] = [(); 5].map(|()| free());
        let log = std::fs::File::create(folder.join("node.log")).expect("a log file");
        let child = Command::new(program("autoradio-node"))
            .args(["init", "--name", "soak", "--peer-ip", "127.0.0.1", "--public-ip", "127.0.0.1"])
            .args(["--domain", "radio.test", "--bwlimit", "10000", "--hold", "5s"])
            .arg(format!("--http-listen={http}"))
            .arg(format!("--dns-listen={dns}"))
            .arg(format!("--listen-client-urls=http://{clients}"))
            .arg(format!("--listen-peer-urls=http://{peers}"))
            .arg(format!("--initial-advertise-peer-urls=http://{peers}"))
            .arg(format!("--icecast-port={}", icecast.port()))
            .arg("--data-dir")
            .arg(folder.join("data"))
            .arg("--admin-socket")
            .arg(folder.join("admin.sock"))
            .env("AUTORADIO_ENVIRONMENT_FILES", "none")
            .stdout(log.try_clone().expect("a second handle"))
            .stderr(log)
            .spawn()
            .expect("the node starts");
        wait_until("the node answers", Duration::from_secs(60), || std::net::TcpStream::connect(http).ok());
        let clients = Endpoint::from_shared(format!("http://{clients}")).expect("it is a URL");
        let channel = clients.connect_lazy();
        Self { child, ports: Ports { http, dns, clients, channel } }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.child.id()
    }

    pub(crate) fn has_ended(&mut self) -> bool {
        !matches!(self.child.try_wait(), Ok(None))
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _signalled = Command::new("kill").args(["-TERM", &self.child.id().to_string()]).status();
        let _ended = self.child.wait();
    }
}

/// Creates or recreates a mount, and returns the source's `user:password`.
pub(crate) async fn make_mount(ports: &Ports, name: &str) -> String {
    let mut admin = AdminClient::new(ports.channel.clone());
    loop {
        let _gone = admin.delete_mount(DeleteMountRequest { name: name.to_owned() }).await;
        let made = admin.create_mount(CreateMountRequest { name: name.to_owned(), ..Default::default() }).await;
        if let Ok(made) = made {
            let made = made.into_inner();
            return format!("{}:{}", made.mount.unwrap_or_default().username, made.password);
        }
        sleep(Duration::from_millis(200)).await;
    }
}
