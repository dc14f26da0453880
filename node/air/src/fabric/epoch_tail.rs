//! Before an epoch begins here: what the holder of the mount says, and what others have of its end.

use std::{sync::Arc, time::Duration};

use autoradio_cluster::peer::Lane;
use autoradio_machine::NodeId;
use autoradio_media::Position;
use autoradio_policy::{fitness::is_alive, takeover::HolderAnswer};
use autoradio_process::backoff::Backoff;
use autoradio_proto::peer::{HeadReply, HeadRequest};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{
    Fabric,
    replicate::{Feed, take},
    wire::position_from_wire,
};
use crate::{
    context::Context,
    onair::{Elsewhere, LiveMount},
};

/// A holder that does not answer in this time is asked again; a LAN answers in a millisecond, another continent in 300.
const HOLDER_LIMIT: Duration = Duration::from_millis(500);
/// How long the other nodes are asked for the end of a mount's log.
const HEADS_LIMIT: Duration = Duration::from_millis(300);
/// The same before an epoch begins, for nodes that were heard of late. One that is only busy may have frames that nobody else has, and
/// its listeners would hear them twice. The wait is shorter when listeners' buffers are low.
const LIVING_LIMIT: Duration = Duration::from_secs(2);
/// Before such a node is asked again, whose connection broke: the first wait, and the longest.
const ASK_EVERY: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(200));
/// How long fetching the missing end may take, which is a whole log where this node had none: the source waits meanwhile.
const FETCH_LIMIT: Duration = Duration::from_secs(2);

#[async_trait::async_trait]
impl Elsewhere for Fabric {
    async fn ask_holder(&self, node: NodeId, live: &LiveMount) -> HolderAnswer {
        ask_holder(self.ctx(), node, live).await
    }

    async fn fetch_tail(&self, live: &Arc<LiveMount>, (epoch, priority): (u64, i32), gone: Option<(NodeId, Duration)>) {
        fetch_tail(self.ctx(), live, &HeadRequest { epoch, priority: Some(priority), ..request(live) }, gone).await;
    }
}

async fn head(ctx: &Context, node: NodeId, request: HeadRequest, limit: Duration) -> Result<HeadReply, NoHead> {
    let mut client = ctx.peers.client_on(node, Lane::Data).map_err(|_| NoHead::Ended)?;
    match tokio::time::timeout(limit, client.head(request)).await {
        Ok(Ok(answer)) => Ok(answer.into_inner()),
        Ok(Err(status)) if is_refused(&status) => Err(NoHead::Ended),
        Ok(Err(_)) | Err(_) => Err(NoHead::Silent),
    }
}

fn request(live: &LiveMount) -> HeadRequest {
    HeadRequest { mount: live.name().to_string(), ..HeadRequest::default() }
}

/// Why a node does not say how far its log goes.
enum NoHead {
    /// It is no member, or nobody listens at its port any more.
    Ended,
    /// Nothing came in time, or it could not be reached.
    Silent,
}

/// Whether the other machine's system said that nobody listens there: a node that is only slow does not look so.
fn is_refused(status: &tonic::Status) -> bool {
    let first = std::error::Error::source(status);
    std::iter::successors(first, |error| (*error).source())
        .filter_map(|error| error.downcast_ref::<std::io::Error>())
        .any(|error| error.kind() == std::io::ErrorKind::ConnectionRefused)
}

/// Asks the holder of a mount's claim about its source.
async fn ask_holder(ctx: &Context, node: NodeId, live: &LiveMount) -> HolderAnswer {
    match head(ctx, node, request(live), HOLDER_LIMIT).await {
        Ok(reply) => HolderAnswer::Answered {
            has_source: reply.has_source,
            source_idle_ms: reply.source_idle_ms,
            epoch: reply.source_epoch,
        },
        Err(NoHead::Ended) => HolderAnswer::Ended,
        Err(NoHead::Silent) => HolderAnswer::NoAnswer { asked_ms: 0 },
    }
}

