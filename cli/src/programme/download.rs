//! The `download` commands.

use std::time::Duration;

use autoradio_proto::admin::{
    DownloadRequest, DownloadSettings, ListDownloadsRequest, PutDownloadReply, PutDownloadRequest,
    downloads_client::DownloadsClient,
};
use autoradio_text::sanitize;
use clap::Subcommand;
use serde_json::json;

use super::render;
use crate::base::{
    calendar::Calendar,
    error::{CliError, Effect},
    exit::Exit,
    options::{Clear, Options},
    session::{Connection, Outcome, Session},
    url_argument::read_url,
};

type Downloads = DownloadsClient<Connection>;

/// Time added to the timeout of a call that checks a URL. The node waits less than a minute for the file.
const CHECK_TIME: Duration = Duration::from_secs(60);

/// Subcommands of `download`.
#[derive(Debug, Subcommand)]
pub(crate) enum DownloadCommand {
    /// Fetch a track from a URL or a podcast feed, now and on a schedule
    Add {
        /// The track's path in the library, such as News/latest.mp3
        path: String,
        /// An audio file or a podcast feed. To keep a password off the command line, pass - and write the URL to
        /// standard input
        url: String,
        /// The mount that the track belongs to [default: all mounts share it]
        #[arg(long)]
        mount: Option<String>,
        #[command(flatten)]
        settings: Options<DownloadSettings>,
    },
    /// Change a download; omitted settings keep their values. With --url -, the URL is read from standard input
    Edit {
        /// The track's path, or the download's id
        download: String,
        #[command(flatten)]
        settings: Options<DownloadSettings, true>,
        #[command(flatten)]
        clear: Clear<DownloadSettings>,
    },
    /// List the downloads, the age of their files, and their errors
    List,
    /// Check the URL now; exits with code 1 if that fails
    Run {
        /// The track's path, or the download's id
        download: String,
    },
    /// Stop fetching a track; it stays in the library, and no longer becomes stale
    Delete {
        /// The track's path, or the download's id
        download: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

impl Session {
    pub(crate) async fn download(&self, command: &DownloadCommand) -> Result<Outcome, CliError> {
        match command {
            DownloadCommand::Add { path, url, mount, settings } => {
                let settings =
                    DownloadSettings { path: Some(path.clone()), url: Some(read_url(url)?), ..settings.to_wire() };
                let mount = mount.clone().unwrap_or_default();
                let request = PutDownloadRequest { mount, settings: Some(settings), ..PutDownloadRequest::default() };
                self.put_download(format!("download add {path}"), request).await
            }
            DownloadCommand::Edit { download, settings, clear } => {
                if download.is_empty() {
                    return Err(CliError::Usage("give the path of the download to change".into()));
                }
                settings.check_edit(false, &clear.names()).map_err(CliError::Usage)?;
                let mut settings = settings.to_wire();
                settings.url = settings.url.as_deref().map(read_url).transpose()?;
                let (settings, clear) = (Some(settings), clear.names());
                let request = PutDownloadRequest { download: download.clone(), mount: String::new(), settings, clear };
                self.put_download(format!("download edit {download}"), request).await
            }
            DownloadCommand::List => {
                let call = async |mut downloads: Downloads| downloads.list_downloads(ListDownloadsRequest {}).await;
                let downloads = self.call("download list", Effect::Reads, call).await?.downloads;
                let (_, calendar) = self.calendar("download list").await?;
                let to_text = || render::downloads(&downloads, &calendar, self.style);
                Ok(self.format_outcome(to_text, || json!({"downloads": downloads})))
            }
            DownloadCommand::Run { download } => {
                let (what, request) =
                    (format!("download run {download}"), DownloadRequest { download: download.clone() });
                let call = async |mut downloads: Downloads| downloads.run_download(request).await;
                let (_, calendar) = self.calendar(&what).await?;
                let reply = self.with_check_time().call(&what, Effect::Changes, call).await?;
                let has_failed = reply.download.as_ref().is_some_and(|download| !download.error.is_empty());
                let outcome = self.checked_download(what, reply, &calendar)?;
                Ok(Outcome { exit: if has_failed { Exit::Failed } else { Exit::Ok }, ..outcome })
            }
            DownloadCommand::Delete { download, .. } => {
                let request = DownloadRequest { download: download.clone() };
                let call = async |mut downloads: Downloads| downloads.delete_download(request).await;
                let deleted = self.call(&format!("download delete {download}"), Effect::Changes, call).await?;
                let path = deleted.settings.and_then(|settings| settings.path).unwrap_or_default();
                let track = if deleted.track.is_empty() { "" } else { " Its track stays in the library." };
                let to_text = || format!("Deleted the download {}.{track}\n", sanitize::line(&path));
                Ok(self.format_outcome(to_text, || json!({"deleted": path})))
            }
        }
    }

    fn with_check_time(&self) -> Self {
        Self { timeout: self.timeout + CHECK_TIME, ..self.clone() }
    }

    async fn put_download(&self, what: String, request: PutDownloadRequest) -> Result<Outcome, CliError> {
        let call = async |mut downloads: Downloads| downloads.put_download(request).await;
        let (_, calendar) = self.calendar(&what).await?;
        let reply = self.with_check_time().call(&what, Effect::Changes, call).await?;
        self.checked_download(what, reply, &calendar)
    }

    fn checked_download(
        &self,
        what: String,
        reply: PutDownloadReply,
        calendar: &Calendar,
    ) -> Result<Outcome, CliError> {
        let PutDownloadReply { download, warnings } = reply;
        let download = download.ok_or(CliError::Incomplete { what, lacks: "the download" })?;
        self.warn(&warnings)?;
        let to_json = || json!({"download": download, "warnings": warnings});
        Ok(self.format_outcome(|| render::download(&download, calendar), to_json))
    }
}
