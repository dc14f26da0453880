//! Where a body ends, and which of a connection's bytes are its own (RFC 9112 §6.3).

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::chunked::{ChunkedDecoder, ChunkedError};

/// How far a body has come.
#[derive(Debug, Serialize, Deserialize)]
pub enum Framing {
    /// It goes on until the connection ends: what nearly every encoder sends.
    Unframed,
    /// So many bytes are left.
    Length(u64),
    /// It comes in chunks.
    Chunked(ChunkedDecoder),
    /// Nothing more belongs to it.
    Ended,
}

impl Framing {
    /// As a head says.
    #[must_use]
    pub fn of(is_chunked: bool, length_bytes: Option<u64>) -> Self {
        match length_bytes {
            _ if is_chunked => Self::Chunked(ChunkedDecoder::default()),
            // libshout says 0 and means none; a stream of no bytes is nobody's wish.
            Some(length) if length > 0 => Self::Length(length),
            _ => Self::Unframed,
        }
    }

    /// Whether all of it has come.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        matches!(self, Self::Ended)
    }

    /// Where the body is in the connection's next bytes.
    ///
    /// # Errors
    /// Its chunks are damaged.
    pub fn undo(&mut self, raw: &[u8]) -> Result<Vec<Range<usize>>, ChunkedError> {
        let first = |bytes| std::iter::once(0..bytes).collect();
        let (pieces, has_ended) = match self {
            Self::Unframed => (first(raw.len()), false),
            Self::Ended => (Vec::new(), true),
            Self::Length(left) => {
                let take = usize::try_from(*left).map_or(raw.len(), |left| left.min(raw.len()));
                *left -= take as u64;
                (first(take), *left == 0)
            }
            Self::Chunked(decoder) => decoder.push(raw).map(|decoded| (decoded.pieces, decoded.ended))?,
        };
        if has_ended {
            *self = Self::Ended;
        }
        Ok(pieces)
    }
}
