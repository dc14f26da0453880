//! Generates silence in a stream's own codec, without an encoder.
//!
//! Silent frames are padded to about the stream's bit rate, because players and Icecast size their buffers in bytes.
//! With frames of only a few bytes, they would wait tens of seconds to fill a buffer, or start tens of seconds in the
//! past.

mod aac;
mod ogg;
mod packet;
#[cfg(test)]
mod tests;
mod webm;

use std::time::Duration;

use bytes::Bytes;

use crate::{AudioCodec, Container, Cut, FrameKind, MountLog, Track, ogg::Codec, webm::lacing::vorbis_headers};

use ogg::OggSilence;
use packet::{BitRate, Packet};
use webm::WebmSilence;

/// Where `STREAMINFO` starts in a native FLAC header.
const FLAC_AT_STREAMINFO: usize = 8;

/// Returns a silent packet without padding, and its play time in flicks. `example` is any packet of the track.
pub(crate) fn packet_like(track: &Track, example: &[u8]) -> Option<(Bytes, i64)> {
    let unpadded = BitRate::for_stream(0);
    let packet = match track.codec {
        AudioCodec::Mp3 => packet::mpeg(example)?,
        AudioCodec::Aac => aac::raw(&track.config, unpadded)?,
        AudioCodec::Opus => packet::opus(&track.config, unpadded)?,
        AudioCodec::Flac => packet::flac(&track.config, unpadded)?,
        AudioCodec::Vorbis => {
            let [identification, _, setup] = vorbis_headers(&track.config)?;
            packet::vorbis(&Codec::of_vorbis(identification, setup), unpadded)?
        }
    };
    Some((packet.data.clone(), packet.flicks().try_into().ok()?))
}

/// Generates silent frames that continue a mount log.
#[derive(Debug)]
pub struct Silence {
    /// The log's codec header. Cleared once `next` has returned it.
    header: Option<Bytes>,
    frames: Frames,
}

#[derive(Debug)]
enum Frames {
    /// Every frame is the same.
    Same(Packet),
    Ogg(Box<OggSilence>),
    Webm(Box<WebmSilence>),
}

impl Silence {
    /// Silence in the format of the log's newest frame. `None` if the log is empty, has video, or has an unsupported codec.
    #[must_use]
    pub fn after(log: &MountLog) -> Option<Self> {
        let newest = log.newest()?;
        let rate = BitRate::for_stream(log.bitrate_bits_per_s());
        let header = || Some(log.header_for(newest)?.data);
        let joins: Vec<_> = log.frames().rev().filter(|frame| frame.kind == FrameKind::Join).collect();
        let mut recent = joins.iter().map(|frame| &frame.data);
        let (header, frames) = match Container::of_mime(&log.epoch_start(newest.epoch)?.content_type) {
            Container::Mp3 => (None, Frames::Same(packet::mpeg(recent.next()?)?)),
            Container::Adts => (None, Frames::Same(aac::adts(recent, rate)?)),
            Container::Flac => (header(), Frames::Same(packet::flac(header()?.get(FLAC_AT_STREAMINFO..)?, rate)?)),
            Container::Ogg => (header(), Frames::Ogg(Box::new(OggSilence::after(&header()?, rate)?))),
            Container::WebM => (header(), Frames::Webm(Box::new(WebmSilence::after(&header()?, recent.next(), rate)?))),
            Container::Ts | Container::Bytes => return None,
        };
        Some(Self { header, frames })
    }

    /// A silent first page for the Ogg chain that `header` begins. `None` if its codec is not supported.
    pub(crate) fn first_ogg_page(header: &Bytes) -> Option<Bytes> {
        Some(OggSilence::after(header, BitRate::for_stream(0))?.next().data)
    }

    /// Returns frames that play for at least `min`. The first call starts with the header.
    pub fn next(&mut self, min: Duration) -> Vec<Cut> {
        let (mut cuts, mut us) = (Vec::new(), 0);
        while us < min.as_micros() {
            let cut = match (self.header.take(), &mut self.frames) {
                (Some(data), _) => Cut { kind: FrameKind::Header, duration_us: 0, data },
                (None, Frames::Same(packet)) => packet.cut(),
                (None, Frames::Ogg(ogg)) => ogg.next(),
                (None, Frames::Webm(webm)) => webm.next(),
            };
            // Count each frame as at least 1 µs, so that the loop ends even if frames have no duration.
            us += u128::from(cut.duration_us).max(1);
            cuts.push(cut);
        }
        cuts
    }
}
