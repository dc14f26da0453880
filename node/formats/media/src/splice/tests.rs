use super::*;
use crate::{EpochStart, LogLimits};

fn log_of(content_type: Option<&str>) -> MountLog {
    let mut log = MountLog::new(LogLimits::default());
    if let Some(content_type) = content_type {
        log.begin_epoch(EpochStart::new(4, content_type, None)).unwrap();
        let position = Position { epoch: 4, seq: 0 };
        log.append(Frame { position, kind: FrameKind::Join, duration_us: 1, data: Bytes::from_static(b"x") }).unwrap();
    }
    log
}

fn cut(data: &'static [u8]) -> Cut {
    Cut { kind: FrameKind::Join, duration_us: 7, data: Bytes::from_static(data) }
}

#[test]
fn frames_and_titles_are_numbered_together() {
    let mut splicer = Splicer::new(9, "audio/mpeg", &log_of(None));
    assert_eq!(splicer.joint(), None);
    let mut frames = splicer.push(cut(b"a"));
    frames.push(splicer.title(&"Künstler - Titel".into()));
    frames.extend(splicer.push(cut(b"b")));
    let numbers: Vec<_> = frames.iter().map(|frame| (frame.position.epoch, frame.position.seq)).collect();
    assert_eq!(numbers, [(9, 0), (9, 1), (9, 2)]);
    let kinds: Vec<_> = frames.iter().map(|frame| (frame.kind, frame.duration_us)).collect();
    assert_eq!(kinds, [(FrameKind::Join, 7), (FrameKind::Title, 0), (FrameKind::Join, 7)]);
    assert_eq!(frames[1].data, "Künstler - Titel".as_bytes());
    assert_eq!(frames[2].data, &b"b"[..]);
}

#[test]
fn splice_kind_depends_on_the_previous_container() {
    for (before, content_type, joint) in [
        (None, "audio/mpeg", SpliceKind::First),
        (Some("audio/mpeg"), "audio/mpeg", SpliceKind::Continued),
        (Some("audio/mp3"), "audio/mpeg; x=y", SpliceKind::Continued),
        (Some("audio/aac"), "audio/mpeg", SpliceKind::NewChain),
        (Some("application/ogg"), "audio/aac", SpliceKind::NewChain),
    ] {
        let mut splicer = Splicer::new(5, content_type, &log_of(before));
        splicer.title(&"before the first frame".into());
        assert_eq!(splicer.joint(), None);
        splicer.push(cut(b"a"));
        assert_eq!(splicer.joint(), Some(joint), "{before:?} {content_type}");
    }
}

#[test]
fn a_long_title_is_cut() {
    let title = Splicer::new(5, "audio/mpeg", &log_of(None)).title(&"日".repeat(100_000).as_str().into());
    assert_eq!(title.data, "日".repeat(341).as_bytes());
}

#[test]
fn log_accepts_the_splicers_frames() {
    let mut log = log_of(Some("audio/mpeg"));
    let mut splicer = Splicer::new(5, "audio/mpeg", &log);
    log.begin_epoch(EpochStart::new(5, "audio/mpeg", log.newest())).unwrap();
    let title = splicer.title(&"t".into());
    log.append(title).unwrap();
    splicer.push(cut(b"a")).into_iter().for_each(|frame| log.append(frame).unwrap());
    assert_eq!(log.after(Some(Position { epoch: 4, seq: 0 }), 100).unwrap().len(), 2);
}

#[test]
fn an_unsafe_ogg_comment_is_replaced_and_a_safe_one_is_kept() {
    use crate::ogg::{
        streams,
        tests::{cuts, opus},
    };
    let spliced = |title: &str| -> Vec<Frame> {
        let mut splicer = Splicer::new(1, "audio/ogg", &MountLog::new(crate::LogLimits::default()));
        cuts(&opus(7, title, 3)).into_iter().flat_map(|cut| splicer.push(cut)).collect()
    };
    let frames = spliced("a\u{1b}[2J\u{202e}b");
    assert_eq!(frames[0].kind, FrameKind::Header);
    let stream = &streams(&frames[0].data)[0];
    assert_eq!((stream.has_unsafe_title(), stream.title()), (false, Some("a [2J b".into())));
    assert!(frames.len() > 3 && frames[1..].iter().all(|frame| frame.kind != FrameKind::Header));
    assert_eq!(spliced("it';s")[0].data, cuts(&opus(7, "it';s", 3))[0].data);
}

#[test]
fn external_title_begins_an_ogg_chain_without_losing_audio() {
    use crate::ogg::{
        pages, streams,
        tests::{cuts, opus},
    };
    let mut splicer = Splicer::new(1, "audio/ogg", &MountLog::new(crate::LogLimits::default()));
    let mut frames = Vec::new();
    for (cut, title) in cuts(&opus(7, "Own", 3)).into_iter().zip(["Own", "Own", "Fresh", "Fresh"]) {
        splicer.title(&title.into());
        frames.extend(splicer.push(cut));
    }
    let titles: Vec<_> = frames.iter().flat_map(|frame| streams(&frame.data)).filter_map(|it| it.title()).collect();
    assert_eq!(titles, ["Own", "Fresh"].map(Title::from));
    let marks = frames.iter().flat_map(|frame| pages(&frame.data)).map(|page| page.marks);
    let marks: Vec<_> = marks.map(|marks| (marks.serial, marks.sequence, marks.granule)).collect();
    assert_eq!(marks[2..], [(7, 2, 4_800), (7, 3, 4_800), (8, 0, 0), (8, 1, 0), (8, 2, 4_800), (8, 3, 9_600)]);
    assert!(pages(&frames[2].data)[0].marks.eos);
}
