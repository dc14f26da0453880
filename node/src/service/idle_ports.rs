//! systemd's ports are open whether there is a node or not. While there is none, connections are closed as they come: an encoder
//! that is left waiting does not try the next node.

use std::net::SocketAddr;

use autoradio_runtime::{accept_errors::Accepting, inherited, socket_unit};
use autoradio_watched::News;
use tokio::{net::TcpListener, task::JoinSet};

use crate::{
    admin::{Absent, Presence},
    daemon::Daemon,
};

/// Closes connections whenever the daemon is part of no cluster.
pub(super) async fn refuse(daemon: &Daemon) {
    let is_idle = |presence: &Presence| matches!(presence, Err(Absent::Stranger));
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
        Err(error) => return tracing::warn!(%address, %error, "who connects here is left waiting"),
    };
    let mut accepting = Accepting::new("those who come before there is a node");
    loop {
        if let Err(error) = listener.accept().await {
            accepting.failed(&error).await;
        }
    }
}
