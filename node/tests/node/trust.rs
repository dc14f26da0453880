//! Authentication between nodes: join tokens and certificates.

use std::{path::Path, sync::Arc, time::Duration};

use autoradio_cluster::{
    peer::{PeerUrl, Reachability},
    trust::{Authority, CERTIFICATE_LIFETIME, Credentials, JoinToken, Keyring, PeerName, now_ms},
};
use autoradio_machine::{Command, Member, TrustCommand};
use autoradio_node::{
    config::Config,
    context::Context,
    daemon::{Node, Start, StartError},
};
use autoradio_proto::peer::{ReadIndexRequest, peer_client::PeerClient};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_store::Identity;
use autoradio_text::duration::MINUTE_MS;
use tonic::{Code, Status};

use crate::support::{config, eventually, get, put};

/// The configuration of a node whose peer URL uses TLS.
pub(crate) fn secure(dir: &Path, name: &str) -> Config {
    let mut config = config(dir, name);
    config.peer_urls[0] = config.peer_urls[0].replace("http://", "https://");
    config
}

/// Creates a one-node cluster that uses TLS, as `init` does.
pub(crate) async fn first(dir: &Path) -> (Config, Node) {
    let config = secure(dir, "n0");
    let node = Node::start_as(config.clone(), Start::Init).await.expect("the node starts");
    eventually("it can be written to", async || node.context().raft.barrier().await.ok()).await;
    (config, node)
}

/// Creates a join token, as `radioctl token create` does.
pub(crate) async fn token(context: &Context, ttl_ms: u64) -> JoinToken {
    token_at(context, now_ms(), ttl_ms, false).await
}

/// Like [`token`], at the time `now_ms`, and optionally for a learner.
pub(crate) async fn token_at(context: &Context, now_ms: u64, ttl_ms: u64, learner: bool) -> JoinToken {
    let credentials = context.peers.keyring().credentials().expect("the cluster speaks TLS");
    let token = JoinToken::create(credentials.ca()).expect("tokens can be made");
    let (id, verify_key) = (token.id(), token.verify_key());
    let create = TrustCommand::TokenCreate { id, verify_key, learner, now_ms, ends_ms: now_ms + ttl_ms };
    context.raft.propose(Command::Trust(create)).await.expect("the token is made");
    token
}

/// Creates a cluster of two voters that use TLS.
pub(crate) async fn two_voters(dir: &Path) -> (Config, Node, Config, Node) {
    let ((one, node0), two) = (first(dir).await, secure(dir, "n1"));
    let node1 = join(&one, &two, token(node0.context(), MINUTE_MS).await).await.expect("the node joins");
    wait_for_voters(&node1, 2).await;
    // Voters get the CA's key, so they can admit new nodes.
    eventually("it has the CA's key", async || node1.context().peers.keyring().authority()).await;
    (one, node0, two, node1)
}

/// The credentials that `authority` would issue to a node at the time `now_s`.
pub(crate) fn issue(authority: &Authority, name: PeerName, now_s: u64) -> Credentials {
    let key = autoradio_cluster::trust::generate_key().expect("keys can be made");
    let issued = authority.issue(name, key.public_key_raw(), now_s, CERTIFICATE_LIFETIME).expect("it is issued");
    Credentials::new(&key, issued, authority.certificate().clone()).expect("they fit")
}

pub(crate) async fn join(at: &Config, config: &Config, token: JoinToken) -> Result<Node, StartError> {
    Node::start_as(config.clone(), Start::JoinByToken(at.peer_urls[0].clone(), token)).await
}

pub(crate) async fn wait_for_voters(node: &Node, voters: usize) {
    eventually("it votes", async || (node.context().raft.status().voters.len() == voters).then_some(())).await;
}

