//! Serves the embedded scripts, stylesheets and images.

use axum::{
    Router,
    extract::Path,
    http::{HeaderMap, HeaderName, StatusCode, header},
    response::{IntoResponse, Response},
    routing::get,
};

struct Asset {
    /// The path below `web/`.
    name: &'static str,
    content_type: &'static str,
    etag: &'static str,
    plain: &'static [u8],
    gzip: &'static [u8],
}

static ASSETS: &[Asset] = include!(concat!(env!("OUT_DIR"), "/assets.rs"));

/// The routes below `/static/console/`. They need no login, because the files are the same in every cluster.
pub fn assets() -> Router {
    Router::new().route("/static/console/{*name}", get(serve))
}

async fn serve(Path(name): Path<String>, request: HeaderMap) -> Response {
    let Some(asset) = ASSETS.iter().find(|asset| asset.name == name) else {
        return (StatusCode::NOT_FOUND, "The console has no such file. Reload /admin/ after an upgrade.\n")
            .into_response();
    };
    // Browsers revalidate on each use, so that an upgrade takes effect with the next reload.
    let caching = [(header::ETAG, asset.etag), (header::CACHE_CONTROL, "no-cache"), (header::VARY, "Accept-Encoding")];
    let content_type = [(header::CONTENT_TYPE, asset.content_type)];
    if is_cached(&request, asset.etag) {
        (StatusCode::NOT_MODIFIED, caching).into_response()
    } else if accepts_gzip(&request) {
        (caching, content_type, [(header::CONTENT_ENCODING, "gzip")], asset.gzip).into_response()
    } else {
        (caching, content_type, asset.plain).into_response()
    }
}

/// The comma-separated items of all headers of this name.
fn items(request: &HeaderMap, name: HeaderName) -> impl Iterator<Item = &str> {
    let values = request.get_all(name).into_iter().filter_map(|value| value.to_str().ok());
    values.flat_map(|value| value.split(',')).map(str::trim)
}

pub(crate) fn is_cached(request: &HeaderMap, etag: &str) -> bool {
    let opaque = etag.trim_start_matches("W/");
    items(request, header::IF_NONE_MATCH).any(|tag| tag == "*" || tag.trim_start_matches("W/") == opaque)
}

pub(crate) fn accepts_gzip(request: &HeaderMap) -> bool {
    items(request, header::ACCEPT_ENCODING).any(|item| {
        let (coding, weight) = item.split_once(';').unwrap_or((item, ""));
        let weight = weight.split_once('=').and_then(|(_, number)| number.trim().parse::<f32>().ok());
        coding.trim().eq_ignore_ascii_case("gzip") && weight.is_none_or(|weight| weight > 0.0)
    })
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use axum::body::to_bytes;
    use flate2::read::GzDecoder;

    use super::*;

    async fn request(name: &str, headers: &[(HeaderName, &str)]) -> (StatusCode, HeaderMap, Vec<u8>) {
        let headers = headers.iter().map(|(name, value)| (name.clone(), value.parse().unwrap())).collect();
        let (head, body) = serve(Path(name.to_owned()), headers).await.into_parts();
        (head.status, head.headers, to_bytes(body, usize::MAX).await.unwrap().to_vec())
    }

    #[tokio::test]
    async fn file_is_compressed_only_for_clients_that_accept_gzip() {
        let source = include_bytes!("../web/lib/dom.js");
        for encoding in ["identity", "br, gzip;q=0", "gzip; q=0.0"] {
            let (_, headers, body) = request("lib/dom.js", &[(header::ACCEPT_ENCODING, encoding)]).await;
            assert!(!headers.contains_key(header::CONTENT_ENCODING), "{encoding}");
            assert_eq!(body, source);
        }
        for encoding in ["gzip", "br, GZIP;q=0.5"] {
            let (_, headers, body) = request("lib/dom.js", &[(header::ACCEPT_ENCODING, encoding)]).await;
            assert_eq!(headers[header::CONTENT_ENCODING], "gzip");
            assert_eq!(headers[header::CONTENT_TYPE], "text/javascript; charset=utf-8");
            let mut plain = Vec::new();
            GzDecoder::new(body.as_slice()).read_to_end(&mut plain).unwrap();
            assert_eq!(plain, source);
        }
    }

    #[tokio::test]
    async fn cached_file_is_not_sent_again() {
        let (_, headers, _) = request("main.js", &[]).await;
        let tags = format!("\"old\", {}", headers[header::ETAG].to_str().unwrap());
        let condition = [(header::IF_NONE_MATCH, tags.as_str())];
        let (status, _, body) = request("main.js", &condition).await;
        assert_eq!((status, body.len()), (StatusCode::NOT_MODIFIED, 0));
        assert_eq!(request("lib/dom.js", &condition).await.0, StatusCode::OK);
    }

    #[tokio::test]
    async fn other_names_are_not_found() {
        for name in ["index.html", "../Cargo.toml", "lib", "missing.js"] {
            assert_eq!(request(name, &[]).await.0, StatusCode::NOT_FOUND, "{name}");
        }
    }

    #[test]
    fn scripts_never_parse_text_as_markup() {
        for asset in ASSETS {
            let text = String::from_utf8_lossy(asset.plain);
            for sink in [".innerHTML", ".outerHTML", "insertAdjacentHTML", "document.write"] {
                assert!(!text.contains(sink), "{} uses {sink}", asset.name);
            }
        }
    }
}
