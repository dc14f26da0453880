//! Serves files with support for ranges, and limits the space of those that are built on request.

use std::{fs::File, io, ops::Range, os::unix::fs::FileExt, sync::Arc, time::Duration};

use autoradio_http::requested_range;
use axum::{
    body::Body,
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures_util::{Stream, StreamExt, stream};
use tokio::sync::{Semaphore, SemaphorePermit};
use utoipa::ToSchema;

use crate::web::Problem;

/// Maximum size of one download: nine hours at 128 kbit/s.
const FILE_MIB_MAX: u64 = 512;
/// Limits the total size of the downloads in progress and of the kept files, in MiB, because the temporary folder may
/// be in memory.
static SPACE_MIB: Semaphore = Semaphore::const_new(1_024);
/// Timeout for building a file. The HTTP server closes a connection without an explanation after 60 s without progress.
const BUILD_TIMEOUT: Duration = Duration::from_secs(55);
const READ_BYTES: usize = 64 << 10;
const RETRY_AFTER_S: u64 = 30;

/// The content of a file.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
pub(crate) struct Binary(#[expect(dead_code, reason = "the type only describes a schema")] Vec<u8>);

/// A download's share of the temporary space. Dropping it frees the share.
#[derive(Default)]
pub(crate) struct Reservation(Option<SemaphorePermit<'static>>);

impl Reservation {
    pub(crate) fn grow_to(&mut self, bytes: u64) -> Result<(), Problem> {
        let mib = bytes.div_ceil(1 << 20);
        if mib > FILE_MIB_MAX {
            return Err(Problem::invalid(format!(
                "the file is larger than the limit of {FILE_MIB_MAX} MiB; download a smaller part, or use radioctl"
            )));
        }
        let missing = mib.saturating_sub(self.0.as_ref().map_or(0, |held| held.num_permits() as u64));
        let more = SPACE_MIB.try_acquire_many(missing as u32).map_err(|_| {
            let detail = "too many downloads are in progress on this node; try again later, or use another node";
            Problem::new(StatusCode::TOO_MANY_REQUESTS, detail).retry_after(RETRY_AFTER_S)
        })?;
        match &mut self.0 {
            Some(held) => held.merge(more),
            None => self.0 = Some(more),
        }
        Ok(())
    }
}

pub(crate) fn temporary_file_problem(error: io::Error) -> Problem {
    Problem::internal(format!("cannot use a temporary file: {error}; free space in the node's TMPDIR"))
}

/// Fails unless `build` completes within [`BUILD_TIMEOUT`].
pub(crate) async fn in_time<T>(build: impl Future<Output = Result<T, Problem>>) -> Result<T, Problem> {
    tokio::time::timeout(BUILD_TIMEOUT, build).await.map_err(|_| {
        let seconds = BUILD_TIMEOUT.as_secs();
        let detail = format!("the file was not ready within {seconds} s; download a smaller part, or use radioctl");
        Problem::new(StatusCode::GATEWAY_TIMEOUT, detail)
    })?
}

/// Runs file operations outside the runtime's threads.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Result<T, Problem> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(|error| Problem::internal(format!("cannot build the file: {error}")))
}

/// A complete file without a path. It disappears with its last clone and its last response.
#[derive(Clone)]
pub(crate) struct TemporaryFile {
    pub(crate) file: Arc<File>,
    /// Covers the file's size.
    pub(crate) space: Arc<Reservation>,
    /// The name under which a browser saves the file.
    pub(crate) name: String,
    pub(crate) content_type: &'static str,
    pub(crate) is_attachment: bool,
}

fn disposition(name: &str, is_attachment: bool) -> String {
    let name = name.replace(|c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c), "_");
    format!("{}; filename=\"{name}\"", if is_attachment { "attachment" } else { "inline" })
}

/// The description of a file in a response's headers.
pub(crate) struct FileHead<'a> {
    pub(crate) bytes: u64,
    /// The `ETag`, without its quotes.
    pub(crate) version: &'a str,
    /// The name under which a browser saves the file.
    pub(crate) name: &'a str,
    pub(crate) content_type: &'static str,
    pub(crate) is_attachment: bool,
}

