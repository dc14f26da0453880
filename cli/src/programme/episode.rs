//! The `episode` commands.

mod audio;
mod details;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use autoradio_proto::admin::{
    DeleteUploadRequest, EditEpisodeRequest, EpisodeEdit, EpisodeInfo, ListEpisodesReply, ListEpisodesRequest,
    ListUploadsReply, ListUploadsRequest, episodes_client::EpisodesClient,
};
use autoradio_text::sanitize;
use clap::{Args, Subcommand};
use serde_json::json;

use self::details::Details;
use super::{render, show::ShowName};
use crate::{
    base::{
        confirm, consent,
        duration::parse_position_ms,
        error::{CliError, Effect},
        session::{Connection, Outcome, Session},
    },
    undo::Purge,
};

type Episodes = EpisodesClient<Connection>;

/// The minimum timeout of a trim, which copies the whole episode.
const TRIM_TIMEOUT: Duration = Duration::from_secs(600);

/// Subcommands of `episode`.
#[derive(Debug, Subcommand)]
pub(crate) enum EpisodeCommand {
    /// List the episodes, newest first
    List(Selection),
    /// Print an episode's state, trim and chapters
    #[command(visible_alias = "show")]
    Info(EpisodeName),
    /// Write an episode's audio to standard output
    Get {
        #[command(flatten)]
        name: EpisodeName,
        /// Write the audio as it is without its trim
        #[arg(long)]
        untrimmed: bool,
    },
    /// Upload an episode that has no broadcast
    Add {
        #[command(flatten)]
        show: ShowName,
        /// The audio file. Its name is the default title
        file: PathBuf,
        #[command(flatten)]
        details: Details,
    },
    /// Change an episode's title, description, number or cover
    Edit {
        #[command(flatten)]
        name: EpisodeName,
        #[command(flatten)]
        details: Details,
        /// Remove its own cover
        #[arg(long, conflicts_with = "cover")]
        no_cover: bool,
    },
    /// Move an episode to the bin
    Delete {
        #[command(flatten)]
        name: EpisodeName,
        #[command(flatten)]
        purge: Purge,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Cut off an episode's start or end
    #[command(group = clap::ArgGroup::new("positions").required(true).multiple(true))]
    Trim {
        #[command(flatten)]
        name: EpisodeName,
        /// The new start, as a position in the untrimmed audio, such as 45s or 2:30
        #[arg(long, visible_alias = "from", group = "positions", value_name = "POSITION", value_parser = parse_position_ms)]
        start: Option<u64>,
        /// The new end, as a position in the untrimmed audio, such as 1:58:00
        #[arg(long, visible_alias = "until", group = "positions", value_name = "POSITION", value_parser = parse_position_ms)]
        end: Option<u64>,
        /// Return to the untrimmed audio
        #[arg(long, group = "positions", conflicts_with_all = ["start", "end"])]
        undo: bool,
    },
    /// Replace an episode's audio with a file, or give a past broadcast an episode
    #[command(arg = consent::yes())]
    Replace {
        #[command(flatten)]
        name: EpisodeName,
        /// The audio file
        file: PathBuf,
    },
    /// Take an episode off the public page, the feed and the repeats
    Withdraw(EpisodeName),
    /// Undo the withdrawal of an episode
    Restore(EpisodeName),
    /// Upload the file that plays during a coming broadcast
    Upload {
        #[command(flatten)]
        name: UploadName,
        /// The audio file
        file: PathBuf,
    },
    /// List the files that were uploaded for broadcasts
    Uploads(Selection),
    /// Delete the file that was uploaded for a broadcast
    #[command(arg = consent::yes())]
    DeleteUpload(UploadName),
}

/// The arguments that narrow a listing.
#[derive(Debug, Args)]
pub(crate) struct Selection {
    /// The mount [default: all mounts]
    mount: Option<String>,
    /// The show's name or id [default: all shows]
    show: Option<String>,
}

/// The arguments that name an episode.
#[derive(Debug, Args)]
pub(crate) struct EpisodeName {
    #[command(flatten)]
    show: ShowName,
    /// The episode's id, its date such as 2027-01-05, "latest", or guid:GUID
    episode: String,
}

/// The arguments that name a coming broadcast.
#[derive(Debug, Args)]
pub(crate) struct UploadName {
    #[command(flatten)]
    show: ShowName,
    /// The broadcast's date such as 2027-01-05, or "next"; add its time if the show has several on that day
    date: String,
}

impl Selection {
    fn parts(&self) -> [String; 2] {
        [&self.mount, &self.show].map(|part| part.clone().unwrap_or_default())
    }
}

impl EpisodeName {
    fn parts(&self) -> [String; 3] {
        [&self.show.mount, &self.show.show, &self.episode].map(String::clone)
    }
}

impl UploadName {
    fn parts(&self) -> [String; 3] {
        [&self.show.mount, &self.show.show, &self.date].map(String::clone)
    }
}

impl Session {
    pub(crate) async fn episode(&self, command: &EpisodeCommand) -> Result<Outcome, CliError> {
        let withdrawal = |withdrawn| EpisodeEdit { withdrawn: Some(withdrawn), ..EpisodeEdit::default() };
        match command {
            EpisodeCommand::List(selection) => self.list_episodes(selection).await,
            EpisodeCommand::Info(name) => self.find_episode("info", name).await.map(|it| self.one_episode(&it, &[])),
            EpisodeCommand::Get { name, untrimmed } => self.get_episode(name, *untrimmed).await,
            EpisodeCommand::Add { show, file, details } => self.add_episode(show, file, details).await,
            EpisodeCommand::Edit { name, details, no_cover } => self.describe_episode(name, details, *no_cover).await,
            EpisodeCommand::Delete { name, purge, yes } => self.delete_episode(name, *purge, *yes).await,
            EpisodeCommand::Trim { name, start, end, undo } => {
                let [trim_start_ms, trim_end_ms] = [start, end].map(|ms| ms.or(undo.then_some(0)));
                let session = Self { timeout: self.timeout.max(TRIM_TIMEOUT), ..self.clone() };
                session
                    .edit_episode("trim", name, EpisodeEdit { trim_start_ms, trim_end_ms, ..Default::default() })
                    .await
            }
            EpisodeCommand::Replace { name, file } => self.replace_episode(name, file).await,
            EpisodeCommand::Withdraw(name) => self.edit_episode("withdraw", name, withdrawal(true)).await,
            EpisodeCommand::Restore(name) => self.edit_episode("restore", name, withdrawal(false)).await,
            EpisodeCommand::Upload { name, file } => self.upload_show_audio(name.parts(), file, false).await,
            EpisodeCommand::Uploads(selection) => {
                let [mount, show] = selection.parts();
                let call = async |mut client: Episodes| client.list_uploads(ListUploadsRequest { mount, show }).await;
                let ListUploadsReply { uploads, timezone } = self.call("episode uploads", Effect::Reads, call).await?;
                let to_json = || json!({"uploads": uploads, "timezone": timezone});
                Ok(self.format_outcome(|| render::uploads(&uploads, &timezone, self.style), to_json))
            }
            EpisodeCommand::DeleteUpload(name) => {
                let (what, [mount, show, broadcast]) = (describe("delete-upload", &name.parts()), name.parts());
                if self.can_ask() {
                    confirm::ask(what.clone(), "Delete the broadcast's file for good?", false)?;
                }
                let request = DeleteUploadRequest { mount, show, broadcast };
                let call = async |mut client: Episodes| client.delete_upload(request).await;
                let deleted = self.call(&what, Effect::Changes, call).await?;
                Ok(self.format_outcome(|| render::upload("Deleted", &deleted), || json!({"deleted": deleted})))
            }
        }
    }

