//! Membership, forwarding, leases, restarts, failures.

use std::time::{Duration, Instant};

use autoradio_cluster::{
    peer::{Envelope, Lane, PeerUrl, wire},
    trust::PeerName,
};
use autoradio_launcher::Settled;
use autoradio_machine::{Command, Response};
use autoradio_proto::peer::{ReadIndexRequest, peer_client::PeerClient};
use autoradio_store::Identity;

use crate::support::{Cluster, eventually, get, put};

#[tokio::test(flavor = "multi_thread")]
async fn single_node_keeps_its_data_across_a_restart() {
    let mut cluster = Cluster::start(1).await;
    put(cluster.context(0), "a", "1").await;
    let identity = cluster.context(0).raft.node_id();
    cluster.stop(0).await;
    cluster.restart(0).await;
    let context = cluster.context(0);
    eventually("the node leads again", async || context.raft.barrier().await.ok()).await;
    assert_eq!(get(context, "a").as_deref(), Some("1"));
    assert_eq!(context.raft.node_id(), identity);
    assert_eq!(context.raft.catalog().members.len(), 1);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_and_reads_work_on_any_node() {
    let cluster = Cluster::start(3).await;
    for index in 0..3 {
        let key = format!("key{index}");
        put(cluster.context(index), &key, "x").await;
        assert!(get(cluster.context(index), &key).is_some(), "applied where it was proposed");
    }
    for index in 0..3 {
        let context = cluster.context(index);
        context.raft.barrier().await.expect("a majority is there");
        assert!((0..3).all(|other| get(context, &format!("key{other}")).is_some()), "a read after a barrier is whole");
    }
    // A follower returns the error of the leader's state machine unchanged.
    let follower = cluster.context(cluster.follower().await);
    let error = follower.raft.propose(Command::LeaseRevoke { id: 12_345 }).await.unwrap_err();
    assert_eq!(error.to_string(), "etcdserver: requested lease not found");
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn writes_continue_without_the_leader_and_it_catches_up() {
    let mut cluster = Cluster::start(3).await;
    let (first, follower) = (cluster.leader().await, cluster.follower().await);
    cluster.stop(first).await;
    let context = cluster.context(follower);
    put(context, "after", "1").await;
    assert_ne!(cluster.leader().await, first);
    cluster.restart(first).await;
    let context = cluster.context(first);
    cluster.settle(Settled::Writes).await;
    assert!(get(context, "after").is_some());
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn minority_rejects_changes_and_still_serves_its_view() {
    let mut cluster = Cluster::start(3).await;
    let last = cluster.follower().await;
    cluster.stop_all_but(last).await;
    let context = cluster.context(last);
    let put = autoradio_machine::PutRequest { key: "k".into(), ..Default::default() };
    let error = context.raft.propose(Command::Put(put)).await.unwrap_err();
    let error = error.to_string();
    assert!(error.contains("majority") || error.contains("the request to the leader"), "{error}");
    eventually("the view says so", async || (!context.view.now().quorum).then_some(())).await;
    assert_eq!(context.view.now().catalog.members.len(), 3);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_lost_its_majority_refuses_changes_and_does_not_fill_its_log() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    cluster.stop_all_but(leader).await;
    let raft = &cluster.context(leader).raft;
    eventually("it knows", async || (!raft.is_leader()).then_some(())).await;
    let last = raft.status().last_log_index;
    let change = autoradio_machine::PutRequest { key: "k".into(), ..Default::default() };
    for _ in 0..2 {
        let error = raft.propose(Command::Put(change.clone())).await.unwrap_err();
        assert!(
            error.to_string().contains("can be reached; changes are refused until enough nodes are back"),
            "{error}"
        );
    }
    let error = raft.barrier().await.expect_err("nor does it serve reads that are to be linearizable");
    assert!(error.to_string().contains("no majority"), "{error}");
    assert!(raft.status().last_log_index <= last + 1, "{} after {last}", raft.status().last_log_index);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_publishes_its_new_address_after_a_restart() {
    let mut cluster = Cluster::start(3).await;
    let moved = cluster.follower().await;
    cluster.stop(moved).await;
    put(cluster.context(cluster.leader().await), "meanwhile", "1").await;
    let addr = crate::support::free_addr();
    let url = format!("https://{addr}");
    cluster.configs[moved].peer_listen = vec![addr];
    cluster.configs[moved].peer_urls = vec![format!("http://{addr}")];
    cluster.restart(moved).await;
    let context = cluster.context(moved);
    cluster.settle(Settled::Writes).await;
    assert!(get(context, "meanwhile").is_some());
    for context in cluster.running() {
        let me = cluster.context(moved).raft.node_id();
        let is_updated = || {
            context.raft.status().addresses.get(&me) == Some(&url)
                && context.raft.catalog().members[&me].peer_urls == [url.as_str()]
        };
        eventually("the consensus and the catalog have the new address", async || is_updated().then_some(())).await;
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_holds_a_lease_and_revokes_it_on_shutdown() {
    let mut cluster = Cluster::start_without_elections(3).await;
    let follower = cluster.follower().await;
    let context = cluster.context(follower);
    let lease = eventually("it has a lease", async || context.raft.node_lease()).await;
    let leader = cluster.leader().await;
    let knows = |cluster: &Cluster, id| cluster.context(leader).raft.read(|m| m.leases().iter().any(|l| l.id == id));
    assert!(knows(&cluster, lease));
    cluster.stop(follower).await;
    // Each poll renews the lease, so it cannot expire. Only a revocation that the node sent before it stopped ends it.
    let is_gone = async || matches!(cluster.context(leader).raft.renew_lease(lease).await, Ok(0)).then_some(());
    eventually("the stopped node's lease is revoked", is_gone).await;
    assert!(!knows(&cluster, lease), "a node that stops revokes its lease");
    cluster.shutdown().await;
}

/// Regression test: nodes dropped their leases after one TTL without a leader, although only a leader can revoke a
/// lease. All sources then had to claim their mounts again.
#[tokio::test(flavor = "multi_thread")]
async fn node_keeps_its_lease_while_there_is_no_leader() {
    let mut cluster = Cluster::start(2).await;
    let lease = eventually("it has a lease", async || cluster.context(0).raft.node_lease()).await;
    let mut leases = cluster.context(0).raft.watch_node_lease();
    leases.mark_unchanged();
    cluster.stop(1).await;
    // Wait longer than the lease's TTL.
    let lost = tokio::time::timeout(Duration::from_secs(12), leases.changed()).await;
    assert!(lost.is_err() && cluster.context(0).raft.barrier().await.is_err());
    cluster.restart(1).await;
    cluster.leader().await;
    assert_eq!(cluster.context(0).raft.renew_lease_via_leader(lease).await.expect("somebody leads"), 10);
    assert!(!leases.has_changed().expect("the node runs"));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_revokes_an_expired_lease() {
    let cluster = Cluster::start(1).await;
    let raft = &cluster.context(0).raft;
    let granted = raft.propose(Command::LeaseGrant { id: 0, ttl_s: 2 }).await.expect("granted");
    let Response::Lease { id, .. } = granted.response else { panic!("{granted:?}") };
    assert_eq!(raft.renew_lease(id).await.expect("this node leads"), 2);
    eventually("it is revoked", async || raft.read(|m| m.lease_keys(id).is_none()).then_some(())).await;
    assert_eq!(raft.renew_lease(id).await.expect("this node leads"), 0);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_call_for_another_cluster_or_node_is_refused() {
    let cluster = Cluster::start(1).await;
    let raft = &cluster.context(0).raft;
    let (peers, url) = (&cluster.context(0).peers, cluster.configs[0].peer_urls[0].parse::<PeerUrl>().unwrap());
    let expected = PeerName { cluster_id: raft.cluster_id(), node_id: raft.node_id() };
    let ask = async |cluster_id, target| {
        let me = Identity { cluster_id, node_id: raft.node_id() };
        let channel = url.channel(peers.keyring(), expected, peers.reachability());
        let mut client = PeerClient::with_interceptor(channel, Envelope::new(&me, target));
        client.read_index(ReadIndexRequest { timeout_ms: 1_000 }).await.map_err(|status| status.code())
    };
    assert!(ask(raft.cluster_id(), raft.node_id()).await.is_ok());
    assert_eq!(ask(raft.cluster_id() ^ 1, raft.node_id()).await.unwrap_err(), tonic::Code::FailedPrecondition);
    assert_eq!(ask(raft.cluster_id(), raft.node_id() ^ 1).await.unwrap_err(), tonic::Code::FailedPrecondition);
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_receive_each_others_load_reports() {
    let cluster = Cluster::start_without_elections(3).await;
    for context in cluster.running() {
        let view = context.view.now();
        assert_eq!((view.loads.len(), view.voters.len(), view.quorum), (3, 3, true));
        assert_eq!(view.loads[&view.me].age_ms, 0);
        for id in view.catalog.members.keys().filter(|id| **id != view.me) {
            assert!(context.peers.client_on(*id, Lane::Control).is_ok());
        }
    }
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leader_hands_over_on_shutdown() {
    let mut cluster = Cluster::start_without_elections(3).await;
    let (leader, follower) = (cluster.leader().await, cluster.follower().await);
    let old = cluster.context(leader).raft.node_id();
    let context = cluster.context(follower).clone();
    let stop = tokio_util::sync::CancellationToken::new();
    let writer = tokio::spawn({
        let stop = stop.clone();
        async move {
            let (mut longest, mut last) = (Duration::ZERO, Instant::now());
            while !stop.is_cancelled() {
                put(&context, "a", "1").await;
                longest = longest.max(last.elapsed());
                last = Instant::now();
            }
            longest
        }
    });
    cluster.stop(leader).await;
    let successor = async || cluster.context(follower).raft.status().leader.filter(|leader| *leader != old);
    eventually("another node leads before any election timeout", successor).await;
    stop.cancel();
    println!("the longest wait of a write while the leader was stopped: {:?}", writer.await.expect("it writes"));
    cluster.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn urgent_stream_reconnects_and_errors_name_the_leader() {
    let mut cluster = Cluster::start_without_elections(3).await;
    let (leader, asking) = (cluster.leader().await, cluster.follower().await);
    let asked = (0..3).find(|index| ![leader, asking].contains(index)).expect("there are three");
    let (leader_id, asked_id) = (cluster.context(leader).raft.node_id(), cluster.context(asked).raft.node_id());
    for round in 0..2 {
        let peers = &cluster.context(asking).peers;
        let node = || peers.control_client(asked_id).expect("it is a member");
        eventually("there is a line", async || node().has_call_stream().then_some(())).await;
        put(cluster.context(asking), "key", &round.to_string()).await;
        eventually("a refusal that says who leads", async || {
            let status = node().read_index(ReadIndexRequest { timeout_ms: 1_000 }).await.expect_err("it does not lead");
            (wire::not_leader(&status) == Some(Some(leader_id))).then_some(())
        })
        .await;
        if round == 0 {
            cluster.stop(asked).await;
            let peers = &cluster.context(asking).peers;
            let node = || peers.control_client(asked_id).expect("it is a member");
            eventually("it has ended", async || (!node().has_call_stream()).then_some(())).await;
            put(cluster.context(asking), "key", "meanwhile").await;
            cluster.restart(asked).await;
        }
    }
    cluster.shutdown().await;
}
