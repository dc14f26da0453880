//! The calls of the Episodes service, for operators and for DJs.

mod describe;
mod target;
mod uploaded;

use autoradio_episodes::{Edit, Editor};
use autoradio_library::{LibraryError, Receiver, Upload, UploadState, retention::keep_ms};
use autoradio_machine::{Dj, bin::Item, library::Track};
use autoradio_proto::{
    admin::{
        DeleteEpisodeReply, DeleteEpisodeRequest, DeleteUploadRequest, EditEpisodeRequest, EpisodeEdit, EpisodeInfo,
        ListEpisodesReply, ListEpisodesRequest, ListUploadsReply, ListUploadsRequest, ReadShowAudioReply,
        ReadShowAudioRequest, SetEpisodeCoverRequest, UploadInfo, UploadShowAudioReply, UploadShowAudioRequest,
        episodes_server::{Episodes, EpisodesServer},
    },
    failure,
};
use autoradio_timetable::broadcast_at;
use jiff::civil::DateTime;
use tonic::{Request, Response, Status};

pub use self::target::DjCaller;
use self::target::{Caller, Scope, Target};
use crate::{context::NodeHandle, library::from_library, service::AdminService};

/// The most episodes in one reply. Each has its chapters.
const EPISODES_PER_CALL_MAX: u32 = 100;
/// The longest name of an uploaded file, as in most file systems.
const NAME_BYTES_MAX: usize = 255;

/// The Episodes service. Calls fail while the daemon has no running node.
pub(crate) fn service(node: NodeHandle) -> EpisodesServer<AdminService> {
    EpisodesServer::new(AdminService::new(node))
}

/// `what` names the work in the list of unfinished uploads.
async fn editor(target: Target<'_>, regular_start: DateTime, what: &str) -> Result<Editor, Status> {
    let (library, requester) = (target.scope.context.playout.library().clone(), target.scope.requester());
    let task = target.task(what, regular_start).await?;
    Ok(Editor { library, requester, task, mount: target.name.clone(), show: target.show.clone(), regular_start })
}

/// Checks that a file may become the audio of an episode, and returns the step that makes it so.
fn episode_receiver(target: Target<'_>, editor: Editor) -> Result<Receiver, Status> {
    let (Target { scope, name, mount, show }, start) = (target, editor.regular_start);
    let (aired_ms, is_uploaded) = match scope.catalog.episode(name, show.id, start) {
        Some((_, episode)) => (episode.aired_ms.clone(), episode.is_uploaded()),
        None => (target.broadcast(start)?.period, false),
    };
    if aired_ms.end > scope.now_ms && !is_uploaded {
        let reason = "the broadcast has not ended; to put a file on air, upload it for the broadcast instead";
        return Err(failure::conflict(reason));
    }
    if scope.catalog.episode(name, show.id, start).is_none()
        && aired_ms.end.saturating_add(keep_ms(mount, show)) <= scope.now_ms
    {
        return Err(failure::conflict("the episode would have expired already; raise the show's expiry first"));
    }
    Ok(Box::new(move |file, permit| editor.replace(file, permit, aired_ms)))
}

/// Checks that a file may be uploaded for a broadcast, and returns the step that stores it.
fn broadcast_receiver(target: Target<'_>, editor: Editor, name: String) -> Result<Receiver, Status> {
    let period = target.broadcast(editor.regular_start)?.period;
    if period.end <= target.scope.now_ms {
        let reason = "the broadcast has ended; choose a later one, or replace the audio of its episode";
        return Err(failure::conflict(reason));
    }
    let is_outside =
        |dj: &Dj| dj.from_ms.is_some_and(|ms| period.start < ms) || dj.until_ms.is_some_and(|ms| period.end > ms);
    if target.dj().is_some_and(is_outside) {
        return Err(Status::permission_denied(
            "the broadcast is outside your time as a DJ; ask an operator to extend it",
        ));
    }
    editor.check_room(&target.scope.catalog).map_err(Status::resource_exhausted)?;
    Ok(Box::new(move |file, permit| editor.upload(file, permit, name, period.end - period.start)))
}

