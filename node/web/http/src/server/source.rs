//! Icecast's source protocol (`PUT` and `SOURCE`), and the handshake of `radioctl send`.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use autoradio_icy::{
    response_heads::{RefusalReason, SOURCE_CONTINUE, SOURCE_OK, refusal},
    sender_messages::{SWITCHING_PROTOCOLS, SenderOptions, sender_of},
};
use autoradio_machine::{MountName, SenderTurn};
use autoradio_media::Position;
use autoradio_sources::TranscoderOutput;
use autoradio_stream::{
    ingest::{IngestError, Publication, PublishRequest, Publisher},
    logs::LiveMount,
    origin::{Body, EndReason, SavedPump},
};
use serde::{Deserialize, Serialize};
use socket2::SockRef;
use tokio::time::timeout;

use super::{
    ConnectionError, auth, carry_over, date, liveness,
    request::{Request, close_with},
    sender, socket_buffers,
    state::ServerState,
    transport::Transport,
};
use crate::{context::Context, handover::Role};

/// The size of the socket's receive buffer, which fills while a source sends faster than real time. This size is enough
/// for 10 Mbit/s from another continent.
///
/// The kernel's default is unsuitable: it grows the buffer to megabytes, and reopens the TCP window only when a
/// sixteenth of the buffer is free. Freeing that much takes half a minute, so encoders would time out.
const RECEIVE_BUFFER_BYTES: usize = 256 * 1024;
/// How long writing the response may take.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// Serves a source until it ends.
pub(crate) async fn serve(front: ServerState, request: Request, mount: MountName) -> Result<(), ConnectionError> {
    let ctx = front.context();
    prepare_socket(&request.stream)?;
    let _tuning = socket_buffers::follow_source(&request.stream)?;
    let is_sender = sender_of(&request.head).is_some();
    let (publisher, transcoder) = match publish(ctx, &request, &mount).await {
        Ok(accepted) => accepted,
        Err(error) => {
            ctx.metrics.sources_refused_total.inc();
            let refuse = match error {
                // Respond with 401, because `radioctl send` treats every 403 as "the mount is in use".
                IngestError::OutsideSlot(slot) if is_sender => RefusalReason::Other(401, slot.to_string()),
                other => auth::rejection(other),
            };
            return request.refuse(&refuse).await;
        }
    };
    let Request { mut stream, from, client, head, rest, mut visit, .. } = request;
    let response = match is_sender {
        true => SWITCHING_PROTOCOLS,
        false if head.expects_continue() => SOURCE_CONTINUE,
        false => SOURCE_OK,
    };
    let written = timeout(RESPONSE_TIMEOUT, stream.accept_source(response)).await;
    if !matches!(written, Ok(Ok(()))) {
        publisher.cancel();
        return Err(ConnectionError::TimedOut { what: "sending the response" });
    }
    visit.record_response(200, response.len() as u64);
    ctx.metrics.sources_total.inc();
    let (mut publication, body) = (publisher.start().await, Body::new(&head, rest));
    if let Some((transcoder, start)) = &transcoder {
        let input = ctx.logs.open(transcoder.source(), &ctx.raft.catalog());
        publication = publication.transcoding(input, *start);
    }
    if is_sender {
        return sender::run(ctx, (mount, client), stream, (publication, body), SenderOptions::from_head(&head)).await;
    }
    run(ctx, (mount, from), stream, (publication.with_metaint(head.metaint_bytes()), body)).await
}

/// Sets the socket options of a source's connection.
pub(crate) fn prepare_socket(stream: &Transport) -> io::Result<()> {
    let Some(socket) = stream.socket() else { return Ok(()) };
    SockRef::from(&socket).set_recv_buffer_size(RECEIVE_BUFFER_BYTES)?;
    liveness::watch_source(socket)
}

/// Passes the request to `Ingest`. For a local transcoder, also returns the guard that counts its connection,
/// and the frame of its input with which it starts.
async fn publish(
    ctx: &Context,
    request: &Request,
    mount: &MountName,
) -> Result<(Publisher, Option<(TranscoderOutput, Option<Position>)>), IngestError> {
    let head = &request.head;
    let transcoder = ctx.transcoders.sender(&ctx.config.http_listen, mount, head, request.from.ip());
    let credentials = transcoder.as_ref().map_or_else(|| auth::basic_credentials(head), auth::transcoder_credentials);
    let source = PublishRequest {
        content_type: head.content_type(),
        user_agent: head.user_agent().to_owned(),
        stream_info: head.ice(),
        sender: sender_of(head).map(|(id, turn)| SenderTurn { id, turn }),
        sender_options: SenderOptions::from_head(head),
        ..PublishRequest::new(mount.clone(), request.from, credentials)
    };
    // A transcoder that is refused reads on, so the start does not hold for its next attempt.
    let transcoder = transcoder.map(|transcoder| {
        let start = transcoder.take_start(mount);
        (transcoder, start)
    });
    Ok((ctx.ingest.publish(source, &request.permit).await?, transcoder))
}

/// The state of a source that is passed to the next process. Other releases read its serialized form.
#[derive(Serialize, Deserialize)]
pub(crate) struct SavedSource {
    from: SocketAddr,
    body: Body,
    pump: SavedPump,
}

/// Serves a source that the previous process handed over, until it ends.
pub(crate) async fn resume(
    front: ServerState,
    live: Arc<LiveMount>,
    stream: Transport,
    saved: SavedSource,
) -> Result<(), ConnectionError> {
    let (ctx, mount) = (front.context(), live.name().clone());
    let publication = ctx.ingest.resume(live, saved.from, saved.pump).await;
    run(ctx, (mount, saved.from), stream, (publication, saved.body)).await
}

/// Plays the source until it ends or is handed over.
pub(crate) async fn run(
    ctx: &Context,
    (mount, from): (MountName, SocketAddr),
    mut stream: Transport,
    (publication, mut body): (Publication, Body),
) -> Result<(), ConnectionError> {
    let _counted = ctx.handover.stream();
    let stopped = publication.run(&mut stream, Transport::socket, &mut body, &ctx.handover.frozen).await;
    if let Some(EndReason::Unplayable(why)) = stopped.reason() {
        ctx.metrics.sources_refused_total.inc();
        // This error is sent after the 200 response, because encoders send no audio to inspect until they have received
        // the 200.
        let refuse = RefusalReason::Other(415, format!("The source is refused: {why}"));
        stopped.finish();
        return close_with(&mut stream, &refusal(&refuse, &date::now(), true).to_bytes()).await;
    }
    if stopped.can_hand_over()
        && let Ok(socket) = stream.into_plain()
    {
        let saved = SavedSource { from, body, pump: stopped.into_saved() };
        return Ok(carry_over::park(ctx, (Role::Source, mount), socket, &saved, None)?);
    }
    stopped.finish();
    Ok(())
}
