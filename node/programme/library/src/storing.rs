//! Writes audio and covers to the replicated files, and their entries to the index.

use std::{fs::File, io, os::unix::fs::FileExt, sync::Arc};

use autoradio_machine::{
    Catalog, Command, Response,
    library::{AudioId, LibraryWrite, TrackId},
};
use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use crate::{
    LibraryError, Shared, UNDO_MS, Upload,
    file::{BLOCK_BYTES, FILE_BLOCKS, TrackFile, group_of},
};

/// How often a write of the index is tried while other writes change the same track.
const ATTEMPTS_MAX: usize = 5;
const FILE_BYTES: u64 = FILE_BLOCKS as u64 * BLOCK_BYTES as u64;

impl Shared {
    /// The SHA-256 of a file, in hexadecimal.
    pub(crate) async fn hash(&self, file: &Arc<File>, bytes: u64) -> Result<String, LibraryError> {
        let mut hash = Sha256::new();
        for offset in (0..bytes).step_by(FILE_BYTES as usize) {
            let file = file.clone();
            let update = move |_: &_| read_part(&file, offset, bytes).map(|data| hash.update(data)).map(|()| hash);
            hash = self.files.on_disk(update).await?;
        }
        Ok(HEXLOWER.encode(&hash.finalize()))
    }

    /// An id for a further file or cover of a track. It is unused even if this node's clock has gone back.
    pub(crate) fn new_audio(&self, track: TrackId) -> AudioId {
        let catalog = self.files.ctx.raft.catalog();
        let versions = catalog.bin.versions(track).map(|(_, version)| version);
        let versions = Vec::from_iter(versions.chain(catalog.library.tracks.get(&track).map(Arc::as_ref)));
        let mut audio = AudioId { track, added_ms: self.files.now_ms() };
        while catalog.library.discarded.contains_key(&audio)
            || versions.iter().any(|it| it.audio(track) == audio || it.cover_audio(track) == Some(audio))
        {
            audio.added_ms += 1;
        }
        audio
    }

    /// Lists audio as discarded before it is stored. It thus expires if this node dies before it has written the index.
    pub(crate) async fn announce(&self, audio: AudioId) -> Result<(), LibraryError> {
        let from_ms = audio.added_ms.max(self.files.now_ms()) + UNDO_MS;
        self.write(|write, _| Ok(write.discard(audio, Some(from_ms)))).await
    }

    /// Stores a file as discarded audio.
    pub(crate) async fn store_audio(&self, audio: AudioId, file: &Arc<File>, bytes: u64) -> Result<(), LibraryError> {
        self.announce(audio).await?;
        for (first, offset) in (0..).step_by(FILE_BLOCKS as usize).zip((0..bytes).step_by(FILE_BYTES as usize)) {
            let file = file.clone();
            self.store(audio, first, move || read_part(&file, offset, bytes)).await?;
        }
        Ok(())
    }

    pub(crate) async fn store(
        &self,
        audio: AudioId,
        first: u32,
        data: impl FnOnce() -> io::Result<Vec<u8>> + Send + 'static,
    ) -> Result<(), LibraryError> {
        let put = self.files.on_disk(move |folder| {
            let (file, stored) = TrackFile::encode(audio, first, &data()?);
            folder.put(&group_of(audio.track), &file, &stored)
        });
        Ok(put.await?)
    }

    /// Writes the index, based on the current catalog. An import would flood the audit log, so the write
    /// names no caller.
    pub(crate) async fn write(
        &self,
        build: impl Fn(LibraryWrite, &Catalog) -> Result<LibraryWrite, LibraryError>,
    ) -> Result<(), LibraryError> {
        self.write_as(None, build).await
    }

    /// Like [`Self::write`], in the name of an upload's caller. Only such a write puts anything into the bin.
    pub(crate) async fn write_as(
        &self,
        upload: Option<&Upload>,
        build: impl Fn(LibraryWrite, &Catalog) -> Result<LibraryWrite, LibraryError>,
    ) -> Result<(), LibraryError> {
        self.propose(upload, |write, catalog| build(write, catalog).map(Command::Library)).await
    }

    /// Like [`Self::write_as`], for any command that contains the write.
    pub(crate) async fn propose(
        &self,
        upload: Option<&Upload>,
        build: impl Fn(LibraryWrite, &Catalog) -> Result<Command, LibraryError>,
    ) -> Result<(), LibraryError> {
        let raft = &self.files.ctx.raft;
        let owner = upload.filter(|it| !it.replacing.other_owner).and_then(|it| it.mount.clone());
        for _ in 0..ATTEMPTS_MAX {
            raft.barrier().await?;
            let catalog = raft.catalog();
            let command = build(LibraryWrite::new(owner.clone(), catalog.revision), &catalog)?;
            raft.read(|machine| machine.check_values(&command))
                .map_err(|refusal| autoradio_files::DataError::Blocked(refusal.to_string()))?;
            let proposed = match upload.and_then(|it| it.caller.as_ref()) {
                Some(caller) => raft.propose_as(caller, command).await?,
                None => raft.propose(command).await?,
            };
            if matches!(proposed.response, Response::Txn { succeeded: true, .. }) {
                return Ok(());
            }
        }
        Err(LibraryError::Busy)
    }
}

/// Reads the part of an upload that fills one stored file.
fn read_part(file: &File, offset: u64, total: u64) -> io::Result<Vec<u8>> {
    let mut data = vec![0; usize::try_from((total - offset).min(FILE_BYTES)).map_err(io::Error::other)?];
    file.read_exact_at(&mut data, offset).map(|()| data)
}
