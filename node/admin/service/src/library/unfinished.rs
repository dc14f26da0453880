//! Lists and deletes the unfinished uploads and edits of all nodes.

use std::time::Duration;

use autoradio_machine::NodeId;
use autoradio_placement::label::{node_label, sorted_labels};
use autoradio_proto::{
    admin::{TRACKS_PER_CALL_MAX, UnfinishedInfo, UnfinishedList},
    failure,
    peer::{UnfinishedRequest, UnfinishedTask},
};
use autoradio_text::{Action, advise};
use futures_util::future::join_all;
use tokio::time::timeout;
use tonic::Status;

use super::from_library;
use crate::Context;

const NODE_TIMEOUT: Duration = Duration::from_secs(4);

pub(super) async fn list(context: &Context) -> UnfinishedList {
    ask_all(context, &UnfinishedRequest::default()).await
}

pub(super) async fn delete(context: &Context, ids: Vec<String>) -> Result<UnfinishedList, Status> {
    if !(1..=TRACKS_PER_CALL_MAX).contains(&ids.len()) {
        return Err(failure::invalid(format!("name 1 to {TRACKS_PER_CALL_MAX} unfinished uploads")));
    }
    let deleted = ask_all(context, &UnfinishedRequest { delete: ids }).await;
    match (&deleted.items[..], &deleted.unreachable_nodes[..]) {
        ([], []) => Err(failure::not_found(advise!(Action::ListUnfinishedUploads, "no such unfinished upload"))),
        ([], nodes) => Err(Status::unavailable(format!(
            "no reachable server has such an unfinished upload; try again when these respond: {}",
            nodes.join(", ")
        ))),
        _ => Ok(deleted),
    }
}

async fn ask_all(context: &Context, request: &UnfinishedRequest) -> UnfinishedList {
    let view = context.view.now();
    let nodes = Vec::from_iter(view.catalog.members.keys().copied());
    let replies = join_all(nodes.iter().map(|node| timeout(NODE_TIMEOUT, ask(context, *node, request.clone())))).await;
    let (mut items, mut unreachable) = (Vec::new(), Vec::new());
    for (node, reply) in nodes.into_iter().zip(replies) {
        let Ok(Ok(tasks)) = reply else {
            unreachable.push(node);
            continue;
        };
        items.extend(tasks.into_iter().map(
            |UnfinishedTask { id, person, label, state, bytes, total_bytes, idle_s }| UnfinishedInfo {
                id,
                node: node_label(&view, node),
                person,
                label,
                state,
                bytes,
                total_bytes,
                idle_s,
            },
        ));
    }
    items.sort_by_key(|item| std::cmp::Reverse(item.bytes));
    UnfinishedList { items, unreachable_nodes: sorted_labels(&view, unreachable) }
}

async fn ask(context: &Context, node: NodeId, request: UnfinishedRequest) -> Result<Vec<UnfinishedTask>, Status> {
    if node == context.raft.node_id() {
        return Ok(context.playout.library().unfinished(request).await.map_err(|error| from_library(&error))?.tasks);
    }
    let mut client = context.peers.client(node).map_err(|error| Status::unavailable(error.to_string()))?;
    Ok(client.unfinished(request).await?.into_inner().tasks)
}
