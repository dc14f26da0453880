//! Serves a listener in its own task: at the start, during unusual events, and always over TLS.

use std::time::Duration;

use autoradio_stream::logs::{Attendance, Chunk, Listening, Order};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, sleep, timeout},
};

use super::{
    ASK_EVERY, Delivery, Ended, Listener, Progress,
    fanout::Entry,
    hold::{hold_of, is_held},
};
use crate::{
    context::Context,
    handover::Role,
    server::{FrontError, carry_over, liveness, transport::Transport},
};

/// How long a paused player may read nothing.
const PAUSE_MAX: Duration = Duration::from_secs(15 * 60);
/// How often to check whether a source that sends nothing still holds the mount.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// How often a held listener checks whether its mount is starved. Chunks come more often, so a playing mount never
/// does.
const STARVED_POLL_EVERY: Duration = Duration::from_secs(2);
/// A player that closed only its sending side (`printf … | nc`) is served while chunks arrive. A disconnected player
/// looks the same until a write fails, so a half-closed connection is dropped after this long without a chunk.
const HALF_CLOSED_MAX: Duration = Duration::from_secs(3);
/// A player sends nothing after its request. A client that sends more than this is disconnected.
const CHATTER_BYTES_MAX: usize = 16 * 1024;
/// How long a listener that cannot be handed over may take to read the rest of its chunk. All other listeners wait
/// meanwhile.
const DRAIN_LIMIT: Duration = Duration::from_millis(300);

/// Serves a listener until it ends or becomes a row. `is_usual` is false for a former row, which then keeps its task
/// for at least one chunk.
pub(crate) async fn serve(
    delivery: Delivery,
    mut stream: Transport,
    mut listener: Box<Listener>,
    is_usual: bool,
) -> Result<(), FrontError> {
    let ctx = delivery.context();
    let is_probe = listener.progress.player.is_probe;
    let may_be_row = !is_probe && matches!(stream, Transport::Plain(_));
    let ended = loop {
        let mut attendance = listener.attendance.take();
        let order = tokio::select! {
            biased;
            () = ctx.handover.frozen.cancelled() => return Box::pin(listener.hand_over(ctx, stream)).await,
            Some(order) = async { Some(attendance.as_mut()?.await) } => order,
            () = async { Box::pin(sleep(ASK_EVERY)).await }, if is_probe && !listener.is_transcoder => break Ended::Gone,
            ran = listener.run(&delivery, &mut stream, may_be_row, is_usual) => match (ran, stream) {
                (Ok(entry), Transport::Plain(socket)) => {
                    attendance.iter_mut().for_each(Attendance::forget_task);
                    listener.attendance = attendance;
                    return Ok(entry.enter(ctx, socket, listener)?);
                }
                (Ok(_), _) => unreachable!("only a plain connection can become a row"),
                // Record this before the connection closes, because VLC reconnects immediately.
                (Err(Ended::Other), _stream) => {
                    let session = &listener.progress.session;
                    delivery.reconnects().let_go(&listener.mount, session.ip, &session.user_agent, Instant::now());
                    break Ended::Other;
                }
                (Err(ended), _) => break ended,
            },
        };
        let Order::MoveTo(other) = order else { break Ended::Killed };
        // Drop the old entry first, because the target may be the same mount.
        drop(attendance);
        listener.move_to(ctx, other);
    };
    ended.tell(ctx, &listener.mount);
    Ok(())
}

impl Listener {
    /// Passes the listener to the next process. If that is impossible, ends its stream cleanly at a frame boundary.
    async fn hand_over(self: Box<Self>, ctx: &Context, stream: Transport) -> Result<(), FrontError> {
        let Self { mount, listening, mut progress, is_transcoder, .. } = *self;
        match stream.into_plain() {
            Ok(_) if is_transcoder => Ok(()),
            Ok(socket) => {
                carry_over::park(ctx, (Role::Listener, mount), socket, &progress, Some(listening))?;
                progress.visit.handed_over();
                Ok(())
            }
            Err(mut stream) => {
                let drained = timeout(DRAIN_LIMIT, async {
                    write_out(&mut stream, &mut progress).await?;
                    stream.shutdown().await
                });
                Ok(drained.await.map_err(|_| FrontError::Slow { what: "reading the last frames" })??)
            }
        }
    }

