//! The routes of a DJ's session. [`DjSession`] decides which data the DJ may see.

use std::ops::Range;

use autoradio_admin::DjSession;
use autoradio_proto::admin::{BroadcastInfo, RecordedShow};
use autoradio_text::Tags;
use axum::{
    extract::State,
    http::{HeaderMap, StatusCode},
    response::Response,
};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use utoipa_axum::{router::OpenApiRouter, routes};

use crate::{
    auth::DjLogin,
    resources::{AudioQuery, audio_file},
    web::{Api, Json, Page, Paging, Problem, Query},
};

pub(crate) fn routes() -> OpenApiRouter<Api> {
    OpenApiRouter::default()
        .routes(routes!(status))
        .routes(routes!(set_title))
        .routes(routes!(recordings))
        .routes(routes!(audio))
}

/// The state of the DJ who is logged in.
#[derive(Serialize, ToSchema)]
struct DjStatus {
    mount: String,
    /// The mount's name for listeners; empty if none is set.
    stream_name: String,
    name: String,
    /// The time zone of `slots`.
    timezone: String,
    now_ms: u64,
    on_air: bool,
    /// Whether the DJ may be on air now.
    may_send: bool,
    /// Whether the DJ may connect now. This is true from an hour before a slot.
    may_connect: bool,
    /// Whether the DJ may play from the library.
    may_use_library: bool,
    /// The mount's listeners while the DJ is on air, and otherwise 0.
    listeners: u32,
    /// The mount's title while the DJ is on air, and otherwise empty.
    title: String,
    /// The mount's current format, which the DJ's encoder should match.
    codec: String,
    /// The mount's URLs, from which an encoder takes its host and port.
    listen_urls: Vec<String>,
    /// The mount's URL at one node, if `listen_urls` use the cluster's domain.
    node_url: String,
    /// The server URLs for RTMP encoders. Empty if RTMP is off.
    rtmp_urls: Vec<String>,
    /// The weekly slots, such as `Tue 20:00-22:00`.
    slots: Vec<String>,
    /// The current and the next periods in which the DJ may send, for about two weeks. Empty if the DJ may always send,
    /// or never again.
    next_slots: Vec<DjPeriod>,
    /// The current and the next broadcasts of the DJ's shows, including cancelled ones.
    broadcasts: Vec<BroadcastInfo>,
}

/// A period in which a DJ may send.
#[derive(Serialize, ToSchema)]
struct DjPeriod {
    /// 0 if the period has no start.
    from_ms: u64,
    /// Null if the period has no end.
    #[schema(required)]
    until_ms: Option<u64>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct DjTitle {
    /// The song title, usually `Artist - Title`. At most 1,024 bytes. An empty title ends the play.
    title: String,
    /// The details for the play log. Without them, the artist and the title are taken from `title`.
    tags: Option<DjTags>,
    /// A number that differs for each play of a track. Repeat it when you send the same title again.
    play_id: Option<u64>,
}

/// Each tag is cut to 256 bytes. An ISRC that is not valid is left out.
#[derive(Default, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
struct DjTags {
    artist: String,
    title: String,
    album: String,
    label: String,
    isrc: String,
}

pub(crate) fn session(api: &Api, login: &DjLogin) -> Result<DjSession, Problem> {
    Ok(DjSession::new(&api.node, login.mount.clone(), login.name.clone(), login.address.ip())?)
}

/// Get your state as a DJ
#[utoipa::path(get, path = "/dj", tag = "dj", operation_id = "get_own_dj_status",
    responses((status = 200, description = "The DJ's state", body = DjStatus)))]
async fn status(State(api): State<Api>, login: DjLogin) -> Result<Json<DjStatus>, Problem> {
    let state = session(&api, &login)?.state().await?;
    let to_json = |period: Range<u64>| DjPeriod {
        from_ms: period.start,
        until_ms: Some(period.end).filter(|end| *end < u64::MAX),
    };
    Ok(Json(DjStatus {
        mount: login.mount.to_string(),
        name: state.info.name,
        stream_name: state.stream_name,
        timezone: state.timezone,
        now_ms: state.now_ms,
        on_air: state.info.on_air,
        may_send: state.may_send,
        may_connect: state.may_connect,
        may_use_library: state.may_use_library,
        listeners: state.listeners,
        title: state.title,
        codec: state.codec,
        listen_urls: state.listen_urls,
        node_url: state.node_url,
        rtmp_urls: state.rtmp_urls,
        slots: state.info.slots,
        broadcasts: state.broadcasts,
        next_slots: state.periods.into_iter().map(to_json).collect(),
    }))
}

/// Set the title of your stream
///
/// If the DJ is not on air yet, the title applies when they go on air.
#[utoipa::path(put, path = "/dj/title", tag = "dj", operation_id = "set_own_dj_title", request_body = DjTitle,
    responses((status = 204, description = "The title is set, or waits for the DJ's source")))]
async fn set_title(State(api): State<Api>, login: DjLogin, Json(body): Json<DjTitle>) -> Result<StatusCode, Problem> {
    let tags = body.tags.as_ref().map(|DjTags { artist, title, album, label, isrc }| Tags {
        artist,
        title,
        album,
        label,
        isrc,
    });
    session(&api, &login)?.set_title(&body.title, tags, body.play_id).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// List your recorded shows
#[utoipa::path(get, path = "/dj/recordings", tag = "dj", operation_id = "list_own_dj_recordings", params(Paging),
    responses((status = 200, description = "The DJ's shows, newest first", body = Page<RecordedShow>)))]
async fn recordings(
    State(api): State<Api>,
    login: DjLogin,
    Query(paging): Query<Paging>,
) -> Result<Json<Page<RecordedShow>>, Problem> {
    let shows = session(&api, &login)?.shows().await;
    Ok(Json(paging.page(shows, |show| show.from_ms.to_string())?))
}

/// Download one of your recorded shows
///
/// The range must lie within one of the DJ's own shows.
#[utoipa::path(get, path = "/dj/recordings/audio", tag = "dj", operation_id = "get_own_dj_recording",
    params(AudioQuery),
    responses(
        (status = 200, description = "The audio file", content_type = "audio/*"),
        (status = 206, description = "The requested bytes of the file", content_type = "audio/*"),
    ))]
async fn audio(
    State(api): State<Api>,
    login: DjLogin,
    Query(query): Query<AudioQuery>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let (session, mount) = (session(&api, &login)?, login.mount.to_string());
    let download = session.download(query.from_ms..query.until_ms);
    audio_file(&api, download, move || login.is_current(), (&mount, &query), &headers).await
}