pub(crate) async fn refusal(at: &Config, config: &Config, token: JoinToken) -> String {
    join(at, config, token).await.err().expect("it is not let in").to_string()
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_join_by_token_speak_tls_and_come_back() {
    let dir = tempfile::tempdir().unwrap();
    let ((_, node0, two, node1), three) = (two_voters(dir.path()).await, secure(dir.path(), "n2"));
    put(node1.context(), "a", "1").await;
    let node2 = join(&two, &three, token(node1.context(), MINUTE_MS).await).await.unwrap();
    wait_for_voters(&node2, 3).await;
    eventually("it has caught up", async || get(node2.context(), "a")).await;
    node1.stop().await;
    let node1 = Node::start(two).await.unwrap();
    eventually("it is back", async || node1.context().raft.barrier().await.ok()).await;
    for node in [node2, node1, node0] {
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_kind_of_invalid_token_has_its_own_error() {
    let dir = tempfile::tempdir().unwrap();
    let (one, node0) = first(dir.path()).await;
    let two = secure(dir.path(), "n1");
    let context = node0.context();
    let other = JoinToken::create(Authority::create(9).unwrap().certificate()).unwrap();
    let text = refusal(&one, &two, other).await;
    assert!(text.contains("belongs to another cluster") && text.contains("request was not sent"), "{text}");
    let unknown = JoinToken::create(context.peers.keyring().credentials().unwrap().ca()).unwrap();
    let text = refusal(&one, &two, unknown).await;
    assert!(text.contains("knows no such join token") && text.contains("radioctl token create"), "{text}");
    let short = token(context, 1).await;
    let text = refusal(&one, &two, short).await;
    assert!(text.contains("expired"), "{text}");
    let revoked = token(context, MINUTE_MS).await;
    let revoke = TrustCommand::TokenRevoke { id: revoked.id(), now_ms: now_ms() };
    context.raft.propose(Command::Trust(revoke)).await.unwrap();
    let text = refusal(&one, &two, revoked).await;
    assert!(text.contains("was revoked"), "{text}");
    node0.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn token_used_concurrently_admits_one_node() {
    let dir = tempfile::tempdir().unwrap();
    let (one, node0) = first(dir.path()).await;
    let (two, three) = (secure(dir.path(), "n1"), secure(dir.path(), "n2"));
    let token = token(node0.context(), MINUTE_MS).await;
    let both = tokio::join!(join(&one, &two, token.clone()), join(&one, &three, token.clone()));
    let (winner, loser) = match both {
        (Ok(node), Err(error)) | (Err(error), Ok(node)) => (node, error.to_string()),
        (Ok(_), Ok(_)) => panic!("both were let in"),
        (Err(a), Err(b)) => panic!("nobody was let in: {a}; {b}"),
    };
    assert!(loser.contains("the join token was used") && loser.contains("works once"), "{loser}");
    wait_for_voters(&winner, 2).await;
    assert_eq!(node0.context().raft.catalog().members.len(), 2);
    winner.stop().await;
    node0.stop().await;
}

/// Calls the peer service as node `from`, with the keyring's certificate.
async fn call(at: &Config, keyring: &Keyring, from: u64, cluster: u64, target: u64) -> Result<(), Status> {
    let url: PeerUrl = at.peer_urls[0].parse().expect("a peer URL");
    let meant = PeerName { cluster_id: cluster, node_id: target };
    let me = Identity { cluster_id: cluster, node_id: from };
    let envelope = autoradio_cluster::peer::Envelope::new(&me, target);
    let mut client = PeerClient::with_interceptor(url.channel(keyring, meant, &Reachability::default()), envelope);
    client.read_index(ReadIndexRequest { timeout_ms: 5_000 }).await.map(drop)
}

/// A keyring with a certificate of this CA, for this node.
fn keyring(dir: &Path, authority: &Authority, name: PeerName) -> Keyring {
    let data = dir.join(format!("keys-{}-{:x}", now_ms(), name.node_id));
    Keyring::initialise(&data, &issue(authority, name, now_ms() / 1_000), None).expect("they are written");
    Keyring::open(&data, &Identity { cluster_id: name.cluster_id, node_id: name.node_id }).expect("they are read")
}

#[tokio::test(flavor = "multi_thread")]
async fn peer_calls_need_the_right_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let (one, node0) = first(dir.path()).await;
    let context = node0.context();
    let (cluster, id) = (context.raft.cluster_id(), context.raft.node_id());
    let own: Arc<Authority> = context.peers.keyring().authority().expect("the first node has the CA's key");
    let name = |node_id| PeerName { cluster_id: cluster, node_id };

    // A valid certificate is accepted only for the node that it names.
    let right = keyring(dir.path(), &own, name(7));
    assert!(call(&one, &right, 7, cluster, id).await.is_ok());
    let lie = call(&one, &right, id, cluster, id).await.unwrap_err();
    assert_eq!(lie.code(), Code::PermissionDenied, "{lie}");
    assert!(lie.message().contains("the certificate belongs to"), "{lie}");

    // The client checks the server's node id too.
    let elsewhere = call(&one, &right, 7, cluster, 0xbeef).await.unwrap_err();
    assert!(format!("{elsewhere:?}").contains("was expected"), "{elsewhere:?}");

    // A certificate from another CA with the same names is rejected.
    let foreign = keyring(dir.path(), &Authority::create(cluster).unwrap(), name(7));
    let unknown = call(&one, &foreign, 7, cluster, id).await.unwrap_err();
    assert!(format!("{unknown:?}").contains("not issued by this cluster's CA"), "{unknown:?}");
    // The CA issues no certificate for a node of another cluster.
    assert!(own.issue(PeerName { cluster_id: 9, node_id: 7 }, &[4; 65], 0, CERTIFICATE_LIFETIME).is_err());
    // An expired certificate is not valid.
    let old = own
        .issue(name(7), autoradio_cluster::trust::generate_key().unwrap().public_key_raw(), 0, Duration::from_secs(1))
        .unwrap();
    assert!(!old.validity.contains_time(now_ms() / 1_000));

    // A client without TLS connects to the TLS port.
    let plain: PeerUrl = one.peer_urls[0].replace("https", "http").parse().unwrap();
    let mut client = PeerClient::with_interceptor(
        plain.plain(),
        autoradio_cluster::peer::Envelope::new(&Identity { cluster_id: cluster, node_id: id }, id),
    );
    assert!(client.read_index(ReadIndexRequest { timeout_ms: 1_000 }).await.is_err());
    node0.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn certificate_is_renewed_without_breaking_connections() {
    let dir = tempfile::tempdir().unwrap();
    let (_, node0, _, node1) = two_voters(dir.path()).await;
    // Install a certificate that is past two thirds of its life. The node or a voter renews it within one tick.
    let keyring = node1.context().peers.keyring();
    let old = issue(&keyring.authority().unwrap(), keyring.name(), now_ms() / 1_000 - 80 * 24 * 3_600);
    let old_end = old.validity().not_after_s;
    keyring.install(old).unwrap();
    put(node1.context(), "meanwhile", "1").await;
    eventually("it is renewed", async || {
        (keyring.credentials()?.validity().not_after_s > old_end + 70 * 24 * 3_600).then_some(())
    })
    .await;
    put(node1.context(), "after", "1").await;
    eventually("the other has it", async || get(node0.context(), "after")).await;
    let members: Vec<Member> = node0.context().raft.catalog().members.values().map(|m| (**m).clone()).collect();
    assert!(members.iter().all(|member| member.peer_urls[0].starts_with("https://")), "{members:?}");
    node1.stop().await;
    node0.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn copied_data_folder_is_detected_and_both_nodes_stop() {
    let dir = tempfile::tempdir().unwrap();
    let (_, node0, two, node1) = two_voters(dir.path()).await;
    node1.stop().await;
    let mut clone = secure(dir.path(), "copied");
    clone.name = "n1".into();
    let copy = std::process::Command::new("cp").arg("--archive").args([&two.data_dir, &clone.data_dir]).status();
    assert!(copy.unwrap().success());
    let (node1, twin) = (Node::start(two.clone()).await.unwrap(), Node::start(clone.clone()).await.unwrap());
    for (node, config) in [(node1, two), (twin, clone)] {
        let mut fatal = node.watch_fatal();
        let reported = tokio::time::timeout(crate::support::TIMEOUT * 2, fatal.until(Option::is_some)).await;
        let reason = reported.expect("it is told in time").expect("the node runs").clone().unwrap();
        assert!(reason.contains("with this node's id") && reason.contains("autoradio-node join HOST"), "{reason}");
        node.stop().await;
        let again = Node::start(config).await.err().expect("it does not start again").to_string();
        assert!(again.contains("was copied"), "{again}");
    }
    node0.stop().await;
}
