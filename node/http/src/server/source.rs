//! Sources: from a request to a claim, then to the pump.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use autoradio_icy::{
    response_heads::{Refuse, SOURCE_CONTINUE, SOURCE_OK, refusal},
    sender_messages::{SWITCHED, SenderOptions, sender_of},
};
use autoradio_machine::{Catalog, MountName, Origin, TRANSCODER_PRIORITY};
use autoradio_media::playout::SourceKind;
use autoradio_placement::{
    fitness::fitness,
    takeover::{has_moved, is_same_sender, may_return},
};
use autoradio_sources::Sending;
use autoradio_stream::{
    logs::{LiveMount, Seat, SourceHandle},
    origin::{Body, Ended, Held, Login, Pump, SavedPump, Urgency, release, seize},
};
use autoradio_text::{Title, sanitize};
use serde::{Deserialize, Serialize};
use socket2::SockRef;
use tokio::{io::AsyncWriteExt, sync::mpsc, time::timeout};
use tokio_util::sync::CancellationToken;

use super::{
    FrontError,
    auth::Sender,
    carry_over,
    connection::{self, Front, Request},
    date, liveness, sender,
    transport::Transport,
};
use crate::{context::Context, handover::Role};

/// Titles on their way to the pump; encoders send one each few seconds.
const TITLES_MAX: usize = 16;
/// What the kernel holds of a source that is ahead of time. Left alone it grows to megabytes, and opens again when a sixteenth is
/// free: half a minute later, for which no encoder waits. Enough for 10 Mbit/s from another continent.
const RECEIVE_BUFFER_BYTES: usize = 256 * 1024;
/// How long the answer may take to be taken.
const ANSWER_LIMIT: Duration = Duration::from_secs(5);

/// With `sources-need-majority`, how long the leader's confirmation may take. An election fits into it.
const MAJORITY_TIMEOUT: Duration = Duration::from_secs(2);
/// A sender's connection that has delivered something this recently still works.
const WORKING_WITHIN: Duration = Duration::from_millis(300);

/// What a source says of the station, and not of its sound.
const STATION: [&str; 5] = ["name", "description", "genre", "url", "public"];

/// Serves a source until it ends.
pub(crate) async fn serve(front: Front, request: Request, mount: MountName) -> Result<(), FrontError> {
    let ctx = front.context().clone();
    if let Some(socket) = request.stream.socket() {
        SockRef::from(&socket).set_recv_buffer_size(RECEIVE_BUFFER_BYTES)?;
        liveness::watch_source(socket)?;
    }
    let admitted = admit(&front, &request, &mount).await;
    let Admitted { live, seat, titles, origin, login, start, transcoder: _transcoder } = match admitted {
        Ok(admitted) => admitted,
        Err(refuse) => {
            ctx.metrics.sources_refused_total.inc();
            tracing::info!(%mount, from = %request.from, status = refuse.status(), "source refused: {}", refuse.text());
            return request.refuse(&refuse).await;
        }
    };
    let Request { mut stream, from, client, head, rest, mut visit, .. } = request;
    let answer = match origin.sender {
        Some(_) => SWITCHED,
        None if head.expects_continue() => SOURCE_CONTINUE,
        None => SOURCE_OK,
    };
    let answered = timeout(ANSWER_LIMIT, async {
        stream.write_all(answer).await?;
        stream.flush().await
    })
    .await;
    let is_covered = matches!(start, Start::Covered);
    let on_air = if let Start::OnAir(handle, held) = start { Some((handle, held)) } else { None };
    let epoch = on_air.as_ref().map(|(_, held)| held.epoch);
    if !matches!(answered, Ok(Ok(()))) {
        if let Some(epoch) = epoch {
            release(ctx.claims.context(), mount, epoch);
        }
        return Err(FrontError::Slow { what: "taking the answer" });
    }
    visit.answered(200, answer.len() as u64);
    ctx.metrics.sources_total.inc();
    let agent = head.user_agent();
    match epoch {
        Some(epoch) => tracing::info!(%mount, %from, agent, dj = origin.dj, epoch, "on air"),
        None if is_covered => {
            tracing::info!(%mount, %from, agent, dj = origin.dj, "waits: another programme is on air")
        }
        None => tracing::info!(%mount, %from, agent, dj = origin.dj, "on air from its first frame"),
    }
    let body = Body::new(&head, rest);
    let options = SenderOptions::of(&head);
    let kind = match origin.sender {
        None => SourceKind::Live,
        Some(_) if options.is_live => SourceKind::LiveSender,
        Some(_) => SourceKind::File,
    };
    let pump = Pump::start(front.claims().clone(), live, seat, (origin, login), on_air, kind).await;
    let mut pump = if is_covered { pump.covered() } else { pump };
    if let Some(reports) = pump.number(options.is_resumed) {
        return sender::run(&ctx, (mount, client), stream, (pump, body), (titles, reports)).await;
    }
    run(&ctx, (mount, from), stream, (pump.with_metaint(head.metaint_bytes()), body), titles).await
}

