use tokio::time::{Instant, advance};

use super::*;
use crate::timeouts::UnresponsiveTransport;

const LEASE: Duration = Duration::from_millis(500);

fn quorum() -> Quorum {
    quorum_at(Duration::ZERO, LEASE)
}

fn quorum_at(round_trip: Duration, election: Duration) -> Quorum {
    let options = Options {
        election: (election, election + Duration::from_millis(300)),
        clock: Clock::Tokio(Instant::now()),
        ..Options::new("".into())
    };
    Quorum::new(&options, Arc::new(UnresponsiveTransport(round_trip)), Some((2, 9)))
}

fn leader(voter_sets: Vec<Vec<NodeId>>) -> RaftStatus {
    RaftStatus { node_id: 1, role: Role::Leader, term: 3, leader: Some(1), voter_sets, ..RaftStatus::default() }
}

/// A leader that was paused for seconds must not trust old acknowledgements, or it would renew a lock's expired lease.
#[tokio::test(start_paused = true)]
async fn lease_lasts_as_long_as_the_majority_promise() {
    let (quorum, status) = (quorum(), leader(vec![vec![1, 2, 3]]));
    advance(LEASE * 9).await;
    assert!(!quorum.has_lease(&status) && !quorum.has_live_leader(&status), "no node has responded");
    assert!(quorum.may_vote((3, 1), true));
    assert!(!quorum.has_lease(&status) && quorum.has_live_leader(&status), "a new leader is live but has no lease yet");
    quorum.record_ack(3, 2, quorum.now());
    assert!(quorum.has_lease(&status));
    advance(LEASE).await;
    assert!(!quorum.has_lease(&status), "the others may have elected a new leader");
    assert!(quorum.has_live_leader(&status), "the leader does not count as lost yet");
    advance(LEASE * 3).await;
    assert!(!quorum.has_live_leader(&status));
    quorum.record_ack(2, 3, quorum.now());
    assert!(!quorum.has_live_leader(&status), "an acknowledgement from an earlier term does not count");
}

#[tokio::test(start_paused = true)]
async fn lease_counts_from_send_time_and_needs_both_voter_sets() {
    let quorum = quorum();
    let sent_at = quorum.now();
    advance(LEASE).await;
    quorum.record_ack(3, 2, sent_at);
    assert!(!quorum.has_lease(&leader(vec![vec![1, 2, 3]])), "the acknowledgement arrived too late");
    quorum.record_ack(3, 2, quorum.now());
    assert!(quorum.has_lease(&leader(vec![vec![1, 2, 3]])));
    let joint = leader(vec![vec![1, 2, 3], vec![1, 4, 5]]);
    assert!(!quorum.has_lease(&joint));
    quorum.record_ack(3, 5, quorum.now());
    assert!(quorum.has_lease(&joint));
    assert!(quorum.has_lease(&leader(vec![vec![1]])), "a single voter is a majority");
}

#[tokio::test(start_paused = true)]
async fn transfer_discards_acknowledgements() {
    let (quorum, status) = (quorum(), leader(vec![vec![1, 2, 3]]));
    quorum.record_ack(3, 2, quorum.now());
    let transfer = quorum.begin_transfer(3);
    quorum.record_ack(3, 2, quorum.now());
    assert!(!quorum.has_lease(&status));
    drop(transfer);
    assert!(!quorum.is_followed(&status));
    quorum.record_ack(3, 2, quorum.now());
    assert!(quorum.is_followed(&status), "the node still leads after a failed transfer");
    let next = RaftStatus { term: 4, ..status };
    quorum.record_ack(4, 2, quorum.now());
    assert!(quorum.has_lease(&next));
}

/// A restarted node must not renew the lease of an isolated old leader that it has helped to replace.
#[tokio::test(start_paused = true)]
async fn restarted_node_rejects_leaders_older_than_its_vote() {
    let quorum = quorum();
    assert!(!quorum.accept_leader((2, 8)) && !quorum.accept_leader((1, 9)) && quorum.accept_leader((2, 9)));
}

/// The target of an abandoned transfer can still be elected seconds later, despite the voters' newer promises.
#[tokio::test(start_paused = true)]
async fn attempted_transfer_disables_the_lease_for_the_term() {
    let (quorum, status) = (quorum(), leader(vec![vec![1, 2, 3]]));
    drop(quorum.begin_transfer(3));
    quorum.record_ack(3, 2, quorum.now());
    assert!(quorum.is_followed(&status) && !quorum.has_lease(&status));
}

