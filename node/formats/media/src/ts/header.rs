//! The header frame of a remuxed stream.
//!
//! Players need no header, because each key frame comes with the tables and its parameter sets. The nodes need one, to
//! know the format at any frame. It is therefore a null packet, which players ignore and which has no continuity counter.
//! Recordings store it, so fields may only be added at its end.

use autoradio_description::{Codec, Content, StreamDescription, TrackDescription};
use bytes::{Buf, BufMut, Bytes};
use serde::{Deserialize, Serialize};

use super::{
    packet::{self, HEAD_BYTES, NULL_PID, PAYLOAD_BYTES},
    programme::{AAC, AUDIO, is_video_name, type_name},
};
use crate::{AudioCodec, Change, Container, Cut, FrameKind, Track, aac_config::Extension, demux::Demuxer};

const SIGNATURE: &[u8] = b"autoradio";

/// The format of the main audio stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct AudioFormat {
    rate_hz: u32,
    channels: u8,
    /// AAC's `AudioSpecificConfig`, or the layer of MPEG audio.
    config: u16,
}

impl AudioFormat {
    pub(super) fn of(container: Container, packet: &Bytes) -> Option<Self> {
        let (track, _) = Demuxer::default().audio(container, packet)?;
        let layer = 4 - u16::from(packet.get(1)? >> 1 & 3);
        let config = track.config.first_chunk().map_or(layer, |config| u16::from_be_bytes(*config));
        Some(Self { rate_hz: track.rate_hz, channels: track.channels, config })
    }
}

/// The format of a remuxed stream. The default value has no streams, and precedes packets that are passed through.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Header {
    /// The picture's width and height in pixels.
    pub(crate) size: (u16, u16),
    pub(super) audio: Option<AudioFormat>,
    /// The type of each stream.
    pub(super) kinds: Vec<u8>,
    /// Set if the audio is HE-AAC.
    #[serde(default)]
    pub(super) extension: Option<Extension>,
}

impl Header {
    pub(crate) fn cut(&self) -> Cut {
        let (mut payload, audio, mut data) = (SIGNATURE.to_vec(), self.audio.unwrap_or_default(), Vec::new());
        payload.put_u16(self.size.0);
        payload.put_u16(self.size.1);
        payload.put_u32(audio.rate_hz);
        payload.put_u8(audio.channels);
        payload.put_u16(audio.config);
        payload.put_u8(self.kinds.len() as u8);
        payload.put_slice(&self.kinds);
        payload.extend(self.extension.map(|extension| extension as u8));
        payload.resize(PAYLOAD_BYTES, 0xff);
        packet::put(&mut data, NULL_PID, &[], &payload);
        Cut { kind: FrameKind::Header, duration_us: 0, data: data.into() }
    }

    pub(crate) fn decode(data: &[u8]) -> Option<Self> {
        let mut rest = data.get(HEAD_BYTES..HEAD_BYTES + PAYLOAD_BYTES)?.strip_prefix(SIGNATURE)?;
        let size = (rest.get_u16(), rest.get_u16());
        let audio = AudioFormat { rate_hz: rest.get_u32(), channels: rest.get_u8(), config: rest.get_u16() };
        let count = usize::from(rest.get_u8());
        let extension = rest.get(count).and_then(|object_type| Extension::of((*object_type).into()));
        Some(Self { size, audio: (audio.rate_hz > 0).then_some(audio), kinds: rest.get(..count)?.to_vec(), extension })
    }

    pub(crate) fn has_video(&self) -> bool {
        !self.kinds.is_empty()
    }

    fn is_aac(&self) -> bool {
        self.kinds.get(usize::from(AUDIO)) == Some(&AAC)
    }

    fn audio_name(&self) -> Option<&'static str> {
        self.kinds.iter().filter_map(|kind| type_name(*kind)).find(|name| !is_video_name(name))
    }

    /// Whether the stream has sound, but only in codecs that are not parsed.
    pub(crate) fn has_unknown_audio(&self) -> bool {
        self.audio.is_none() && !self.is_aac() && self.audio_name().is_some()
    }

    pub(crate) fn audio_track(&self) -> Option<Track> {
        let AudioFormat { rate_hz, channels, config } = self.audio?;
        let (codec, config) = match self.is_aac() {
            true => (AudioCodec::Aac, config.to_be_bytes().to_vec().into()),
            false => (AudioCodec::Mp3, Bytes::new()),
        };
        Some(Track { codec, rate_hz, channels, config }.with_extension(self.extension))
    }

    /// Returns a description such as `mpegts h264 1280x720 + aac 48000 Hz stereo`.
    pub(crate) fn describe(&self) -> StreamDescription {
        if !self.has_video() {
            return StreamDescription::default();
        }
        let video = TrackDescription::video(Codec::H264, self.size.0.into(), self.size.1.into());
        let audio = match self.audio {
            Some(AudioFormat { rate_hz, channels, config }) => {
                let codec = if self.is_aac() { Codec::Aac } else { Codec::mpeg_layer(config.into()) };
                Some(TrackDescription::audio(codec, rate_hz, channels.into()))
            }
            None => {
                let name = self.audio_name().filter(|_| self.has_unknown_audio());
                name.map(|name| TrackDescription::named(name, Content::Unparsed))
            }
        };
        StreamDescription::new(Container::Ts, [video].into_iter().chain(audio))
    }

    /// The parts of the format in which a change affects players.
    pub(crate) fn setup(self) -> Bytes {
        Self { size: (0, 0), extension: None, ..self }.cut().data
    }

    /// The change that a player must handle. Players of MPEG-TS follow a new picture size by themselves.
    pub(crate) fn change_to(&self, after: &Self) -> Option<Change> {
        if (self.has_video(), self.audio_name()) != (after.has_video(), after.audio_name()) {
            return Some(Change::Stream);
        }
        self.audio.zip(after.audio).filter(|(before, after)| before != after).map(|_| Change::Frames)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_format_is_stable() {
        let mut stored = b"\x47\x1f\xff\x10autoradio\x05\x00\x02\xd0\0\0\xbb\x80\x02\x11\x90\x02\x1b\x0f".to_vec();
        stored.resize(188, 0xff);
        let header = Header::decode(&stored).unwrap();
        assert_eq!(header.describe().to_string(), "mpegts h264 1280x720 + aac 48000 Hz stereo");
        assert_eq!(header.cut().data, stored);
    }
}
