//! Listeners: one write of shared bytes a second each.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_machine::{Mount, MountName};
use autoradio_media::{Chain, Container, Format, MountLog, icy::IcyInserter};
use autoradio_policy::answer::{ListenerAnswer, METAINT_BYTES, Refuse, listener_head, redirect};
use autoradio_policy::head::RequestHead;
use autoradio_process::connection_limits::Share;
use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, sleep, timeout},
};

use super::{
    FrontError,
    admission::{Admission, admission},
    carry_over,
    connection::{Front, Request, Served},
    date, liveness,
    player::Player,
    transport::Transport,
};
use crate::{
    context::Context,
    handover::Role,
    metrics::Counted,
    onair::{Chunk, Joined, Listening, LiveMount, Order, Session, Way},
    report::Visit,
};

pub(super) mod hold;
mod rejoin;

use hold::{RETURN_LIMIT, has_silent_source, hold_of, is_heard, may_be_old};

/// Audio that a listener gets at once unless the mount says otherwise; measured: players with less than four seconds run
/// dry between two writes.
const BURST: Duration = Duration::from_secs(5);
/// What a transcoder begins with: enough for it to know the codec, and little to be heard twice when it was started anew.
const TRANSCODER_BURST: Duration = Duration::from_secs(2);
/// How long the first frame of a mount that has a source is waited for.
const JOIN_LIMIT: Duration = Duration::from_secs(10);
/// Players wait for bytes, not for seconds: a burst has as many as Icecast's, unless the mount says how long it is.
const BURST_BYTES: usize = 64 * 1024;
/// How long a player may take nothing, since it pauses.
const PAUSE_MAX: Duration = Duration::from_secs(15 * 60);
/// How often TCP is asked whether a listener is still there; a probe ends then, so that nobody listens uncounted.
const ASK_EVERY: Duration = Duration::from_secs(15);
/// How often is looked whether a silent source still holds the mount.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A player that closed only its sending side (`printf … | nc`) is served on while chunks come. One that is gone looks the
/// same until it is written to, so that it does not count as a listener while nothing is sent.
const HALF_CLOSED_MAX: Duration = Duration::from_secs(3);
/// A player says nothing more after its request; one that says more than this is none.
const CHATTER_BYTES_MAX: usize = 16 * 1024;

/// How long one that cannot be handed over is given to take the rest of its chunk; all others stand still meanwhile.
const DRAIN_LIMIT: Duration = Duration::from_millis(300);

