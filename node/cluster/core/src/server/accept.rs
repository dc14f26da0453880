//! Accepts connections on the peer port. The first byte distinguishes TLS from plaintext, and the keyring's mode
//! decides which is allowed.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use autoradio_placement::nodes::link::{self, LOSSY_ROUND_TRIPS};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_runtime::{
    accept_errors::AcceptErrorHandler,
    connection_limits::{ConnectionLimiter, ConnectionPermit, LogThrottle},
};
use tokio::{
    net::{TcpListener, TcpStream},
    sync::mpsc,
    time::{sleep, timeout},
};
use tokio_rustls::{TlsAcceptor, TlsStream};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    peer::{
        Peers,
        monitor::{KeepAlive, MeterSlot, Monitor},
        socket,
        stream::{Caller, CloseSignal, ConnectionInfo, IncomingConnection, Monitored, Stream, TlsCaller},
    },
    trust::{EXPORTER_BYTES, EXPORTER_LABEL, Keyring, PeerName, TlsMode, explain},
};

/// Capacity of each queue of accepted connections.
const WAITING_MAX: usize = 64;

/// The timeout, on a LAN, for a connection's first byte. The same timeout then applies to the TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum lifetime of a connection that has made no request as a member. Joining takes a few seconds.
const NON_MEMBER_TIMEOUT: Duration = Duration::from_secs(30);

/// The first byte of TLS: a handshake record (RFC 8446, 5.1). Plaintext HTTP/2 starts with a letter.
const HANDSHAKE: u8 = 0x16;

/// Members that have their certificate try TLS first, so this rejection is normal.
const NO_CERTIFICATE: &str = "the client uses TLS, but this node has no certificate yet";

/// A queue of accepted connections for a server.
pub(super) type Incoming = mpsc::Receiver<io::Result<IncomingConnection>>;

/// The state shared by the accept loop and the handshake tasks.
#[derive(Clone)]
struct Acceptor {
    peers: Peers,
    limits: ConnectionLimiter,
    /// Cancelled once plaintext connections are no longer allowed.
    plain: CancellationToken,
    members: mpsc::Sender<io::Result<IncomingConnection>>,
    anonymous: mpsc::Sender<io::Result<IncomingConnection>>,
    /// Throttles the log lines for rejected connections, because any remote host can cause them.
    log_throttle: Arc<LogThrottle>,
}

/// Returns two queues of accepted connections, and the future that fills them. The future runs until `stop`, or until
/// the first queue is dropped.
///
/// The first queue is for possible members. The second is for TLS clients that presented no certificate. When the
/// connection limit is reached, only members' connections are safe from eviction.
///
/// The caller must run the future in the same task as the servers. If the future panicked in a separate task, the
/// servers would keep waiting for their open connections while no new connections were accepted.
pub(super) fn accept(
    listener: Arc<TcpListener>,
    peers: Peers,
    limits: ConnectionLimiter,
    stop: CancellationToken,
) -> (Incoming, Incoming, impl Future<Output = ()> + Send) {
    let ((members, known), (anonymous, unknown)) = (mpsc::channel(WAITING_MAX), mpsc::channel(WAITING_MAX));
    let (plain, log_throttle) = (CancellationToken::new(), Arc::default());
    let acceptor = Acceptor { peers, limits, plain, members, anonymous, log_throttle };
    let accepting = async move {
        let (tasks, served) = (TaskTracker::new(), acceptor.members.clone());
        let accepted = async {
            tokio::join!(
                close_plaintext(acceptor.peers.keyring().clone(), &acceptor.plain),
                acceptor.accept(&listener, &stop, &tasks)
            )
        };
        tokio::select! {
            () = stop.cancelled() => {}
            () = served.closed() => {}
            _ = accepted => {}
        }
        tasks.close();
        tasks.wait().await;
    };
    (known, unknown, accepting)
}

/// Closes all plaintext connections once the cluster has migrated to TLS.
async fn close_plaintext(keyring: Keyring, plain: &CancellationToken) {
    let mut wire = keyring.watch_tls_mode();
    if wire.until(|wire| *wire == TlsMode::Tls).await.is_ok() {
        plain.cancel();
    }
}

impl Acceptor {
    async fn accept(&self, listener: &TcpListener, stop: &CancellationToken, tasks: &TaskTracker) {
        let mut accepting = AcceptErrorHandler::new("other nodes");
        loop {
            match listener.accept().await {
                Ok((stream, addr)) => match self.limits.admit(Some(addr.ip())).await {
                    Ok(permit) => {
                        let admission = self.clone().admit(stream, addr, Arc::new(permit));
                        tasks.spawn(stop.clone().run_until_cancelled_owned(admission));
                    }
                    Err(full) => self.log_rejection(addr, &full.to_string()),
                },
                Err(error) => accepting.on_error(&error).await,
            }
        }
    }

