//! Lists, disconnects and moves a mount's listeners on all reachable nodes, for radioctl, the HTTP API and the admin pages.

use std::time::Duration;

use autoradio_cluster::{caller::Requester, peer::Lane, server::ReplicationService};
use autoradio_machine::{MountName, NodeId};
use autoradio_placement::{label::node_label, nodes::eligibility::is_alive};
use autoradio_proto::{
    admin::{ConnectedInfo, ListConnectedReply},
    failure,
    peer::{ListenerInfo, ListenersReply, ListenersRequest, listeners_request::Action},
};
use futures_util::future::join_all;
use tokio::time::timeout;
use tonic::Status;

use crate::{
    context::Context,
    error::{from_refusal, no_mount},
    service::{AdminService, parse},
};

/// Timeout for one node to return all pages of its listener list.
const NODE_TIMEOUT: Duration = Duration::from_secs(5);

impl AdminService {
    /// Lists a mount's listeners, longest connected first.
    ///
    /// # Errors
    /// The mount does not exist, or the caller may not change it. Viewers do not get the list of addresses.
    pub async fn connected_listeners(&self, caller: &Requester, mount: &str) -> Result<ListConnectedReply, Status> {
        let (context, mount) = self.for_existing_mount(caller, mount).await?;
        Ok(list(&context, &mount).await)
    }

    /// Hides the notice of a lost source for everyone, until the mount loses one again.
    ///
    /// # Errors
    /// The caller may not change the mount, or the cluster has no majority.
    pub async fn dismiss_lost_source(&self, caller: &Requester, mount: &str) -> Result<(), Status> {
        let (context, name) = self.for_existing_mount(caller, mount).await?;
        let now_ms = context.clock.now_ms();
        let dismissed = crate::mounts::change(&context, caller, &name, |mount| {
            mount.dismissed_ms = Some(now_ms);
            Ok(())
        });
        dismissed.await.map(drop)
    }

    /// Disconnects a listener. This needs no majority.
    ///
    /// # Errors
    /// The caller may not change the mount, the listener is not connected, or a node did not respond.
    pub async fn kick_listener(&self, caller: &Requester, mount: &str, id: u64) -> Result<(), Status> {
        let (context, mount) = self.for_existing_mount(caller, mount).await?;
        let who = context.raft.identify(caller).await.map_err(|refusal| from_refusal(&refusal))?;
        if apply_action(&context, &mount, &Action::Kill(id)).await? == 0 {
            return Err(failure::not_found(format!("{mount} has no listener {id}; they may have disconnected")));
        }
        tracing::info!(%mount, id, by = who.name(), "disconnected a listener");
        Ok(())
    }

    async fn for_existing_mount(&self, caller: &Requester, mount: &str) -> Result<(Context, MountName), Status> {
        let mount = parse(mount)?;
        let context = self.for_mount(caller, &mount).await?;
        if !context.raft.with_catalog(|catalog| catalog.mounts.contains_key(&mount)) {
            return Err(no_mount(mount.as_str()));
        }
        Ok((context, mount))
    }
}

/// Lists the listeners, longest connected first. A node that does not respond is skipped: it has probably died, and its
/// listeners with it.
pub(crate) async fn list(context: &Context, mount: &MountName) -> ListConnectedReply {
    let (replies, _unreachable) = request_all(context, mount, &Action::ListAfter(0)).await;
    let mut all = ListConnectedReply::default();
    for (node, reply) in replies {
        all.slow += reply.slow;
        for ListenerInfo { id, ip, user_agent, connected_s, lag_ms } in reply.listeners {
            all.listeners.push(ConnectedInfo { id, ip, user_agent, connected_s, node: node.clone(), lag_ms });
        }
    }
    all.listeners.sort_by_key(|listener| std::cmp::Reverse(listener.connected_s));
    all
}

/// Disconnects or moves listeners. Returns how many were affected.
pub(crate) async fn apply_action(context: &Context, mount: &MountName, action: &Action) -> Result<u32, Status> {
    let (replies, unreachable) = request_all(context, mount, action).await;
    let affected = replies.iter().map(|(_, reply)| reply.affected).sum();
    if unreachable.is_empty() || (matches!(action, Action::Kill(_)) && affected > 0) {
        return Ok(affected);
    }
    let status = Status::unavailable(format!("{} did not respond; try again", unreachable.join(", ")));
    Err(if affected == 0 {
        status
    } else {
        failure::after(&format!("the command was applied to {affected} listeners"), &status)
    })
}

/// Returns each response with the name of its node, and the names of the nodes that did not respond.
async fn request_all(
    context: &Context,
    mount: &MountName,
    action: &Action,
) -> (Vec<(String, ListenersReply)>, Vec<String>) {
    let view = context.view.now();
    let nodes: Vec<NodeId> =
        view.catalog.members.keys().copied().filter(|id| *id == view.me || is_alive(&view, *id)).collect();
    let results =
        join_all(nodes.iter().map(|node| timeout(NODE_TIMEOUT, request_pages(context, *node, mount, action.clone()))))
            .await;
    let (mut replies, mut unreachable) = (Vec::new(), Vec::new());
    for (node, result) in nodes.into_iter().zip(results) {
        let node = node_label(&view, node);
        match result.unwrap_or_else(|_| Err(Status::deadline_exceeded("timed out"))) {
            Ok(pages) => replies.extend(pages.into_iter().map(|page| (node.clone(), page))),
            Err(status) => {
                tracing::info!(%mount, node, "request for the node's listeners failed: {}", status.message());
                unreachable.push(node);
            }
        }
    }
    (replies, unreachable)
}

async fn request_pages(
    context: &Context,
    node: NodeId,
    mount: &MountName,
    action: Action,
) -> Result<Vec<ListenersReply>, Status> {
    let (mut pages, mut action) = (Vec::new(), Some(action));
    while action.is_some() {
        let request = ListenersRequest { mount: mount.to_string(), action };
        let page = if node == context.raft.node_id() {
            autoradio_http::PeerService::new(context.http.clone()).listeners(request).await?
        } else {
            let mut client =
                context.peers.client_on(node, Lane::Data).map_err(|error| Status::unavailable(error.to_string()))?;
            client.listeners(request).await?.into_inner()
        };
        action = page.listeners.last().filter(|_| page.more).map(|last| Action::ListAfter(last.id));
        pages.push(page);
    }
    Ok(pages)
}
