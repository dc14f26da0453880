//! Splits laced blocks, which hold several packets (RFC 9559 §10.3).

use super::ebml::vint;

/// Splits a Vorbis CodecPrivate into its identification, comment and setup headers. They are stored with Xiph lacing.
pub(crate) fn vorbis_headers(private: &[u8]) -> Option<[&[u8]; 3]> {
    const XIPH_FLAGS: u8 = 1 << 1;
    unlace(XIPH_FLAGS, private)?.try_into().ok()
}

/// Splits the data after a block's flags into packets. Returns `None` if the sizes are inconsistent.
pub(super) fn unlace(flags: u8, data: &[u8]) -> Option<Vec<&[u8]>> {
    let kind = flags >> 1 & 3;
    if kind == 0 {
        return Some(vec![data]);
    }
    let (&more, mut rest) = data.split_first()?;
    let mut sizes: Vec<usize> = Vec::new();
    for _ in 0..more {
        let (size, len) = match (kind, vint(rest), sizes.last()) {
            // Xiph lacing: sum the bytes up to and including the first that is not 255.
            (1, ..) => {
                let full = rest.iter().take_while(|byte| **byte == u8::MAX).count();
                (full * 255 + usize::from(*rest.get(full)?), full + 1)
            }
            (2, ..) => (rest.len() / (usize::from(more) + 1), 0),
            // EBML lacing: the first size, then signed differences stored with a bias.
            (_, Ok((value, len)), None) => (usize::try_from(value).ok()?, len),
            (_, Ok((value, len)), Some(before)) => {
                let size = (*before as u64).checked_add(value)?.checked_sub((1 << (7 * len - 1)) - 1)?;
                (usize::try_from(size).ok()?, len)
            }
            _ => return None,
        };
        rest = rest.get(len..)?;
        sizes.push(size);
    }
    let mut packets = sizes.iter().map(|size| rest.split_off(..*size)).collect::<Option<Vec<_>>>()?;
    packets.push(rest);
    Some(packets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_gives_the_same_packets() {
        let packets: Vec<&[u8]> = vec![b"ab", b"c", b"def"];
        assert_eq!(unlace(2, b"\x02\x02\x01abcdef").unwrap(), packets);
        assert_eq!(unlace(6, b"\x02\x82\xbeabcdef").unwrap(), packets);
        assert_eq!(unlace(4, b"\x02abcdef").unwrap(), [b"ab", b"cd", b"ef"]);
        assert_eq!(unlace(2, b"\x02\x09\x01abcdef"), None);
    }
}
