//! Accepts connections on the peer port. The first byte distinguishes TLS from plaintext, and the keyring's mode
//! decides which is allowed.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use autoradio_placement::link::{self, LOSSY_ROUND_TRIPS};
use autoradio_runtime::{
    accept_errors::Accepting,
    connection_limits::{ConnectionLimits, Guest, Seldom},
};
use autoradio_watched::News;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::mpsc,
    time::{sleep, timeout},
};
use tokio_rustls::{TlsAcceptor, TlsStream};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    peer::{
        monitor::{KeepAlive, MeterSlot, Monitor},
        socket,
        stream::{Accepted, Caller, Cut, Met, Monitored, Stream, TlsCaller},
    },
    trust::{EXPORTER_BYTES, EXPORTER_LABEL, Keyring, PeerName, Wire, explain},
};

/// Capacity of each queue of accepted connections.
const WAITING_MAX: usize = 64;

/// Timeout on a LAN for the first byte, and again for the TLS handshake.
const GREETING_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum lifetime of a connection that has made no request as a member. Joining takes a few seconds.
const STRANGER_MAX: Duration = Duration::from_secs(30);

/// The first byte of TLS: a handshake record (RFC 8446, 5.1). Plaintext HTTP/2 starts with a letter.
const HANDSHAKE: u8 = 0x16;

/// A queue of accepted connections for a server.
pub(super) type Incoming = mpsc::Receiver<io::Result<Accepted>>;

/// The state shared by the accept loop and the handshake tasks.
#[derive(Clone)]
struct Porter {
    keyring: Keyring,
    door: ConnectionLimits,
    /// Cancelled once plaintext connections are no longer allowed.
    plain: CancellationToken,
    members: mpsc::Sender<io::Result<Accepted>>,
    strangers: mpsc::Sender<io::Result<Accepted>>,
    /// Throttles the log lines for rejected connections, because any remote host can cause them.
    told: Arc<Seldom>,
}

