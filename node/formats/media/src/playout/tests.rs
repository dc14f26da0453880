mod clock;
mod drift;

use std::ops::Range;

use bytes::Bytes;

use super::*;
use crate::{Cut, FrameKind, NumberedItem, StreamItem};

const BUFFER: PlayerBuffer =
    PlayerBuffer { min: Duration::from_secs(5), max: Duration::from_secs(5), frame: Duration::ZERO };

/// One source on one mount, by default with a fallback that always has audio.
struct Station {
    regulator: Regulator,
    clock: PlayoutClock,
    now: Duration,
    frame: Duration,
    sent: u64,
    played: Vec<Range<u64>>,
    filled: Duration,
    has_fallback: bool,
}

impl Station {
    fn new(kind: SourceKind, frame_ms: u64) -> Self {
        let (regulator, frame) = (Regulator::new(kind), Duration::from_millis(frame_ms));
        let (clock, now, filled) = (PlayoutClock::default(), Duration::ZERO, Duration::ZERO);
        let mut station =
            Self { regulator, clock, now, frame, sent: 0, played: Vec::new(), filled, has_fallback: true };
        station.regulator.go_on_air();
        station.live(5);
        station
    }

    fn send(&mut self, frames: u64) {
        for _ in 0..frames {
            self.sent += 1;
            let cut = Cut { kind: FrameKind::Join, duration_us: self.frame.as_micros() as u32, data: Bytes::new() };
            self.regulator.push(self.now, NumberedItem { next: self.sent, item: StreamItem::Cut(cut) }, BUFFER);
        }
        while let Some(step) = self.regulator.step(self.now, &mut self.clock, BUFFER) {
            match step {
                Step::Play(pieces) => pieces.iter().for_each(|piece| self.play(piece.next)),
                Step::Splice(_) => {}
                Step::Fill(_) if !self.has_fallback => self.regulator.give_up_gap(self.now, &mut self.clock),
                Step::Fill(gap) => {
                    self.filled += gap;
                    self.clock.advance(self.now, micros(gap));
                }
            }
        }
    }

    fn play(&mut self, next: u64) {
        self.clock.advance(self.now, micros(self.frame));
        match self.played.last_mut().filter(|run| run.end + 1 == next) {
            Some(run) => run.end = next,
            None => self.played.push(next - 1..next),
        }
    }

    fn frames_in(&self, seconds: u64) -> u64 {
        seconds * 1_000 / self.frame.as_millis() as u64
    }

    fn live(&mut self, seconds: u64) {
        for _ in 0..self.frames_in(seconds) {
            self.now += self.frame;
            self.send(1);
        }
    }

    /// Simulates a network stall, after which all delayed frames arrive at once.
    fn stall(&mut self, seconds: u64) {
        self.now += Duration::from_secs(seconds);
        self.send(self.frames_in(seconds));
    }

    fn lead_ms(&self) -> i64 {
        self.clock.lead_us(self.now).unwrap() / 1_000
    }

    fn unplayed_s(&self) -> u64 {
        (self.sent - self.played.last().unwrap().end) / self.frames_in(1)
    }
}

#[test]
fn stall_within_the_buffer_loses_nothing() {
    for frame_ms in [25, 1_000] {
        let mut station = Station::new(SourceKind::Live, frame_ms);
        for _ in 0..10 {
            station.stall(3);
            station.live(2);
        }
        assert_eq!((station.played.len(), station.filled, station.lead_ms()), (1, Duration::ZERO, 0));
    }
}

#[test]
fn encoder_resumes_live_after_a_long_stall_and_a_file_where_it_stopped() {
    for (kind, runs, unplayed_s) in [(SourceKind::Live, 2, 0), (SourceKind::File, 1, 9)] {
        let mut station = Station::new(kind, 25);
        station.stall(15);
        station.live(60);
        assert_eq!((station.played.len(), station.unplayed_s()), (runs, unplayed_s), "{kind:?}");
        assert!(station.lead_ms().abs() <= 500, "{kind:?}: {}", station.lead_ms());
    }
}

