//! Pre-encoded responses. Encoding a large response is slow, so it must not happen on the runtime thread that sends it.
//! Long values are shared with the store instead of being copied.

use std::{
    convert::Infallible,
    pin::Pin,
    sync::{Arc, Mutex},
    task::{Context, Poll},
};

use autoradio_machine::{RangeResponse as Found, Refusal};
use autoradio_proto::etcd::etcdserverpb::{RangeResponse, ResponseHeader};
use axum::{body::Body, response::Response};
use bytes::Bytes;
use hyper::body::{Body as HttpBody, Frame};
use tonic::Status;

use super::{event::put_pair, message_bytes::MessageBytes, watch_responses::trailers};

/// The protobuf field number of the key-value pairs in [`RangeResponse`].
const KVS: u32 = 2;

/// The largest message that etcd's own client accepts.
const MESSAGE_BYTES_MAX: usize = i32::MAX as usize;

/// Response extension that holds the encoded body, which replaces the response's empty one. It can be taken once.
#[derive(Clone, Debug)]
pub(super) struct EncodedResponse(Arc<Mutex<Option<MessageBytes>>>);

impl EncodedResponse {
    /// Encodes a range response.
    pub(super) fn range(header: ResponseHeader, found: &Found) -> Result<Self, Refusal> {
        let mut parts = MessageBytes::default();
        parts.put(&RangeResponse { header: Some(header), ..RangeResponse::default() });
        for kv in &found.kvs {
            put_pair(&mut parts, KVS, kv);
            parts.close_if_full();
        }
        parts.put(&RangeResponse { more: found.more, count: found.count, ..RangeResponse::default() });
        if parts.len() > MESSAGE_BYTES_MAX {
            return Err(Refusal::AnswerTooLarge);
        }
        Ok(Self(Arc::new(Mutex::new(Some(parts.framed())))))
    }
}

/// Replaces the response's body with its [`EncodedResponse`] extension, if it has one.
pub(super) fn insert_encoded_body(mut response: Response) -> Response {
    let encoded = response.extensions_mut().remove::<EncodedResponse>();
    match encoded.and_then(|encoded| encoded.0.lock().expect("the lock is not poisoned").take()) {
        Some(parts) => response.map(|_nothing| Body::new(UnaryBody { parts, ended: false })),
        None => response,
    }
}

/// A body with one message, followed by an OK status.
struct UnaryBody {
    parts: MessageBytes,
    ended: bool,
}

impl HttpBody for UnaryBody {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(mut self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        if let Some(part) = self.parts.pop() {
            return Poll::Ready(Some(Ok(Frame::data(part))));
        }
        let end = (!self.ended).then(|| Ok(Frame::trailers(trailers(&Status::ok("")))));
        self.ended = true;
        Poll::Ready(end)
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::KeyValue;
    use http_body_util::BodyExt;
    use prost::Message;

    use super::{super::responses, *};

    #[tokio::test]
    async fn encoding_matches_prost() {
        let long = Bytes::from(vec![7; 100_000]);
        let pair = |number: i64| KeyValue {
            key: format!("key{number}").into(),
            value: if number % 50 == 0 { long.clone() } else { vec![1; 500].into() },
            create_revision: number,
            mod_revision: number + 1,
            version: 1,
            lease: number % 3,
        };
        let header = ResponseHeader { cluster_id: 7, revision: 9, ..ResponseHeader::default() };
        for (count, more) in [(0, false), (1_000, true)] {
            let found = Found { kvs: (0..count).map(pair).collect(), more, count };
            let mut empty = Response::new(Body::empty());
            empty.extensions_mut().insert(EncodedResponse::range(header, &found).unwrap());
            let body = insert_encoded_body(empty).into_body().collect().await.unwrap();
            let status = Status::from_header_map(body.trailers().expect("the body has trailers"));
            assert_eq!(status.map(|status| status.code()), Some(tonic::Code::Ok));
            let (bytes, wanted) = (body.to_bytes(), responses::range(header, found).encode_to_vec());
            assert_eq!(bytes[..5], [&[0][..], &u32::try_from(wanted.len()).unwrap().to_be_bytes()[..]].concat());
            assert!(bytes[5..] == wanted);
        }
        assert!(
            insert_encoded_body(Response::new(Body::empty())).into_body().collect().await.unwrap().trailers().is_none()
        );
    }
}
