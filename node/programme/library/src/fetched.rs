//! Makes a file that this node has fetched the audio of a given track.
//!
//! Unlike an upload, such a file never joins another track that has the same content, because its track expires.

use std::{
    fs::File,
    io::{self, Write},
    sync::Arc,
};

use autoradio_cluster::caller::Requester;
use autoradio_machine::{
    Catalog, MountName,
    library::{LibraryWrite, Track, TrackId},
};
use autoradio_text::invalid;
use data_encoding::HEXLOWER;
use futures_util::future::BoxFuture;
use sha2::{Digest, Sha256};

use crate::{
    Library, LibraryError, Person, Task, UNDO_MS, Upload, WorkPermit,
    analysis::{Analysis, analyse, check_length},
    cache::share_with_ffmpeg,
    file::audio_blocks,
};

const CHANGED: &str = "the track was changed meanwhile";

/// Builds a write of the index from the current catalog.
pub type BuildWrite<'a> = dyn Fn(LibraryWrite, &Catalog) -> Result<LibraryWrite, LibraryError> + Sync + 'a;
/// Adds to the write that publishes a track, and may change the track.
pub type FinishWrite<'a> = dyn Fn(LibraryWrite, &Catalog, &mut Track) -> Result<LibraryWrite, LibraryError> + Sync + 'a;

/// A temporary file. It is deleted when it is dropped.
pub struct FetchedFile {
    library: Library,
    file: Arc<File>,
    bytes: u64,
    hash: Sha256,
}

/// The measurements, the tags and the cover of a [`FetchedFile`].
pub struct Measured(Analysis);

impl Measured {
    /// The decoder's last error, or an empty text.
    #[must_use]
    pub fn damage(&self) -> &str {
        &self.0.damage
    }
}

/// The track that a [`FetchedFile`] becomes, or whose audio it replaces.
#[derive(Clone, Debug)]
pub struct Placement {
    /// The track's id.
    pub track: TrackId,
    /// The mount of a new track. `None` if it is shared.
    pub mount: Option<MountName>,
    /// The path of a new track.
    pub path: String,
    /// Whether the earlier audio goes to the bin, and the change to the audit log. Otherwise it is deleted after a day.
    pub uses_bin: bool,
}

impl Library {
    /// Creates an empty file on the data folder's disk.
    pub fn create_fetched_file(&self) -> BoxFuture<'_, Result<FetchedFile, LibraryError>> {
        Box::pin(async move {
            let folder = self.0.work_folder().await?;
            let create =
                move |_: &_| tempfile::tempfile_in(folder).and_then(|file| share_with_ffmpeg(&file).map(|()| file));
            let file = Arc::new(self.0.files.on_disk(create).await?);
            Ok(FetchedFile { library: self.clone(), file, bytes: 0, hash: Sha256::new() })
        })
    }

    /// Writes the index in no person's name, so neither the bin nor the audit log gets an entry.
    pub fn write_index<'a>(&'a self, build: &'a BuildWrite<'a>) -> BoxFuture<'a, Result<(), LibraryError>> {
        Box::pin(self.0.write(build))
    }
}

impl FetchedFile {
    /// Appends data, if the disk has room for it and for the stored copy.
    pub fn append(&mut self, data: Vec<u8>) -> BoxFuture<'_, Result<(), LibraryError>> {
        Box::pin(async move {
            let (files, file, mut hash) = (self.library.0.files.clone(), self.file.clone(), self.hash.clone());
            let bytes = self.bytes + data.len() as u64;
            let write = move |_: &_| {
                if files.measure_room()? < bytes + data.len() as u64 {
                    return Ok(None);
                }
                hash.update(&data);
                (&*file).write_all(&data).map(|()| Some(hash))
            };
            self.hash = self.library.0.files.on_disk(write).await?.ok_or(LibraryError::NoRoom)?;
            self.bytes = bytes;
            Ok(())
        })
    }

    /// The SHA-256 of the content, in hexadecimal.
    #[must_use]
    pub fn sha256(&self) -> String {
        HEXLOWER.encode(&self.hash.clone().finalize())
    }

    /// A handle to read the content. Its position is undefined.
    ///
    /// # Errors
    /// The process has too many open files.
    pub fn reader(&self) -> io::Result<File> {
        self.file.try_clone()
    }

    /// Measures the file. `path` supplies the tags that it lacks.
    pub fn measure<'a>(
        &'a self,
        permit: &'a WorkPermit,
        path: &'a str,
    ) -> BoxFuture<'a, Result<Measured, LibraryError>> {
        Box::pin(async move {
            if self.bytes == 0 {
                return Err(invalid!("it is empty").into());
            }
            check_length(permit, &self.file, self.bytes).await?;
            analyse(permit, &self.file, path).await.map(Measured)
        })
    }

    /// Stores the file, and writes its track to the index. An existing track keeps people's edits.
    pub fn publish<'a>(
        &'a self,
        permit: &'a WorkPermit,
        Measured(found): Measured,
        placement: &'a Placement,
        finish: &'a FinishWrite<'a>,
    ) -> BoxFuture<'a, Result<(), LibraryError>> {
        Box::pin(async move {
            let (shared, id) = (&*self.library.0, placement.track);
            if shared.track(id).is_some_and(|old| old.sha256.is_empty()) {
                shared.find_edits(permit, id).await?;
            }
            let old = shared.track(id);
            let audio = shared.new_audio(id);
            let new = Track {
                mount: placement.mount.clone(),
                paths: vec![placement.path.clone()],
                bytes: self.bytes,
                has_cover: !found.cover.is_empty(),
                added_ms: audio.added_ms,
                sha256: self.sha256(),
                ..found.track
            };
            new.check()?;
            permit.claim_room(self.bytes).await?;
            shared.store_audio(audio, &self.file, self.bytes).await?;
            if new.has_cover {
                shared.store(audio, audio_blocks(new.bytes), move || Ok(found.cover)).await?;
            }
            let build = |mut write: LibraryWrite, catalog: &Catalog| {
                let now = catalog.library.tracks.get(&id);
                if now.map(|it| it.added_ms) != old.as_ref().map(|it| it.added_ms) {
                    return Err(LibraryError::Stopped(CHANGED));
                }
                if let Some(now) = now.filter(|_| !placement.uses_bin) {
                    write = write.discard(now.audio(id), Some(new.added_ms + UNDO_MS));
                }
                let mut track = now.map_or_else(|| new.clone(), |now| now.with_file_of(&new));
                track.follows_path = true;
                Ok(finish(write, catalog, &mut track)?.track(id, &track))
            };
            shared.write_as(placement.uses_bin.then(|| placement.as_upload(self.bytes)).as_ref(), build).await
        })
    }
}

impl Placement {
    /// Only a write in somebody's name fills the bin.
    fn as_upload(&self, bytes: u64) -> Upload {
        let person = Person { name: "the station".into(), dj: None };
        Upload {
            caller: Some(Requester::trusted(&person.name, "download")),
            task: Task { person, label: self.path.clone(), permission: None },
            mount: self.mount.clone(),
            path: self.path.clone(),
            bytes,
            key: String::new(),
            replacing: crate::Replacing::default(),
        }
    }
}
