//! Recognizes HE-AAC in ADTS. Its headers describe only the AAC-LC core, at half the sample rate. The data for spectral
//! band replication (SBR) is in a fill element near the end of each frame (ISO 14496-3 §4.4.2.7).

use crate::{adts::Adts, sync::Codec};

/// How many frames are examined. One frame is not enough, because about one AAC-LC frame in fifty looks like HE-AAC by
/// chance.
pub(crate) const FRAMES: usize = 16;
/// The highest sample rate of the core AAC layer in an HE-AAC stream whose output rate is at most 48 kHz.
pub(crate) const CORE_RATE_HZ_MAX: u32 = 24_000;
/// `FILL` is the id of an AAC fill element. A length of `ESCAPE` means that a second length field follows.
const FILL: usize = 6;
const ESCAPE: usize = 15;
const FILL_BYTES_MAX: usize = ESCAPE + 254;
/// The extension types of a fill element. The two `SBR` values mark SBR data without a checksum and with a checksum.
/// `PADDING` marks padding.
const SBR: [usize; 2] = [13, 14];
const PADDING: [usize; 2] = [0, 1];
/// How many fill elements are searched. Encoders with a constant bit rate put padding after the SBR data.
const ELEMENTS_MAX: usize = 3;

/// Whether most of the first frames carry SBR data.
pub(crate) fn is_he_aac(mut frames: &[u8]) -> bool {
    let (mut count, mut with_sbr) = (0, 0);
    while count < FRAMES
        && let Some(header) = Adts::header(frames)
        && header.rate_hz <= CORE_RATE_HZ_MAX
        && let Some((frame, rest)) = frames.split_at_checked(header.len)
    {
        with_sbr += usize::from(end_element(frame).is_some_and(|end| has_sbr_before(frame, end, ELEMENTS_MAX)));
        (frames, count) = (rest, count + 1);
    }
    2 * with_sbr > count
}

/// The bit offset of the element that ends a frame. That element consists of the bits `111` and is followed only by
/// zeros.
fn end_element(frame: &[u8]) -> Option<usize> {
    let last = frame.iter().rposition(|byte| *byte != 0)?;
    (8 * (last + 1) - frame.get(last)?.trailing_zeros() as usize).checked_sub(3)
}

/// Whether SBR data ends at the bit offset `end`, ignoring any padding just before `end`. The search runs backwards,
/// because parsing forwards would require most of an AAC decoder.
fn has_sbr_before(frame: &[u8], end: usize, elements: usize) -> bool {
    let is_match = |bytes: usize| {
        let (head, width) = if bytes < ESCAPE {
            (FILL << 4 | bytes, 7)
        } else {
            ((FILL << 4 | ESCAPE) << 8 | (bytes + 1 - ESCAPE), 15)
        };
        let start = end.checked_sub(8 * bytes + width).filter(|start| bits(frame, *start, width) == Some(head))?;
        let kind = if bytes == 0 { 0 } else { bits(frame, start + width, 4)? };
        Some(SBR.contains(&kind) || (PADDING.contains(&kind) && has_sbr_before(frame, start, elements - 1)))
    };
    elements > 0 && (0..=FILL_BYTES_MAX).any(|bytes| is_match(bytes) == Some(true))
}

/// Reads up to 16 bits at a bit offset.
fn bits(frame: &[u8], at: usize, width: usize) -> Option<usize> {
    let bytes = frame.get(at / 8..(at + width).div_ceil(8))?;
    let value = bytes.iter().fold(0, |value, byte| value << 8 | usize::from(*byte));
    Some(value >> (8 * bytes.len() - at % 8 - width) & ((1 << width) - 1))
}
