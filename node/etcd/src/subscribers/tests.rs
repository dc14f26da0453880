use std::time::Duration;

use autoradio_machine::{Event, EventKind, KeyValue};
use tokio::{sync::mpsc, time::timeout};

use super::*;
use crate::event_batches::Batches;

const LIMIT: Duration = Duration::from_secs(10);

fn change(keys: &[&str], revision: Revision) -> Arc<Batch> {
    let event = |key: &&str| {
        let kv = KeyValue { key: (*key).to_owned().into(), mod_revision: revision, ..KeyValue::default() };
        Event { kind: EventKind::Put, kv, prev_kv: None }
    };
    Batches::default().add(&keys.iter().map(event).collect::<Vec<_>>(), revision)
}

fn listen(ear: &mut Subscriber, id: i64, key: &str, end: &str) {
    ear.listen(id, &Bytes::copy_from_slice(key.as_bytes()), &Bytes::copy_from_slice(end.as_bytes()));
}

/// One event must not wake all of 20,000 streams, regardless of what they watch.
#[tokio::test]
async fn who_is_not_concerned_is_not_told_and_misses_nothing() {
    let ears = Arc::new(Subscribers::default());
    let (mut one, mut other) = (ears.hang(None), ears.hang(None));
    listen(&mut one, 7, "a", "");
    listen(&mut one, 8, "b/", "b0");
    listen(&mut other, 1, "c", "");
    ears.tell(vec![change(&["a", "b/x", "d"], 5)]).await;
    assert!(timeout(LIMIT, one.rung()).await.is_ok());
    assert!(timeout(Duration::ZERO, other.rung()).await.is_err(), "the other subscriber is not woken");
    let (heard, nothing) = (one.take(), other.take());
    assert_eq!((heard.notices[0].ids.clone(), heard.missed, heard.through), ([7, 8].into(), None, 5));
    assert_eq!((nothing.notices.len(), nothing.missed, nothing.through), (0, None, 5));
    one.ignore(7);
    ears.tell(vec![change(&["a"], 6), change(&["c"], 7)]).await;
    assert_eq!((one.take().notices.len(), other.take().from()), (0, Some(7)));
    drop((one, other));
    assert!(!ears.any());
}

#[tokio::test]
async fn who_takes_nothing_keeps_a_bounded_amount_and_learns_what_it_missed() {
    let ears = Arc::new(Subscribers::default());
    let mut ear = ears.hang(None);
    listen(&mut ear, 0, "a", "");
    let first = i64::try_from(HUB_BATCHES).expect("the limit fits an i64");
    for revision in 0..first + 50 {
        ears.tell(vec![change(&["a"], revision)]).await;
    }
    let news = ear.take();
    assert_eq!((news.notices.len(), news.missed, news.through), (HUB_BATCHES, Some(first), first + 49));
    ears.tell(vec![Batch::without_events(None, 900, 950)]).await;
    let news = ear.take();
    assert_eq!((news.from(), news.missed), (Some(900), Some(900)), "anything may have changed");
}

/// With one match per key and watch, deleting ten thousand keys under a thousand watches would take half a gigabyte.
#[tokio::test]
async fn many_changes_concern_many_once() {
    let ears = Arc::new(Subscribers::default());
    let mut ear = ears.hang(None);
    let watches = 5_000;
    (0..watches).for_each(|id| listen(&mut ear, id, "dir/", "dir0"));
    let keys: Vec<String> = (0..10_000).map(|number| format!("dir/{number}")).collect();
    let keys: Vec<&str> = keys.iter().map(String::as_str).collect();
    let mut found = Vec::new();
    let batch = change(&keys, 5);
    ears.hung().index.find(&sorted(batch.keys.as_ref().expect("the batch lists its keys")), &mut found);
    assert_eq!(found.len(), 5_000);
    ears.tell(vec![batch]).await;
    let heard = ear.take();
    assert_eq!((heard.notices.len(), heard.notices[0].ids.len()), (1, 5_000));
}

/// Otherwise streams whose clients do not read would keep 256 notices for every watch.
#[tokio::test]
async fn what_nobody_takes_is_bounded_in_all_and_counts_no_more_when_its_ear_is_gone() {
    let ears = Arc::new(Subscribers::default());
    let mut deaf: Vec<Subscriber> = (0..5).map(|_| ears.hang(None)).collect();
    for ear in &mut deaf {
        (0..1_000).for_each(|id| listen(ear, id, "a", ""));
    }
    for revision in 0..80 {
        ears.tell(vec![change(&["a"], revision)]).await;
    }
    let kept = ears.untaken.load(Ordering::Relaxed);
    assert!((NOTICES_MAX..NOTICES_MAX + 1_000).contains(&kept), "{kept}");
    let news = deaf[0].take();
    assert!(news.missed.is_some() && news.through == 79, "the rest must be read from the store");
    drop(deaf);
    assert_eq!(ears.untaken.load(Ordering::Relaxed), 0);
}

#[tokio::test]
async fn all_who_are_concerned_hear_of_it_those_of_a_connection_together() {
    let ears = Arc::new(Subscribers::default());
    let (sender, mut heard) = mpsc::unbounded_channel();
    let at = |port| Some(SocketAddr::from(([127, 0, 0, 1], port)));
    let waiting = Arc::new(AtomicUsize::new(0));
    for number in 0..300_u16 {
        // Simulate a client that uses its connections round-robin.
        let (connection, sender, waiting) = (number % 3, sender.clone(), waiting.clone());
        let mut ear = ears.hang(at(connection));
        listen(&mut ear, 0, "\0", "\0");
        tokio::spawn(async move {
            waiting.fetch_add(1, Ordering::Relaxed);
            loop {
                ear.rung().await;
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
        ears.tell(vec![change(&["x"], revision)]).await;
        let mut order = Vec::new();
        while order.len() < 300 {
            order.push(
                timeout(LIMIT, heard.recv()).await.expect("all subscribers are woken").expect("the tasks are alive"),
            );
        }
        assert!(order.is_sorted(), "{order:?}");
    }
}

//~ LIMIT>TIMEOUT ear>subscriber ears>subscribers deaf>stalled heard>received news>updates who_is_not_concerned_is_not_told_and_misses_nothing>only_matching_subscribers_are_notified who_takes_nothing_keeps_a_bounded_amount_and_learns_what_it_missed>stalled_subscriber_is_bounded_and_learns_what_it_missed many_changes_concern_many_once>each_watch_matches_a_batch_once what_nobody_takes_is_bounded_in_all_and_counts_no_more_when_its_ear_is_gone>queued_notices_are_bounded_and_released_on_drop all_who_are_concerned_hear_of_it_those_of_a_connection_together>subscribers_are_woken_grouped_by_connection
