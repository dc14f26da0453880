use autoradio_machine::MountName;

use super::{ledger::ENDED_MAX, *};

struct Anonymous;

impl Identify for Anonymous {
    fn is_ready(&self) -> bool {
        true
    }

    fn last_key_change_ms(&self, _: u64) -> Option<u64> {
        None
    }

    fn identity(&self, _: &Client, _: u64) -> Option<Identity> {
        Some(Identity { listener: 7, earlier: None, player: "VLC", country: None })
    }

    fn bytes_per_s(&self, _: &MountName) -> u32 {
        16_000
    }

    fn burst_ms(&self, _: &MountName) -> u16 {
        5_000
    }
}

fn started() -> Observer {
    let observer = Observer::default();
    observer.identify_with(Anonymous);
    observer.start(0);
    observer
}

fn listen(observer: &Observer, start_ms: u64) -> PartGuard {
    let client = Client { ip: [192, 0, 2, 1].into(), user_agent: "VLC/3".into() };
    observer.listening(&MountName::parse("/a").unwrap(), start_ms, client, Way::Http)
}

/// The start, the end and the bytes of each listener part in the next batch.
fn drained(observer: &Observer) -> Vec<(u64, Option<u64>, u64)> {
    let span = |part: Part| match part.subject {
        Subject::Listening(listening) => Some((part.start_ms, part.end_ms, listening.bytes)),
        _ => None,
    };
    observer.drain().unwrap().parts.into_iter().filter_map(span).collect()
}

#[test]
fn part_is_reported_only_when_it_opens_and_when_it_ends() {
    let observer = started();
    let mut part = listen(&observer, 1_000);
    assert_eq!(drained(&observer), [(1_000, None, 0)]);
    part.add_bytes(500);
    assert_eq!(drained(&observer), []);
    part.set_end(3_000);
    drop(part);
    assert_eq!(drained(&observer), [(1_000, Some(3_000), 500)]);
}

#[test]
fn probable_end_applies_only_if_the_part_ends_soon() {
    for (dropped_ms, expected_s) in [(12_000, 10), (60_000, 60)] {
        let observer = started();
        observer.set_clock(1_000);
        observer.follow_jump(observer.pending_jump_ms().unwrap());
        let mut part = listen(&observer, 1_000);
        for now_ms in [10_000, dropped_ms] {
            observer.set_clock(now_ms + 100);
            part.mark_probable_end();
        }
        drop(part);
        assert_eq!(drained(&observer)[0].1.unwrap() / 1_000, expected_s);
    }
}

#[test]
fn new_run_reports_open_parts_again_without_the_earlier_time() {
    let observer = started();
    let mut part = listen(&observer, 1_000);
    let first = observer.drain().unwrap();
    observer.start(2_000);
    let second = observer.drain().unwrap();
    assert_ne!(first.run, second.run);
    assert_eq!(second.parts[0].start_ms, 2_000);
    part.add_bytes(400);
    part.set_end(5_000);
    drop(part);
    assert_eq!(drained(&observer), [(2_000, Some(5_000), 300)]);
}

#[test]
fn no_listener_is_queued_while_listeners_are_omitted() {
    let observer = started();
    observer.omit_listeners(true);
    let _stays = listen(&observer, 1_000);
    drop(listen(&observer, 1_500));
    assert_eq!(drained(&observer), []);
    observer.omit_listeners(false);
    observer.start(2_000);
    assert_eq!(drained(&observer), [(2_000, None, 0)]);
}

#[test]
fn full_queue_drops_new_parts_but_not_the_ends_of_reported_parts() {
    let observer = started();
    let reported = listen(&observer, 1);
    assert_eq!(drained(&observer).len(), 1);
    (0..ENDED_MAX + 3).for_each(|_| drop(listen(&observer, 2)));
    drop(reported);
    let batch = observer.drain().unwrap();
    assert_eq!((batch.parts.len(), batch.lost), (ENDED_MAX + 1, 3));
    assert!(batch.parts.iter().any(|part| part.start_ms == 1 && part.end_ms.is_some()));
}

#[test]
fn listeners_stay_queued_until_they_can_be_anonymized() {
    let observer = Observer::default();
    observer.start(0);
    assert_eq!(drained(&observer), []);
    let _part = listen(&observer, 1_000);
    assert_eq!(observer.drain(), None);
    observer.identify_with(Anonymous);
    assert_eq!(drained(&observer), [(1_000, None, 0)]);
}

#[test]
fn jump_of_the_clock_keeps_the_length_of_open_parts() {
    const YEAR_MS: u64 = 365 * 86_400_000;
    let observer = started();
    let (start_ms, now_ms) = (observer.now_ms() - 5_000, observer.now_ms());
    let part = listen(&observer, start_ms);
    observer.set_clock(now_ms + YEAR_MS);
    assert!(observer.now_ms() < now_ms + YEAR_MS / 2, "the clock waits for the history store");
    let jump_ms = observer.pending_jump_ms().unwrap();
    observer.follow_jump(jump_ms);
    drop(part);
    let [(from_ms, Some(until_ms), _)] = drained(&observer)[..] else { panic!("one part has ended") };
    assert_eq!((from_ms, observer.pending_jump_ms()), (start_ms.saturating_add_signed(jump_ms), None));
    assert!((4_000..YEAR_MS / 2).contains(&(until_ms - from_ms)));
}
