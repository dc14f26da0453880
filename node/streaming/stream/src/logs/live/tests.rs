//! Tests of the frames that a replicated log accepts, and of where its listeners start.

use autoradio_media::FrameKind;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::logs::Burst;

fn mount() -> Arc<LiveMount> {
    let live = Arc::new(LiveMount::new(MountName::parse("/live").unwrap(), 1, AwakeClock::default()));
    live.begin_epoch(EpochStart::new(1, "audio/mpeg", None)).unwrap();
    live
}

/// A frame of one second, with its number as its only byte.
fn frame(epoch: u64, seq: u8) -> Frame {
    let position = Position { epoch, seq: seq.into() };
    Frame { position, kind: FrameKind::Join, duration_us: 1_000_000, data: Bytes::from(vec![seq]) }
}

fn append(live: &LiveMount, seqs: std::ops::RangeInclusive<u8>) {
    live.append(seqs.map(|seq| frame(1, seq)).collect(), None).unwrap();
    // A batch from another node sets the lead too.
    live.playout().set_lead_us(0);
}

#[tokio::test(start_paused = true)]
async fn listener_waits_until_the_log_has_caught_up() {
    let live = mount();
    let mut listening = live.listen();
    let (joined, ()) = tokio::join!(listening.join(Burst::Fixed(Duration::from_secs(2))), async {
        for (end, seqs) in [(30, 0..=10), (20, 11..=20), (30, 21..=30)] {
            // The frames arrive slowly, and one upstream reports an earlier end.
            tokio::time::sleep(Duration::from_secs(3)).await;
            live.catch_up(Some(Position { epoch: 1, seq: end }));
            append(&live, seqs);
        }
    });
    assert_eq!(joined.unwrap().burst.bytes[..], [29, 30]);
    assert!(!live.catching_up());
}

#[test]
fn tolerated_delay_is_not_skipped_when_join_points_become_more_frequent() {
    let live = mount();
    let _listening = live.listen();
    live.append((0..4).map(|seq| Frame { duration_us: 2_000_000, ..frame(1, seq) }).collect(), None).unwrap();
    live.playout().set_lead_us(0);
    live.track_listeners(None);
    live.playout().with_listener_clock(|listeners, log, now| listeners.diverge(log, now));
    live.playout().set_lead_us(-2_100_000);
    let stays_late = || {
        assert!(live.skip_surplus());
        live.playout().with_listener_clock(|listeners, log, now| listeners.surplus(log, now)).is_some()
    };
    assert!(stays_late());
    live.append((4..14).map(|seq| frame(1, seq)).collect(), None).unwrap();
    assert!(stays_late());
}

#[test]
fn listeners_keep_their_tolerated_delay_across_a_handover() {
    let old = mount();
    let _listening = old.listen();
    old.append((0..4).map(|seq| Frame { duration_us: 2_000_000, ..frame(1, seq) }).collect(), None).unwrap();
    old.playout().set_lead_us(0);
    old.track_listeners(None);
    old.playout().with_listener_clock(|listeners, log, now| listeners.diverge(log, now));
    old.playout().set_lead_us(-2_100_000);
    assert!(old.skip_surplus());
    old.append((4..14).map(|seq| frame(1, seq)).collect(), None).unwrap();
    let offset_us = |live: &LiveMount| live.playout().with_listener_clock(|it, log, now| it.offset_us(log, now));

    let new = mount();
    assert!(new.restore(old.save()));
    let _listening = new.listen();
    new.track_listeners(None);
    assert!(new.skip_surplus());
    assert!(offset_us(&old) > 2_000_000);
    assert_eq!(offset_us(&new), offset_us(&old));
}

#[test]
fn recreated_mount_does_not_restore_the_state_of_its_namesake() {
    let old = mount();
    append(&old, 0..=3);
    let recreated = LiveMount::new(MountName::parse("/live").unwrap(), 2, AwakeClock::default());
    assert!(!recreated.restore(old.save()));
    assert!(recreated.with_log(|log| log.newest().is_none()));
}

