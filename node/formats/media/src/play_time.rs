//! Estimates the play time of frames. AC-3, and MPEG-TS from an earlier release of `radioctl send`, are split at
//! arbitrary points and carry no frame durations. Files in those formats must also be read in real time. When in doubt,
//! the play time is underestimated, so that a live source is never throttled.

use crate::{Cut, FrameKind, ts};

/// Estimates the play time of one source's frames.
#[derive(Debug, Default)]
pub struct PlayTime(Option<Clock>);

#[derive(Debug)]
enum Clock {
    /// Uses the durations that the parser provides.
    Frames,
    /// Uses the MPEG-TS program clock reference (PCR).
    Pcr(ts::PcrClock),
    /// Counts AC-3 sync frames. Holds the header of the stream's first frame, which later frames must match to be
    /// counted.
    Ac3(Ac3Header),
}

impl PlayTime {
    /// Returns the play time of the next frame, in microseconds.
    pub fn of(&mut self, cut: &Cut) -> u32 {
        let clock = self.0.get_or_insert_with(|| match cut.data.first() {
            _ if cut.duration_us > 0 || cut.kind == FrameKind::Header => Clock::Frames,
            Some(&ts::SYNC) => Clock::Pcr(ts::PcrClock::default()),
            _ => Ac3Header::of(&cut.data).map_or(Clock::Frames, Clock::Ac3),
        });
        let us = match clock {
            Clock::Frames => cut.duration_us.into(),
            Clock::Pcr(clock) => u64::from(clock.advance_us(whole_packets(&cut.data))),
            Clock::Ac3(first) => {
                cut.data.windows(6).filter_map(Ac3Header::of).filter(|it| it == first).map(|it| it.duration_us).sum()
            }
        };
        u32::try_from(us).unwrap_or(u32::MAX)
    }
}

/// Skips the rest of the MPEG-TS packet in which `bytes` start.
fn whole_packets(bytes: &[u8]) -> &[u8] {
    let is_aligned = |at: &usize| bytes.iter().skip(*at).step_by(ts::PACKET_BYTES).all(|byte| *byte == ts::SYNC);
    (0..ts::PACKET_BYTES).find(is_aligned).and_then(|at| bytes.get(at..)).unwrap_or_default()
}

/// The fields that are constant across the sync frames of one AC-3 or E-AC-3 substream (ATSC A/52 §5.4.1, Annex E).
#[derive(Debug, PartialEq, Eq)]
struct Ac3Header {
    constant: [u8; 3],
    duration_us: u64,
}

impl Ac3Header {
    fn of(bytes: &[u8]) -> Option<Self> {
        let &[0x0b, 0x77, substream, _, format, version, ..] = bytes else { return None };
        let (constant, blocks) = match version >> 3 {
            // Ignore the lowest bit of the frame size code, which only signals padding.
            6 | 8 => ([0, format >> 1, version], 6),
            16 => ([substream >> 3, format, version >> 3], [1, 2, 3, 6][usize::from(format >> 4 & 3)]),
            _ => return None,
        };
        let rate_hz = [48_000, 44_100, 32_000].get(usize::from(format >> 6))?;
        Some(Self { constant, duration_us: blocks * 256 * 1_000_000 / rate_hz })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Parser;

    fn seconds(stream: &[u8]) -> f64 {
        let mut time = PlayTime::default();
        let cuts = Parser::raw().push(&stream.to_vec().into());
        cuts.iter().map(|cut| f64::from(time.of(cut)) / 1e6).sum()
    }

    #[test]
    fn transport_stream_is_timed_by_its_clock_ignoring_jumps() {
        let packet = |tenth: u64| {
            let base = ((tenth * 9_000) << 7).to_be_bytes();
            [&[ts::SYNC, 1, 0, 0x30, 7, 0x10][..], &base[3..], &[0; 177]].concat()
        };
        let stream: Vec<u8> = (0..=300).chain(90_000..=90_300).flat_map(packet).collect();
        assert!((59.0..=60.0).contains(&seconds(&stream)), "{}", seconds(&stream));
    }

    #[test]
    fn ac3_is_timed_by_its_frames_and_unknown_formats_count_as_zero() {
        for header in [[0x0b, 0x77, 9, 9, 0x14, 0x40], [0x0b, 0x77, 1, 0x7f, 0x34, 0x87]] {
            let stream = [&header[..], &[0x55; 762]].concat().repeat(1_000);
            assert!((31.9..=32.001).contains(&seconds(&stream)), "{}", seconds(&stream));
        }
        assert!(seconds(&b"NSVs".repeat(9_000)) == 0.0);
    }

    proptest::proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(first in proptest::sample::select(&[ts::SYNC, 0x0b][..]), rest: Vec<u8>) {
            seconds(&[vec![first, 0x77], rest].concat().repeat(4));
        }
    }
}
