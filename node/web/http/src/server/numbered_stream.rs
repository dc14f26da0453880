//! `/PATH?after=EPOCH.SEQUENCE`: the numbered stream, which the web player reads (`docs/reference/listening.md`).

use std::{sync::Arc, time::Duration};

use autoradio_icy::{
    head::RequestHead,
    response_heads::{Caching, RefusalReason, file_head},
};
use autoradio_machine::MountName;
use autoradio_media::{
    FLICKS_PER_S, Intro, Position,
    numbered_stream::{Chunk, ChunkReader},
};
use autoradio_stream::{
    logs::{Burst, LatencyProfile, ListenerCommand, LiveMount, Session},
    origin::highest_epoch,
};
use autoradio_text::Title;
use serde::Serialize;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, sleep, timeout},
};

use super::{
    ConnectionError, date,
    listener::{
        hold::{hold_of, is_current, is_held, is_on_air},
        intro::{due, live_burst},
        newcomers::asks_for_live,
    },
    listener_admission::admit_numbered,
    playlist,
    request::Request,
    socket_buffers,
    state::ServerState,
};
use crate::{bandwidth::SHORT_BURST, context::Context, metrics::ListenerGaugeGuard};

const CONTENT_TYPE: &str = "application/vnd.autoradio.numbered";
const UNSUPPORTED: &str = "the numbered stream supports only MP3, AAC, Opus, Vorbis and FLAC, and with packed=video \
    also H.264 with AAC or Opus, and VP8, VP9 or AV1 with Opus or Vorbis; request this mount without the after= parameter";
/// Keeps the player on this node although no chunk is complete.
const HEARTBEAT: &[u8] = b"{}\n";
/// How long the player should wait for audio from a running node, before it tries another node.
const AUDIO_TIMEOUT: Duration = LatencyProfile::NORMAL.player_timeout;
/// A mount without audio for this long counts as having no source, and its hold time applies.
const SOURCE_GONE_AFTER: Duration = Duration::from_secs(2);
const END_MARKER_TIMEOUT: Duration = Duration::from_secs(1);
/// How often to poll for the first frame, and the minimum time to wait for it.
const JOIN_POLL_INTERVAL: Duration = Duration::from_millis(50);
const JOIN_TIMEOUT_MIN: Duration = Duration::from_secs(3);
/// The web player reads continuously. A client that stops reading for this long is disconnected, and can resume later.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// The first JSON line of a response.
#[derive(Serialize)]
struct Opening {
    nodes: Vec<String>,
    delay_s: f64,
    timeout_s: f64,
    /// How much earlier than `delay_s` the response starts, because it has to start at a join point.
    skip_s: f64,
}

/// The JSON line that precedes each chunk.
#[derive(Serialize)]
struct ChunkHeader<'a> {
    after: String,
    /// In a chunk of the intro, the value of `_intro=` that resumes after this chunk.
    #[serde(skip_serializing_if = "Option::is_none")]
    intro: Option<usize>,
    bytes: usize,
    start_s: f64,
    duration_s: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    key_frame: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    content_type: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    url: Option<&'a str>,
}

/// The part of the mount's intro that a player has requested.
struct IntroRequest {
    audio: Arc<Intro>,
    /// The number of chunks that the player has already received.
    received: usize,
    /// How much audio to send ahead of real time.
    lead: Duration,
    write_interval: Duration,
}

