//! Receives the file of an episode that has no broadcast.

use autoradio_episodes::Edit;
use autoradio_library::Upload;
use autoradio_machine::{UniqueId, library::Episode};
use autoradio_proto::{
    admin::{EpisodeEdit, UploadShowAudioReply, UploadShowAudioRequest},
    failure,
};
use autoradio_text::invalid;
use autoradio_timetable::local_time;
use sha2::{Digest, Sha256};
use tonic::Status;

use super::{Progress, describe, editor, progress, target::Scope, to_edit};

/// The same file with the same title, time and guid is the same upload.
fn upload_id(request: &UploadShowAudioRequest, edit: &Edit) -> UniqueId {
    let (title, guid) = (edit.title.as_deref().unwrap_or_default(), edit.guid.as_deref().unwrap_or_default());
    let (bytes, publish_ms) = (request.bytes.to_string(), edit.publish_ms.unwrap_or_default().to_string());
    let hash = Sha256::digest([request.key.as_str(), &bytes, title, guid, &publish_ms].join("\0"));
    UniqueId(hash.iter().take(8).fold(0, |id, byte| (id << 8) | u64::from(*byte)))
}

/// The file's name without its extension, as far as it fits.
fn default_title(name: &str) -> String {
    let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
    stem.char_indices().take_while(|(at, c)| at + c.len_utf8() <= Episode::TITLE_BYTES_MAX).map(|(_, c)| c).collect()
}

pub(super) async fn add(
    mut scope: Scope,
    request: UploadShowAudioRequest,
    details: EpisodeEdit,
) -> Result<UploadShowAudioReply, Status> {
    if !request.broadcast.is_empty() || request.is_episode {
        return Err(failure::invalid("a new episode has no broadcast; give either a broadcast or a new episode"));
    }
    let target = scope.permitted(&request.mount, &request.show).await?;
    let title = details.title.clone().filter(|title| !title.trim().is_empty());
    let edit = Edit { title: title.or_else(|| Some(default_title(&request.name))), ..to_edit(target, details) };
    let (id, name, show) = (upload_id(&request, &edit), target.name.clone(), target.show.id);
    let new = edit.new_episode(id, scope.now_ms).map_err(failure::invalid)?;
    let same_guid = scope.catalog.episode_with_guid(&name, show, &new.guid);
    if let Some((key, other)) = same_guid.filter(|(_, other)| other.upload_id != Some(id)) {
        let title = other.title_in(target.show, &key);
        return Err(failure::exists(
            invalid!("the episode {title:?} has this guid; replace its audio, or delete it first").in_field("guid"),
        ));
    }
    let is_first_call = request.offset == 0 && request.data.is_empty();
    let mut warning = String::new();
    if !is_first_call || scope.catalog.uploaded_episode(&name, show, id).is_none() {
        let editor = editor(target, local_time(&scope.zone, new.aired_ms.start), &request.name).await?;
        let file = Upload {
            task: editor.task.clone(),
            caller: None,
            replacing: autoradio_library::Replacing::default(),
            mount: Some(name.clone()),
            path: format!("{show}/{id}/{}", request.name),
            bytes: request.bytes,
            key: request.key.clone(),
        };
        match progress(&scope, &request, file, Box::new(move |file, permit| editor.add(file, permit, new))).await? {
            Progress::Unfinished(reply) => return Ok(*reply),
            Progress::Taken(text) => warning = text,
        }
        scope.refresh();
    }
    let added = scope.catalog.uploaded_episode(&name, show, id);
    let (key, episode) = added.ok_or_else(|| failure::not_found("the episode was deleted meanwhile"))?;
    let episode = Some(describe::episode(scope.find(&request.mount, &show.to_string())?, (key, episode)));
    Ok(UploadShowAudioReply { state: "added".into(), offset: request.bytes, warning, episode, upload: None })
}
