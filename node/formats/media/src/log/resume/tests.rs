use super::*;
use crate::log::tests::at;

/// Frames of 100 ms: `J` is a join point, `c` depends on earlier frames, and any other letter is a header.
fn frames(epoch: u64, first: u64, kinds: &str) -> Vec<Frame> {
    let frame = |(seq, letter): (u64, u8)| {
        let (kind, duration_us) = match letter {
            b'J' => (FrameKind::Join, 100_000),
            b'c' => (FrameKind::Continue, 100_000),
            _ => (FrameKind::Header, 0),
        };
        Frame { position: at(epoch, seq), kind, duration_us, data: vec![letter].into() }
    };
    (first..).zip(kinds.bytes()).map(frame).collect()
}

fn log(content_type: &str, epochs: &[(u64, &str)]) -> MountLog {
    let mut log = MountLog::default();
    for (epoch, kinds) in epochs {
        log.begin_epoch(EpochStart::new(*epoch, content_type, log.newest().or(Some(at(0, 0))))).unwrap();
        frames(*epoch, 0, kinds).into_iter().for_each(|frame| log.append(frame).unwrap());
    }
    log
}

fn copy(position: Position, missing_us: i64) -> CopyEnd {
    CopyEnd { position, leads_us: (0, -missing_us), progress: None, page_id: None }
}

#[test]
fn forked_video_resumes_at_the_key_frame_that_covers_what_it_missed() {
    let log = log("video/mp2t", &[(1, "Jccc"), (5, "JcccJcccJcccJc")]);
    assert_eq!(log.resume_point(copy(at(1, 2), 0)), Resume::After(at(1, 2)));
    assert_eq!(log.resume_point(copy(at(3, 9), 300_000)), Resume::After(at(5, 7)));
    assert_eq!(log.resume_point(copy(at(3, 9), -300_000)), Resume::Later);
    assert_eq!(log.resume_point(copy(at(7, 0), 0)), Resume::Later);
}

#[test]
fn forked_ogg_resumes_only_in_a_chain_that_began_after_the_fork() {
    let resume = |kinds| log("audio/ogg", &[(1, "HJJ"), (5, kinds)]).resume_point(copy(at(3, 9), 300_000));
    assert_eq!(resume("JJJJJJJJJJ"), Resume::NeedsChain);
    assert_eq!(resume("JIJJJJJJJJJJ"), Resume::After(at(5, 8)));
    assert_eq!(resume("JJJJJJJJJJIJ"), Resume::After(at(5, 9)));
}

#[test]
fn frames_that_a_sender_has_resent_are_left_out() {
    let (mut upstream, mut former) = (log("audio/mpeg", &[(1, "JJ"), (5, "JJJJ")]), log("audio/mpeg", &[(1, "JJJJ")]));
    upstream.mark_progress(Progress { position: at(5, 0), sender: 7, next: 3 });
    former.mark_progress(Progress { position: at(1, 0), sender: 7, next: 1 });
    let end = CopyEnd { progress: former.sender_progress(), ..copy(at(1, 3), 0) };
    assert_eq!(upstream.resume_point(end), Resume::After(at(5, 1)));
    let (start, next) = (upstream.epoch_start(5).unwrap(), upstream.progress_between(at(5, 2), at(5, 3))[0]);
    assert_eq!(former.joint(start, &frames(5, 2, "cc"), None, Some(next)), Joint::Seamless);
    let ahead = CopyEnd { progress: Some(Progress { next: 9, ..next }), ..end };
    assert_eq!(upstream.resume_point(ahead), Resume::Later);
}

#[test]
fn resent_frames_are_left_out_after_the_sender_has_ended() {
    let mut upstream = log("audio/mpeg", &[(1, "JJ"), (5, "JJJJ"), (6, "JJ")]);
    upstream.mark_progress(Progress { position: at(5, 0), sender: 7, next: 3 });
    let progress = Some(Progress { position: at(1, 3), sender: 7, next: 4 });
    assert_eq!(upstream.resume_point(CopyEnd { progress, ..copy(at(1, 3), 400_000) }), Resume::After(at(5, 1)));
}

#[test]
fn sender_needs_a_longer_log_only_if_that_has_more_of_its_frames() {
    let mut own = log("audio/mpeg", &[(1, "JJJJ")]);
    own.mark_progress(Progress { position: at(1, 0), sender: 7, next: 1 });
    let lacks = |position, sender_next| own.lacks_tail(LogEnd { position, sender_next, timeline_ms: None }, Some(7));
    assert_eq!([Some(0), Some(4), Some(5), None].map(|next| lacks(at(3, 9), next)), [false, false, true, true]);
    assert!(!lacks(at(1, 3), None) && !lacks(Position::default(), None));
    assert!(own.lacks_tail(LogEnd { position: at(3, 9), sender_next: None, timeline_ms: None }, None));
}

