//! Decodes single packets, to tell whether they are audible.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    time::Duration,
};

use symphonia_bundle_mp3::MpaDecoder;
use symphonia_codec_aac::AacDecoder;
use symphonia_codec_vorbis::VorbisDecoder;
use symphonia_core::{
    codecs::audio::{AudioCodecParameters, AudioDecoder, AudioDecoderOptions, well_known},
    packet::PacketRef,
    units,
};

use super::{DeadAir, PEAK_TO_PEAK_MIN};
use crate::{AudioCodec, Track};

const OPUS_RATE_HZ: u32 = 48_000;
/// The longest packet lasts 120 ms.
const OPUS_FRAMES_MAX: usize = 5760;
/// The offsets of the channel mapping family in `OpusHead`, and of the sample size in `STREAMINFO`.
const AT_OPUS_FAMILY: usize = 18;
const AT_FLAC_BITS: usize = 12;

enum Codec {
    Symphonia(Box<dyn AudioDecoder>),
    Opus(Box<ropus::Decoder>),
    /// The field is the value of a sample at full scale.
    Flac(f32),
}

pub(super) struct Decoder {
    codec: Codec,
    is_aac: bool,
    rate_hz: u32,
    /// The interleaved samples of the last packet.
    samples: Vec<f32>,
}

impl Decoder {
    /// `None` if the libraries cannot decode the track. `packet` is any packet of it.
    pub(super) fn new(track: &Track, packet: &[u8]) -> Option<Self> {
        let (mut parameters, options) = (AudioCodecParameters::new(), AudioDecoderOptions::default());
        parameters.with_extra_data(track.config[..].into());
        let mut open = || match track.codec {
            AudioCodec::Mp3 => {
                let layers = [well_known::CODEC_ID_MP3, well_known::CODEC_ID_MP2, well_known::CODEC_ID_MP1];
                let layer = layers.get(usize::from(packet.get(1)? >> 1 & 3).checked_sub(1)?)?;
                Some(Codec::Symphonia(Box::new(MpaDecoder::try_new(parameters.for_codec(*layer), &options).ok()?)))
            }
            AudioCodec::Aac => {
                let decoder = AacDecoder::try_new(parameters.for_codec(well_known::CODEC_ID_AAC), &options);
                Some(Codec::Symphonia(Box::new(decoder.ok()?)))
            }
            AudioCodec::Vorbis => {
                let decoder = VorbisDecoder::try_new(parameters.for_codec(well_known::CODEC_ID_VORBIS), &options);
                Some(Codec::Symphonia(Box::new(decoder.ok()?)))
            }
            AudioCodec::Opus if track.config.get(AT_OPUS_FAMILY) != Some(&0) => None,
            AudioCodec::Opus => {
                Some(Codec::Opus(Box::new(ropus::Decoder::new(OPUS_RATE_HZ, ropus::Channels::Stereo).ok()?)))
            }
            AudioCodec::Flac => {
                let bits = (u16::from_be_bytes(*track.config.get(AT_FLAC_BITS..)?.first_chunk()?) >> 4 & 31) + 1;
                Some(Codec::Flac(2_f32.powi(i32::from(bits) - 1)))
            }
        };
        // A library's reaction to damaged data must not end the source.
        let codec = catch_unwind(AssertUnwindSafe(&mut open)).ok()??;
        Some(Self { codec, is_aac: track.codec == AudioCodec::Aac, rate_hz: track.rate_hz, samples: Vec::new() })
    }

    /// Prepares for a packet that does not follow the previous one. Opus predicts its level from earlier packets, and
    /// the last known level is the best guess.
    pub(super) fn skip(&mut self) {
        if let Codec::Symphonia(decoder) = &mut self.codec {
            decoder.reset();
        }
    }

    /// The packet's length if it is silent. A packet that cannot be decoded counts as audible.
    pub(super) fn silence(&mut self, packet: &[u8]) -> Option<Duration> {
        let channels = catch_unwind(AssertUnwindSafe(|| self.decode(packet))).ok()??.max(1);
        // Averaging removes the hiss above the range of speech.
        let block = (self.rate_hz / DeadAir::RATE_HZ).max(1) as usize;
        let is_audible = |channel: usize| {
            let mean = |frames: &[f32]| frames.iter().skip(channel).step_by(channels).sum::<f32>() / block as f32;
            let means = self.samples.chunks_exact(block * channels).map(mean);
            let (low, high) = means.fold((f32::MAX, f32::MIN), |(low, high), mean| (low.min(mean), high.max(mean)));
            (high - low) * 32_768.0 >= f32::from(PEAK_TO_PEAK_MIN)
        };
        let frames = (self.samples.len() / channels) as u32;
        (!(0..channels).any(is_audible)).then(|| Duration::from_secs(1) * frames / self.rate_hz)
    }

    /// Returns the number of channels.
    fn decode(&mut self, packet: &[u8]) -> Option<usize> {
        match &mut self.codec {
            Codec::Symphonia(decoder) => {
                let data = match packet {
                    // An ADTS header, which is longer if it has a checksum.
                    [0xff, second, ..] if self.is_aac && second & 0xf6 == 0xf0 => {
                        packet.get(if second & 1 == 1 { 7 } else { 9 }..)?
                    }
                    _ => packet,
                };
                let packet = PacketRef::new(0, units::Timestamp::ZERO, units::Duration::ZERO, data);
                let audio = decoder.decode_ref(&packet).ok()?;
                audio.copy_to_vec_interleaved(&mut self.samples);
                Some(audio.num_planes())
            }
            Codec::Opus(decoder) => {
                self.samples.resize(2 * OPUS_FRAMES_MAX, 0.0);
                let frames = decoder.decode_float(packet, &mut self.samples, ropus::DecodeMode::Normal).ok()?;
                self.samples.truncate(2 * frames);
                Some(2)
            }
            Codec::Flac(full_scale) => {
                let mut reader = claxon::frame::FrameReader::new(std::io::Cursor::new(packet));
                let block = reader.read_next_or_eof(Vec::new()).ok()??;
                self.samples.clear();
                for at in 0..block.duration() {
                    self.samples
                        .extend((0..block.channels()).map(|channel| block.sample(channel, at) as f32 / *full_scale));
                }
                Some(block.channels() as usize)
            }
        }
    }
}
