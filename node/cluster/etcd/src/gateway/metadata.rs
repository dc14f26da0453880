//! Builds the gRPC request for a gateway request, and converts its headers into metadata.

use autoradio_cluster::{caller::Requester, tls::PeerAddress};
use axum::{
    body::Body,
    http::{HeaderMap, HeaderName, HeaderValue, Request, header, request::Parts},
};

use super::method::Method;
use crate::context::NeedsLogin;

/// A header with this prefix becomes metadata under the rest of its name.
const PREFIX: &str = "grpc-metadata-";

/// The metadata key in which etcd clients send their auth token. Web clients use `Authorization`.
const TOKEN: HeaderName = HeaderName::from_static("token");

/// Marks a request from the gateway, as grpc-gateway does. A client certificate does not authenticate such a request,
/// because a browser presents it on behalf of any web page.
const GATEWAY_MARKER: HeaderName = HeaderName::from_static("grpcgateway-accept");

/// Builds the gRPC request for `method` with `body`.
pub(super) fn call(method: &Method, parts: &Parts, body: Body) -> Request<Body> {
    let mut call = Request::new(body);
    *call.method_mut() = axum::http::Method::POST;
    *call.uri_mut() = method.path.parse().expect("a method path is a valid URI");
    *call.version_mut() = axum::http::Version::HTTP_2;
    *call.headers_mut() = headers(&parts.headers);
    if let Some(address) = parts.extensions.get::<PeerAddress>() {
        call.extensions_mut().insert(*address);
    }
    if let Some(requester) = parts.extensions.get::<Requester>() {
        call.extensions_mut().insert(requester.clone());
    }
    if let Some(needs_login) = parts.extensions.get::<NeedsLogin>() {
        call.extensions_mut().insert(*needs_login);
    }
    call
}

fn headers(from: &HeaderMap) -> HeaderMap {
    let mut to = HeaderMap::new();
    for (name, value) in from {
        let Some(name) = name.as_str().strip_prefix(PREFIX) else { continue };
        // Drop the headers that gRPC and the gateway reserve, because clients may not set them.
        let is_reserved = name.starts_with("grpc-") || name.starts_with("grpcgateway-");
        if let Ok(name) = HeaderName::try_from(name)
            && !is_reserved
            && ![header::CONTENT_TYPE, header::TE, header::HOST, header::CONTENT_LENGTH].contains(&name)
        {
            to.append(name, value.clone());
        }
    }
    if let Some(token) = from.get(header::AUTHORIZATION) {
        to.insert(header::AUTHORIZATION, token.clone());
        to.insert(TOKEN, token.clone());
    }
    if let Some(limit) = from.get("grpc-timeout") {
        to.insert("grpc-timeout", limit.clone());
    }
    to.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    to.insert(header::TE, HeaderValue::from_static("trailers"));
    to.insert(GATEWAY_MARKER, HeaderValue::from_static("*/*"));
    to
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_tokens_and_metadata_are_forwarded() {
        let mut from = HeaderMap::new();
        for (name, value) in [
            ("authorization", "secret.7"),
            ("grpc-metadata-hasleader", "true"),
            ("grpc-metadata-content-type", "text/plain"),
            ("grpc-metadata-grpcgateway-accept", "x"),
            ("cookie", "a=b"),
            ("content-type", "application/json"),
            ("grpc-timeout", "5S"),
        ] {
            from.insert(name, HeaderValue::from_static(value));
        }
        let to = headers(&from);
        assert_eq!(to["authorization"], "secret.7");
        assert_eq!(to["token"], "secret.7");
        assert_eq!((&to["hasleader"], &to["grpc-timeout"]), (&"true".parse().unwrap(), &"5S".parse().unwrap()));
        assert_eq!(to["content-type"], "application/grpc");
        assert_eq!(to["grpcgateway-accept"], "*/*");
        assert_eq!(to.len(), 7, "{to:?}");
    }
}
