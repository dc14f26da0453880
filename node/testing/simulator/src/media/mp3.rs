//! MP3 at 48 kHz, where frames need no padding. The mark is in the ancillary data of a silent frame.

use super::{Decoded, Decoder, Encoder, mark, read_mark};

pub(super) const FRAME_MS: u64 = 24;
/// Layer III at 128 kbit/s, in joint stereo.
const HEADER: [u8; 4] = [0xff, 0xfb, 0x94, 0x44];
const FRAME_BYTES: usize = 384;
/// The end of the header and the side information.
const MARK_AT: usize = 36;
const KBIT_PER_S: [usize; 16] = [0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320, 0];

pub(super) struct Mp3;

impl Encoder for Mp3 {
    fn encode(&mut self, letter: char, number: u64) -> Vec<u8> {
        let mut frame = [&HEADER[..], &[0; MARK_AT - HEADER.len()], &mark(letter, number)].concat();
        frame.resize(FRAME_BYTES, b'U');
        frame
    }
}

impl Decoder for Mp3 {
    fn decode(&mut self, bytes: &mut Vec<u8>) -> Vec<Decoded> {
        let (mut found, mut at) = (Vec::new(), 0);
        while let [sync, version, rates, ..] = bytes[at..] {
            let length = 3 * KBIT_PER_S[usize::from(rates >> 4)] + usize::from(rates >> 1 & 1);
            if [sync, version | 1, rates & 0x0c] != [HEADER[0], HEADER[1], HEADER[2] & 0x0c] || length < MARK_AT {
                found.push(Decoded::Error("bytes that are no MP3 frame of the stream's sample rate".into()));
                at = bytes.len();
            } else if let Some(frame) = bytes.get(at..at + length) {
                found.push(Decoded::Frame(read_mark(&frame[MARK_AT..])));
                at += length;
            } else {
                break;
            }
        }
        bytes.drain(..at);
        found
    }
}
