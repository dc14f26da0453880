//! The episodes of shows, and the files that are uploaded for broadcasts. A DJ has the same routes below `/dj`.

use std::{sync::Arc, time::Duration};

use autoradio_admin::DjCaller;
use autoradio_proto::admin::{
    DeleteUploadRequest, EditEpisodeRequest, EpisodeEdit, EpisodeInfo, ListEpisodesRequest, ListUploadsRequest,
    ReadShowAudioRequest, TRACK_CHUNK_BYTES, UploadInfo, UploadShowAudioReply, UploadShowAudioRequest,
    episodes_server::Episodes,
};
use axum::{
    body::Body,
    extract::Request,
    http::{HeaderMap, StatusCode},
    response::Response,
};
use serde::Deserialize;
use utoipa::IntoParams;
use utoipa_axum::router::OpenApiRouter;

use super::{
    track_audio::{media_type, parts},
    tracks::CHUNK_TIMEOUT,
};
use crate::{
    auth::{DjLogin, Login},
    web::{Api, Json, Page, Paging, Problem, download::FileHead, read_body},
};

mod dj;
mod staff;
mod uploaded;

/// The HTTP server closes a connection without an explanation after 60 s without progress.
const EDIT_TIMEOUT: Duration = Duration::from_secs(55);

pub(super) fn routes() -> OpenApiRouter<Api> {
    staff::routes().merge(uploaded::routes()).merge(dj::routes())
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct EpisodePath {
    /// The episode's id, its date, `latest`, or `guid:GUID`.
    #[param(example = "20270105-2000")]
    episode: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Path)]