/// Serves a listener until it disconnects. The connection is not handed over during an upgrade, because the player can
/// reconnect and resume at the next frame.
pub(crate) async fn serve(state: ServerState, mut request: Request, mount: MountName) -> Result<(), ConnectionError> {
    let ctx = state.context();
    let Some(settings) = state.mount(&mount).await else { return request.refuse(&RefusalReason::UnknownMount).await };
    let (after, intro_received) = match start_of(&request.head) {
        Ok(start) => start,
        Err(problem) => return request.refuse(&RefusalReason::Other(400, problem.into())).await,
    };
    let resumes = after.is_some() || intro_received.is_some_and(|chunks| chunks > 0);
    let permit = match admit_numbered(&state, &request, &settings, &mount, resumes).await {
        Ok(permit) => permit,
        Err(rejection) => return rejection.send(request).await,
    };
    if !is_on_air(ctx, &mount, &settings, hold_of(ctx, &mount)).await {
        return request.refuse(&RefusalReason::NoSource).await;
    }
    let catalog = ctx.raft.catalog();
    let (live, _listening) = (ctx.logs.open(&mount, &catalog), ctx.logs.listen(&mount, &catalog));
    let is_known = |after: &Position| after.epoch <= highest_epoch(ctx.claims.context(), &live);
    if after.is_some_and(|after| !is_known(&after)) {
        ctx.claims.context().catch_up().await;
    }
    // Ignore a resume position whose epoch no reachable node knows, because no frame will ever follow it. Such a
    // position comes from a partition or from an earlier cluster.
    let after = after.filter(is_known);
    let profile = LatencyProfile::of(Some(&settings));
    let delay = profile.player_delay;
    let burst = if after.is_some() || permit.bandwidth.try_burst(Burst::Fixed(delay)) { delay } else { SHORT_BURST };
    let reader = match join(ctx, &live, after, burst, &request.head).await {
        Ok(reader) if request.permit.pin() => reader,
        Ok(_) => return Ok(()),
        Err(refuse) => return request.refuse(&refuse).await,
    };
    let intro = intro_received.zip(ctx.intros.get(&mount));
    let intro = intro.map(|(received, loaded)| IntroRequest {
        audio: loaded.audio,
        received,
        lead: burst,
        write_interval: profile.write_interval,
    });
    socket_buffers::fit_stream(&request.stream, live.with_log(|log| log.bitrate_bits_per_s()))?;
    let nodes = playlist::urls_with_own_last(ctx, &request.client, &mount);
    let session = Arc::new(Session::new(request.from.ip(), request.head.user_agent()).with_grant(permit.pass.grant()));
    let (_counted, _handover_token) = (ListenerGaugeGuard::new(&ctx.metrics), ctx.handover.stream());
    request.visit = request.visit.by(autoradio_events::history::Way::WebPlayer).start_listening(&mount, false);
    let mut unsent = request.start_stream(&file_head(&date::now(), CONTENT_TYPE, None, Caching::Never, false))?;
    let skip =
        if intro.is_none() { live.with_log(|log| reader.backlog(log)).saturating_sub(delay) } else { Duration::ZERO };
    let [delay_s, timeout_s, skip_s] = [delay, profile.player_timeout, skip].map(|time| time.as_secs_f64());
    push_line(&mut unsent, &Opening { nodes, delay_s, timeout_s, skip_s });
    session.backlog.set_socket(request.stream.socket());
    let kicked = async {
        // Ignore moves: the web player plays only the mount that it was set up for.
        while let ListenerCommand::MoveTo(_) = ctx.logs.audience().register(&mount, session.clone()).await {}
    };
    tokio::select! {
        sent = send(ctx, &mut request, &live, (reader, profile), intro, unsent, &session.backlog) => {
            if matches!(sent, Err(ConnectionError::TimedOut { .. })) {
                super::listener::count_slow(ctx, &mount);
            }
            return sent;
        }
        () = ctx.handover.frozen.cancelled() => return Ok(()),
        () = kicked => {}
    }
    // Send an end marker. Without it, the player would reconnect at once.
    Ok(timeout(END_MARKER_TIMEOUT, request.stream.write_all(b"{\"end\":\"kicked\"}\n"))
        .await
        .map_err(|_| ConnectionError::TimedOut { what: "sending the end marker to the player" })??)
}

/// Parses where the player wants to start: after a frame, or after a number of the intro's chunks. Only the player
/// knows whether it is reconnecting, so it gets no intro unless it requests one.
fn start_of(head: &RequestHead) -> Result<(Option<Position>, Option<usize>), &'static str> {
    match head.parameter("after").unwrap_or_default() {
        "" | "now" => {
            let received = head.parameter("_intro").map(str::parse::<usize>).transpose();
            let received =
                received.map_err(|_| "the query parameter _intro= must be a number of segments, such as 0")?;
            Ok((None, received.filter(|_| !asks_for_live(head))))
        }
        text => Ok((Some(position(text).ok_or("the query parameter after= must be EPOCH.SEQUENCE or now")?), None)),
    }
}

fn position(text: &str) -> Option<Position> {
    let (epoch, seq) = text.split_once('.')?;
    Some(Position { epoch: epoch.parse().ok()?, seq: seq.parse().ok()? })
}

async fn join(
    ctx: &Context,
    live: &LiveMount,
    after: Option<Position>,
    burst: Duration,
    head: &RequestHead,
) -> Result<ChunkReader, RefusalReason> {
    let packed: Vec<_> = head.parameter("packed").unwrap_or_default().split(',').map(str::to_owned).collect();
    let (began, burst_us) = (Instant::now(), u64::try_from(burst.as_micros()).unwrap_or(u64::MAX));
    while began.elapsed() < hold_of(ctx, live.name()).clamp(JOIN_TIMEOUT_MIN, WRITE_TIMEOUT) {
        let has_next = after.is_some_and(|after| live.newest() >= Some(after));
        if has_next || is_current(ctx, live, began.elapsed()) {
            if live.live() && live.with_log(|log| log.join_point(0).is_some() && !ChunkReader::supports(log, &packed)) {
                return Err(RefusalReason::Other(415, UNSUPPORTED.into()));
            }
            if let Some(reader) = live.with_log(|log| ChunkReader::new(log, after, burst_us, packed.clone())) {
                return Ok(reader);
            }
        }
        sleep(JOIN_POLL_INTERVAL).await;
    }
    Err(RefusalReason::NoSource)
}