    async fn replace_episode(&self, name: &EpisodeName, file: &Path) -> Result<Outcome, CliError> {
        if self.can_ask() {
            match self.find_episode("replace", name).await {
                Ok(found) => {
                    let title = sanitize::line(&found.title);
                    let question = format!("Replace the audio of {title}? Its present audio is deleted for good.");
                    confirm::ask(describe("replace", &name.parts()), &question, false)?;
                }
                // The broadcast has no episode yet.
                Err(CliError::Rejected { status, .. }) if status.code() == tonic::Code::NotFound => {}
                Err(error) => return Err(error),
            }
        }
        self.upload_show_audio(name.parts(), file, true).await
    }

    async fn list_episodes(&self, selection: &Selection) -> Result<Outcome, CliError> {
        let ([mount, show], mut all) = (selection.parts(), Vec::new());
        loop {
            let offset = u32::try_from(all.len()).unwrap_or(u32::MAX);
            let request =
                ListEpisodesRequest { mount: mount.clone(), show: show.clone(), offset, ..Default::default() };
            let call = async |mut client: Episodes| client.list_episodes(request).await;
            let ListEpisodesReply { episodes, total, timezone } =
                self.call("episode list", Effect::Reads, call).await?;
            let is_last = episodes.is_empty() || all.len() + episodes.len() >= total as usize;
            all.extend(episodes);
            if is_last {
                let to_json = || json!({"episodes": all, "timezone": timezone});
                return Ok(self.format_outcome(|| render::episodes(&all, self.style), to_json));
            }
        }
    }

