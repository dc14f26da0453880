//! Serves a track's original file.

use std::{io, ops::Range};

use autoradio_admin::ReadTrack;
use autoradio_proto::admin::TrackInfo;
use axum::{body::Body, extract::State, http::HeaderMap, response::Response};
use bytes::Bytes;
use futures_util::{Stream, stream};
use tonic::Status;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::tracks::{TrackPath, find};
use crate::{
    auth::Login,
    web::{
        Api, Path, Problem,
        download::{Binary, FileHead},
    },
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(download_track))
}

/// Download or play a track
///
/// The response is the file as it was uploaded. `Range` requests are supported.
#[utoipa::path(
    get, path = "/tracks/{track}/audio", tag = "music", params(TrackPath),
    responses(
        (status = 200, description = "The audio file", body = Binary, content_type = "audio/*"),
        (status = 206, description = "The requested bytes of the file", body = Binary, content_type = "audio/*"),
    )
)]
async fn download_track(
    State(api): State<Api>,
    login: Login,
    Path(TrackPath { track }): Path<TrackPath>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    // A path could name another track by the time of the next read. The id and the time of the upload name the content.
    let track = find(&api, &login, track).await?;
    let caller = login.clone();
    let read = move |request| {
        let (api, request) = (api.clone(), caller.request(request));
        async move { Ok(api.admin.read_track(request).await?.data) }
    };
    track_file(&track, &headers, move || login.is_current(), read).await
}

/// Responds with a track's file, or with the range of it that the headers request. It breaks off when the login ends.
pub(super) async fn track_file<F: Future<Output = Result<Bytes, Status>> + Send + 'static>(
    track: &TrackInfo,
    headers: &HeaderMap,
    is_logged_in: impl Fn() -> bool + Send + 'static,
    read: impl Fn(ReadTrack) -> F + Send + 'static,
) -> Result<Response, Problem> {
    let name = track.paths.first().and_then(|path| path.rsplit('/').next()).unwrap_or_default();
    let version = format!("{}-{}", track.id, track.added_ms);
    let head =
        FileHead { bytes: track.bytes, version: &version, name, content_type: media_type(name), is_attachment: false };
    // The first read precedes the response, so that a missing permission or missing audio gets its own status.
    let offset = head.range(Some(headers)).filter(|range| !range.is_empty()).map_or(0, |range| range.start);
    let (id, added_ms) = (track.id.clone(), track.added_ms);
    let read = move |offset| {
        let part = is_logged_in().then(|| read(ReadTrack { track: id.clone(), added_ms, offset }));
        async move { part.ok_or_else(|| Status::unauthenticated("the login has ended"))?.await }
    };
    let first = read(offset);
    let first = first.await?;
    Ok(head.respond(Some(headers), |range| Body::from_stream(parts(range, first, read))))
}

/// Reads one part at a time, starting with `first`. The stream breaks off when `read` fails.
pub(super) fn parts<F: Future<Output = Result<Bytes, Status>>>(
    range: Range<u64>,
    first: Bytes,
    read: impl Fn(u64) -> F,
) -> impl Stream<Item = io::Result<Bytes>> {
    let end = range.end;
    stream::try_unfold((range.start, Some(first)), move |(offset, ready)| {
        let part = read(offset);
        async move {
            let mut data = match ready {
                _ if offset >= end => return Ok(None),
                Some(data) => data,
                None => part.await.map_err(io::Error::other)?,
            };
            if data.is_empty() {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            data.truncate(usize::try_from(end - offset).unwrap_or(usize::MAX));
            let next = offset + data.len() as u64;
            Ok(Some((data, (next, None))))
        }
    })
}

/// Always an audio type, because users choose the name and the content, and a browser must not run either as a page.
pub(super) fn media_type(name: &str) -> &'static str {
    match name.rsplit('.').next().unwrap_or_default().to_ascii_lowercase().as_str() {
        "aac" => "audio/aac",
        "m4a" | "mp4" => "audio/mp4",
        "ogg" | "oga" | "opus" => "audio/ogg",
        "flac" => "audio/flac",
        "wav" => "audio/wav",
        "aif" | "aiff" => "audio/aiff",
        "webm" => "audio/webm",
        "mka" | "mkv" => "audio/x-matroska",
        // Players detect the real format from the content.
        _ => "audio/mpeg",
    }
}
