//! Serves `GET /PATH`: admits a listener of the plain stream, and passes it to the `listener` module for delivery.

use std::sync::Arc;

use autoradio_icy::{
    head::RequestHead,
    response_heads::{ListenerResponse, METAINT_BYTES, RefusalReason, Response, listener_head},
};
use autoradio_machine::{Mount, MountName};
use autoradio_media::{Container, Format, MountLog, icy::IcyInserter};
use autoradio_runtime::{connection_limits::ConnectionPermit, date};
use autoradio_stream::logs::{Burst, LatencyProfile, ListenerHandle, ListenerStart, LiveMount, Session};
use tokio::time::Instant;

use super::{
    ConnectionError,
    listener::{
        Head, IntroPlayback, Listener, Permit, Progress,
        hold::{RECONNECT_GRACE, awaits_fallback, check_audio, hold_of, is_on_air},
        join_now, newcomers, task,
    },
    listener_admission::admit,
    liveness,
    player::Player,
    request::{HandlerFuture, Request},
    socket_buffers,
    state::ServerState,
    transport::Transport,
};
use crate::{bandwidth::SHORT_BURST, context::Context};

/// Serves a listener until it disconnects or moves to a fan-out loop.
pub(crate) async fn serve(
    state: ServerState,
    request: Request,
    mount: MountName,
    head_only: bool,
    passthrough: bool,
) -> Result<(), ConnectionError> {
    // Boxed, so that the memory for admission is freed while the listener stays connected.
    let Some((stream, listener)) = Box::pin(open_stream(&state, request, &mount, head_only, passthrough)).await? else {
        return Ok(());
    };
    task::serve(state.delivery().clone(), stream, listener, true).await
}

/// Resumes a listener that the previous process handed over. The listener is attached to its mount at once. The
/// returned function takes a connection permit and serves the listener.
pub(crate) fn resume(
    state: ServerState,
    live: &Arc<LiveMount>,
    stream: Transport,
    mut progress: Progress,
) -> impl FnOnce(Option<ConnectionPermit>) -> HandlerFuture + Send + use<> {
    progress.visit.resume(&state.context().reporter);
    let mut listening = if progress.player.is_probe { live.listen().as_probe() } else { live.listen() };
    listening = listening.with_one_chain(progress.player.one_chain);
    listening.set_delivery(progress.way);
    let permit = Permit::unchecked(state.context(), &progress.session, live.name());
    let mut listener = Listener::new(state.delivery(), live.name().clone(), listening, progress, Some(permit));
    move |connection_permit| {
        listener.connection_permit = connection_permit.map(Arc::new);
        Box::pin(task::serve(state.delivery().clone(), stream, listener, true))
    }
}

/// Rejects the request, answers `HEAD`, or admits the listener.
async fn open_stream(
    state: &ServerState,
    mut request: Request,
    mount: &MountName,
    head_only: bool,
    passthrough: bool,
) -> Result<Option<(Transport, Box<Listener>)>, ConnectionError> {
    let ctx = state.context();
    let Some(settings) = state.mount(mount).await else {
        request.refuse(&RefusalReason::UnknownMount).await?;
        return Ok(None);
    };
    let (agent, wants_titles) = (request.head.user_agent(), request.head.wants_icy_metadata());
    if state.delivery().reconnects().is_stale(mount, request.from.ip(), agent, wants_titles, Instant::now()) {
        request
            .refuse(&RefusalReason::Other(404, "the stream's format has changed; open the stream again".into()))
            .await?;
        return Ok(None);
    }
    let transcoder = ctx.transcoders.reader(&ctx.config.http_listen, mount, &request.head, request.from.ip());
    let is_transcoder = transcoder.is_some();
    let admitted = if is_transcoder { None } else { Some(admit(state, &request, &settings, mount, passthrough).await) };
    let permit = match admitted.transpose() {
        Ok(permit) => permit,
        Err(rejection) => return rejection.send(request).await.map(|()| None),
    };
    let hold = if is_transcoder { hold_of(ctx, mount) } else { hold_of(ctx, mount).min(RECONNECT_GRACE) };
    if !is_on_air(ctx, mount, &settings, hold).await {
        request.refuse(&RefusalReason::NoSource).await?;
        return Ok(None);
    }
    let mut player = if is_transcoder { Player::TRANSCODER } else { Player::of(&request.head, settings.chain) };
    let burst = match &transcoder {
        Some(transcoder) => Burst::Fixed(transcoder.burst()),
        None => burst_for(&settings, permit.as_ref(), head_only),
    };
    let (listening, joined) = join(ctx, (mount, &settings), &request.head, &mut player, burst, is_transcoder).await;
    // Refuse to send a transcoder a stream of an unknown codec. Such a stream could be a playlist, and the transcoder
    // would fetch its URLs.
    let is_known = |joined: &ListenerStart| Container::of_mime(&joined.burst.content_type) != Container::Bytes;
    let Some(joined) = joined.filter(|joined| !is_transcoder || is_known(joined)) else {
        request.refuse(&check_audio(ctx, mount).err().unwrap_or(RefusalReason::NoSource)).await?;
        return Ok(None);
    };
    if let Some(transcoder) = transcoder {
        transcoder.note_start(joined.first);
    }
    let (response, icy) = response_head(ctx, &request, mount, &joined.burst.content_type);
    if head_only {
        request.respond(&response).await?;
        return Ok(None);
    }
    if !request.permit.pin() {
        return Ok(None);
    }
    request.stream.socket().map(liveness::allow_pauses).transpose()?;
    socket_buffers::fit_stream(&request.stream, listening.live().with_log(|log| log.bitrate_bits_per_s()))?;
    let grant = permit.as_ref().and_then(|permit| permit.pass.grant());
    let session = Session::new(request.from.ip(), request.visit.user_agent()).with_grant(grant);
    let gets_intro = settings.intro.is_some() && !player.is_probe && is_new(state, &request.head, mount, &session);
    let intro = gets_intro.then(|| IntroPlayback::start(ctx, listening.live(), &joined, burst)).flatten();
    request.visit = request.visit.start_listening(mount, player.is_probe);
    let head = Head { bytes: request.start_stream(&response)?, icy, intro };
    let progress = Progress::new(session, player, listening.delivery(), head, &joined, request.visit);
    let mut listener = Listener::new(state.delivery(), mount.clone(), listening, progress, permit);
    (listener.is_transcoder, listener.connection_permit) = (is_transcoder, Some(request.permit));
    Ok(Some((request.stream, listener)))
}

