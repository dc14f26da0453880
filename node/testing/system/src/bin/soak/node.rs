//! The node under test: a release build on loopback.

use std::{net::SocketAddr, os::unix::fs::PermissionsExt, time::Duration};

use autoradio_launcher::{LoopbackNode, Process, free_addr};
use autoradio_proto::admin::{CreateMountRequest, DeleteMountRequest, admin_client::AdminClient};
use autoradio_system::program;
use rustix::process::Signal;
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
    pub(crate) process: Process,
    pub(crate) loopback: LoopbackNode,
    pub(crate) ports: Ports,
}

impl Node {
    /// Creates a one-node cluster. The node runs Icecast if it is installed.
    pub(crate) fn start() -> Self {
        let mut loopback = LoopbackNode::new(program("autoradio-node"), "soak");
        let options = "--peer-ip=127.0.0.1 --domain=radio.test --bwlimit=10000 --hold=5s";
        loopback.options = options.split(' ').map(String::from).collect();
        loopback.options.push(format!("--icecast-port={}", free_addr().port()));
        // Make the folder readable by all, because Icecast runs as a separate user and reads its files from here.
        std::fs::set_permissions(&loopback.dir, PermissionsExt::from_mode(0o755)).expect("it is ours");
        let process = loopback.start("init");
        loopback.wait_healthy();
        let clients = Endpoint::from_shared(format!("http://{}", loopback.clients)).expect("it is a URL");
        let ports = Ports { http: loopback.http, dns: loopback.dns, channel: clients.connect_lazy(), clients };
        Self { process, loopback, ports }
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.0.id()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        if self.process.status().is_none() {
            self.process.signal(Signal::TERM);
            self.process.wait_exit();
        }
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
