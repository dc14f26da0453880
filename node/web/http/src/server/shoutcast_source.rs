//! SHOUTcast v1's source protocol. After the handshake, a SHOUTcast source is served and handed over like any other
//! source.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use autoradio_events::RequestRecord;
use autoradio_icy::{
    forwarded::{Client, is_trusted},
    head::RequestHead,
    proxy_protocol::{Preamble, preamble},
    shoutcast::{self, Parsed},
};
use autoradio_machine::MountName;
use autoradio_placement::routing::shoutcast_mounts;
use autoradio_runtime::connection_limits::ConnectionPermit;
use autoradio_stream::{
    ingest::{Credentials, IngestError, PublishRequest, Publisher, Purpose},
    origin::Body,
};
use bytes::{Buf, BytesMut};
use tokio::{io::AsyncReadExt, net::TcpStream, time::timeout};

use super::{
    ConnectionError, auth, connection,
    request::close_with,
    short_responses::{with_timeout, write_keep_alive},
    socket::Socket,
    source,
    state::ServerState,
    transport::Transport,
};
use crate::context::Context;

/// How long an encoder may take for each step of the handshake. Encoders on bad links need a few seconds.
const STEP_TIMEOUT: Duration = Duration::from_secs(15);
/// The buffer space reserved for each read of the handshake.
const READ_BYTES: usize = 1024;
/// The number of bytes needed to distinguish an HTTP request from a SHOUTcast password line.
const PEEK_BYTES: usize = 16;
/// The user agent recorded for an encoder that sends none. Most SHOUTcast encoders send none.
const DEFAULT_USER_AGENT: &str = "SHOUTcast encoder";

/// Serves a connection to the SHOUTcast source port `port` until it ends. HTTP requests are passed to the HTTP
/// handlers, because some encoders send their title updates to this port.
pub(crate) async fn serve(
    state: ServerState,
    stream: Transport,
    from: SocketAddr,
    port: u16,
    permit: Arc<ConnectionPermit>,
) -> Result<(), ConnectionError> {
    let socket = stream.into_plain().map_err(|_| io::Error::other("a SHOUTcast connection must be plain TCP"))?;
    let (socket, mut first) = (TcpStream::from_std(socket.into_std()?)?, [0; PEEK_BYTES]);
    let count = with_timeout(STEP_TIMEOUT, "receiving the password", socket.peek(&mut first)).await??;
    let stream = Transport::Plain(Socket::Registered(socket));
    if shoutcast::is_http(&first[..count]) {
        connection::serve(state, stream, Box::new(Client { extra_port: Some(port), ..Client::at(from) }), permit).await;
        return Ok(());
    }
    let ctx = state.context();
    let mut handshake = Handshake { ctx, stream, read: BytesMut::new(), from, target: format!("port {port}") };
    match handshake.accept(port, &permit).await {
        Ok((mount, publisher, head)) => {
            let Handshake { stream, read, from, .. } = handshake;
            let mut visit = RequestRecord::begin(&ctx.reporter, from.ip(), &head);
            visit.record_response(200, shoutcast::ACCEPTED.len() as u64);
            ctx.metrics.sources_total.inc();
            let publication = publisher.start().await.with_metaint(head.metaint_bytes());
            source::run(ctx, (mount, from), stream, (publication, Body::framed(false, None, read))).await
        }
        Err(Failure::Rejected(reason)) => close_with(&mut handshake.stream, &shoutcast::rejection(&reason)).await,
        Err(Failure::Closed) => Ok(()),
        Err(Failure::Connection(error)) => Err(error),
    }
}

/// Why a handshake did not complete.
enum Failure {
    /// The source was rejected. Holds the reason to send to the encoder. The caller need not report the rejection.
    Rejected(String),
    /// The client closed the connection, as port scanners do.
    Closed,
    Connection(ConnectionError),
}

impl From<ConnectionError> for Failure {
    fn from(error: ConnectionError) -> Self {
        Self::Connection(error)
    }
}

impl From<IngestError> for Failure {
    fn from(error: IngestError) -> Self {
        Self::Rejected(match error {
            IngestError::Unauthorized => shoutcast::INVALID_PASSWORD.to_owned(),
            other => other.to_string(),
        })
    }
}

struct Handshake<'a> {
    ctx: &'a Context,
    stream: Transport,
    /// The bytes that have been received but not parsed.
    read: BytesMut,
    /// The encoder's address. Behind a trusted proxy, this is the address in the PROXY header.
    from: SocketAddr,
    /// The name under which a rejection is reported: the port, or the mount once it is known.
    target: String,
}

