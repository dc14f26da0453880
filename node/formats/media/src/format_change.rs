//! Detects and classifies format changes that affect a running decoder.

use autoradio_description::TrackDescription;
use bytes::Bytes;
use crc::{CRC_32_ISCSI, Crc};
use serde::{Deserialize, Serialize};

use crate::{Container, FrameKind, MountLog, Position, demux::frame_header, ogg::streams, ts, webm::setup::Setup};

/// The kind of format change that a running decoder must handle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Different settings for the same codec, such as Vorbis codebooks.
    Setup,
    /// A different sample rate or channel count in Ogg.
    Format,
    /// The sample rate of MP3 or AAC changed, or the channel count of AAC changed. The frame headers signal the change.
    Frames,
    /// The codec changes in Ogg or MPEG-TS, or anything changes in a WebM or FLAC stream. WebM and FLAC allow only one
    /// header per stream.
    Stream,
}

impl Change {
    /// Compares the headers of two chains. Returns `None` if a decoder can continue from one to the other.
    pub(crate) fn between(container: Container, before: &Bytes, after: &Bytes) -> Option<Self> {
        match container {
            Container::Ogg => {
                let (before, after) = (stream_formats(before), stream_formats(after));
                if before == after {
                    return None;
                }
                let (old, new) = (before.iter().map(|it| &it.track), after.iter().map(|it| &it.track));
                let codecs_differ =
                    old.clone().map(TrackDescription::codec).ne(new.clone().map(TrackDescription::codec));
                Some(match (codecs_differ, old.ne(new)) {
                    (true, _) => Self::Stream,
                    (false, true) => Self::Format,
                    (false, false) => Self::Setup,
                })
            }
            Container::WebM => {
                let (before, after) = (Setup::of_header(before)?, Setup::of_header(after)?);
                (before != after).then_some(Self::Stream)
            }
            Container::Ts => ts::Header::decode(before)?.change_to(&ts::Header::decode(after)?),
            Container::Flac => (before != after).then_some(Self::Stream),
            Container::Mp3 | Container::Adts | Container::Bytes => None,
        }
    }

    /// Compares two MP3 or AAC frames. HE-AAC headers state half the output sample rate.
    pub(crate) fn between_frames(container: Container, before: &[u8], after: &[u8]) -> Option<Self> {
        (frame_format(container, before)? != frame_format(container, after)?).then_some(Self::Frames)
    }
}

/// Returns a frame's sample rate and, for AAC, its channel count.
pub(crate) fn frame_format(container: Container, frame: &[u8]) -> Option<(u32, u8)> {
    let header = frame_header(container, frame)?;
    Some((header.rate_hz, if container == Container::Adts { header.channels } else { 0 }))
}

/// A fingerprint of a stream's decoder setup. Comparing fingerprints shows whether the format changed in a part of the
/// stream that a listener skipped.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chain {
    /// The position of the codec headers, if the codec has any.
    pub header: Option<Position>,
    /// A hash of the codec parameters. A decoder needs no reset while this hash is unchanged.
    pub setup: u32,
    /// For Ogg, a hash of the codec, sample rate and channel count.
    #[serde(default)]
    pub format: Option<u32>,
}

impl Chain {
    /// Returns the fingerprint of the decoder setup at `position`. Reuses the hashes in `self` if the stream header is
    /// unchanged.
    #[must_use]
    pub fn at(self, log: &MountLog, position: Position) -> Self {
        static CRC: Crc<u32> = Crc::<u32>::new(&CRC_32_ISCSI);
        let container = log.container(position.epoch).unwrap_or_default();
        let header = match container {
            Container::Ogg | Container::WebM | Container::Flac | Container::Ts => log.header_for(position),
            Container::Mp3 | Container::Adts | Container::Bytes => None,
        };
        let (setup, format) = match (&header, container) {
            (Some(header), _) if self.header == Some(header.position) => (self.setup, self.format),
            (Some(header), Container::Ogg) => {
                let streams = stream_formats(&header.data);
                let setups: Vec<u8> = streams.iter().filter_map(|it| it.setup.as_ref()).flatten().copied().collect();
                let formats: String = streams.iter().map(|stream| stream.track.to_string()).collect();
                (CRC.checksum(&setups), Some(CRC.checksum(formats.as_bytes())))
            }
            (Some(header), Container::Ts) => {
                (CRC.checksum(&ts::Header::decode(&header.data).unwrap_or_default().setup()), None)
            }
            (Some(header), _) => (CRC.checksum(&header.data), None),
            (None, Container::Mp3 | Container::Adts) => {
                let frame = log.frames().rfind(|frame| frame.position <= position && frame.kind == FrameKind::Join);
                let format = frame.and_then(|frame| frame_format(container, &frame.data));
                (format.map_or(0, |(rate, channels)| rate << 8 | u32::from(channels)), None)
            }
            (None, _) => (0, None),
        };
        Self { header: header.map(|header| header.position), setup, format }
    }
}

/// The format of one logical stream in an Ogg header.
#[derive(PartialEq)]
struct StreamFormat {
    track: TrackDescription,
    setup: Option<Vec<u8>>,
}

fn stream_formats(header: &Bytes) -> Vec<StreamFormat> {
    let streams = streams(header).into_iter();
    streams.filter_map(|stream| Some(StreamFormat { track: stream.codec.describe()?, setup: stream.setup() })).collect()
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
    fn new_title_is_not_a_format_change() {
        let between = |after: Bytes| Change::between(Container::Ogg, &opus(2, 0, "a"), &after);
        assert_eq!(between(opus(2, 0, "b")), None);
        assert_eq!(between(opus(2, 9, "a")), Some(Change::Setup));
        assert_eq!(between(opus(1, 0, "a")), Some(Change::Format));
        assert_eq!(between(page(2, 0, 7, 0, &[b"something"])), Some(Change::Stream));
    }
}
