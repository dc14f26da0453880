//! Serves a listener in its own task. A plain TCP listener has a task only at the start and while it needs special
//! handling. A TLS listener always has a task.

use std::time::Duration;

use autoradio_events::RequestRecord;
use autoradio_stream::logs::{Chunk, ListenerCommand, ListenerHandle, ListenerRegistration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, sleep, timeout},
};

use super::{
    Delivery, DisconnectReason, LIVENESS_INTERVAL, Listener, Progress,
    fanout::LoopSlot,
    hold::{hold_of, is_held},
};
use crate::{
    context::Context,
    handover::Role,
    server::{ConnectionError, carry_over, liveness, transport::Transport},
};

/// How long a paused player may go without reading before it is disconnected.
const PAUSE_MAX: Duration = Duration::from_secs(15 * 60);
/// How often to check whether a source that sends nothing still holds the mount.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// How often a listener that is waiting for audio checks whether this node is isolated and has no audio for the mount.
/// While a mount plays, chunks arrive more often than this, so the check never runs.
const STARVED_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// A half-closed connection is dropped after this long without a chunk. A client that closed only its sending side, as
/// `nc` does, is still served. Until a write fails, such a client looks the same as one that has disconnected.
const HALF_CLOSED_MAX: Duration = Duration::from_secs(3);
/// A player sends nothing after its request. A client that sends more than this is disconnected.
const EXTRA_INPUT_BYTES_MAX: usize = 16 * 1024;
/// How long a listener that cannot be handed over may take to read the rest of its chunk. The handover of all other
/// listeners waits meanwhile.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(300);

/// Serves a listener until it disconnects or moves to a fan-out loop. Pass false for `is_usual` if the listener has
/// just left a fan-out loop. The listener then stays in this task for at least one chunk.
pub(crate) async fn serve(
    delivery: Delivery,
    mut stream: Transport,
    mut listener: Box<Listener>,
    is_usual: bool,
) -> Result<(), ConnectionError> {
    let ctx = delivery.context();
    let is_probe = listener.progress.player.is_probe;
    listener.progress.session.backlog.set_socket(stream.socket());
    let may_be_row = !is_probe && matches!(stream, Transport::Plain(_));
    let ended = loop {
        let mut attendance = listener.attendance.take();
        let order = tokio::select! {
            biased;
            () = ctx.handover.frozen.cancelled() => return Box::pin(listener.hand_over(ctx, stream)).await,
            Some(order) = async { Some(attendance.as_mut()?.await) } => order,
            () = async { Box::pin(sleep(LIVENESS_INTERVAL)).await }, if is_probe && !listener.is_transcoder => break DisconnectReason::Closed,
            ran = listener.run(&delivery, &mut stream, may_be_row, is_usual) => match (ran, stream) {
                (Ok(entry), Transport::Plain(socket)) => {
                    attendance.iter_mut().for_each(ListenerRegistration::clear_waker);
                    listener.attendance = attendance;
                    return Ok(entry.enter(ctx, socket, listener)?);
                }
                (Ok(_), _) => unreachable!("only a plain connection can become a row"),
                // Record the disconnect before the connection closes, because VLC reconnects immediately.
                (Err(DisconnectReason::FormatChanged), _stream) => {
                    let session = &listener.progress.session;
                    delivery.reconnects().record_disconnect(&listener.mount, session.ip, &session.user_agent, Instant::now());
                    break DisconnectReason::FormatChanged;
                }
                (Err(ended), _) => break ended,
            },
        };
        let ListenerCommand::MoveTo(other) = order else { break DisconnectReason::Killed };
        // Drop the listener's old registration first, because the target may be the same mount.
        drop(attendance);
        listener.move_to(ctx, other);
    };
    ended.log(ctx, &listener.mount);
    Ok(())
}

impl Listener {
    /// Passes the listener to the next process. If that is impossible, ends its stream cleanly at a frame boundary.
    async fn hand_over(self: Box<Self>, ctx: &Context, stream: Transport) -> Result<(), ConnectionError> {
        let Self { mount, listening, mut progress, is_transcoder, permit, .. } = *self;
        match stream.into_plain() {
            Ok(_) if is_transcoder => Ok(()),
            Ok(socket) => {
                carry_over::park(ctx, (Role::Listener, mount), socket, &progress, Some(listening))?;
                progress.visit.hand_over();
                if let Some(permit) = permit {
                    permit.pass.hand_over();
                }
                Ok(())
            }
            Err(mut stream) => {
                let drained = timeout(DRAIN_TIMEOUT, async {
                    write_out(&mut stream, &mut progress).await?;
                    stream.shutdown().await
                });
                Ok(drained
                    .await
                    .map_err(|_| ConnectionError::TimedOut { what: "sending the last frames to the listener" })??)
            }
        }
    }