/// A source as it is handed to the next process.
#[derive(Serialize, Deserialize)]
pub(crate) struct SavedSource {
    from: SocketAddr,
    body: Body,
    pump: SavedPump,
}

/// Serves a source of the process before until it ends.
pub(crate) async fn resume(
    front: Front,
    live: Arc<LiveMount>,
    stream: Transport,
    saved: SavedSource,
) -> Result<(), FrontError> {
    let (ctx, mount) = (front.context(), live.name().clone());
    let (seat, titles) = seat(ctx, saved.pump.origin.priority);
    let pump = Pump::resume(front.claims().clone(), live, seat, saved.pump).await;
    run(ctx, (mount, saved.from), stream, (pump, saved.body), titles).await
}

fn seat(ctx: &Context, priority: i32) -> (Seat, mpsc::Receiver<Title>) {
    let (told, titles) = mpsc::channel(TITLES_MAX);
    (Seat { priority, titles: told, stop: ctx.stop.child_token(), aside: CancellationToken::new() }, titles)
}

/// Pumps until the source ends, or is handed over.
async fn run(
    ctx: &Context,
    (mount, from): (MountName, SocketAddr),
    mut stream: Transport,
    (mut pump, mut body): (Pump, Body),
    titles: mpsc::Receiver<Title>,
) -> Result<(), FrontError> {
    let _counted = ctx.handover.stream();
    let ended = ctx.handover.frozen.run_until_cancelled(pump.run(&mut stream, &mut body, titles)).await;
    if ended.is_none() {
        pump.flush();
    }
    let (epoch, is_on_air) = (pump.epoch(), pump.is_on_air());
    let pump = pump.save();
    if let Some(Ended::Unplayable(why)) = &ended {
        tracing::warn!(%mount, %from, "source refused: {why}");
        ctx.metrics.sources_refused_total.inc();
        ctx.on_air.shows().refuse(&mount, why.to_string());
        if is_on_air {
            release(ctx.claims.context(), mount, epoch);
        }
        // After the 200, without which encoders send nothing that could be looked at.
        let refuse = Refuse::Other(415, format!("The source is refused: {why}"));
        return connection::answer(&mut stream, &refusal(&refuse, &date::now(), true)).await;
    }
    // A transcoder ends with this process.
    if ended.is_none()
        && pump.origin.priority != TRANSCODER_PRIORITY
        && let Ok(socket) = stream.into_plain()
    {
        return Ok(carry_over::park(ctx, (Role::Source, mount), socket, &SavedSource { from, body, pump }, None)?);
    }
    let ended = ended.unwrap_or(Ended::Stopped);
    if is_on_air && !matches!(ended, Ended::Overtaken) {
        release(ctx.claims.context(), mount.clone(), epoch);
    }
    tracing::info!(%mount, %from, epoch, "off air: {ended}");
    Ok(())
}

/// How an admitted source begins.
enum Start {
    OnAir(SourceHandle, Held),
    /// The present programme plays until this source has a frame.
    AtFirstFrame,
    /// It waits behind a higher priority, or has to drop a backlog first.
    Covered,
}

struct Admitted {
    live: Arc<LiveMount>,
    seat: Seat,
    titles: mpsc::Receiver<Title>,
    origin: Origin,
    login: Login,
    start: Start,
    /// Where a transcoder of this node sends it.
    transcoder: Option<Sending>,
}