impl Target<'_> {
    /// The broadcast with this regular start, unless it is cancelled.
    fn broadcast(&self, start: DateTime) -> Result<autoradio_timetable::Broadcast<'_>, Status> {
        let local = start.strftime("%Y-%m-%d %H:%M");
        match broadcast_at(self.show, &self.scope.zone, start) {
            Some(broadcast) if !broadcast.is_cancelled() => Ok(broadcast),
            Some(_) => Err(failure::conflict(format!("the broadcast of {local} is cancelled; restore it first"))),
            None => Err(failure::not_found(format!("{:?} has no broadcast that starts at {local}", self.show.name))),
        }
    }
}

/// The state of an upload after one of its calls.
enum Progress {
    Unfinished(Box<UploadShowAudioReply>),
    /// The receiver has taken the file. The text is its warning, or empty.
    Taken(String),
}

async fn progress(
    scope: &Scope,
    request: &UploadShowAudioRequest,
    file: Upload,
    receiver: Receiver,
) -> Result<Progress, Status> {
    let state =
        scope.context.playout.library().upload(file, request.offset, request.data.clone(), Some(receiver)).await;
    let unfinished = |state: &str, offset| {
        Ok(Progress::Unfinished(Box::new(UploadShowAudioReply { state: state.into(), offset, ..Default::default() })))
    };
    match state.as_ref().map_err(AsRef::as_ref) {
        Ok(UploadState::Receiving(offset)) => unfinished("receiving", *offset),
        Ok(UploadState::Measuring) => unfinished("measuring", request.bytes),
        Ok(UploadState::Taken(warning)) => Ok(Progress::Taken(warning.clone())),
        Ok(_) => Err(Status::aborted("another upload has the same name and key; try again")),
        Err(LibraryError::Invalid(why)) => Err(failure::invalid(format!("cannot use {:?}: {why}", request.name))),
        Err(error) => Err(from_library(error)),
    }
}

async fn upload(mut scope: Scope, mut request: UploadShowAudioRequest) -> Result<UploadShowAudioReply, Status> {
    let UploadShowAudioRequest { mount, show, broadcast, is_episode, name, bytes, key, .. } = request.clone();
    if name.len() > NAME_BYTES_MAX || name.contains('/') || Track::check_path(&name).is_err() {
        let rule = format!("1 to {NAME_BYTES_MAX} bytes, without slashes or control characters");
        return Err(failure::invalid(format!("the file's name must have {rule}")));
    }
    if let Some(details) = request.new_episode.take() {
        return Box::pin(uploaded::add(scope, request, details)).await;
    }
    let target = scope.permitted(&mount, &show).await?;
    let start = target.regular_start(&broadcast, &if is_episode { target.episode_starts() } else { Vec::new() })?;
    let (editor, show) = (editor(target, start, &name).await?, target.show.id.to_string());
    let file = Upload {
        task: editor.task.clone(),
        caller: None,
        replacing: autoradio_library::Replacing::default(),
        mount: Some(target.name.clone()),
        path: format!("{show}/{start}/{is_episode}/{name}"),
        bytes,
        key,
    };
    let receiver =
        if is_episode { episode_receiver(target, editor) } else { broadcast_receiver(target, editor, name.clone()) };
    let warning = match progress(&scope, &request, file, receiver?).await? {
        Progress::Unfinished(reply) => return Ok(*reply),
        Progress::Taken(warning) => warning,
    };
    scope.refresh();
    let target = scope.find(&mount, &show)?;
    let episode = is_episode.then(|| target.episode(start).map(|it| describe::episode(target, it))).transpose()?;
    let upload = (!is_episode).then(|| target.upload(start).map(|it| describe::upload(target, it))).transpose()?;
    Ok(UploadShowAudioReply { state: "added".into(), offset: bytes, warning, episode, upload })
}

