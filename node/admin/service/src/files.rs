//! Uploads, lists and deletes files: audio for fallbacks and intros, and images for covers.

use autoradio_cluster::{caller::Requester, raft::RaftHandle};
use autoradio_machine::{
    COVER_BYTES_MAX, Command, DeleteRequest, FILE_BYTES_MAX, FILE_CHUNK_BYTES, FileName, Machine, Mount, MountName, Op,
    Picture, StoredFile, TxnRequest, check_addressable, put_file_chunk,
};
use autoradio_media::sniff::{check_audio, image_type};
use autoradio_proto::{
    admin::{FileInfo, PutFileRequest},
    failure,
};
use autoradio_text::{Action, InvalidValue, advise, invalid, shell};
use tonic::Status;

use super::error::from_raft;

/// Deletes per transaction. A transaction may have at most 128 operations.
const DELETES_PER_COMMAND: usize = 100;
/// The endings of images' names. An upload must match its name, so the name tells later what kind of file it is.
const IMAGE_ENDINGS: [&str; 4] = [".png", ".jpg", ".jpeg", ".webp"];

fn is_image(name: &FileName) -> bool {
    let name = name.to_string().to_ascii_lowercase();
    IMAGE_ENDINGS.iter().any(|ending| name.ends_with(ending))
}

/// Checks a file's first chunk and its total size against the kind of file that its name announces.
fn check_content(name: &FileName, start: &[u8], bytes: usize) -> Result<(), String> {
    match (is_image(name), image_type(start)) {
        (true, Some(_)) if bytes > COVER_BYTES_MAX => Err(format!(
            "the image is larger than the limit of {} MiB; save it as a JPEG of 1,400 by 1,400 pixels",
            COVER_BYTES_MAX >> 20
        )),
        (true, Some(_)) => Ok(()),
        (true, None) => Err(format!("{name} is not a PNG, JPEG or WebP image; convert it to one of these formats")),
        (false, Some(_)) => Err(format!("the name of an image must end in one of {}", IMAGE_ENDINGS.join(", "))),
        (false, None) => check_audio(start).map_err(|reason| format!("{reason}, or PNG, JPEG and WebP for covers")),
    }
}

/// Stores one chunk of an upload. The last chunk also creates the file. Returns the upload id.
pub(super) async fn put(raft: &RaftHandle, asker: &Requester, request: PutFileRequest) -> Result<u64, Status> {
    let PutFileRequest { name, upload, offset_bytes, total_bytes, data } = request;
    let name: FileName = name.parse().map_err(failure::invalid)?;
    let [offset, bytes] = [offset_bytes, total_bytes].map(|bytes| usize::try_from(bytes).unwrap_or(usize::MAX));
    if bytes > FILE_BYTES_MAX && !(offset == 0 && is_image(&name)) {
        let max_mib = FILE_BYTES_MAX >> 20;
        return Err(failure::invalid(format!(
            "the file is larger than the limit of {max_mib} MiB; shorten it, or encode it as MP3 or Opus"
        )));
    }
    if offset == 0 {
        check_addressable(&name.to_string()).map_err(failure::invalid)?;
        check_content(&name, &data, bytes).map_err(failure::invalid)?;
    }
    let end = offset.saturating_add(data.len());
    if data.is_empty() || data.len() > FILE_CHUNK_BYTES || end > bytes {
        return Err(failure::invalid("invalid chunk size or offset; did the file change during the upload?"));
    }
    let room = raft.read(|machine| machine.check_room_for_files(bytes - offset));
    room.map_err(|error| Status::resource_exhausted(error.to_string()))?;
    let content =
        if offset == 0 { getrandom::u64().map_err(|error| Status::internal(error.to_string()))? } else { upload };
    propose(raft, asker, put_file_chunk(content, offset, data)).await?;
    if end == bytes {
        let file = StoredFile { content, bytes };
        raft.read(|machine| machine.file_chunks(file))
            .ok_or_else(|| Status::aborted("the upload stalled for too long; try again"))?;
        let replaced = raft.read(|machine| machine.file(&name));
        propose(raft, asker, name.put(file)).await?;
        if let Some(replaced) = replaced {
            delete_leftovers(raft, &name, replaced).await;
        }
    }
    Ok(content)
}

async fn propose(raft: &RaftHandle, asker: &Requester, command: Command) -> Result<(), Status> {
    raft.propose_as(asker, command).await.map(drop).map_err(|error| from_raft(&error))
}

/// Deletes the content of a deleted or replaced file. If this fails, the leader's cleanup sweep deletes the rest.
async fn delete_leftovers(raft: &RaftHandle, name: &FileName, old: StoredFile) {
    let deletes = raft.read(|machine| machine.leftovers_of(name, old));
    for batch in deletes.chunks(DELETES_PER_COMMAND) {
        let success = batch.iter().cloned().map(Op::Delete).collect();
        if let Err(error) = raft.propose(Command::Txn(TxnRequest { success, ..TxnRequest::default() })).await {
            tracing::info!(%error, file = %name, "cannot delete the file's old content; the next sweep will delete it");
            return;
        }
    }
}

/// Each file that is a cover, with the mount that uses it.
fn covers(machine: &Machine) -> Vec<(FileName, MountName)> {
    let mounts = machine.catalog().mounts;
    let covers = mounts.iter().flat_map(|(name, mount)| mount.cover_files().map(|file| (file, name.clone())));
    covers.collect::<std::collections::BTreeSet<_>>().into_iter().collect()
}