struct DatePath {
    /// The broadcast's `regular_start`, only its date, or `next`.
    #[param(example = "2027-01-05T20:00")]
    date: String,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct ShowFilter {
    /// Lists only the show with this name or id.
    show: Option<String>,
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct AudioChoice {
    /// Whether to send the audio as it is without its trim.
    untrimmed: Option<bool>,
    /// Ignored. Pass the episode's `version` to make a player load the audio again after a change.
    #[expect(dead_code, reason = "it only changes the URL")]
    v: Option<String>,
}

impl AudioChoice {
    fn audio(&self) -> &'static str {
        if self.untrimmed == Some(true) { "untrimmed" } else { "episode" }
    }
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
struct Chunk {
    /// The file's name.
    #[param(example = "show.mp3")]
    name: String,
    /// The size of the whole file.
    bytes: u64,
    /// Identifies the content. With the file's SHA-256 in lower-case hexadecimal, the node checks the upload.
    key: String,
    /// The position of the body in the file. A body at any other position than the expected one is ignored.
    offset: Option<u64>,
}

enum Caller {
    Staff(Login),
    Dj(DjLogin),
}

/// The calls that operators and DJs share. The service checks the permissions.
#[derive(Clone)]
struct Calls {
    api: Api,
    caller: Arc<Caller>,
    /// An empty mount or show stands for all in a listing.
    mount: String,
    show: String,
}

impl Calls {
    fn staff(api: Api, login: Login, mount: String, show: String) -> Self {
        Self { api, caller: Caller::Staff(login).into(), mount, show }
    }

    fn dj(api: Api, login: DjLogin, show: String) -> Self {
        Self { api, mount: login.mount.to_string(), caller: Caller::Dj(login).into(), show }
    }

    /// Builds a request from the mount and the show.
    fn request<T>(&self, message: impl FnOnce(String, String) -> T) -> tonic::Request<T> {
        let message = message(self.mount.clone(), self.show.clone());
        match &*self.caller {
            Caller::Staff(login) => login.request(message),
            Caller::Dj(login) => {
                let mut request = tonic::Request::new(message);
                request.extensions_mut().insert(DjCaller { mount: login.mount.clone(), name: login.name.clone() });
                request
            }
        }
    }

    fn is_logged_in(&self) -> bool {
        match &*self.caller {
            Caller::Staff(login) => login.is_current(),
            Caller::Dj(login) => login.is_current(),
        }
    }

    async fn list(self, paging: Paging) -> Result<Json<Page<EpisodeInfo>>, Problem> {
        let (offset, limit) = paging.window()?;
        let request =
            self.request(|mount, show| ListEpisodesRequest { mount, show, episode: String::new(), offset, limit });
        let reply = self.api.admin.list_episodes(request).await?.into_inner();
        Ok(Json(Page::of_window(reply.episodes, offset, reply.total)))
    }

    async fn get(self, episode: String) -> Result<Json<EpisodeInfo>, Problem> {
        let request = self.request(|mount, show| ListEpisodesRequest { mount, show, episode, offset: 0, limit: 1 });
        let found = self.api.admin.list_episodes(request).await?.into_inner().episodes.pop();
        found.map(Json).ok_or_else(|| Problem::not_found("there is no such episode"))
    }

    async fn edit(self, episode: String, edit: EpisodeEdit) -> Result<Json<EpisodeInfo>, Problem> {
        self.api.require_majority().await?;
        let request = self.request(|mount, show| EditEpisodeRequest { mount, show, episode, edit: Some(edit) });
        let edited = tokio::time::timeout(EDIT_TIMEOUT, self.api.admin.edit_episode(request)).await.map_err(|_| {
            let detail = "trimming takes too long for an HTTP request; try again, or use radioctl episode trim";
            Problem::new(StatusCode::GATEWAY_TIMEOUT, detail)
        });
        Ok(Json(edited??.into_inner()))
    }

    async fn upload(
        self,
        (broadcast, is_episode): (String, bool),
        chunk: Chunk,
        body: Request,
    ) -> Result<Json<UploadShowAudioReply>, Problem> {
        self.send_chunk(UploadShowAudioRequest { broadcast, is_episode, ..Default::default() }, chunk, body).await
    }

    /// `purpose` says what the file is for.
    async fn send_chunk(
        self,
        purpose: UploadShowAudioRequest,
        Chunk { name, bytes, key, offset }: Chunk,
        body: Request,
    ) -> Result<Json<UploadShowAudioReply>, Problem> {
        self.api.require_majority().await?;
        let (data, offset) = (read_body(body, TRACK_CHUNK_BYTES, CHUNK_TIMEOUT).await?, offset.unwrap_or_default());
        let request = self.request(|mount, show| UploadShowAudioRequest {
            mount,
            show,
            name,
            bytes,
            key,
            offset,
            data,
            ..purpose
        });
        Ok(Json(self.api.admin.upload_show_audio(request).await?.into_inner()))
    }

    async fn uploads(self, paging: Paging) -> Result<Json<Page<UploadInfo>>, Problem> {
        let request = self.request(|mount, show| ListUploadsRequest { mount, show });
        let uploads = self.api.admin.list_uploads(request).await?.into_inner().uploads;
        Ok(Json(paging.page(uploads, |upload| format!("{}/{}", upload.show_id, upload.id))?))
    }

    async fn delete_upload(self, broadcast: String) -> Result<StatusCode, Problem> {
        self.api.require_majority().await?;
        self.api
            .admin
            .delete_upload(self.request(|mount, show| DeleteUploadRequest { mount, show, broadcast }))
            .await?;
        Ok(StatusCode::NO_CONTENT)
    }

    /// The response breaks off if the login or the permission ends, or if the audio changes.
    async fn audio(self, broadcast: String, audio: &'static str, headers: &HeaderMap) -> Result<Response, Problem> {
        let read = move |offset| {
            let (calls, broadcast) = (self.clone(), broadcast.clone());
            async move {
                if !calls.is_logged_in() {
                    return Err(tonic::Status::unauthenticated("the login has ended"));
                }
                let message =
                    |mount, show| ReadShowAudioRequest { mount, show, broadcast, audio: audio.into(), offset };
                Ok(calls.api.admin.read_show_audio(calls.request(message)).await?.into_inner())
            }
        };
        let file = read(u64::MAX).await?;
        let (name, version) = (&file.name, file.version.clone());
        let head = FileHead {
            bytes: file.total_bytes,
            version: &file.version,
            name,
            content_type: match name.as_str() {
                "cover.jpg" if audio == "cover" => "image/jpeg",
                "cover.png" if audio == "cover" => "image/png",
                name => media_type(name),
            },
            is_attachment: false,
        };
        let read_data = move |offset| {
            let (part, version) = (read(offset), version.clone());
            async move {
                let part = Some(part.await?).filter(|part| part.version == version);
                part.map(|part| part.data).ok_or_else(|| tonic::Status::aborted("the audio has changed; try again"))
            }
        };
        // The first read precedes the response, so that missing audio gets its own status.
        let offset = head.range(Some(headers)).filter(|range| !range.is_empty()).map_or(0, |range| range.start);
        let first = read_data(offset).await?;
        Ok(head.respond(Some(headers), |range| Body::from_stream(parts(range, first, read_data))))
    }
}
