//! Appends blocks to the file that is being recorded.

use std::{fs::File, io::Write, path::PathBuf, sync::Arc};

use autoradio_files::DataError;

use super::Store;
use crate::{
    block::{Block, Description},
    file_name::FileInfo,
    format::Encoder,
};

/// A file that is being written. If it is dropped unfinished, [`super::recover()`] finishes it.
#[derive(Debug)]
pub(crate) struct OpenFile {
    store: Arc<Store>,
    handle: File,
    path: PathBuf,
    encoder: Encoder,
    pub description: Description,
    pub info: FileInfo,
}

impl OpenFile {
    /// Creates a file with its first block.
    pub(crate) fn create(store: &Arc<Store>, description: Description, block: &Block) -> Result<Self, DataError> {
        let mut data = Vec::new();
        let encoder = Encoder::begin(&description, &mut data)?;
        let (handle, path) = store.create_open()?;
        let info = FileInfo { is_open: true, ..description.file(block, block, 0) };
        let mut file = Self { store: store.clone(), handle, path, encoder, description, info };
        file.write(block, data)?;
        Ok(file)
    }

    /// Appends the block that follows the file's last frame.
    pub(crate) fn append(&mut self, block: &Block) -> Result<(), DataError> {
        self.write(block, Vec::new())
    }

    fn write(&mut self, block: &Block, mut data: Vec<u8>) -> Result<(), DataError> {
        self.encoder.push(block, &mut data)?;
        self.handle.write_all(&data)?;
        self.info.bytes += data.len() as u64;
        (self.info.last_seq, self.info.end_ms) = (block.last_seq(), block.end_us() / 1_000);
        self.store.set_open(&self.description.mount, Some((self.info, self.path.clone())));
        Ok(())
    }

    pub(crate) fn finish(self) -> Result<(), DataError> {
        let info = FileInfo { is_open: false, ..self.info };
        Ok(self.store.publish(&self.handle, &self.path, &self.description.mount, &info)?)
    }
}

impl Drop for OpenFile {
    fn drop(&mut self) {
        self.store.set_open(&self.description.mount, None);
    }
}
