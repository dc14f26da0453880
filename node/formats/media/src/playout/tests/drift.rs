//! Which queued audio is dropped as a surplus, and which is kept as a reserve.

use super::*;

#[test]
fn burst_of_a_new_source_is_held_and_not_lost() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.regulator = Regulator::new(SourceKind::Live);
    station.regulator.go_on_air();
    station.send(160);
    station.live(120);
    assert_eq!((station.played.len(), station.lead_ms()), (1, 500));
}

#[test]
fn late_start_costs_a_live_source_only_its_backlog() {
    for (backlog_s, runs) in [(0, 1), (6, 2)] {
        let mut station = Station::new(SourceKind::Live, 25);
        station.regulator = Regulator::new(SourceKind::Live);
        (0..2).for_each(|_| station.regulator.note_late_start(Duration::from_secs(3)));
        station.regulator.go_on_air();
        (0..station.frames_in(backlog_s)).for_each(|_| station.send(1));
        for seconds in [11, 19] {
            station.live(seconds);
            assert_eq!((station.played.len(), station.unplayed_s()), (runs, 0));
        }
    }
}

#[test]
fn stall_soon_after_a_gap_leaves_no_audio_queued() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.now += Duration::from_secs(3);
    station.live(2);
    station.now += Duration::from_secs(5);
    (0..station.frames_in(5)).for_each(|_| station.send(1));
    station.live(30);
    assert_eq!((station.played.len(), station.filled, station.unplayed_s()), (1, Duration::from_secs(3), 0));
}

#[test]
fn burst_that_arrives_slowly_is_not_dropped_as_drift() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.regulator = Regulator::new(SourceKind::Live);
    station.regulator.go_on_air();
    for _ in 0..40 {
        station.now += station.frame;
        station.send(4);
    }
    station.live(120);
    assert_eq!(station.played.len(), 1);
}

#[test]
fn stall_does_not_turn_the_reserve_into_drift() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.regulator = Regulator::new(SourceKind::Live);
    station.regulator.go_on_air();
    station.send(160);
    station.live(30);
    for _ in 0..80 {
        station.now += station.frame;
        station.send(0);
    }
    station.send(80);
    station.live(60);
    assert_eq!(station.played.len(), 1);
}

#[test]
fn source_that_sends_in_large_chunks_loses_nothing() {
    let mut station = Station::new(SourceKind::Live, 25);
    (station.regulator, station.clock) = (Regulator::new(SourceKind::Live), PlayoutClock::default());
    station.regulator.go_on_air();
    for _ in 0..30 {
        station.stall(10);
    }
    assert_eq!((station.played.len(), station.unplayed_s(), station.filled), (1, 0, Duration::ZERO));
}

#[test]
fn encoder_after_an_uploaded_file_becomes_live() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.clock.set_lead(station.now, 12_000_000);
    station.regulator = Regulator::new(SourceKind::Live);
    station.regulator.go_on_air();
    station.live(40);
    assert_eq!(station.unplayed_s(), 0);
}

#[test]
fn clock_that_is_200_ppm_off_adds_no_memory_or_delay_in_a_month() {
    for period_us in [499_900, 500_100] {
        let mut station = Station::new(SourceKind::Live, 500);
        while station.now < Duration::from_secs(31 * 86_400) {
            station.now += Duration::from_micros(period_us);
            station.send(1);
            assert!((-1_000..=500).contains(&station.lead_ms()), "{} ms at {:?}", station.lead_ms(), station.now);
            assert!(station.unplayed_s() <= 2, "at {:?}", station.now);
        }
        assert!(station.played.len() < 31 * 24 * 2, "{} skips", station.played.len());
    }
}

#[test]
fn surplus_is_dropped_in_one_step_ten_seconds_after_it_arrives() {
    for delay_s in 1..=10 {
        let mut station = Station::new(SourceKind::Live, 25);
        station.live(20 + delay_s);
        (0..4).for_each(|_| station.send(40));
        station.live(9);
        assert_eq!((station.played.len(), station.unplayed_s()), (1, 3), "{delay_s}");
        station.live(2);
        assert_eq!((station.played.len(), station.unplayed_s()), (2, 0), "{delay_s}");
    }
}

