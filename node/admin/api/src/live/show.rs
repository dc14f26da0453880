//! Plays the audio of one WebSocket, and reports its state to the browser.

use std::{pin::pin, time::Duration};

use autoradio_http::Upgraded;
use autoradio_runtime::watched::WatchExt;
use autoradio_stream::{
    ingest::{Credentials, Publication, PublishRequest},
    origin::Body,
};
use futures_util::{
    SinkExt, StreamExt,
    stream::{SplitSink, SplitStream},
};
use tokio::{
    io::{AsyncWriteExt, DuplexStream, duplex},
    sync::watch,
    time::{sleep, timeout},
};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Error, Message,
        protocol::{Role, WebSocketConfig},
    },
};

use super::rules::Status;
use crate::auth::DjLogin;

/// The largest message. The DJ page sends about 5 kB at a time, and more only after the browser was suspended.
const MESSAGE_BYTES_MAX: usize = 1 << 20;
/// The capacity of the pipe between the WebSocket and the source's pump.
const PIPE_BYTES: usize = 64 * 1024;
/// How long the browser may send nothing. The DJ page sends audio four times a second, even if it is silent.
const IDLE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long sending a message, or closing the WebSocket, may take.
const SEND_TIMEOUT: Duration = Duration::from_secs(5);
/// How often the state is sent and the session is checked. The messages also show the browser that this node is alive.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);

type Incoming = SplitStream<WebSocketStream<Upgraded>>;
type Outgoing = SplitSink<WebSocketStream<Upgraded>, Message>;

/// A DJ's request to go on air.
pub(super) struct Show {
    pub(super) http: autoradio_http::Context,
    pub(super) login: DjLogin,
    pub(super) user_agent: String,
}

impl Show {
    /// Serves the connection until the show ends.
    pub(super) async fn serve(self, connection: Upgraded) {
        let (permit, limit) = (connection.permit(), Some(MESSAGE_BYTES_MAX));
        let config = WebSocketConfig::default().max_message_size(limit).max_frame_size(limit);
        // Without this limit, pongs pile up for a client that sends pings and does not read.
        let config = config.max_write_buffer_size(MESSAGE_BYTES_MAX);
        let socket = WebSocketStream::from_raw_socket(connection, Role::Server, Some(config)).await;
        let (mut outgoing, mut incoming) = socket.split();
        let credentials = Credentials::Session { dj: self.login.name.clone() };
        let request = PublishRequest {
            // The pump detects Ogg by its first bytes.
            content_type: Some("audio/webm".into()),
            user_agent: self.user_agent.clone(),
            ..PublishRequest::new(self.login.mount.clone(), self.login.address, credentials)
        };
        let last = match self.http.ingest.publish(request, &permit).await {
            Ok(publisher) => {
                self.http.metrics.sources_total.inc();
                self.play(publisher.start().await.always_converted(), &mut incoming, &mut outgoing).await
            }
            Err(error) => {
                self.http.metrics.sources_refused_total.inc();
                Status::rejected(&error)
            }
        };
        let close = async {
            // Sending fails if the browser has closed the WebSocket. Its close frame must still be answered.
            let sent = outgoing.send(message(&last)).await;
            outgoing.close().await?;
            // Read to the end. Unread data would make the kernel reset the connection and discard the last message.
            while incoming.next().await.transpose()?.is_some() {}
            sent
        };
        if let Ok(Err(error)) = timeout(SEND_TIMEOUT, close).await {
            tracing::debug!(mount = %self.login.mount, %error, "the browser did not receive the end of its show");
        }
    }

    /// Plays the browser's audio, and returns the last message.
    async fn play(&self, publication: Publication, incoming: &mut Incoming, outgoing: &mut Outgoing) -> Status {
        let _counted = self.http.handover.stream();
        let (interrupt, playing) = (self.http.handover.frozen.child_token(), publication.watch_playing());
        let ((to_pump, mut from_browser), mut body) = (duplex(PIPE_BYTES), Body::unbatched());
        let mut run = pin!(publication.run(&mut from_browser, |_| None, &mut body, &interrupt));
        let (stopped, ended) = tokio::select! {
            biased;
            stopped = &mut run => (stopped, None),
            // The pipe is closed now, so the pump plays the remaining audio and ends.
            ended = receive(incoming, to_pump) => (run.await, Some(ended)),
            ended = self.report(outgoing, playing) => {
                interrupt.cancel();
                (run.await, Some(ended))
            }
        };
        let last = ended.unwrap_or_else(|| Status::stopped(stopped.reason(), stopped.is_kicked()));
        stopped.finish();
        last
    }

    /// Sends the state until the session ends or the connection fails.
    async fn report(&self, outgoing: &mut Outgoing, mut playing: watch::Receiver<bool>) -> Status {
        while self.login.is_current() {
            let status = if playing.value() { Status::OnAir } else { Status::Waiting };
            if !matches!(timeout(SEND_TIMEOUT, outgoing.send(message(&status))).await, Ok(Ok(()))) {
                return Status::ended("the connection broke", true);
            }
            tokio::select! {
                () = sleep(REPORT_INTERVAL) => {}
                Ok(()) = playing.changed() => {}
            }
        }
        Status::ended("your session has ended; log in again", false)
    }
}

/// Copies the browser's audio to the pump until the browser stops sending.
async fn receive(incoming: &mut Incoming, mut to_pump: DuplexStream) -> Status {
    loop {
        let Ok(received) = timeout(IDLE_TIMEOUT, incoming.next()).await else {
            return Status::ended(format!("no audio arrived for {IDLE_TIMEOUT:?}; check your connection"), true);
        };
        match received {
            Some(Ok(Message::Binary(audio))) => {
                if let Err(error) = to_pump.write_all(&audio).await {
                    return Status::ended(format!("the server stopped reading the audio: {error}"), true);
                }
            }
            Some(Ok(Message::Text(_))) => return Status::ended("send audio in binary messages, not text", false),
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => {}
            Some(Ok(Message::Close(_))) | None => return Status::ended("you ended the show", false),
            Some(Err(Error::Capacity(_))) => {
                return Status::ended(format!("a message is larger than {} MiB", MESSAGE_BYTES_MAX >> 20), true);
            }
            Some(Err(error)) => return Status::ended(format!("the connection broke: {error}"), true),
        }
    }
}

fn message(status: &Status) -> Message {
    Message::text(serde_json::json!(status).to_string())
}
