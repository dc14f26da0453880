//! Takes a source's bytes along the path from the parser to the listeners.

use autoradio_media::{
    Cut, Detector, EpochStart, Format, FrameKind, LogLimits, MountLog, NumberedItem, Overlap, Parser, Silence, Splicer,
    StreamItem, UnchainedLog,
    hls::{Segment, SegmentLength, Segmenter, playlist},
    numbered_stream::ChunkReader,
};
use bytes::{Bytes, BytesMut};

/// The first byte of a sender's input selects one of these.
pub(crate) const CONTENT_TYPES: [&str; 6] =
    ["audio/mpeg", "audio/aac", "application/ogg", "audio/flac", "video/webm", "video/mp2t"];

pub(crate) fn parse(content_type: &str, data: &[u8], read_bytes: usize) -> Vec<Cut> {
    let mut parser = Parser::new(content_type);
    let cuts: Vec<_> = data.chunks(read_bytes).flat_map(|read| parser.push(&Bytes::copy_from_slice(read))).collect();
    drop((parser.describe(), parser.take_title()));
    [cuts, parser.finish()].concat()
}

pub(crate) fn stream(content_type: &str, data: &[u8]) -> bool {
    let mut detector = Detector::new(content_type);
    drop(detector.push(&Bytes::copy_from_slice(data)).unwrap_or_else(|| detector.finish()));
    let cuts = parse(content_type, data, usize::MAX);
    assert!(cuts == parse(content_type, data, 61), "the frames depend on the size of the reads");
    play(content_type, &cuts)
}

pub(crate) fn sender(data: &[u8]) -> bool {
    let Some((selector, messages)) = data.split_first() else { return false };
    let (mut messages, mut cuts) = (BytesMut::from(messages), Vec::new());
    while let Ok(Some(NumberedItem { item: StreamItem::Cut(cut), .. })) = NumberedItem::decode(&mut messages) {
        cuts.push(cut);
    }
    play(CONTENT_TYPES[usize::from(*selector) % CONTENT_TYPES.len()], &cuts)
}

/// Puts the frames on air twice, so that they are spliced. Then reads the log in each way that a node does.
fn play(content_type: &str, cuts: &[Cut]) -> bool {
    let mut log = MountLog::new(LogLimits::default());
    for epoch in 1..=2 {
        let mut splicer = Splicer::new(epoch, content_type, &log);
        // The first video segment ends within a second.
        let mut segmenter = Segmenter::new(&log, content_type, SegmentLength::Standard, 605, false);
        let start = EpochStart::new(epoch, content_type, log.newest());
        log.begin_epoch(start).expect("the epoch is new");
        for frame in cuts.iter().flat_map(|cut| splicer.push(cut.clone())) {
            let marks = segmenter.push(std::slice::from_ref(&frame), 1_500);
            log.append(frame).expect("the splicer numbers frames consecutively");
            marks.into_iter().for_each(|mark| log.push_mark(mark));
        }
    }
    let segments: Vec<_> = log.marks().filter_map(|mark| Segment::of(&log, mark.number)).collect();
    drop((playlist::media("live", &segments), playlist::multivariant(&[("live".into(), segments)])));
    drop((Format::of(&log).map(|format| format.name()), Silence::after(&log), Overlap::new(content_type, &log)));
    UnchainedLog::default().follow(&log);
    if let Some(mut reader) = ChunkReader::new(&log, None, 10_000_000, Vec::new()) {
        while let Ok(Some(_)) = reader.next(&log) {}
    }
    log.frames().any(|frame| frame.kind == FrameKind::Join)
}
