//! The protobuf codec for all gRPC connections, including those of etcd clients.

use std::marker::PhantomData;

use prost::Message;
use tonic::{
    Status,
    codec::{BufferSettings, Codec, EncodeBuf, Encoder},
};
use tonic_prost::{ProstCodec, ProstDecoder};

/// Initial size of a call's buffers. tonic's default of two 8 KiB buffers costs more than decoding a typical message of
/// a few hundred bytes. A retained field, such as a watch's key, also keeps its whole buffer alive.
const BUFFER_BYTES: usize = 512;
/// A stream yields its encoded messages once they reach this size. This is tonic's default.
const YIELD_THRESHOLD_BYTES: usize = 32 * 1024;

/// [`ProstCodec`] with buffers sized to fit the messages.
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
    type Encoder = FittingEncoder<T>;
    type Decoder = ProstDecoder<U>;

    fn encoder(&mut self) -> Self::Encoder {
        FittingEncoder { marker: PhantomData }
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstCodec::<T, U>::raw_decoder(buffers())
    }
}

fn buffers() -> BufferSettings {
    BufferSettings::new(BUFFER_BYTES, YIELD_THRESHOLD_BYTES)
}

/// Reserves space for a whole message before encoding it.
#[derive(Debug)]
pub struct FittingEncoder<T> {
    marker: PhantomData<T>,
}

impl<T: Message> Encoder for FittingEncoder<T> {
    type Item = T;
    type Error = Status;

    fn encode(&mut self, item: T, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.reserve(item.encoded_len());
        item.encode(buffer).map_err(|error| Status::internal(error.to_string()))
    }

    fn buffer_settings(&self) -> BufferSettings {
        buffers()
    }
}
