//! The queries that a node makes before it begins an epoch: the state of the claim holder's source, and the end of the
//! mount's log. Each query has its own timeout.
//!
//! A new epoch must continue the longest log. If it continued a shorter log, `radioctl send` would resend frames that
//! other nodes' listeners have already heard.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use autoradio_cluster::peer::Lane;
use autoradio_machine::{NodeId, Origin};
use autoradio_media::{LogEnd, MountLog, Position};
use autoradio_placement::{
    deadline::{RETRY_BACKOFF, request_time},
    failover::takeover::HolderResponse,
    nodes::{
        eligibility::{can_supply, has_fresh_report},
        link::NEAR_ROUND_TRIP_MAX,
    },
    replication::lag,
};
use autoradio_proto::peer::{HeadReply, HeadRequest};
use autoradio_runtime::backoff::Backoff;
use autoradio_runtime::watched::{WatchExt, WatchReceiverExt};
use futures_util::future::{join_all, select_ok};
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until, timeout},
};
use tokio_util::sync::CancellationToken;

use super::{Replication, replicate::Feed, wire::position_from_wire};
use crate::{context::Context, logs::LiveMount};

/// The shortest timeout for the holder of a claim, which may lose the mount if it responds too late.
const HOLDER_TIMEOUT_MIN: Duration = Duration::from_millis(500);
/// The highest bit rate at which a whole log is fetched. The log then takes 1.5 s on a link of 100 Mbit/s.
const WHOLE_LOG_BITS_PER_S_MAX: u64 = 3_000_000;

/// The result of fetching the last frames of earlier epochs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Tail {
    /// Whether no node has further frames, apart from a fork at the former holder. For a sender, only its own frames count.
    pub(crate) is_complete: bool,
    /// The latest time on the HLS timeline of a live log whose end this node lacks.
    pub(crate) timeline_ms: Option<u64>,
    /// The epoch of a source that has ended, if it is higher than the new claim's. Logs with its frames reject the claim.
    pub(crate) higher_epoch: Option<u64>,
}

/// Returns the highest epoch in the other nodes' logs, if a claim with `own_epoch` must be repeated to exceed it. A source
/// that still holds a higher epoch is a rival, and its claim decides.
fn epoch_to_exceed(own_epoch: u64, log_epoch: u64, source_epoch: u64) -> Option<u64> {
    (log_epoch > own_epoch && source_epoch <= own_epoch).then_some(log_epoch)
}

/// The logs of the nodes that have responded so far.
type LogEnds = watch::Sender<BTreeMap<NodeId, LogEnd>>;

fn longest(ends: &LogEnds) -> Option<(Position, NodeId)> {
    ends.with_value(|ends| ends.iter().map(|(node, end)| (end.position, *node)).max())
}

impl Replication {
    /// Asks the holder of a mount's claim about its source.
    pub async fn query_holder(&self, node: NodeId, live: &LiveMount) -> HolderResponse {
        let limit = request_time(self.ctx.peers.round_trip(node)).max(HOLDER_TIMEOUT_MIN);
        match head(&self.ctx, node, &request(live), limit).await {
            Ok(reply) => {
                // After a partition, this response can show a stalled subscription before load reports arrive again.
                live.catch_up(reply.newest.map(position_from_wire).filter(|_| reply.has_source && !live.live()));
                HolderResponse::Responded {
                    has_source: reply.has_source,
                    source_idle_ms: reply.source_idle_ms,
                    epoch: reply.source_epoch,
                    priority: reply.source_priority,
                }
            }
            Err(HeadError::Ended) => HolderResponse::Exited,
            Err(HeadError::Unreachable) => HolderResponse::NoResponse { waited_ms: 0 },
        }
    }