/// Returns the burst configured for the mount, or a short burst if this node lacks the bandwidth.
fn burst_for(settings: &Mount, permit: Option<&Permit>, head_only: bool) -> Burst {
    let wanted = LatencyProfile::of(Some(settings)).burst;
    let has_bandwidth = head_only || permit.is_none_or(|permit| permit.bandwidth.try_burst(wanted));
    if has_bandwidth { wanted } else { Burst::Fixed(SHORT_BURST) }
}

/// Whether a listener is new, as far as this node can tell.
fn is_new(state: &ServerState, head: &RequestHead, mount: &MountName, session: &Session) -> bool {
    !newcomers::asks_for_live(head)
        && !state.delivery().departures().contains((mount, session.ip, &session.user_agent), Instant::now())
        && !newcomers::is_failover(&state.context().view.now(), mount)
}

/// Attaches the listener to the mount. Also returns the burst, if it arrives in time.
async fn join(
    ctx: &Context,
    (mount, settings): (&MountName, &Mount),
    head: &RequestHead,
    player: &mut Player,
    burst: Burst,
    is_transcoder: bool,
) -> (ListenerHandle, Option<ListenerStart>) {
    let listening = ctx.logs.listen(mount, &ctx.raft.catalog());
    let mut listening = if player.is_probe { listening.as_probe() } else { listening };
    let format = || ctx.logs.get(mount)?.with_log(Format::of);
    let codec = || format().map(|format| format.describe()).unwrap_or_default();
    loop {
        listening = listening.with_one_chain(player.one_chain);
        let joined = match join_now(ctx, &mut listening, burst).await {
            Err(_) if awaits_fallback(ctx, settings, listening.live()) => continue,
            joined => joined.ok().flatten(),
        };
        // Check the container before looking up the codec in the log, because only Ogg streams can be chained. Both are
        // known only after joining.
        let is_ogg = joined.as_ref().is_some_and(|it| Container::of_mime(&it.burst.content_type) == Container::Ogg);
        if !is_ogg || player.one_chain || is_transcoder || !Player::needs_one_chain(head, settings.chain, codec) {
            return (listening, joined);
        }
        player.one_chain = true;
    }
}

/// Builds the response head. If the head announces inline titles, also returns the inserter that adds them to the
/// stream.
fn response_head(
    ctx: &Context,
    request: &Request,
    name: &MountName,
    content_type: &str,
) -> (Response, Option<Box<IcyInserter>>) {
    let icy_metadata = Container::of_mime(content_type).supports_icy() && request.head.wants_icy_metadata();
    let catalog = ctx.raft.catalog();
    let ice = &mut autoradio_placement::mounts::stream_info::of_mount(&catalog, name);
    if ice.get("name").is_none_or(String::is_empty) {
        // Give the stream a name, because VLC requests titles only from a named stream.
        ice.insert("name".into(), name.to_string());
    }
    let (date, is_public) = (date::now(), autoradio_placement::mounts::visibility::is_public(&catalog, name));
    let bitrate_bits_per_s = ctx.logs.get(name).map_or(0, |live| live.with_log(MountLog::bitrate_bits_per_s));
    let response = listener_head(&ListenerResponse {
        date: &date,
        content_type,
        ice,
        is_public,
        icy_metadata,
        bitrate_bits_per_s,
    });
    let metaint = usize::try_from(METAINT_BYTES).unwrap_or(usize::MAX);
    (response, icy_metadata.then(|| Box::new(IcyInserter::new(metaint))))
}
