//! Elections between distant nodes, and with configured timeouts.

use std::time::Duration;

use autoradio_store::Options;

use crate::{Cluster, TIMEOUT, eventually};

/// Starts three voters, and waits until all of them have replicated a write from the leader.
async fn settled(adjust: fn(&mut Options), round_trip: Duration) -> Cluster {
    let mut cluster = Cluster::empty(5_000);
    cluster.adjust = adjust;
    cluster.bootstrap(3).await;
    cluster.put("a", "1").await;
    cluster.wait_value_on_all("a", "1").await;
    cluster.set_round_trip(round_trip);
    cluster
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn distant_nodes_replace_a_dead_leader_which_then_vouches() {
    let cluster = settled(|options| options.election = Options::ELECTION, Duration::from_millis(400)).await;
    let old = cluster.leader().await;
    cluster.isolate(old);
    eventually("the new leader vouches", || async {
        cluster.node(cluster.leader().await).vouch(TIMEOUT, || ()).await.ok()
    })
    .await;
    assert_ne!(cluster.leader().await, old);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_leader_is_elected_before_the_configured_timeout() {
    const TIMEOUT: Duration = Duration::from_secs(40);
    let cluster =
        settled(|options| options.election = (TIMEOUT, TIMEOUT + Duration::from_millis(300)), Duration::ZERO).await;
    let old = cluster.leader().await;
    let terms = || (1..=3).map(|id| cluster.node(id).status().term).collect::<Vec<_>>();
    let before = terms();
    cluster.isolate(old);
    tokio::time::sleep(Options::ELECTION.1 * 2).await;
    assert_eq!(terms(), before);
}
