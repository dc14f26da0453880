//! Tests of elections, replication, membership changes and leadership transfer.

use std::{collections::BTreeSet, time::Duration};

use autoradio_machine::{Command, Refusal};
use autoradio_store::{ConsensusError, ProposalResult, Role, RpcKind};

use crate::{
    Cluster, TIMEOUT,
    cluster::{STEADY_ELECTION, put},
    eventually,
};

/// The timeout for calls that are expected to fail.
const SHORT_TIMEOUT: Duration = Duration::from_secs(2);

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_node_leads_itself_and_refuses_what_the_machine_refuses() {
    let start = std::time::Instant::now();
    let cluster = Cluster::of(1).await;
    println!("a cluster of one leads after {:?}", start.elapsed());
    let proposed = cluster.put_within("a", "1", TIMEOUT).await;
    assert_eq!(proposed.revision, 2);
    let refused = cluster.node(1).propose(&Command::LeaseRevoke { id: 9 }, TIMEOUT).await;
    assert!(matches!(refused, Err(ConsensusError::Refused(Refusal::LeaseNotFound))));
    assert_eq!(cluster.counters[&1].events.lock().unwrap().len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_names_the_leader_and_reads_after_the_read_index() {
    let cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    cluster.put("a", "1").await;
    let follower = if leader == 1 { 2 } else { 1 };
    eventually("the follower knows the leader", || async {
        (cluster.node(follower).status().leader == Some(leader)).then_some(())
    })
    .await;
    let refused = cluster.node(follower).propose(&Command::Compact { revision: 1 }, SHORT_TIMEOUT).await;
    assert!(matches!(refused, Err(ConsensusError::NotLeader { leader: Some(l) }) if l == leader));
    let refused = cluster.node(follower).read_index(SHORT_TIMEOUT).await;
    assert!(matches!(refused, Err(ConsensusError::NotLeader { .. })));
    let index = cluster.read_index(leader).await;
    cluster.node(follower).wait_applied(index, TIMEOUT).await.unwrap();
    assert_eq!(cluster.get(follower, "a").as_deref(), Some("1"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_dead_leader_is_replaced_and_nothing_acknowledged_is_lost() {
    let mut cluster = Cluster::of(3).await;
    for i in 0..20 {
        cluster.put(&format!("k{i}"), "v").await;
    }
    let old = cluster.leader().await;
    cluster.stop(old).await;
    let new = cluster.leader().await;
    assert_ne!(old, new);
    cluster.put_within("after", "1", TIMEOUT).await;
    for i in 0..20 {
        assert_eq!(cluster.get(new, &format!("k{i}")).as_deref(), Some("v"), "k{i}");
    }
    cluster.start(old).await.unwrap();
    cluster.wait_value_on_all("after", "1").await;
    let hashes: BTreeSet<_> = (1..=3).map(|id| cluster.node(id).read(|m| m.hash(0)).unwrap()).collect();
    assert_eq!(hashes.len(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_is_cut_off_acknowledges_nothing_and_serves_no_reads() {
    let cluster = Cluster::of(3).await;
    cluster.put("a", "1").await;
    let old = cluster.leader().await;
    cluster.isolate(old);
    let put = put("a", "lost");
    let refused = cluster.node(old).propose(&put, SHORT_TIMEOUT).await;
    assert!(matches!(refused, Err(ConsensusError::Timeout(_) | ConsensusError::NotLeader { .. })), "{refused:?}");
    assert!(cluster.node(old).read_index(SHORT_TIMEOUT).await.is_err());
    eventually("the leader to notice", || async { (!cluster.node(old).leads()).then_some(()) }).await;
    let refused = cluster.node(old).propose(&put, SHORT_TIMEOUT).await;
    assert!(matches!(refused, Err(ConsensusError::NoQuorum | ConsensusError::NotLeader { .. })), "{refused:?}");
    cluster.put("a", "2").await;
    cluster.heal();
    cluster.wait_value(old, "a", "2").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lagging_node_catches_up_from_a_snapshot() {
    let mut cluster = Cluster::with(3, 40).await;
    let away = cluster.follower().await;
    cluster.stop(away).await;
    // Enough state for several snapshot chunks.
    let large = "x".repeat(1_000_000);
    for i in 0..5 {
        cluster.put(&format!("large{i}"), &large).await;
    }
    cluster.put_numbers("a", 200).await;
    // Purge the missed entries on both nodes, because either may be the leader when the third returns.
    for id in (1..=3).filter(|id| *id != away) {
        cluster.node(id).snapshot_now(TIMEOUT).await.unwrap();
        eventually("the log to be purged", || async { (cluster.node(id).status().purged_index > 100).then_some(()) })
            .await;
    }
    cluster.start(away).await.unwrap();
    cluster.wait_value(away, "a", "199").await;
    cluster.wait_restored(away, 100).await;
    assert!((0..5).all(|i| cluster.get(away, &format!("large{i}")).as_ref() == Some(&large)));
    // The node can also restart from the installed snapshot.
    cluster.stop(away).await;
    cluster.start(away).await.unwrap();
    cluster.wait_value(away, "a", "199").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_learner_becomes_a_voter_and_a_voter_is_removed() {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    cluster.start(4).await.unwrap();
    cluster.node(leader).set_learner(4, "http://host4:2380".into(), TIMEOUT).await.unwrap();
    cluster.put("a", "1").await;
    cluster.wait_value(4, "a", "1").await;
    assert_eq!(cluster.node(4).status().role, Role::Learner);
    cluster.start(5).await.unwrap();
    cluster.node(leader).set_learner(5, "http://host5:2380".into(), TIMEOUT).await.unwrap();
    cluster.node(leader).set_voters(vec![1, 2, 3, 4, 5], TIMEOUT).await.unwrap();
    eventually("five voters", || async { (cluster.node(5).status().voters.len() == 5).then_some(()) }).await;
    // Change a node's address.
    cluster.node(leader).set_learner(4, "http://elsewhere:2380".into(), TIMEOUT).await.unwrap();
    assert_eq!(cluster.node(leader).status().addresses[&4], "http://elsewhere:2380");
    // Five voters survive the loss of two.
    let gone: Vec<_> = (1..=5).filter(|id| *id != leader).take(2).collect();
    for id in &gone {
        cluster.isolate(*id);
    }
    cluster.put("a", "2").await;
    let rest: Vec<_> = (1..=5).filter(|id| !gone.contains(id)).collect();
    cluster.node(leader).set_voters(rest.clone(), TIMEOUT).await.unwrap();
    assert_eq!(cluster.node(leader).status().voters, rest);
    assert!(cluster.node(leader).status().learners.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leadership_is_handed_over_while_writes_go_on_and_none_is_lost() {
    // With five voters, the target needs more votes than its own and the old leader's.
    for voters in [3, 5] {
        let mut cluster = Cluster::of(voters).await;
        for round in 0..3 {
            let old = cluster.leader().await;
            let target = (1..=voters).find(|id| *id != old).unwrap();
            let writer = async {
                for i in 0..20 {
                    cluster.put(&format!("{round}-{i}"), "v").await;
                }
            };
            let transfer = async {
                let began = std::time::Instant::now();
                let new = cluster.node(old).transfer_leadership(Some(target), TIMEOUT).await.unwrap();
                println!("{voters} voters: {old} handed over to {new} in {:?}", began.elapsed());
                assert_eq!(new, target);
            };
            tokio::join!(writer, transfer);
            for i in 0..20 {
                cluster.wait_value(target, &format!("{round}-{i}"), "v").await;
            }
        }
        cluster.stop_all().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn transfer_to_ineligible_node_fails() {
    let mut cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    cluster.start(4).await.unwrap();
    cluster.node(leader).set_learner(4, "http://host4:2380".into(), TIMEOUT).await.unwrap();
    let learner = cluster.node(leader).transfer_leadership(Some(4), SHORT_TIMEOUT).await;
    assert!(matches!(learner, Err(ConsensusError::Membership(_))), "{learner:?}");
    let follower = (1..=3).find(|id| *id != leader).unwrap();
    let elsewhere = cluster.node(follower).transfer_leadership(None, SHORT_TIMEOUT).await;
    assert!(matches!(elsewhere, Err(ConsensusError::NotLeader { .. })), "{elsewhere:?}");
    assert_eq!(cluster.node(leader).transfer_leadership(Some(leader), TIMEOUT).await.unwrap(), leader);
    // A transfer to an isolated voter fails, and the leader stays.
    cluster.isolate(follower);
    let dead = cluster.node(leader).transfer_leadership(Some(follower), Duration::from_millis(500)).await;
    assert!(dead.is_err(), "{dead:?}");
    cluster.put("a", "1").await;
    assert_eq!(cluster.leader().await, leader);
}

/// If the node with the longer log waited for its own timeout, the cluster would have no leader for seconds.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voter_with_longer_log_campaigns_at_once() {
    let mut cluster = Cluster::empty(5_000);
    // Only node 2 has a short election timeout. The others would wait for minutes.
    cluster.adjust = |options| {
        let most = if options.dir.ends_with("2") { STEADY_ELECTION.1 } else { Duration::from_secs(400) };
        options.election = (STEADY_ELECTION.0, most);
    };
    cluster.bootstrap(3).await;
    cluster.put("a", "1").await;
    cluster.wait_value(2, "a", "1").await;
    let leader = cluster.leader().await;
    cluster.node(leader).transfer_leadership(Some(1), TIMEOUT).await.unwrap();
    cluster.isolate(2);
    cluster.put("a", "2").await;
    cluster.wait_value(3, "a", "2").await;
    cluster.stop(1).await;
    cluster.heal();
    eventually("node 3 to become the leader", || async {
        (cluster.node(3).status().role == Role::Leader).then_some(())
    })
    .await;
    cluster.put("a", "3").await;
    cluster.wait_value(2, "a", "3").await;
}

/// The old leader is then no voter in its own log, but the other node needs its vote and has the shorter log.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_that_restarts_during_its_own_removal_completes_it() {
    let mut cluster = Cluster::of(2).await;
    cluster.put("a", "1").await;
    let leader = cluster.leader().await;
    let other = leader % 2 + 1;
    cluster.isolate(other);
    assert!(cluster.node(leader).set_voters(vec![other], SHORT_TIMEOUT).await.is_err());
    let status = cluster.node(leader).status();
    assert!(status.voters == [other] && status.has_member(leader), "{status:?}");
    cluster.stop(leader).await;
    cluster.start(leader).await.unwrap();
    cluster.heal();
    eventually("the remaining voter to lead", || async { cluster.node(other).leads().then_some(()) }).await;
    cluster.node(other).propose(&put("a", "2"), TIMEOUT).await.unwrap();
    let has_left = || async { (!cluster.node(other).status().has_member(leader)).then_some(()) };
    eventually("the removal to be committed", has_left).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn read_succeeds_although_its_first_request_is_lost() {
    let cluster = Cluster::of(2).await;
    let written = cluster.put("a", "1").await;
    cluster.wait_value_on_all("a", "1").await;
    let leader = cluster.node(cluster.leader().await);
    cluster.drop_rpcs(RpcKind::Append);
    let mut read = std::pin::pin!(leader.read_index(TIMEOUT));
    assert!(tokio::time::timeout(Duration::from_millis(50), read.as_mut()).await.is_err());
    cluster.heal();
    assert!(read.await.unwrap() >= written.index);
}

/// Otherwise the follower would reject every append, and the leader would never learn why.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_reports_a_later_ballot_that_it_knows_only_from_a_heartbeat() {
    let cluster = Cluster::of(3).await;
    cluster.put("a", "1").await;
    let leader = cluster.leader().await;
    let (follower, term) = (cluster.node(leader % 3 + 1), cluster.node(leader).status().term);
    let heartbeat = postcard::to_vec(&(1u8, 9u64, term + 5, 0u64)).unwrap();
    follower.handle(RpcKind::Heartbeat, heartbeat.into()).await.unwrap();
    cluster.put("a", "2").await;
    eventually("the leader to learn of the later term", || async {
        (cluster.node(leader).status().term >= term + 5).then_some(())
    })
    .await;
    cluster.put("a", "3").await;
}

/// An append that timed out after one heartbeat interval would be resent forever, and block all later entries.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_value_on_slow_link_causes_no_election() {
    let cluster = Cluster::of(3).await;
    let before = cluster.leader().await;
    let term = cluster.node(before).status().term;
    // The value takes longer to send than the longest election timeout.
    cluster.slow_down(STEADY_ELECTION.1);
    let large = "x".repeat(1_400_000);
    // On a busy machine, the leader stops waiting for the entry before it is committed.
    let proposed = cluster.node(before).propose(&put("large", &large), TIMEOUT).await;
    assert!(matches!(proposed, Ok(_) | Err(ConsensusError::Timeout(_))), "{proposed:?}");
    cluster.put("after", "1").await;
    cluster.wait_value_on_all("large", &large).await;
    assert_eq!(cluster.node(before).status().term, term);
}

/// Without a pre-vote, the unreachable node would keep starting elections with higher terms and depose the leader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unreachable_node_does_not_depose_the_leader() {
    let cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let before = cluster.node(leader).status().term;
    let closed = leader % 3 + 1;
    cluster.block_incoming(closed);
    eventually("the node to lose its leader", || async {
        cluster.node(closed).status().leader.is_none().then_some(())
    })
    .await;
    for i in 0..100 {
        cluster.put(&format!("k{i}"), "v").await;
    }
    // Leave time for several pre-votes.
    tokio::time::sleep(STEADY_ELECTION.0 * 2).await;
    assert_eq!(cluster.node(closed).read_index(SHORT_TIMEOUT).await.ok(), None);
    cluster.heal();
    cluster.wait_value(closed, "k99", "v").await;
    let after = cluster.node(leader).status();
    assert_eq!((after.role, after.term), (Role::Leader, before), "the node's return causes no election");
}

/// The old leader has the longest log, another node has a higher term, and the third is dead. Unless the old leader
/// learns of that term and campaigns again, the two live nodes never elect a leader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leader_deposed_by_failed_election_campaigns_again() {
    let mut cluster = Cluster::of(3).await;
    cluster.put("a", "1").await;
    let old = cluster.leader().await;
    let before = cluster.node(old).status().term;
    let others = [old % 3 + 1, (old + 1) % 3 + 1];
    cluster.drop_rpcs(RpcKind::Vote);
    cluster.isolate(old);
    assert!(
        cluster.node(old).propose(&put("a", "2"), SHORT_TIMEOUT).await.is_err(),
        "the entry is only in the old leader's log"
    );
    let candidate = eventually("another node to start an election", || async {
        let campaigning = others.into_iter().find(|id| cluster.node(*id).status().term > before);
        campaigning.filter(|_| !cluster.node(old).leads())
    })
    .await;
    let third = others.into_iter().find(|id| *id != candidate).unwrap();
    cluster.stop(third).await;
    cluster.heal();
    cluster.put("b", "1").await;
    assert_eq!(cluster.get(old, "a").as_deref(), Some("2"), "the node with the longer log was elected");
}

/// Obeying an old leader's take-over request would replace the current leader while its lease is still valid.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stale_take_over_request_is_refused() {
    let cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let before = cluster.node(leader).status().term;
    let other = leader % 3 + 1;
    let request = |term: u64, by: u64| postcard::to_vec(&(1u8, term, by)).unwrap().into();
    for (term, by) in [(before - 1, leader), (before, other)] {
        let refused = cluster.node(other).handle(RpcKind::TakeOver, request(term, by)).await;
        assert!(matches!(refused, Err(ConsensusError::NotLeader { .. })), "{refused:?}");
    }
    cluster.put("a", "1").await;
    assert_eq!((cluster.leader().await, cluster.node(leader).status().term), (leader, before));
}

/// A commit notice is an ordinary append. It may arrive late, come from a deposed leader, or arrive before its entry.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stale_or_wrong_commit_notice_is_harmless() {
    let cluster = Cluster::of(3).await;
    let leader = cluster.leader().await;
    let proposed = cluster.put("a", "1").await;
    let follower = if leader == 1 { 2 } else { 1 };
    let notice = |proposed: &ProposalResult| cluster.node(leader).commit_notice(proposed).unwrap();
    let take = async |index, notice| cluster.node(follower).handle_commit_notice(index, notice).await.unwrap();
    take(proposed.index, notice(&proposed)).await;
    cluster.wait_value(follower, "a", "1").await;
    // Notices from an earlier leader, for a missing entry, and a duplicate.
    for (claimed, notice_index) in [
        (ProposalResult { term: 0, index: 2, ..proposed.clone() }, proposed.index + 1),
        (ProposalResult { index: proposed.index + 100, ..proposed.clone() }, proposed.index + 2),
        (proposed.clone(), proposed.index + 3),
    ] {
        take(notice_index, notice(&claimed)).await;
    }
    cluster.put("a", "2").await;
    cluster.wait_value(follower, "a", "2").await;
    assert_eq!(cluster.node(follower).status().fatal, None);
    assert!(cluster.node(follower).handle_commit_notice(u64::MAX, "?".into()).await.is_err());
}
