//! Tests of bursts and the chunks that follow them.

use autoradio_media::{EpochStart, LogLimits};

use super::*;

/// A log of frames that play 100 ms each.
fn log() -> MountLog {
    let mut log = MountLog::new(LogLimits::default());
    log.begin_epoch(EpochStart::new(1, "audio/mpeg", None)).unwrap();
    log
}

/// Appends frames of `bytes` bytes each, up to sequence number `upto`.
fn fill(log: &mut MountLog, upto: u64, bytes: usize) {
    for seq in log.newest().map_or(0, |newest| newest.seq + 1)..=upto {
        let data = Bytes::from(vec![u8::try_from(seq % 251).unwrap(); bytes]);
        let position = Position { epoch: 1, seq };
        log.append(Frame { position, kind: FrameKind::Join, duration_us: 100_000, data }).unwrap();
    }
}

/// Reads all chunks after `number`. Returns their count and total size.
fn read_after(chunks: &Chunks, mut number: u64) -> Result<(u64, usize), Lagged> {
    let (before, mut bytes) = (number, 0);
    while let Some(chunk) = chunks.after(number)? {
        number += 1;
        bytes += chunk.bytes.len();
    }
    Ok((number - before, bytes))
}

#[test]
fn backlog_after_a_stall_does_not_make_listeners_lag() {
    let (mut log, mut chunks) = (log(), Chunks::default());
    fill(&mut log, 10, 40_000);
    let joined = chunks.join_at(&log, (1_000_000, 0)).unwrap();
    fill(&mut log, 60, 40_000);
    chunks.seal(&log, ROUND);
    assert_eq!(read_after(&chunks, joined.number), Ok((50, 50 * 40_000)));
    for upto in 61..60 + SEALS_KEPT_MAX {
        fill(&mut log, upto, 100);
        chunks.seal(&log, ROUND);
        assert!(read_after(&chunks, joined.number).is_ok());
    }
    fill(&mut log, 80, 100);
    chunks.seal(&log, ROUND);
    assert!(read_after(&chunks, joined.number).is_err(), "the chunks expire after twelve seals");
    let kept: usize = chunks.chunks.iter().map(|(_, chunk)| chunk.bytes.len()).sum();
    assert_eq!(chunks.kept, kept);
}

#[test]
fn large_burst_is_read_in_parts_and_leads_into_the_chunks() {
    let (mut log, mut chunks) = (log(), Chunks::default());
    fill(&mut log, 99, 30_000);
    let joined = chunks.join_at(&log, (10_000_000, 0)).unwrap();
    let (mut received, mut after) = (joined.burst.bytes.to_vec(), joined.rest.unwrap());
    // The listener is so slow that the chunks after its burst expire.
    for upto in 100..120 {
        fill(&mut log, upto, 30_000);
        chunks.seal(&log, ROUND);
    }
    fill(&mut log, 120, 30_000);
    while let BurstPart::Next(part, last) = chunks.burst_after(&log, after) {
        received.extend_from_slice(&part.bytes);
        after = last;
    }
    let BurstPart::End(number) = chunks.burst_after(&log, after) else { panic!("the frames are in the log") };
    chunks.seal(&log, ROUND);
    received.extend_from_slice(&chunks.after(number).unwrap().unwrap().bytes);
    assert!(received == log.frames().map(|frame| frame.data).collect::<Vec<_>>().concat());
    fill(&mut log, 700, 1);
    assert!(matches!(chunks.burst_after(&log, after), BurstPart::Evicted));
}

/// Players wait for a number of bytes. Without a byte minimum, mplayer takes 12 s to start at 32 kbit/s.
#[test]
fn burst_meets_both_minimums_despite_unsealed_frames() {
    for (frame_bytes, frames) in [(400, 164), (4_000, 50)] {
        let (mut log, mut chunks) = (log(), Chunks::default());
        fill(&mut log, 300, frame_bytes);
        chunks.skip(&log);
        fill(&mut log, 309, frame_bytes);
        assert_eq!(chunks.join_at(&log, (5_000_000, 65_536)).unwrap().burst.bytes.len(), frames * frame_bytes);
    }
}

/// The last seal happened while the log was still being replicated.
#[test]
fn burst_ends_at_the_live_edge_when_chunks_are_stale() {
    let (mut log, mut chunks) = (log(), Chunks::default());
    fill(&mut log, 50, 1);
    chunks.seal(&log, ROUND);
    assert_eq!(chunks.join_at(&log, (300_000, 0)).unwrap().burst.bytes[..], [48, 49, 50]);
    fill(&mut log, 200, 1);
    assert_eq!(chunks.join_at(&log, (300_000, 0)).unwrap().burst.bytes[..], [198, 199, 200]);
}

/// A listener that resumes after a pause must not evict the cached burst of new listeners.
#[test]
fn listeners_joining_before_the_next_chunk_share_one_burst() {
    let (mut log, mut chunks) = (log(), Chunks::default());
    fill(&mut log, 60, 1_600);
    let first = chunks.join_at(&log, (5_000_000, 0)).unwrap();
    assert!(chunks.join_at(&log, (0, 0)).unwrap().burst.bytes.len() < first.burst.bytes.len());
    assert_eq!(chunks.join_at(&log, (5_000_000, 0)).unwrap().burst.bytes.as_ptr(), first.burst.bytes.as_ptr());
    fill(&mut log, 70, 1_600);
    chunks.seal(&log, ROUND);
    assert_eq!(chunks.join_at(&log, (5_000_000, 0)).unwrap().number, first.number + 1);
}
