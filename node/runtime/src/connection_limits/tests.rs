use std::{
    pin::pin,
    task::{Context, Waker},
};

use super::*;

fn ip(text: &str) -> Option<IpAddr> {
    Some(text.parse().expect("the address is valid"))
}

async fn enter(door: &ConnectionLimits, from: &str) -> Guest {
    door.enter(ip(from)).await.expect("a slot is available")
}

fn is_told(guest: &Guest) -> bool {
    pin!(guest.must_go()).poll(&mut Context::from_waker(Waker::noop())).is_ready()
}

/// Returns the indexes of the evicted connections.
fn told(guests: &[&Guest]) -> Vec<usize> {
    (0..guests.len()).filter(|index| is_told(guests[*index])).collect()
}

#[tokio::test]
async fn the_oldest_silent_one_gives_way_and_one_at_work_does_not() {
    let door = ConnectionLimits::new(3);
    let (one, two, three) = (enter(&door, "::1").await, enter(&door, "::1").await, enter(&door, "::1").await);
    let work = one.work().expect("the connection is not evicted");
    let _four = enter(&door, "::1").await;
    assert_eq!(told(&[&one, &two, &three]), [1]);
    assert!(two.work().is_none() && !two.stay(), "an evicted connection cannot start a request or be pinned");
    assert!(three.stay());
    drop(work);
    // The first connection was active recently, so the fourth is evicted instead.
    let _five = enter(&door, "::1").await;
    assert_eq!(told(&[&one, &three, &_four]), [2]);
}

#[tokio::test]
async fn the_network_with_most_silent_connections_gives_way_first() {
    let door = ConnectionLimits::new(4);
    let alone = enter(&door, "192.0.2.1").await;
    let many = [enter(&door, "2001:db8::1").await, enter(&door, "2001:db8:0:1::1").await];
    let third = enter(&door, "2001:db8:0:2::1").await;
    let _newcomer = enter(&door, "192.0.2.3").await;
    assert_eq!(
        told(&[&alone, &many[0], &many[1], &third]),
        [1],
        "the oldest connection is spared because its network has only one"
    );
}

#[tokio::test]
async fn when_all_are_at_work_there_is_no_place_until_one_has_gone() {
    let door = ConnectionLimits::with_networks(3, 2);
    let (one, two) = (enter(&door, "192.0.2.1").await, enter(&door, "192.0.2.1").await);
    let works = [one.work(), two.work()];
    assert_eq!(door.enter(ip("::ffff:192.0.2.1")).await.err(), Some(Full::Network(2)), "IPv4-mapped counts as IPv4");
    let three = enter(&door, "192.0.2.2").await;
    assert!(three.stay());
    assert_eq!(door.enter(ip("192.0.2.3")).await.err(), Some(Full::All(3)));
    drop(works);
    let four = enter(&door, "192.0.2.1").await;
    assert_eq!(told(&[&one, &two]).len(), 1, "the network evicts one of its own connections");
    drop((one, two, three, four));
    assert!(door.table().is_empty());
}

#[tokio::test]
async fn a_flood_of_silent_ones_is_in_its_own_way() {
    let door = ConnectionLimits::new(100);
    let known = enter(&door, "192.0.2.1").await;
    let mut flood = Vec::new();
    for number in 0..1_000 {
        flood.push(enter(&door, "198.51.100.1").await);
        if number % 50 == 49 {
            // Close the evicted connections.
            flood.retain(|guest| !is_told(guest));
        }
    }
    assert!(!is_told(&known));
    drop(flood);
    drop(known);
    assert!(door.table().is_empty());
}

#[tokio::test]
async fn those_who_do_not_go_are_waited_for() {
    let door = ConnectionLimits::new(1);
    let mut stuck = Vec::new();
    for _ in 0..=64 {
        stuck.push(enter(&door, "192.0.2.1").await);
    }
    assert!(matches!(door.table().enter(None), Entry::Soon), "too many evicted connections are still open");
    let (entered, ()) = tokio::join!(door.enter(ip("192.0.2.1")), async { drop(stuck.remove(0)) });
    assert!(entered.is_ok());
}

#[tokio::test]
async fn a_connection_is_idle_when_nothing_was_under_way_for_long() {
    let (door, limit) = (ConnectionLimits::new(1), Duration::from_millis(160));
    let guest = enter(&door, "::1").await;
    let long = guest.work();
    assert!(timeout(limit * 3, guest.idle(limit)).await.is_err(), "a request is in flight");
    drop(long);
    let began = tokio::time::Instant::now();
    let mut last = began;
    let short = async {
        for _ in 0..20 {
            sleep(limit / 16).await;
            drop(guest.work());
            last = tokio::time::Instant::now();
        }
        std::future::pending::<()>().await;
    };
    tokio::select! { () = guest.idle(limit) => {}, () = short => {} }
    assert!(last.duration_since(began) >= limit, "short requests restart the idle timeout");
}

//~ enter>admit door>limiter guest>permit guests>permits is_told>is_evicted told>evicted_indexes works>requests the_oldest_silent_one_gives_way_and_one_at_work_does_not>oldest_idle_connection_is_evicted_and_busy_one_is_not the_network_with_most_silent_connections_gives_way_first>network_with_most_idle_connections_is_evicted_first when_all_are_at_work_there_is_no_place_until_one_has_gone>connection_is_refused_while_all_are_busy a_flood_of_silent_ones_is_in_its_own_way>flood_of_idle_connections_evicts_only_itself those_who_do_not_go_are_waited_for>admission_waits_for_evicted_connections_to_close a_connection_is_idle_when_nothing_was_under_way_for_long>connection_is_idle_after_timeout_without_requests
