//! Lists a mount's recordings, and serves a time range of them as an audio or video file.

use std::io::BufWriter;

use autoradio_admin::RecordingDownload;
use autoradio_machine::MountName;
use autoradio_proto::admin::{
    GetRecordingReply, GetRecordingRequest, ListRecordingsReply, ListRecordingsRequest, ReassignRecordingsRequest,
    get_recording_reply::Item, recordings_server::Recordings,
};
use autoradio_recording_file::{Download, DownloadError};
use axum::{
    extract::State,
    http::{HeaderMap, StatusCode},
    response::Response,
};
use futures_util::{TryStreamExt, stream::BoxStream};
use jiff::{Timestamp, tz::TimeZone};
use serde::Deserialize;
use tonic::Status;
use utoipa::{IntoParams, ToSchema};
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{change::Writer, params::MountPath};
use crate::{
    auth::Login,
    web::{
        Api, Json, Path, Problem, Query,
        built_files::{Extent, Selection},
        download::{Binary, Reservation, TemporaryFile, blocking, in_time, temporary_file_problem},
    },
};

pub(super) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(list_recordings))
        .routes(routes!(download_recording))
        .routes(routes!(reassign_recordings))
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct RecordingsQuery {
    from_ms: Option<u64>,
    until_ms: Option<u64>,
}

/// List what was recorded of a mount
#[utoipa::path(
    get, path = "/mounts/{mount}/recordings", tag = "recordings", params(MountPath, RecordingsQuery),
    responses((status = 200, description = "The recorded times, the gaps and the shows", body = ListRecordingsReply))
)]
async fn list_recordings(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(range): Query<RecordingsQuery>,
) -> Result<Json<ListRecordingsReply>, Problem> {
    let [from_ms, until_ms] = [range.from_ms, range.until_ms].map(Option::unwrap_or_default);
    let request = ListRecordingsRequest { mount: mount.name(), from_ms, until_ms };
    Ok(Json(api.admin.list(login.request(request)).await?.into_inner()))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct RecordingReassignment {
    /// A span's `earlier_mount_id`, or with `dj` a show's `earlier_dj_id`.
    id: String,
    /// The DJ who gets the shows.
    dj: Option<String>,
    /// Takes the recordings or shows away again.
    #[serde(default)]
    undo: bool,
}

/// Reassign the recordings of an earlier mount, or the shows of an earlier DJ
///
/// The mount's listeners can then rewind the recordings, and its operators can download them.
#[utoipa::path(
    post, path = "/mounts/{mount}/recordings/reassign", tag = "recordings", params(MountPath),
    request_body = RecordingReassignment, responses((status = 204, description = "Reassigned"))
)]
async fn reassign_recordings(
    State(api): State<Api>,
    Writer(login): Writer,
    Path(mount): Path<MountPath>,
    Json(RecordingReassignment { id, dj, undo }): Json<RecordingReassignment>,
) -> Result<StatusCode, Problem> {
    let request = ReassignRecordingsRequest { mount: mount.name(), id, dj: dj.unwrap_or_default(), undo };
    api.admin.reassign(login.request(request)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The time range of an audio file.
#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub(crate) struct AudioQuery {
    #[param(example = 1_798_448_400_000_u64)]
    pub(crate) from_ms: u64,
    /// The end, at most 25 hours after the start.
    #[param(example = 1_798_452_000_000_u64)]
    pub(crate) until_ms: u64,
    /// Whether a browser saves the file instead of playing it.
    #[serde(default)]
    pub(crate) download: bool,
}

/// Download or play a recording
///
/// The file is seekable and leaves out the gaps. `Range` requests are supported. A video mount gives a video file.
#[utoipa::path(
    get, path = "/mounts/{mount}/recordings/audio", tag = "recordings", params(MountPath, AudioQuery),
    responses(
        (status = 200, description = "The audio file", body = Binary, content_type = "audio/*"),
        (status = 206, description = "The requested bytes of the file", body = Binary, content_type = "audio/*"),
    )
)]
async fn download_recording(
    State(api): State<Api>,
    login: Login,
    Path(mount): Path<MountPath>,
    Query(query): Query<AudioQuery>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let (mount, AudioQuery { from_ms, until_ms, .. }) = (mount.name(), &query);
    let request = login.request(GetRecordingRequest { mount: mount.clone(), from_ms: *from_ms, until_ms: *until_ms });
    audio_file(&api, api.admin.download(request), move || login.is_current(), (&mount, &query), &headers).await
}

