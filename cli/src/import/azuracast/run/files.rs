//! Takes files out of the backup, a few at a time, and sends them to a node.

use std::{cell::Cell, ops::ControlFlow, path::Path, sync::Arc};

use autoradio_azuracast::StoredFile;
use bytes::Bytes;
use tokio::{
    sync::{Mutex, mpsc},
    task::spawn_blocking,
};

use super::Import;
use crate::{
    base::{error::CliError, output::progress, session::RpcClient},
    import::azuracast::unreadable,
    programme::library::{Destination, Transfer, TransferError},
};

impl Import<'_> {
    /// Calls `handle` with the position and a local copy of each file. A dry run reads none.
    pub(super) async fn for_each_file(
        &self,
        what: &'static str,
        files: Vec<StoredFile>,
        handle: impl AsyncFn(usize, &Path) -> Result<(), CliError>,
    ) -> Result<(), CliError> {
        if self.job.dry_run || files.is_empty() {
            return Ok(());
        }
        let sizes = Vec::from_iter(files.iter().map(|file| file.bytes));
        let (bar, done, total) = (progress::spinner(what), Cell::new(0), sizes.iter().sum());
        let ((sender, receiver), backup) = (mpsc::channel(1), Arc::clone(self.job.backup));
        let reader = spawn_blocking(move || {
            backup.read_files(&files, |position, file| match sender.blocking_send((position, file)) {
                Ok(()) => ControlFlow::Continue(()),
                Err(_) => ControlFlow::Break(()),
            })
        });
        let receiver = Mutex::new(receiver);
        let work = async || loop {
            let next = receiver.lock().await.recv().await;
            let Some((position, file)) = next else { return Ok::<_, CliError>(()) };
            handle(position, file.path()).await?;
            done.set(done.get() + sizes[position]);
            progress::bytes(&bar, done.get(), total);
        };
        // The node measures one file while it receives the others.
        let result = tokio::try_join!(work(), work(), work());
        // Closing the channel stops the reader.
        drop(receiver);
        let read = reader.await.map_err(|error| unreadable(self.job.path, error))?;
        result?;
        read.map_err(|error| unreadable(self.job.path, error))?;
        self.save_record().await
    }

    /// Uploads audio. Returns `None` after noting that the node cannot use this file.
    pub(super) async fn transfer<D: Destination>(
        &self,
        label: &str,
        destination: D,
        file: &Path,
        bytes: u64,
    ) -> Result<Option<D::Reply>, CliError> {
        let client = &mut D::Client::on(self.connection.clone());
        match (Transfer { session: self.session, client, destination, file, bytes }).run(&|_| {}).await {
            Ok(reply) => Ok(Some(reply)),
            Err(TransferError::File(reason)) => {
                self.note(label, format!("The file is left out: {reason}."));
                Ok(None)
            }
            Err(TransferError::Node(error)) => Err(error.about("import")),
        }
    }

    /// Finds a cover. One that exceeds `bytes_max` is noted, and left out.
    pub(super) fn find_cover(
        &self,
        location: u32,
        path: &str,
        label: &str,
        bytes_max: u64,
    ) -> Result<Option<StoredFile>, CliError> {
        let cover = self.find(location, path)?;
        if cover.as_ref().is_some_and(|cover| cover.bytes > bytes_max) {
            self.note(
                label,
                format!(
                    "The cover exceeds {} MiB, so it is left out. Upload a smaller one in the console.",
                    bytes_max >> 20
                ),
            );
            return Ok(None);
        }
        Ok(cover.filter(|cover| cover.bytes > 0))
    }
}

pub(super) async fn read_picture(file: &Path) -> Result<Bytes, CliError> {
    let content = tokio::fs::read(file).await;
    content.map(Bytes::from).map_err(|error| CliError::File { path: file.into(), reason: error.to_string() })
}