#[tokio::test]
async fn drained_listeners_do_not_hide_the_delay_of_a_new_one() {
    let live = mount();
    let _drained = live.listen();
    append(&live, 0..=9);
    live.track_listeners(None);
    live.playout().set_lead_us(-3_000_000);
    live.playout().with_listener_clock(|listeners, log, now| listeners.diverge(log, now));
    live.playout().set_lead_us(0);

    let mut new = live.listen();
    new.join(Burst::Default).await.unwrap();
    // A fork repeats 2.5 s.
    live.playout().set_lead_us(-2_500_000);
    assert!(live.playout().with_listener_clock(|listeners, log, now| listeners.surplus(log, now)).is_some());
}

#[test]
fn new_epoch_ends_the_wait_for_lost_frames() {
    let live = mount();
    live.catch_up(Some(Position { epoch: 1, seq: 30 }));
    append(&live, 0..=10);
    assert!(live.catching_up());
    live.begin_epoch(EpochStart::new(2, "audio/mpeg", live.newest())).unwrap();
    live.append(vec![frame(2, 0)], None).unwrap();
    assert!(!live.catching_up());
}

#[test]
fn frames_of_a_deleted_mount_are_rejected_by_its_successor() {
    let live = LiveMount::new(MountName::parse("/live").unwrap(), 7, AwakeClock::default());
    for epoch in [6, 8] {
        live.begin_epoch(EpochStart::new(epoch, "audio/mpeg", None)).unwrap();
    }
    assert!(matches!(live.append(vec![frame(6, 0)], None), Err(LogError::StaleEpoch { epoch: 6, .. })));
    live.append(vec![frame(8, 0)], None).unwrap();
}

#[test]
fn replaced_source_does_not_get_its_successors_title() {
    let live = mount();
    let (titles, mut received) = mpsc::channel(4);
    let control = SourceControl::new(0, titles, CancellationToken::new());
    for (epoch, is_accepted) in [(4, false), (5, true)] {
        let source = SourceHandle::acquire(&live, &control).unwrap();
        source.set_epoch(epoch);
        assert_eq!(live.slot().set_title_for(5, Duration::ZERO, "Show".into()), is_accepted);
        assert_eq!(received.try_recv().is_ok(), is_accepted);
    }
}

#[test]
fn source_that_returns_does_not_get_an_older_title() {
    let (live, (titles, mut received)) = (mount(), mpsc::channel(4));
    let control = SourceControl::new(0, titles, CancellationToken::new());
    for (age_s, is_delivered) in [(0, true), (40, false), (0, true)] {
        let _source = SourceHandle::acquire(&live, &control).unwrap();
        assert!(live.slot().set_title_for(0, Duration::from_secs(age_s), "Song".into()));
        assert_eq!(received.try_recv().is_ok(), is_delivered);
    }
}

#[test]
fn fence_remains_only_while_this_node_is_the_origin() {
    let (live, control) = (mount(), SourceControl::new(0, mpsc::channel(1).0, CancellationToken::new()));
    let source = SourceHandle::acquire(&live, &control).unwrap();
    live.fence(5);
    live.remove_unused_fence();
    append(&live, 0..=3);
    assert_eq!(live.highest_epoch(), 5);
    source.set_epoch(7);
    live.fence(7);
    live.remove_unused_fence();
    assert_eq!(live.with_log(MountLog::fenced_below), 7);
}

#[test]
fn encoder_gets_its_title_back_only_after_a_short_fallback() {
    let source = |kind, encoder| EpochSource { kind, node: Some(1), encoder, ..EpochSource::default() };
    let (encoder, playout) = (source(EpochKind::Source, 1), source(EpochKind::Playout, 2));
    for (fallbacks_s, return_s, expected) in [(&[10][..], 300, "Own"), (&[10], 320, ""), (&[10, 900], 910, "")] {
        let live = LiveMount::new(MountName::parse("/live").unwrap(), 1, AwakeClock::default());
        let play = |second: u64, source: &EpochSource| {
            let epoch = epoch::later(1, second);
            let _splicer = live.begin_own_epoch(epoch, "audio/mpeg", source.clone(), false);
            let data = Bytes::from(Title::from("Own").encoded().to_owned());
            let title = Frame { kind: FrameKind::Title, duration_us: 0, data, ..frame(epoch, 0) };
            live.append(vec![title, frame(epoch, 1)], None).unwrap();
        };
        play(0, &encoder);
        fallbacks_s.iter().for_each(|second| play(*second, &playout));
        assert_eq!(live.opening_title(epoch::later(1, return_s), &encoder).unwrap().text(), expected);
    }
}
