//! Passes messages through gRPC's framing as bytes, so that the library is compiled once and not for each message type.

use bytes::{Buf as _, BufMut as _, Bytes};
use std::marker::PhantomData;
use tonic::Status;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};

/// Sends messages of type `M`, which are already encoded, and receives [`Bytes`].
#[derive(Debug, Default)]
pub struct BytesCodec<M>(PhantomData<M>);

impl<M: AsRef<[u8]> + Send + 'static> Codec for BytesCodec<M> {
    type Encode = M;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self(PhantomData)
    }

    fn decoder(&mut self) -> Self {
        Self(PhantomData)
    }
}

impl<M: AsRef<[u8]>> Encoder for BytesCodec<M> {
    type Item = M;
    type Error = Status;

    fn encode(&mut self, message: M, to: &mut EncodeBuf<'_>) -> Result<(), Status> {
        to.put_slice(message.as_ref());
        Ok(())
    }
}

impl<M> Decoder for BytesCodec<M> {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }
}
