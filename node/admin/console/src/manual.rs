//! Serves the manual, which `scripts/build-manual` makes from `docs/`.
//!
//! The book is read from disk instead of being embedded, so that the daemon builds without mdBook.

use std::{
    fs::Metadata,
    io::{self, ErrorKind},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use axum::{
    Router,
    body::Body,
    extract::{self, State},
    http::{HeaderMap, StatusCode, header},
    response::{AppendHeaders, Html, IntoResponse, Response},
    routing::get,
};
use tokio::fs::{self, File};
use tokio_util::io::ReaderStream;

use crate::assets::{accepts_gzip, is_cached};

/// Relative to the parent of the program's folder, so the package has it in `/usr/share`.
const FOLDER: &str = "share/autoradio/manual";
const INDEX: &str = "index.html";
/// The manual shares the console's origin, so it may not run inline scripts either. mdBook needs inline styles.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; img-src 'self' data:; \
                      base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
const NO_SUCH_PAGE: &str = "<!doctype html><html lang=\"en\"><title>Page not found</title><h1>Page not found</h1>\
     <p>The manual has no such page. <a href=\"/static/manual/\">Open its contents</a>, and search from there.</p>";

/// The routes below `/static/manual/`. They need no login, because the manual is the same in every cluster.
pub fn manual() -> Router {
    let program = std::env::current_exe().ok();
    let prefix = program.as_deref().and_then(|program| program.ancestors().nth(2));
    router(&prefix.unwrap_or(Path::new("/usr")).join(FOLDER))
}

fn router(folder: &Path) -> Router {
    let index =
        |State(folder): State<Arc<Path>>, request: HeaderMap| async move { serve(&folder, INDEX, &request).await };
    let other = |State(folder): State<Arc<Path>>, extract::Path(name): extract::Path<String>, request: HeaderMap| async move {
        serve(&folder, &name, &request).await
    };
    Router::new()
        .route("/static/manual/", get(index))
        .route("/static/manual/{*name}", get(other))
        .with_state(folder.into())
}

async fn serve(folder: &Path, name: &str, request: &HeaderMap) -> Response {
    let Some(content_type) = content_type(name).filter(|_| is_plain_path(name)) else {
        return not_found(folder, INDEX).await;
    };
    match open(&folder.join(name), accepts_gzip(request)).await {
        Ok(opened) => respond(opened, content_type, request),
        Err(error) if is_absent(&error) => not_found(folder, name).await,
        Err(error) => {
            let text = format!("Cannot read {FOLDER}/{name}: {error}. Try again, or reinstall autoradio.\n");
            (StatusCode::INTERNAL_SERVER_ERROR, text).into_response()
        }
    }
}

/// Rejects `..`, absolute paths and hidden files, so that a name cannot leave the folder.
fn is_plain_path(name: &str) -> bool {
    let is_plain = |part: &str| {
        part.starts_with(|c: char| c.is_ascii_alphanumeric())
            && part.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_".contains(&byte))
    };
    name.split('/').all(is_plain)
}

fn content_type(name: &str) -> Option<&'static str> {
    match name.rsplit_once('.')?.1 {
        "html" => Some("text/html; charset=utf-8"),
        "js" => Some("text/javascript; charset=utf-8"),
        "css" => Some("text/css; charset=utf-8"),
        "svg" => Some("image/svg+xml"),
        "png" => Some("image/png"),
        "json" => Some("application/json"),
        "txt" | "yml" => Some("text/plain; charset=utf-8"),
        _ => None,
    }
}

struct OpenFile {
    file: File,
    metadata: Metadata,
    is_gzip: bool,
}

/// Prefers `PATH.gz`, which the large files have, such as the search index.
async fn open(path: &Path, accepts_gzip: bool) -> io::Result<OpenFile> {
    let mut compressed = path.as_os_str().to_owned();
    compressed.push(".gz");
    let is_gzip = accepts_gzip && fs::try_exists(&compressed).await?;
    let file = File::open(if is_gzip { PathBuf::from(compressed) } else { path.into() }).await?;
    let metadata = file.metadata().await?;
    if metadata.is_file() { Ok(OpenFile { file, metadata, is_gzip }) } else { Err(ErrorKind::NotFound.into()) }
}

fn is_absent(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory | ErrorKind::InvalidFilename)
}

fn respond(opened: OpenFile, content_type: &str, request: &HeaderMap) -> Response {
    let OpenFile { file, metadata, is_gzip } = opened;
    // A package gives all its files one modification time, so the tag uses the time of their installation.
    let etag = format!("W/\"{:x}-{:x}-{:x}\"", metadata.ctime(), metadata.ctime_nsec(), metadata.len());
    let caching =
        [(header::ETAG, etag.as_str()), (header::CACHE_CONTROL, "no-cache"), (header::VARY, "Accept-Encoding")];
    // A browser updates its stored headers from a 304 response, so that response needs the policy too.
    let policy = [(header::CONTENT_SECURITY_POLICY, POLICY)];
    if is_cached(request, &etag) {
        return (StatusCode::NOT_MODIFIED, caching, policy).into_response();
    }
    let length = metadata.len().to_string();
    let content = [(header::CONTENT_TYPE, content_type), (header::CONTENT_LENGTH, length.as_str())];
    let encoding = AppendHeaders(is_gzip.then_some((header::CONTENT_ENCODING, "gzip")));
    (caching, policy, content, encoding, Body::from_stream(ReaderStream::new(file))).into_response()
}