fn to_edit(target: Target<'_>, edit: EpisodeEdit) -> Edit {
    let EpisodeEdit { title, description, withdrawn, trim_start_ms, trim_end_ms, publish_ms, season, number, guid } =
        edit;
    let (is_withdrawn, is_by_dj) = (withdrawn, target.dj().is_some());
    Edit { title, description, is_withdrawn, is_by_dj, trim_start_ms, trim_end_ms, publish_ms, season, number, guid }
}

/// The editor of an episode that exists.
async fn episode_editor(target: Target<'_>, episode: &str, what: &str) -> Result<Editor, Status> {
    let start = target.regular_start(episode, &target.episode_starts())?;
    target.episode(start)?;
    editor(target, start, what).await
}

/// Describes the episode that `editor` has changed.
fn changed(mut scope: Scope, editor: &Editor) -> Result<EpisodeInfo, Status> {
    scope.refresh();
    let target = scope.find(editor.mount.as_str(), &editor.show.id.to_string())?;
    Ok(describe::episode(target, target.episode(editor.regular_start)?))
}

async fn edit(scope: Scope, request: EditEpisodeRequest) -> Result<EpisodeInfo, Status> {
    let target = scope.permitted(&request.mount, &request.show).await?;
    let editor = episode_editor(target, &request.episode, "trim").await?;
    editor.edit(&to_edit(target, request.edit.unwrap_or_default())).await.map_err(|error| from_library(&error))?;
    changed(scope, &editor)
}

async fn read(scope: Scope, request: ReadShowAudioRequest) -> Result<ReadShowAudioReply, Status> {
    let target = scope.permitted(&request.mount, &request.show).await?;
    let episode = || target.episode(target.regular_start(&request.broadcast, &target.episode_starts())?);
    let clip = match request.audio.as_str() {
        "" | "episode" => episode()?.1.clip(),
        "untrimmed" => &episode()?.1.untrimmed,
        "upload" => target.upload(target.regular_start(&request.broadcast, &target.upload_starts())?)?.1,
        "cover" => {
            episode()?.1.cover.as_ref().ok_or_else(|| failure::not_found("the episode has no cover of its own"))?
        }
        _ => return Err(failure::invalid("audio must be episode, untrimmed, upload or cover")),
    };
    let data = scope.context.playout.library().read(clip.id, &clip.track, request.offset).await;
    Ok(ReadShowAudioReply {
        data: data.map_err(|error| from_library(&error))?,
        total_bytes: clip.track.bytes,
        name: clip.track.path().into(),
        version: clip.id.to_string(),
    })
}

fn list(scope: &Scope, request: &ListEpisodesRequest) -> Result<ListEpisodesReply, Status> {
    let mut found = Vec::new();
    if request.episode.is_empty() {
        for target in scope.visible(&request.mount, &request.show)? {
            let episodes = scope.catalog.episodes(target.name, target.show.id);
            found.extend(episodes.into_iter().map(|(key, episode)| (target, (key, &**episode))));
        }
    } else {
        let target = scope.find(&request.mount, &request.show)?;
        found.push((target, target.episode(target.regular_start(&request.episode, &target.episode_starts())?)?));
    }
    found.sort_by_key(|(_, (key, episode))| std::cmp::Reverse((episode.aired_ms.start, *key)));
    let limit = if request.limit == 0 { EPISODES_PER_CALL_MAX } else { request.limit.min(EPISODES_PER_CALL_MAX) };
    let page = found.iter().skip(request.offset as usize).take(limit as usize);
    Ok(ListEpisodesReply {
        episodes: page.map(|(target, entry)| describe::episode(*target, *entry)).collect(),
        total: u32::try_from(found.len()).unwrap_or(u32::MAX),
        timezone: scope.timezone(),
    })
}