    async fn admit(self, stream: TcpStream, addr: SocketAddr, permit: Arc<ConnectionPermit>) {
        let negotiated = tokio::select! {
            negotiated = self.negotiate(stream, addr, permit.clone()) => negotiated,
            () = permit.evicted() => Err("the client was idle, and its slot was needed for another connection".into()),
        };
        match negotiated {
            // Sending fails only if the server has stopped.
            Ok(accepted) => {
                let is_anonymous = accepted.info.caller.tls.is_some_and(|tls| tls.name.is_none());
                let server = if is_anonymous { &self.anonymous } else { &self.members };
                drop(server.send(Ok(accepted)).await);
            }
            Err(reason) => self.log_rejection(addr, &reason),
        }
    }

    fn log_rejection(&self, addr: SocketAddr, reason: &str) {
        if reason != NO_CERTIFICATE && self.log_throttle.is_due() {
            tracing::warn!(from = %addr.ip(), "rejected a connection to the peer port: {reason}");
        } else {
            tracing::debug!(from = %addr.ip(), "rejected a connection to the peer port: {reason}");
        }
    }

    async fn negotiate(
        &self,
        stream: TcpStream,
        addr: SocketAddr,
        permit: Arc<ConnectionPermit>,
    ) -> Result<IncomingConnection, String> {
        let round_trip = socket::prepare(&stream).map_err(|error| error.to_string())?.round_trip;
        let limit = link::timeout(HANDSHAKE_TIMEOUT, round_trip, LOSSY_ROUND_TRIPS);
        let mut first = [0];
        let peeked = timeout(limit, stream.peek(&mut first)).await;
        let peeked = peeked.map_err(|_| "the client sent no data")?.map_err(|error| error.to_string())?;
        let (stream, tls, plain) = match (peeked == 1 && first[0] == HANDSHAKE, self.peers.keyring().tls_mode()) {
            (true, TlsMode::Both | TlsMode::Tls) => {
                let (stream, tls) = handshake(stream, self.peers.keyring(), limit).await?;
                // Give a TLS connection a token that is never cancelled, because the migration to TLS closes only
                // plaintext connections.
                (stream, Some(tls), CancellationToken::new())
            }
            (true, TlsMode::Plain) => return Err(NO_CERTIFICATE.into()),
            (false, TlsMode::Tls) => return Err("the client does not use TLS".into()),
            (false, _) if !self.peers.admits_plaintext(addr.ip()).await => {
                return Err(
                    "the client does not use TLS, and its address is in no peer URL of a member that may do so. If the \
                     nodes connect from other addresses, create the cluster with autoradio-node init and join".into(),
                );
            }
            (false, TlsMode::Plain | TlsMode::Both) => (Stream::Plain(stream), None, self.plain.clone()),
        };
        let cut = CloseSignal::new(wait_for_close(plain, permit.clone()));
        let meter = MeterSlot::default();
        let stream = Monitored { stream, monitor: Monitor::new(meter.clone(), KeepAlive::DEFAULT) };
        Ok(IncomingConnection {
            stream,
            info: ConnectionInfo { caller: Caller { addr, tls }, permit, meter },
            close_signal: cut,
        })
    }
}

/// Returns when a connection must close. A plaintext connection closes when the cluster requires TLS. A non-member's
/// connection closes after a timeout, or when it is evicted.
async fn wait_for_close(plain: CancellationToken, permit: Arc<ConnectionPermit>) {
    let non_member_timeout = async {
        sleep(NON_MEMBER_TIMEOUT).await;
        if permit.is_pinned() {
            std::future::pending::<()>().await;
        }
    };
    tokio::select! {
        () = plain.cancelled() => {}
        () = permit.evicted() => {}
        () = non_member_timeout => {}
    }
}

async fn handshake(stream: TcpStream, keyring: &Keyring, limit: Duration) -> Result<(Stream, TlsCaller), String> {
    let config = keyring.server_config().ok_or("this node has no certificate")?;
    let negotiated = timeout(limit, TlsAcceptor::from(config).accept(stream)).await;
    let stream = negotiated.map_err(|_| "the TLS handshake timed out")?.map_err(|error| explain(&error))?;
    let connection = stream.get_ref().1;
    let exporter = connection
        .export_keying_material([0; EXPORTER_BYTES], EXPORTER_LABEL, None)
        .map_err(|error| error.to_string())?;
    let name = match connection.peer_certificates().and_then(<[_]>::first) {
        Some(certificate) => Some(PeerName::of(certificate).ok_or("its certificate contains no node id")?),
        None => None,
    };
    Ok((Stream::Tls(Box::new(TlsStream::from(stream))), TlsCaller { name, exporter }))
}