    /// Makes the other nodes reject frames of earlier epochs, and fetches any such frames that this node lacks. `epoch`
    /// and `origin` describe the new claim. `former` is the previous holder, which may be dead. `is_lossless` means
    /// that a sender resumes where the log ends.
    pub(crate) async fn fetch_tail(
        &self,
        live: &Arc<LiveMount>,
        (epoch, origin): (u64, &Origin),
        former: Option<NodeId>,
        is_lossless: bool,
    ) -> Tail {
        let (ctx, ends, has_forked) = (&self.ctx, LogEnds::default(), CancellationToken::new());
        let sender = origin.sender.map(|sender| sender.id);
        let request = HeadRequest { epoch, priority: Some(origin.priority), sender, ..request(live) };
        let mut higher_epoch = None;
        let fetched = async {
            let source_epoch = find_ends(ctx, live, (&request, former), is_lossless, &ends).await;
            let Some((end, node)) = longest(&ends) else { return };
            higher_epoch = epoch_to_exceed(epoch, end.epoch, source_epoch);
            let limit = ctx.deadline(live).at(ctx.peers.round_trip(node)).timeout();
            let _is_checked_below = has_forked.run_until_cancelled(timeout(limit, until_fetched(live, end))).await;
        };
        // Start fetching at the first response, without waiting for the request to a dead holder to time out.
        tokio::select! {
            () = fetched => {}
            never = async {
                keep_fetching(ctx, live, &ends).await;
                has_forked.cancel();
                std::future::pending::<Infallible>().await
            } => match never {},
        }
        let forked = longest(&ends).map(|(_, node)| node).filter(|_| has_forked.is_cancelled());
        // A node that did not respond in time may have a longer log.
        let (mut ends, view) = (ends.value(), ctx.view.now());
        for (node, (epoch, seq)) in lag::reported_ends(&view, live.name()).filter(|(node, _)| Some(*node) != former) {
            ends.entry(node).or_insert(LogEnd {
                position: Position { epoch, seq },
                sender_next: None,
                timeline_ms: None,
            });
        }
        let timeline_ms = ends.values().filter(|end| lacks(live, end.position)).filter_map(|end| end.timeline_ms).max();
        // No node can continue a fork that only the former holder has.
        if let Some(node) = forked.filter(|node| Some(*node) == former) {
            ends.remove(&node);
        }
        let missing = live.with_log(|log| ends.into_values().find(|end| log.lacks_tail(*end, sender)));
        if let Some(LogEnd { position: end, .. }) = missing {
            tracing::warn!(mount = %live.name(), has = ?live.newest(), ?end, "could not fetch the end of the previous epoch in time");
        }
        Tail { is_complete: missing.is_none(), timeline_ms, higher_epoch }
    }
}

fn request(live: &LiveMount) -> HeadRequest {
    HeadRequest { mount: live.name().to_string(), ..HeadRequest::default() }
}

/// Why a node has not responded with the end of its log.
enum HeadError {
    /// The node is not a member, or it refused the connection.
    Ended,
    /// The request timed out, or its connection broke.
    Unreachable,
}

/// Returns the first response to the request. It is sent on two connections, so that one lost packet does not delay it.
async fn head(ctx: &Context, node: NodeId, request: &HeadRequest, limit: Duration) -> Result<HeadReply, HeadError> {
    let mut requests = Vec::new();
    for lane in [Lane::Control, Lane::Data] {
        let mut client = ctx.peers.client_on(node, lane).map_err(|_| HeadError::Ended)?;
        requests.push(Box::pin(async move {
            match client.head(request.clone()).await {
                Ok(response) => Ok(Some(response.into_inner())),
                Err(status) if is_refused(&status) => Ok(None),
                Err(_) => Err(HeadError::Unreachable),
            }
        }));
    }
    let (reply, _) = timeout(limit, select_ok(requests)).await.map_err(|_| HeadError::Unreachable)??;
    reply.ok_or(HeadError::Ended)
}

/// Whether the other machine refused the connection. A node that is merely slow never refuses a connection.
fn is_refused(status: &tonic::Status) -> bool {
    let first = std::error::Error::source(status);
    std::iter::successors(first, |error| (*error).source())
        .filter_map(|error| error.downcast_ref::<std::io::Error>())
        .any(|error| error.kind() == std::io::ErrorKind::ConnectionRefused)
}

