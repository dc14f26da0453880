//! Lets a decoder start an MP3 stream at any frame without errors.
//!
//! A layer III frame may keep part of its data in the frames before it, the *bit reservoir* (ISO 11172-3 §2.4.2.7).
//! After an intro, a decoder would read that data from the intro's last frames by mistake, and play noise.

use bytes::Bytes;
use crc::{CRC_16_CMS, Crc};

use crate::{Container, demux::frame_header, mp3::side_info_bytes};

const HEADER_BYTES: usize = 4;
static CHECKSUM: Crc<u16> = Crc::<u16>::new(&CRC_16_CMS);

/// Mutes the leading MP3 frames that depend on bit reservoir data from before the start of `audio`. The muted frames
/// keep the reservoir bytes that they carry, so later frames can still be decoded.
pub(super) fn mute_incomplete_frames(audio: &Bytes) -> Vec<Bytes> {
    let (mut muted, mut reservoir_bytes) = (Vec::new(), 0);
    while let Some((frame, data_bytes)) = audio.get(muted.len()..).and_then(|rest| mute(rest, reservoir_bytes)) {
        muted.extend(frame);
        reservoir_bytes += data_bytes;
    }
    let rest = audio.slice(muted.len()..);
    vec![muted.into(), rest]
}

/// Returns a silent copy of the first MP3 frame, and the number of bytes that the copy adds to the bit reservoir.
/// Returns `None` if the frame needs at most `reservoir_bytes` from earlier frames.
fn mute(frames: &[u8], reservoir_bytes: usize) -> Option<(Vec<u8>, usize)> {
    let header = frame_header(Container::Mp3, frames)?;
    let [_, flags, third, fourth] = *frames.first_chunk()?;
    let (is_mpeg1, has_checksum) = (flags >> 3 & 3 == 3, flags & 1 == 0);
    let side_bytes = side_info_bytes(&header)?;
    let side_at = HEADER_BYTES + if has_checksum { size_of::<u16>() } else { 0 };
    // `main_data_begin` is the first field of the side information. It has 9 bits in MPEG 1, and 8 bits otherwise.
    let needed_bytes = u16::from_be_bytes(*frames.get(side_at..)?.first_chunk()?) >> if is_mpeg1 { 7 } else { 8 };
    if usize::from(needed_bytes) <= reservoir_bytes {
        return None;
    }
    let mut frame = frames.get(..header.len)?.to_vec();
    let side = frame.get_mut(side_at..side_at + side_bytes)?;
    side.fill(0);
    if has_checksum {
        let checksum = CHECKSUM.checksum(&[&[third, fourth][..], &*side].concat());
        frame.get_mut(HEADER_BYTES..side_at)?.copy_from_slice(&checksum.to_be_bytes());
    }
    Some((frame, header.len - side_at - side_bytes))
}