/// Lists all files with the mounts that use them.
pub(super) fn list(machine: &Machine) -> Vec<FileInfo> {
    let covers = covers(machine);
    let mut users = machine.users_by_file();
    for (file, mount) in &covers {
        users.entry(file).or_default().push(mount);
    }
    let info = |(name, file): (FileName, StoredFile)| {
        let users = users.get(&name).map_or(&[][..], Vec::as_slice);
        let is_ready = |mount: &&&MountName| machine.is_transcoded(&name, mount);
        FileInfo {
            name: name.to_string(),
            bytes: file.bytes as u64,
            mounts: users.iter().map(ToString::to_string).collect(),
            ready: users.iter().filter(is_ready).map(ToString::to_string).collect(),
        }
    };
    machine.files().into_iter().map(info).collect()
}

/// Deletes a file and its content, unless a mount uses it as a fallback, as its intro or as its cover.
pub(super) async fn delete(raft: &RaftHandle, asker: &Requester, name: &str) -> Result<(), Status> {
    let name: FileName = name.parse().map_err(failure::invalid)?;
    raft.barrier().await.map_err(|error| from_raft(&error))?;
    let file = raft.read(|machine| machine.file(&name)).ok_or_else(|| failure::not_found(no_file(&name)))?;
    if let Some(mount) = raft.read(|machine| machine.file_users(&name)).first() {
        let is_intro = raft.catalog().mounts.get(mount).is_some_and(|it| it.intro.as_ref() == Some(&name));
        let edit = Action::EditMount.on(mount);
        let why = if is_intro {
            advise!(edit.with("--clear intro"), "the file is the intro of {mount}; remove the intro first")
        } else {
            let edit = edit.with(format!("--remove-fallback {}", shell::quote(format_args!("file:{name}"))));
            advise!(edit, "the file is a fallback of {mount}; change the fallback first")
        };
        return Err(failure::conflict(why));
    }
    if raft.with_catalog(|catalog| catalog.logo(None) == Some(Picture::File(name.clone()))) {
        let advice = Action::SetClusterSetting.with("station-logo");
        return Err(failure::conflict(advise!(advice, "the file is the station's logo; choose another logo first")));
    }
    if let Some((_, mount)) = raft.read(covers).into_iter().find(|(file, _)| *file == name) {
        let catalog = raft.catalog();
        if catalog.mounts.get(&mount).is_some_and(|it| it.logo_file().as_ref() == Some(&name)) {
            let advice = Action::EditMount.on(&mount).with("--clear station-logo");
            return Err(failure::conflict(advise!(advice, "the file is the logo of {mount}; remove the logo first")));
        }
        let mut shows = catalog.mounts.get(&mount).into_iter().flat_map(|mount| &mount.shows);
        let (user, advice) = match shows.find(|show| show.cover_file().as_ref() == Some(&name)) {
            Some(show) => (
                show.name.clone(),
                Action::EditShow.on(&mount).with(format!("{} --clear cover", shell::quote(&show.name))),
            ),
            None => (mount.to_string(), Action::EditMount.on(&mount).with("--clear cover")),
        };
        return Err(failure::conflict(advise!(advice, "the file is the cover of {user}; remove the cover first")));
    }
    propose(raft, asker, Command::Delete(DeleteRequest { key: name.key(), ..DeleteRequest::default() })).await?;
    delete_leftovers(raft, &name, file).await;
    Ok(())
}

/// Rejects a mount whose fallback, intro or cover names a missing file, or a file of the wrong kind.
pub(super) fn check(raft: &RaftHandle, mount: &Mount) -> Result<(), InvalidValue> {
    let covers: Vec<_> = mount.cover_files().collect();
    if let Some(missing) =
        mount.all_files().chain(&covers).find(|name| raft.read(|machine| machine.file(name)).is_none())
    {
        return Err(no_file(missing));
    }
    if let Some(image) = mount.all_files().find(|name| is_image(name)) {
        return Err(invalid!("{image} is an image; a fallback or an intro must be an audio file or a video file"));
    }
    match covers.iter().find(|name| !is_image(name)) {
        Some(name) => Err(invalid!("{name} is not an image; a cover or a logo must be a PNG, JPEG or WebP file")),
        None => Ok(()),
    }
}

fn no_file(name: &FileName) -> InvalidValue {
    invalid!("there is no file {name}; upload it first").with_advice(Action::UploadFile)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upload_must_be_what_its_name_announces() {
        let (jpeg, webp) = (&b"\xff\xd8\xff\xe0"[..], &b"RIFF\0\0\0\0WEBPVP8 "[..]);
        for (name, start, bytes, error) in [
            ("logo.JPG", jpeg, COVER_BYTES_MAX, None),
            ("logo.webp", webp, 100, None),
            ("night.mp3", b"ID3", FILE_BYTES_MAX, None),
            ("logo.jpg", jpeg, COVER_BYTES_MAX + 1, Some("limit of 2 MiB")),
            ("logo.png", b"<svg onload=alert(1)>", 100, Some("not a PNG")),
            ("logo.wav", webp, 100, Some("must end in")),
            ("logo.svg", b"<svg/>", 100, Some("not an audio file")),
        ] {
            match (check_content(&name.parse().unwrap(), start, bytes), error) {
                (Ok(()), None) => {}
                (Err(found), Some(expected)) if found.contains(expected) => {}
                (found, _) => panic!("{name}: {found:?}"),
            }
        }
    }
}
