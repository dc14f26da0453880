//! The wire format in which `radioctl send` sends numbered frames to a node.
//!
//! A message consists of its kind (1 byte), the next item number (8), the duration in microseconds (4), the payload
//! length (4) and the payload. All integers are big-endian.

use autoradio_text::Title;
use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::{Cut, FrameKind};

const HEAD_BYTES: usize = 17;
/// Twice the largest frame that a parser produces, which is an Ogg header with cover art.
const DATA_BYTES_MAX: usize = 4 * 1024 * 1024;

/// One item of a sender's stream. Items are numbered consecutively.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Piece {
    /// A frame of audio or headers.
    Cut(Cut),
    /// A title change.
    Title(Title),
    /// The end of the stream.
    End,
}

/// A stream item with its number, as sent on the wire.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Numbered {
    /// The number of the following item. A title or header that is repeated on resume does not advance the number.
    pub next: u64,
    /// The message's payload.
    pub piece: Piece,
}

/// Why a sender's message cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NumberedError {
    /// The message kind is unknown.
    #[error("unknown frame kind {0}")]
    Kind(u8),
    /// The payload exceeds the size limit.
    #[error("a frame of {0} bytes exceeds the limit of {DATA_BYTES_MAX} bytes")]
    TooLarge(usize),
}

impl Piece {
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

impl Numbered {
    /// Appends the encoded message to `out`.
    pub fn encode(&self, out: &mut BytesMut) {
        let data = self.piece.data();
        out.put_u8(match self.piece {
            Piece::Cut(Cut { kind: FrameKind::Header, .. }) => 0,
            Piece::Cut(Cut { kind: FrameKind::Join, .. }) => 1,
            Piece::Cut(Cut { kind: FrameKind::Continue, .. }) => 2,
            Piece::Cut(Cut { kind: FrameKind::Title, .. }) | Piece::Title(_) => 3,
            Piece::End => 4,
        });
        out.put_u64(self.next);
        out.put_u32(self.piece.duration_us());
        out.put_u32(u32::try_from(data.len()).unwrap_or(u32::MAX));
        out.put_slice(data);
    }

    /// Removes and decodes the first message in `read`. Returns `None` if it is incomplete.
    ///
    /// # Errors
    /// The message is too large or of an unknown kind.
    pub fn decode(read: &mut BytesMut) -> Result<Option<Self>, NumberedError> {
        let Some(mut head) = read.get(..HEAD_BYTES) else { return Ok(None) };
        let (kind, next, duration_us, len) = (head.get_u8(), head.get_u64(), head.get_u32(), head.get_u32() as usize);
        if len > DATA_BYTES_MAX {
            return Err(NumberedError::TooLarge(len));
        }
        if read.len() < HEAD_BYTES + len {
            return Ok(None);
        }
        read.advance(HEAD_BYTES);
        let data: Bytes = read.split_to(len).freeze();
        let piece = match kind {
            0 => Piece::Cut(Cut { kind: FrameKind::Header, duration_us, data }),
            1 => Piece::Cut(Cut { kind: FrameKind::Join, duration_us, data }),
            2 => Piece::Cut(Cut { kind: FrameKind::Continue, duration_us, data }),
            3 => Piece::Title(Title::decode(&data)),
            4 => Piece::End,
            other => return Err(NumberedError::Kind(other)),
        };
        Ok(Some(Self { next, piece }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_comes_byte_by_byte_is_what_was_sent() {
        let cut = |kind| Piece::Cut(Cut { kind, duration_us: 26_122, data: Bytes::from_static(b"abc") });
        let kinds = [FrameKind::Header, FrameKind::Join, FrameKind::Continue];
        let pieces = kinds.map(cut).into_iter().chain([Piece::Title("Künstler".into()), Piece::End]);
        let sent: Vec<_> = (7..).zip(pieces).map(|(next, piece)| Numbered { next, piece }).collect();
        let (mut bytes, mut read, mut came) = (BytesMut::new(), BytesMut::new(), Vec::new());
        sent.iter().for_each(|message| message.encode(&mut bytes));
        assert!(
            bytes.starts_with(b"\0\0\0\0\0\0\0\0\x07\0\0\x66\x0a\0\0\0\x03abc\x01"),
            "the wire format must not change"
        );
        for byte in bytes {
            read.put_u8(byte);
            came.extend(Numbered::decode(&mut read).unwrap());
        }
        assert_eq!((came, read.len()), (sent, 0));
    }

    #[test]
    fn what_is_none_is_refused_before_it_is_held() {
        let decode = |bytes: &[u8]| Numbered::decode(&mut BytesMut::from(bytes));
        assert_eq!(decode(&[0xff; 17]), Err(NumberedError::TooLarge(0xffff_ffff)));
        assert_eq!(decode(&[&[9][..], &[0; 16]].concat()), Err(NumberedError::Kind(9)));
    }
}

//~ Piece>StreamItem Numbered>NumberedItem NumberedError>SenderProtocolError piece>item pieces>items came>received what_comes_byte_by_byte_is_what_was_sent>messages_round_trip_byte_by_byte what_is_none_is_refused_before_it_is_held>invalid_message_is_rejected_without_buffering
