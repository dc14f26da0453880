//! Listeners of the plain stream. Each gets one write per second, from shared buffers.
//!
//! This module admits listeners. A [`task`] sends the burst and handles every unusual case. In the steady state, a
//! listener on
//! plain TCP has no task: it is a [`row`] in the [`table`] of one of the [`fanout`] loops.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use autoradio_icy::{
    head::RequestHead,
    response_heads::{ListenerAnswer, METAINT_BYTES, Refuse, listener_head},
};
use autoradio_machine::{Mount, MountName};
use autoradio_media::{Container, Format, MountLog, icy::IcyInserter};
use autoradio_runtime::connection_limits::Guest;
use autoradio_stream::logs::{Attendance, Burst, Joined, Listening, LiveMount, Session};
use tokio::time::{Instant, error::Elapsed, timeout};
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::{
    FrontError,
    connection::{Front, Request, Served},
    date,
    listener_admission::{Permit, admit, check_audio},
    liveness,
    player::Player,
    transport::Transport,
};
use crate::{bandwidth::SHORT_BURST, context::Context, metrics::Counted};

mod fanout;
pub(crate) mod hold;
mod progress;
mod reconnects;
mod rejoin;
mod row;
mod table;
mod task;
mod unsent;

pub(crate) use fanout::Fanout;
use hold::{RETURN_LIMIT, awaits_fallback, hold_of, is_heard, until_current};
pub(crate) use progress::Progress;
pub(crate) use reconnects::Reconnects;

/// A transcoder's burst: enough to detect the codec, and short so that little audio repeats when the transcoder
/// restarts.
const TRANSCODER_BURST: Duration = Duration::from_secs(2);
/// How long to wait for the first frame of a mount that has a source.
const JOIN_LIMIT: Duration = Duration::from_secs(10);
/// How often to check a listener's TCP state. A probe is closed after this time, so that no client listens uncounted.
const ASK_EVERY: Duration = Duration::from_secs(15);