/// Why a listener ended.
enum Ended {
    /// It hung up, or its connection broke.
    Gone,
    /// It did not read fast enough.
    Slow(&'static str),
    /// The mount had no source for longer than its hold.
    NoSource,
    /// The mount was deleted.
    Deleted,
    /// The stream became another, which an answer under way cannot, or this player.
    Other,
    /// An operator disconnected it.
    Killed,
}

/// Serves a listener until it ends.
pub(super) async fn serve(
    front: Front,
    request: Request,
    mount: MountName,
    head_only: bool,
    passthrough: bool,
) -> Result<(), FrontError> {
    // What is only needed to begin must not be kept for as long as somebody listens.
    let Some(listener) = Box::pin(begin(&front, request, &mount, head_only, passthrough)).await? else {
        return Ok(());
    };
    until_the_end(front, listener, mount).await
}

/// Serves a listener of the process before until it ends. It is at its mount when this returns.
pub(super) fn resume(front: Front, live: &Arc<LiveMount>, stream: Transport, mut progress: Progress) -> Served {
    progress.visit.resume(&front.context().reporter);
    let (metrics, is_probe) = (&front.context().metrics, progress.player.is_probe);
    let mut listening = if is_probe { live.listen().as_probe() } else { live.listen() };
    listening = listening.with_one_chain(progress.player.one_chain);
    listening.set_way(progress.way);
    let listener = Box::new(Listener {
        stream,
        listening,
        is_transcoder: false,
        _counted: (!is_probe).then(|| Counted::new(metrics)),
        _place: front.listeners().take(progress.session.ip).ok(),
        progress,
    });
    Box::pin(until_the_end(front, listener, live.name().clone()))
}

async fn until_the_end(front: Front, mut listener: Box<Listener>, mut mount: MountName) -> Result<(), FrontError> {
    let ctx = front.context();
    let _counted = ctx.handover.stream();
    let is_probe = listener.progress.player.is_probe;
    let ended = loop {
        let (session, is_transcoder) = (listener.progress.session.clone(), listener.is_transcoder);
        let order = tokio::select! {
            // It is on the list before its first byte is sent.
            biased;
            () = ctx.handover.frozen.cancelled() => return Box::pin(listener.hand_over(ctx, mount)).await,
            order = ctx.on_air.audience().attend(&mount, session), if !is_probe => order,
            ended = listener.run(ctx, &mount) => break ended,
            () = async { Box::pin(sleep(ASK_EVERY)).await }, if is_probe && !is_transcoder => break Ended::Gone,
        };
        let Order::MoveTo(other) = order else { break Ended::Killed };
        listener.move_to(ctx, &other);
        mount = other;
    };
    match ended {
        Ended::Killed => tracing::info!(%mount, "listener disconnected by an operator"),
        Ended::Gone => tracing::debug!(%mount, "listener gone"),
        Ended::Slow(why) => {
            ctx.metrics.slow_listeners_total.inc();
            tracing::info!(%mount, "listener dropped for being too slow: {why}");
        }
        Ended::NoSource => tracing::info!(%mount, "listener let go: no source for longer than its hold"),
        Ended::Deleted => tracing::debug!(%mount, "listener let go: the mount was deleted"),
        Ended::Other => {
            tracing::info!(%mount, "listener let go: the stream is another now, which its player cannot follow")
        }
    }
    Ok(())
}

/// Refuses, or answers HEAD, or lets the listener in.
async fn begin(
    front: &Front,
    request: Request,
    mount: &MountName,
    head_only: bool,
    passthrough: bool,
) -> Result<Option<Box<Listener>>, FrontError> {
    let ctx = front.context();
    let Some(settings) = front.mount(mount).await else {
        request.refuse(&Refuse::UnknownMount).await?;
        return Ok(None);
    };
    let is_transcoder = ctx.transcoders.is_reader(&ctx.config, mount, &request.head, request.from.ip());
    let place = match is_transcoder {
        true => Admission::In(None),
        false => admission(front, &request.client, &settings, mount, passthrough || request.client.is_proxied),
    };
    let place = match place {
        Admission::In(place) => place,
        Admission::Refused(refuse) => {
            request.refuse(&refuse).await?;
            return Ok(None);
        }
        Admission::Elsewhere(url) => {
            request.answer(&redirect(&url, &date::now(), !head_only)).await?;
            return Ok(None);
        }
    };
    let hold = if is_transcoder { hold_of(ctx, mount) } else { hold_of(ctx, mount).min(RETURN_LIMIT) };
    if !is_heard(front, mount, &settings, hold).await {
        request.refuse(&Refuse::SilentMount).await?;
        return Ok(None);
    }
    let mut player = if is_transcoder { Player::TRANSCODER } else { Player::of(&request.head, settings.chain) };
    let (listening, joined) = join(ctx, (mount, &settings), &request.head, &mut player, is_transcoder).await;
    // What is of no known codec may be anything, for a transcoder also a list of what it would fetch.
    let is_known = |joined: &Joined| Container::of_mime(&joined.burst.content_type) != Container::Bytes;
    let Some(joined) = joined.filter(|joined| !is_transcoder || is_known(joined)) else {
        request.refuse(&Refuse::SilentMount).await?;
        return Ok(None);
    };
    let head = head_of(ctx, &request, &settings, mount, &joined.burst.content_type);
    if head_only {
        request.answer(&head.bytes).await?;
        return Ok(None);
    }
    if !request.guest.stay() {
        return Ok(None);
    }
    let counted = (!player.is_probe).then(|| Counted::new(&ctx.metrics));
    request.stream.socket().map(liveness::allow_pauses).transpose()?;
    let session = Session::new(request.from.ip(), request.head.user_agent());
    let visit = request.visit.listens(mount, player.is_probe);
    let progress = Progress::new(session, player, listening.way(), head, &joined, visit);
    let stream = request.stream;
    Ok(Some(Box::new(Listener { stream, listening, progress, is_transcoder, _counted: counted, _place: place })))
}

/// Its place at the mount, and what it begins with if that comes in time.
async fn join(
    ctx: &Context,
    (mount, settings): (&MountName, &Mount),
    head: &RequestHead,
    player: &mut Player,
    is_transcoder: bool,
) -> (Listening, Option<Joined>) {
    let (burst, burst_bytes) = burst_of(settings, is_transcoder);
    let listening = ctx.on_air.listen(mount, &ctx.raft.catalog());
    let mut listening = if player.is_probe { listening.as_probe() } else { listening };
    let format = || ctx.on_air.get(mount)?.with_log(Format::of);
    let codec = || format().map(|format| format.describe()).unwrap_or_default();
    loop {
        listening = listening.with_one_chain(player.one_chain).with_burst_bytes(burst_bytes);
        let joined = timeout(JOIN_LIMIT, listening.join(burst, may_be_old(ctx, mount))).await.ok().flatten();
        // Only now the codec is known.
        if joined.is_none() || player.one_chain || is_transcoder || !Player::stumbles(head, settings.chain, codec) {
            return (listening, joined);
        }
        player.one_chain = true;
    }
}

/// What a listener gets at once at least, in time and in bytes.
fn burst_of(mount: &Mount, is_transcoder: bool) -> (Duration, usize) {
    match is_transcoder {
        true => (TRANSCODER_BURST, 0),
        false => mount.burst_ms.map_or((BURST, BURST_BYTES), |ms| (Duration::from_millis(ms.into()), 0)),
    }
}

struct Head {
    bytes: Vec<u8>,
    icy: Option<Box<IcyInserter>>,
}

fn head_of(ctx: &Context, request: &Request, mount: &Mount, name: &MountName, content_type: &str) -> Head {
    let icy_metadata = Container::of_mime(content_type).takes_icy() && request.head.wants_icy_metadata();
    let catalog = ctx.raft.catalog();
    let ice = &mut catalog.origins.get(name).map_or_else(BTreeMap::new, |claim| claim.origin.ice.clone());
    if mount.title.is_none() && ice.get("name").is_none_or(String::is_empty) {
        // VLC asks for titles only where a stream has a name.
        ice.insert("name".into(), name.to_string());
    }
    let date = date::now();
    let bitrate_bits_per_s = ctx.on_air.get(name).map_or(0, |live| live.with_log(MountLog::bitrate_bits_per_s));
    let bytes =
        listener_head(&ListenerAnswer { date: &date, content_type, ice, mount, icy_metadata, bitrate_bits_per_s });
    let metaint = usize::try_from(METAINT_BYTES).unwrap_or(usize::MAX);
    Head { bytes, icy: icy_metadata.then(|| Box::new(IcyInserter::new(metaint))) }
}

/// Where a listener is in its stream, to the byte: what the next process needs to go on with it.
#[derive(Serialize, Deserialize)]
pub(super) struct Progress {
    session: Arc<Session>,
    player: Player,
    way: Way,
    content_type: Arc<str>,
    icy: Option<Box<IcyInserter>>,
    /// What is left of the answer's head: apart, so that the burst is not copied for each listener.
    head: Bytes,
    /// What is left of the chunk `number`.
    unsent: Bytes,
    number: u64,
    chain: Chain,
    /// It goes on with what is on air now, and not with the next chunk.
    rejoins: bool,
    visit: Visit,
}

impl Progress {
    fn new(session: Session, player: Player, way: Way, mut head: Head, joined: &Joined, visit: Visit) -> Self {
        let (unsent, content_type) = (with_titles(&mut head.icy, &joined.burst), joined.burst.content_type.clone());
        Self {
            session: session.into(),
            chain: joined.burst.chain,
            rejoins: false,
            player,
            way,
            content_type,
            icy: head.icy,
            head: head.bytes.into(),
            unsent,
            number: joined.number,
            visit,
        }
    }
}

/// A listener that was let in.
struct Listener {
    stream: Transport,
    listening: Listening,
    progress: Progress,
    /// It is held for as long as it wants.
    is_transcoder: bool,
    _counted: Option<Counted>,
    _place: Option<Share>,
}

impl Listener {
    /// Leaves it to the next process; where that cannot be, its stream ends in order, at a whole frame.
    async fn hand_over(self: Box<Self>, ctx: &Context, mount: MountName) -> Result<(), FrontError> {
        let Self { stream, listening, mut progress, is_transcoder, .. } = *self;
        match stream.into_plain() {
            Ok(_) if is_transcoder => Ok(()),
            Ok(socket) => {
                carry_over::park(ctx, (Role::Listener, mount), socket, &progress, Some(listening))?;
                progress.visit.handed_over();
                Ok(())
            }
            Err(mut stream) => {
                let drained = timeout(DRAIN_LIMIT, async {
                    write_out(&mut stream, &mut progress.head).await?;
                    write_out(&mut stream, &mut progress.unsent).await?;
                    stream.shutdown().await
                });
                Ok(drained.await.map_err(|_| FrontError::Slow { what: "taking the last frames" })??)
            }
        }
    }