#[test]
fn backlog_from_a_long_claim_is_no_reserve() {
    for (claim_s, runs) in [(1, 1), (5, 2)] {
        let mut station = Station::new(SourceKind::Live, 25);
        station.regulator = Regulator::new(SourceKind::Live);
        station.send(4);
        station.now += Duration::from_secs(claim_s);
        station.clock.set_lead(station.now, 300_000);
        station.regulator.go_on_air();
        station.send(0);
        station.send(station.frames_in(claim_s));
        station.live(30);
        assert_eq!((station.played.len(), station.unplayed_s()), (runs, 0), "{claim_s}");
    }
}

#[test]
fn backlog_from_a_slow_admission_is_dropped_only_if_other_audio_has_played() {
    for (lead_us, is_resumed, expected) in [(0, false, (2, 0)), (-3_000_000, false, (1, 0)), (0, true, (1, 2))] {
        let mut station = Station::new(SourceKind::LiveSender, 25);
        station.regulator = Regulator::new(SourceKind::LiveSender);
        station.regulator.note_admission(Duration::from_secs(3));
        if is_resumed {
            station.regulator.expect_backlog();
        }
        station.clock.set_lead(station.now, lead_us);
        station.regulator.go_on_air();
        station.send(station.frames_in(3));
        station.live(30);
        assert_eq!((station.played.len(), station.unplayed_s()), expected);
    }
}

#[test]
fn backlog_that_fills_a_gap_is_no_reserve() {
    let mut station = Station::new(SourceKind::LiveSender, 25);
    station.regulator = Regulator::new(SourceKind::LiveSender);
    station.regulator.note_admission(Duration::from_secs(5));
    station.clock.set_lead(station.now, -2_000_000);
    station.regulator.go_on_air();
    station.send(station.frames_in(5));
    station.live(30);
    assert_eq!((station.played.len(), station.unplayed_s()), (2, 0));
}

fn covered_sender_with_only_a_header() -> Station {
    let mut station = Station::new(SourceKind::LiveSender, 25);
    station.regulator = Regulator::new(SourceKind::LiveSender);
    station.regulator.cover();
    station.regulator.go_on_air();
    let header = StreamItem::Cut(Cut { kind: FrameKind::Header, duration_us: 0, data: Bytes::new() });
    station.regulator.push(station.now, NumberedItem { next: station.sent, item: header }, BUFFER);
    station.send(0);
    station
}

#[test]
fn deficit_grows_while_a_covered_source_has_only_headers() {
    let mut station = covered_sender_with_only_a_header();
    for _ in 0..200 {
        station.now += Duration::from_millis(100);
        station.send(0);
    }
    assert_eq!((station.lead_ms(), station.filled), (-20_000, Duration::ZERO));
}

#[test]
fn covered_backlog_is_dropped_at_once_although_the_headers_come_first() {
    for stall_ms in [200, 1_000, 2_000, 3_000] {
        let mut station = covered_sender_with_only_a_header();
        station.now += Duration::from_millis(stall_ms);
        station.send(0);
        station.send(4);
        station.send(station.frames_in(5));
        station.live(2);
        assert_eq!(station.unplayed_s(), 0, "{stall_ms}");
        station.live(30);
        assert_eq!((station.played.len(), station.filled.is_zero()), (2, stall_ms < 3_000), "{stall_ms}");
    }
}

#[test]
fn late_start_that_only_fills_the_gap_keeps_its_reserve() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.regulator = Regulator::new(SourceKind::Live);
    station.regulator.note_late_start(Duration::from_secs(3));
    station.clock.set_lead(station.now, -3_000_000);
    station.regulator.go_on_air();
    station.send(station.frames_in(7));
    station.live(30);
    assert_eq!((station.played.len(), station.unplayed_s()), (1, 3));
}
