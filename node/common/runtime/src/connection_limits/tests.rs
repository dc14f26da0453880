use std::{
    pin::pin,
    task::{Context, Waker},
};

use super::*;

fn ip(text: &str) -> Option<IpAddr> {
    Some(text.parse().expect("the address is valid"))
}

async fn admit(limiter: &ConnectionLimiter, from: &str) -> ConnectionPermit {
    limiter.admit(ip(from)).await.expect("a slot is available")
}

fn is_evicted(permit: &ConnectionPermit) -> bool {
    pin!(permit.evicted()).poll(&mut Context::from_waker(Waker::noop())).is_ready()
}

/// Returns the indexes of the evicted connections.
fn evicted_indexes(permits: &[&ConnectionPermit]) -> Vec<usize> {
    (0..permits.len()).filter(|index| is_evicted(permits[*index])).collect()
}

#[tokio::test]
async fn oldest_idle_connection_is_evicted_and_busy_one_is_not() {
    let limiter = ConnectionLimiter::new(3);
    let (one, two, three) = (admit(&limiter, "::1").await, admit(&limiter, "::1").await, admit(&limiter, "::1").await);
    let work = one.begin_request().expect("the connection is not evicted");
    let _four = admit(&limiter, "::1").await;
    assert_eq!(evicted_indexes(&[&one, &two, &three]), [1]);
    assert!(two.begin_request().is_none() && !two.pin(), "an evicted connection cannot start a request or be pinned");
    assert!(three.pin());
    drop(work);
    // The first connection was active recently, so the fourth is evicted instead.
    let _five = admit(&limiter, "::1").await;
    assert_eq!(evicted_indexes(&[&one, &three, &_four]), [2]);
}

#[tokio::test]
async fn network_with_most_idle_connections_is_evicted_first() {
    let limiter = ConnectionLimiter::new(4);
    let alone = admit(&limiter, "192.0.2.1").await;
    let many = [admit(&limiter, "2001:db8::1").await, admit(&limiter, "2001:db8:0:1::1").await];
    let third = admit(&limiter, "2001:db8:0:2::1").await;
    let _newcomer = admit(&limiter, "192.0.2.3").await;
    assert_eq!(
        evicted_indexes(&[&alone, &many[0], &many[1], &third]),
        [1],
        "the oldest connection is spared because its network has only one"
    );
}

#[tokio::test]
async fn connection_is_refused_while_all_are_busy() {
    let limiter = ConnectionLimiter::with_network_limit(3, 2);
    let (one, two) = (admit(&limiter, "192.0.2.1").await, admit(&limiter, "192.0.2.1").await);
    let requests = [one.begin_request(), two.begin_request()];
    assert_eq!(
        limiter.admit(ip("::ffff:192.0.2.1")).await.err(),
        Some(LimitReached::Network(2)),
        "IPv4-mapped counts as IPv4"
    );
    let three = admit(&limiter, "192.0.2.2").await;
    assert!(three.pin());
    assert_eq!(limiter.admit(ip("192.0.2.3")).await.err(), Some(LimitReached::All(3)));
    drop(requests);
    let four = admit(&limiter, "192.0.2.1").await;
    assert_eq!(evicted_indexes(&[&one, &two]).len(), 1, "the network evicts one of its own connections");
    drop((one, two, three, four));
    assert!(limiter.table().is_empty());
}

#[tokio::test]
async fn flood_of_idle_connections_evicts_only_itself() {
    let limiter = ConnectionLimiter::new(100);
    let known = admit(&limiter, "192.0.2.1").await;
    let mut flood = Vec::new();
    for number in 0..1_000 {
        flood.push(admit(&limiter, "198.51.100.1").await);
        if number % 50 == 49 {
            // Close the evicted connections.
            flood.retain(|permit| !is_evicted(permit));
        }
    }
    assert!(!is_evicted(&known));
    drop(flood);
    drop(known);
    assert!(limiter.table().is_empty());
}

#[tokio::test]
async fn admission_waits_for_evicted_connections_to_close() {
    let limiter = ConnectionLimiter::new(1);
    let mut stuck = Vec::new();
    for _ in 0..=64 {
        stuck.push(admit(&limiter, "192.0.2.1").await);
    }
    assert!(matches!(limiter.table().admit(None), Admission::Wait), "too many evicted connections are still open");
    let (entered, ()) = tokio::join!(limiter.admit(ip("192.0.2.1")), async { drop(stuck.remove(0)) });
    assert!(entered.is_ok());
}

#[tokio::test(start_paused = true)]
async fn connection_is_idle_after_timeout_without_requests() {
    let (limiter, limit) = (ConnectionLimiter::new(1), Duration::from_millis(160));
    let permit = admit(&limiter, "::1").await;
    let long = permit.begin_request();
    assert!(timeout(limit * 3, permit.idle(limit)).await.is_err(), "a request is in flight");
    drop(long);
    let began = tokio::time::Instant::now();
    let mut last = began;
    let short = async {
        for _ in 0..20 {
            sleep(limit / 16).await;
            drop(permit.begin_request());
            last = tokio::time::Instant::now();
        }
        std::future::pending::<()>().await;
    };
    tokio::select! { () = permit.idle(limit) => {}, () = short => {} }
    assert!(last.duration_since(began) >= limit, "short requests restart the idle timeout");
}