/// Responds with a download as one file. The response breaks off when the login or the permission ends.
pub(crate) async fn audio_file(
    api: &Api,
    download: impl Future<Output = Result<RecordingDownload, Status>>,
    is_logged_in: impl Fn() -> bool + Send + 'static,
    (mount, query): (&str, &AudioQuery),
    headers: &HeaderMap,
) -> Result<Response, Problem> {
    if query.until_ms <= query.from_ms
        || u128::from(query.until_ms - query.from_ms) > Download::DURATION_MAX.as_millis()
    {
        let hours = Download::DURATION_MAX.as_secs() / 3_600;
        return Err(Problem::invalid(format!("the end must be after the start, by at most {hours} hours")));
    }
    let built = in_time(async {
        // The extent is read first, so that a file never holds less audio than the extent under which it is kept.
        let extent = stored_extent(api, mount, query).await;
        // Every request starts a download, because that checks the permission and selects the caller's recordings.
        let RecordingDownload { replies, permit } = download.await?;
        let (range_ms, recordings) = (query.from_ms..query.until_ms, permit.recordings().to_vec());
        let selection = Selection { mount: mount.to_owned(), range_ms, recordings };
        if let Some(file) = api.built_files.get(&selection, &extent) {
            return Ok((TemporaryFile { is_attachment: query.download, ..file }, permit));
        }
        let file = Box::pin(build(api, replies, mount, query)).await?;
        api.built_files.keep((selection, extent), file.clone(), &api.context.tasks, &api.context.stop);
        Ok((file, permit))
    });
    let (file, permit) = built.await?;
    file.respond(Some(headers), move || is_logged_in() && permit.check().is_ok()).await
}

async fn stored_extent(api: &Api, mount: &str, query: &AudioQuery) -> Extent {
    // The download rejects an invalid name.
    let Ok(mount) = MountName::parse(mount) else { return Extent::default() };
    api.context.recordings.list(&mount, (query.from_ms, query.until_ms), &|_| true).await.into()
}

async fn build(
    api: &Api,
    mut replies: BoxStream<'static, Result<GetRecordingReply, Status>>,
    mount: &str,
    query: &AudioQuery,
) -> Result<TemporaryFile, Problem> {
    let AudioQuery { from_ms, until_ms, download: is_attachment } = *query;
    let mut download = blocking(move || Download::new(from_ms..until_ms)).await?.map_err(download_problem)?;
    let (mut space, mut bytes) = (Reservation::default(), 0);
    while let Some(reply) = replies.try_next().await? {
        match reply.item {
            Some(Item::Start(start)) => download.start(&start.content_type),
            Some(Item::Frames(batch)) => {
                bytes += batch.frames.iter().map(|frame| frame.data.len() as u64).sum::<u64>();
                api.built_files.reserve(&mut space, bytes)?;
                let pushed = blocking(move || download.push(batch).map(|()| download));
                download = pushed.await?.map_err(download_problem)?;
            }
            // The list of recordings reports the same gaps and warnings.
            Some(Item::Gap(_) | Item::Warning(_)) | None => {}
        }
    }
    let (mount, settings, kept) = (mount.to_owned(), api.context.raft.settings(), api.built_files.clone());
    // The reservation moves into the task, which goes on even if the client disconnects.
    let finish = move || {
        let file = tempfile::tempfile().map_err(temporary_file_problem)?;
        let written = download.finish(&mut BufWriter::new(&file)).map_err(download_problem)?;
        kept.reserve(&mut space, file.metadata().map_err(temporary_file_problem)?.len())?;
        Ok::<_, Problem>((
            file,
            file_name(&mount, from_ms, &settings.zone(), written.extension),
            media_type(written.extension, written.is_video),
            space,
        ))
    };
    let (file, name, content_type, space) = blocking(finish).await??;
    Ok(TemporaryFile { file: file.into(), space: space.into(), name, content_type, is_attachment })
}

fn download_problem(error: DownloadError) -> Problem {
    const USE_RAW: &str = "download it with: radioctl recording get --raw";
    match error {
        DownloadError::Empty => Problem::not_found("no audio was recorded in this time"),
        DownloadError::NotAudio(error) => Problem::conflict(format!("{error}; {USE_RAW}")),
        DownloadError::Convert(error) => Problem::conflict(format!(
            "the audio format changes in this time, and ffmpeg could not convert it: {error}; select a single show, \
             install ffmpeg on this node, or {USE_RAW}"
        )),
        DownloadError::Video(error) => Problem::conflict(format!(
            "ffmpeg could not write the video file: {error}; install ffmpeg on this node, or {USE_RAW}"
        )),
        DownloadError::Spool(error) | DownloadError::Output(error) => temporary_file_problem(error),
    }
}

fn media_type(extension: &str, is_video: bool) -> &'static str {
    match extension {
        "mp4" => "video/mp4",
        "mkv" => "video/x-matroska",
        "ogv" => "video/ogg",
        "webm" if is_video => "video/webm",
        "mp3" => "audio/mpeg",
        "m4a" => "audio/mp4",
        "flac" => "audio/flac",
        "webm" => "audio/webm",
        "mka" => "audio/x-matroska",
        _ => "audio/ogg",
    }
}

/// A name such as `live-2026-12-28-2005.mp3`, with the start in the cluster's time zone. Looking up the zone blocks.
fn file_name(mount: &str, from_ms: u64, zone: &autoradio_machine::StationZone, extension: &str) -> String {
    let mount = mount.trim_start_matches('/');
    let stem = mount.rsplit_once('.').map_or(mount, |(stem, _)| stem).replace('/', "-");
    let start = i64::try_from(from_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()).unwrap_or_default();
    let start = autoradio_timetable::cached_time_zone(zone).unwrap_or(TimeZone::UTC).to_datetime(start);
    format!("{stem}-{}.{extension}", start.strftime("%Y-%m-%d-%H%M"))
}
