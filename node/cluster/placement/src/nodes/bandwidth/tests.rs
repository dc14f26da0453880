use super::*;
use crate::example::{Example, name};

/// The bytes per second that one listener of 128 kbit/s needs.
const ONE: u64 = 17_600;

#[test]
fn ten_megabits_have_room_for_64_listeners_and_a_reserve_for_7() {
    let rooms = |limit: Limit| {
        [Room::Free, Room::Reserve, Room::Overdraft]
            .map(|room| (0..1_000).filter(|listeners| limit.room(listeners * ONE, ONE) == room).count())
    };
    assert_eq!(rooms(Limit { mbit_per_s: 10, is_guess: false }), [64, 7, 3]);
    assert_eq!(rooms(Limit { mbit_per_s: 10, is_guess: true }), [64, 936, 0]);
    assert_eq!(rooms(Limit::default()), [1_000, 0, 0]);
}

#[test]
fn listeners_count_at_once_and_follow_their_mounts_bit_rate() {
    let (mut ledger, a, b) = (Ledger::default(), name("/a"), name("/b"));
    ledger.add_listener(&a, 0);
    ledger.add_listener(&a, 0);
    ledger.add_listener(&b, 32_000);
    assert_eq!(ledger.needed_bytes_per_s(), 2 * ONE + ONE / 4);
    ledger.refresh(|mount| if *mount == a { 256_000 } else { 0 }, 1_000, 0);
    assert_eq!(ledger.needed_bytes_per_s(), 4 * ONE + ONE / 4 + 1_000);
    for mount in [&a, &a, &b] {
        ledger.remove_listener(mount);
    }
    assert_eq!(ledger.needed_bytes_per_s(), 1_000);
}

#[test]
fn bursts_get_only_spare_bandwidth() {
    let mut ledger = Ledger::default();
    let mut granted = |needed, now_ms| {
        ledger.refresh(|_| 0, needed, now_ms);
        (0..100).filter(|_| ledger.try_add_burst(100_000, 1_000_000, now_ms)).count()
    };
    assert_eq!([granted(0, 0), granted(0, 200), granted(900_000, 1_000), granted(900_000, 9_000)], [5, 2, 0, 1]);
}

#[test]
fn an_hls_player_counts_once_however_many_segments_it_fetches() {
    let (mut ledger, a) = (Ledger::default(), name("/a"));
    for segment in [5, 6, 7, 5, 6, 7] {
        ledger.add_fetch(&a, (segment, 1), 16_000, 0);
    }
    ledger.add_fetch(&a, (8, 1), 16_000, 6_000);
    let players = [1_000, 30_000, 36_000].map(|now_ms| ledger.refresh(|_| 0, 0, now_ms) / ONE);
    assert_eq!(players, [2, 1, 0]);
}

#[test]
fn client_that_repeats_a_request_counts_as_few_players() {
    let (mut ledger, a) = (Ledger::default(), name("/a"));
    (0..1_000).for_each(|_| ledger.add_fetch(&a, (5, 1), 16_000, 0));
    (2..=4).for_each(|group| ledger.add_fetch(&a, (5, group), 16_000, 0));
    assert_eq!(ledger.needed_bytes_per_s() / ONE, 7);
}

#[test]
fn room_depends_on_the_need_and_for_an_earlier_version_on_the_measured_rate() {
    let mut it = Example::nodes(1);
    it.member(1).public.bwlimit_mbit_per_s = 10;
    let member = it.member(1).clone();
    let congested = Load { sent_bytes_per_s: 1_250_000, ..Load::default() };
    assert!(!has_room(&member, &congested, ONE));
    assert!(has_room(&member, &Load { needed_bytes_per_s: Some(70 * ONE), ..congested }, ONE));
    let full = Load { needed_bytes_per_s: Some(71 * ONE), ..Load::default() };
    assert!(!has_room(&member, &full, ONE));
    assert!(has_room(&member, &Load { bwlimit_is_guess: true, ..full }, ONE));
}
