//! Closes connections to systemd's sockets while no node is running. systemd keeps the sockets open even then, so an
//! encoder would otherwise keep waiting instead of trying the next node.

use std::net::SocketAddr;

use autoradio_admin::NoNode;
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_runtime::{accept_errors::AcceptErrorHandler, inherited, socket_unit};
use tokio::{net::TcpListener, task::JoinSet};

use crate::{context::NodeState, daemon::Daemon};

/// Closes incoming connections while the daemon is not a cluster member.
pub(super) async fn refuse(daemon: &Daemon) {
    let is_idle = |presence: &NodeState| matches!(presence, Err(NoNode::NotMember));
    let mut presence = daemon.watch_context();
    while presence.until(is_idle).await.is_ok() {
        let _closing: JoinSet<()> = socket_unit::addresses().into_iter().map(close_all).collect();
        if presence.until(|presence| !is_idle(presence)).await.is_err() {
            return;
        }
    }
}

async fn close_all(address: SocketAddr) {
    let listener = match inherited::tcp_listener(address).and_then(|it| it.map(TcpListener::from_std).transpose()) {
        Ok(Some(listener)) => listener,
        Ok(None) => return,
        Err(error) => {
            return tracing::warn!(%address, %error, "cannot use this socket; its connections will hang until the node starts");
        }
    };
    let mut accepting = AcceptErrorHandler::new("clients before the node has started");
    loop {
        if let Err(error) = listener.accept().await {
            accepting.on_error(&error).await;
        }
    }
}
