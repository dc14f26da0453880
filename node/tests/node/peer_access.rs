//! The peer port rejects callers without a certificate, replayed join requests, and requests beyond a member's rights.

use autoradio_cluster::{
    peer::{Envelope, Reachability},
    trust::{EXPORTER_BYTES, EXPORTER_LABEL, JoinClaim, JoinToken, JoinVerifier, KeyProof, key_hash, sign_key},
};
use autoradio_machine::{Command, MemberAdd};
use autoradio_node::{config::Config, daemon::Node};
use autoradio_proto::peer::{
    CertifyRequest, HandOverRequest, JoinRequest, ReadIndexRequest, join_client::JoinClient, peer_client::PeerClient,
};
use autoradio_store::Identity;
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio_rustls::client::TlsStream;
use tonic::{
    Code,
    transport::{Channel, Endpoint, Uri},
};

use crate::{support::eventually, trust};

/// Performs a TLS handshake without a client certificate.
async fn handshake(at: &Config, token: &JoinToken) -> std::io::Result<TlsStream<TcpStream>> {
    let verifier = JoinVerifier::new(token.ca_hash());
    let connector = tokio_rustls::TlsConnector::from(verifier.client_config());
    let stream = TcpStream::connect(at.peer_listen[0]).await?;
    let name = rustls_pki_types::ServerName::try_from("peer.invalid").expect("a name");
    connector.connect(name, stream).await
}

/// Connects without a client certificate. Also returns the TLS exporter value, which only the two ends know.
pub(crate) async fn connect(at: &Config, token: &JoinToken) -> (Channel, [u8; EXPORTER_BYTES]) {
    let stream = handshake(at, token).await.expect("the node shows its CA's certificate");
    let exporter = stream.get_ref().1.export_keying_material([0; EXPORTER_BYTES], EXPORTER_LABEL, None);
    let exporter = exporter.expect("TLS 1.3 has exporters");
    let mut stream = Some(stream);
    let connector = tower::service_fn(move |_: Uri| {
        let stream = stream.take().map(TokioIo::new);
        std::future::ready(stream.ok_or_else(|| std::io::Error::other("used")))
    });
    let endpoint = Endpoint::from_static("http://peer.invalid");
    (endpoint.connect_with_connector(connector).await.expect("HTTP/2 is spoken"), exporter)
}

async fn first(dir: &std::path::Path) -> (Config, Node, JoinToken) {
    let (config, node) = trust::first(dir).await;
    let token = trust::token(node.context(), 60_000).await;
    (config, node, token)
}

