//! The listener commands of the admin pages.

use autoradio_http::panel::rules::Listener;
use autoradio_machine::MountName;
use autoradio_proto::{admin::ConnectedInfo, peer::listeners_request::Action};
use tonic::Status;

use super::PanelRequest;
use crate::connected_listeners;

/// Lists the listeners on all nodes, longest connected first.
pub(super) async fn list(call: &PanelRequest, mount: &MountName) -> Vec<Listener> {
    let listener = |ConnectedInfo { id, ip, user_agent, connected_s, .. }| Listener { id, ip, user_agent, connected_s };
    connected_listeners::list(&call.context, mount).await.listeners.into_iter().map(listener).collect()
}

/// Disconnects or moves listeners. Returns how many were affected.
pub(super) async fn apply_action(call: &PanelRequest, mount: &MountName, action: Action) -> Result<u32, Status> {
    let result = connected_listeners::apply_action(&call.context, mount, &action).await;
    let affected = result.as_ref().ok();
    tracing::info!(%mount, from = call.context.raft.source_detail(call.client.address), ?action, affected, "applied an admin panel command to listeners");
    result
}