async fn admit(front: &Front, request: &Request, mount: &MountName) -> Result<Admitted, Refuse> {
    let ctx = front.context();
    let head = &request.head;
    let transcoder = ctx.transcoders.sender(&ctx.config.http_listen, mount, head, request.from.ip());
    if transcoder.is_none() {
        check_majority(ctx, SenderOptions::of(head)).await?;
    }
    let settings = front.mount(mount).await.ok_or(Refuse::UnknownMount)?;
    // It keeps its place while its password waits to be checked, and then for good.
    let gone = || Refuse::Busy("this connection's place was wanted for another; try again".into());
    let waits = request.guest.work().ok_or_else(gone)?;
    let revision = u64::try_from(ctx.raft.catalog().revision).unwrap_or_default();
    let sender = match &transcoder {
        Some(_) => Sender { priority: TRANSCODER_PRIORITY, ..Sender::default() },
        None => front.authorized(mount, &settings, request).await?,
    };
    let login = match (&transcoder, settings.djs.get(&sender.dj)) {
        (Some(_), _) => Login::own(),
        (None, dj) => Login { revision, dj_hash: dj.map(|dj| dj.password_hash.clone()).unwrap_or_default() },
    };
    if !request.guest.stay() {
        return Err(gone());
    }
    drop(waits);
    // What it is made of is here, and was before.
    if transcoder.is_none() && drained(ctx) {
        return Err(Refuse::Busy("this node is drained and takes no new sources; send to another one".into()));
    }
    // Until the bytes say what it is.
    let content_type = head.content_type().unwrap_or_else(|| "audio/mpeg".into());
    let live = ctx.on_air.open(mount, &ctx.raft.catalog());
    let origin = Origin {
        node: ctx.raft.node_id(),
        content_type,
        source: request.from.ip().to_string(),
        user_agent: head.user_agent().chars().filter(|c| !sanitize::is_unsafe(*c)).take(200).collect(),
        ice: head.ice(),
        since_ms: Some(ctx.peers.keyring().time().now_ms()),
        priority: sender.priority,
        dj: sender.dj,
        sender: sender_of(head),
        ..Origin::default()
    };
    let catalog = ctx.raft.catalog();
    let mut origin = match &transcoder {
        Some(made) => transcoded(origin, made.source(), &catalog),
        None => origin,
    };
    let present = catalog.origins.get(mount);
    if let Some(own) = present.filter(|claim| is_same_sender(&claim.origin, &origin)) {
        // A takeover lasts as long as its source, over however many connections.
        origin.priority = origin.priority.max(own.origin.priority);
    }
    let (mut seat, titles) = seat(ctx, origin.priority);
    seat.stop = transcoder.as_ref().map_or(seat.stop, Sending::stop_token);
    let start = start(front, &live, (&origin, &seat), SenderOptions::of(head)).await?;
    Ok(Admitted { live, seat, titles, origin, login, start, transcoder })
}

/// Rejects a source that needs a majority if this node has none. With `sources-need-majority`, the node also catches up with the
/// leader first, so that it knows every revoked password.
async fn check_majority(ctx: &Context, options: SenderOptions) -> Result<(), Refuse> {
    if options.needs_majority && !ctx.raft.has_majority() {
        return Err(Refuse::Busy("this node cannot reach a majority either".into()));
    }
    if ctx.raft.settings().sources_need_majority
        && !matches!(timeout(ctx.peers.consensus_timeout(MAJORITY_TIMEOUT), ctx.raft.barrier()).await, Ok(Ok(())))
    {
        return Err(Refuse::Busy(
            "this node cannot reach a majority, and the cluster setting sources-need-majority is on; try another node"
                .into(),
        ));
    }
    Ok(())
}

/// Claims the mount for a source, or lets it wait.
async fn start(
    front: &Front,
    live: &Arc<LiveMount>,
    (origin, seat): (&Origin, &Seat),
    options: SenderOptions,
) -> Result<Start, Refuse> {
    let ctx = front.context();
    if let Some(present) = ctx.raft.catalog().origins.get(live.name()) {
        if present.origin.priority > origin.priority && !may_return(&ctx.view.now(), live.name(), Some(present), origin)
        {
            return Ok(Start::Covered);
        }
        if present.origin.priority < origin.priority && !is_same_sender(&present.origin, origin) {
            // A new stream of a sender claims at once: it needs the log's position, and connects only when it has frames.
            match origin.sender {
                None => return Ok(Start::AtFirstFrame),
                Some(_) if options.is_live && options.is_resumed => return Ok(Start::Covered),
                Some(_) => {}
            }
        }
        // A sender of an earlier version reconnects for as long as its node reports no majority.
        let is_working = live.source().is_some_and(|source| source.idle < WORKING_WITHIN);
        if is_working
            && has_moved(&present.origin, origin)
            && options == SenderOptions::default()
            && !ctx.raft.has_majority()
        {
            return Err(Refuse::Busy("this sender is on air here already".into()));
        }
    }
    let (handle, held) = seize(front.claims(), live, (origin, seat), Urgency::Usual).await?;
    Ok(Start::OnAir(handle, held))
}

/// What is said of a mount that is made of another: where it comes from, and what the source says of the station. The transcoder's own
/// words (`ice-name: /live.mp3`) would stand in the way of the mount's settings.
fn transcoded(origin: Origin, source: &MountName, catalog: &Catalog) -> Origin {
    let said = catalog.origins.get(source).map(|claim| claim.origin.ice.clone()).unwrap_or_default();
    let ice = said.into_iter().filter(|(name, _)| STATION.contains(&name.as_str())).collect();
    // `Liquidsoap/2.1.3` of `Liquidsoap/2.1.3 (Unix; OCaml 4.13.1)`.
    let program = origin.user_agent.split(' ').next().unwrap_or_default().to_owned();
    Origin { source: source.to_string(), user_agent: program, ice, ..origin }
}

/// Whether this node was taken out of service, and another one is fit: better here than nowhere.
fn drained(ctx: &Context) -> bool {
    let view = ctx.view.now();
    let drained = ctx.raft.catalog().members.get(&view.me).is_some_and(|me| me.drained);
    drained && view.catalog.members.keys().any(|id| *id != view.me && fitness(&view, *id).is_ok())
}
