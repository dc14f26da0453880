//! Turns the samples of a container into a stream that a mount can carry: ADTS, MPEG audio, Ogg Opus or native FLAC.

use autoradio_media::{
    Container, Parser,
    hls::OpusWriter,
    sniff::{Magic, magic},
    video::AacConfig,
};

use super::SegmentError;

/// How much of a segment is parsed to recognize its frames.
const PROBE_BYTES: usize = 16 * 1024;

/// Recognizes audio that needs no conversion. It may start in the middle of a frame.
pub(super) fn container_of(audio: &[u8]) -> Result<Container, SegmentError> {
    let probe = bytes::Bytes::copy_from_slice(audio.get(..PROBE_BYTES).unwrap_or(audio));
    let is_mostly = |content_type| {
        let mut parser = Parser::new(content_type);
        let cuts = [parser.push(&probe), parser.finish()];
        cuts.iter().flatten().map(|cut| cut.data.len()).sum::<usize>() > probe.len() / 2
    };
    match audio {
        [] => Err(SegmentError::NotAudio("empty")),
        _ if magic(audio) == Some(Magic::Ogg) => Ok(Container::Ogg),
        _ if magic(audio) == Some(Magic::Flac) => Ok(Container::Flac),
        _ if is_mostly("audio/aac") => Ok(Container::Adts),
        _ if is_mostly("audio/mpeg") => Ok(Container::Mp3),
        [0x0b, 0x77, ..] => Err(SegmentError::Codec("AC-3 or E-AC-3".into())),
        _ if probe.trim_ascii_start().starts_with(b"<") => Err(SegmentError::NotAudio("a web page")),
        _ if probe.starts_with(b"#EXTM3U") => Err(SegmentError::NotAudio("a playlist")),
        _ => Err(SegmentError::NotAudio("not MPEG-TS, MP4, AAC or MP3")),
    }
}

/// A codec, with the parameters that its stream format needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Codec {
    Aac(AacConfig),
    Mpeg,
    /// The `OpusHead` packet.
    Opus(Vec<u8>),
    /// The `STREAMINFO` block.
    Flac([u8; 34]),
}

impl Codec {
    /// Reads an `AudioSpecificConfig`, and checks that it is MPEG audio or that ADTS can describe it.
    pub(super) fn mpeg_4(config: &[u8]) -> Result<Self, SegmentError> {
        let object_type = match *config {
            // Five set bits announce six more (ISO 14496-3 §1.6.2.1).
            [first @ 0xf8..=0xff, second, ..] => 32 + ((first & 7) << 3 | second >> 5),
            [first, _, ..] => first >> 3,
            _ => 0,
        };
        let unsupported = |name: &str| SegmentError::Codec(name.into());
        match object_type {
            1..=5 | 29 => AacConfig::parse(config)
                .map(Self::Aac)
                .ok_or_else(|| unsupported("AAC with a custom sample rate or channel layout")),
            32..=34 => Ok(Self::Mpeg),
            42 => Err(unsupported("xHE-AAC")),
            other => Err(unsupported(&format!("MPEG-4 audio object type {other}"))),
        }
    }

    /// Builds `OpusHead` (RFC 7845 §5.1). `mapping` is the channel mapping family and its table.
    pub(super) fn opus(channels: u8, pre_skip: u16, gain: i16, mapping: &[u8]) -> Self {
        let (pre_skip, rate, gain) = (pre_skip.to_le_bytes(), 48_000u32.to_le_bytes(), gain.to_le_bytes());
        Self::Opus([&b"OpusHead\x01"[..], &[channels], &pre_skip, &rate, &gain, mapping].concat())
    }
}

/// Writes the samples of consecutive segments as one stream. Headers are written whenever the codec changes.
#[derive(Debug, Default)]
pub(super) struct StreamWriter {
    codec: Option<Codec>,
    opus: Option<OpusWriter>,
    serial: u32,
}

impl StreamWriter {
    /// Appends the samples to `out`, and returns their format.
    pub(super) fn write(&mut self, codec: &Codec, samples: &[&[u8]], out: &mut Vec<u8>) -> Container {
        let is_new = self.codec.replace(codec.clone()).as_ref() != Some(codec);
        match *codec {
            Codec::Aac(config) => {
                samples.iter().filter_map(|sample| config.adts(sample)).for_each(|frame| out.extend(frame));
                Container::Adts
            }
            Codec::Mpeg => {
                out.extend(samples.concat());
                Container::Mp3
            }
            Codec::Opus(ref head) => {
                if is_new {
                    self.serial = self.serial.wrapping_add(1);
                    self.opus = None;
                }
                self.opus.get_or_insert_with(|| OpusWriter::start(head, self.serial, out)).write(samples, out);
                Container::Ogg
            }
            Codec::Flac(info) => {
                if is_new {
                    // The marker, and the header of the last metadata block: STREAMINFO, 34 bytes.
                    out.extend(b"fLaC\x80\0\0\x22".iter().chain(&info));
                }
                out.extend(samples.concat());
                Container::Flac
            }
        }
    }
}
