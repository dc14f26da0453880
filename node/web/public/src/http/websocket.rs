//! Serves `/api/live/nowplaying/websocket`. The client sends its subscriptions, and then only receives.

use std::{sync::Arc, time::Duration};

use autoradio_http::{Upgrade, Upgraded};
use autoradio_icy::{forwarded::Client, head::RequestHead};
use autoradio_runtime::connection_limits::ConnectionPermit;
use axum::{
    Extension,
    extract::State,
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use futures_util::{SinkExt, StreamExt, TryStreamExt, future::ready, stream::SplitSink};
use tokio::time::{Instant, error::Elapsed, timeout};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        self, Message,
        handshake::derive_accept_key,
        protocol::{CloseFrame, Role, WebSocketConfig, frame::coding::CloseCode},
    },
};

use super::{Site, base_url, error, subscription::Subscription};

/// The largest message from a client. It has room for the most subscriptions with the longest shortcodes.
const MESSAGE_BYTES_MAX: usize = 8_192;
/// The library's default would take 128 KiB per connection.
const READ_BUFFER_BYTES: usize = 512;
/// How long a client may take to subscribe, or to accept a message.
const TIMEOUT: Duration = Duration::from_secs(15);
/// The most messages from a client within [`TIMEOUT`], including pings. The library queues a pong for each ping, even
/// if the client reads nothing.
const MESSAGES_MAX: u32 = 32;

type Outgoing = SplitSink<WebSocketStream<Upgraded>, Message>;

#[derive(Debug, thiserror::Error)]
enum SocketError {
    #[error("the client timed out")]
    TimedOut(#[from] Elapsed),
    #[error("the client sent too many messages")]
    TooManyMessages,
    #[error(transparent)]
    Protocol(#[from] tungstenite::Error),
    #[error(transparent)]
    Rendering(#[from] serde_json::Error),
}

pub(super) async fn connect(
    State(site): State<Arc<Site>>,
    Extension(client): Extension<Client>,
    Extension(head): Extension<RequestHead>,
) -> Response {
    let is_websocket = head.has_token("upgrade", "websocket") && head.has_token("sec-websocket-version", "13");
    let Some(key) = head.header("sec-websocket-key").filter(|_| is_websocket && head.method == "GET") else {
        let message = "This URL needs a WebSocket handshake over HTTP/1.1. A proxy must forward the Upgrade header.";
        return error(StatusCode::BAD_REQUEST, message);
    };
    let accepted =
        [(header::UPGRADE, "websocket".to_owned()), (header::SEC_WEBSOCKET_ACCEPT, derive_accept_key(key.as_bytes()))];
    let (base, request) = (base_url(&site, &client), head.parameter("cf_connect").map(str::to_owned));
    let upgrade = Upgrade::evictable(move |connection| async move {
        if let Err(error) = serve(site, base, request, connection).await {
            tracing::debug!(%error, "a now-playing WebSocket ended");
        }
    });
    (StatusCode::SWITCHING_PROTOCOLS, accepted, Extension(upgrade)).into_response()
}

/// `request` has the subscriptions if the URL gave them. Otherwise the client's first message has them.
async fn serve(
    site: Arc<Site>,
    base: String,
    request: Option<String>,
    connection: Upgraded,
) -> Result<(), SocketError> {
    let (permit, limit) = (connection.permit(), Some(MESSAGE_BYTES_MAX));
    let config =
        WebSocketConfig::default().read_buffer_size(READ_BUFFER_BYTES).max_message_size(limit).max_frame_size(limit);
    let (mut outgoing, incoming) =
        WebSocketStream::from_raw_socket(connection, Role::Server, Some(config)).await.split();
    let (mut counted_since, mut count) = (Instant::now(), 0);
    // Reading also answers pings and the closing handshake.
    let incoming = incoming.map(move |message| {
        if counted_since.elapsed() >= TIMEOUT {
            (counted_since, count) = (Instant::now(), 0);
        }
        count += 1;
        if count > MESSAGES_MAX { Err(SocketError::TooManyMessages) } else { message.map_err(SocketError::from) }
    });
    let mut incoming = incoming.try_filter(|message| ready(message.is_text() || message.is_binary()));
    let request = match request {
        Some(request) => request,
        None => match timeout(TIMEOUT, incoming.try_next()).await?? {
            Some(message) => message.to_text()?.to_owned(),
            None => return Ok(()),
        },
    };
    match Subscription::new(site, base, &request) {
        Ok(subscription) => tokio::select! {
            sent = publish(subscription, &mut outgoing, &permit) => sent,
            read = incoming.try_for_each(|_| ready(Ok(()))) => read,
        },
        Err(refusal) => close(&mut outgoing, CloseCode::Policy, &refusal.to_string()).await,
    }
}

async fn publish(
    mut subscription: Subscription,
    outgoing: &mut Outgoing,
    permit: &ConnectionPermit,
) -> Result<(), SocketError> {
    while let Some(messages) = subscription.next_messages().await? {
        for message in messages {
            timeout(TIMEOUT, outgoing.send(Message::text(message))).await??;
        }
        // Mark the connection as recently active, so that the limiter evicts idle connections first.
        drop(permit.begin_request());
    }
    close(outgoing, CloseCode::Away, "The node is stopping.").await
}

async fn close(outgoing: &mut Outgoing, code: CloseCode, reason: &str) -> Result<(), SocketError> {
    let frame = CloseFrame { code, reason: reason.into() };
    Ok(timeout(TIMEOUT, outgoing.send(Message::Close(Some(frame)))).await??)
}
