//! The protobuf codec for all gRPC connections, including those of etcd clients.

use std::marker::PhantomData;

use bytes::{Buf, Bytes};
use prost::Message;
use tonic::{
    Status,
    codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
};

/// Initial size of a call's buffers. tonic's default of two 8 KiB buffers costs more than decoding a typical message of
/// a few hundred bytes. A retained field, such as a watch's key, also keeps its whole buffer alive.
const BUFFER_BYTES: usize = 512;
/// A stream yields its encoded messages once they reach this size. This is tonic's default.
const YIELD_THRESHOLD_BYTES: usize = 32 * 1024;

/// Encodes `T` and decodes `U`, with buffers sized to fit the messages.
#[derive(Debug)]
pub struct FittingCodec<T, U> {
    marker: PhantomData<(T, U)>,
}

impl<T, U> Default for FittingCodec<T, U> {
    fn default() -> Self {
        Self { marker: PhantomData }
    }
}

impl<T, U> Codec for FittingCodec<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self::default()
    }

    fn decoder(&mut self) -> Self {
        Self::default()
    }
}

impl<T: Message, U> Encoder for FittingCodec<T, U> {
    type Item = T;
    type Error = Status;

    fn encode(&mut self, item: T, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        item.write_to(buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffers()
    }
}

impl<T, U: Message + Default> Decoder for FittingCodec<T, U> {
    type Item = U;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<U>, Status> {
        decode(buffer.copy_to_bytes(buffer.remaining())).map(Some)
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffers()
    }
}

/// Like [`FittingCodec`], but one type serves all messages. The caller decodes what it receives with [`decode`].
pub(crate) struct UnaryCodec;

impl Codec for UnaryCodec {
    type Encode = Box<dyn AnyMessage>;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for UnaryCodec {
    type Item = Box<dyn AnyMessage>;
    type Error = Status;

    fn encode(&mut self, item: Self::Item, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        item.as_ref().write_to(buffer);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffers()
    }
}

impl Decoder for UnaryCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffers()
    }
}

/// The encoding half of [`Message`], which a trait object can have.
pub(crate) trait AnyMessage: Send + Sync {
    fn write_to(&self, buffer: &mut EncodeBuf<'_>);
}

impl<T: Message> AnyMessage for T {
    fn write_to(&self, buffer: &mut EncodeBuf<'_>) {
        buffer.reserve(self.encoded_len());
        self.encode_raw(buffer);
    }
}

/// gRPC reports a malformed message as an internal error.
pub(crate) fn decode<T: Message + Default>(bytes: Bytes) -> Result<T, Status> {
    T::decode(bytes).map_err(|error| Status::internal(error.to_string()))
}

fn buffers() -> BufferSettings {
    BufferSettings::new(BUFFER_BYTES, YIELD_THRESHOLD_BYTES)
}
