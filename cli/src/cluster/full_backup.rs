//! `backup --to`, its subcommands, and `restore --from`. The daemon does the work. radioctl reads and writes a folder for
//! it, so the folder needs only the permissions of the user who runs the command.

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};

use autoradio_machine::Setting;
use autoradio_proto::admin::ListSettingsRequest;
use autoradio_proto::keep::{
    FolderEntry, FolderResponse, ResetBackupRequest, Selection, TransferInput, TransferResult, TransferStart,
    selection, transfer_input, transfer_output::Message,
};
use autoradio_runtime::object_folder::{CHUNK_BYTES, ObjectFolder};
use autoradio_text::sanitize;
use bytes::Bytes;
use tokio::{sync::mpsc, task::spawn_blocking, time::timeout};
use tokio_stream::wrappers::ReceiverStream;

use super::{
    json,
    members_and_backups::{Keep, next_message},
    render,
};
use crate::base::{
    calendar::Calendar,
    error::{CliError, Effect},
    exit::Exit,
    output::progress,
    session::{Admin, Outcome, Session, login},
};

/// The most names in one message. A name has at most 255 bytes.
const ENTRIES_PER_MESSAGE: usize = 1_000;
/// How long the folder may take for one request, and the daemon for taking one response.
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const S3: &str = "s3://";

const RESTORE_HELP: &str = "\
An ITEM is a name, a folder of tracks, or a kind: mounts, djs, shows, episodes, uploads, playlists, tracks, files, dns, \
aliases, settings, history or recordings. KIND:NAME limits a name to one kind, as in show:Jazz. A mount includes its DJs, \
shows, aliases and own music, and a show includes its episodes.";

