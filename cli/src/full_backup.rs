//! `backup --to` and `restore --from`. The daemon does the work. radioctl reads and writes a folder for it, so the folder
//! needs only the permissions of the user who runs the command.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use autoradio_proto::keep::{
    FolderEntry, FolderResponse, TransferInput, TransferResult, TransferStart, transfer_input, transfer_output::Message,
};
use autoradio_runtime::object_folder::{CHUNK_BYTES, ObjectFolder};
use bytes::Bytes;
use tokio::{sync::mpsc, task::spawn_blocking, time::timeout};
use tokio_stream::wrappers::ReceiverStream;

use crate::{
    command::{Outcome, Session},
    error::CliError,
    exit::Exit,
    json, login,
    members_and_backups::{Keep, next_message},
    progress, render,
};

/// The most names in one message. A name has at most 255 bytes.
const ENTRIES_PER_MESSAGE: usize = 1_000;
/// How long the folder may take for one request, and the daemon for taking one response.
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const S3: &str = "s3://";

/// How to reach the bucket of a full backup. The defaults are the cluster's settings `backup-*`, and then `archive-*`.
#[derive(Debug, clap::Args)]
#[command(about = None, long_about = None)]
pub(crate) struct BucketOptions {
    /// URL of the bucket's server [default: the setting backup-endpoint or archive-endpoint, or else Amazon S3]
    #[arg(long, value_name = "URL")]
    endpoint: Option<String>,
    /// Region of the bucket [default: the setting backup-region or archive-region]
    #[arg(long)]
    region: Option<String>,
    /// File with KEY_ID:SECRET for the bucket, or - for standard input [default: the setting backup-credentials or archive-credentials]
    #[arg(long, value_name = "FILE")]
    credentials_file: Option<PathBuf>,
}

impl BucketOptions {
    fn reject(&self) -> Result<(), CliError> {
        if self.endpoint.is_some() || self.region.is_some() || self.credentials_file.is_some() {
            return Err(CliError::Usage(
                "--endpoint, --region and --credentials-file need a place that starts with s3://".into(),
            ));
        }
        Ok(())
    }

    /// The request for a place, and the folder unless the place is a bucket.
    fn start(&self, place: &Path) -> Result<(TransferStart, Option<ObjectFolder>), CliError> {
        let text = place.to_string_lossy();
        if text.get(..S3.len()).is_some_and(|scheme| scheme.eq_ignore_ascii_case(S3)) {
            let start = TransferStart {
                place: format!("{S3}{}", &text[S3.len()..]),
                endpoint: self.endpoint.clone().unwrap_or_default(),
                region: self.region.clone().unwrap_or_default(),
                credentials: self
                    .credentials_file
                    .as_deref()
                    .map(login::password_from_file)
                    .transpose()?
                    .unwrap_or_default(),
                ..TransferStart::default()
            };
            return Ok((start, None));
        }
        self.reject()?;
        let invalid = |reason: String| CliError::Usage(format!("{text} {reason}; give a folder or s3://BUCKET/PREFIX"));
        if text.contains("://") || text.starts_with("s3:") || text == "-" || place.is_file() {
            return Err(invalid("is not a folder".into()));
        }
        let folder = std::path::absolute(place).map_err(|error| invalid(format!("is not a valid path ({error})")))?;
        let start = TransferStart { place: folder.to_string_lossy().into_owned(), ..TransferStart::default() };
        Ok((start, Some(ObjectFolder(folder))))
    }
}

impl Session {
    pub(crate) async fn backup_to(
        &self,
        to: Option<&Path>,
        verify: bool,
        bucket: &BucketOptions,
    ) -> Result<Outcome, CliError> {
        let Some(place) = to else {
            bucket.reject()?;
            return self.backup().await;
        };
        let (start, folder) = bucket.start(place)?;
        self.transfer("backup", TransferStart { verify, ..start }, folder).await
    }

    pub(crate) async fn restore_from(
        &self,
        source: (Option<&Path>, Option<&Path>),
        data_only: bool,
        bucket: &BucketOptions,
    ) -> Result<Outcome, CliError> {
        let place = match source {
            (Some(file), _) if !file.is_dir() && !file.starts_with("s3:") => {
                bucket.reject()?;
                return self.restore(file).await;
            }
            (_, Some(place)) => place,
            _ => return Err(CliError::Usage("to restore a full backup, use: radioctl restore --from PLACE".into())),
        };
        let (start, folder) = bucket.start(place)?;
        self.transfer("restore", TransferStart { is_restore: true, data_only, ..start }, folder).await
    }

