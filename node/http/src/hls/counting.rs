//! Reports this node's segment fetches to the nodes that count the HLS listeners.

use std::{collections::BTreeMap, time::Duration};

use autoradio_cluster::peer::Lane;
use autoradio_events::Visit;
use autoradio_machine::{MountName, NodeId};
use autoradio_proto::peer::{Fetch, Fetches, ListenersReply, ListenersRequest, listeners_request::Action};
use autoradio_runtime::aligned;
use tokio::{task::JoinSet, time::timeout};

use crate::{context::Context, hls::rules::CountingNodes, metrics::Counted};

/// Matches the interval of load reports.
const EVERY: Duration = Duration::from_secs(1);
/// A report that times out is not retried, because the listener's next fetch is reported anyway.
const ANSWER_LIMIT: Duration = Duration::from_secs(1);
/// Maximum number of fetches per message, which keeps it under a megabyte.
const FETCHES_MAX: usize = 1_000;

/// Sends the pending fetches to their counting nodes once per interval. Never returns.
pub(crate) async fn keep(ctx: &Context) {
    loop {
        aligned::sleep(EVERY).await;
        let view = ctx.view.now();
        let counting = CountingNodes::of(&view);
        let mut by_node: BTreeMap<(NodeId, MountName), Vec<Fetch>> = BTreeMap::new();
        for (mount, fetch) in ctx.hls.take_untold() {
            by_node.entry((counting.node_for(fetch.household), mount)).or_default().push(fetch);
        }
        let mut calls = JoinSet::new();
        for ((node, mount), fetches) in by_node {
            if node == view.me {
                count(ctx, &mount, fetches);
                continue;
            }
            for some in fetches.chunks(FETCHES_MAX) {
                let (ctx, mount, action) =
                    (ctx.clone(), mount.clone(), Action::Fetched(Fetches { fetches: some.to_vec() }));
                calls.spawn(async move { ask(&ctx, node, &mount, action).await });
            }
        }
        ctx.hls.sweep(|household| counting.node_for(household) == view.me);
        calls.join_all().await;
    }
}

/// Records fetches, served by any node, of client groups that this node counts.
pub(crate) fn count(ctx: &Context, mount: &MountName, fetches: Vec<Fetch>) {
    let catalog = ctx.raft.catalog();
    for fetch in fetches.into_iter().filter(|_| catalog.mounts.contains_key(mount)) {
        ctx.hls.count(mount, fetch, |ip, user_agent| {
            // Requests are cheaper than connections, so apply the same per-address listener limit as for streams.
            let place = ctx.listener_places.take(ip).ok()?;
            let visit = Visit::of_many_requests(&ctx.reporter, ip, user_agent).listens(mount, false);
            Some(Box::new((place, ctx.on_air.listen(mount, &catalog), Counted::new(&ctx.metrics), visit)))
        });
    }
}

/// Whether any node already counts a listener in this client group.
pub(crate) async fn is_counted(ctx: &Context, mount: &MountName, household: u64) -> bool {
    let counting_node = CountingNodes::of(&ctx.view.now()).node_for(household);
    match counting_node {
        node if node == ctx.raft.node_id() => ctx.hls.counts(mount, household),
        // If the counting node does not respond, assume yes, so that existing listeners are not cut off.
        node => ask(ctx, node, mount, Action::Counts(household)).await.is_none_or(|reply| reply.affected > 0),
    }
}

async fn ask(ctx: &Context, node: NodeId, mount: &MountName, action: Action) -> Option<ListenersReply> {
    let request = ListenersRequest { mount: mount.to_string(), action: Some(action) };
    let mut client = ctx.peers.client_on(node, Lane::Data).ok()?;
    let answer = timeout(ctx.peers.request_timeout(node, ANSWER_LIMIT), client.listeners(request)).await.ok()?;
    answer
        .inspect_err(|status| tracing::debug!(%mount, %status, "request to the node that counts HLS listeners failed"))
        .ok()
        .map(tonic::Response::into_inner)
}

//~ EVERY>REPORT_INTERVAL ANSWER_LIMIT>REQUEST_TIMEOUT keep>run some>batch place>permit ask>send_request answer>response household>group
