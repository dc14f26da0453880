//! Cluster settings: set when the cluster is created, and followed by all nodes at run time.

use autoradio_launcher::Settled;
use autoradio_machine::{Command, DeleteRequest, Setting};
use autoradio_node::{config::Config, context::Context};
use hickory_proto::{
    op::{Message, MessageType, OpCode, Query},
    rr::{Name, RecordType},
};

use crate::support::{Cluster, eventually, free_addr, get, put};

/// Whether a node's DNS gives an address for this name.
async fn resolves(config: &Config, name: &str) -> bool {
    let mut question = Message::new(7, MessageType::Query, OpCode::Query);
    question.add_query(Query::query(Name::from_ascii(name).expect("a name"), RecordType::A));
    let socket = tokio::net::UdpSocket::bind("127.0.0.1:0").await.expect("loopback has free ports");
    socket.connect(config.dns_listen[0]).await.expect("an address");
    socket.send(&question.to_vec().expect("a question")).await.expect("it is sent");
    let mut buffer = [0; 1_500];
    let received = tokio::time::timeout(std::time::Duration::from_secs(1), socket.recv(&mut buffer)).await;
    let Ok(Ok(length)) = received else { return false };
    Message::from_vec(&buffer[..length]).is_ok_and(|answer| !answer.answers.is_empty())
}

async fn wait_resolves(config: &Config, name: &str) {
    eventually(&format!("{} serves {name}", config.name), async || resolves(config, name).await.then_some(())).await;
}

fn given(config: &mut Config, setting: Setting, text: &str) {
    config.given.insert(setting, text.into());
}

fn domain(context: &Context) -> String {
    context.view.now().settings.domain.clone()
}

/// Regression test: after `init --domain` and a restart with plain `run`, the node served no DNS but reported itself
/// healthy.
#[tokio::test(flavor = "multi_thread")]
async fn cluster_domain_overrides_each_nodes_options() {
    let mut cluster = Cluster::start_with(2, |index, config| {
        config.dns_listen = vec![free_addr()];
        given(config, Setting::Domain, if index == 0 { "radio.test" } else { "other.test" });
    })
    .await;
    for config in &mut cluster.configs {
        config.given.clear();
    }
    for index in 0..2 {
        wait_resolves(&cluster.configs[index], "radio.test.").await;
        assert!(!resolves(&cluster.configs[index], "other.test.").await);
        cluster.stop(index).await;
        cluster.restart(index).await;
        wait_resolves(&cluster.configs[index], "radio.test.").await;
    }
    // Change the domain at run time: set another domain, unset it, and restore the original.
    for (text, served) in [("new.test", Some("new.test.")), ("", None), ("radio.test", Some("radio.test."))] {
        cluster.settle(Settled::Writes).await;
        put(cluster.context(0), "autoradio/cluster/domain", text).await;
        for (context, config) in cluster.running().zip(&cluster.configs) {
            eventually("DNS follows", async || match served {
                Some(name) => resolves(config, name).await.then_some(()),
                None => (context.metrics.dns.state.get() == "idle").then_some(()),
            })
            .await;
        }
        // Without a domain, the node releases the DNS port.
        if served.is_none() {
            let address = cluster.configs[1].dns_listen[0];
            eventually("the port is free", async || std::net::TcpListener::bind(address).ok()).await;
        }
    }
    cluster.shutdown().await;
}

/// A cluster created by an earlier version has no stored settings. Its nodes get them as options.
#[tokio::test(flavor = "multi_thread")]
async fn leader_stores_missing_settings_from_its_options_once() {
    let cluster = Cluster::start_with(1, |_, config| given(config, Setting::Domain, "radio.test")).await;
    let context = cluster.context(0);
    assert_eq!(domain(context), "radio.test");
    let key = "autoradio/cluster/domain";
    let all =
        DeleteRequest { key: "autoradio/cluster/".into(), range_end: "autoradio/cluster0".into(), prev_kv: false };
    context.raft.propose(Command::Delete(all)).await.expect("it may be deleted");
    assert_eq!(context.raft.settings().domain, "radio.test", "until then its own options count");
    eventually("its options are the cluster's", async || get(context, key)).await;
    assert_eq!(get(context, "autoradio/cluster/autopilot"), None, "nobody said anything of it");
    // A stored setting overrides the node's option.
    put(context, key, "").await;
    eventually("there is no domain", async || domain(context).is_empty().then_some(())).await;
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dns_port_conflict_is_reported_and_dns_starts_when_it_is_free() {
    let address = free_addr();
    let taken = std::net::TcpListener::bind(address).expect("the port is reserved");
    let cluster = Cluster::start_with(1, |_, config| {
        config.dns_listen = vec![address];
        given(config, Setting::Domain, "radio.test");
    })
    .await;
    let problem = eventually("the status names it", async || {
        let problems = autoradio_placement::status::health::health(&cluster.context(0).view.now()).problems;
        problems.into_iter().find(|problem| problem.contains("does not answer DNS"))
    })
    .await;
    assert!(problem.contains("n0") && problem.contains(&address.to_string()), "{problem}");
    assert!(problem.contains(&format!("(process {})", std::process::id())), "{problem}");
    drop(taken);
    wait_resolves(&cluster.configs[0], "radio.test.").await;
    cluster.shutdown().await;
}