    /// Sends chunks until the listener has caught up with the stream and can move to a fan-out loop, which writes to
    /// many listeners from one task. Cancel safe: `progress` is accurate at every await.
    async fn run<'a>(
        &mut self,
        delivery: &'a Delivery,
        stream: &mut Transport,
        may_be_row: bool,
        mut is_usual: bool,
    ) -> Result<LoopSlot<'a>, DisconnectReason> {
        let Self { mount, listening, progress, joined_at, is_transcoder, .. } = self;
        let (ctx, mut checked_at) = (delivery.context(), Instant::now());
        loop {
            progress.session.backlog.begin_write(audio_after(ctx, listening, progress.number));
            write(stream, progress).await?;
            progress.session.backlog.end_write();
            if checked_at.elapsed() >= LIVENESS_INTERVAL {
                checked_at = Instant::now();
                if stream.socket().as_ref().is_some_and(liveness::is_gone) {
                    return Err(DisconnectReason::Closed);
                }
            }
            if progress.rejoins {
                if !Box::pin(progress.play_intro(ctx, listening.live())).await {
                    Box::pin(progress.rejoin(ctx, listening)).await?;
                }
                continue;
            }
            if let Some(after) = progress.burst_at {
                progress.continue_burst(ctx, listening, after)?;
                continue;
            }
            if may_be_row
                && is_usual
                && listening.is_newest(progress.number)
                && let Some(entry) = delivery.fanout().reserve()
            {
                return Ok(entry);
            }
            // If the listener joined a relay that is still starting, the hold time is measured from when the listener
            // joined.
            let held = |silent: Duration| *is_transcoder || is_held(ctx, mount, silent.min(joined_at.elapsed()));
            match next(stream, listening, &mut progress.visit, progress.number, hold_of(ctx, mount), held).await? {
                Some(chunk) if progress.can_follow(&chunk) => progress.queue_next(&chunk),
                Some(_) => return Err(DisconnectReason::FormatChanged),
                None => {
                    super::count_slow(ctx, mount);
                    progress.rejoins = true;
                }
            }
            is_usual = true;
        }
    }
}

/// About how much audio follows chunk `number`.
fn audio_after(ctx: &Context, listening: &ListenerHandle, number: u64) -> Duration {
    let chunks = u32::try_from(listening.count_after(number)).unwrap_or(u32::MAX);
    if chunks == 0 {
        return Duration::ZERO;
    }
    let mount = ctx.raft.with_catalog(|catalog| catalog.mounts.get(listening.live().name()).cloned());
    autoradio_stream::logs::LatencyProfile::of(mount.as_deref()).write_interval * chunks
}

/// Waits for the chunk that follows chunk `number`. `held` decides how long to keep waiting. Returns `None` if the
/// wanted chunk has already been evicted from the buffer.
async fn next(
    stream: &mut Transport,
    listening: &mut ListenerHandle,
    visit: &mut RequestRecord,
    number: u64,
    hold: Duration,
    held: impl Fn(Duration) -> bool,
) -> Result<Option<Chunk>, DisconnectReason> {
    // Create this future outside the loop, because its timer must keep running across iterations.
    let mut disconnected = std::pin::pin!(wait_for_disconnect(stream, visit));
    loop {
        let left = hold.saturating_sub(listening.idle_for());
        let left = if left.is_zero() { POLL_INTERVAL } else { left.min(STARVED_POLL_INTERVAL) };
        let waited = tokio::select! {
            waited = timeout(left, listening.chunk_after(number)) => waited,
            () = &mut disconnected => return Err(DisconnectReason::Closed),
        };
        match waited {
            Ok(Ok(Some(chunk))) => return Ok(Some(chunk)),
            Ok(Ok(None)) => return Err(DisconnectReason::Deleted),
            Ok(Err(_missed)) => return Ok(None),
            Err(_) if !held(listening.idle_for()) => return Err(DisconnectReason::NoSource),
            Err(_) => {}
        }
    }
}

/// Returns when the player disconnects or sends too much data.
async fn wait_for_disconnect(stream: &mut Transport, visit: &mut RequestRecord) {
    let mut left = EXTRA_INPUT_BYTES_MAX;
    let mut discarded = [0; 64];
    while let Ok(read) = stream.read(&mut discarded).await {
        if read == 0 {
            visit.record_half_close();
            return sleep(HALF_CLOSED_MAX).await;
        }
        left = left.saturating_sub(read);
        if left == 0 {
            return;
        }
    }
}

async fn write(stream: &mut Transport, progress: &mut Progress) -> Result<(), DisconnectReason> {
    for _ in 0..PAUSE_MAX.as_secs() / LIVENESS_INTERVAL.as_secs() {
        match timeout(LIVENESS_INTERVAL, write_out(stream, progress)).await {
            Ok(Ok(())) => return Ok(()),
            Err(_) if !stream.socket().as_ref().is_some_and(liveness::is_gone) => {}
            _ => return Err(DisconnectReason::Closed),
        }
    }
    Err(DisconnectReason::TooSlow("the player paused for too long"))
}

/// Writes the listener's pending bytes. Cancel safe, because `progress` keeps the unwritten bytes.
async fn write_out(stream: &mut Transport, progress: &mut Progress) -> std::io::Result<()> {
    stream.write_all_buf(progress).await?;
    stream.flush().await
}
