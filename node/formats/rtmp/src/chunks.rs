//! Reassembles messages from RTMP's chunks.
//!
//! `rml_rtmp`'s `ChunkDeserializer` is not used. It has one buffer for all chunk streams, so it corrupts interleaved
//! messages. It also overflows on some lengths and time stamps, has no limits, and cannot be saved for a handover.

use std::collections::BTreeMap;

use bytes::{Buf, BytesMut};
use rml_rtmp::{messages::MessagePayload, time::RtmpTimestamp};
use serde::{Deserialize, Serialize};

use crate::RtmpError;

/// The maximum number of chunk streams on a connection. Encoders use about five.
pub(crate) const CHUNK_STREAMS_MAX: usize = 64;
/// The chunk size until the encoder announces another one.
const CHUNK_BYTES_DEFAULT: usize = 128;
/// This value in the 24-bit time field means that a 32-bit field follows the header.
const EXTENDED_TIME: u32 = 0xff_ffff;

/// The fields that a chunk may inherit from the previous chunk of its chunk stream.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
struct Header {
    time_ms: u32,
    /// The last time field, which is absolute in format 0 and a difference otherwise.
    time_field: u32,
    is_extended: bool,
    length: usize,
    type_id: u8,
    message_stream_id: u32,
}

impl Header {
    /// Parses the header of a message's first chunk. `None` if `input` is incomplete.
    fn next(mut self, format: u8, input: &mut &[u8]) -> Option<Self> {
        if format <= 2 {
            self.time_field = input.try_get_uint(3).ok()? as u32;
            self.is_extended = self.time_field == EXTENDED_TIME;
        }
        if format <= 1 {
            (self.length, self.type_id) = (input.try_get_uint(3).ok()? as usize, input.try_get_u8().ok()?);
        }
        if format == 0 {
            (self.message_stream_id, self.time_ms) = (input.try_get_u32_le().ok()?, 0);
        }
        if self.is_extended {
            self.time_field = input.try_get_u32().ok()?;
        }
        self.time_ms = self.time_ms.wrapping_add(self.time_field);
        Some(self)
    }

    /// Parses the header of a message's later chunk. Some encoders repeat the extended time there, and some do not.
    fn continued(self, input: &mut &[u8]) -> Option<Self> {
        let start = &input[..input.len().min(4)];
        if self.is_extended && [self.time_field, self.time_ms].iter().any(|it| it.to_be_bytes().starts_with(start)) {
            input.try_get_u32().ok()?;
        }
        Some(self)
    }
}

#[derive(Default, Serialize, Deserialize)]
struct ChunkStream {
    header: Header,
    /// The incomplete message. It grows as data arrives, so a declared length allocates nothing.
    data: BytesMut,
}

/// The receiving side of the chunk layer.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct ChunkReader {
    chunk_bytes: Option<usize>,
    streams: BTreeMap<u32, ChunkStream>,
    /// The chunk stream whose chunk is arriving, and the number of bytes that the chunk still lacks.
    current: Option<(u32, usize)>,
}

impl ChunkReader {
    pub(crate) fn set_chunk_size(&mut self, bytes: u32) -> Result<(), RtmpError> {
        if bytes == 0 {
            return Err(RtmpError::Malformed("the chunk size is 0"));
        }
        self.chunk_bytes = Some(bytes as usize);
        Ok(())
    }

    /// Discards the incomplete message of a chunk stream.
    pub(crate) fn abort(&mut self, id: u32) {
        self.streams.entry(id).and_modify(|stream| stream.data = BytesMut::new());
    }

    /// Consumes `input` up to the end of the next message. `bytes_max` limits all incomplete messages together.
    pub(crate) fn next(&mut self, input: &mut BytesMut, bytes_max: usize) -> Result<Option<MessagePayload>, RtmpError> {
        loop {
            if self.current.is_none() {
                self.read_header(input, bytes_max)?;
            }
            let Some((id, missing)) = self.current.take() else { return Ok(None) };
            let (ChunkStream { header, data }, count) = (self.streams.entry(id).or_default(), missing.min(input.len()));
            data.extend_from_slice(&input[..count]);
            input.advance(count);
            if count < missing {
                self.current = Some((id, missing - count));
                return Ok(None);
            }
            if data.len() == header.length {
                return Ok(Some(MessagePayload {
                    timestamp: RtmpTimestamp::new(header.time_ms),
                    type_id: header.type_id,
                    message_stream_id: header.message_stream_id,
                    data: std::mem::take(data).freeze(),
                }));
            }
        }
    }

    /// Begins the next chunk if `input` has its whole header.
    fn read_header(&mut self, input: &mut BytesMut, bytes_max: usize) -> Result<(), RtmpError> {
        let mut rest = &input[..];
        let Some((format, id)) = format_and_id(&mut rest) else { return Ok(()) };
        let (previous, received) = match self.streams.get(&id) {
            Some(stream) => (stream.header, stream.data.len()),
            // librtmp starts its control stream with format 1, which lacks only the message stream.
            None if format > 1 => return Err(RtmpError::Malformed("a chunk stream starts without a header")),
            None if self.streams.len() == CHUNK_STREAMS_MAX => {
                return Err(RtmpError::Malformed("there are too many chunk streams"));
            }
            None => (Header::default(), 0),
        };
        let header = match (received, format) {
            (0, _) => previous.next(format, &mut rest),
            (_, 3) => previous.continued(&mut rest),
            _ => return Err(RtmpError::Malformed("a message starts inside another message")),
        };
        let Some(header) = header else { return Ok(()) };
        let incomplete = self.streams.values().filter(|stream| !stream.data.is_empty());
        if received == 0 && header.length + incomplete.map(|stream| stream.header.length).sum::<usize>() > bytes_max {
            return Err(RtmpError::TooLarge(bytes_max));
        }
        input.advance(input.len() - rest.len());
        self.streams.entry(id).or_default().header = header;
        self.current = Some((id, (header.length - received).min(self.chunk_bytes.unwrap_or(CHUNK_BYTES_DEFAULT))));
        Ok(())
    }
}

fn format_and_id(input: &mut &[u8]) -> Option<(u8, u32)> {
    let first = input.try_get_u8().ok()?;
    let id = match first & 0x3f {
        0 => 64 + u32::from(input.try_get_u8().ok()?),
        1 => 64 + u32::from(input.try_get_u16_le().ok()?),
        id => id.into(),
    };
    Some((first >> 6, id))
}
