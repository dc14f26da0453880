//! The wire format in which `radioctl send` sends numbered frames to a node.
//!
//! A message consists of its kind (1 byte), the next item number (8), the duration in microseconds (4), the payload
//! length (4) and the payload. All integers are big-endian.

use autoradio_text::Title;
use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::{Cut, FrameKind};

const HEAD_BYTES: usize = 17;
/// Maximum payload size of a message. It fits a key frame of 4 MiB with its container, and stays below the size limit
/// of a message between nodes.
const DATA_BYTES_MAX: usize = 7 * 1024 * 1024;

/// One item of a sender's stream. Items are numbered consecutively.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamItem {
    /// A frame of audio or headers.
    Cut(Cut),
    /// A title change.
    Title(Title),
    /// The end of the stream.
    End,
}

/// A stream item with its number, as sent on the wire.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NumberedItem {
    /// The sequence number of the next item. A title or header that is resent after a reconnect does not advance the
    /// number.
    pub next: u64,
    /// The message's payload.
    pub item: StreamItem,
}

/// Why a sender's message cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SenderProtocolError {
    /// The message kind is unknown.
    #[error("unknown frame kind {0}")]
    Kind(u8),
    /// The payload exceeds the size limit.
    #[error("a frame of {0} bytes exceeds the limit of {DATA_BYTES_MAX} bytes")]
    TooLarge(usize),
}

impl StreamItem {
    /// Play time in microseconds. Zero for items without audio.
    #[must_use]
    pub fn duration_us(&self) -> u32 {
        match self {
            Self::Cut(cut) => cut.duration_us,
            Self::Title(_) | Self::End => 0,
        }
    }

    pub(crate) fn data(&self) -> &[u8] {
        match self {
            Self::Cut(cut) => &cut.data,
            Self::Title(title) => title.encoded().as_bytes(),
            Self::End => &[],
        }
    }
}

impl NumberedItem {
    /// Appends the encoded message to `out`.
    pub fn encode(&self, out: &mut BytesMut) {
        let data = self.item.data();
        out.put_u8(match self.item {
            StreamItem::Cut(Cut { kind: FrameKind::Header, .. }) => 0,
            StreamItem::Cut(Cut { kind: FrameKind::Join, .. }) => 1,
            StreamItem::Cut(Cut { kind: FrameKind::Continue, .. }) => 2,
            StreamItem::Cut(Cut { kind: FrameKind::Title, .. }) | StreamItem::Title(_) => 3,
            StreamItem::End => 4,
        });
        out.put_u64(self.next);
        out.put_u32(self.item.duration_us());
        out.put_u32(u32::try_from(data.len()).unwrap_or(u32::MAX));
        out.put_slice(data);
    }

    /// Removes and decodes the first message in `read`. Returns `None` if it is incomplete.
    ///
    /// # Errors
    /// The message is too large or of an unknown kind.
    pub fn decode(read: &mut BytesMut) -> Result<Option<Self>, SenderProtocolError> {
        let Some(mut head) = read.get(..HEAD_BYTES) else { return Ok(None) };
        let (kind, next, duration_us, len) = (head.get_u8(), head.get_u64(), head.get_u32(), head.get_u32() as usize);
        if len > DATA_BYTES_MAX {
            return Err(SenderProtocolError::TooLarge(len));
        }
        if read.len() < HEAD_BYTES + len {
            return Ok(None);
        }
        read.advance(HEAD_BYTES);
        let data: Bytes = read.split_to(len).freeze();
        let item = match kind {
            0 => StreamItem::Cut(Cut { kind: FrameKind::Header, duration_us, data }),
            1 => StreamItem::Cut(Cut { kind: FrameKind::Join, duration_us, data }),
            2 => StreamItem::Cut(Cut { kind: FrameKind::Continue, duration_us, data }),
            3 => StreamItem::Title(Title::decode(&data)),
            4 => StreamItem::End,
            other => return Err(SenderProtocolError::Kind(other)),
        };
        Ok(Some(Self { next, item }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_round_trip_byte_by_byte() {
        let cut = |kind| StreamItem::Cut(Cut { kind, duration_us: 26_122, data: Bytes::from_static(b"abc") });
        let kinds = [FrameKind::Header, FrameKind::Join, FrameKind::Continue];
        let items = kinds.map(cut).into_iter().chain([StreamItem::Title("Künstler".into()), StreamItem::End]);
        let sent: Vec<_> = (7..).zip(items).map(|(next, item)| NumberedItem { next, item }).collect();
        let (mut bytes, mut read, mut received) = (BytesMut::new(), BytesMut::new(), Vec::new());
        sent.iter().for_each(|message| message.encode(&mut bytes));
        assert!(
            bytes.starts_with(b"\0\0\0\0\0\0\0\0\x07\0\0\x66\x0a\0\0\0\x03abc\x01"),
            "the wire format must not change"
        );
        for byte in bytes {
            read.put_u8(byte);
            received.extend(NumberedItem::decode(&mut read).unwrap());
        }
        assert_eq!((received, read.len()), (sent, 0));
    }

    #[test]
    fn invalid_message_is_rejected_without_buffering() {
        let decode = |bytes: &[u8]| NumberedItem::decode(&mut BytesMut::from(bytes));
        assert_eq!(decode(&[0xff; 17]), Err(SenderProtocolError::TooLarge(0xffff_ffff)));
        assert_eq!(decode(&[&[9][..], &[0; 16]].concat()), Err(SenderProtocolError::Kind(9)));
    }
}
