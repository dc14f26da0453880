//! Updates a frame's CRC after a change to its header, without reading its audio.
//!
//! The CRCs of Ogg and FLAC start at 0 and are not inverted, so they are linear. If the header's CRC changes by `d`,
//! the CRC of the header and `n` more bytes changes by `d · x^(8n)`, modulo the polynomial.

/// A CRC's polynomial, without its highest term.
#[derive(Clone, Copy)]
pub(super) struct Polynomial {
    terms: u32,
    bits: u32,
}

impl Polynomial {
    pub(super) const OGG: Self = Self { terms: crate::ogg::CRC_32_OGG.poly, bits: 32 };
    /// The CRC-16 of a FLAC frame (RFC 9639 §9.3).
    pub(super) const FLAC: Self = Self { terms: 0x8005, bits: 16 };

    /// Computes how a frame's CRC changes when its header is edited. `change` is the XOR of the header's old and new
    /// CRC, and `bytes` is the number of bytes after the header. Returns the value to XOR into the frame's CRC.
    pub(super) fn carry(self, mut change: u32, mut bytes: usize) -> u32 {
        let mut power = 1 << 8;
        while bytes > 0 {
            if bytes & 1 == 1 {
                change = self.multiply(change, power);
            }
            (power, bytes) = (self.multiply(power, power), bytes >> 1);
        }
        change
    }

    fn multiply(self, one: u32, other: u32) -> u32 {
        let mask = u32::MAX >> (32 - self.bits);
        (0..self.bits).rev().fold(0, |product, bit| {
            let overflow = (product >> (self.bits - 1)) * self.terms;
            (product << 1 & mask) ^ overflow ^ ((other >> bit & 1) * one)
        })
    }
}