/// A leader that returns between a pre-vote and the vote must not block the vote, or the cluster would have no leader.
#[tokio::test(start_paused = true)]
async fn old_leader_is_ignored_during_an_election() {
    let quorum = quorum();
    advance(LEASE * 2).await;
    assert!(quorum.accept_leader((3, 1)) && !quorum.ignore_leader(2, LEASE), "a live leader is not ignored");
    advance(LEASE * 2).await;
    assert!(quorum.ignore_leader(2, LEASE));
    assert!(!quorum.accept_leader((3, 1)) && quorum.is_ignoring((3, 1)) && quorum.may_vote((4, 2), false));
    assert!(quorum.accept_leader((4, 2)), "the new leader is accepted");
    advance(LEASE * 2).await;
    assert!(quorum.ignore_leader(3, LEASE));
    advance(LEASE).await;
    assert!(quorum.accept_leader((4, 2)), "the leader is accepted again if no election follows");
    advance(LEASE * 2).await;
    assert!(quorum.ignore_leader(3, LEASE));
    quorum.stop_ignoring_leader();
    assert!(quorum.accept_leader((4, 2)));
}

/// If a failed candidate deposes the leader, the voters need not wait out their promise before they re-elect that
/// leader.
#[tokio::test(start_paused = true)]
async fn promise_does_not_block_reelection_of_the_same_leader() {
    let quorum = quorum();
    advance(LEASE * 2).await;
    assert!(quorum.accept_leader((3, 1)));
    assert!(quorum.is_promised(2) && !quorum.is_promised(1));
    assert!(!quorum.may_vote((4, 2), false) && quorum.may_vote((5, 1), false) && quorum.accept_leader((5, 1)));
    assert!(quorum.may_vote((6, 2), true), "a transfer overrides the promise");
    assert!(quorum.is_promised(1), "this node has voted for another since");
}

#[tokio::test(start_paused = true)]
async fn live_leader_blocks_votes_and_a_vote_blocks_older_leaders() {
    let quorum = quorum();
    assert!(!quorum.may_vote((4, 1), false), "the node may have made a promise before its restart");
    advance(LEASE * 2).await;
    assert!(quorum.accept_leader((3, 1)));
    assert!(!quorum.is_leader_timed_out() && !quorum.may_vote((4, 2), false));
    assert!(quorum.accept_leader((3, 1)), "a refused vote changes nothing");
    assert!(quorum.may_vote((4, 2), true), "a transfer overrides the promise");
    assert!(!quorum.accept_leader((3, 1)) && quorum.accept_leader((4, 2)));
    advance(LEASE * 2).await;
    assert!(quorum.is_leader_timed_out() && quorum.may_vote((5, 1), false));
}

/// openraft allows two leaders in one term: the higher node id succeeds the lower. The first leader must not regain its
/// lease after a pause.
#[tokio::test(start_paused = true)]
async fn higher_ballot_wins_within_a_term() {
    let quorum = quorum();
    advance(LEASE * 2).await;
    assert!(quorum.may_vote((4, 1), false) && quorum.accept_leader((4, 1)));
    advance(LEASE * 2).await;
    assert!(quorum.may_vote((4, 2), false));
    assert!(!quorum.accept_leader((4, 1)) && quorum.accept_leader((4, 2)));
    assert!(!quorum.accept_leader((3, 3)) && quorum.accept_leader((5, 1)) && !quorum.accept_leader((4, 2)));
}

/// The lease must not grow: other nodes may have measured a shorter round trip or configured a shorter timeout, and a
/// restarted voter forgets its measurements.
#[tokio::test(start_paused = true)]
async fn distance_and_configuration_lengthen_promises_but_not_the_lease() {
    for (rtt_ms, configured_ms, timeout_ms) in [(400, 500, 1_300), (0, 2_000, 2_000), (400, 1_000, 1_300)] {
        let at = || quorum_at(Duration::from_millis(rtt_ms), Duration::from_millis(configured_ms));
        let (voter, leading) = (at(), at());
        let status = RaftStatus { voters: vec![1, 2, 3], ..leader(vec![vec![1, 2, 3]]) };
        assert_eq!(voter.election_timeout(), LEASE, "the voter has seen no leader yet");
        assert!(voter.accept_leader((3, 1)));
        leading.record_ack(3, 2, leading.now());
        advance(LEASE).await;
        assert!(leading.is_followed(&status) && !leading.has_lease(&status));
        advance(Duration::from_millis(timeout_ms) - LEASE).await;
        assert!(voter.is_promised(2));
        advance(Duration::from_millis(1)).await;
        assert!(!voter.is_promised(2) && voter.is_leader_timed_out());
    }
}