/// Asks all other nodes where their logs end. The request also ends the epoch of `former`, the node that held the claim
/// before. Returns the highest epoch of the sources on those nodes, or 0 if they have none.
async fn find_ends(
    ctx: &Context,
    live: &LiveMount,
    (request, former): (&HeadRequest, Option<NodeId>),
    is_lossless: bool,
    ends: &LogEnds,
) -> u64 {
    let (view, began, former_has_stopped) = (&ctx.view.now(), Instant::now(), &CancellationToken::new());
    let deadline = ctx.deadline(live);
    let former = former.filter(|node| *node != view.me && view.catalog.members.contains_key(node));
    let source_epoch = AtomicU64::new(0);
    let note = |node: NodeId, reply: HeadReply| {
        source_epoch.fetch_max(reply.source_epoch, Ordering::Relaxed);
        let position = reply.newest.map(position_from_wire).unwrap_or_default();
        // A rival whose claim this one has replaced may have fenced the log, which would hide the missing frames.
        if live.with_log(MountLog::fenced_below) < request.epoch {
            live.remove_unused_fence();
        }
        live.with_log(|log| {
            if let Some(lead_us) = reply.lead_us.filter(|_| Some(position) == log.newest()) {
                live.playout().with_clock(|clock, now| clock.limit_lead(now, lead_us));
            }
        });
        let end = LogEnd { position, sender_next: reply.sender_next, timeline_ms: reply.timeline_ms };
        ends.send_modify(|ends| ends.extend([(node, end)]));
    };
    let query = |node| async move {
        let round_trip = ctx.peers.round_trip(node);
        if Some(node) == former || !can_supply(view, node) {
            if let Ok(reply) = head(ctx, node, request, request_time(round_trip)).await {
                note(node, reply);
                if Some(node) == former {
                    former_has_stopped.cancel();
                }
            }
            return;
        }
        // A late report may be the first sign of a partition. Only a lossless stream is worth the longer wait.
        let is_suspect = async {
            sleep(request_time(round_trip)).await;
            !is_lossless && ctx.view.watch().until(|view| !has_fresh_report(view, node)).await.is_ok()
        };
        let reply = tokio::select! {
            biased;
            reply = head_with_retries(ctx, node, request, deadline.at(round_trip).timeout()) => reply,
            true = is_suspect => None,
        };
        let Some(reply) = reply else { return };
        let has_log = reply.newest.is_some();
        note(node, reply);
        // An unresponsive holder may keep feeding `node` until it learns of the claim, so query `node` again.
        // The second response is timed to arrive when the wait for the holder ends.
        let Some(former) = former.filter(|_| has_log) else { return };
        let again = began + request_time(ctx.peers.round_trip(former)).saturating_sub(round_trip);
        let query_again = async {
            sleep_until(again).await;
            head(ctx, node, request, request_time(round_trip)).await
        };
        if let Some(Ok(reply)) = former_has_stopped.run_until_cancelled(query_again).await {
            note(node, reply);
        }
    };
    let requests: Vec<_> = view.catalog.members.keys().copied().filter(|id| *id != view.me).map(query).collect();
    join_all(requests).await;
    source_epoch.load(Ordering::Relaxed)
}

async fn head_with_retries(ctx: &Context, node: NodeId, request: &HeadRequest, limit: Duration) -> Option<HeadReply> {
    let mut backoff = Backoff::new(RETRY_BACKOFF.0, RETRY_BACKOFF.1);
    let retried = async {
        loop {
            match head(ctx, node, request, limit).await {
                Err(HeadError::Unreachable) => sleep(backoff.next_delay()).await,
                ended => return ended.ok(),
            }
        }
    };
    timeout(limit, retried).await.ok()?
}

fn lacks(live: &LiveMount, end: Position) -> bool {
    live.with_log(|log| log.lacks(end))
}

async fn until_fetched(live: &LiveMount, end: Position) {
    let mut appends = live.appends();
    while lacks(live, end) && appends.changed().await.is_ok() {}
}

/// Fetches frames from the node with the longest log whenever that log is longer than this node's. Returns if
/// this log cannot continue with those frames, because the logs have forked.
async fn keep_fetching(ctx: &Context, live: &Arc<LiveMount>, ends: &LogEnds) {
    let (mut changes, mut backoff) = (ends.subscribe(), Backoff::new(RETRY_BACKOFF.0, RETRY_BACKOFF.1));
    loop {
        let Some((end, node)) = longest(ends).filter(|(end, _)| lacks(live, *end)) else {
            let _sender_is_borrowed = changes.changed().await;
            continue;
        };
        let Err(status) = fetch(ctx, live, node, end).await else { continue };
        if status.code() == tonic::Code::FailedPrecondition {
            return;
        }
        tracing::debug!(mount = %live.name(), %status, "cannot fetch the end of the previous epoch; retrying");
        sleep(backoff.next_delay()).await;
    }
}

async fn fetch(ctx: &Context, live: &Arc<LiveMount>, node: NodeId, end: Position) -> Result<(), tonic::Status> {
    let is_small =
        ctx.view.now().log(node, live.name()).is_none_or(|log| log.bitrate_bits_per_s <= WHOLE_LOG_BITS_PER_S_MAX);
    // An empty log fetches a whole log only from a near node. On a long, lossy link, 40 s of audio can take 10 s.
    let is_tail = live.newest().is_some() || (is_small && ctx.peers.round_trip(node) <= NEAR_ROUND_TRIP_MAX);
    let mut feed = Feed::open(ctx, live, node, is_tail).await?;
    while lacks(live, end) {
        feed.copy_batch(ctx, live, || false).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn claim_is_repeated_only_for_a_higher_epoch_whose_source_has_ended() {
        assert_eq!(epoch_to_exceed(5, 7, 0), Some(7));
        assert_eq!(epoch_to_exceed(5, 7, 3), Some(7), "a replaced source is no rival");
        assert_eq!(epoch_to_exceed(5, 7, 7), None);
        assert_eq!(epoch_to_exceed(5, 3, 0), None);
    }
}
