//! Reports this node's segment fetches to the nodes that count the HLS listeners.

use std::{collections::BTreeMap, time::Duration};

use autoradio_cluster::peer::Lane;
use autoradio_events::RequestRecord;
use autoradio_machine::{MountName, NodeId};
use autoradio_proto::peer::{Fetch, Fetches, ListenersReply, ListenersRequest, listeners_request::Action};
use autoradio_runtime::aligned;
use tokio::{
    task::JoinSet,
    time::{Instant, timeout},
};

use crate::{context::Context, hls::rules::CountingNodes, metrics::ListenerGaugeGuard};

/// How often segment fetches are reported to the nodes that count HLS listeners. Load reports use the same interval.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// The timeout of a request to a node that counts HLS listeners. A report that fails is not sent to that node again,
/// because a fetch that arrives twice counts as two listeners.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum number of fetches per message, which keeps it under a megabyte.
const FETCHES_MAX: usize = 1_000;
/// How long a failed report is kept. Within this time, another node takes over the listeners of a dead counting node.
const FAILED_REPORT_TIMEOUT: Duration = Duration::from_secs(6);

/// Fetches that their counting node has not confirmed.
struct FailedReport {
    node: NodeId,
    mount: MountName,
    fetches: Vec<Fetch>,
    sent: Instant,
}

/// Removes and returns the fetches that another node counts by now. Without them, the history would have a gap until
/// each listener's next fetch, and would miss the listeners who leave before that.
fn take_reassigned(failed: &mut Vec<FailedReport>, counting: &CountingNodes) -> Vec<(MountName, Fetch)> {
    let mut reassigned = Vec::new();
    failed.retain_mut(|FailedReport { node, mount, fetches, sent }| {
        let moved = fetches.extract_if(.., |fetch| counting.node_for(fetch.household) != *node);
        reassigned.extend(moved.map(|fetch| (mount.clone(), fetch)));
        !fetches.is_empty() && sent.elapsed() < FAILED_REPORT_TIMEOUT
    });
    reassigned
}

/// Once per interval, reports the pending segment fetches to the nodes that count HLS listeners. Never returns.
pub(crate) async fn run(ctx: &Context) {
    let mut failed = Vec::new();
    loop {
        aligned::sleep(REPORT_INTERVAL).await;
        let view = ctx.view.now();
        let counting = CountingNodes::of(&view);
        let mut by_node: BTreeMap<(NodeId, MountName), Vec<Fetch>> = BTreeMap::new();
        for (mount, fetch) in take_reassigned(&mut failed, &counting).into_iter().chain(ctx.hls.take_unreported()) {
            by_node.entry((counting.node_for(fetch.household), mount)).or_default().push(fetch);
        }
        let mut calls = JoinSet::new();
        for ((node, mount), fetches) in by_node {
            if node == view.me {
                count(ctx, &mount, fetches);
                continue;
            }
            for batch in fetches.chunks(FETCHES_MAX) {
                let (ctx, mount, fetches, sent) = (ctx.clone(), mount.clone(), batch.to_vec(), Instant::now());
                calls.spawn(async move {
                    let action = Action::Fetched(Fetches { fetches: fetches.clone() });
                    let reply = send_request(&ctx, node, &mount, action).await;
                    reply.is_none().then_some(FailedReport { node, mount, fetches, sent })
                });
            }
        }
        ctx.hls.sweep(|group| counting.node_for(group) == view.me, |ip, agent| ctx.access.is_banned(ip, agent));
        failed.extend(calls.join_all().await.into_iter().flatten());
    }
}

/// Records segment fetches of the client groups that this node counts. Any node may have served the segments.
pub(crate) fn count(ctx: &Context, mount: &MountName, fetches: Vec<Fetch>) {
    let catalog = ctx.raft.catalog();
    for fetch in fetches.into_iter().filter(|_| catalog.mounts.contains_key(mount)) {
        let aired_ms = fetch.aired_ms;
        ctx.hls.count(mount, fetch, |ip, user_agent| {
            // Apply the per-address listener limit to HLS too, because HLS requests are even cheaper for a client than
            // open streams.
            let permit = ctx.listener_slots.acquire(ip).ok()?;
            let visit = RequestRecord::begin_session(&ctx.reporter, ip, user_agent)
                .by_hls(aired_ms)
                .start_listening(mount, false);
            Some((visit, Box::new((permit, ctx.logs.listen(mount, &catalog), ListenerGaugeGuard::new(&ctx.metrics)))))
        });
    }
}

/// Whether any node already counts a listener in this client group.
pub(crate) async fn is_counted(ctx: &Context, mount: &MountName, group: u64) -> bool {
    let counting_node = CountingNodes::of(&ctx.view.now()).node_for(group);
    match counting_node {
        node if node == ctx.raft.node_id() => ctx.hls.counts(mount, group),
        // If the counting node does not respond, assume that the group is counted, so that existing listeners are not
        // cut off.
        node => send_request(ctx, node, mount, Action::Counts(group)).await.is_none_or(|reply| reply.affected > 0),
    }
}

async fn send_request(ctx: &Context, node: NodeId, mount: &MountName, action: Action) -> Option<ListenersReply> {
    let request = ListenersRequest { mount: mount.to_string(), action: Some(action) };
    let mut client = ctx.peers.client_on(node, Lane::Data).ok()?;
    let response = timeout(ctx.peers.request_timeout(node, REQUEST_TIMEOUT), client.listeners(request)).await.ok()?;
    response
        .inspect_err(|status| tracing::debug!(%mount, %status, "request to the node that counts HLS listeners failed"))
        .ok()
        .map(tonic::Response::into_inner)
}