    async fn transfer(
        &self,
        what: &'static str,
        start: TransferStart,
        folder: Option<ObjectFolder>,
    ) -> Result<Outcome, CliError> {
        let (bar, (responses, sent), mut object) = (progress::spinner(what), mpsc::channel(1), Vec::new());
        let first = TransferInput { message: Some(transfer_input::Message::Start(start.clone())) };
        let input = tokio_stream::StreamExt::chain(tokio_stream::once(first), ReceiverStream::new(sent));
        let mut messages =
            self.call_keep(what, self.timeout, async |mut keep: Keep| keep.transfer(input).await).await?;
        loop {
            let request = match next_message(&mut messages, what).await?.message {
                Some(Message::Result(result)) => return Ok(self.transfer_outcome(&start, &result)),
                Some(Message::Progress(step)) => {
                    progress::step(&bar, step);
                    continue;
                }
                Some(Message::Put(chunk)) if chunk.has_more => {
                    object.extend_from_slice(&chunk.data);
                    continue;
                }
                request => request,
            };
            let (folder, data) = (folder.clone(), std::mem::take(&mut object));
            let done = timeout(STEP_TIMEOUT, spawn_blocking(move || execute(folder, request, data))).await;
            let done = done.map_err(io::Error::from).and_then(|joined| joined?);
            let (more, error) = done.map_or_else(|error| (Vec::new(), error.to_string()), |more| (more, String::new()));
            for response in more.into_iter().chain([FolderResponse { error, ..FolderResponse::default() }]) {
                let input = TransferInput { message: Some(transfer_input::Message::Response(response)) };
                // If the daemon has stopped reading, its next message says why.
                if !matches!(timeout(STEP_TIMEOUT, responses.send(input)).await, Ok(Ok(()))) {
                    break;
                }
            }
        }
    }

    fn transfer_outcome(&self, start: &TransferStart, result: &TransferResult) -> Outcome {
        let exit = if result.problems.is_empty() { Exit::Ok } else { Exit::Failed };
        let to_json = || json::Transfer::new(&start.place, result.clone());
        Outcome { exit, ..self.format_outcome(|| render::transferred(start, result, self.style), to_json) }
    }
}

/// Executes one of the daemon's requests, and returns all messages of the response but the last. Blocks.
fn execute(
    folder: Option<ObjectFolder>,
    request: Option<Message>,
    mut data: Vec<u8>,
) -> io::Result<Vec<FolderResponse>> {
    let part = |entries, data| FolderResponse { entries, data, has_more: true, error: String::new() };
    match folder.zip(request) {
        Some((folder, Message::List(key))) => {
            let entries: Vec<_> =
                folder.list(&key)?.into_iter().map(|(name, bytes)| FolderEntry { name, bytes }).collect();
            Ok(entries.chunks(ENTRIES_PER_MESSAGE).map(|entries| part(entries.to_vec(), Bytes::new())).collect())
        }
        Some((folder, Message::Get(key))) => {
            let data = Bytes::from(folder.get(&key)?);
            Ok(data.chunks(CHUNK_BYTES).map(|chunk| part(Vec::new(), data.slice_ref(chunk))).collect())
        }
        Some((folder, Message::Put(last))) => {
            data.extend_from_slice(&last.data);
            create_parents(&folder.0)?;
            folder.put(&last.key, &data).map(|()| Vec::new())
        }
        Some((folder, Message::Delete(key))) => folder.delete(&key).map(|()| Vec::new()),
        _ => Err(io::Error::other("radioctl does not know the daemon's request; use the same version of both")),
    }
}

/// Creates the missing folders above a backup with the usual permissions. Only the backup itself is private: the daemon's
/// user may have to pass through them to reach the nightly backup.
fn create_parents(backup: &Path) -> io::Result<()> {
    let Some(parent) = backup.parent() else { return Ok(()) };
    fs::create_dir_all(parent).map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", parent.display())))
}
