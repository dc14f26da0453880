//! Where a stream becomes another one for who decodes it already.

use bytes::Bytes;
use crc::{CRC_32_ISCSI, Crc};
use serde::{Deserialize, Serialize};

use crate::{
    Container, FrameKind, MountLog, Position,
    adts::Adts,
    mp3::MpegAudio,
    ogg::{Codec, streams},
    sync::{Codec as _, Found},
    webm::setup::Setup,
};

/// What a decoder that runs has to take in where a chain begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Other settings of the same codec, such as Vorbis' codebooks.
    Setup,
    /// Another sample rate or number of channels, in Ogg.
    Format,
    /// Another sample rate in MP3 or AAC, or number of channels in AAC: the frames themselves say so.
    Frames,
    /// Another codec in Ogg, or anything in WebM and FLAC, of which a stream has one header.
    Stream,
}

impl Change {
    /// Between the headers of two chains in such a container; `None` where who decodes the one can go on with the other.
    pub(crate) fn between(container: Container, before: &Bytes, after: &Bytes) -> Option<Self> {
        match container {
            Container::Ogg => {
                let (before, after) = (sounds(before), sounds(after));
                let differs = |by: fn(&Sound) -> &str| !before.iter().map(by).eq(after.iter().map(by));
                if before == after {
                    return None;
                }
                Some(match (differs(Sound::codec), differs(Sound::format)) {
                    (true, _) => Self::Stream,
                    (false, true) => Self::Format,
                    (false, false) => Self::Setup,
                })
            }
            Container::WebM => {
                let (before, after) = (Setup::of_header(before)?, Setup::of_header(after)?);
                (before != after).then_some(Self::Stream)
            }
            Container::Flac => (before != after).then_some(Self::Stream),
            Container::Mp3 | Container::Adts | Container::Bytes => None,
        }
    }

    /// Between two frames of MP3 or AAC. HE-AAC says half of its rate.
    pub(crate) fn between_frames(container: Container, before: &[u8], after: &[u8]) -> Option<Self> {
        (frame_format(container, before)? != frame_format(container, after)?).then_some(Self::Frames)
    }
}

/// A frame's sample rate, and in AAC its channels.
fn frame_format(container: Container, frame: &[u8]) -> Option<(u32, u8)> {
    let is_aac = container == Container::Adts;
    let Found::Header(header) = (if is_aac { Adts::header(frame) } else { MpegAudio::header(frame) }) else {
        return None;
    };
    Some((header.rate_hz, if is_aac { header.channels } else { 0 }))
}

/// What a decoder was set up with, in a few bytes: for listeners that leave out a part of a stream, and its changes with it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chain {
    /// Where its headers are, if it has any.
    pub header: Option<Position>,
    /// Equal where a decoder can go on.
    pub setup: u32,
    /// In Ogg: equal where codec, rate and channels are.
    #[serde(default)]
    pub format: Option<u32>,
}

impl Chain {
    /// The one in force at a place of a log, which is often this one still.
    #[must_use]
    pub fn at(self, log: &MountLog, position: Position) -> Self {
        static CRC: Crc<u32> = Crc::<u32>::new(&CRC_32_ISCSI);
        let container = log.container(position.epoch).unwrap_or_default();
        let header = match container {
            Container::Ogg | Container::WebM | Container::Flac => log.header_for(position),
            Container::Mp3 | Container::Adts | Container::Bytes => None,
        };
        let setup = match (&header, container) {
            (Some(header), _) if self.header == Some(header.position) => self.setup,
            (Some(header), Container::Ogg) => CRC.checksum(
                &sounds(&header.data).into_iter().filter_map(|sound| sound.setup).flatten().collect::<Vec<_>>(),
            ),
            (Some(header), _) => CRC.checksum(&header.data),
            (None, Container::Mp3 | Container::Adts) => {
                let frame = log.frames().rfind(|frame| frame.position <= position && frame.kind == FrameKind::Join);
                frame
                    .and_then(|frame| frame_format(container, &frame.data))
                    .map_or(0, |(rate, channels)| rate << 8 | u32::from(channels))
            }
            (None, _) => 0,
        };
        let format = match &header {
            Some(header) if self.header == Some(header.position) => self.format,
            Some(header) if container == Container::Ogg => {
                Some(CRC.checksum(sounds(&header.data).iter().map(Sound::format).collect::<String>().as_bytes()))
            }
            _ => None,
        };
        Self { header: header.map(|header| header.position), setup, format }
    }
}

/// One of the streams in an Ogg header.
#[derive(PartialEq)]
struct Sound {
    /// `vorbis 44100 Hz stereo`
    format: String,
    setup: Option<Vec<u8>>,
}

impl Sound {
    fn format(&self) -> &str {
        &self.format
    }

    fn codec(&self) -> &str {
        self.format.split(' ').next().unwrap_or_default()
    }
}

fn sounds(header: &Bytes) -> Vec<Sound> {
    let streams = streams(header).into_iter().filter(|stream| stream.codec != Codec::Skeleton);
    streams.map(|stream| Sound { format: stream.codec.describe(), setup: stream.setup() }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ogg::tests::{opus_head, opus_tags, page};

    fn opus(channels: u8, gain: u8, title: &str) -> Bytes {
        let mut head = opus_head(channels, 56);
        head[16] = gain;
        [page(2, 0, 7, 0, &[&head]), page(0, 0, 7, 1, &[&opus_tags(title)])].concat().into()
    }

    #[test]
    fn a_title_is_none() {
        let between = |after: Bytes| Change::between(Container::Ogg, &opus(2, 0, "a"), &after);
        assert_eq!(between(opus(2, 0, "b")), None);
        assert_eq!(between(opus(2, 9, "a")), Some(Change::Setup));
        assert_eq!(between(opus(1, 0, "a")), Some(Change::Format));
        assert_eq!(between(page(2, 0, 7, 0, &[b"something"])), Some(Change::Stream));
    }
}