#[tonic::async_trait]
impl Episodes for AdminService {
    async fn list_episodes(
        &self,
        request: Request<ListEpisodesRequest>,
    ) -> Result<Response<ListEpisodesReply>, Status> {
        list(&Scope::new(self, Caller::of(&request)).await?, request.get_ref()).map(Response::new)
    }

    async fn edit_episode(&self, request: Request<EditEpisodeRequest>) -> Result<Response<EpisodeInfo>, Status> {
        edit(Scope::new(self, Caller::of(&request)).await?, request.into_inner()).await.map(Response::new)
    }

    async fn set_episode_cover(
        &self,
        request: Request<SetEpisodeCoverRequest>,
    ) -> Result<Response<EpisodeInfo>, Status> {
        let (scope, request) = (Scope::new(self, Caller::of(&request)).await?, request.into_inner());
        let target = scope.permitted(&request.mount, &request.show).await?;
        let editor = episode_editor(target, &request.episode, "cover").await?;
        editor.set_cover(request.picture).await.map_err(|error| from_library(&error))?;
        changed(scope, &editor).map(Response::new)
    }

    async fn delete_episode(
        &self,
        request: Request<DeleteEpisodeRequest>,
    ) -> Result<Response<DeleteEpisodeReply>, Status> {
        let (scope, request) = (Scope::new(self, Caller::of(&request)).await?, request.into_inner());
        let target = scope.permitted(&request.mount, &request.show).await?;
        let editor = episode_editor(target, &request.episode, "deletion").await?;
        let (key, episode) = target.episode(editor.regular_start)?;
        let deleted = Some(describe::episode(target, (key, episode)));
        editor.delete().await.map_err(|error| from_library(&error))?;
        let is_it = |item: &Item| matches!(item, Item::Episode(it) if it.key == key);
        let bin_ids = crate::bin::ids_since(&scope.context.raft, &scope.catalog, is_it);
        Ok(Response::new(DeleteEpisodeReply { deleted, bin_ids }))
    }

    async fn upload_show_audio(
        &self,
        request: Request<UploadShowAudioRequest>,
    ) -> Result<Response<UploadShowAudioReply>, Status> {
        upload(Scope::new(self, Caller::of(&request)).await?, request.into_inner()).await.map(Response::new)
    }

    async fn read_show_audio(
        &self,
        request: Request<ReadShowAudioRequest>,
    ) -> Result<Response<ReadShowAudioReply>, Status> {
        read(Scope::new(self, Caller::of(&request)).await?, request.into_inner()).await.map(Response::new)
    }

    async fn list_uploads(&self, request: Request<ListUploadsRequest>) -> Result<Response<ListUploadsReply>, Status> {
        let (scope, mut uploads) = (Scope::new(self, Caller::of(&request)).await?, Vec::new());
        for target in scope.visible(&request.get_ref().mount, &request.get_ref().show)? {
            let found = scope.catalog.uploads(target.name, target.show.id);
            uploads.extend(found.into_iter().map(|(key, clip)| describe::upload(target, (key, clip))));
        }
        uploads.sort_by(|a, b| a.regular_start.cmp(&b.regular_start));
        Ok(Response::new(ListUploadsReply { uploads, timezone: scope.timezone() }))
    }

    async fn delete_upload(&self, request: Request<DeleteUploadRequest>) -> Result<Response<UploadInfo>, Status> {
        let (scope, request) = (Scope::new(self, Caller::of(&request)).await?, request.into_inner());
        let target = scope.permitted(&request.mount, &request.show).await?;
        let start = target.regular_start(&request.broadcast, &target.upload_starts())?;
        let deleted = describe::upload(target, target.upload(start)?);
        editor(target, start, "deletion").await?.delete_upload().await.map_err(|error| from_library(&error))?;
        Ok(Response::new(deleted))
    }
}