#[test]
fn short_backlog_without_a_fallback_plays_at_once_unless_it_is_a_reserve() {
    for (kind, unplayed_s) in [(SourceKind::Live, 0), (SourceKind::Segmented, 2)] {
        let mut station = Station { has_fallback: false, ..Station::new(kind, 25) };
        station.now += Duration::from_secs(12);
        station.send(station.frames_in(3));
        station.live(1);
        assert_eq!(station.unplayed_s(), unplayed_s, "{kind:?}");
        station.live(60);
        assert_eq!(station.played.len(), 1, "{kind:?}");
    }
}

#[test]
fn second_pause_of_the_node_leaves_no_audio_queued() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.stall(7);
    // The node wakes and plays before it reads the backlog.
    station.now += Duration::from_secs(4);
    station.send(0);
    station.send(station.frames_in(4));
    assert_eq!(station.unplayed_s(), 0);
    station.live(60);
    assert_eq!((station.played.len(), station.filled), (2, Duration::ZERO));
}

#[test]
fn sender_resends_only_a_resumed_stream_that_was_not_covered() {
    let mut regulator = Regulator::new(SourceKind::LiveSender);
    assert!(!regulator.may_resend() && Regulator::new(SourceKind::Live).may_resend());
    regulator.expect_backlog();
    assert!(regulator.may_resend());
    regulator.cover();
    assert!(!regulator.may_resend());
}

#[test]
fn covered_backlog_is_dropped() {
    let mut station = Station::new(SourceKind::LiveSender, 25);
    for _ in 0..10 {
        station.regulator.cover();
        station.stall(6);
        assert!(!station.regulator.is_ready(station.now), "more backlog may follow");
        station.live(2);
        assert!(station.regulator.is_ready(station.now));
        station.clock.set_lead(station.now, -200_000);
        station.regulator.go_on_air();
        station.live(3);
        assert!(station.lead_ms().abs() < 100 && station.unplayed_s() == 0, "{}", station.lead_ms());
    }
}

#[test]
fn backlog_that_follows_an_urgent_return_causes_no_later_skip() {
    let mut station = Station::new(SourceKind::LiveSender, 25);
    station.now += Duration::from_secs(4);
    station.regulator.cover();
    station.regulator.go_on_air();
    station.send(4);
    assert_eq!(station.filled, Duration::from_millis(3_900));
    station.send(station.frames_in(8));
    station.live(1);
    assert_eq!(station.unplayed_s(), 0);
    station.live(60);
    assert_eq!(station.played.len(), 2);
}

#[test]
fn return_to_a_log_that_is_ahead_causes_no_later_skip() {
    let mut station = Station::new(SourceKind::Live, 1_000);
    station.regulator.cover();
    station.live(3);
    station.clock.set_lead(station.now, 1_200_000);
    station.regulator.go_on_air();
    station.send(0);
    station.live(60);
    assert_eq!((station.played.len(), station.unplayed_s()), (2, 0));
}

#[test]
fn waiting_source_fills_the_gap_with_its_recent_frames() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.regulator.cover();
    station.live(3_600);
    assert!(station.regulator.is_ready(station.now) && !station.regulator.is_full());
    station.clock.set_lead(station.now, -3_000_000);
    station.regulator.go_on_air();
    station.send(0);
    assert_eq!((station.played[1].clone().count(), station.filled, station.lead_ms()), (120, Duration::ZERO, 0));
}

#[test]
fn source_that_was_replaced_after_a_long_stall_returns_on_time_from_a_slow_claim() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.stall(7);
    station.regulator.cover();
    station.live(2);
    // The claim takes 2 s, during which the source is not read.
    station.now += Duration::from_secs(2);
    station.clock.set_lead(station.now, -2_000_000);
    station.regulator.go_on_air();
    station.send(0);
    station.send(station.frames_in(2));
    station.live(3);
    assert_eq!(station.unplayed_s(), 0);
}

#[test]
fn audio_that_a_fallback_covered_during_a_slow_claim_is_dropped() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.regulator.cover();
    station.live(2);
    station.now += Duration::from_secs(3);
    station.clock.set_lead(station.now, 0);
    station.regulator.go_on_air();
    station.send(0);
    station.send(station.frames_in(3));
    station.live(1);
    assert_eq!((station.played.len(), station.unplayed_s()), (2, 0));
}