#[derive(Debug, clap::Subcommand)]
pub(crate) enum DataCommand {
    /// Write a backup of the configuration to standard output, or a full backup with --to
    #[command(args_conflicts_with_subcommands = true)]
    Backup {
        #[command(subcommand)]
        command: Option<BackupCommand>,
        /// Save the configuration, files, music, history and recordings in this folder or at s3://BUCKET/PREFIX. Only what is new is copied
        #[arg(long, value_name = "PLACE")]
        to: Option<PathBuf>,
        /// Also read everything that the backup already has, and replace what is damaged
        #[arg(long, requires = "to")]
        verify: bool,
        #[command(flatten)]
        bucket: BucketOptions,
    },
    /// Create a new cluster from a backup, or add what a running cluster lacks from a full backup
    #[command(after_help = RESTORE_HELP)]
    Restore {
        /// A backup of the configuration, or - for standard input; run this on a node that is not in a cluster
        #[arg(required_unless_present = "from")]
        file: Option<PathBuf>,
        /// The folder or s3://BUCKET/PREFIX of a full backup
        #[arg(long, value_name = "PLACE", conflicts_with = "file")]
        from: Option<PathBuf>,
        #[command(flatten)]
        choice: RestoreChoice,
        #[command(flatten)]
        bucket: BucketOptions,
    },
    /// Delete expired recordings, episodes, history and items of the bin now, instead of 24 hours after a shorter retention time or a jump of the clock
    DeleteExpired {
        /// Delete the data; without this option, the command only lists it
        #[arg(long)]
        confirm: bool,
    },
    /// Erase all listener sessions on all nodes now; earlier days keep their totals
    EraseSessions {
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum BackupCommand {
    /// List the runs that a full backup has kept
    List {
        /// The folder or s3://BUCKET/PREFIX of the backup [default: the setting backup]
        #[arg(value_name = "PLACE")]
        place: Option<PathBuf>,
        /// The same as PLACE
        #[arg(long, value_name = "PLACE", conflicts_with = "place")]
        from: Option<PathBuf>,
        #[command(flatten)]
        bucket: BucketOptions,
    },
    /// Accept that a place has lost its backup, so that the next run starts a new one there
    Reset {
        /// The folder or s3://BUCKET/PREFIX [default: the setting backup]
        #[arg(value_name = "PLACE")]
        place: Option<PathBuf>,
    },
}

/// The options that choose what a restore brings back.
#[derive(Debug, clap::Args)]
#[command(about = None, long_about = None)]
pub(crate) struct RestoreChoice {
    /// In a running cluster, restore only the history, the recordings and missing audio, and no mounts, files or settings
    #[arg(long, requires = "from", conflicts_with_all = ["file", "only", "except"])]
    data_only: bool,
    /// The run to restore: its number from backup list, a date, or a time such as 3d or "2026-12-27 14:00", which chooses the last run until then [default: the newest]
    #[arg(long, value_name = "RUN", requires = "from", conflicts_with = "file")]
    at: Option<String>,
    /// Restore only this item (can be repeated)
    #[arg(long, value_name = "ITEM", requires = "from", conflicts_with = "file")]
    only: Vec<String>,
    /// Leave this item out (can be repeated)
    #[arg(long, value_name = "ITEM", requires = "from", conflicts_with = "file")]
    except: Vec<String>,
    /// Only show what would be restored and skipped
    #[arg(long, requires = "from", conflicts_with = "file")]
    dry_run: bool,
}

/// How to reach the bucket of a full backup. The defaults are the cluster's settings `backup-*`, and then `archive-*`.
#[derive(Debug, Default, clap::Args)]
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
    pub(crate) async fn data(&self, command: &DataCommand) -> Result<Outcome, CliError> {
        match command {
            DataCommand::Backup { command: Some(command), .. } => self.backup_command(command).await,
            DataCommand::Backup { command: None, to, verify, bucket } => {
                self.backup_to(to.as_deref(), *verify, bucket).await
            }
            DataCommand::Restore { file, from, choice, bucket } => {
                self.restore_from(file.as_deref(), from.as_deref(), choice, bucket).await
            }
            DataCommand::DeleteExpired { confirm } => self.delete_expired(*confirm).await,
            DataCommand::EraseSessions { .. } => self.erase_sessions().await,
        }
    }

    async fn backup_to(&self, to: Option<&Path>, verify: bool, bucket: &BucketOptions) -> Result<Outcome, CliError> {
        let Some(place) = to else {
            bucket.reject()?;
            return self.backup().await;
        };
        let (start, folder) = bucket.start(place)?;
        let start = TransferStart { verify, ..start };
        Ok(self.transfer_outcome(&start, &self.transfer("backup", &start, folder).await?))
    }

    async fn backup_command(&self, command: &BackupCommand) -> Result<Outcome, CliError> {
        match command {
            BackupCommand::List { place, from, bucket } => {
                let (start, folder) = bucket.start(&self.place_or_nightly(place.as_ref().or(from.as_ref())).await?)?;
                let selection = Some(Selection { lists_runs: true, ..Selection::default() });
                let start = TransferStart { selection, ..start };
                let (runs, calendar) =
                    (self.transfer("backup list", &start, folder).await?.runs, self.any_calendar().await?);
                let to_text = || render::backup_runs(&start.place, &runs, &calendar, self.style);
                Ok(self.format_outcome(to_text, || json::backup_runs(&start.place, &runs)))
            }
            BackupCommand::Reset { place } => {
                let place = BucketOptions::default().start(&self.place_or_nightly(place.as_ref()).await?)?.0.place;
                let request = ResetBackupRequest { place: place.clone() };
                self.call_keep("backup reset", self.timeout, async |mut keep: Keep| keep.reset_backup(request).await)
                    .await?;
                let to_text = || format!("The next run may start a new backup in {}.\n", sanitize::line(&place));
                Ok(self.format_outcome(to_text, || serde_json::json!({"reset": place})))
            }
        }
    }

    async fn place_or_nightly(&self, place: Option<&PathBuf>) -> Result<PathBuf, CliError> {
        if let Some(place) = place {
            return Ok(place.clone());
        }
        let call = async |mut admin: Admin| admin.list_settings(ListSettingsRequest {}).await;
        let settings = self.call("read the setting backup", Effect::Reads, call).await?.settings;
        let nightly = settings.into_iter().find(|it| it.name == Setting::Backup.name() && !it.value.is_empty());
        let none = || {
            CliError::Usage("this cluster has no nightly backup; add the backup's folder or s3://BUCKET/PREFIX".into())
        };
        nightly.map(|setting| setting.value.into()).ok_or_else(none)
    }

    /// The cluster's calendar, or that of UTC if the node is not part of a cluster.
    async fn any_calendar(&self) -> Result<Calendar, CliError> {
        match self.calendar("read the time zone").await {
            Err(CliError::Rejected { .. }) => Ok(Calendar::utc()),
            result => Ok(result?.1),
        }
    }

    /// `None` for the whole of the newest run.
    async fn selection(&self, choice: &RestoreChoice) -> Result<Option<Selection>, CliError> {
        let run = match choice.at.as_deref().map(|text| (text, text.trim().parse())) {
            None => None,
            Some((_, Ok(number))) => Some(selection::Run::Number(number)),
            Some((text, Err(_))) => Some(selection::Run::UntilMs(self.any_calendar().await?.parse_end_ms(text)?)),
        };
        let (only, except) = (choice.only.clone(), choice.except.clone());
        let selection = Selection { run, only, except, dry_run: choice.dry_run, lists_runs: false };
        Ok(Some(selection).filter(|it| *it != Selection::default()))
    }

    async fn restore_from(
        &self,
        file: Option<&Path>,
        from: Option<&Path>,
        choice: &RestoreChoice,
        bucket: &BucketOptions,
    ) -> Result<Outcome, CliError> {
        let place = match (file, from) {
            (Some(file), _) if !file.is_dir() && !file.starts_with("s3:") => {
                bucket.reject()?;
                return self.restore(file).await;
            }
            (_, Some(place)) => place,
            _ => return Err(CliError::Usage("to restore a full backup, use: radioctl restore --from PLACE".into())),
        };
        let (start, folder) = bucket.start(place)?;
        let (selection, data_only) = (self.selection(choice).await?, choice.data_only);
        let start = TransferStart { is_restore: true, data_only, wants_items: true, selection, ..start };
        Ok(self.transfer_outcome(&start, &self.transfer("restore", &start, folder).await?))
    }

    async fn transfer(
        &self,
        what: &'static str,
        start: &TransferStart,
        folder: Option<ObjectFolder>,
    ) -> Result<TransferResult, CliError> {
        let (bar, (responses, sent), mut object) = (progress::spinner(what), mpsc::channel(1), Vec::new());
        let first = TransferInput { message: Some(transfer_input::Message::Start(start.clone())) };
        let input = tokio_stream::StreamExt::chain(tokio_stream::once(first), ReceiverStream::new(sent));
        let mut messages =
            self.call_keep(what, self.timeout, async |mut keep: Keep| keep.transfer(input).await).await?;
        loop {
            let request = match next_message(&mut messages, what).await?.message {
                Some(Message::Result(result)) => return Ok(result),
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
