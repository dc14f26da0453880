//! Meeting a program from before 1.1.0, at the start and at a join.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use autoradio_cluster::{
    membership::{Applicant, enrol},
    server::bind,
    trust::generate_key,
};
use autoradio_machine::Level;
use autoradio_node::{
    config::Config,
    daemon::{Node, StartError},
};
use autoradio_proto::peer::{
    ClockReply, ClockRequest, JoinReply, JoinRequest,
    join_client::JoinClient,
    join_server::{Join, JoinServer},
};
use autoradio_store::Consensus;
use tokio_util::task::AbortOnDropHandle;
use tonic::{
    Request, Response, Status,
    transport::{Server, server::TcpIncoming},
};

use crate::support::{Cluster, eventually, free_addr};

/// Responds like a member that runs 1.0.0. Every RPC of the `Peer` service is unimplemented.
struct OldMember;

#[tonic::async_trait]
impl Join for OldMember {
    async fn join(&self, request: Request<JoinRequest>) -> Result<Response<JoinReply>, Status> {
        if request.into_inner().peer_urls.is_empty() {
            return Err(Status::invalid_argument("a joining node needs a peer URL"));
        }
        Err(Status::internal("the old cluster would have added this node"))
    }

    async fn clock(&self, _: Request<ClockRequest>) -> Result<Response<ClockReply>, Status> {
        Ok(Response::new(ClockReply::default()))
    }
}

fn serve_old_member(addr: SocketAddr) -> AbortOnDropHandle<Result<(), tonic::transport::Error>> {
    let incoming = TcpIncoming::from(bind(addr).expect("the port is free"));
    AbortOnDropHandle::new(tokio::spawn(Server::builder().serve_with_incoming(JoinServer::new(OldMember), incoming)))
}

fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(dir).expect("the folder exists") {
        let path = entry.expect("the folder is readable").path();
        if path.is_dir() {
            files.extend(contents(&path));
        } else {
            files.insert(path.clone(), std::fs::read(&path).expect("the file is readable"));
        }
    }
    files
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_does_not_start_beside_an_old_peer_until_its_cluster_has_the_minimum_level() {
    let mut cluster = Cluster::start(2).await;
    let (own, other) = (cluster.configs[0].clone(), cluster.configs[1].clone());
    let (marker, raft_dir) = (own.data_dir.join("peers-checked"), own.data_dir.join("raft"));
    let is_stored =
        || std::fs::read(&marker).is_ok_and(|level| level == b"9") && Consensus::last_known_peers(&raft_dir).len() == 2;
    eventually("the level and the peers are stored", async || is_stored().then_some(())).await;
    cluster.stop_all().await;
    let _old = serve_old_member(other.peer_listen[0]);

    // Use a copy, because the stopped node may still be closing its files. The old releases leave an empty marker.
    let copy = tempfile::tempdir().unwrap();
    for (path, bytes) in contents(&raft_dir) {
        let to = copy.path().join(path.strip_prefix(&own.data_dir).unwrap());
        std::fs::create_dir_all(to.parent().unwrap()).unwrap();
        std::fs::write(to, bytes).unwrap();
    }
    std::fs::write(copy.path().join("peers-checked"), "").unwrap();
    let before = contents(copy.path());
    let error = Node::start(Config { data_dir: copy.path().into(), ..own }).await.err().unwrap();
    assert!(
        matches!(&error, StartError::OldPeers { urls } if urls.ends_with(&other.peer_listen[0].to_string())),
        "{error}"
    );
    assert!(contents(copy.path()) == before, "the data folder has changed");

    // The original folder has the level in its marker.
    cluster.restart(0).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_does_not_join_an_old_cluster_without_tls() {
    let addr = free_addr();
    let _old = serve_old_member(addr);
    let applicant = Applicant { name: "n1".into(), peer_urls: vec![format!("https://{}", free_addr())] };
    let error = enrol(&format!("http://{addr}"), &applicant, &generate_key().unwrap()).await.unwrap_err().to_string();
    assert!(error.contains("has no certificate yet") && error.contains("upgrade the cluster"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_node_cannot_join_even_while_the_cluster_has_its_level() {
    let cluster = Cluster::start_with(1, |_, config| config.level = Level::EIGHTH).await;
    let request = JoinRequest {
        name: "old".into(),
        peer_urls: vec![format!("http://{}", free_addr())],
        version: "1.0.0".into(),
        level: Level::EIGHTH.number(),
        ..JoinRequest::default()
    };
    let mut client = JoinClient::new(
        crate::peer_access::connect(&cluster.configs[0], &crate::trust::token(cluster.context(0), 60_000).await)
            .await
            .0,
    );
    let refused = client.join(request).await.unwrap_err();
    assert!(refused.message().contains("1.0.0 is too old") && refused.message().contains("level 9"), "{refused}");
    assert_eq!(cluster.context(0).raft.catalog().members.len(), 1);
    cluster.shutdown().await;
}
