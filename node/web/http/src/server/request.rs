//! A parsed request, and the ways to respond to it.

use std::{net::SocketAddr, pin::Pin, sync::Arc};

use autoradio_events::RequestRecord;
use autoradio_icy::{
    forwarded::Client,
    head::{RequestHead, Version},
    response_heads::{RefusalReason, Response, refusal},
};
use autoradio_runtime::{connection_limits::ConnectionPermit, date};
use bytes::BytesMut;

use super::{
    ConnectionError,
    short_responses::{has_no_body, write_keep_alive, write_last},
    transport::Transport,
};
use crate::context::Context;

/// The future of a running handler.
pub(crate) type HandlerFuture = Pin<Box<dyn Future<Output = Result<(), ConnectionError>> + Send>>;

/// A request and its connection.
pub(crate) struct Request {
    pub(crate) stream: Transport,
    /// The client's address. Behind a trusted proxy, this is the address that the proxy forwarded.
    pub(crate) from: SocketAddr,
    pub(crate) client: Client,
    /// The connection's permit. The limiter can evict the connection until it becomes a listener or a source.
    pub(crate) permit: Arc<ConnectionPermit>,
    pub(crate) head: RequestHead,
    /// The bytes that were read after the head.
    pub(crate) rest: BytesMut,
    pub(crate) visit: RequestRecord,
}

impl Request {
    /// Starts the accounting of a request. `peer` is the other end of the connection, which may be a proxy.
    pub(crate) fn new(
        ctx: &Context,
        (stream, peer, permit): (Transport, &Client, Arc<ConnectionPermit>),
        head: RequestHead,
        rest: BytesMut,
    ) -> Self {
        let client = peer.clone().with_head(&head, &ctx.config.trusted_proxies);
        let visit = RequestRecord::begin(&ctx.reporter, client.address.ip(), &head);
        Self { stream, from: client.address, client, permit, head, rest, visit }
    }

    /// Sends a complete response and closes the connection.
    pub(crate) async fn respond(self, response: &Response) -> Result<(), ConnectionError> {
        self.respond_with_body(response, &[]).await
    }

    /// Sends a response with a separate body, and closes the connection. The body is not copied, so it can be a shared
    /// buffer.
    pub(crate) async fn respond_with_body(mut self, response: &Response, body: &[u8]) -> Result<(), ConnectionError> {
        self.visit.record_response(response.status, (response.http1_len() + body.len()) as u64);
        let (unsent, may_send_more) = (self.stream.start_response(response)?, self.may_send_more());
        write_last(&mut self.stream, &unsent, body, may_send_more).await
    }

    /// Sends a response that is already in HTTP/1 form, and closes the connection. Fails on an HTTP/2 stream.
    pub(crate) async fn respond_http1(mut self, bytes: &[u8]) -> Result<(), ConnectionError> {
        self.visit.record_raw_response(bytes, 0);
        let may_send_more = self.may_send_more();
        write_last(&mut self.stream, bytes, &[], may_send_more).await
    }

    /// Sends an error response and closes the connection.
    pub(crate) async fn refuse(self, refuse: &RefusalReason) -> Result<(), ConnectionError> {
        let with_body = self.head.method != "HEAD";
        self.respond(&refusal(refuse, &date::now(), with_body)).await
    }

    /// Whether the connection stays open after this request (RFC 9112 §9.3). An HTTP/2 stream carries only one request.
    pub(crate) fn is_keep_alive(&self, ctx: &Context) -> bool {
        let is_wanted = self.head.version == Version::Http11 || self.head.has_token("connection", "keep-alive");
        is_wanted
            && !self.head.has_token("connection", "close")
            && has_no_body(&self.head)
            && self.stream.socket().is_some()
            && !ctx.handover.closed.is_cancelled()
    }

    /// Sends a complete response with `Connection: keep-alive`. Requires [`Self::is_keep_alive`].
    pub(crate) async fn respond_keep_alive(&mut self, response: &Response) -> Result<(), ConnectionError> {
        let bytes = response.to_keep_alive_bytes();
        self.visit.record_response(response.status, bytes.len() as u64);
        write_keep_alive(&mut self.stream, &bytes).await
    }

    /// Sends the head of a response whose body is streamed. Returns the bytes that the caller must write before the
    /// body, so that both can share one write.
    pub(crate) fn start_stream(&mut self, response: &Response) -> Result<Vec<u8>, ConnectionError> {
        let unsent = self.stream.start_response(response)?;
        // Count only the bytes that were sent here, because the caller counts those that it writes. An HTTP/2 head is
        // counted with its HTTP/1 length.
        self.visit.record_sent((response.http1_len() - unsent.len()) as u64);
        Ok(unsent)
    }

    /// Whether the client may send more bytes, which must be read before the connection closes.
    pub(crate) fn may_send_more(&self) -> bool {
        !has_no_body(&self.head) || !self.rest.is_empty()
    }
}

/// Writes the last bytes to a client that may still be sending, and closes the connection.
pub(crate) async fn close_with(stream: &mut Transport, bytes: &[u8]) -> Result<(), ConnectionError> {
    write_last(stream, bytes, &[], true).await
}
