//! DNS over TCP, served by hickory-server on a thread of its own, so that a flood cannot delay audio.
//!
//! hickory's listener has no connection limit and cannot close a single connection. It therefore listens on a loopback
//! port, and [`tcp_admission`] forwards the admitted clients to it.

use std::{io, net::Ipv4Addr, sync::Arc};

use async_trait::async_trait;
use autoradio_runtime::watched::WatchExt;
use hickory_server::{
    Server,
    net::runtime::Time,
    server::{Request, RequestHandler, ResponseHandler, ResponseInfo},
};
use socket2::SockRef;
use tokio::{net::TcpListener, runtime::Builder, sync::oneshot};

use crate::{
    handler::Handler,
    shared::Shared,
    tcp_admission::{self, IDLE_TIMEOUT},
};

/// Maximum number of responses that wait to be written to one connection. hickory writes each response before it reads
/// the next query.
const QUEUED_RESPONSES_MAX: usize = 2;

/// Serves a listener until the server stops. Fails if a listener ends, as hickory's does on `ECONNABORTED`; the caller
/// must then start it again.
pub(super) async fn serve(shared: Arc<Shared>, listener: std::net::TcpListener) -> io::Result<()> {
    let (done, ended) = oneshot::channel();
    std::thread::Builder::new().name("dns-tcp".into()).spawn(move || {
        let result = Builder::new_current_thread().enable_all().build().and_then(|runtime| {
            runtime.block_on(shared.stop.run_until_cancelled(run(&shared, listener))).unwrap_or(Ok(()))
        });
        // Sending fails only if the waiting task was dropped.
        drop(done.send(result));
    })?;
    ended.await.map_err(|_| io::Error::other("the TCP thread panicked"))?
}

async fn run(shared: &Arc<Shared>, public: std::net::TcpListener) -> io::Result<()> {
    let (public, private) = (TcpListener::from_std(public)?, TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?);
    let server_address = private.local_addr()?;
    // Accepted sockets inherit this option.
    for listener in [&public, &private] {
        SockRef::from(listener).set_tcp_nodelay(true)?;
    }
    let mut server = Server::new(CurrentZone(shared.clone()));
    server.register_listener(private, IDLE_TIMEOUT, QUEUED_RESPONSES_MAX);
    tokio::select! {
        result = server.block_until_done() => result.map_err(io::Error::other),
        result = tcp_admission::serve(shared, &public, server_address) => result,
    }
}

/// Answers each request from the newest view. TCP has no rate limit, because its addresses cannot be forged.
struct CurrentZone(Arc<Shared>);

#[async_trait]
impl RequestHandler for CurrentZone {
    async fn handle_request<R: ResponseHandler, T: Time>(&self, request: &Request, response: R) -> ResponseInfo {
        self.0.metrics.queries_total.inc();
        Handler::new(self.0.views.value()).handle_request::<R, T>(request, response).await
    }
}
