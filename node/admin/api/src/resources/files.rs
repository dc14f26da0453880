//! Uploaded files: fallbacks, intros and covers.

use autoradio_machine::{FILE_BYTES_MAX, FILE_CHUNK_BYTES};
use autoradio_proto::admin::{DeleteFileRequest, FileInfo, ListFilesRequest, PutFileRequest, admin_server::Admin};
use axum::{
    body::HttpBody,
    extract::{Request, State},
    http::{StatusCode, header},
};
use futures_util::TryStreamExt;
use tokio::io::AsyncReadExt;
use tokio_util::io::StreamReader;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{change::Writer, params::NamePath};
use crate::{
    auth::Login,
    web::{Api, Json, Page, Paging, Path, Problem, Query, download::Binary},
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default().routes(routes!(list_files)).routes(routes!(put_file, delete_file))
}

async fn all(api: &Api, login: &Login) -> Result<Vec<FileInfo>, Problem> {
    Ok(api.admin.list_files(login.request(ListFilesRequest {})).await?.into_inner().files)
}

/// List the files
#[utoipa::path(get, path = "/files", tag = "files", params(Paging), responses((status = 200, description = "The files, by name", body = Page<FileInfo>)))]
async fn list_files(
    State(api): State<Api>,
    login: Login,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<FileInfo>>, Problem> {
    paging.page(all(&api, &login).await?, |file| file.name.clone()).map(Json)
}

/// The size of an upload. The store reserves room for the whole file before it accepts the first chunk.
fn upload_bytes(request: &Request) -> Result<usize, Problem> {
    let declared = request.headers().get(header::CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse().ok());
    match declared.or(request.body().size_hint().exact()).map(usize::try_from) {
        None => Err(Problem::new(StatusCode::LENGTH_REQUIRED, "an upload needs a Content-Length header")),
        Some(Ok(0)) => Err(Problem::invalid("the file is empty")),
        Some(Ok(bytes)) if bytes <= FILE_BYTES_MAX => Ok(bytes),
        Some(_) => Err(Problem::new(
            StatusCode::PAYLOAD_TOO_LARGE,
            format!(
                "the file is larger than the limit of {} MiB; shorten it, or encode it as MP3 or Opus",
                FILE_BYTES_MAX >> 20
            ),
        )),
    }
}

/// Upload a file
///
/// The file replaces one of the same name, unless the request has the header `If-None-Match: *`. An interrupted upload
/// changes nothing.
#[utoipa::path(
    put, path = "/files/{name}", tag = "files", params(NamePath),
    request_body(content = Binary, content_type = "application/octet-stream"),
    responses((status = 200, description = "The file", body = FileInfo))
)]
async fn put_file(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(file): Path<NamePath>,
    request: Request,
) -> Result<Json<FileInfo>, Problem> {
    api.admin.check_owner(&login.requester()).await?;
    let (name, total_bytes) = (file.name, upload_bytes(&request)?);
    let must_be_new = request.headers().get(header::IF_NONE_MATCH).is_some_and(|value| value == "*");
    let mut body = StreamReader::new(request.into_body().into_data_stream().map_err(std::io::Error::other));
    let mut upload = 0;
    for offset in (0..total_bytes).step_by(FILE_CHUNK_BYTES) {
        let mut data = vec![0; FILE_CHUNK_BYTES.min(total_bytes - offset)];
        let received = body.read_exact(&mut data).await;
        received.map_err(|error| Problem::invalid(format!("the upload was interrupted: {error}; try again")))?;
        // Check before each chunk, because another client may finish its own upload meanwhile.
        if must_be_new && all(&api, &login).await?.iter().any(|file| file.name == name) {
            return Err(Problem::new(StatusCode::PRECONDITION_FAILED, format!("a file named {name} exists already")));
        }
        let chunk = PutFileRequest {
            name: name.clone(),
            upload,
            offset_bytes: offset as u64,
            total_bytes: total_bytes as u64,
            data: data.into(),
        };
        upload = api.admin.put_file(login.request(chunk)).await?.into_inner().upload;
    }
    let stored = all(&api, &login).await?.into_iter().find(|file| file.name == name);
    stored.map(Json).ok_or_else(|| Problem::conflict(format!("another client has just deleted {name}")))
}

/// Delete a file
///
/// A file that a mount uses cannot be deleted.
#[utoipa::path(delete, path = "/files/{name}", tag = "files", params(NamePath), responses((status = 204, description = "Deleted")))]
async fn delete_file(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(file): Path<NamePath>,
) -> Result<StatusCode, Problem> {
    api.admin.delete_file(login.request(DeleteFileRequest { name: file.name })).await?;
    Ok(StatusCode::NO_CONTENT)
}
