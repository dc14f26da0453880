//! Lists, disconnects and moves a mount's listeners on all reachable nodes.

use std::time::Duration;

use autoradio_cluster::{peer::Lane, server::ReplicationService};
use autoradio_http::panel::rules::Listener;
use autoradio_machine::{MountName, NodeId};
use autoradio_placement::{eligibility::is_alive, label::node_label};
use autoradio_proto::peer::{ListenerInfo, ListenersReply, ListenersRequest, listeners_request::Action};
use futures_util::future::join_all;
use tokio::time::timeout;
use tonic::Status;

use super::PanelRequest;

/// Timeout for one node to return all pages of its listener list.
const NODE_TIMEOUT: Duration = Duration::from_secs(5);

/// Lists the listeners, longest connected first. A node that does not respond is skipped: it has probably died, and its
/// listeners with it.
pub(super) async fn list(call: &PanelRequest, mount: &MountName) -> Vec<Listener> {
    let (replies, _unreachable) = request_all(call, mount, &Action::ListAfter(0)).await;
    let listener = |ListenerInfo { id, ip, user_agent, connected_s }| Listener { id, ip, user_agent, connected_s };
    let mut all: Vec<_> = replies.into_iter().flat_map(|reply| reply.listeners).map(listener).collect();
    all.sort_by_key(|listener| std::cmp::Reverse(listener.connected_s));
    all
}

/// Disconnects or moves listeners. Returns how many were affected.
pub(super) async fn apply_action(call: &PanelRequest, mount: &MountName, action: Action) -> Result<u32, Status> {
    let (replies, unreachable) = request_all(call, mount, &action).await;
    let affected = replies.iter().map(|reply| reply.affected).sum();
    tracing::info!(%mount, from = %call.client.address, ?action, affected, "applied an admin panel command to listeners");
    if unreachable.is_empty() || (matches!(action, Action::Kill(_)) && affected > 0) {
        return Ok(affected);
    }
    Err(Status::unavailable(format!(
        "the command was applied to {affected} listeners, but {} did not respond; try again",
        unreachable.join(", ")
    )))
}

/// Returns the responses, and the names of the nodes that did not respond.
async fn request_all(call: &PanelRequest, mount: &MountName, action: &Action) -> (Vec<ListenersReply>, Vec<String>) {
    let view = &call.view;
    let nodes: Vec<NodeId> =
        view.catalog.members.keys().copied().filter(|id| *id == view.me || is_alive(view, *id)).collect();
    let answers =
        join_all(nodes.iter().map(|node| timeout(NODE_TIMEOUT, request_pages(call, *node, mount, action.clone()))))
            .await;
    let (mut replies, mut unreachable) = (Vec::new(), Vec::new());
    for (node, answer) in nodes.into_iter().zip(answers) {
        match answer.unwrap_or_else(|_| Err(Status::deadline_exceeded("timed out"))) {
            Ok(pages) => replies.extend(pages),
            Err(status) => {
                let node = node_label(view, node);
                tracing::info!(%mount, node, "panel request for the node's listeners failed: {}", status.message());
                unreachable.push(node);
            }
        }
    }
    (replies, unreachable)
}

async fn request_pages(
    call: &PanelRequest,
    node: NodeId,
    mount: &MountName,
    action: Action,
) -> Result<Vec<ListenersReply>, Status> {
    let (mut pages, mut action) = (Vec::new(), Some(action));
    while action.is_some() {
        let request = ListenersRequest { mount: mount.to_string(), action };
        let page = if node == call.view.me {
            autoradio_http::PeerService::new(call.context.http.clone()).listeners(request).await?
        } else {
            let mut client = call
                .context
                .peers
                .client_on(node, Lane::Data)
                .map_err(|error| Status::unavailable(error.to_string()))?;
            client.listeners(request).await?.into_inner()
        };
        action = page.listeners.last().filter(|_| page.more).map(|last| Action::ListAfter(last.id));
        pages.push(page);
    }
    Ok(pages)
}
