//! Opens and closes the extra ports as the configuration changes. Closing a port does not end its connections.

use std::{
    collections::BTreeMap,
    io,
    net::{SocketAddr, TcpListener},
    os::fd::OwnedFd,
    time::Duration,
};

use autoradio_machine::{Revision, alias};
use autoradio_placement::routing::extra_ports::{Protocol, WantedPorts};
use autoradio_runtime::{connection_limits::ConnectionLimiter, inherited, port_owner};
use autoradio_runtime::{problems::Scope, watched::WatchReceiverExt};
use socket2::{Domain, SockRef, Socket, Type};
use tokio::{
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use super::{
    accept::{Service, accept},
    state::ServerState,
};
use crate::context::Context;

/// How often the node retries binding a busy port. The interval is short, because nothing serves the port between the
/// exit of its previous owner and the next attempt.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// How long a port must stay in use before the conflict is reported. The delay gives the local Icecast time to exit.
const REPORT_DELAY: Duration = Duration::from_secs(2);

/// An address on which the HTTP server listens. Each extra port is opened on every such address.
#[derive(Clone, Copy)]
pub(crate) struct Interface {
    address: SocketAddr,
    /// Whether an IPv6 socket also accepts IPv4 connections, as systemd's socket does.
    is_dual_stack: bool,
}

impl Interface {
    pub(crate) fn of(listener: &tokio::net::TcpListener) -> io::Result<Self> {
        let address = listener.local_addr()?;
        Ok(Self { address, is_dual_stack: address.is_ipv6() && !SockRef::from(listener).only_v6()? })
    }

    fn with_port(mut self, port: u16) -> Self {
        self.address.set_port(port);
        self
    }
}

/// The listening sockets of the previous process.
pub(crate) struct SavedSockets {
    pub(crate) sockets: BTreeMap<SocketAddr, OwnedFd>,
    /// The store's revision at the handover. A cluster view with an older revision may not list the saved ports yet.
    pub(crate) revision: Revision,
}

struct Reconciler {
    state: ServerState,
    limiter: ConnectionLimiter,
    interfaces: Vec<Interface>,
    saved: SavedSockets,
}

/// Serves the extra ports until the node stops.
pub(crate) fn start(state: &ServerState, limiter: &ConnectionLimiter, interfaces: Vec<Interface>, saved: SavedSockets) {
    let reconciler = Reconciler { state: state.clone(), limiter: limiter.clone(), interfaces, saved };
    state.context().supervisor.supervise("extra ports", reconciler, |reconciler, stop| Box::pin(reconciler.run(stop)));
}

impl Reconciler {
    async fn run(&mut self, stop: CancellationToken) {
        let (mut views, mut wanted) = (self.state.context().view.watch(), WantedPorts::default());
        let (mut tasks, mut running) = (JoinSet::new(), BTreeMap::<(SocketAddr, Protocol), AbortHandle>::new());
        views.mark_changed();
        while let Some(Ok(())) = stop.run_until_cancelled(views.changed()).await {
            let view = views.latest();
            let ports = wanted.of(&view);
            running.retain(|(address, protocol), task| {
                if ports.get(&address.port()) != Some(protocol) {
                    tracing::info!(%address, "closing an extra port");
                    task.abort();
                    return false;
                }
                // Remove a task that has panicked, so that the loop below starts it again.
                !task.is_finished()
            });
            while let Some(ended) = tasks.try_join_next() {
                if let Some(error) = ended.err().filter(|error| error.is_panic()) {
                    tracing::error!(%error, "the task of an extra port panicked; this is a bug");
                }
            }
            for (&port, &protocol) in ports {
                // The node's options may open the same port for the same protocol.
                let is_new = |interface: &&Interface| match protocol {
                    Protocol::Http => interface.address.port() != port,
                    Protocol::Rtmp => !self.state.context().config.rtmp_listen.iter().any(|own| {
                        own.port() == port && (own.ip().is_unspecified() || own.ip() == interface.address.ip())
                    }),
                    Protocol::Shoutcast => true,
                };
                for interface in self.interfaces.iter().filter(is_new).map(|interface| interface.with_port(port)) {
                    running.entry((interface.address, protocol)).or_insert_with(|| {
                        let saved = self.saved.sockets.remove(&interface.address).map(TcpListener::from);
                        tasks.spawn(serve(self.state.clone(), self.limiter.clone(), interface, protocol, saved))
                    });
                }
            }
            if view.catalog.revision >= self.saved.revision {
                self.saved.sockets.clear();
            }
        }
        tasks.shutdown().await;
    }
}

async fn serve(
    state: ServerState,
    limiter: ConnectionLimiter,
    interface: Interface,
    protocol: Protocol,
    saved: Option<TcpListener>,
) {
    let (ctx, address) = (state.context(), interface.address);
    let listener = match saved {
        Some(listener) => listener,
        None => bind_with_retries(ctx, interface, protocol).await,
    };
    tracing::info!(%address, ?protocol, "opened an extra port");
    let _open = ctx.extra_ports.add(address);
    let service = match protocol {
        Protocol::Http => Service::HttpOrHttps { port: address.port(), tls: ctx.certificate.server_config() },
        Protocol::Shoutcast => Service::Shoutcast(address.port()),
        Protocol::Rtmp => Service::Rtmp,
    };
    accept(state.clone(), limiter, &listener, service).await;
}

/// Binds a port, and shows a problem in the status for as long as that fails.
async fn bind_with_retries(ctx: &Context, interface: Interface, protocol: Protocol) -> TcpListener {
    let (began, address, mut problem) = (Instant::now(), interface.address, None);
    loop {
        let error = match bind(ctx, interface) {
            Ok(listener) => return listener,
            Err(error) => error,
        };
        if problem.is_none() && began.elapsed() >= REPORT_DELAY {
            let purpose = match protocol {
                Protocol::Shoutcast => "SHOUTcast sources",
                Protocol::Rtmp => "rtmp-port",
                Protocol::Http if ctx.view.now().settings.extra_http_ports.contains(&address.port()) => {
                    "extra-http-ports"
                }
                Protocol::Http if alias::ports(&ctx.view.now().catalog.aliases).contains(&address.port()) => "aliases",
                Protocol::Http => "title updates from SHOUTcast sources",
            };
            let reason = port_owner::explain(address, error).await;
            let message = format!("cannot listen on {address} for {purpose}: {reason}; retrying until it succeeds");
            problem = Some(ctx.problems.raise(Scope::Node, &message));
        }
        sleep(RETRY_INTERVAL).await;
    }
}

/// Opens a listening socket. Uses the socket passed by systemd if there is one, because the packaged daemon is not
/// permitted to bind ports below 1024.
fn bind(ctx: &Context, Interface { address, is_dual_stack }: Interface) -> io::Result<TcpListener> {
    let own = ctx.config.http_listen.iter().chain(&ctx.config.https_listen);
    if own.map(SocketAddr::port).any(|port| port == address.port()) {
        return Err(io::Error::other("the node uses this port for --http-listen or --https-listen"));
    }
    if let Some(listener) = inherited::tcp_listener(address)? {
        return Ok(listener);
    }
    let socket = Socket::new(Domain::for_address(address), Type::STREAM.nonblocking(), None)?;
    if address.is_ipv6() {
        socket.set_only_v6(!is_dual_stack)?;
    }
    // Connections of the port's previous owner may still be open, or in `TIME_WAIT`.
    socket.set_reuse_address(true)?;
    socket.bind(&address.into())?;
    socket.listen(libc::SOMAXCONN)?;
    Ok(socket.into())
}
