//! Compresses large JSON responses with gzip.

use std::io::{self, Write};

use axum::{
    body::{Body, HttpBody},
    extract::Request,
    http::{HeaderValue, Method, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use flate2::{Compression, write::GzEncoder};

use super::Problem;

/// Smaller bodies fit into a few packets anyway.
const COMPRESSED_BYTES_MIN: u64 = 4_096;

/// Whether an `Accept-Encoding` header allows gzip.
fn accepts_gzip(header: &str) -> bool {
    header.split(',').any(|coding| {
        let (name, weight) = coding.split_once(';').unwrap_or((coding, ""));
        let weight = weight.trim().strip_prefix("q=").and_then(|weight| weight.parse::<f32>().ok());
        name.trim().eq_ignore_ascii_case("gzip") && weight.is_none_or(|weight| weight > 0.0)
    })
}

/// Middleware. It compresses only responses to GET, so new passwords and tokens never share a body with a compressor.
pub(crate) async fn compress(request: Request, next: Next) -> Response {
    let codings = request.headers().get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok());
    let is_wanted = request.method() == Method::GET && codings.is_some_and(accepts_gzip);
    let response = next.run(request).await;
    let is_json = response.headers().get(header::CONTENT_TYPE).is_some_and(|value| value == "application/json");
    let is_large = response.body().size_hint().exact().is_some_and(|bytes| bytes >= COMPRESSED_BYTES_MIN);
    if !(is_wanted && is_json && is_large) {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    parts.headers.remove(header::CONTENT_LENGTH);
    parts.headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    parts.headers.append(header::VARY, HeaderValue::from_static("Accept-Encoding"));
    match gzip(body).await {
        Ok(compressed) => Response::from_parts(parts, compressed.into()),
        Err(error) => Problem::internal(format!("cannot compress the response: {error}")).into_response(),
    }
}

async fn gzip(body: Body) -> io::Result<Vec<u8>> {
    let plain = axum::body::to_bytes(body, usize::MAX).await.map_err(io::Error::other)?;
    let compress = move || {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
        encoder.write_all(&plain)?;
        encoder.finish()
    };
    tokio::task::spawn_blocking(compress).await?
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gzip_needs_a_positive_weight() {
        assert!(accepts_gzip("gzip") && accepts_gzip("br, GZIP; q=0.5"));
        assert!(!accepts_gzip("") && !accepts_gzip("br, gzip;q=0") && !accepts_gzip("identity"));
    }
}