/// Sends the intro at the same pace as for a listener of the plain stream. Returns the reader for the live audio that
/// follows, or `None` if the player has disconnected or the mount has ended.
async fn send_intro(
    ctx: &Context,
    request: &mut Request,
    live: &LiveMount,
    mut reader: ChunkReader,
    intro: IntroRequest,
    unsent: &mut Vec<u8>,
) -> Result<Option<ChunkReader>, ConnectionError> {
    let (began, mut sent, mut index) = (Instant::now(), Duration::ZERO, intro.received);
    while let Some(chunk) = live.with_log(|log| reader.intro_chunk(log, &intro.audio, index)) {
        index += 1;
        sent += Duration::from_millis(chunk.duration_flicks / (FLICKS_PER_S / 1_000));
        encode_chunk(unsent, &chunk, Some(index));
        write(request, unsent).await?;
        while let Some(wait) = due(sent, intro.lead).checked_sub(began.elapsed()).filter(|wait| !wait.is_zero()) {
            if !live.is_in(&ctx.raft.catalog()) || is_closed_within(request, wait.min(intro.write_interval)).await {
                return Ok(None);
            }
            // An intro's chunks are longer than the shortest timeout of the player.
            if wait > intro.write_interval {
                unsent.extend(HEARTBEAT);
                write(request, unsent).await?;
            }
        }
    }
    let joined = join(ctx, live, None, live_burst(sent, intro.lead), &request.head).await;
    // If the mount has no audio now, the player reconnects, and that request receives the reason.
    Ok(joined.ok().map(|joined| joined.after_intro(reader)))
}

/// Sends until the player disconnects, the mount ends, or the player's position has left the log.
async fn send(
    ctx: &Context,
    request: &mut Request,
    live: &LiveMount,
    (mut reader, profile): (ChunkReader, LatencyProfile),
    intro: Option<IntroRequest>,
    mut unsent: Vec<u8>,
    backlog: &autoradio_stream::logs::Backlog,
) -> Result<(), ConnectionError> {
    if let Some(intro) = intro {
        // Boxed, so that the memory for the intro is freed while the listener stays connected.
        let Some(next) = Box::pin(send_intro(ctx, request, live, reader, intro, &mut unsent)).await? else {
            return Ok(());
        };
        reader = next;
    }
    let (mount, joined, mut has_waited) = (live.name(), Instant::now(), false);
    loop {
        let progress = reader.video_progress();
        let Ok(chunk) = live.with_log(|log| reader.next(log)) else {
            super::listener::count_slow(ctx, mount);
            return Ok(());
        };
        let (has_chunk, silent) = (chunk.is_some(), live.idle_for().unwrap_or_default().min(joined.elapsed()));
        match chunk {
            Some(chunk) => encode_chunk(&mut unsent, &chunk, None),
            // At a low frame rate, a chunk takes longer than the player's timeout.
            None if reader.video_progress() != progress => unsent.extend(HEARTBEAT),
            // A short timeout must detect a dead node, and not an encoder that sends only once a second.
            None if has_waited && silent + profile.player_timeout < AUDIO_TIMEOUT => unsent.extend(HEARTBEAT),
            None => {}
        }
        backlog.begin_write(live.with_log(|log| reader.backlog(log)));
        write(request, &mut unsent).await?;
        backlog.end_write();
        has_waited = !has_chunk;
        if has_chunk {
            continue;
        }
        let stays = silent <= SOURCE_GONE_AFTER || is_held(ctx, mount, silent);
        if !stays || !live.is_in(&ctx.raft.catalog()) || is_closed_within(request, profile.write_interval).await {
            return Ok(());
        }
    }
}

/// Sends `unsent` and empties it.
async fn write(request: &mut Request, unsent: &mut Vec<u8>) -> Result<(), ConnectionError> {
    let (stream, bytes) = (&mut request.stream, std::mem::take(unsent));
    let written = async {
        stream.write_all(&bytes).await?;
        stream.flush().await
    };
    timeout(WRITE_TIMEOUT, written)
        .await
        .map_err(|_| ConnectionError::TimedOut { what: "sending audio to the player" })??;
    request.visit.record_sent(bytes.len() as u64);
    Ok(())
}

/// The player sends nothing after its request, so any result of a read means that it has disconnected.
async fn is_closed_within(request: &mut Request, wait: Duration) -> bool {
    timeout(wait, request.stream.read_u8()).await.is_ok()
}

fn encode_chunk(out: &mut Vec<u8>, chunk: &Chunk, intro: Option<usize>) {
    let (seconds, title) = (|flicks| flicks as f64 / FLICKS_PER_S as f64, chunk.title.as_ref());
    let head = ChunkHeader {
        after: chunk.upto.map_or_else(|| "now".to_owned(), |upto| format!("{}.{}", upto.epoch, upto.seq)),
        intro,
        bytes: chunk.data.len(),
        start_s: seconds(chunk.start_flicks),
        duration_s: seconds(chunk.duration_flicks),
        key_frame: chunk.key_frame,
        content_type: chunk.content_type.as_deref(),
        title: title.map(Title::text),
        url: title.map(Title::url),
    };
    push_line(out, &head);
    out.extend_from_slice(&chunk.data);
}

fn push_line(out: &mut Vec<u8>, line: &impl Serialize) {
    serde_json::to_writer(&mut *out, line).expect("strings and numbers always serialize");
    out.push(b'\n');
}
