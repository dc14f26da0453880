//! Message body framing: finds a body's bytes and its end within a connection (RFC 9112 §6.3).

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::chunked::{ChunkedDecoder, ChunkedError};

/// How a body is delimited, and how much of it remains.
#[derive(Debug, Serialize, Deserialize)]
pub enum Framing {
    /// The body lasts until the connection closes. Nearly every encoder sends this.
    Unframed,
    /// The body has a `Content-Length`, of which this many bytes remain.
    Length(u64),
    /// The body uses chunked transfer coding.
    Chunked(ChunkedDecoder),
    /// The body is complete.
    Ended,
}

impl Framing {
    /// Chooses the framing from a head's `Transfer-Encoding` and `Content-Length`.
    #[must_use]
    pub fn new(is_chunked: bool, length_bytes: Option<u64>) -> Self {
        match length_bytes {
            _ if is_chunked => Self::Chunked(ChunkedDecoder::default()),
            // Treat a length of 0 as unknown, which is what libshout means by it. No source intends to send an empty
            // stream.
            Some(length) if length > 0 => Self::Length(length),
            _ => Self::Unframed,
        }
    }

    /// Whether the whole body has been received.
    #[must_use]
    pub fn has_ended(&self) -> bool {
        matches!(self, Self::Ended)
    }

    /// Whether `raw` proves that the body does not use this framing. `raw` holds the connection's next bytes. For a
    /// chunked body, it must begin at the start of the body.
    #[must_use]
    pub fn is_contradicted_by(&self, raw: &[u8]) -> bool {
        match self {
            Self::Unframed => false,
            Self::Ended => !raw.is_empty(),
            Self::Length(left) => raw.len() as u64 > *left,
            Self::Chunked(_) => {
                let digits = raw.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
                raw.get(digits).is_some_and(|next| digits == 0 || !(next.is_ascii_whitespace() || *next == b';'))
            }
        }
    }

    /// Consumes the connection's next bytes and returns the ranges of `raw` that hold body data.
    ///
    /// # Errors
    /// The chunked encoding is invalid.
    pub fn decode(&mut self, raw: &[u8]) -> Result<Vec<Range<usize>>, ChunkedError> {
        let first = |bytes| std::iter::once(0..bytes).collect();
        let (ranges, has_ended) = match self {
            Self::Unframed => (first(raw.len()), false),
            Self::Ended => (Vec::new(), true),
            Self::Length(left) => {
                let take = usize::try_from(*left).map_or(raw.len(), |left| left.min(raw.len()));
                *left -= take as u64;
                (first(take), *left == 0)
            }
            Self::Chunked(decoder) => decoder.push(raw).map(|decoded| (decoded.ranges, decoded.ended))?,
        };
        if has_ended {
            *self = Self::Ended;
        }
        Ok(ranges)
    }
}
