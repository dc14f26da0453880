//! Decides this node's role, and fetches new records as the load reports announce them.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use autoradio_files::Notice;
use autoradio_machine::NodeId;
use autoradio_placement::{label::node_label, reports::history::HistoryRole};
use autoradio_runtime::aligned;
use futures_util::{FutureExt, StreamExt, future::BoxFuture, stream::FuturesUnordered};
use tokio::time::{Instant, sleep};

use super::{Fetcher, Scope};
use crate::{
    error::HistoryError,
    rules::replicas::{self, Peer},
    storage::Database,
};

/// How often the load reports are checked. Nodes send them at the same rate.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a failed fetch from a node.
const RETRY_DELAY: Duration = Duration::from_secs(2);
/// A failure is shown in `radioctl status` once fetching from a reachable node has failed for this long.
const REPORT_AFTER: Duration = Duration::from_secs(30);

type Fetches<'a> = FuturesUnordered<BoxFuture<'a, (NodeId, Result<(), HistoryError>)>>;

/// Runs until it is dropped.
pub(crate) async fn replicate(fetcher: &Fetcher) {
    let (database, context) = (&fetcher.database, &fetcher.database.context);
    let (mut fetches, mut busy) = (Fetches::new(), BTreeSet::new());
    let (mut failing, mut failure) = (BTreeMap::<NodeId, (Instant, String)>::new(), Notice::default());
    let mut ticks = aligned::interval(POLL_INTERVAL);
    loop {
        tokio::select! {
            Some((node, result)) = fetches.next() => {
                busy.remove(&node);
                match result {
                    Ok(()) => drop(failing.remove(&node)),
                    Err(error) => failing.entry(node).or_insert((Instant::now(), String::new())).1 = error.to_string(),
                }
                continue;
            }
            _ = ticks.tick() => {}
        }
        let view = context.view.now();
        let peers = replicas::peers(&view, context.raft.now_ms());
        update_role(database);
        let wanted = wanted_fetches(database, &peers);
        failing.retain(|node, _| wanted.contains_key(node));
        for (node, scope) in wanted.into_iter().filter(|(node, _)| busy.insert(*node)) {
            let fetch = async move {
                let result = fetcher.fetch(node, scope).await;
                if result.is_err() {
                    sleep(RETRY_DELAY).await;
                }
                (node, result)
            };
            fetches.push(fetch.boxed());
        }
        let lasting = failing.iter().find(|(_, (since, _))| since.elapsed() >= REPORT_AFTER);
        let message = lasting.map(|(node, (_, error))| {
            format!("cannot copy the listener history from {}: {error}", node_label(&view, *node))
        });
        failure.set(&context.problems, message);
        let is_complete = database.state(|state| state.role()) == HistoryRole::Complete;
        let others = peers.iter().filter(|peer| peer.is_complete()).count();
        context.metrics.complete.set(is_complete.into());
        context.metrics.complete_copies.set(others as i64 + i64::from(is_complete));
    }
}

/// The nodes that have records which this node should fetch.
fn wanted_fetches(database: &Database, peers: &[Peer]) -> BTreeMap<NodeId, Scope> {
    let me = database.context.raft.node_id();
    database.state(|state| {
        let is_news = |peer: &Peer| state.fetched.get(&peer.id).is_none_or(|known| known.version != peer.version);
        let has_basis =
            state.is_marked_complete || replicas::has_basis(peers, |node| state.fetched.contains_key(&node));
        let scope = |peer: &Peer| match state.role() {
            HistoryRole::Filling if !has_basis && !peer.is_complete() => Some(Scope::CurrentWriter),
            HistoryRole::Filling | HistoryRole::Complete => is_news(peer).then_some(Scope::Stored),
            HistoryRole::Standby | HistoryRole::LowSpace => {
                (peer.needs_copy && replicas::is_stand_in(me, peer.id, peers)).then_some(Scope::CurrentWriter)
            }
            HistoryRole::Starting | HistoryRole::Failed => None,
        };
        peers.iter().filter(|peer| peer.is_readable()).filter_map(|peer| Some((peer.id, scope(peer)?))).collect()
    })
}

/// Decides whether this node is a replica, and whether its copy is complete.
pub(crate) fn update_role(database: &Database) {
    let view = database.context.view.now();
    // A joining node does not know the other members yet.
    if !view.catalog.members.contains_key(&view.me) {
        return;
    }
    let peers = replicas::peers(&view, database.context.raft.now_ms());
    database.update(|state| {
        if !state.is_open() || state.role() == HistoryRole::Failed {
            return;
        }
        // A replica keeps its role across a restart.
        let is_restarting = state.duty == HistoryRole::Starting && state.is_marked_complete;
        let before = if is_restarting { HistoryRole::Complete } else { state.duty };
        state.fetched.retain(|node, _| view.catalog.members.contains_key(node));
        // The copy of a single node stays complete without fetching.
        let lacks_space = state.is_low_on_space && !peers.is_empty();
        let duty = if lacks_space || !replicas::should_be_replica(view.me, before, &peers) {
            HistoryRole::Standby
        } else if state.duty == HistoryRole::Complete {
            HistoryRole::Complete
        } else {
            if state.duty == HistoryRole::Standby {
                state.fetched.clear();
            }
            let has_fetched = |node| state.fetched.contains_key(&node);
            let is_filled = replicas::is_filled(&peers, state.is_marked_complete, has_fetched);
            if is_filled { HistoryRole::Complete } else { HistoryRole::Filling }
        };
        if duty == HistoryRole::Complete && std::mem::take(&mut state.is_refilling) {
            let is_replica = |peer: &Peer| matches!(peer.role, HistoryRole::Complete | HistoryRole::Filling);
            state.has_lost_database = !peers.iter().any(is_replica);
        }
        if duty != std::mem::replace(&mut state.duty, duty) {
            log_role(duty);
        }
    });
}

fn log_role(role: HistoryRole) {
    match role {
        HistoryRole::Filling => tracing::info!("fetching the listener history from the other nodes"),
        HistoryRole::Complete => tracing::info!("this node has a complete copy of the listener history"),
        _ => tracing::info!("this node stores only its own part of the listener history"),
    }
}
