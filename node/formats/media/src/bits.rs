//! Bit fields, most significant bit first.

/// Writes bit fields. The last byte is padded with zeros.
#[derive(Debug, Default)]
pub(crate) struct BitWriter {
    bytes: Vec<u8>,
    len: usize,
}

impl BitWriter {
    /// Appends `value` in `width` bits. A field may be wider than 32 bits.
    pub(crate) fn put(&mut self, width: u32, value: u32) -> &mut Self {
        for at in (0..width).rev() {
            if self.len.is_multiple_of(8) {
                self.bytes.push(0);
            }
            if let Some(last) = self.bytes.last_mut() {
                *last |= u8::from(value.checked_shr(at).is_some_and(|rest| rest & 1 == 1)) << (7 - self.len % 8);
            }
            self.len += 1;
        }
        self
    }

    pub(crate) fn len_bytes(&self) -> usize {
        self.bytes.len()
    }

    pub(crate) fn is_aligned(&self) -> bool {
        self.len.is_multiple_of(8)
    }

    pub(crate) fn finish(self) -> Vec<u8> {
        self.bytes
    }
}

/// Reads bit fields from a byte slice.
pub(crate) struct BitReader<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl<'a> BitReader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Self { bytes, at: 0 }
    }

    /// Reads the next `width` bits. For a wider field, returns only the last 32 bits.
    pub(crate) fn take(&mut self, width: u32) -> Option<u32> {
        (0..width).try_fold(0, |value: u32, _| {
            let bit = self.bytes.get(self.at / 8)? >> (7 - self.at % 8) & 1;
            self.at += 1;
            Some(value << 1 | u32::from(bit))
        })
    }

    /// How many bytes have been read, counting a partial one.
    pub(crate) fn position_bytes(&self) -> usize {
        self.at.div_ceil(8)
    }
}
