//! Playlists. A mount's setting `playlist` puts them on air.

use std::time::Duration;

use autoradio_icy::playlist::{self, Location};
use autoradio_proto::admin::{
    DeletePlaylistRequest, ListPlaylistsRequest, PlaylistContent, PlaylistInfo, PlaylistSettings, PutPlaylistReply,
    PutPlaylistRequest, library_server::Library,
};
use axum::{
    extract::{Request, State},
    http::StatusCode,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{
    change::{Created, Editor, Tagged, Writer, created, tagged},
    params::NamePath,
};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query, download::Binary, durations, read_body},
};

/// Timeout for receiving an M3U or PLS file.
const FILE_TIMEOUT: Duration = Duration::from_secs(120);

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_playlists, create_playlist))
        .routes(routes!(get_playlist, edit_playlist, delete_playlist))
        .routes(routes!(read_playlist_entries))
}

/// The tracks of a playlist.
#[derive(Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
struct NewPlaylistContent {
    /// The ids or paths of the chosen tracks, in order.
    tracks: Vec<String>,
    /// The folders whose tracks follow, including those that are added later. The empty folder is the whole library.
    folders: Vec<String>,
    /// Whether tracks that are not in the library are left out with a warning. Otherwise the request fails.
    skip_unknown: bool,
}

impl From<NewPlaylistContent> for PlaylistContent {
    fn from(NewPlaylistContent { tracks, folders, skip_unknown }: NewPlaylistContent) -> Self {
        Self { tracks, folders, skip_unknown }
    }
}

/// Without `content`, the playlist has the whole library, unless it is a clock.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewPlaylist {
    #[schema(example = "night")]
    name: String,
    /// The mount that the playlist belongs to, such as `/live.mp3`. Without it, the playlist is shared.
    mount: Option<String>,
    content: Option<NewPlaylistContent>,
    /// A duration may also be text, such as `"2m"`.
    #[serde(default)]
    #[schema(value_type = Option<PlaylistSettings>)]
    settings: serde_json::Value,
}

/// `content` replaces all tracks and folders. Absent settings keep their values.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct PlaylistEdit {
    /// The mount that the playlist belongs to from now on, or `""` to share it.
    mount: Option<String>,
    content: Option<NewPlaylistContent>,
    /// A duration may also be text, such as `"2m"`.
    #[serde(default)]
    #[schema(value_type = Option<PlaylistSettings>)]
    settings: serde_json::Value,
    /// The settings to reset, by their `name` or `field` in `/resources/playlist/settings`.
    #[serde(default)]
    clear: Vec<String>,
}

#[derive(Serialize, ToSchema)]
struct PlaylistEntries {
    /// The paths and URLs of the files, in playing order.
    files: Vec<String>,
    /// The number of entries that are streams, which a playlist cannot play.
    streams: usize,
}

async fn listed(api: &Api, login: &Login, request: ListPlaylistsRequest) -> Result<Vec<PlaylistInfo>, Problem> {
    Ok(api.admin.list_playlists(login.request(request)).await?.into_inner().playlists)
}

/// List the playlists
///
/// The list leaves out the playlists of mounts that you may not change.
#[utoipa::path(
    get, path = "/playlists", tag = "music", params(Paging),
    responses((status = 200, description = "The playlists, by name", body = Page<PlaylistInfo>))
)]
async fn list_playlists(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<PlaylistInfo>>, Problem> {
    let all = listed(&api, &login, ListPlaylistsRequest { names: Vec::new(), omits_totals: true }).await?;
    let mut page = paging.page(all, |playlist| playlist.name.clone())?;
    if !page.items.is_empty() {
        let names = page.items.into_iter().map(|playlist| playlist.name).collect();
        page.items = listed(&api, &login, ListPlaylistsRequest { names, omits_totals: false }).await?;
    }
    Ok(Json(page))
}

/// Create a playlist
#[utoipa::path(
    post, path = "/playlists", tag = "music", request_body = NewPlaylist,
    responses((status = 201, description = "The playlist", body = PutPlaylistReply))
)]
async fn create_playlist(
    State(api): State<Api>,
    Writer(login): Writer,
    Json(NewPlaylist { name, mount, content, settings }): Json<NewPlaylist>,
) -> Result<Created<PutPlaylistReply>, Problem> {
    let (mount, content) = (mount.unwrap_or_default(), content.map(Into::into));
    let request = PutPlaylistRequest {
        name,
        create: true,
        mount,
        content,
        settings: durations::settings(settings)?,
        ..Default::default()
    };
    Ok(created(api.admin.put_playlist(login.request(request)).await?.into_inner()))
}

/// Get a playlist
#[utoipa::path(
    get, path = "/playlists/{name}", tag = "music", params(NamePath),
    responses((status = 200, description = "The playlist", body = PlaylistInfo, headers(("ETag" = String))))
)]
async fn get_playlist(
    State(api): State<Api>,
    login: Login,
    Path(NamePath { name }): Path<NamePath>,
) -> Result<Tagged<PlaylistInfo>, Problem> {
    let found =
        listed(&api, &login, ListPlaylistsRequest { names: vec![name.clone()], omits_totals: false }).await?.pop();
    let playlist = found.ok_or_else(|| Problem::not_found(format!("there is no playlist named {name}")))?;
    Ok(tagged(playlist.etag.clone(), playlist))
}

/// Change a playlist
#[utoipa::path(
    patch, path = "/playlists/{name}", tag = "music", params(NamePath), request_body = PlaylistEdit,
    responses((status = 200, description = "The playlist", body = PutPlaylistReply, headers(("ETag" = String))))
)]
async fn edit_playlist(
    State(api): State<Api>,
    editor: Editor,
    Path(NamePath { name }): Path<NamePath>,
    Json(PlaylistEdit { mount, content, settings, clear }): Json<PlaylistEdit>,
) -> Result<Tagged<PutPlaylistReply>, Problem> {
    let (content, settings) = (content.map(Into::into), durations::settings(settings)?);
    let request = PutPlaylistRequest { name, content, settings, clear, give_to: mount, ..Default::default() };
    let reply = api.admin.put_playlist(editor.request(request)).await?.into_inner();
    Ok(tagged(reply.playlist.as_ref().map(|it| it.etag.clone()).unwrap_or_default(), reply))
}

/// Delete a playlist
///
/// A playlist that a mount plays cannot be deleted. It moves to the bin, and its tracks stay in the library.
#[utoipa::path(
    delete, path = "/playlists/{name}", tag = "music", params(NamePath),
    responses((status = 204, description = "Deleted"))
)]
async fn delete_playlist(
    State(api): State<Api>,
    editor: Editor,
    Path(NamePath { name }): Path<NamePath>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_playlist(editor.request(DeletePlaylistRequest { name })).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Read the entries of an M3U or PLS file
///
/// The body is the file, of up to 8 MiB and in any charset. Nothing is stored. To import it, send `files` as the
/// `tracks` of a playlist's `content`, with `skip_unknown`.
#[utoipa::path(
    post, path = "/playlist-entries", tag = "music",
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The entries", body = PlaylistEntries))
)]
async fn read_playlist_entries(
    State(api): State<Api>,
    login: Login,
    request: Request,
) -> Result<Json<PlaylistEntries>, Problem> {
    let bytes = read_body(request, playlist::FILE_BYTES_MAX, FILE_TIMEOUT).await?;
    let mut files = Box::pin(api.admin.read_playlist_file(login.request(bytes))).await?;
    let streams = files.extract_if(.., |entry| Location::parse(entry) == Location::Stream).count();
    Ok(Json(PlaylistEntries { files, streams }))
}
