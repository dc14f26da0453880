//! The administration API: the gRPC services behind radioctl, and the Icecast and SHOUTcast admin pages that station
//! control panels use.
//!
//! Read [`services`] and [`panels`] first. Each call gets its [`Context`] from a [`NodeHandle`]. The HTTP API calls
//! [`AdminService`] in process.

mod aliases;
mod backup;
mod bin;
mod certificates;
mod cluster_settings;
mod compute;
mod connected_listeners;
mod consequences;
mod context;
mod djs;
mod dns;
mod downloads;
mod episodes;
mod error;
mod expiry;
mod fallback_grants;
mod files;
mod grants;
mod history;
mod if_match;
mod import_record;
mod library;
mod list_edits;
mod listening;
pub mod logins;
mod members_and_backups;
mod mounts;
mod moved_nodes;
mod ops;
mod overview;
mod panel;
mod playlist_users;
mod progress;
mod recordings;
mod recovery;
mod replies;
mod restart;
mod roles;
mod service;
mod settings;
mod shows;
mod station;
mod trust;
mod users;
mod visibility;
mod zone_rules;

pub use autoradio_files::data::operations::Operation;
pub use context::{Context, NoNode, NodeHandle};
pub use djs::{DjSession, DjState};
pub use episodes::DjCaller;
pub use if_match::IfMatch;
pub use library::{ReadTrack, TrackPart};
pub use listening::upkeep::maintain_listener_access;
pub use members_and_backups::{NewCluster, Recovery, keep_service};
pub use ops::authorize_apply;
pub use panel::panels;
pub use recordings::download::{DownloadPermit, RecordingDownload};
pub use restart::RestartState;
pub use service::AdminService;
pub use station::{DomainCheck, JoinCommand, ParentRecord, Removal, run_removals};
pub use trust::{create_join_token, trust_service};
pub use users::PeopleService;
pub use visibility::{HomeStation, sees_all_mounts};
pub use zone_rules::share_zone_rules;

use autoradio_proto::admin::{
    APPLY_BYTES_MAX, admin_server::AdminServer, logins_server::LoginsServer, ops_server::OpsServer,
    passwords_server::PasswordsServer, people_server::PeopleServer,
};
use tonic::service::Routes;

/// The services that both the admin socket and the client port offer. Calls fail while the daemon has no running node.
#[must_use]
pub fn services(node: &NodeHandle) -> Routes {
    let admin = || service::AdminService::new(node.clone());
    Routes::new(AdminServer::new(admin()))
        .add_service(OpsServer::new(admin()).max_decoding_message_size(APPLY_BYTES_MAX))
        .add_service(PeopleServer::new(PeopleService::new(node.clone())))
        .add_service(LoginsServer::new(logins::LoginsService::new(node.clone())))
        .add_service(ops::alerts_service(node.clone()))
        .add_service(certificates::certificates_service(node.clone()))
        .add_service(PasswordsServer::new(admin()))
        .add_service(dns::dns_service(node.clone()))
        .add_service(aliases::service(node.clone()))
        .add_service(history::history(node.clone()))
        .add_service(bin::service(node.clone()))
        .add_service(library::service(node.clone()))
        .add_service(downloads::service(node.clone()))
        .add_service(shows::service(node.clone()))
        .add_service(episodes::service(node.clone()))
        .add_service(recordings::recordings(node.clone()))
}
