//! Response extensions with which a handler of the daemon's router controls the server.

use std::{
    io,
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    task::{Context, Poll},
    time::Duration,
};

use autoradio_runtime::connection_limits::ConnectionPermit;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Allows the server to answer further `GET` requests with this response, without calling the router.
///
/// Requests share a response if they have the same path, scheme, host and `Accept-Encoding`. The query and the
/// credentials are ignored, so the response must be public.
#[derive(Clone, Copy, Debug)]
pub struct SharedResponse {
    /// How long the response may be reused.
    pub max_age: Duration,
}

/// A byte stream in both directions.
pub(crate) trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// A connection after its 101 response.
pub struct Upgraded {
    pub(crate) stream: Box<dyn Duplex>,
    pub(crate) permit: Arc<ConnectionPermit>,
}

impl Upgraded {
    /// The connection's slot in the connection limiter.
    #[must_use]
    pub fn permit(&self) -> Arc<ConnectionPermit> {
        self.permit.clone()
    }
}

impl AsyncRead for Upgraded {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for Upgraded {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

type Protocol = Box<dyn FnOnce(Upgraded) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send>;

/// Continues an HTTP/1 connection with another protocol after a 101 response.
///
/// The protocol runs in the connection's task, so it counts against the connection limit and ends when the node stops.
/// The protocol must apply timeouts.
#[derive(Clone)]
pub struct Upgrade {
    protocol: Arc<Mutex<Option<Protocol>>>,
    pub(crate) is_evictable: bool,
}

impl Upgrade {
    /// Creates the extension for an authenticated client, whose connection is never evicted. `protocol` receives the
    /// connection.
    pub fn new<F>(protocol: impl FnOnce(Upgraded) -> F + Send + 'static) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let protocol: Protocol = Box::new(|connection| Box::pin(protocol(connection)));
        // Extensions must implement `Clone` and `Sync`, which a `FnOnce` does not.
        Self { protocol: Arc::new(Mutex::new(Some(protocol))), is_evictable: false }
    }

    /// Like [`Self::new`], for an anonymous client. The connection can be evicted, and ends when a handover begins.
    pub fn evictable<F>(protocol: impl FnOnce(Upgraded) -> F + Send + 'static) -> Self
    where
        F: Future<Output = ()> + Send + 'static,
    {
        Self { is_evictable: true, ..Self::new(protocol) }
    }

    pub(crate) async fn run(self, connection: Upgraded) {
        let protocol = self.protocol.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(protocol) = protocol {
            protocol(connection).await;
        }
    }
}
