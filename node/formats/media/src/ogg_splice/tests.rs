//! Splices epochs of hand-built Ogg streams.

use bytes::Bytes;
use proptest::prelude::*;

use crate::{
    EpochStart, Frame, FrameKind, LogLimits, MountLog, Parser, SpliceKind, Splicer,
    ogg::{
        Page, pages,
        tests::{OPUS_20_MS, cuts, opus, opus_head, opus_tags, page},
    },
};

const MIME: &str = "application/ogg";

/// Appends an epoch without its last `cut` frames.
fn epoch(log: &mut MountLog, data: &Bytes, cut: usize) -> (Option<SpliceKind>, Vec<Frame>) {
    let number = log.newest().map_or(1, |newest| newest.epoch + 1);
    let mut splicer = Splicer::new(number, MIME, log);
    let start = EpochStart::new(number, MIME, log.newest());
    log.begin_epoch(start).unwrap();
    let cuts = Parser::new(MIME).push(data);
    let keep = cuts.len().saturating_sub(cut).max(2);
    let frames: Vec<_> = cuts.into_iter().take(keep).flat_map(|cut| splicer.push(cut)).collect();
    frames.iter().for_each(|frame| log.append(frame.clone()).unwrap());
    (splicer.joint(), frames)
}

fn log() -> MountLog {
    MountLog::new(LogLimits::default())
}

fn all_pages(log: &MountLog) -> Vec<Page> {
    log.frames().flat_map(|frame| pages(&frame.data)).collect()
}

#[test]
fn another_setup_begins_a_chain_with_a_fresh_serial() {
    let mut log = log();
    epoch(&mut log, &opus(7, "a", 2), 0);
    let mono = [page(2, 0, 7, 0, &[&opus_head(1, 56)]), page(0, 0, 7, 1, &[&opus_tags("b")])];
    let mono = [mono.concat(), page(0, 960, 7, 2, &[OPUS_20_MS]).to_vec()].concat().into();
    let (joint, frames) = epoch(&mut log, &mono, 0);
    assert_eq!(joint, Some(SpliceKind::NewChain));
    assert_eq!(frames[0].kind, FrameKind::Header);
    let serials: Vec<_> = frames.iter().flat_map(|frame| pages(&frame.data)).map(|page| page.marks.serial).collect();
    assert_eq!(serials, [8, 8, 8]);
}

#[test]
fn a_title_within_an_epoch_begins_a_chain_and_the_same_one_does_not() {
    let mut log = log();
    let data = [opus(7, "a", 2), opus(8, "a", 2), opus(8, "b", 2)].concat().into();
    let (joint, frames) = epoch(&mut log, &data, 0);
    let kinds: Vec<_> = frames.iter().map(|frame| frame.kind == FrameKind::Header).collect();
    assert_eq!(joint, Some(SpliceKind::First));
    assert_eq!(kinds, [true, false, false, false, false, false, true, false, false]);
}

#[test]
fn forced_chain_survives_a_skip_before_its_first_page() {
    let mut log = log();
    epoch(&mut log, &opus(7, "a", 2), 0);
    let mut splicer = Splicer::new(2, MIME, &log);
    splicer.force_chain();
    splicer.restart(MIME, &log, None);
    let frames = Parser::new(MIME).push(&opus(7, "a", 2)).into_iter().flat_map(|cut| splicer.push(cut));
    let kinds: Vec<_> = frames.map(|frame| frame.kind).take(3).collect();
    assert_eq!(kinds, [FrameKind::Continue, FrameKind::Header, FrameKind::Join]);
}

/// With a long first page, VLC is silent for a second after each title.
#[test]
fn the_first_page_after_a_title_is_short_and_no_packet_is_lost() {
    let mut log = log();
    let head = [page(2, 0, 8, 0, &[&opus_head(2, 56)]), page(0, 0, 8, 1, &[&opus_tags("b")])].concat();
    let sound = [1, 2].map(|n| page(0, 48_000 * i64::from(n), 8, n + 1, &[OPUS_20_MS; 50])).concat();
    epoch(&mut log, &[&opus(7, "a", 2)[..], &head, &sound].concat().into(), 0);
    let of_b = all_pages(&log).into_iter().filter(|page| page.marks.serial == 8).skip(2);
    let seen: Vec<_> = of_b.map(|page| (page.marks.sequence, page.marks.granule, page.packet_parts().len())).collect();
    assert_eq!(seen, [(2, 7_680, 8), (3, 48_000, 42), (4, 96_000, 50)]);
    // The parser accepts only pages with a correct checksum.
    let whole: Bytes = log.frames().flat_map(|frame| frame.data.to_vec()).collect::<Vec<_>>().into();
    assert_eq!(cuts(&whole).iter().map(|cut| cut.data.len()).sum::<usize>(), whole.len());
}

#[test]
fn already_running_encoder_continues_at_the_log_end() {
    let mut log = log();
    epoch(&mut log, &opus(7, "a", 2), 0);
    let head = [page(2, 0, 3, 0, &[&opus_head(2, 9)]), page(0, 0, 3, 1, &[&opus_tags("b")])].concat();
    let late = [head, page(0, 960_000, 3, 50, &[OPUS_20_MS; 5]).to_vec()].concat().into();
    let (joint, frames) = epoch(&mut log, &late, 0);
    assert_eq!(joint, Some(SpliceKind::Continued));
    let page = &pages(&frames[0].data)[0];
    assert_eq!((page.marks.granule, page.marks.sequence, page.marks.serial), (14_400, 4, 7));
}

proptest! {
    #[test]
    fn epochs_form_one_continuous_stream(a in 1u32..8, cut in 0usize..8, b in 1u32..8, c in 1u32..8) {
        let mut log = log();
        epoch(&mut log, &opus(7, "a", a), cut);
        for (serial, count) in [(7, b), (99, c)] {
            let (joint, frames) = epoch(&mut log, &opus(serial, "other", count), 0);
            prop_assert_eq!(joint, Some(SpliceKind::Continued));
            prop_assert!(frames.iter().all(|frame| frame.kind == FrameKind::Join));
        }
        let pages = all_pages(&log);
        for (index, page) in pages.iter().enumerate() {
            prop_assert_eq!(page.marks.serial, 7);
            prop_assert_eq!(page.marks.sequence as usize, index);
            prop_assert_eq!(page.marks.granule, (index as i64 - 1).max(0) * 4800);
            prop_assert!(!page.marks.eos);
            prop_assert_eq!(page.marks.bos, index == 0);
        }
        // The parser accepts only pages with a correct checksum.
        let whole: Bytes = log.frames().flat_map(|frame| frame.data.to_vec()).collect::<Vec<_>>().into();
        prop_assert_eq!(cuts(&whole).iter().map(|cut| cut.data.len()).sum::<usize>(), whole.len());
    }

    #[test]
    fn arbitrary_headers_and_pages_never_panic(bytes in prop::collection::vec(any::<u8>(), 0..200), granule in any::<i64>()) {
        let mut log = log();
        epoch(&mut log, &opus(7, "a", 2), 0);
        let theora = [&b"\x80theora"[..], &bytes, &[1; 40]].concat();
        let head = [page(2, 0, 7, 0, &[&theora]), page(0, 0, 7, 1, &[b"\x81theora", b"\x82theora"])].concat();
        let data = [head, page(4, granule, 7, u32::MAX, &[&bytes]).to_vec()].concat().into();
        for _ in 0..3 {
            epoch(&mut log, &data, 0);
        }
    }
}