    /// Sends chunks until the listener has caught up and a loop has room for it. Cancel safe: `progress` is accurate at
    /// every await.
    async fn run<'a>(
        &mut self,
        delivery: &'a Delivery,
        stream: &mut Transport,
        may_be_row: bool,
        mut is_usual: bool,
    ) -> Result<Entry<'a>, Ended> {
        let Self { mount, listening, progress, joined_at, is_transcoder, .. } = self;
        let (ctx, mut asked_at) = (delivery.context(), Instant::now());
        loop {
            write(stream, progress).await?;
            if asked_at.elapsed() >= ASK_EVERY {
                asked_at = Instant::now();
                if stream.socket().as_ref().is_some_and(liveness::is_gone) {
                    return Err(Ended::Gone);
                }
            }
            if progress.rejoins {
                Box::pin(progress.rejoin(ctx, listening)).await?;
                continue;
            }
            if may_be_row
                && is_usual
                && listening.is_newest(progress.number)
                && let Some(entry) = delivery.fanout().entry()
            {
                return Ok(entry);
            }
            // For a listener that joined a relay which is still starting, the hold counts from the join.
            let held = |silent: Duration| *is_transcoder || is_held(ctx, mount, silent.min(joined_at.elapsed()));
            match next(stream, listening, progress.number, hold_of(ctx, mount), held).await? {
                Some(chunk) if progress.can_follow(&chunk) => progress.go_on(&chunk),
                Some(_) => return Err(Ended::Other),
                None => {
                    ctx.metrics.slow_listeners_total.inc();
                    progress.rejoins = true;
                }
            }
            is_usual = true;
        }
    }
}

/// Waits for the chunk after `number`, for as long as the mount's listeners are held. `None` if that chunk has left the
/// buffer.
async fn next(
    stream: &mut Transport,
    listening: &mut Listening,
    number: u64,
    hold: Duration,
    held: impl Fn(Duration) -> bool,
) -> Result<Option<Chunk>, Ended> {
    // Outside the loop: its wait is longer than one poll.
    let mut hung_up = std::pin::pin!(hangs_up(stream));
    loop {
        let left = hold.saturating_sub(listening.silent_for());
        let left = if left.is_zero() { LOOK_EVERY } else { left.min(STARVED_POLL_EVERY) };
        let waited = tokio::select! {
            waited = timeout(left, listening.chunk_after(number)) => waited,
            () = &mut hung_up => return Err(Ended::Gone),
        };
        match waited {
            Ok(Ok(Some(chunk))) => return Ok(Some(chunk)),
            Ok(Ok(None)) => return Err(Ended::Deleted),
            Ok(Err(_missed)) => return Ok(None),
            Err(_) if !held(listening.silent_for()) => return Err(Ended::NoSource),
            Err(_) => {}
        }
    }
}

/// Returns when the player disconnects or sends too much data.
async fn hangs_up(stream: &mut Transport) {
    let mut left = CHATTER_BYTES_MAX;
    let mut over = [0; 64];
    while let Ok(read) = stream.read(&mut over).await {
        if read == 0 {
            return sleep(HALF_CLOSED_MAX).await;
        }
        left = left.saturating_sub(read);
        if left == 0 {
            return;
        }
    }
}

async fn write(stream: &mut Transport, progress: &mut Progress) -> Result<(), Ended> {
    for _ in 0..PAUSE_MAX.as_secs() / ASK_EVERY.as_secs() {
        match timeout(ASK_EVERY, write_out(stream, progress)).await {
            Ok(Ok(())) => return Ok(()),
            Err(_) if !stream.socket().as_ref().is_some_and(liveness::is_gone) => {}
            _ => return Err(Ended::Gone),
        }
    }
    Err(Ended::Slow("it paused for too long"))
}

/// Cancel safe: `progress` keeps the unwritten bytes.
async fn write_out(stream: &mut Transport, progress: &mut Progress) -> std::io::Result<()> {
    stream.write_all_buf(progress).await?;
    stream.flush().await
}

//~ LOOK_EVERY>POLL_INTERVAL STARVED_POLL_EVERY>STARVED_POLL_INTERVAL CHATTER_BYTES_MAX>EXTRA_INPUT_BYTES_MAX DRAIN_LIMIT>DRAIN_TIMEOUT asked_at>checked_at hangs_up>wait_for_disconnect hung_up>disconnected over>discarded
