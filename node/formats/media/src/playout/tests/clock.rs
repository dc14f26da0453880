//! How nodes pass the playout clock on.

use super::*;

#[test]
fn latency_does_not_shift_the_clock_at_each_takeover() {
    let (mut one, mut other, mut now) = (PlayoutClock::default(), PlayoutClock::default(), Duration::ZERO);
    one.set_lead(now, 0);
    for _ in 0..20 {
        let lead_us = one.lead_us(now).unwrap();
        now += Duration::from_millis(100);
        other.follow(now, lead_us);
        std::mem::swap(&mut one, &mut other);
    }
    assert_eq!(one.lead_us(Duration::ZERO), Some(0));
}

#[test]
fn another_node_corrects_only_a_lead_that_is_far_too_high() {
    let limited = |other_us| {
        let mut clock = PlayoutClock::default();
        clock.follow(Duration::ZERO, 0);
        clock.limit_lead(Duration::ZERO, other_us);
        clock.lead_us(Duration::ZERO).unwrap()
    };
    assert_eq!([2_000_000, -200_000, -6_000_000].map(limited), [0, 0, -5_700_000]);
}

#[test]
fn subscriber_is_not_sent_audio_for_time_that_it_has_played() {
    assert_eq!(missing_after_fork(25_000_000, 0, -300_000), Some(Duration::from_millis(300)));
    assert_eq!(missing_after_fork(25_000_000, 0, -25_000_000), None, "the subscriber has played nothing");
    assert_eq!(missing_after_fork(0, -3_000_000, 0), None, "this log is behind");
}