#[test]
fn queued_audio_keeps_the_title_under_which_it_was_sent() {
    let (mut station, [old, new]) = (Station::new(SourceKind::Live, 25), ["Old", "New"].map(Into::into));
    let set = |station: &mut Station, title: &autoradio_text::Title| {
        let item = NumberedItem { next: station.sent, item: StreamItem::Title(title.clone()) };
        station.regulator.push(station.now, item, BUFFER);
        station.live(2);
        station.regulator.opening_title(Some(title))
    };
    station.regulator.cover();
    set(&mut station, &old);
    station.live(10);
    assert_eq!(set(&mut station, &new), Some(old));
    station.live(10);
    assert_eq!(station.regulator.opening_title(Some(&new)), Some(new));
}

#[test]
fn headers_of_a_new_source_suffice_to_fill_a_gap_that_would_count_as_a_stall() {
    for (deficit_s, filled_s) in [(1, 0), (4, 4)] {
        let mut station = Station::new(SourceKind::Live, 25);
        station.now += Duration::from_secs(deficit_s);
        station.regulator = Regulator::new(SourceKind::Live);
        station.regulator.go_on_air();
        let header = Cut { kind: FrameKind::Header, duration_us: 0, data: Bytes::new() };
        station.regulator.push(station.now, NumberedItem { next: 1, item: StreamItem::Cut(header) }, BUFFER);
        station.send(0);
        assert_eq!(station.filled.as_secs(), filled_s);
    }
}

#[test]
fn old_burst_of_a_stalled_server_is_not_ready() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.regulator = Regulator::new(SourceKind::Live);
    station.regulator.cover();
    station.send(160);
    assert!((0..100).all(|tenth| !station.regulator.is_ready(station.now + Duration::from_millis(tenth * 100))));
}

#[test]
fn source_that_stalls_after_its_backlog_is_not_ready() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.regulator.cover();
    station.stall(17);
    assert!((0..100).all(|tenth| !station.regulator.is_ready(station.now + Duration::from_millis(tenth * 100))));
    station.live(2);
    assert!(station.regulator.is_ready(station.now));
}

#[test]
fn gaps_between_connections_are_filled() {
    let mut station = Station::new(SourceKind::Live, 25);
    for _ in 0..9 {
        station.now += Duration::from_millis(1_500);
        station.regulator = Regulator::new(SourceKind::Live);
        station.regulator.go_on_air();
        station.live(2);
        assert_eq!(station.lead_ms(), 0);
    }
    assert_eq!((station.filled, station.played.len()), (Duration::from_millis(13_500), 1));
}

#[test]
fn pause_without_backlog_is_filled() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.now += Duration::from_secs(2);
    station.live(4);
    assert_eq!((station.filled, station.lead_ms(), station.played.len()), (Duration::from_secs(2), 0, 1));
}

#[test]
fn sender_that_stalls_while_it_resends_to_a_new_log_does_not_stay_late() {
    let mut station = Station::new(SourceKind::LiveSender, 25);
    (station.regulator, station.clock) = (Regulator::new(SourceKind::LiveSender), PlayoutClock::default());
    station.regulator.expect_backlog();
    station.regulator.go_on_air();
    station.send(station.frames_in(10));
    station.now += Duration::from_secs(3);
    station.send(station.frames_in(7));
    station.live(30);
    assert_eq!((station.played.len(), station.unplayed_s(), station.lead_ms()), (1, 0, 0));
}

#[test]
fn sender_that_began_a_new_stream_during_an_outage_does_not_stay_late() {
    let mut station = Station::new(SourceKind::LiveSender, 25);
    station.regulator = Regulator::new(SourceKind::LiveSender);
    station.now += Duration::from_secs(14);
    station.regulator.go_on_air();
    (0..3).for_each(|_| station.send(station.frames_in(4)));
    station.live(30);
    assert_eq!((station.played.len(), station.unplayed_s(), station.filled), (1, 0, Duration::ZERO));
}

#[test]
fn long_first_frame_after_late_headers_starts_the_clock() {
    let (mut regulator, mut clock) = (Regulator::new(SourceKind::Live), PlayoutClock::default());
    regulator.go_on_air();
    for (now_s, kind, duration_us) in [(0, FrameKind::Header, 0), (5, FrameKind::Join, 2_000_000)] {
        let (now, piece) = (Duration::from_secs(now_s), StreamItem::Cut(Cut { kind, duration_us, data: Bytes::new() }));
        let numbered = NumberedItem { next: 0, item: piece };
        regulator.push(now, numbered.clone(), BUFFER);
        assert_eq!(regulator.step(now, &mut clock, BUFFER), Some(Step::Play(vec![numbered])));
    }
}

