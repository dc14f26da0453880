//! The interface of the demo's nodes, and the ports that they use.

use std::{net::SocketAddr, path::Path};

use autoradio_runtime::port_owner;
use autoradio_text::MountName;

use crate::DemoError;

/// The first port that the demo uses. Each node has a block of ten ports.
const FIRST_PORT: u16 = 8_700;
/// Ports used per node: HTTP, clients and peers.
const PORTS: u16 = 3;
pub(crate) const NODES: usize = 3;

/// A node of the demo, running or killed. The daemon crate implements this trait.
pub trait DemoNode {
    /// Prepares the node with this index, with its data below `dir`.
    fn new(index: usize, dir: &Path) -> Self;

    /// The node's name.
    fn name(&self) -> &str;

    /// The path of the node's admin socket.
    fn admin_socket(&self) -> &Path;

    /// Whether the node is running.
    fn is_running(&self) -> bool;

    /// Whether the node is running and is the leader.
    fn is_leader(&self) -> bool;

    /// The name of a mount's origin node, as this node sees it. `None` if this node is not running.
    fn origin(&self, mount: &MountName) -> Option<String>;

    /// A mount's current title, as this node sees it.
    fn title(&self, mount: &MountName) -> Option<String>;

    /// The names of the nodes, in the order in which they take over a mount's playlists while all are healthy.
    fn playout_order(&self, mount: &MountName) -> Vec<String>;

    /// Starts the node, unless it is running. At their first start, node 0 creates the cluster, and the others join `first`.
    fn start(&mut self, first: Option<&Self>) -> impl Future<Output = Result<(), DemoError>>;

    /// Stops the node abruptly, like `kill -9`: all its tasks stop and no peer is notified.
    fn kill(&mut self);

    /// Stops the node gracefully.
    fn stop(&mut self) -> impl Future<Output = ()>;
}

/// The address of a node's HTTP server.
#[must_use]
pub fn http_address(index: usize) -> SocketAddr {
    address(index, 0)
}

/// The address of one of a node's ports: 0 for HTTP, 1 for clients, 2 for peers.
#[must_use]
pub fn address(index: usize, offset: u16) -> SocketAddr {
    let index = u16::try_from(index).unwrap_or_default();
    ([127, 0, 0, 1], FIRST_PORT + index * 10 + offset).into()
}

/// Checks all ports before anything starts, because another demo may be using them.
pub(crate) async fn check_ports() -> Result<(), DemoError> {
    for addr in (0..NODES).flat_map(|index| (0..PORTS).map(move |offset| address(index, offset))) {
        if let Err(error) = std::net::TcpListener::bind(addr) {
            return Err(DemoError::Port { addr, reason: port_owner::explain(addr, error).await });
        }
    }
    Ok(())
}
