//! MP3 at 48 or 44.1 kHz, encoded without padding. The mark is in the ancillary data of a frame that hums.

use super::{Decoded, Decoder, Encoder, mark, read_mark};

pub(super) const FRAME_SAMPLES: u64 = 1_152;
/// The start of the side information. It gives the first granule of one channel one byte of audio data, which sets the
/// four lowest frequencies to about -30 dB if it is zero. A show of digital silence would get no episode.
const HUM: [u8; 10] = [0, 0, 0, 0x08, 0, 0x5f, 0, 0, 0, 0x02];
/// The end of the header, the side information and the audio data.
const MARK_AT: usize = 37;
const KBIT_PER_S: [usize; 16] = [0, 32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320, 0];

pub(crate) fn mute(frame: &mut [u8]) {
    frame[4..][..HUM.len()].fill(0);
}

/// The codec for this sample rate.
pub(super) struct Mp3(pub(super) u64);

impl Mp3 {
    /// Layer III at 128 kbit/s, in joint stereo.
    fn header(&self) -> [u8; 4] {
        [0xff, 0xfb, if self.0 == 48_000 { 0x94 } else { 0x90 }, 0x44]
    }

    /// `rates` is the third byte of the frame's header.
    fn frame_bytes(&self, rates: u8) -> usize {
        144_000 * KBIT_PER_S[usize::from(rates >> 4)] / self.0 as usize + usize::from(rates >> 1 & 1)
    }
}

impl Encoder for Mp3 {
    fn encode(&mut self, letter: char, number: u64) -> Vec<u8> {
        let mut frame = [&self.header()[..], &HUM, &[0; MARK_AT - 4 - HUM.len()], &mark(letter, number)].concat();
        frame.resize(self.frame_bytes(frame[2]), b'U');
        frame
    }
}

impl Decoder for Mp3 {
    fn decode(&mut self, bytes: &mut Vec<u8>) -> Vec<Decoded> {
        let (mut found, mut at, header) = (Vec::new(), 0, self.header());
        while let [sync, version, rates, ..] = bytes[at..] {
            let length = self.frame_bytes(rates);
            if [sync, version | 1, rates & 0x0c] != [header[0], header[1], header[2] & 0x0c] || length < MARK_AT {
                found.push(Decoded::Error("bytes that are no MP3 frame of the stream's sample rate".into()));
                at = bytes.len();
            } else if let Some(frame) = bytes.get(at..at + length) {
                found.push(Decoded::Frame(read_mark(&frame[MARK_AT..]), frame.to_vec()));
                at += length;
            } else {
                break;
            }
        }
        bytes.drain(..at);
        found
    }
}
