//! Connections that come in: told apart by their first byte, and let in as the keyring has it.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use autoradio_policy::link::{self, LOSSY_ROUND_TRIPS};
use autoradio_process::{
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

/// Accepted connections that wait to be served.
const WAITING_MAX: usize = 64;

/// How long the other side may take to say something, and then over the handshake, on a LAN.
const GREETING_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a connection lives that has not called as a member: joining takes some seconds.
const STRANGER_MAX: Duration = Duration::from_secs(30);

/// What TLS begins with: a handshake record (RFC 8446, 5.1). HTTP/2 begins with a letter.
const HANDSHAKE: u8 = 0x16;

/// Connections for a server to read.
pub(super) type Incoming = mpsc::Receiver<io::Result<Accepted>>;

/// Who accepts. Cheap to clone.
#[derive(Clone)]
struct Porter {
    keyring: Keyring,
    door: ConnectionLimits,
    /// Cancelled when plain connections are refused.
    plain: CancellationToken,
    members: mpsc::Sender<io::Result<Accepted>>,
    strangers: mpsc::Sender<io::Result<Accepted>>,
    /// When a refusal was told last: they are somebody else's to cause.
    told: Arc<Seldom>,
}

/// What accepts until `stop`, or until the servers are gone that read the channels: for those who may be members, and for those
/// who have shown no certificate in a cluster that asks for one. Members' connections stay; all others give way when more come
/// than the door has places.
///
/// It is the caller's to run, beside the servers: where it panicked in a task of its own, they would wait for their connections
/// to end, and nobody would be let in any more.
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

/// Ends all plain connections when the cluster has changed to TLS.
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
            () = guest.must_go() => Err("it said nothing yet, and others came".into()),
        };
        match greeted {
            // A receiver that is gone is a server that has stopped.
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
            tracing::warn!(from = %addr.ip(), "a connection to the peers' port was refused: {reason}");
        } else {
            tracing::debug!(from = %addr.ip(), "a connection to the peers' port was refused: {reason}");
        }
    }

    async fn greet(&self, stream: TcpStream, addr: SocketAddr, guest: Arc<Guest>) -> Result<Accepted, String> {
        let round_trip = socket::prepare(&stream).map_err(|error| error.to_string())?.round_trip;
        let limit = link::timeout(GREETING_TIMEOUT, round_trip, LOSSY_ROUND_TRIPS);
        let mut first = [0];
        let said = timeout(limit, stream.peek(&mut first)).await;
        let said = said.map_err(|_| "it says nothing")?.map_err(|error| error.to_string())?;
        let (stream, tls, plain) = match (said == 1 && first[0] == HANDSHAKE, self.keyring.wire()) {
            (true, Wire::Both | Wire::Tls) => {
                let (stream, tls) = handshake(stream, &self.keyring, limit).await?;
                // Never cut: the token is nobody's.
                (stream, Some(tls), CancellationToken::new())
            }
            (true, Wire::Plain) => return Err("it speaks TLS, and this cluster was founded without".into()),
            (false, Wire::Tls) => return Err("it does not speak TLS".into()),
            (false, Wire::Plain | Wire::Both) => (Stream::Plain(stream), None, self.plain.clone()),
        };
        let cut = Cut::new(cut(plain, guest.clone()));
        let meter = MeterSlot::default();
        let stream = Monitored { stream, monitor: Monitor::new(meter.clone(), KeepAlive::USUAL) };
        Ok(Accepted { stream, met: Met { caller: Caller { addr, tls }, guest, meter }, cut })
    }
}

/// Returns when a connection has to end: plain, in a cluster that speaks TLS by now; no member's after a while, or while
/// others want its place.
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
    let stream = greeted.map_err(|_| "the handshake took too long")?.map_err(|error| explain(&error))?;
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