#[test]
fn source_that_sends_in_large_chunks_returns_without_waiting_for_the_next() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.regulator.cover();
    (0..3).for_each(|_| station.stall(4));
    station.now += Duration::from_secs(1);
    station.clock.set_lead(station.now, 0);
    station.regulator.go_on_air();
    station.send(0);
    assert_eq!(station.played.len(), 2);
}

#[test]
fn backlog_of_a_new_source_refills_empty_buffers() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.now += Duration::from_secs(8);
    station.regulator = Regulator::new(SourceKind::Live);
    station.regulator.go_on_air();
    (0..5).for_each(|_| station.send(40));
    station.live(60);
    assert_eq!((station.played.len(), station.filled), (1, Duration::ZERO));
}

#[test]
fn streams_that_have_waited_for_a_new_log_add_no_delay() {
    let mut station = Station::new(SourceKind::LiveSender, 25);
    station.clock = PlayoutClock::default();
    for backlog_s in [1, 12] {
        station.regulator = Regulator::new(SourceKind::LiveSender);
        station.regulator.go_on_air();
        station.send(station.frames_in(backlog_s));
        station.live(1);
    }
    assert_eq!((station.played.len(), station.unplayed_s(), station.lead_ms()), (1, 0, 0));
}

#[test]
fn headers_that_were_dropped_with_a_backlog_are_spliced_in() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.now += Duration::from_secs(12);
    let piece = |kind, duration_us| NumberedItem {
        next: 0,
        item: StreamItem::Cut(Cut { kind, duration_us, data: Bytes::new() }),
    };
    station.regulator.push(station.now, piece(FrameKind::Header, 0), BUFFER);
    (0..12).for_each(|_| station.regulator.push(station.now, piece(FrameKind::Join, 1_000_000), BUFFER));
    let step = station.regulator.step(station.now + Duration::from_secs(1), &mut station.clock, BUFFER);
    assert_eq!(step, Some(Step::Splice(vec![piece(FrameKind::Header, 0)])));
}

#[test]
fn first_title_after_a_late_start_precedes_the_backlog() {
    let mut station = Station::new(SourceKind::Live, 25);
    station.regulator = Regulator::new(SourceKind::Live);
    station.regulator.note_late_start(Duration::from_secs(7));
    station.send(station.frames_in(7));
    let titles = ["First", "Second"].map(|text| NumberedItem { next: 0, item: StreamItem::Title(text.into()) });
    titles.iter().for_each(|title| station.regulator.push(station.now, title.clone(), BUFFER));
    station.regulator.go_on_air();
    let Some(Step::Play(items)) = station.regulator.flush().pop() else { panic!("nothing is played") };
    assert_eq!((items.first(), items.last()), (titles.first(), titles.last()));
}

#[test]
fn returning_sender_skips_the_frames_that_another_node_has_played() {
    let mut station = Station::new(SourceKind::LiveSender, 25);
    let played = station.sent;
    station.sent -= 8;
    station.regulator.cover();
    station.now += Duration::from_secs(1);
    station.live(2);
    station.regulator.skip_played(played);
    station.regulator.go_on_air();
    station.live(1);
    assert_eq!((station.played.len(), station.played[0].end), (1, station.sent));
}

#[test]
fn pictures_before_the_first_key_frame_do_not_shorten_a_gap() {
    let mut station = Station::new(SourceKind::Live, 500);
    station.regulator.cover();
    station.now += Duration::from_secs(2);
    for kind in [FrameKind::Continue, FrameKind::Continue, FrameKind::Join, FrameKind::Continue] {
        station.now += station.frame;
        let item = StreamItem::Cut(Cut { kind, duration_us: 500_000, data: Bytes::new() });
        station.regulator.push(station.now, NumberedItem { next: 1, item }, BUFFER);
    }
    station.regulator.go_on_air();
    station.send(0);
    assert_eq!((station.filled, station.lead_ms()), (Duration::from_secs(3), 0));
}