/// Why a listener was disconnected.
enum Ended {
    /// The client closed the connection, or the connection failed.
    Gone,
    /// The client did not read fast enough.
    Slow(&'static str),
    /// The mount had no source for longer than its hold, or is starved.
    NoSource,
    /// The mount was deleted.
    Deleted,
    /// The stream's format changed, and the open response or the player cannot follow.
    Other,
    /// An operator disconnected the listener.
    Killed,
}

impl Ended {
    fn tell(self, ctx: &Context, mount: &MountName) {
        match self {
            Self::Killed => tracing::info!(%mount, "listener disconnected by an operator"),
            Self::Gone => tracing::debug!(%mount, "listener gone"),
            Self::Slow(why) => {
                ctx.metrics.slow_listeners_total.inc();
                tracing::info!(%mount, "listener dropped for being too slow: {why}");
            }
            Self::NoSource if ctx.on_air.isolation().is_starved(mount) => {
                tracing::debug!(%mount, "listener disconnected: no majority and no audio");
            }
            Self::NoSource => tracing::info!(%mount, "listener disconnected: no source for longer than its hold"),
            Self::Deleted => tracing::debug!(%mount, "listener disconnected: the mount was deleted"),
            Self::Other => {
                tracing::info!(%mount, "listener disconnected: its player cannot decode the stream's new format")
            }
        }
    }
}

/// An admitted listener, without its connection.
struct Listener {
    mount: MountName,
    listening: Listening,
    progress: Progress,
    /// `None` for a probe.
    attendance: Option<Attendance>,
    /// When the listener joined this mount in this process.
    joined_at: Instant,
    /// A transcoder stays connected however long the mount has no source.
    is_transcoder: bool,
    _counted: Option<Counted>,
    /// `None` for a transcoder.
    permit: Option<Permit>,
    /// The listener's permit from the connection limiter.
    guest: Option<Arc<Guest>>,
    /// A handover waits until this token is dropped.
    _stream: TaskTrackerToken,
}

impl Listener {
    /// Counts and lists the listener at once, before its first byte is sent.
    fn new(
        ctx: &Context,
        mount: MountName,
        listening: Listening,
        progress: Progress,
        permit: Option<Permit>,
    ) -> Box<Self> {
        let is_person = !progress.player.is_probe;
        Box::new(Self {
            attendance: is_person.then(|| ctx.on_air.audience().attend(&mount, progress.session.clone())),
            mount,
            listening,
            progress,
            joined_at: Instant::now(),
            is_transcoder: false,
            _counted: is_person.then(|| Counted::new(&ctx.metrics)),
            permit,
            guest: None,
            _stream: ctx.handover.stream(),
        })
    }
}

/// Serves a listener until it ends, or becomes a row.
pub(crate) async fn serve(
    front: Front,
    request: Request,
    mount: MountName,
    head_only: bool,
    passthrough: bool,
) -> Result<(), FrontError> {
    // Boxed, so that the memory for admission is freed while the listener stays connected.
    let Some((stream, listener)) = Box::pin(begin(&front, request, &mount, head_only, passthrough)).await? else {
        return Ok(());
    };
    task::serve(front, stream, listener, true).await
}

/// Resumes a listener of the previous process. It is attached to its mount at once. The returned function serves it,
/// given a connection permit.
pub(crate) fn resume(
    front: Front,
    live: &Arc<LiveMount>,
    stream: Transport,
    mut progress: Progress,
) -> impl FnOnce(Option<Guest>) -> Served + Send + use<> {
    progress.visit.resume(&front.context().reporter);
    let mut listening = if progress.player.is_probe { live.listen().as_probe() } else { live.listen() };
    listening = listening.with_one_chain(progress.player.one_chain);
    listening.set_way(progress.way);
    let permit = Permit::regardless(front.context(), progress.session.ip, live.name());
    let mut listener = Listener::new(front.context(), live.name().clone(), listening, progress, Some(permit));
    move |guest| {
        listener.guest = guest.map(Arc::new);
        Box::pin(task::serve(front, stream, listener, true))
    }
}

/// Rejects the request, answers `HEAD`, or admits the listener.
async fn begin(
    front: &Front,
    request: Request,
    mount: &MountName,
    head_only: bool,
    passthrough: bool,
) -> Result<Option<(Transport, Box<Listener>)>, FrontError> {
    let ctx = front.context();
    let Some(settings) = front.mount(mount).await else {
        request.refuse(&Refuse::UnknownMount).await?;
        return Ok(None);
    };
    let (agent, wants_titles) = (request.head.user_agent(), request.head.wants_icy_metadata());
    if front.reconnects().is_stale(mount, request.from.ip(), agent, wants_titles, Instant::now()) {
        request.refuse(&Refuse::Other(404, "the stream's format has changed; open the stream again".into())).await?;
        return Ok(None);
    }
    let is_transcoder = ctx.transcoders.is_reader(&ctx.config.http_listen, mount, &request.head, request.from.ip());
    let passthrough = passthrough || request.client.is_proxied;
    let permit =
        match (!is_transcoder).then(|| admit(front, &request.client, &settings, mount, passthrough)).transpose() {
            Ok(permit) => permit,
            Err(rejection) => return rejection.send(request).await.map(|()| None),
        };
    let hold = if is_transcoder { hold_of(ctx, mount) } else { hold_of(ctx, mount).min(RETURN_LIMIT) };
    if !is_heard(front, mount, &settings, hold).await {
        request.refuse(&Refuse::SilentMount).await?;
        return Ok(None);
    }
    let mut player = if is_transcoder { Player::TRANSCODER } else { Player::of(&request.head, settings.chain) };
    let wanted = settings.burst_ms.map_or(Burst::Usual, |ms| Burst::Of(Duration::from_millis(ms.into())));
    let burst = match &permit {
        None => Burst::Of(TRANSCODER_BURST),
        Some(permit) if head_only || permit.bandwidth.try_burst(wanted) => wanted,
        Some(_) => Burst::Of(SHORT_BURST),
    };
    let (listening, joined) = join(ctx, (mount, &settings), &request.head, &mut player, burst, is_transcoder).await;
    // A stream of unknown codec could be anything, including a playlist whose URLs a transcoder would fetch.
    let is_known = |joined: &Joined| Container::of_mime(&joined.burst.content_type) != Container::Bytes;
    let Some(joined) = joined.filter(|joined| !is_transcoder || is_known(joined)) else {
        request.refuse(&check_audio(ctx, mount).err().unwrap_or(Refuse::SilentMount)).await?;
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
    request.stream.socket().map(liveness::allow_pauses).transpose()?;
    let session = Session::new(request.from.ip(), request.visit.user_agent());
    let visit = request.visit.listens(mount, player.is_probe);
    let progress = Progress::new(session, player, listening.way(), head, &joined, visit);
    let mut listener = Listener::new(ctx, mount.clone(), listening, progress, permit);
    (listener.is_transcoder, listener.guest) = (is_transcoder, Some(request.guest));
    Ok(Some((request.stream, listener)))
}

/// Attaches the listener to the mount. Also returns the burst, if it arrives in time.
async fn join(
    ctx: &Context,
    (mount, settings): (&MountName, &Mount),
    head: &RequestHead,
    player: &mut Player,
    burst: Burst,
    is_transcoder: bool,
) -> (Listening, Option<Joined>) {
    let listening = ctx.on_air.listen(mount, &ctx.raft.catalog());
    let mut listening = if player.is_probe { listening.as_probe() } else { listening };
    let format = || ctx.on_air.get(mount)?.with_log(Format::of);
    let codec = || format().map(|format| format.describe()).unwrap_or_default();
    loop {
        listening = listening.with_one_chain(player.one_chain);
        let joined = match join_now(ctx, &mut listening, burst).await {
            Err(_) if awaits_fallback(ctx, settings, listening.live()) => continue,
            joined => joined.ok().flatten(),
        };
        // The codec is known only after joining. Only Ogg has chains, so the log is not searched for other containers.
        let is_ogg = joined.as_ref().is_some_and(|it| Container::of_mime(&it.burst.content_type) == Container::Ogg);
        if !is_ogg || player.one_chain || is_transcoder || !Player::stumbles(head, settings.chain, codec) {
            return (listening, joined);
        }
        player.one_chain = true;
    }
}

/// Joins at the live position; `Ok(None)` if the mount ends first. After a timeout the player should try its next URL,
/// not play old audio.
async fn join_now(ctx: &Context, listening: &mut Listening, burst: Burst) -> Result<Option<Joined>, Elapsed> {
    let joined = async {
        until_current(ctx, listening.live()).await;
        listening.join(burst).await
    };
    timeout(JOIN_LIMIT, joined).await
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
        // VLC requests titles only if the stream has a name.
        ice.insert("name".into(), name.to_string());
    }
    let date = date::now();
    let bitrate_bits_per_s = ctx.on_air.get(name).map_or(0, |live| live.with_log(MountLog::bitrate_bits_per_s));
    let bytes =
        listener_head(&ListenerAnswer { date: &date, content_type, ice, mount, icy_metadata, bitrate_bits_per_s });
    let metaint = usize::try_from(METAINT_BYTES).unwrap_or(usize::MAX);
    Head { bytes, icy: icy_metadata.then(|| Box::new(IcyInserter::new(metaint))) }
}

//~ JOIN_LIMIT>JOIN_TIMEOUT ASK_EVERY>LIVENESS_INTERVAL Ended>DisconnectReason Other>FormatChanged Slow>TooSlow Gone>Closed tell>log guest>connection_permit head_of>response_head begin>open_stream
