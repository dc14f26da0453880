//! Fades in the first live FLAC frame after an intro. FLAC frames do not overlap, so the step from silence to the
//! frame's first sample would be a click.

use std::io::Cursor;

use bytes::Bytes;
use claxon::frame::FrameReader;

use crate::{
    flac::{CRC_8, CRC_16, FrameHeader},
    ogg::{Codec, Page, Stream, packets, pages},
};

/// The header of a subframe that holds uncompressed samples (RFC 9639 §9.2.1).
const VERBATIM: u8 = 0x02;
/// A packet must be shorter than this to fit on one Ogg page.
const PAGE_BODY_BYTES_MAX: usize = 255 * 255;

/// Applies a fade-in to a FLAC frame. Returns `None` if the frame cannot be decoded or does not have 8, 16 or 24 bits
/// per sample.
pub(super) fn flac_frame(frame: &[u8]) -> Option<Bytes> {
    let mut out = frame.get(..FrameHeader::parse(frame)?.len - 1)?.to_vec();
    let layout = out.get_mut(3)?;
    let sample_bytes = match *layout >> 1 & 7 {
        1 => 1,
        4 => 2,
        6 => 3,
        _ => return None,
    };
    let block = FrameReader::new(Cursor::new(frame)).read_next_or_eof(Vec::new()).ok()??;
    // The decoder returns independent channels, even if the frame stored their difference.
    *layout = u8::try_from(block.channels().checked_sub(1)?).ok()? << 4 | *layout & 15;
    out.push(CRC_8.checksum(&out));
    for channel in 0..block.channels() {
        out.push(VERBATIM);
        for (at, sample) in (0..).zip(block.channel(channel)) {
            let faded: i64 = i64::from(*sample) * at / i64::from(block.duration());
            out.extend_from_slice(faded.to_be_bytes().get(size_of::<i64>() - sample_bytes..)?);
        }
    }
    out.extend(CRC_16.checksum(&out).to_be_bytes());
    Some(out.into())
}

/// Fades in the first packet of Ogg FLAC. Returns the rebuilt first pages and the unchanged rest, or `None` for another
/// codec.
pub(super) fn ogg_flac(stream: &Stream, audio: &Bytes) -> Option<Vec<Bytes>> {
    if !matches!(stream.codec, Codec::Flac { .. }) {
        return None;
    }
    let pages = pages(audio);
    let count = pages.iter().position(|page| !page.ends_mid_packet())? + 1;
    let last = pages.get(count - 1).filter(|last| last.marks.serial == stream.serial && !last.marks.eos)?;
    let len: usize = pages.iter().take(count).map(|page| page.data.len()).sum();
    let mut packets = packets(&audio.slice(..len), stream.serial);
    let first = packets.first_mut()?;
    *first = flac_frame(first)?;
    // Give each packet its own page, because the faded packet is larger. Compute the granule positions and sequence
    // numbers backwards from the last page.
    let (mut granule, mut sequence, mut rebuilt) = (last.granule()?, last.marks.sequence, Vec::new());
    for packet in packets.iter().rev() {
        if packet.len() >= PAGE_BODY_BYTES_MAX {
            return None;
        }
        rebuilt.push(Page::of(granule, stream.serial, sequence, &[packet]).data);
        granule -= stream.codec.units_of(&[packet], None);
        sequence = sequence.wrapping_sub(1);
    }
    rebuilt.reverse();
    Some(vec![rebuilt.concat().into(), audio.slice(len..)])
}
