//! The tracks that a DJ may play.

use autoradio_proto::admin::ListTracksRequest;
use axum::{extract::State, http::HeaderMap, response::Response};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{track_audio::track_file, tracks::TrackPage};
use crate::{
    auth::DjLogin,
    dj::session,
    web::{Api, Json, Paging, Path, Problem, Query, download::Binary},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_dj_tracks)).routes(routes!(download_dj_track))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct DjTrackFilter {
    /// Words that must all occur in the tags or a path, whatever their case and accents.
    q: Option<String>,
    /// Lists only this folder and its subfolders.
    folder: Option<String>,
    /// As for `GET /tracks`.
    sort: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct DjTrackPath {
    /// The track's id.
    track: String,
}

/// List or search the tracks that you may play
///
/// These are the tracks of your mount and the shared ones. It needs the DJ's setting `library`.
#[utoipa::path(
    get, path = "/dj/tracks", tag = "dj", params(Paging, DjTrackFilter),
    responses((status = 200, description = "The tracks", body = TrackPage))
)]
async fn list_dj_tracks(
    State(api): State<Api>,
    login: DjLogin,
    Query(paging): Query<Paging>,
    Query(filter): Query<DjTrackFilter>,
) -> Result<Json<TrackPage>, Problem> {
    let (offset, limit) = paging.window()?;
    let [search, folder, sort] = [filter.q, filter.folder, filter.sort].map(Option::unwrap_or_default);
    let request = ListTracksRequest { search, folder, sort, offset, limit, ..ListTracksRequest::default() };
    let session = session(&api, &login)?;
    Ok(Json(TrackPage::new(session.tracks(request).await?, offset)))
}

/// Download a track that you may play
///
/// The response is the file as it was uploaded. `Range` requests are supported.
#[utoipa::path(
    get, path = "/dj/tracks/{track}/audio", tag = "dj", params(DjTrackPath),
    responses(
        (status = 200, description = "The audio file", body = Binary, content_type = "audio/*"),
        (status = 206, description = "The requested bytes of the file", body = Binary, content_type = "audio/*"),
    )
)]
async fn download_dj_track(
    State(api): State<Api>,
    login: DjLogin,
    Path(DjTrackPath { track }): Path<DjTrackPath>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let session = session(&api, &login)?;
    let track = session.track(&track)?;
    let read = move |request| {
        let session = session.clone();
        async move { session.read_track(request).await }
    };
    track_file(&track, &headers, move || login.is_current(), read).await
}
