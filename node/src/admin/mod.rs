//! The gRPC services behind radioctl, served on the admin socket and the client port.

mod cluster_settings;
mod djs;
mod error;
mod files;
mod mounts;
mod no_node;
mod ops;
mod panel;
mod people;
mod relay_urls;
mod replies;
mod roles;
mod service;
mod settings;
mod trust;

pub(crate) use error::from_raft;
pub(crate) use no_node::ready;
pub use no_node::{NoNode, NodeState};
pub(crate) use ops::authorize_apply;
pub(crate) use panel::panels;

use autoradio_proto::admin::{
    APPLY_BYTES_MAX, admin_server::AdminServer, ops_server::OpsServer, people_server::PeopleServer,
};
use tokio::sync::watch;

pub use trust::trust_service;

/// The Admin service: mounts, DJs, files and settings. Calls fail while the daemon has no running node.
#[must_use]
pub fn service(context: watch::Receiver<NodeState>) -> AdminServer<service::AdminService> {
    AdminServer::new(service::AdminService::new(context))
}

/// The Ops service: doctor, events, webhooks and `apply`. Calls fail while the daemon has no running node.
#[must_use]
pub fn ops(context: watch::Receiver<NodeState>) -> OpsServer<service::AdminService> {
    OpsServer::new(service::AdminService::new(context)).max_decoding_message_size(APPLY_BYTES_MAX)
}

/// The People service: users and the audit log. Calls fail while the daemon has no running node.
#[must_use]
pub fn people(context: watch::Receiver<NodeState>) -> PeopleServer<people::PeopleService> {
    PeopleServer::new(people::PeopleService { context })
}
