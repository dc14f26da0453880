//! Nodes that are listed with `http://` URLs end with mutual TLS, and no other node gets a certificate.

use std::path::Path;

use autoradio_cluster::{
    membership::{Applicant, enrol},
    peer::endpoint,
    trust::{TlsMode, generate_key},
};
use autoradio_machine::{Command, MemberAdd};
use autoradio_node::{config::Config, daemon::Node};
use autoradio_proto::peer::{ClockRequest, join_client::JoinClient};

use crate::support::{Cluster, config, eventually, get, invite, put};

fn listed(dir: &Path) -> [Config; 3] {
    let configs = ["n0", "n1", "n2"].map(|name| config(dir, name));
    let list = Vec::from_iter(configs.iter().map(|config| (config.name.clone(), config.peer_urls[0].clone())));
    configs.map(|config| Config { initial_cluster: list.clone(), ..config })
}

async fn start(config: &Config) -> Node {
    Node::start(config.clone()).await.expect("the node starts")
}

async fn requires_tls(node: &Node) {
    let keyring = node.context().peers.keyring();
    eventually("it requires TLS", async || (keyring.tls_mode() == TlsMode::Tls).then_some(())).await;
}

async fn accepts_plaintext(config: &Config) -> bool {
    let channel = endpoint(&config.peer_urls[0]).expect("it is a URL").connect_lazy();
    JoinClient::new(channel).clock(ClockRequest {}).await.is_ok()
}

/// The late founder has either never run, or has run alone and so has its id and a log.
#[tokio::test(flavor = "multi_thread")]
async fn founders_switch_to_tls_and_a_late_one_follows() {
    for has_run_alone in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let [one, two, late] = listed(dir.path());
        if has_run_alone {
            start(&late).await.stop().await;
        }
        let mut nodes = vec![start(&one).await, start(&two).await];
        for node in &nodes {
            eventually("it has the CA's key", async || node.context().peers.keyring().authority()).await;
        }
        put(nodes[0].context(), "before", "1").await;
        nodes.push(start(&late).await);
        for node in &nodes {
            requires_tls(node).await;
        }
        assert!(!accepts_plaintext(&one).await);
        eventually("it catches up", async || get(nodes[2].context(), "before")).await;
        eventually("it has the CA's key", async || nodes[2].context().peers.keyring().authority()).await;
        nodes.push(Node::start_as(config(dir.path(), "n3"), invite(nodes[2].context()).await).await.unwrap());
        for node in nodes {
            node.stop().await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn founder_without_a_ca_accepts_only_the_addresses_of_listed_members() {
    let dir = tempfile::tempdir().unwrap();
    let [mut one, two, _] = listed(dir.path());
    for (_, url) in &mut one.initial_cluster[1..] {
        *url = url.replace("127.0.0.1", "other.invalid");
    }
    for (config, is_listed) in [(one, false), (two, true)] {
        let node = start(&config).await;
        assert_eq!(accepts_plaintext(&config).await, is_listed);
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn announced_member_gets_one_certificate_and_only_at_its_address() {
    let cluster = Cluster::start(1).await;
    let ask = async |url: &str, key| {
        let applicant = Applicant { name: "new".into(), peer_urls: vec![url.replace("http:", "https:")] };
        enrol(&cluster.configs[0].peer_urls[0], &applicant, key).await.map_err(|error| error.to_string())
    };
    let (key, other_key) = (generate_key().unwrap(), generate_key().unwrap());
    let (here, elsewhere) = ("http://127.0.0.1:9", "http://other.invalid:9");
    assert!(ask(here, &key).await.unwrap_err().contains("has not been added"));
    for url in [here, elsewhere] {
        let add = MemberAdd { name: String::new(), peer_urls: vec![url.into()], learner: false };
        cluster.context(0).raft.propose(Command::MemberAdd(add)).await.unwrap();
    }
    assert!(ask(elsewhere, &key).await.unwrap_err().contains("connects from 127.0.0.1"));
    let id = ask(here, &key).await.unwrap().reply.node_id;
    assert_eq!(ask(here, &key).await.unwrap().reply.node_id, id, "the first response may be lost");
    assert!(ask(here, &other_key).await.unwrap_err().contains("already has its certificate"));
    cluster.shutdown().await;
}
