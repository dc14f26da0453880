//! Serves etcd's v3 API on the client port, so that etcdctl and etcd's client libraries work against any node.
//!
//! Read [`add_services`] and [`Context`] first. [`WatchHub`] delivers applied events to watches. [`gateway`] is the
//! JSON gateway, [`v2`] the supported part of the v2 API, and [`backup`] reads and writes snapshot files.
//! [`server`] accepts the connections.
//!
//! Each gRPC service has its own module. `convert` and `responses` translate between etcd's messages and the state
//! machine's, and `error` maps errors to etcd's codes.
//! The behaviour follows etcd's API reference (<https://etcd.io/docs/v3.5/learning/api/>) and recordings of a real
//! etcd.

mod alarms;
mod auth;
pub mod backup;
mod call_metrics;
mod cluster;
mod context;
mod convert;
mod election;
mod encoded;
mod error;
mod error_texts;
mod event;
mod event_batches;
pub mod gateway;
mod health;
mod health_page;
mod kv;
mod lease;
mod limits;
mod lock;
mod long_reads;
mod maintenance;
mod message_bytes;
pub mod metrics;
mod observe;
mod reauthorise;
mod require_leader;
mod response_budget;
mod responses;
pub mod server;
mod snapshot;
mod subscribers;
pub mod v2;
mod wait_queue;
mod watch;
mod watch_buffers;
mod watch_hub;
mod watch_limits;
mod watch_responses;
mod watch_server;
mod watched_keys;
mod watcher;

pub use call_metrics::{CallMetrics, count};
pub use context::{Config, Context, ReleaseData};
pub use health_page::health_page;
pub use limits::{CLUSTER_VERSION, SERVER_VERSION};
pub use watch_hub::WatchHub;
pub use watch_limits::WatchLimits;

use autoradio_cluster::raft::RaftHandle;
use autoradio_machine::Revision;
use autoradio_proto::{
    etcd::{
        etcdserverpb::{
            ResponseHeader, auth_server::AuthServer, cluster_server::ClusterServer, kv_server::KvServer,
            lease_server::LeaseServer, maintenance_server::MaintenanceServer,
        },
        v3electionpb::election_server::ElectionServer,
        v3lockpb::lock_server::LockServer,
    },
    health::health_server::HealthServer,
};
use tonic::service::{Routes, interceptor::InterceptedService};

use self::require_leader::RequireLeader;

/// Adds etcd's services to `routes`.
#[must_use]
pub fn add_services(routes: Routes, context: &Context) -> Routes {
    let (message_max, small_message_max) = (limits::MESSAGE_MAX_BYTES, limits::SMALL_MESSAGE_MAX_BYTES);
    let (raft, stop, tasks) = (context.raft.clone(), context.stop.clone(), context.tasks.clone());
    let leader_check = RequireLeader { raft: raft.clone() };
    let (budget, long) = (response_budget::ResponseBudget::default(), long_reads::LongReads::new(raft.clone()));
    let kv = kv::KvService { raft: raft.clone(), budget: budget.clone(), long_reads: long.clone() };
    let kv = KvServer::new(kv).max_decoding_message_size(message_max);
    let watch = watch_server::WatchServer::new(watch::WatchService { context: context.clone() });
    let lease = lease::LeaseService { raft: raft.clone(), budget, stop: stop.clone(), tasks: tasks.clone() };
    let lease = LeaseServer::new(lease).max_decoding_message_size(small_message_max);
    let cluster = cluster::ClusterService { context: context.clone() };
    let cluster = ClusterServer::new(cluster).max_decoding_message_size(message_max);
    let maintenance = maintenance::MaintenanceService {
        context: context.clone(),
        snapshots: snapshot::Snapshots::default(),
        long_reads: long,
    };
    let queues = wait_queue::Queues::new(context.clone());
    let lock =
        LockServer::new(lock::LockService { queues: queues.clone() }).max_decoding_message_size(small_message_max);
    let election = ElectionServer::new(election::ElectionService { queues }).max_decoding_message_size(message_max);
    routes
        .add_service(InterceptedService::new(kv, leader_check.clone()))
        .add_service(InterceptedService::new(watch, leader_check.clone()))
        .add_service(InterceptedService::new(lease, leader_check.clone()))
        .add_service(InterceptedService::new(cluster, leader_check.clone()))
        .add_service(InterceptedService::new(lock, leader_check.clone()))
        .add_service(InterceptedService::new(election, leader_check))
        .add_service(MaintenanceServer::new(maintenance).max_decoding_message_size(message_max))
        .add_service(AuthServer::new(auth::AuthService { raft }).max_decoding_message_size(message_max))
        .add_service(
            HealthServer::new(health::HealthService { stop, tasks }).max_decoding_message_size(small_message_max),
        )
        .add_service(reflection().build_v1().expect(VALID_DESCRIPTORS).max_decoding_message_size(small_message_max))
        .add_service(
            reflection().build_v1alpha().expect(VALID_DESCRIPTORS).max_decoding_message_size(small_message_max),
        )
}

const VALID_DESCRIPTORS: &str = "the built-in descriptors are valid";

/// The gRPC reflection service, from which tools such as grpcurl learn the services, methods and messages.
fn reflection() -> tonic_reflection::server::Builder<'static> {
    tonic_reflection::server::Builder::configure().register_encoded_file_descriptor_set(autoradio_proto::DESCRIPTORS)
}

fn header(raft: &RaftHandle, revision: Revision) -> ResponseHeader {
    ResponseHeader { cluster_id: raft.cluster_id(), member_id: raft.node_id(), revision, raft_term: raft.term() }
}

/// A response header for this node's current revision.
fn header_now(raft: &RaftHandle) -> ResponseHeader {
    header(raft, raft.read(autoradio_machine::Machine::revision))
}