    async fn find_episode(&self, verb: &str, name: &EpisodeName) -> Result<EpisodeInfo, CliError> {
        let (what, [mount, show, episode]) = (describe(verb, &name.parts()), name.parts());
        if episode.is_empty() {
            return Err(CliError::Usage("give the episode's id, its date, or \"latest\"".into()));
        }
        let request = ListEpisodesRequest { mount, show, episode, ..ListEpisodesRequest::default() };
        let call = async |mut client: Episodes| client.list_episodes(request).await;
        let found = self.call(&what, Effect::Reads, call).await?.episodes.pop();
        found.ok_or(CliError::Incomplete { what, lacks: "the episode" })
    }

    async fn edit_episode(&self, verb: &str, name: &EpisodeName, edit: EpisodeEdit) -> Result<Outcome, CliError> {
        Ok(self.one_episode(&self.send_episode_edit(verb, name, edit).await?, &[]))
    }

    async fn send_episode_edit(
        &self,
        verb: &str,
        name: &EpisodeName,
        edit: EpisodeEdit,
    ) -> Result<EpisodeInfo, CliError> {
        let (what, [mount, show, episode]) = (describe(verb, &name.parts()), name.parts());
        let request = EditEpisodeRequest { mount, show, episode, edit: Some(edit) };
        let call = async |mut client: Episodes| client.edit_episode(request).await;
        self.call(&what, Effect::Changes, call).await
    }

    fn one_episode(&self, episode: &EpisodeInfo, warnings: &[String]) -> Outcome {
        self.format_outcome(|| render::episode(episode), || json!({"episode": episode, "warnings": warnings}))
    }
}

/// The command, for error messages.
fn describe(verb: &str, parts: &[String; 3]) -> String {
    format!("episode {verb} {}", parts.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn position_is_a_duration_or_a_clock_reading() {
        for (text, ms) in [("0", 0), ("45", 45_000), ("1.5s", 1_500), ("2:30", 150_000), ("1:58:00.5", 7_080_500)] {
            assert_eq!(parse_position_ms(text), Ok(ms), "{text}");
        }
        for wrong in ["", "-5", "1:", ":30", "1:2:3:4", "soon"] {
            assert!(parse_position_ms(wrong).is_err(), "{wrong}");
        }
    }
}
