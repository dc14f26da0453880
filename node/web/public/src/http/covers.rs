//! Serves `/api/cover/{mount}`, `/api/covers/{file}` and `/api/logo`.

use std::{io, sync::Arc};

use autoradio_icy::head::RequestHead;
use autoradio_machine::{COVER_BYTES_MAX, FileName, Picture, StoredFile};
use autoradio_media::sniff::image_type;
use axum::{
    Extension,
    extract::{Path, State},
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Response},
};
use bytes::Bytes;
use tokio::task::spawn_blocking;

use super::{Site, error, redirect, unknown_mount};
use crate::rules::cover::{Cover, DEFAULT_PATH, track_of};

/// A replaced cover appears within a minute.
const CACHE_CONTROL: &str = "public, max-age=60";

pub(super) async fn serve(State(site): State<Arc<Site>>, Path(mount): Path<String>, headers: HeaderMap) -> Response {
    let snapshot = site.snapshot();
    let Some((_, mount)) = snapshot.stations.with_mount(&mount) else { return unknown_mount() };
    match Cover::of_mount(&snapshot.view.catalog, mount) {
        Cover::File(_, name) => serve_file(&site, name, &headers).await,
        other => redirect(other.url("")),
    }
}

/// The logo of the mount in the parameter `mount`, or else of the whole site.
pub(super) async fn serve_logo(
    State(site): State<Arc<Site>>,
    Extension(head): Extension<RequestHead>,
    headers: HeaderMap,
) -> Response {
    let snapshot = site.snapshot();
    let mount = match head.parameter("mount").map(|name| snapshot.stations.with_mount(name)) {
        Some(None) => return unknown_mount(),
        found => found.flatten().map(|(_, mount)| mount),
    };
    let catalog = &snapshot.view.catalog;
    match catalog.logo(mount) {
        Some(Picture::File(name)) => serve_file(&site, name, &headers).await,
        _ => redirect(Cover::logo(catalog, mount).unwrap_or(Cover::Default).url("")),
    }
}

async fn serve_file(site: &Site, name: FileName, headers: &HeaderMap) -> Response {
    // The file is checked again here, because an etcd client can name any file.
    let file = site.context.raft.read(|machine| machine.file(&name)).filter(|file| file.bytes <= COVER_BYTES_MAX);
    let Some(file) = file else { return redirect(DEFAULT_PATH.into()) };
    let content = match content(site, file).await {
        Ok(content) => content,
        Err(reason) => {
            tracing::debug!(file = %name, %reason, "cannot read a cover");
            return error(StatusCode::SERVICE_UNAVAILABLE, "The cover cannot be read on this node. Try again later.");
        }
    };
    let Some(content_type) = image_type(&content) else { return redirect(DEFAULT_PATH.into()) };
    let tag = format!("\"{:x}\"", file.content);
    let caching = [(header::ETAG, tag.as_str()), (header::CACHE_CONTROL, CACHE_CONTROL)];
    if headers.get(header::IF_NONE_MATCH).is_some_and(|known| *known == tag) {
        return (StatusCode::NOT_MODIFIED, caching).into_response();
    }
    (caching, [(header::CONTENT_TYPE, content_type)], content).into_response()
}

/// Nobody can guess a track's id. The URL gets another query when the cover changes, so it can be cached for long.
pub(super) async fn serve_track(State(site): State<Arc<Site>>, Path(file): Path<String>) -> Response {
    let read = async { site.context.playout.library().cover(track_of(&file)?).await.transpose() };
    match read.await {
        Some(Ok(cover)) => {
            ([(header::CONTENT_TYPE, "image/jpeg"), (header::CACHE_CONTROL, "public, max-age=604800")], cover)
                .into_response()
        }
        Some(Err(reason)) => {
            tracing::debug!(file, %reason, "cannot read a cover");
            error(StatusCode::SERVICE_UNAVAILABLE, "The cover cannot be read on this node. Try again later.")
        }
        None => error(StatusCode::NOT_FOUND, "There is no such cover."),
    }
}

async fn content(site: &Site, file: StoredFile) -> io::Result<Bytes> {
    if let Some(content) = site.covers.get(&file.content) {
        return Ok(content);
    }
    let chunks = site.context.raft.read(|machine| machine.file_chunks(file)).ok_or(io::ErrorKind::NotFound)?;
    let read = move || chunks.iter().map(|chunk| chunk.load()).collect::<io::Result<Vec<_>>>().map(|all| all.concat());
    let content = Bytes::from(spawn_blocking(read).await??);
    site.covers.insert(file.content, content.clone());
    Ok(content)
}
