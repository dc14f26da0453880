//! Silence in a stream's own codec, made without an encoder: frames that say that nothing is there.

mod ogg;
#[cfg(test)]
mod tests;

use std::time::Duration;

use bytes::{Bytes, BytesMut};

use crate::{Container, Cut, FrameKind, MountLog};

use ogg::OggSilence;

/// Silence that goes on where a log ends.
#[derive(Debug)]
pub struct Silence(Kind);

#[derive(Debug)]
enum Kind {
    /// Each frame is the same.
    Same(Cut),
    Ogg(Box<OggSilence>),
}

impl Silence {
    /// Silence for who hears this log; `None` where it is empty, or of a codec whose silence is not known here.
    #[must_use]
    pub fn after(log: &MountLog) -> Option<Self> {
        let newest = log.newest()?;
        let container = Container::of_mime(&log.epoch_start(newest.epoch)?.content_type);
        if container == Container::Ogg {
            return OggSilence::after(&log.header_for(newest)?.data).map(|ogg| Self(Kind::Ogg(Box::new(ogg))));
        }
        let last = log.frames().rfind(|frame| frame.kind == FrameKind::Join)?;
        let data = match container {
            Container::Mp3 => mp3(&last.data),
            Container::Adts => adts(&last.data),
            Container::Ogg | Container::WebM | Container::Flac | Container::Bytes => None,
        }?;
        Some(Self(Kind::Same(Cut { kind: FrameKind::Join, duration_us: last.duration_us, data })))
    }

    /// The next frames: so long at least, headers first.
    pub fn next(&mut self, least: Duration) -> Vec<Cut> {
        let (mut cuts, mut us) = (Vec::new(), 0);
        while us < least.as_micros() {
            let cut = match &mut self.0 {
                Kind::Same(cut) => cut.clone(),
                Kind::Ogg(ogg) => ogg.next(),
            };
            // A frame of no length is a header, or would never end this.
            us += u128::from(cut.duration_us).max(1);
            cuts.push(cut);
        }
        cuts
    }
}

/// An MPEG audio frame like this one whose side information says that nothing follows (ISO 11172-3 §2.4.1.7). Layer III only:
/// in the others no bits are allocated, which reads the same.
fn mp3(frame: &Bytes) -> Option<Bytes> {
    let head = frame.first_chunk::<4>()?;
    let mut silent = BytesMut::zeroed(frame.len());
    silent.get_mut(..4)?.copy_from_slice(head);
    // Without a checksum.
    *silent.get_mut(1)? |= 1;
    Some(silent.freeze())
}

/// Raw data blocks of AAC-LC in which no spectral value is sent (ISO 14496-3 §4.4.2.1): one channel, and a pair.
const AAC_MONO: &[u8] = &[0x00, 0xc8, 0x00, 0x80, 0x23, 0x80];
const AAC_STEREO: &[u8] = &[0x21, 0x00, 0x49, 0x90, 0x02, 0x19, 0x00, 0x23, 0x80];
const ADTS_BYTES: usize = 7;

/// An ADTS frame with the rate and the channels of this one.
fn adts(frame: &Bytes) -> Option<Bytes> {
    let mut head = *frame.first_chunk::<ADTS_BYTES>()?;
    let block = match (head[2] & 1) << 2 | head[3] >> 6 {
        1 => AAC_MONO,
        2 => AAC_STEREO,
        _ => return None,
    };
    let len = u16::try_from(ADTS_BYTES + block.len()).ok()?;
    let [high, low] = len.to_be_bytes();
    // No checksum; 13 bits of length; one block.
    head[1] |= 1;
    head[3] = head[3] & 0xfc | high >> 3 & 3;
    head[4] = high << 5 | low >> 3;
    head[5] = low << 5 | head[5] & 0x1f;
    head[6] &= 0xfc;
    Some([&head[..], block].concat().into())
}
