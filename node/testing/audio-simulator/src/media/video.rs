//! A grey H.264 picture of 160x96 with silent AAC, in MPEG-TS. The mark is in an SEI message before each picture.

use autoradio_media::{
    AudioCodec,
    ts::{Item, PACKET_BYTES, Reader, TsMuxer},
    video::AvcConfig,
};

use super::{Decoded, Decoder, Encoder, MARK, mark, read_mark};

pub(super) const PICTURE_MS: u64 = 100;
/// An `avcC` record with the parameter sets of the baseline profile.
const CONFIG: &[u8] = b"\x01\x42\xc0\x0a\xff\xe1\0\x17\
    \x67\x42\xc0\x0a\xda\x0a\x36\xc0\x44\0\0\x03\0\x04\0\0\x03\0\x50\x3c\x48\x9a\x80\x01\0\x05\x68\xce\x0f\x2c\x80";
/// The start of a key frame's slice, which ends with the pattern of its flat macroblocks.
const KEY_SLICE: &[u8] = b"\x65\x88\x84\x0f\xf2\x62\x80\0\x80\x3c\x9c\x9c\x9c\x9c\x9c\x9c\x9c\x9c\x9d";
/// An ADTS frame of silence at 48 kHz in stereo. Three of them last 64 ms.
const SILENCE: &[u8] = b"\xff\xf1\x4c\x80\x01\xbf\xfc\x21\x10\x04\x60\x8c\x1c";
const THREE_FRAMES_MS: u64 = 64;
/// The types of NAL units, and H.264's stream type in a programme table.
const SLICE: u8 = 1;
const IDR_SLICE: u8 = 5;
const H264: u8 = 0x1b;

pub(super) struct VideoEncoder {
    muxer: TsMuxer,
    config: AvcConfig,
    key_interval: u64,
    pictures: u64,
    audio_ms: u64,
}

impl VideoEncoder {
    pub(super) fn new(key_interval: u64) -> Self {
        let config = AvcConfig::parse(CONFIG).expect("the constant is a valid record");
        Self { muxer: TsMuxer::new(Some(AudioCodec::Aac)), config, key_interval, pictures: 0, audio_ms: 0 }
    }
}

impl Encoder for VideoEncoder {
    fn encode(&mut self, letter: char, number: u64) -> Vec<u8> {
        let (mark, at_ms) = (mark(letter, number), self.pictures * PICTURE_MS);
        let user_data = [&[6, 5, 16 + mark.len() as u8][..], &[b'U'; 16], &mark, &[0x80]].concat();
        let slice = match (self.pictures % self.key_interval) as u8 {
            0 => [KEY_SLICE, &b"\x75\xd7\x5d".repeat(12), b"\x75\xe0"].concat(),
            // All macroblocks are skipped. The four bits of `frame_num` span two bytes.
            frame => vec![0x41, 0x9a | frame >> 3 & 1, frame << 5, 0x3f, 0xc1, 0xec],
        };
        let picture = [user_data, slice].map(|unit| [&(unit.len() as u32).to_be_bytes()[..], &unit].concat()).concat();
        let time_ms = at_ms.cast_signed();
        let mut bytes = self.muxer.picture(&self.config, time_ms, time_ms, &picture).expect("the lengths are right");
        self.pictures += 1;
        while self.audio_ms < at_ms + PICTURE_MS {
            bytes.extend(self.muxer.audio(self.audio_ms.cast_signed(), &SILENCE.repeat(3)));
            self.audio_ms += THREE_FRAMES_MS;
        }
        bytes
    }
}

/// A picture can be decoded if it is a key frame, or follows the picture that its source sent before it.
#[derive(Default)]
pub(super) struct VideoDecoder {
    reader: Reader,
    pid: u16,
    picture: Vec<u8>,
    /// The mark of the previous picture, or `None` before the first one.
    previous: Option<Option<(char, u64)>>,
}

impl VideoDecoder {
    fn end_picture(&mut self, found: &mut Vec<Decoded>) {
        let picture = std::mem::take(&mut self.picture);
        let has = |kind: u8| picture.windows(4).any(|start| start[..3] == [0, 0, 1] && start[3] & 0x1f == kind);
        if !has(SLICE) && !has(IDR_SLICE) {
            return;
        }
        let mark = picture.windows(MARK.len()).position(|it| it == MARK).and_then(|at| read_mark(&picture[at..]));
        let needed = mark.map(|(letter, number)| (letter, number.wrapping_sub(1)));
        if self.previous.replace(mark) != Some(needed) && !has(IDR_SLICE) {
            found.push(Decoded::Error("video that resumes between two key frames".into()));
        }
        found.push(Decoded::Frame(mark, Vec::new()));
    }
}

impl Decoder for VideoDecoder {
    fn decode(&mut self, bytes: &mut Vec<u8>) -> Vec<Decoded> {
        let (mut found, packets) =
            (Vec::new(), Vec::from_iter(bytes.drain(..bytes.len() / PACKET_BYTES * PACKET_BYTES)));
        let mut packets = &packets[..];
        while let Some(item) = self.reader.next_item(&mut packets) {
            match item {
                Item::Streams(streams) => self.pid = streams.iter().find(|it| it.kind == H264).map_or(0, |it| it.pid),
                Item::Data { pid, is_start, bytes } if pid == self.pid => {
                    if is_start {
                        self.end_picture(&mut found);
                    }
                    self.picture.extend(bytes);
                }
                Item::Data { .. } => {}
            }
        }
        found
    }
}
