//! Tracks that the cluster fetches from a URL or a podcast feed.

use autoradio_proto::admin::{
    DownloadInfo, DownloadRequest, DownloadSettings, ListDownloadsRequest, PutDownloadReply, PutDownloadRequest,
    downloads_server::Downloads,
};
use autoradio_text::unicode;
use axum::{extract::State, http::StatusCode};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::change::{Created, Editor, Tagged, Writer, created, tagged};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query, durations},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_downloads, create_download))
        .routes(routes!(get_download, edit_download, delete_download))
        .routes(routes!(run_download))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct DownloadPath {
    /// The download's id, or its track's path. Encode slashes as `%2F`.
    download: String,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewDownload {
    /// The mount that the track belongs to, such as `/live.mp3`. Without it, the track is shared.
    mount: Option<String>,
    /// They need a `path` and a `url`. A duration may also be text, such as `"2h"`.
    #[schema(value_type = DownloadSettings)]
    settings: serde_json::Value,
}

/// Absent settings keep their values.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DownloadEdit {
    /// A duration may also be text, such as `"2h"`.
    #[serde(default)]
    #[schema(value_type = Option<DownloadSettings>)]
    settings: serde_json::Value,
    /// The settings to reset, by their `name` or `field` in `/resources/download/settings`.
    #[serde(default)]
    clear: Vec<String>,
}

async fn all(api: &Api, login: &Login) -> Result<Vec<DownloadInfo>, Problem> {
    Ok(api.admin.list_downloads(login.request(ListDownloadsRequest {})).await?.into_inner().downloads)
}

/// Prefers an id to a path. Downloads of different mounts may have the same path.
fn find(mut all: Vec<DownloadInfo>, reference: &str) -> Result<DownloadInfo, Problem> {
    if let Some(index) = all.iter().position(|download| download.id == reference) {
        return Ok(all.swap_remove(index));
    }
    all.retain(|download| download.settings.as_ref().is_some_and(|it| unicode::is_same(it.path(), reference)));
    if all.len() > 1 {
        return Err(Problem::invalid(format!("several downloads have the path {reference:?}; give an id instead")));
    }
    all.pop().ok_or_else(|| Problem::not_found(format!("there is no download {reference:?}")))
}

/// List the downloads
///
/// The list leaves out the downloads of mounts that you may not change.
#[utoipa::path(
    get, path = "/downloads", tag = "music", params(Paging),
    responses((status = 200, description = "The downloads", body = Page<DownloadInfo>))
)]
async fn list_downloads(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<DownloadInfo>>, Problem> {
    paging.page(all(&api, &login).await?, |download| download.id.clone()).map(Json)
}

/// Create a download
///
/// The response waits for the first check of the URL. A failed check is a warning.
#[utoipa::path(
    post, path = "/downloads", tag = "music", request_body = NewDownload,
    responses((status = 201, description = "The download, and warnings", body = PutDownloadReply))
)]
async fn create_download(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(NewDownload { mount, settings }): Json<NewDownload>,
) -> Result<Created<PutDownloadReply>, Problem> {
    let (mount, settings) = (mount.unwrap_or_default(), durations::settings(settings)?);
    let request = PutDownloadRequest { mount, settings, ..PutDownloadRequest::default() };
    Ok(created(api.admin.put_download(login.request(request)).await?.into_inner()))
}

/// Get a download
#[utoipa::path(
    get, path = "/downloads/{download}", tag = "music", params(DownloadPath),
    responses((status = 200, description = "The download", body = DownloadInfo, headers(("ETag" = String))))
)]
async fn get_download(
    State(api): State<Api>,
    login: Login,
    Path(DownloadPath { download }): Path<DownloadPath>,
) -> Result<Tagged<DownloadInfo>, Problem> {
    let download = find(all(&api, &login).await?, &download)?;
    Ok(tagged(download.etag.clone(), download))
}

/// Change a download
#[utoipa::path(
    patch, path = "/downloads/{download}", tag = "music", params(DownloadPath), request_body = DownloadEdit,
    responses(
        (status = 200, description = "The download, and warnings", body = PutDownloadReply, headers(("ETag" = String)))
    )
)]
async fn edit_download(
    State(api): State<Api>,
    editor: Editor,
    Path(DownloadPath { download }): Path<DownloadPath>,
    Json(DownloadEdit { settings, clear }): Json<DownloadEdit>,
) -> Result<Tagged<PutDownloadReply>, Problem> {
    let settings = durations::settings(settings)?;
    let request = PutDownloadRequest { download, settings, clear, ..PutDownloadRequest::default() };
    let reply = api.admin.put_download(editor.request(request)).await?.into_inner();
    Ok(tagged(reply.download.as_ref().map(|it| it.etag.clone()).unwrap_or_default(), reply))
}

/// Check a download's URL now
///
/// The response waits for the result. If the check fails, the download's `error` has the reason.
#[utoipa::path(
    post, path = "/downloads/{download}/run", tag = "music", params(DownloadPath),
    responses((status = 200, description = "The download, and warnings", body = PutDownloadReply))
)]
async fn run_download(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(DownloadPath { download }): Path<DownloadPath>,
) -> Result<Json<PutDownloadReply>, Problem> {
    Ok(Json(api.admin.run_download(login.request(DownloadRequest { download })).await?.into_inner()))
}

/// Delete a download
///
/// Its track stays in the library, and no longer becomes stale.
#[utoipa::path(
    delete, path = "/downloads/{download}", tag = "music", params(DownloadPath),
    responses((status = 204, description = "Deleted"))
)]
async fn delete_download(
    State(api): State<Api>,
    editor: Editor,
    Path(DownloadPath { download }): Path<DownloadPath>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_download(editor.request(DownloadRequest { download })).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn download_is_found_by_its_id_or_by_a_unique_path() {
        let all = [("1", "news.mp3"), ("2", "news.mp3"), ("3", "1"), ("4", "talk.mp3")].map(|(id, path)| {
            let settings = DownloadSettings { path: Some(path.into()), ..DownloadSettings::default() };
            DownloadInfo { id: id.into(), settings: Some(settings), ..DownloadInfo::default() }
        });
        let found = |reference| find(all.to_vec(), reference).map(|it| it.id).map_err(|it| it.status().as_u16());
        assert_eq!(["1", "talk.mp3", "news.mp3", "5"].map(found), [Ok("1".into()), Ok("4".into()), Err(400), Err(404)]);
    }
}
