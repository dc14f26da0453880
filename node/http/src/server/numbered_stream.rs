//! `/PATH?after=EPOCH.SEQUENCE`: the numbered stream, which the web player reads (`docs/streaming/player.md`).

use std::{sync::Arc, time::Duration};

use autoradio_icy::response_heads::{Caching, RefusalReason, file_head};
use autoradio_machine::MountName;
use autoradio_media::{
    FLICKS_PER_S, Position, Track,
    numbered_stream::{Chunk, ChunkReader},
};
use autoradio_stream::{
    logs::{Burst, ListenerCommand, LiveMount, Session},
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
    listener::hold::{hold_of, is_current, is_held, is_on_air},
    listener_admission::admit_numbered,
    playlist,
    request::Request,
    state::ServerState,
};
use crate::{bandwidth::SHORT_BURST, context::Context, metrics::ListenerGaugeGuard};

const CONTENT_TYPE: &str = "application/vnd.autoradio.numbered";
/// The burst that fills the web player's buffer. It covers a node failure plus the encoder's reconnection to another
/// node.
const BURST: Duration = Duration::from_secs(10);
/// How often audio is written to the player. Listeners of the plain stream use the same interval.
const WRITE_INTERVAL: Duration = Duration::from_secs(1);
/// How often to poll for the first frame, and the minimum time to wait for it.
const JOIN_POLL_INTERVAL: Duration = Duration::from_millis(50);
const JOIN_TIMEOUT_MIN: Duration = Duration::from_secs(3);
/// The web player reads continuously. A client that stops reading for this long is disconnected, and can resume later.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

/// The JSON line that precedes each chunk.
#[derive(Serialize)]
struct ChunkHeader<'a> {
    after: String,
    bytes: usize,
    start_s: f64,
    duration_s: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    content_type: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    url: Option<&'a str>,
}

