//! Sends a query to the node with the best copy, and to the next node if that one fails.

use std::time::Duration;

use autoradio_machine::NodeId;
use autoradio_placement::{label::node_label, nodes::eligibility::is_alive, reports::history::HistoryRole};
use autoradio_proto::peer::{HistoryQuery, HistoryRequest, history_request::Call};
use futures_util::{StreamExt, TryStreamExt, future, stream};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

use super::{Encoded, QUERY_TIMEOUT, execute};
use crate::{Context, copy::Fetcher, error::HistoryError, rules::replicas};

/// How often a node that has not responded yet is checked for being reachable.
const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Until this uptime, a query waits for the other nodes' first load reports. They reconnect within two seconds.
const FIRST_REPORTS_MS: u64 = 5_000;
/// How often a waiting query checks for those reports.
const REPORTS_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Runs `query` on the best copy. It returns once the first message of the result has arrived.
pub(crate) async fn route(fetcher: &Fetcher, query: HistoryQuery) -> Result<Encoded, Status> {
    let (database, context) = (&fetcher.database, &fetcher.database.context);
    await_first_reports(context).await;
    let view = context.view.now();
    let peers = replicas::peers(&view, context.raft.now_ms());
    let mut failures = Vec::new();
    for node in replicas::query_order(view.me, database.state(|state| state.role()), &peers) {
        let started = if node == view.me {
            await_first(execute(fetcher.clone(), query.clone())).await
        } else {
            tokio::select! {
                started = forward(context, node, query.clone()) => started,
                () = unreachable(context, node) => Err(Status::unavailable("the node is unreachable")),
            }
        };
        match started {
            // Every node would give the same result.
            Err(status) if matches!(status.code(), Code::InvalidArgument | Code::NotFound | Code::DeadlineExceeded) => {
                return Err(status);
            }
            Err(status) => failures.push(format!("{}: {}", node_label(&view, node), status.message())),
            Ok(messages) => return Ok(messages),
        }
    }
    Err(Status::unavailable(format!("no node can read the history ({})", failures.join("; "))))
}

/// Without the load reports, a node that has just started knows no other copy, and would query only its own.
async fn await_first_reports(context: &Context) {
    loop {
        let uptime_ms = context.raft.now_ms();
        let peers = replicas::peers(&context.view.now(), uptime_ms);
        if uptime_ms >= FIRST_REPORTS_MS || peers.iter().all(|peer| peer.role != HistoryRole::Starting) {
            return;
        }
        sleep(REPORTS_POLL_INTERVAL).await;
    }
}

async fn unreachable(context: &Context, node: NodeId) {
    while is_alive(&context.view.now(), node) {
        sleep(POLL_INTERVAL).await;
    }
}

async fn await_first(mut messages: Encoded) -> Result<Encoded, Status> {
    let first = messages.try_next().await?.ok_or_else(|| Status::unavailable("the result is empty"))?;
    Ok(stream::once(future::ready(Ok(first))).chain(messages).boxed())
}

async fn forward(context: &Context, node: NodeId, query: HistoryQuery) -> Result<Encoded, Status> {
    let timed_out = || Status::from(HistoryError::QueryTimedOut(QUERY_TIMEOUT));
    // The query gets a connection of its own, because a slow client would fill the window of a shared one.
    let mut client = context.peers.new_audio_connection(node).map_err(HistoryError::from)?;
    let response = timeout(QUERY_TIMEOUT, client.history(HistoryRequest { call: Some(Call::Query(query)) })).await;
    let replies = tokio_stream::StreamExt::timeout(response.map_err(|_| timed_out())??.into_inner(), QUERY_TIMEOUT);
    await_first(replies.map(move |reply| Ok(reply.map_err(|_| timed_out())??.data)).boxed()).await
}
