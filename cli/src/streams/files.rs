//! Commands that manage the files used as fallbacks, intros and covers.

use std::path::{Path, PathBuf};

use autoradio_proto::admin::{DeleteFileRequest, FileInfo, ListFilesRequest, PutFileRequest};
use autoradio_text::{sanitize, shell};
use clap::Subcommand;
use serde_json::json;
use tokio::{fs::File, io::AsyncReadExt, time::Instant};

use super::render;
use crate::base::{
    confirm, consent,
    error::{CliError, Effect},
    session::{Admin, Outcome, Session},
};

/// The largest upload chunk that a node accepts.
const CHUNK_BYTES: u64 = 256 << 10;

/// The file commands.
#[derive(Debug, Subcommand)]
pub(crate) enum FileCommand {
    /// Upload a file for use with --fallback, --intro or --cover file:NAME, or replace one
    #[command(name = "put-file", after_help = "Example: radioctl put-file night.flac", arg = consent::yes())]
    Put {
        /// MP3, AAC, M4A, Ogg, FLAC, WAV, AIFF, MP4, Matroska, WebM or MPEG-TS, up to 64 MiB; or a PNG, JPEG or WebP cover, up to 2 MiB
        file: PathBuf,
        /// Name to store the file under [default: the file's name]
        #[arg(long)]
        name: Option<String>,
    },
    /// List the files and the mounts that use them
    #[command(name = "list-files", after_help = "Example: radioctl list-files")]
    List,
    /// Delete a file that no mount uses
    #[command(name = "delete-file", after_help = "Example: radioctl delete-file night.flac")]
    Delete {
        /// The file's name, as shown by list-files
        name: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

impl Session {
    pub(crate) async fn file(&self, command: &FileCommand) -> Result<Outcome, CliError> {
        match command {
            FileCommand::Put { file, name } => {
                let default_name = file.file_name().unwrap_or_default().to_string_lossy();
                let name = name.as_deref().unwrap_or(&default_name);
                if self.can_ask() && self.list_files().await?.iter().any(|it| it.name == name) {
                    let name = sanitize::line(name);
                    let question = format!("{name} exists. Replace it for good, wherever it is used?");
                    confirm::ask(format!("put-file {name}"), &question, false)?;
                }
                self.put_file(file, name).await
            }
            FileCommand::List => {
                let files = self.list_files().await?;
                let one =
                    |it: &FileInfo| json!({"name": it.name, "bytes": it.bytes, "mounts": it.mounts, "ready": it.ready});
                let to_json = || json!({"files": files.iter().map(one).collect::<Vec<_>>()});
                Ok(self.format_outcome(|| render::files(&files, self.style), to_json))
            }
            FileCommand::Delete { name, .. } => {
                let call = async |mut admin: Admin| admin.delete_file(DeleteFileRequest { name: name.clone() }).await;
                self.call(&format!("delete-file {name}"), Effect::Changes, call).await?;
                Ok(self.format_outcome(|| format!("Deleted {}.\n", sanitize::line(name)), || json!({"deleted": name})))
            }
        }
    }

    async fn list_files(&self) -> Result<Vec<FileInfo>, CliError> {
        let call = async |mut admin: Admin| admin.list_files(ListFilesRequest {}).await;
        Ok(self.call("list-files", Effect::Reads, call).await?.files)
    }

    /// Uploads a file in chunks. The timeout applies to each chunk separately.
    pub(crate) async fn put_file(&self, path: &Path, name: &str) -> Result<Outcome, CliError> {
        let unreadable = |error: std::io::Error| CliError::File { path: path.into(), reason: error.to_string() };
        let mut file = File::open(path).await.map_err(unreadable)?;
        let total_bytes = file.metadata().await.map_err(unreadable)?.len();
        let mut admin = Admin::new(self.connect(Instant::now() + self.timeout).await?);
        let (what, mut upload) = (format!("put-file {name}"), 0);
        let mut option = "--add-fallback";
        for offset_bytes in (0..total_bytes.div_ceil(CHUNK_BYTES).max(1)).map(|chunk| chunk * CHUNK_BYTES) {
            let mut data = vec![0; usize::try_from(CHUNK_BYTES.min(total_bytes - offset_bytes)).unwrap_or_default()];
            file.read_exact(&mut data).await.map_err(unreadable)?;
            if offset_bytes == 0 && autoradio_media::sniff::image_type(&data).is_some() {
                option = "--cover";
            }
            let request = PutFileRequest { name: name.into(), upload, offset_bytes, total_bytes, data: data.into() };
            // Only the last chunk stores the file.
            let effect = if offset_bytes + CHUNK_BYTES < total_bytes { Effect::Reads } else { Effect::Changes };
            upload = self
                .await_response(&what, effect, Instant::now() + self.timeout, admin.put_file(request))
                .await?
                .upload;
        }
        let (shown, value) = (sanitize::line(name), shell::quote(format_args!("file:{name}")));
        let to_text = || format!("Uploaded {shown}. To use it: radioctl edit-mount MOUNT {option} {value}\n");
        Ok(self.format_outcome(to_text, || json!({"file": {"name": name, "bytes": total_bytes}})))
    }
}