/// A valid join request for the connection with this exporter value.
fn request(cluster_id: u64, token: &JoinToken, key: &rcgen::KeyPair, exporter: &[u8; EXPORTER_BYTES]) -> JoinRequest {
    let peer_urls = vec!["https://127.0.0.1:9".to_owned()];
    let public_key = key.public_key_raw();
    let claim = JoinClaim { exporter, cluster_id, token: token.id(), name: "n1", peer_urls: &peer_urls, public_key };
    let proof = KeyProof { cluster_id, node_id: 0, public_key };
    JoinRequest {
        name: "n1".into(),
        token_proof: token.sign(&claim).into(),
        peer_urls,
        public_key: public_key.to_vec().into(),
        key_proof: sign_key(key, &proof).expect("keys sign").into(),
        token: token.id(),
        level: autoradio_machine::Level::LATEST.number(),
        ..JoinRequest::default()
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn join_request_cannot_be_replayed() {
    let dir = tempfile::tempdir().unwrap();
    let (config, node, token) = first(dir.path()).await;
    let cluster_id = node.context().raft.cluster_id();
    let key = autoradio_cluster::trust::generate_key().unwrap();
    let (mine, exporter) = connect(&config, &token).await;
    let captured = request(cluster_id, &token, &key, &exporter);
    // Replay the request on another connection, before and after the original succeeds.
    let (theirs, other) = connect(&config, &token).await;
    assert_ne!(exporter, other);
    let mut theirs = JoinClient::new(theirs);
    let played = theirs.join(captured.clone()).await.unwrap_err();
    assert!(
        played.code() == Code::PermissionDenied && played.message().contains("a different TLS connection"),
        "{played}"
    );
    assert_eq!(node.context().raft.catalog().members.len(), 1, "nobody was added");
    let let_in = JoinClient::new(mine).join(captured.clone()).await.unwrap().into_inner();
    assert!(let_in.certificate.is_some());
    assert_eq!(theirs.join(captured.clone()).await.unwrap_err().code(), Code::PermissionDenied);
    // Reuse the spent token in requests that are correctly signed for their own connection. The first request has a new
    // key, and the second has the public key of the node that joined.
    let thief = autoradio_cluster::trust::generate_key().unwrap();
    let again = theirs.join(request(cluster_id, &token, &thief, &other)).await.unwrap_err();
    assert!(again.message().contains("was used"), "{again}");
    let (last, exporter) = connect(&config, &token).await;
    let mut borrowed = request(cluster_id, &token, &thief, &exporter);
    borrowed.public_key = captured.public_key.clone();
    assert_eq!(JoinClient::new(last).join(borrowed).await.unwrap_err().code(), Code::PermissionDenied);
    assert_eq!(node.context().raft.catalog().members.len(), 2);
    assert_ne!(key_hash(key.public_key_raw()), key_hash(thief.public_key_raw()));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn only_join_is_served_without_a_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let (config, node, token) = first(dir.path()).await;
    let context = node.context();
    let (cluster_id, node_id) = (context.raft.cluster_id(), context.raft.node_id());
    let (channel, _) = connect(&config, &token).await;
    let envelope = Envelope::new(&Identity { cluster_id, node_id }, node_id);
    let mut peer = PeerClient::with_interceptor(channel.clone(), envelope);
    let read = peer.read_index(ReadIndexRequest { timeout_ms: 1_000 }).await.map(drop);
    let key = peer.hand_over(HandOverRequest {}).await.map(drop);
    let certificate = peer.certify(CertifyRequest { node_id, ..CertifyRequest::default() }).await.map(drop);
    let raft = peer.raft(autoradio_proto::peer::RaftRequest { kind: 2, ..Default::default() }).await.map(drop);
    for answer in [read, key, certificate, raft] {
        assert_eq!(answer.unwrap_err().code(), Code::Unauthenticated);
    }
    // The error for a join without a token explains how to get one.
    let peer_urls = vec!["https://127.0.0.1:9".to_owned()];
    let bare = JoinRequest {
        name: "n1".into(),
        peer_urls,
        level: autoradio_machine::Level::LATEST.number(),
        ..JoinRequest::default()
    };
    let refused = JoinClient::new(channel).join(bare).await.unwrap_err();
    assert!(refused.message().contains("radioctl token create"), "{refused}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn non_voter_gets_neither_the_ca_key_nor_another_nodes_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let (config, node, token) = first(dir.path()).await;
    let context = node.context();
    let (cluster_id, node_id) = (context.raft.cluster_id(), context.raft.node_id());
    // The member has joined and has a certificate, but has not started and is not a voter.
    let (channel, exporter) = connect(&config, &token).await;
    let key = autoradio_cluster::trust::generate_key().unwrap();
    let reply = JoinClient::new(channel).join(request(cluster_id, &token, &key, &exporter)).await.unwrap().into_inner();
    let given = reply.certificate.expect("it has a certificate");
    let der = |bytes: &[u8]| rustls_pki_types::CertificateDer::from(bytes.to_vec());
    let issued = autoradio_cluster::trust::IssuedCertificate {
        certificate: der(&given.certificate),
        validity: autoradio_cluster::trust::Validity {
            not_before_s: given.not_before_s,
            not_after_s: given.not_after_s,
        },
    };
    let credentials = autoradio_cluster::trust::Credentials::new(&key, issued, der(&given.ca)).unwrap();
    autoradio_cluster::trust::Keyring::initialise(&dir.path().join("k"), &credentials, None).unwrap();
    let me = Identity { cluster_id, node_id: reply.node_id };
    let keyring = autoradio_cluster::trust::Keyring::open(&dir.path().join("k"), &me).unwrap();
    let meant = autoradio_cluster::trust::PeerName { cluster_id, node_id };
    let url: autoradio_cluster::peer::PeerUrl = config.peer_urls[0].parse().unwrap();
    let mut peer = PeerClient::with_interceptor(
        url.channel(&keyring, meant, &Reachability::default()),
        Envelope::new(&me, node_id),
    );
    let hand_over = peer.hand_over(HandOverRequest {}).await.unwrap_err();
    assert!(hand_over.code() == Code::PermissionDenied && hand_over.message().contains("not a voter"), "{hand_over}");
    let proof = KeyProof { cluster_id, node_id: 0, public_key: key.public_key_raw() };
    let certify_for = |node_id| CertifyRequest {
        node_id,
        public_key: key.public_key_raw().to_vec().into(),
        key_proof: sign_key(&key, &proof).unwrap().into(),
    };
    let certify = peer.certify(certify_for(node_id)).await.unwrap_err();
    assert!(certify.code() == Code::PermissionDenied && certify.message().contains("has already started"), "{certify}");
    // A removed member still has its certificate, but all its requests are rejected. That includes requesting a
    // certificate for a member that has not started yet.
    let add = MemberAdd { peer_urls: vec!["https://127.0.0.1:8".into()], ..MemberAdd::default() };
    let added = context.raft.propose(Command::MemberAdd(add)).await.unwrap().response;
    let autoradio_machine::Response::Member(announced) = added else { panic!("a member was added") };
    context.raft.propose(Command::MemberRemove { id: reply.node_id }).await.unwrap();
    assert!(peer.certify(certify_for(announced.id)).await.is_err());
    eventually("it is told nothing any more", async || {
        peer.read_index(ReadIndexRequest { timeout_ms: 1_000 }).await.is_err().then_some(())
    })
    .await;
    node.stop().await;
}

/// Regression test: 1,022 connections without a certificate blocked port 2380 for the other nodes.
#[tokio::test(flavor = "multi_thread")]
async fn unauthenticated_connections_do_not_block_members() {
    const CONNECTIONS_MAX: usize = 1_024;
    let dir = tempfile::tempdir().unwrap();
    let (config, node, token) = first(dir.path()).await;
    let (mut shaking, mut strangers) = (tokio::task::JoinSet::new(), Vec::new());
    for _ in 0..CONNECTIONS_MAX + 16 {
        if shaking.len() >= 32 {
            strangers.push(shaking.join_next().await.expect("some are under way").expect("none panics"));
        }
        let (config, token) = (config.clone(), token.clone());
        shaking.spawn(async move { handshake(&config, &token).await });
    }
    strangers.extend(shaking.join_all().await);
    assert!(strangers.iter().filter(|stranger| stranger.is_ok()).count() > CONNECTIONS_MAX / 2);
    let (channel, exporter) = connect(&config, &token).await;
    let key = autoradio_cluster::trust::generate_key().unwrap();
    let request = request(node.context().raft.cluster_id(), &token, &key, &exporter);
    let joined = tokio::time::timeout(crate::support::TIMEOUT, JoinClient::new(channel).join(request)).await;
    assert!(joined.expect("it is answered in time").unwrap().into_inner().certificate.is_some());
    node.stop().await;
}