/// Fetches the frames of former epochs that another node has and this one lacks.
async fn fetch_tail(ctx: &Context, live: &Arc<LiveMount>, request: &HeadRequest, gone: Option<(NodeId, Duration)>) {
    let view = ctx.view.now();
    let stall_limit = live.player_buffer(view.catalog.mounts.get(live.name()).map(Arc::as_ref)).stall_limit();
    let buffered = stall_limit.saturating_sub(live.deficit().unwrap_or_default());
    let limit = |node| match gone {
        Some((gone, limit)) if gone == node => limit,
        _ if is_alive(&view, node) => buffered.clamp(HEADS_LIMIT, LIVING_LIMIT),
        _ => HEADS_LIMIT,
    };
    let mut heads = heads(ctx, request, others(ctx).map(|node| (node, limit(node)))).await;
    if gone.is_some_and(|(gone, _)| heads.iter().all(|(_, node)| *node != gone)) {
        // It was not told to end, and may have fed the others until they heard of the claim.
        let again: Vec<_> = heads.iter().map(|(_, node)| (*node, HEADS_LIMIT)).collect();
        heads.extend(self::heads(ctx, request, again.into_iter()).await);
    }
    let Some((node, newest)) = beyond(live, heads) else { return };
    let fetched = tokio::time::timeout(FETCH_LIMIT, fetch(ctx, live, node, newest)).await;
    let reached = live.newest() >= Some(newest);
    if !reached {
        tracing::warn!(mount = %live.name(), ?fetched, "the end of the former epoch could not be fetched whole");
    }
}

/// The node whose log goes furthest beyond this one's.
pub(super) async fn furthest(ctx: &Context, live: &LiveMount) -> Option<(NodeId, Position)> {
    beyond(live, heads(ctx, &request(live), others(ctx).map(|node| (node, HEADS_LIMIT))).await)
}

fn others(ctx: &Context) -> impl Iterator<Item = NodeId> + Send + use<> {
    let view = ctx.view.now();
    view.catalog.members.keys().copied().filter(|id| *id != view.me).collect::<Vec<_>>().into_iter()
}

fn beyond(live: &LiveMount, heads: Vec<(Position, NodeId)>) -> Option<(NodeId, Position)> {
    let best = heads.into_iter().max()?;
    (Some(best.0) > live.newest()).then_some((best.1, best.0))
}

/// Where the logs of those nodes end that say so, each within its time; nothing more comes there of the epochs before this one.
async fn heads(
    ctx: &Context,
    request: &HeadRequest,
    nodes: impl Iterator<Item = (NodeId, Duration)>,
) -> Vec<(Position, NodeId)> {
    let mut asked = JoinSet::new();
    for (node, limit) in nodes {
        let (ctx, request, until) = (ctx.clone(), request.clone(), Instant::now() + limit);
        asked.spawn(async move {
            let mut backoff = Backoff::new(ASK_EVERY.0, ASK_EVERY.1);
            loop {
                match head(&ctx, node, request.clone(), until.saturating_duration_since(Instant::now())).await {
                    Ok(reply) => return Some((position_from_wire(reply.newest?), node)),
                    Err(NoHead::Silent) if limit > HEADS_LIMIT && Instant::now() < until => sleep(backoff.step()).await,
                    Err(_) => return None,
                }
            }
        });
    }
    asked.join_all().await.into_iter().flatten().collect()
}

async fn fetch(ctx: &Context, live: &Arc<LiveMount>, node: NodeId, upto: Position) -> Result<(), tonic::Status> {
    let mut feed = Feed::open(ctx, live, node, true).await?;
    while live.newest() < Some(upto) {
        let Some(batch) = feed.next().await? else { return Ok(()) };
        take(ctx, live, batch)?;
    }
    Ok(())
}
