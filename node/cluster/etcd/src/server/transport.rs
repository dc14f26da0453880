//! Accepts TCP, TLS and Unix connections and prepares them for HTTP.

use std::{io, net::SocketAddr, sync::Arc};

use autoradio_cluster::{
    caller::SocketUser,
    tls::{self, PeerCommonName, ReloadableTls},
};
use socket2::SockRef;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream, UnixListener, UnixStream},
};

use super::{admission::TcpCaller, limits::TCP_USER_TIMEOUT};

/// A listening socket.
pub enum Listener {
    /// Plain TCP.
    Tcp(TcpListener),
    /// TLS over TCP.
    Tls(TcpListener, Arc<ReloadableTls>),
    /// A Unix socket.
    Unix(UnixListener),
}

/// A connection of any kind.
pub(super) trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

/// A connection that was accepted.
pub(super) enum RawConnection {
    Tcp(TcpStream, SocketAddr),
    Tls(TcpStream, SocketAddr, Arc<ReloadableTls>),
    Unix(UnixStream),
}

/// Request extension that marks a request received over TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Encrypted;

/// A connection that is ready for HTTP, with the caller's identity.
pub(super) struct ReadyConnection {
    pub(super) stream: Box<dyn Stream>,
    pub(super) address: Option<SocketAddr>,
    pub(super) name: Option<PeerCommonName>,
    pub(super) user: Option<SocketUser>,
    pub(super) encrypted: Option<Encrypted>,
    pub(super) tcp: Option<TcpCaller>,
}

impl Listener {
    pub(super) async fn accept(&self) -> io::Result<RawConnection> {
        match self {
            Self::Tcp(listener) => {
                let (stream, address) = listener.accept().await?;
                Ok(RawConnection::Tcp(stream, address))
            }
            Self::Tls(listener, live) => {
                let (stream, address) = listener.accept().await?;
                Ok(RawConnection::Tls(stream, address, live.clone()))
            }
            Self::Unix(listener) => Ok(RawConnection::Unix(listener.accept().await?.0)),
        }
    }
}

fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    SockRef::from(stream).set_tcp_user_timeout(Some(TCP_USER_TIMEOUT))
}

impl RawConnection {
    pub(super) fn address(&self) -> Option<SocketAddr> {
        match self {
            Self::Tcp(_, address) | Self::Tls(_, address, _) => Some(*address),
            Self::Unix(_) => None,
        }
    }

    /// Prepares the connection for HTTP. Waits for a TCP client's first byte, so that a client that sends nothing uses
    /// only a connection slot.
    pub(super) async fn open(self) -> Result<ReadyConnection, tls::HandshakeError> {
        let address = self.address();
        match self {
            Self::Tcp(stream, _) => {
                prepare(&stream)?;
                stream.peek(&mut [0]).await?;
                let tcp = Some(TcpCaller::new(&stream, false)?);
                Ok(ReadyConnection { stream: Box::new(stream), address, name: None, user: None, encrypted: None, tcp })
            }
            Self::Tls(stream, _, live) => {
                prepare(&stream)?;
                let (stream, name) = tls::accept(stream, live.current()).await?;
                let (socket, tls) = stream.get_ref();
                let tcp = Some(TcpCaller::new(socket, tls.peer_certificates().is_some())?);
                Ok(ReadyConnection {
                    stream: Box::new(stream),
                    address,
                    name,
                    user: None,
                    encrypted: Some(Encrypted),
                    tcp,
                })
            }
            Self::Unix(stream) => {
                let uid = stream.peer_cred()?.uid();
                let user = tokio::task::spawn_blocking(move || SocketUser::of(uid)).await.map_err(io::Error::other)?;
                Ok(ReadyConnection {
                    stream: Box::new(stream),
                    address,
                    name: None,
                    user: Some(user),
                    encrypted: None,
                    tcp: None,
                })
            }
        }
    }
}
