use std::time::Duration;

use autoradio_machine::{Event, EventKind, KeyValue};
use tokio::{sync::mpsc, time::timeout};

use super::*;
use crate::event_batches::Batches;

const TIMEOUT: Duration = Duration::from_secs(10);

fn change(keys: &[&str], revision: Revision) -> Arc<Batch> {
    let event = |key: &&str| {
        let kv = KeyValue { key: (*key).to_owned().into(), mod_revision: revision, ..KeyValue::default() };
        Event { kind: EventKind::Put, kv, prev_kv: None }
    };
    Batches::default().add(&keys.iter().map(event).collect::<Vec<_>>(), revision)
}

fn listen(subscriber: &mut Subscriber, id: i64, key: &str, end: &str) {
    subscriber.add_range(id, &Bytes::copy_from_slice(key.as_bytes()), &Bytes::copy_from_slice(end.as_bytes()));
}

/// One event must not wake all of 20,000 streams, regardless of what they watch.
#[tokio::test]
async fn only_matching_subscribers_are_notified() {
    let subscribers = Arc::new(Subscribers::default());
    let (mut one, mut other) = (subscribers.register(None), subscribers.register(None));
    listen(&mut one, 7, "a", "");
    listen(&mut one, 8, "b/", "b0");
    listen(&mut other, 1, "c", "");
    subscribers.notify(vec![change(&["a", "b/x", "d"], 5)]).await;
    assert!(timeout(TIMEOUT, one.notified()).await.is_ok());
    assert!(timeout(Duration::ZERO, other.notified()).await.is_err(), "the other subscriber is not woken");
    let (received, nothing) = (one.take(), other.take());
    assert_eq!((received.notices[0].ids.clone(), received.missed, received.through), ([7, 8].into(), None, 5));
    assert_eq!((nothing.notices.len(), nothing.missed, nothing.through), (0, None, 5));
    one.remove_range(7);
    subscribers.notify(vec![change(&["a"], 6), change(&["c"], 7)]).await;
    assert_eq!((one.take().notices.len(), other.take().first_revision()), (0, Some(7)));
    drop((one, other));
    assert!(!subscribers.any());
}

#[tokio::test]
async fn stalled_subscriber_is_bounded_and_learns_what_it_missed() {
    let subscribers = Arc::new(Subscribers::default());
    let mut subscriber = subscribers.register(None);
    listen(&mut subscriber, 0, "a", "");
    let first = i64::try_from(HUB_BATCHES).expect("the limit fits an i64");
    for revision in 0..first + 50 {
        subscribers.notify(vec![change(&["a"], revision)]).await;
    }
    let updates = subscriber.take();
    assert_eq!((updates.notices.len(), updates.missed, updates.through), (HUB_BATCHES, Some(first), first + 49));
    subscribers.notify(vec![Batch::without_events(None, 900, 950)]).await;
    let updates = subscriber.take();
    assert_eq!((updates.first_revision(), updates.missed), (Some(900), Some(900)), "anything may have changed");
}

/// With one match per key and watch, deleting ten thousand keys under a thousand watches would take half a gigabyte.
#[tokio::test]
async fn each_watch_matches_a_batch_once() {
    let subscribers = Arc::new(Subscribers::default());
    let mut subscriber = subscribers.register(None);
    let watches = 5_000;
    (0..watches).for_each(|id| listen(&mut subscriber, id, "dir/", "dir0"));
    let keys: Vec<String> = (0..10_000).map(|number| format!("dir/{number}")).collect();
    let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
    let mut found = Vec::new();
    let batch = change(&keys, 5);
    subscribers.registry().index.find(&sorted(batch.keys.as_ref().expect("the batch lists its keys")), &mut found);
    assert_eq!(found.len(), 5_000);
    subscribers.notify(vec![batch]).await;
    let received = subscriber.take();
    assert_eq!((received.notices.len(), received.notices[0].ids.len()), (1, 5_000));
}

/// Without the bound, streams whose clients do not read would keep 256 notices for every watch.
#[tokio::test]
async fn queued_notices_are_bounded_and_released_on_drop() {
    let subscribers = Arc::new(Subscribers::default());
    let mut stalled: Vec<Subscriber> = (0..5).map(|_| subscribers.register(None)).collect();
    for subscriber in &mut stalled {
        (0..1_000).for_each(|id| listen(subscriber, id, "a", ""));
    }
    for revision in 0..80 {
        subscribers.notify(vec![change(&["a"], revision)]).await;
    }
    let kept = subscribers.queued.load(Ordering::Relaxed);
    assert!((NOTICES_MAX..NOTICES_MAX + 1_000).contains(&kept), "{kept}");
    let updates = stalled[0].take();
    assert!(updates.missed.is_some() && updates.through == 79, "the rest must be read from the store");
    drop(stalled);
    assert_eq!(subscribers.queued.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn subscribers_are_woken_grouped_by_connection() {
    let subscribers = Arc::new(Subscribers::default());
    let (sender, mut received) = mpsc::unbounded_channel();
    let at = |port| Some(SocketAddr::from(([127, 0, 0, 1], port)));
    let waiting = Arc::new(AtomicUsize::new(0));
    for number in 0..300_u16 {
        // Simulate a client that uses its connections round-robin.
        let (connection, sender, waiting) = (number % 3, sender.clone(), waiting.clone());
        let mut subscriber = subscribers.register(at(connection));
        listen(&mut subscriber, 0, "\0", "\0");
        tokio::spawn(async move {
            waiting.fetch_add(1, Ordering::Relaxed);
            loop {
                subscriber.notified().await;
                if sender.send((connection, number)).is_err() {
                    return;
                }
            }
        });
    }
    while waiting.load(Ordering::Relaxed) < 300 {
        tokio::task::yield_now().await;
    }
    for revision in 0..2 {
        subscribers.notify(vec![change(&["x"], revision)]).await;
        let mut order = Vec::new();
        while order.len() < 300 {
            order.push(
                timeout(TIMEOUT, received.recv())
                    .await
                    .expect("all subscribers are woken")
                    .expect("the tasks are alive"),
            );
        }
        assert!(order.is_sorted(), "{order:?}");
    }
}