impl Handshake<'_> {
    async fn accept(
        &mut self,
        port: u16,
        permit: &ConnectionPermit,
    ) -> Result<(MountName, Publisher, RequestHead), Failure> {
        let ctx = self.ctx;
        if is_trusted(&ctx.config.trusted_proxies, self.from.ip()) {
            self.from = self.receive("the PROXY header", parse_proxy_header).await?.unwrap_or(self.from);
        }
        let line = self.receive("the password", shoutcast::parse_password).await?;
        if line == shoutcast::PROBE_PASSWORD {
            return Err(IngestError::Unauthorized.into());
        }
        let (mount, credentials) = self.log_in(port, &line, permit).await.map_err(|error| {
            auth::report_target(ctx, &self.target, self.from.ip(), &error);
            Failure::from(error)
        })?;
        // Accept the password before claiming the mount. The claim needs the headers, and most encoders send them only
        // after this response.
        write_keep_alive(&mut self.stream, shoutcast::ACCEPTED).await?;
        let charset = ctx.raft.with_catalog(|catalog| catalog.mounts.get(&mount).and_then(|it| it.charset.clone()));
        let mut head = self.receive("the headers", |bytes| shoutcast::parse_headers(bytes, charset.as_deref())).await?;
        (head.path, head.target) = (mount.to_string(), mount.to_string());
        source::prepare_socket(&self.stream).map_err(ConnectionError::from)?;
        let request = PublishRequest {
            content_type: head.content_type(),
            user_agent: head.header("user-agent").unwrap_or(DEFAULT_USER_AGENT).to_owned(),
            stream_info: head.ice(),
            ..PublishRequest::new(mount.clone(), self.from, credentials)
        };
        let published = ctx.ingest.publish(request, permit).await;
        let publisher = published.inspect_err(|_| _ = ctx.metrics.sources_refused_total.inc())?;
        Ok((mount, publisher, head))
    }

    /// Finds the mount that the password line belongs to, and checks that the source may send to it now. Returns the
    /// mount and the credentials of the account.
    async fn log_in(
        &mut self,
        port: u16,
        line: &str,
        permit: &ConnectionPermit,
    ) -> Result<(MountName, Credentials), IngestError> {
        let (ctx, from) = (self.ctx, self.from.ip());
        let _in_flight = permit.begin_request().ok_or(IngestError::Evicted)?;
        let candidates = ctx.raft.with_catalog(|catalog| shoutcast_mounts::source_candidates(catalog, port, line));
        if let Some(((only, _), others)) = candidates.split_first()
            && others.iter().all(|(other, _)| other == only)
        {
            self.target = only.to_string();
        }
        let (mount, credentials) = ctx.ingest.select_mount(&candidates, Purpose::Source, from).await?;
        self.target = mount.to_string();
        let identity = ctx.ingest.authenticate(&mount, &credentials, from).await?;
        ctx.ingest.check_in_advance(&mount, &identity, from).await?;
        Ok((mount, credentials))
    }

    /// Reads until `parse` has a result, and consumes the bytes that it parsed.
    async fn receive<T>(&mut self, what: &str, parse: impl Fn(&[u8]) -> Parsed<T>) -> Result<T, Failure> {
        let (stream, read) = (&mut self.stream, &mut self.read);
        let received = timeout(STEP_TIMEOUT, async move {
            loop {
                let parsed = if read.is_empty() { Parsed::Incomplete } else { parse(read) };
                match parsed {
                    Parsed::Complete(value, length) => {
                        read.advance(length);
                        return Ok(Ok(value));
                    }
                    Parsed::Invalid(reason) => return Ok(Err(reason.to_owned())),
                    Parsed::Incomplete => read.reserve(READ_BYTES),
                }
                if stream.read_buf(read).await.map_err(ConnectionError::from)? == 0 {
                    return Err(Failure::Closed);
                }
            }
        });
        let late = || Ok(Err(format!("the encoder did not send {what} within {} s", STEP_TIMEOUT.as_secs())));
        received.await.unwrap_or_else(|_| late())?.map_err(|reason| {
            auth::report_reason(self.ctx, &self.target, self.from.ip(), &reason);
            Failure::Rejected(reason)
        })
    }
}

/// Parses an optional PROXY header into the client's address.
fn parse_proxy_header(bytes: &[u8]) -> Parsed<Option<SocketAddr>> {
    match preamble(bytes) {
        Preamble::Incomplete => Parsed::Incomplete,
        Preamble::None => Parsed::Complete(None, 0),
        Preamble::Header(length, client) => Parsed::Complete(client.map(|client| client.address), length),
        Preamble::Bad => Parsed::Invalid("the PROXY protocol's header is malformed"),
    }
}