/// `name` must be a plain path, because it is not escaped.
async fn not_found(folder: &Path, name: &str) -> Response {
    let is_installed = fs::metadata(folder.join(INDEX)).await.is_ok();
    let page = if is_installed { NO_SUCH_PAGE.into() } else { not_installed(name) };
    (StatusCode::NOT_FOUND, Html(page)).into_response()
}

fn not_installed(name: &str) -> String {
    let page = name.strip_suffix(".html").filter(|_| name != INDEX).unwrap_or("README");
    format!(
        "<!doctype html><html lang=\"en\"><title>The manual is not installed</title>\
         <h1>The manual is not installed</h1>\
         <p>This server runs autoradio without its package. You can read this page in autoradio's source code, as \
         <code>docs/{page}.md</code>.</p>\
         <p>To get the manual here, the server's administrator runs <code>scripts/build-manual</code> in the source \
         code. For a program that is installed as <code>PREFIX/bin/autoradio-node</code>, the command is \
         <code>scripts/build-manual PREFIX/{FOLDER}</code>. No restart is needed.</p>"
    )
}

#[cfg(test)]
mod tests {
    use axum::{body::to_bytes, http::HeaderName};
    use tempfile::TempDir;

    use super::*;

    /// A book in the folder `manual`, with a file beside it.
    fn book() -> TempDir {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(root.path().join("manual/a/folder.html")).unwrap();
        for name in ["manual/index.html", "manual/a/b.html", "manual/search.js", "manual/search.js.gz", "beside.html"] {
            std::fs::write(root.path().join(name), name).unwrap();
        }
        root
    }

    async fn request(root: &TempDir, name: &str, headers: &[(HeaderName, &str)]) -> (StatusCode, HeaderMap, String) {
        let headers = headers.iter().map(|(name, value)| (name.clone(), value.parse().unwrap())).collect();
        let (head, body) = serve(&root.path().join("manual"), name, &headers).await.into_parts();
        (head.status, head.headers, String::from_utf8(to_bytes(body, usize::MAX).await.unwrap().to_vec()).unwrap())
    }

    #[tokio::test]
    async fn page_has_its_policy_also_when_it_is_cached() {
        let root = book();
        let (status, headers, body) = request(&root, "a/b.html", &[]).await;
        assert_eq!((status, body.as_str()), (StatusCode::OK, "manual/a/b.html"));
        assert_eq!(headers[header::CONTENT_TYPE], "text/html; charset=utf-8");
        assert_eq!(headers[header::CONTENT_SECURITY_POLICY], POLICY);

        let condition = [(header::IF_NONE_MATCH, headers[header::ETAG].to_str().unwrap())];
        let (status, cached, _) = request(&root, "a/b.html", &condition).await;
        assert_eq!(status, StatusCode::NOT_MODIFIED);
        assert_eq!(cached[header::CONTENT_SECURITY_POLICY], POLICY);
        std::fs::write(root.path().join("manual/a/b.html"), "upgraded").unwrap();
        assert_eq!(request(&root, "a/b.html", &condition).await.2, "upgraded");
    }

    #[tokio::test]
    async fn compressed_copy_goes_only_to_clients_that_accept_it() {
        let (root, gzip) = (book(), [(header::ACCEPT_ENCODING, "gzip")]);
        for (name, asked, file) in
            [("search.js", &gzip[..], "search.js.gz"), ("search.js", &[], "search.js"), (INDEX, &gzip[..], INDEX)]
        {
            let (_, headers, body) = request(&root, name, asked).await;
            assert_eq!(body, format!("manual/{file}"));
            assert_eq!(headers.contains_key(header::CONTENT_ENCODING), file != name);
        }
    }

    #[tokio::test]
    async fn other_names_lead_to_the_contents() {
        let root = book();
        let (absolute, long) = (root.path().join("beside.html"), "a".repeat(5_000) + ".html");
        let outside = ["../beside.html", "a/../../beside.html", absolute.to_str().unwrap()];
        for name in outside.into_iter().chain(["a", "a/folder.html", "index.html/a.html", "no.html", "\0.html", &long])
        {
            let (status, _, body) = request(&root, name, &[]).await;
            assert_eq!((status, body.as_str()), (StatusCode::NOT_FOUND, NO_SUCH_PAGE), "{name}");
        }
    }

    #[tokio::test]
    async fn daemon_without_the_book_names_the_source_page_and_the_command() {
        let root = tempfile::tempdir().unwrap();
        for (name, page) in [("a/b.html", "a/b"), (INDEX, "README"), ("<script>.html", "README")] {
            let (status, _, body) = request(&root, name, &[]).await;
            assert_eq!(status, StatusCode::NOT_FOUND);
            assert!(body.contains(&format!("docs/{page}.md")) && body.contains("scripts/build-manual"), "{body}");
        }
    }
}
