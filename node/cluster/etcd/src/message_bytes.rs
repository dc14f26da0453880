//! An encoded message as a list of buffers. Short fields are copied into one buffer, and long values are shared without
//! copying.

use std::collections::VecDeque;

use bytes::{BufMut, Bytes, BytesMut};
use prost::{
    Message,
    encoding::{WireType, encode_key, encode_varint, encoded_len_varint, key_len},
};

/// The size at which a new buffer is started. A single large buffer would be copied each time it grows.
const PART_BYTES: usize = 64 << 10;

/// From this size on, sharing a value is cheaper than copying it.
const SHARED_BYTES: usize = 1_024;

/// A sequence of buffers that together form encoded messages.
#[derive(Clone, Debug, Default)]
pub(super) struct MessageBytes {
    closed: VecDeque<Bytes>,
    /// The open buffer, which collects the small pieces of data appended since the last buffer was closed.
    open: BytesMut,
}

impl MessageBytes {
    /// Appends the message's encoded fields.
    pub(super) fn put(&mut self, message: &impl Message) {
        message.encode(&mut self.open).expect("the buffer grows as needed");
    }

    /// Appends the header of an uncompressed gRPC message of `bytes` bytes.
    pub(super) fn put_grpc_head(&mut self, bytes: usize) {
        self.open.put_u8(0);
        // The length always fits a `u32`, because responses are limited to far less than 4 GiB.
        self.open.put_u32(u32::try_from(bytes).unwrap_or(u32::MAX));
    }

    /// Appends the tag and length of a field of `bytes` bytes.
    pub(super) fn put_field_head(&mut self, tag: u32, bytes: usize) {
        encode_key(tag, WireType::LengthDelimited, &mut self.open);
        encode_varint(bytes as u64, &mut self.open);
    }

    /// Appends `bytes`, copying them only if they are short.
    pub(super) fn put_bytes(&mut self, bytes: &Bytes) {
        if bytes.len() < SHARED_BYTES {
            self.open.extend_from_slice(bytes);
        } else {
            self.close();
            self.closed.push_back(bytes.clone());
        }
    }

    /// Appends the contents of `other`.
    pub(super) fn put_all(&mut self, other: &Self) {
        other.closed.iter().for_each(|part| self.put_bytes(part));
        self.open.extend_from_slice(&other.open);
    }

    /// The next part to send.
    pub(super) fn pop(&mut self) -> Option<Bytes> {
        let short = || (!self.open.is_empty()).then(|| self.open.split().freeze());
        self.closed.pop_front().or_else(short)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.closed.is_empty() && self.open.is_empty()
    }

    /// The total length in bytes.
    pub(super) fn len(&self) -> usize {
        self.closed.iter().map(Bytes::len).sum::<usize>() + self.open.len()
    }

    /// Starts a new buffer if the current one has reached [`PART_BYTES`].
    pub(super) fn close_if_full(&mut self) {
        if self.open.len() >= PART_BYTES {
            self.close();
        }
    }

    /// Prepends the gRPC header, which makes the contents one message.
    pub(super) fn framed(mut self) -> Self {
        let mut framed = Self::default();
        framed.put_grpc_head(self.len());
        framed.close();
        framed.closed.append(&mut self.closed);
        framed.open = self.open;
        framed
    }

    fn close(&mut self) {
        if !self.open.is_empty() {
            self.closed.push_back(self.open.split().freeze());
        }
    }
}

/// The encoded size of a field of `bytes` bytes, including its tag and length.
pub(super) fn field_len(tag: u32, bytes: usize) -> usize {
    key_len(tag) + encoded_len_varint(bytes as u64) + bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drained(mut parts: MessageBytes) -> Vec<Bytes> {
        std::iter::from_fn(|| parts.pop()).collect()
    }

    #[test]
    fn short_values_are_copied_and_long_values_are_shared() {
        let long = Bytes::from(vec![7; SHARED_BYTES]);
        let mut parts = MessageBytes::default();
        for chunk in [&Bytes::from_static(b"a"), &Bytes::from_static(b"b"), &long, &Bytes::from_static(b"c")] {
            parts.put_bytes(chunk);
        }
        let mut both = MessageBytes::default();
        both.put_bytes(&Bytes::from_static(b">"));
        both.put_all(&parts);
        assert_eq!((parts.len(), both.len()), (SHARED_BYTES + 3, SHARED_BYTES + 4));
        let all = drained(both);
        assert_eq!(all, [Bytes::from_static(b">ab"), long.clone(), Bytes::from_static(b"c")]);
        assert_eq!(all[1].as_ptr(), long.as_ptr(), "not copied");
    }

    #[test]
    fn header_lengths_are_correct() {
        for bytes in [0, 127, 128, 70_000] {
            let mut parts = MessageBytes::default();
            parts.put_field_head(11, bytes);
            assert_eq!(parts.len() + bytes, field_len(11, bytes));
        }
        let mut parts = MessageBytes::default();
        parts.put_grpc_head(258);
        assert_eq!(drained(parts), [Bytes::from_static(&[0, 0, 0, 1, 2])]);
        assert!(MessageBytes::default().is_empty());
    }
}
