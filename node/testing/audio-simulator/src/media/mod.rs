//! Real streams in which every frame carries its source's letter and its number, and decoders that read them back.

mod mp3;
mod opus;
mod video;

pub(crate) use mp3::mute as mute_mp3;

/// Starts the mark of a frame. The source's letter and eight digits follow.
const MARK: &[u8] = b"#!#";

/// A stream's container and codec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Format {
    /// MP3 with this sample rate.
    Mp3(u64),
    /// Opus in Ogg, with this many packets on a page.
    Opus(u64),
    /// H.264 and AAC in MPEG-TS, with a key frame after this many pictures.
    Video(u64),
}

/// What a decoder finds in a stream.
#[derive(Debug)]
pub(crate) enum Decoded {
    /// A frame with its mark, and for audio its bytes. Silence, fallback files and playout have no marks.
    Frame(Option<(char, u64)>, Vec<u8>),
    Title(String),
    /// Data that a player cannot decode, and why.
    Error(String),
}

/// Writes the frames of one connection.
pub(crate) trait Encoder {
    /// Returns the bytes that are ready once this frame has been added.
    fn encode(&mut self, letter: char, number: u64) -> Vec<u8>;
}

/// Reads one connection's stream.
pub(crate) trait Decoder {
    /// Removes whole frames from the start of `bytes`.
    fn decode(&mut self, bytes: &mut Vec<u8>) -> Vec<Decoded>;
}

impl Format {
    pub(crate) fn extension(self) -> &'static str {
        match self {
            Self::Mp3(_) => "mp3",
            Self::Opus(_) => "opus",
            Self::Video(_) => "ts",
        }
    }

    pub(crate) fn content_type(self) -> &'static str {
        match self {
            Self::Mp3(_) => "audio/mpeg",
            Self::Opus(_) => "audio/ogg",
            Self::Video(_) => "video/mp2t",
        }
    }

    /// Exact, except for MP3 at 44.1 kHz.
    pub(crate) fn frame_ms(self) -> u64 {
        self.ms(1)
    }

    /// The length of this many frames.
    pub(crate) fn ms(self, frames: u64) -> u64 {
        match self {
            Self::Mp3(rate_hz) => frames * mp3::FRAME_SAMPLES * 1_000 / rate_hz,
            Self::Opus(_) => frames * opus::PACKET_MS,
            Self::Video(_) => frames * video::PICTURE_MS,
        }
    }

    /// The number of whole frames in this time.
    pub(crate) fn frames(self, ms: u64) -> u64 {
        match self {
            Self::Mp3(rate_hz) => ms * rate_hz / (mp3::FRAME_SAMPLES * 1_000),
            Self::Opus(_) | Self::Video(_) => ms / self.frame_ms(),
        }
    }

    /// The time between two points at which a listener can join.
    pub(crate) fn join_interval_ms(self) -> u64 {
        match self {
            Self::Mp3(_) => self.frame_ms(),
            Self::Opus(frames) | Self::Video(frames) => frames * self.frame_ms(),
        }
    }

    pub(crate) fn encoder(self, serial: u32) -> Box<dyn Encoder> {
        match self {
            Self::Mp3(rate_hz) => Box::new(mp3::Mp3(rate_hz)),
            Self::Opus(packets) => Box::new(opus::OpusEncoder::new(serial, packets)),
            Self::Video(pictures) => Box::new(video::VideoEncoder::new(pictures)),
        }
    }

    /// A file with these audio frames.
    pub(crate) fn file(self, frames: &[Vec<u8>]) -> Vec<u8> {
        if let Self::Opus(packets) = self { opus::OpusEncoder::new(1, packets).file(frames) } else { frames.concat() }
    }

    pub(crate) fn decoder(self) -> Box<dyn Decoder> {
        match self {
            Self::Mp3(rate_hz) => Box::new(mp3::Mp3(rate_hz)),
            Self::Opus(_) => Box::<opus::OpusDecoder>::default(),
            Self::Video(_) => Box::<video::VideoDecoder>::default(),
        }
    }
}

fn mark(letter: char, number: u64) -> Vec<u8> {
    [MARK, format!("{letter}{number:08}").as_bytes()].concat()
}

/// Reads the mark at the start of `bytes`.
fn read_mark(bytes: &[u8]) -> Option<(char, u64)> {
    let (letter, digits) = bytes.strip_prefix(MARK)?.split_first()?;
    Some(((*letter).into(), str::from_utf8(digits.get(..8)?).ok()?.parse().ok()?))
}

/// All marks in a piece of any container.
pub(crate) fn marks(bytes: &[u8]) -> impl Iterator<Item = (char, u64)> {
    memchr::memmem::find_iter(bytes, MARK).filter_map(|at| read_mark(&bytes[at..]))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Decodes a stream from which the writes in `lost` are missing. Returns the numbers of its frames, and the errors.
    fn decode(format: Format, lost: std::ops::Range<u64>) -> (Vec<u64>, usize) {
        let mut encoder = format.encoder(1);
        let writes = (0..60).map(|number| (number, encoder.encode('A', number)));
        let mut bytes = writes.filter(|(number, _)| !lost.contains(number)).flat_map(|(_, bytes)| bytes).collect();
        let found = format.decoder().decode(&mut bytes);
        let number = |it: &Decoded| if let Decoded::Frame(Some(('A', number)), _) = it { Some(*number) } else { None };
        (found.iter().filter_map(number).collect(), found.iter().filter(|it| matches!(it, Decoded::Error(_))).count())
    }

    #[test]
    fn decoders_read_the_marks_back() {
        assert_eq!(decode(Format::Mp3(48_000), 0..0), ((0..60).collect(), 0));
        assert_eq!(decode(Format::Mp3(44_100), 0..0), ((0..60).collect(), 0));
        assert_eq!(decode(Format::Opus(10), 0..0), ((0..60).collect(), 0));
        // A picture is complete only when the next one begins.
        assert_eq!(decode(Format::Video(10), 0..0), ((0..59).collect(), 0));
    }

    #[test]
    fn pages_without_headers_and_pictures_without_their_key_frame_are_errors() {
        assert_eq!(decode(Format::Opus(10), 0..1).1, 6);
        assert_eq!([13..20, 13..22].map(|lost| decode(Format::Video(10), lost).1), [0, 1]);
    }
}
