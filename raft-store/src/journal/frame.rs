//! The encoding of journal frames. A frame holds the writes of one sync.
//!
//! The layout is `id u64 | number u64 | length u32 | crc32c u32 | body | zero padding to a multiple of 8`, in
//! little-endian order. The checksum covers the preceding fields and the body. The id is chosen at random when the
//! journal is created, so that a client cannot forge a frame inside a value.

/// Frames start at multiples of this many bytes.
const ALIGN: usize = 8;
const CHECKED_BYTES: usize = 20;
const HEADER_BYTES: usize = 24;

/// A frame that was read from a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Frame {
    /// Frame numbers are consecutive across both files.
    pub(crate) number: u64,
    pub(crate) body: Vec<u8>,
    /// The file offset just past this frame.
    pub(crate) end: usize,
}

/// The encoded size of a frame with this body.
pub(crate) fn length(body: &[u8]) -> usize {
    (HEADER_BYTES + body.len()).next_multiple_of(ALIGN)
}

/// Encodes a frame. Returns `None` if the body's length does not fit into a `u32`.
pub(crate) fn encode(id: u64, number: u64, body: &[u8]) -> Option<Vec<u8>> {
    let body_length = u32::try_from(body.len()).ok()?;
    let mut bytes = Vec::with_capacity(length(body));
    bytes.extend(id.to_le_bytes());
    bytes.extend(number.to_le_bytes());
    bytes.extend(body_length.to_le_bytes());
    bytes.extend(crc32c::crc32c_append(crc32c::crc32c(&bytes), body).to_le_bytes());
    bytes.extend(body);
    bytes.resize(length(body), 0);
    Some(bytes)
}

/// Returns all valid frames of journal `id`, in file order. Torn frames, corruption and remains of older frames are
/// skipped. The caller must check the numbers for gaps.
pub(crate) fn find(id: u64, bytes: &[u8]) -> Vec<Frame> {
    let (mut found, mut at) = (Vec::new(), 0);
    while at < bytes.len() {
        match read(id, bytes, at) {
            Some(frame) => {
                at = frame.end;
                found.push(frame);
            }
            None => at += ALIGN,
        }
    }
    found
}

fn read(id: u64, bytes: &[u8], at: usize) -> Option<Frame> {
    let head = bytes.get(at..at + HEADER_BYTES)?;
    let u64_at = |offset: usize| head[offset..].first_chunk().copied().map(u64::from_le_bytes);
    let u32_at = |offset: usize| head[offset..].first_chunk().copied().map(u32::from_le_bytes);
    if u64_at(0)? != id {
        return None;
    }
    let (number, length, checksum) = (u64_at(8)?, usize::try_from(u32_at(16)?).ok()?, u32_at(CHECKED_BYTES)?);
    let start = at + HEADER_BYTES;
    let body = bytes.get(start..start.checked_add(length)?)?;
    let is_valid = crc32c::crc32c_append(crc32c::crc32c(&head[..CHECKED_BYTES]), body) == checksum;
    is_valid.then(|| Frame { number, body: body.to_vec(), end: at + self::length(body) })
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: u64 = 0x1234_5678_9abc_def0;

    fn file(bodies: &[&[u8]]) -> Vec<u8> {
        (1..).zip(bodies).flat_map(|(number, body)| encode(ID, number, body).unwrap()).collect()
    }

    fn numbers(bytes: &[u8]) -> Vec<u64> {
        find(ID, bytes).iter().map(|frame| frame.number).collect()
    }

    #[test]
    fn frames_round_trip_with_their_end_offset() {
        let mut bytes = file(&[b"one", b"", b"three three"]);
        let used = bytes.len();
        bytes.resize(used + 100, 0);
        let found = find(ID, &bytes);
        assert_eq!(found.iter().map(|f| f.body.as_slice()).collect::<Vec<_>>(), [&b"one"[..], b"", b"three three"]);
        assert_eq!((numbers(&bytes), found[2].end), (vec![1, 2, 3], used));
        assert!(find(ID + 1, &bytes).is_empty(), "frames of another journal are ignored");
    }

    #[test]
    fn bit_flip_or_truncation_loses_only_the_affected_frame() {
        let bytes = file(&[b"one", b"two", b"three"]);
        let ends: Vec<_> = find(ID, &bytes).iter().map(|frame| frame.end).collect();
        for at in 0..bytes.len() {
            let of = ends.iter().position(|end| at < *end).unwrap();
            let others: Vec<u64> = (1..=3).filter(|number| *number != of as u64 + 1).collect();
            for bit in 0..8 {
                let mut flipped = bytes.clone();
                flipped[at] ^= 1 << bit;
                let left = numbers(&flipped);
                assert!(left == others || left == [1, 2, 3], "byte {at}: {left:?}");
            }
            let left = numbers(&bytes[..at]);
            assert!(left.len() <= of + 1 && left == [1, 2, 3][..left.len()], "cut at {at}: {left:?}");
        }
    }

    #[test]
    fn embedded_frame_of_another_journal_is_ignored() {
        let inner = encode(ID + 1, 9, b"x").unwrap();
        let bytes = file(&[&inner, b"two"]);
        assert_eq!(numbers(&bytes), [1, 2]);
        // The embedded frame is ignored even without the frame around it.
        assert!(numbers(&bytes[HEADER_BYTES..HEADER_BYTES + inner.len()]).is_empty());
    }
}