    /// May be broken off wherever it waits: `progress` is true then.
    async fn run(&mut self, ctx: &Context, mount: &MountName) -> Ended {
        let (stream, listening, is_transcoder) = (&mut self.stream, &mut self.listening, self.is_transcoder);
        let progress = &mut self.progress;
        if let Err(ended) = write(stream, &mut progress.head, &mut progress.visit).await {
            return ended;
        }
        let joined_at = Instant::now();
        let mut asked_at = joined_at;
        loop {
            if let Err(ended) = write(stream, &mut progress.unsent, &mut progress.visit).await {
                return ended;
            }
            if asked_at.elapsed() >= ASK_EVERY {
                asked_at = Instant::now();
                if stream.socket().is_some_and(liveness::is_gone) {
                    return Ended::Gone;
                }
            }
            if progress.rejoins {
                match Box::pin(progress.rejoin(listening, may_be_old(ctx, mount))).await {
                    Ok(()) => continue,
                    Err(ended) => return ended,
                }
            }
            let hold = hold_of(ctx, mount);
            let held = |silent: Duration| {
                // Who came into a mount that is about to be fetched waits from then on.
                let silent = silent.min(joined_at.elapsed());
                is_transcoder || silent < hold_of(ctx, mount) || has_silent_source(ctx, mount, silent)
            };
            let chunk = match next(stream, listening, progress.number, hold, held).await {
                Ok(Some(chunk)) => chunk,
                Ok(None) => {
                    ctx.metrics.slow_listeners_total.inc();
                    progress.rejoins = true;
                    continue;
                }
                Err(ended) => return ended,
            };
            progress.number += 1;
            progress.chain = chunk.chain;
            let lost = chunk.change.is_some_and(|change| !progress.player.follows(change));
            if lost || !Container::same_stream(&chunk.content_type, &progress.content_type) {
                return Ended::Other;
            }
            progress.unsent = with_titles(&mut progress.icy, &chunk);
        }
    }
}

/// The chunk after `number`; waits for it as long as listeners of this mount are held. `None` where it is kept no more.
async fn next(
    stream: &mut Transport,
    listening: &mut Listening,
    number: u64,
    hold: Duration,
    held: impl Fn(Duration) -> bool,
) -> Result<Option<Chunk>, Ended> {
    loop {
        let left = hold.saturating_sub(listening.silent_for());
        let left = if left.is_zero() { LOOK_EVERY } else { left };
        let waited = tokio::select! {
            waited = timeout(left, listening.chunk_after(number)) => waited,
            () = hangs_up(stream) => return Err(Ended::Gone),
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

/// Returns when the player is gone, or says things that no player says.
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

fn with_titles(icy: &mut Option<Box<IcyInserter>>, chunk: &Chunk) -> Bytes {
    let Some(icy) = icy else { return chunk.bytes.clone() };
    let pieces = icy.insert(&chunk.bytes, chunk.title.as_deref());
    let mut joined = BytesMut::with_capacity(pieces.iter().map(Bytes::len).sum());
    pieces.iter().for_each(|piece| joined.extend_from_slice(piece));
    joined.freeze()
}

async fn write(stream: &mut Transport, bytes: &mut Bytes, visit: &mut Visit) -> Result<(), Ended> {
    let count = bytes.len() as u64;
    for _ in 0..PAUSE_MAX.as_secs() / ASK_EVERY.as_secs() {
        match timeout(ASK_EVERY, write_out(stream, bytes)).await {
            Ok(Ok(())) => {
                visit.sent(count);
                return Ok(());
            }
            Err(_) if !stream.socket().is_some_and(liveness::is_gone) => {}
            _ => return Err(Ended::Gone),
        }
    }
    Err(Ended::Slow("it paused for too long"))
}

/// Where this is broken off, `bytes` are those that were not written.
async fn write_out(stream: &mut Transport, bytes: &mut Bytes) -> std::io::Result<()> {
    stream.write_all_buf(bytes).await?;
    // Empty as it is, it would keep its chunk.
    *bytes = Bytes::new();
    stream.flush().await
}