#[test]
fn resent_ogg_pages_with_other_numbers_need_a_later_chain() {
    for opening in ["", "H"] {
        let seq = opening.len() as u64;
        let sent = |epoch, page: [u8; 27]| {
            let mut log = log("audio/ogg", &[(1, "HJ"), (epoch, opening)]);
            log.mark_progress(Progress { position: at(epoch, seq), sender: 7, next: 1 });
            log.append(Frame { data: page.to_vec().into(), ..frames(epoch, seq, "J").remove(0) }).unwrap();
            log
        };
        let (former, end) = (sent(3, [1; 27]), at(3, seq));
        let end = CopyEnd { progress: former.sender_progress(), page_id: former.page_id(end), ..copy(end, 0) };
        assert_eq!(sent(5, [1; 27]).resume_point(end), Resume::After(at(5, seq)));
        let mut other = sent(5, [2; 27]);
        assert_eq!(other.resume_point(end), Resume::NeedsChain);
        // The headers of the next chain do not advance the sender's progress.
        other.mark_progress(Progress { position: at(5, seq + 1), sender: 7, next: 1 });
        other.append(frames(5, seq + 1, "H").remove(0)).unwrap();
        assert_eq!(other.resume_point(end), Resume::After(at(5, seq)));
    }
}

#[test]
fn copy_continues_after_a_break_only_at_a_join_point_whose_headers_it_has() {
    let log = log("audio/ogg", &[(3, "HJc")]);
    let joint = |epoch, first, kinds, header: (u64, &str)| {
        let start = EpochStart::new(epoch, "audio/ogg", None);
        log.joint(&start, &frames(epoch, first, kinds), frames(header.0, 0, header.1).first(), None)
    };
    assert_eq!(joint(3, 3, "cJ", (3, "H")), Joint::Seamless);
    assert_eq!(joint(3, 7, "cJ", (3, "H")), Joint::At(1));
    assert_eq!(joint(5, 0, "cc", (3, "H")), Joint::At(2));
    assert_eq!(joint(5, 0, "cJ", (2, "I")), Joint::OtherHeaders);
    assert_eq!(joint(5, 0, "cKJ", (2, "I")), Joint::At(1));
    assert_eq!(joint(5, 7, "J", (4, "I")), Joint::At(0));
}

#[test]
fn merge_epoch_is_no_break_for_a_copy_that_has_not_forked() {
    let log = log("video/mp2t", &[(3, "Jcc")]);
    let merge = log.next_epoch(5, "video/mp2t", crate::EpochSource::default(), true);
    assert_eq!(log.joint(&merge, &frames(5, 0, "ccJ"), None, None), Joint::Seamless);
}

#[test]
fn copy_that_joined_a_merge_epoch_late_can_serve_a_forked_copy() {
    let mut log = log("audio/ogg", &[(1, "HJJ")]);
    log.begin_epoch(EpochStart::new(5, "audio/ogg", None)).unwrap();
    let [first, second] = frames(5, 1, "JJ").try_into().unwrap();
    log.append_after_gap(first).unwrap();
    log.append(second).unwrap();
    assert_eq!(log.resume_point(copy(at(3, 9), 300_000)), Resume::After(at(5, 0)));
}

#[test]
fn merge_epoch_that_ended_before_its_chain_serves_no_forked_copy() {
    let mut log = log("audio/ogg", &[(1, "HJJ")]);
    for (epoch, kinds, continues) in [(5, "c", None), (6, "JJ", Some(at(5, 0)))] {
        log.begin_epoch(EpochStart::new(epoch, "audio/ogg", continues)).unwrap();
        frames(epoch, 0, kinds).into_iter().for_each(|frame| log.append(frame).unwrap());
    }
    assert_eq!(log.resume_point(copy(at(3, 9), 300_000)), Resume::NeedsChain);
}

#[test]
fn sender_that_returns_after_other_audio_allows_a_gap_to_be_filled() {
    let (mut former, next) = (log("audio/mpeg", &[(1, "JJ")]), Progress { position: at(5, 2), sender: 7, next: 3 });
    former.mark_progress(Progress { position: at(1, 0), sender: 7, next: 1 });
    let joints = |resends| {
        let source = crate::EpochSource { node: Some(1), resends, ..Default::default() };
        let start = EpochStart { source, ..EpochStart::new(5, "audio/mpeg", Some(at(4, 9))) };
        ["H", "J", "c"].map(|kind| former.joint(&start, &frames(5, 2, kind), None, Some(next)))
    };
    assert_eq!(joints(true), [Joint::Seamless; 3]);
    assert_eq!(joints(false), [Joint::At(0), Joint::At(0), Joint::Seamless]);
}
