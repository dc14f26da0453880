//! The administration API: the gRPC services behind radioctl, and the Icecast and SHOUTcast admin pages that station
//! control panels use.
//!
//! Read [`service()`] and [`panels`] first. Each call gets its [`Context`] from a [`NodeHandle`].

mod certificates;
mod cluster_settings;
mod context;
mod djs;
mod dns;
mod error;
mod files;
mod listening;
mod mounts;
mod ops;
mod panel;
mod redacted_urls;
mod replies;
mod roles;
mod service;
mod settings;
mod trust;
mod users;

pub use certificates::certificates_service;
pub use context::{Context, NoNode, NodeHandle};
pub use dns::dns_service;
pub use error::from_raft;
pub use listening::upkeep::maintain_listener_access;
pub use ops::authorize_apply;
pub use panel::panels;

use autoradio_proto::admin::{
    APPLY_BYTES_MAX, admin_server::AdminServer, ops_server::OpsServer, people_server::PeopleServer,
};

pub use trust::trust_service;

/// The Admin service: mounts, DJs, listener access, files and settings. Calls fail while the daemon has no running node.
#[must_use]
pub fn service(node: NodeHandle) -> AdminServer<service::AdminService> {
    AdminServer::new(service::AdminService::new(node))
}

/// The Ops service: doctor, events, webhooks and `apply`. Calls fail while the daemon has no running node.
#[must_use]
pub fn ops(node: NodeHandle) -> OpsServer<service::AdminService> {
    OpsServer::new(service::AdminService::new(node)).max_decoding_message_size(APPLY_BYTES_MAX)
}

/// The People service: users and the audit log. Calls fail while the daemon has no running node.
#[must_use]
pub fn people(node: NodeHandle) -> PeopleServer<users::PeopleService> {
    PeopleServer::new(users::PeopleService { node })
}