impl FileHead<'_> {
    fn etag(&self) -> String {
        format!("\"{}\"", self.version)
    }

    /// The part that a request selects; `None` for the whole file. An empty range cannot be satisfied.
    pub(crate) fn range(&self, request: Option<&HeaderMap>) -> Option<Range<u64>> {
        let is_same_file = request?.get(header::IF_RANGE).is_none_or(|value| *value == self.etag());
        let range = request?.get(header::RANGE).filter(|_| is_same_file)?;
        requested_range(range.to_str().ok()?, self.bytes)
    }

    /// Responds with the bytes that `request` selects. Without `request`, ranges are not offered.
    pub(crate) fn respond(&self, request: Option<&HeaderMap>, read: impl FnOnce(Range<u64>) -> Body) -> Response {
        let (bytes, range) = (self.bytes, self.range(request));
        if range.as_ref().is_some_and(Range::is_empty) {
            let problem = Problem::new(StatusCode::RANGE_NOT_SATISFIABLE, format!("the file has only {bytes} bytes"));
            return ([(header::CONTENT_RANGE, format!("bytes */{bytes}"))], problem).into_response();
        }
        let status = if range.is_some() { StatusCode::PARTIAL_CONTENT } else { StatusCode::OK };
        let part =
            range.as_ref().map(|it| [(header::CONTENT_RANGE, format!("bytes {}-{}/{bytes}", it.start, it.end - 1))]);
        let range = range.unwrap_or(0..bytes);
        let headers = [
            (header::CONTENT_TYPE, self.content_type.to_owned()),
            (header::CONTENT_LENGTH, (range.end - range.start).to_string()),
            (header::CONTENT_DISPOSITION, disposition(self.name, self.is_attachment)),
        ];
        let offer = request.map(|_| [(header::ETAG, self.etag()), (header::ACCEPT_RANGES, "bytes".to_owned())]);
        (status, headers, offer, part, read(range)).into_response()
    }
}

/// Reads a part of a file without its cursor, because several responses may share the file.
fn read_range(file: Arc<File>, range: Range<u64>) -> impl Stream<Item = io::Result<Vec<u8>>> {
    let end = range.end;
    stream::iter(range.step_by(READ_BYTES)).then(move |offset| {
        let (file, mut chunk) = (file.clone(), vec![0; (end - offset).min(READ_BYTES as u64) as usize]);
        async move { tokio::task::spawn_blocking(move || file.read_exact_at(&mut chunk, offset).map(|()| chunk)).await? }
    })
}

impl TemporaryFile {
    /// Responds with the file, or with the part that the request's `Range` header selects. Without `request`,
    /// ranges are not offered. The response breaks off when `is_permitted` returns false.
    pub(crate) async fn respond(
        self,
        request: Option<&HeaderMap>,
        is_permitted: impl Fn() -> bool + Send + 'static,
    ) -> Result<Response, Problem> {
        let Self { file, space, name, content_type, is_attachment } = self;
        let measured = file.clone();
        let bytes = blocking(move || measured.metadata()).await?.map_err(temporary_file_problem)?.len();
        // A recording changes only by gaining or losing audio, so its size identifies its version.
        let head = FileHead { bytes, version: &bytes.to_string(), name: &name, content_type, is_attachment };
        Ok(head.respond(request, |range| {
            Body::from_stream(read_range(file, range).map(move |chunk| {
                let _held_until_the_end = &space;
                if is_permitted() { chunk } else { Err(io::ErrorKind::PermissionDenied.into()) }
            }))
        }))
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// Keeps the tests that use `SPACE_MIB` apart.
    pub(crate) static SPACE: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());

    #[test]
    fn file_name_cannot_leave_its_quotes() {
        assert_eq!(disposition("a\"\r\n/é.mp3", true), "attachment; filename=\"a_____.mp3\"");
    }

    #[tokio::test]
    async fn response_breaks_off_when_its_permission_ends() {
        let _space = SPACE.lock().await;
        let mut file = tempfile::tempfile().unwrap();
        io::Write::write_all(&mut file, &vec![0; 3 * READ_BYTES]).unwrap();
        let (space, name) = (Arc::default(), "a.mp3".into());
        let file = TemporaryFile { file: file.into(), space, name, content_type: "audio/mpeg", is_attachment: true };
        let checks = std::cell::Cell::new(0);
        let response = file.respond(None, move || checks.replace(checks.get() + 1) == 0).await.unwrap();
        let chunks = response.into_body().into_data_stream().map(|chunk| chunk.is_ok());
        assert_eq!(chunks.take(2).collect::<Vec<_>>().await, [true, false]);
    }

    #[test]
    fn space_is_limited_and_freed() {
        let _space = SPACE.blocking_lock();
        let largest = FILE_MIB_MAX << 20;
        let [mut first, mut second, mut third] = <[Reservation; 3]>::default();
        assert_eq!(first.grow_to(largest + 1).unwrap_err().status(), StatusCode::BAD_REQUEST);
        assert!(first.grow_to(1).is_ok() && first.grow_to(largest).is_ok() && second.grow_to(largest).is_ok());
        assert_eq!(third.grow_to(1).unwrap_err().status(), StatusCode::TOO_MANY_REQUESTS);
        drop(first);
        assert!(third.grow_to(largest).is_ok());
    }
}
