//! The gRPC server for the Watch service. It replaces the generated server in order to send pre-encoded responses, so
//! that all watches share an event's bytes.

use std::{
    convert::Infallible,
    future::{Ready, ready},
    task::{Context, Poll},
};

use autoradio_proto::{
    codec::FittingCodec,
    etcd::etcdserverpb::{WatchRequest, WatchResponse},
};
use axum::http::{self, HeaderMap, HeaderValue, header::CONTENT_TYPE};
use bytes::Bytes;
use hyper::body::Body as HttpBody;
use tonic::{Request, Status, Streaming, body::Body, codec::Codec, metadata::MetadataMap, server::NamedService};
use tower::{BoxError, Service};

use super::{limits::SMALL_MESSAGE_MAX_BYTES, watch::WatchService};

const PATH: &str = "/etcdserverpb.Watch/Watch";
const ENCODING: &str = "grpc-encoding";
const ENCODINGS: &str = "grpc-accept-encoding";
/// The encoding of uncompressed messages.
const IDENTITY: HeaderValue = HeaderValue::from_static("identity");

/// The tower service for `etcdserverpb.Watch`. Cheap to clone.
#[derive(Clone)]
pub(super) struct WatchServer {
    service: WatchService,
}

impl WatchServer {
    pub(super) fn new(service: WatchService) -> Self {
        Self { service }
    }

    fn handle<B>(&self, request: http::Request<B>) -> Result<http::Response<Body>, Status>
    where
        B: HttpBody<Data = Bytes> + Send + 'static,
        B::Error: Into<BoxError> + Send,
    {
        if request.uri().path() != PATH {
            return Err(Status::unimplemented(""));
        }
        check_encoding(request.headers())?;
        let (parts, body) = request.into_parts();
        let decoder = FittingCodec::<WatchResponse, WatchRequest>::default().decoder();
        let requests = Streaming::new_request(decoder, body, None, Some(SMALL_MESSAGE_MAX_BYTES));
        let metadata = MetadataMap::from_headers(parts.headers);
        let responses = self.service.watch(Request::from_parts(metadata, parts.extensions, requests));
        let mut response = http::Response::new(Body::new(responses));
        response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        Ok(response)
    }
}

/// Rejects compressed requests. Clients compress only if they are configured to.
fn check_encoding(headers: &HeaderMap) -> Result<(), Status> {
    match headers.get(ENCODING) {
        Some(encoding) if encoding != IDENTITY => {
            let encoding = String::from_utf8_lossy(encoding.as_bytes());
            let mut status = Status::unimplemented(format!("requests compressed with {encoding} are not supported"));
            status.metadata_mut().as_mut().insert(ENCODINGS, IDENTITY);
            Err(status)
        }
        _ => Ok(()),
    }
}

impl NamedService for WatchServer {
    const NAME: &'static str = "etcdserverpb.Watch";
}

impl<B> Service<http::Request<B>> for WatchServer
where
    B: HttpBody<Data = Bytes> + Send + 'static,
    B::Error: Into<BoxError> + Send,
{
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Ready<Result<Self::Response, Infallible>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<B>) -> Self::Future {
        ready(Ok(self.handle(request).unwrap_or_else(Status::into_http)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compressed_requests_are_rejected() {
        let with = |encoding: Option<&'static str>| {
            let named = encoding.map(|encoding| (ENCODING.parse().unwrap(), HeaderValue::from_static(encoding)));
            check_encoding(&named.into_iter().collect())
        };
        assert!(with(None).is_ok() && with(Some("identity")).is_ok());
        let refused = with(Some("gzip")).unwrap_err();
        assert_eq!(refused.metadata().get(ENCODINGS).unwrap(), "identity");
    }
}