/// Serves a listener until it disconnects. The connection is not handed over during an upgrade, because the player can
/// reconnect and resume at the next frame.
pub(crate) async fn serve(state: ServerState, mut request: Request, mount: MountName) -> Result<(), ConnectionError> {
    let ctx = state.context();
    let Some(settings) = state.mount(&mount).await else { return request.refuse(&RefusalReason::UnknownMount).await };
    let after = match request.head.parameter("after").unwrap_or_default() {
        "" | "now" => None,
        text => match position(text) {
            Some(after) => Some(after),
            None => {
                return request
                    .refuse(&RefusalReason::Other(
                        400,
                        "the query parameter after= must be EPOCH.SEQUENCE or now".into(),
                    ))
                    .await;
            }
        },
    };
    let permit = match admit_numbered(&state, &request, &settings, &mount, after.is_some()).await {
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
    let packed = request.head.parameter("packed").unwrap_or_default().split(',').map(str::to_owned).collect();
    let burst = if after.is_some() || permit.bandwidth.try_burst(Burst::Fixed(BURST)) { BURST } else { SHORT_BURST };
    let reader = match join(ctx, &live, after, burst, packed).await {
        Ok(reader) if request.permit.pin() => reader,
        Ok(_) => return Ok(()),
        Err(refuse) => return request.refuse(&refuse).await,
    };
    let nodes = playlist::urls_with_own_last(ctx, &request.client, &mount);
    let session = Arc::new(Session::new(request.from.ip(), request.head.user_agent()).with_grant(permit.pass.grant()));
    let (_counted, _handover_token) = (ListenerGaugeGuard::new(&ctx.metrics), ctx.handover.stream());
    request.visit = request.visit.start_listening(&mount, false);
    let mut unsent = request.start_stream(&file_head(&date::now(), CONTENT_TYPE, None, Caching::Never, false))?;
    unsent.extend(format!("{}\n", serde_json::json!({ "nodes": nodes })).bytes());
    let kicked = async {
        // Ignore moves: the web player plays only the mount that it was set up for.
        while let ListenerCommand::MoveTo(_) = ctx.logs.audience().register(&mount, session.clone()).await {}
    };
    tokio::select! {
        sent = send(ctx, &mut request, &live, reader, unsent) => return sent,
        () = ctx.handover.frozen.cancelled() => return Ok(()),
        () = kicked => {}
    }
    // Send an end marker. Without it, the player would reconnect at once.
    Ok(timeout(WRITE_INTERVAL, request.stream.write_all(b"{\"end\":\"kicked\"}\n"))
        .await
        .map_err(|_| ConnectionError::TimedOut { what: "sending the end marker to the player" })??)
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
    packed: Vec<String>,
) -> Result<ChunkReader, RefusalReason> {
    let (began, burst_us) = (Instant::now(), u64::try_from(burst.as_micros()).unwrap_or(u64::MAX));
    while began.elapsed() < hold_of(ctx, live.name()).clamp(JOIN_TIMEOUT_MIN, WRITE_TIMEOUT) {
        let has_next = after.is_some_and(|after| live.newest() >= Some(after));
        if has_next || is_current(ctx, live, began.elapsed()) {
            if live.live() && live.with_log(|log| log.join_point(0).is_some() && Track::of(log).is_none()) {
                return Err(RefusalReason::Other(
                    415,
                    "the numbered stream supports only MP3, AAC, Opus, Vorbis and FLAC; request this mount without the after= parameter"
                        .into(),
                ));
            }
            if let Some(reader) = live.with_log(|log| ChunkReader::new(log, after, burst_us, packed.clone())) {
                return Ok(reader);
            }
        }
        sleep(JOIN_POLL_INTERVAL).await;
    }
    Err(RefusalReason::NoSource)
}

/// Sends until the player disconnects, the mount ends, or the player's position has left the log.
async fn send(
    ctx: &Context,
    request: &mut Request,
    live: &LiveMount,
    mut reader: ChunkReader,
    mut unsent: Vec<u8>,
) -> Result<(), ConnectionError> {
    let (stream, mount, joined) = (&mut request.stream, live.name(), Instant::now());
    loop {
        let Ok(chunk) = live.with_log(|log| reader.next(log)) else {
            ctx.metrics.slow_listeners_total.inc();
            return Ok(());
        };
        chunk.iter().for_each(|chunk| encode_chunk(&mut unsent, chunk));
        let written = async {
            stream.write_all(&unsent).await?;
            stream.flush().await
        };
        timeout(WRITE_TIMEOUT, written)
            .await
            .map_err(|_| ConnectionError::TimedOut { what: "sending audio to the player" })??;
        request.visit.record_sent(std::mem::take(&mut unsent).len() as u64);
        if chunk.is_some() {
            continue;
        }
        let silent = live.idle_for().unwrap_or_default().min(joined.elapsed());
        let stays = silent <= WRITE_INTERVAL * 2 || is_held(ctx, mount, silent);
        // The player sends nothing after its request, so any result of the read means that it has disconnected.
        if !stays || !live.is_in(&ctx.raft.catalog()) || timeout(WRITE_INTERVAL, stream.read_u8()).await.is_ok() {
            return Ok(());
        }
    }
}

fn encode_chunk(out: &mut Vec<u8>, chunk: &Chunk) {
    let (seconds, title) = (|flicks| flicks as f64 / FLICKS_PER_S as f64, chunk.title.as_ref());
    let head = ChunkHeader {
        after: format!("{}.{}", chunk.upto.epoch, chunk.upto.seq),
        bytes: chunk.data.len(),
        start_s: seconds(chunk.start_flicks),
        duration_s: seconds(chunk.duration_flicks),
        content_type: chunk.content_type.as_deref(),
        title: title.map(Title::text),
        url: title.map(Title::url),
    };
    serde_json::to_writer(&mut *out, &head).expect("strings and numbers always serialize");
    out.push(b'\n');
    out.extend_from_slice(&chunk.data);
}
