//! Keeps the files of the uploads that have not finished, and lists and deletes them.

use std::{
    fs::{self, File},
    io,
    path::PathBuf,
    time::Duration,
};

use autoradio_machine::Catalog;
use autoradio_proto::peer::{UnfinishedReply, UnfinishedRequest, UnfinishedTask};
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

use crate::{
    Library, LibraryError, Person,
    cache::{by_age, create_folder, found, share_with_ffmpeg},
    work::{StoredAudio, share::Partial},
};

/// An upload that has not grown for this long is deleted.
pub(crate) const UPLOAD_TIMEOUT: Duration = Duration::from_secs(24 * 3_600);
/// The number of digits of a file's name that people see as its id.
const ID_DIGITS: usize = 16;
const NOTE_EXTENSION: &str = "json";

/// The description of an upload. It stands in a file beside the data. Uploads of release 1.0.0 have none.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Note {
    pub(crate) person: Person,
    pub(crate) label: String,
    pub(crate) bytes: u64,
}

pub(crate) struct PartialFile {
    pub(crate) name: String,
    note: Note,
    received_bytes: u64,
    age: Duration,
}

pub(crate) fn id_of(name: &str) -> &str {
    name.get(..ID_DIGITS).unwrap_or(name)
}

impl PartialFile {
    pub(crate) fn as_seen_by(&self, person: &Person, has_task: bool) -> Partial {
        Partial {
            is_own: self.note.person == *person,
            received_bytes: self.received_bytes,
            total_bytes: self.note.bytes,
            age: if has_task { Duration::ZERO } else { self.age },
        }
    }
}

/// The folder of the uploads. All methods block.
#[derive(Clone)]
pub(crate) struct PartialFiles(pub(crate) PathBuf);

impl PartialFiles {
    fn note_path(&self, name: &str) -> PathBuf {
        self.0.join(name).with_extension(NOTE_EXTENSION)
    }

    pub(crate) fn open(&self, name: &str) -> io::Result<Option<File>> {
        found(File::options().read(true).write(true).open(self.0.join(name)))
    }

    pub(crate) fn create(&self, name: &str, note: &Note) -> io::Result<()> {
        create_folder(&self.0)?;
        share_with_ffmpeg(&File::options().append(true).create(true).open(self.0.join(name))?)?;
        fs::write(self.note_path(name), serde_json::to_vec(note)?)
    }

    pub(crate) fn delete(&self, name: &str) -> io::Result<()> {
        found(fs::remove_file(self.note_path(name)))?;
        found(fs::remove_file(self.0.join(name))).map(drop)
    }

    pub(crate) fn list(&self) -> io::Result<Vec<PartialFile>> {
        let mut files = Vec::new();
        for (age, received_bytes, path) in by_age(&self.0)?.into_iter().filter(|it| it.2.extension().is_none()) {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            // A crash may have left the note incomplete.
            let note = found(fs::read(self.note_path(&name)))?.and_then(|json| serde_json::from_slice(&json).ok());
            let note = note.unwrap_or_else(|| Note { bytes: received_bytes, ..Note::default() });
            files.push(PartialFile { name, note, received_bytes, age });
        }
        Ok(files)
    }

    /// Deletes the abandoned uploads, and those of deleted DJs.
    pub(crate) fn trim(&self, catalog: &Catalog) -> io::Result<()> {
        let is_obsolete = |file: &&PartialFile| file.age > UPLOAD_TIMEOUT || file.note.person.is_deleted(catalog);
        self.list()?.iter().filter(is_obsolete).try_for_each(|file| self.delete(&file.name))
    }
}

impl Library {
    /// Lists this node's unfinished uploads and edits, or deletes those that the request names, and lists these.
    pub fn unfinished(&self, request: UnfinishedRequest) -> BoxFuture<'_, Result<UnfinishedReply, LibraryError>> {
        Box::pin(async move {
            let (folder, mut queued, mut tasks) = (self.0.partial_files.clone(), self.0.work.list(), Vec::new());
            let is_selected = |id: &str| request.delete.is_empty() || request.delete.iter().any(|named| named == id);
            let files = self.0.files.on_disk(move |_| folder.list()).await?;
            // A running task may be about to write its audio to the index.
            let mut replaced = self.replaced_audio();
            replaced.retain(|it| queued.iter().all(|task| task.person != it.person.name || task.label != it.label));
            for StoredAudio { person, label, audio, bytes } in replaced {
                let id = audio.track.to_string();
                if !is_selected(&id) {
                    continue;
                }
                if !request.delete.is_empty() {
                    let now_ms = self.0.files.now_ms();
                    self.0.write(|write, _| Ok(write.discard(audio, Some(now_ms)))).await?;
                }
                let (person, state) = (person.name, "replaced".into());
                tasks.push(UnfinishedTask { id, person, label, state, bytes, total_bytes: bytes, idle_s: 0 });
            }
            queued.retain(|task| is_selected(&task.id));
            if !request.delete.is_empty() {
                queued.iter().for_each(|task| task.cancel.cancel());
            }
            for PartialFile { name, note, received_bytes, age } in
                files.into_iter().filter(|it| is_selected(id_of(&it.name)))
            {
                tasks.push(UnfinishedTask {
                    id: id_of(&name).to_owned(),
                    person: note.person.name,
                    label: note.label,
                    state: "receiving".into(),
                    bytes: received_bytes,
                    total_bytes: note.bytes,
                    idle_s: age.as_secs(),
                });
                if !request.delete.is_empty() {
                    let folder = self.0.partial_files.clone();
                    self.0.files.on_disk(move |_| folder.delete(&name)).await?;
                }
            }
            for task in queued {
                let upload = tasks.extract_if(.., |upload| upload.id == task.id).next().unwrap_or_default();
                tasks.push(UnfinishedTask {
                    id: task.id,
                    person: task.person,
                    label: task.label,
                    state: if task.is_running { "working" } else { "waiting" }.into(),
                    bytes: upload.bytes + task.claimed_bytes,
                    total_bytes: upload.total_bytes,
                    idle_s: 0,
                });
            }
            Ok(UnfinishedReply { tasks })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uploads_with_and_without_a_note_are_listed_and_end_with_their_dj() {
        let folder = tempfile::tempdir().unwrap();
        let files = PartialFiles(folder.path().to_owned());
        for name in ["noted", "older"] {
            fs::write(folder.path().join(name), "abc").unwrap();
        }
        fs::write(files.note_path("noted"), include_str!("../fixtures/upload-note-1.json")).unwrap();
        let listed = || {
            let describe = |it: PartialFile| (it.note.person.name, it.received_bytes, it.note.bytes);
            std::collections::BTreeSet::from_iter(files.list().unwrap().into_iter().map(describe))
        };
        assert_eq!(listed(), [("DJ anna".into(), 3, 900), (String::new(), 3, 3)].into());
        files.trim(&Catalog::default()).unwrap();
        assert_eq!(listed(), [(String::new(), 3, 3)].into());
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 1);
    }
}