/// Returns two queues of connections, and the future that fills them until `stop` or until the members' queue is
/// dropped.
///
/// The first queue is for possible members. The second is for TLS clients that presented no certificate. When the
/// connection limit is reached, only members' connections are safe from eviction.
///
/// The caller must run the future in the same task as the servers. If it panicked in a separate task, the servers would
/// keep waiting for their open connections while no new ones were accepted.
pub(super) fn accept(
    listener: Arc<TcpListener>,
    keyring: Keyring,
    door: ConnectionLimits,
    stop: CancellationToken,
) -> (Incoming, Incoming, impl Future<Output = ()> + Send) {
    let ((members, known), (strangers, unknown)) = (mpsc::channel(WAITING_MAX), mpsc::channel(WAITING_MAX));
    let (plain, told) = (CancellationToken::new(), Arc::default());
    let porter = Porter { keyring, door, plain, members, strangers, told };
    let accepting = async move {
        let (tasks, served) = (TaskTracker::new(), porter.members.clone());
        let accepted = async {
            tokio::join!(cut_plain(porter.keyring.clone(), &porter.plain), porter.accept(&listener, &stop, &tasks))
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
async fn cut_plain(keyring: Keyring, plain: &CancellationToken) {
    let mut wire = keyring.watch_wire();
    if wire.until(|wire| *wire == Wire::Tls).await.is_ok() {
        plain.cancel();
    }
}

impl Porter {
    async fn accept(&self, listener: &TcpListener, stop: &CancellationToken, tasks: &TaskTracker) {
        let mut accepting = Accepting::new("other nodes");
        loop {
            match listener.accept().await {
                Ok((stream, addr)) => match self.door.enter(Some(addr.ip())).await {
                    Ok(guest) => {
                        let greeting = self.clone().let_in(stream, addr, Arc::new(guest));
                        tasks.spawn(stop.clone().run_until_cancelled_owned(greeting));
                    }
                    Err(full) => self.tell(addr, &full.to_string()),
                },
                Err(error) => accepting.failed(&error).await,
            }
        }
    }

    async fn let_in(self, stream: TcpStream, addr: SocketAddr, guest: Arc<Guest>) {
        let greeted = tokio::select! {
            greeted = self.greet(stream, addr, guest.clone()) => greeted,
            () = guest.must_go() => Err("the client was idle, and its slot was needed for another connection".into()),
        };
        match greeted {
            // Sending fails only if the server has stopped.
            Ok(accepted) => {
                let is_stranger = accepted.met.caller.tls.is_some_and(|tls| tls.name.is_none());
                let server = if is_stranger { &self.strangers } else { &self.members };
                drop(server.send(Ok(accepted)).await);
            }
            Err(reason) => self.tell(addr, &reason),
        }
    }

    fn tell(&self, addr: SocketAddr, reason: &str) {
        if self.told.is_due() {
            tracing::warn!(from = %addr.ip(), "rejected a connection to the peer port: {reason}");
        } else {
            tracing::debug!(from = %addr.ip(), "rejected a connection to the peer port: {reason}");
        }
    }

    async fn greet(&self, stream: TcpStream, addr: SocketAddr, guest: Arc<Guest>) -> Result<Accepted, String> {
        let round_trip = socket::prepare(&stream).map_err(|error| error.to_string())?.round_trip;
        let limit = link::timeout(GREETING_TIMEOUT, round_trip, LOSSY_ROUND_TRIPS);
        let mut first = [0];
        let said = timeout(limit, stream.peek(&mut first)).await;
        let said = said.map_err(|_| "the client sent no data")?.map_err(|error| error.to_string())?;
        let (stream, tls, plain) = match (said == 1 && first[0] == HANDSHAKE, self.keyring.wire()) {
            (true, Wire::Both | Wire::Tls) => {
                let (stream, tls) = handshake(stream, &self.keyring, limit).await?;
                // This token is never cancelled, because a TLS connection survives the migration.
                (stream, Some(tls), CancellationToken::new())
            }
            (true, Wire::Plain) => return Err("the client uses TLS, but this cluster was created without it".into()),
            (false, Wire::Tls) => return Err("the client does not use TLS".into()),
            (false, Wire::Plain | Wire::Both) => (Stream::Plain(stream), None, self.plain.clone()),
        };
        let cut = Cut::new(cut(plain, guest.clone()));
        let meter = MeterSlot::default();
        let stream = Monitored { stream, monitor: Monitor::new(meter.clone(), KeepAlive::USUAL) };
        Ok(Accepted { stream, met: Met { caller: Caller { addr, tls }, guest, meter }, cut })
    }
}

/// Returns when a connection must close. A plaintext connection closes when the cluster requires TLS. A non-member's
/// connection closes after a timeout, or when it is evicted.
async fn cut(plain: CancellationToken, guest: Arc<Guest>) {
    let stays_too_long = async {
        sleep(STRANGER_MAX).await;
        if guest.stays() {
            std::future::pending::<()>().await;
        }
    };
    tokio::select! {
        () = plain.cancelled() => {}
        () = guest.must_go() => {}
        () = stays_too_long => {}
    }
}

async fn handshake(stream: TcpStream, keyring: &Keyring, limit: Duration) -> Result<(Stream, TlsCaller), String> {
    let config = keyring.server_config().ok_or("this node has no certificate")?;
    let greeted = timeout(limit, TlsAcceptor::from(config).accept(stream)).await;
    let stream = greeted.map_err(|_| "the TLS handshake timed out")?.map_err(|error| explain(&error))?;
    let connection = stream.get_ref().1;
    let exporter = connection
        .export_keying_material([0; EXPORTER_BYTES], EXPORTER_LABEL, None)
        .map_err(|error| error.to_string())?;
    let name = match connection.peer_certificates().and_then(<[_]>::first) {
        Some(certificate) => Some(PeerName::of(certificate).ok_or("its certificate names no node")?),
        None => None,
    };
    Ok((Stream::Tls(Box::new(TlsStream::from(stream))), TlsCaller { name, exporter }))
}

//~ Porter>Acceptor porter>acceptor door>limits guest>permit told>log_throttle tell>log_rejection let_in>admit greet>negotiate greeted>negotiated greeting>admission GREETING_TIMEOUT>HANDSHAKE_TIMEOUT STRANGER_MAX>NON_MEMBER_TIMEOUT strangers>anonymous is_stranger>is_anonymous said>peeked cut_plain>close_plaintext cut#3>wait_for_close stays_too_long>non_member_timeout
