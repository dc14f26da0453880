//! The commands that add, describe and delete episodes.

use std::path::{Path, PathBuf};

use autoradio_machine::COVER_BYTES_MAX;
use autoradio_proto::admin::{
    DeleteEpisodeRequest, EpisodeEdit, EpisodeInfo, SetEpisodeCoverRequest, UploadShowAudioRequest,
};
use autoradio_text::sanitize;
use bytes::Bytes;
use clap::Args;
use serde_json::json;
use tokio::io::AsyncReadExt;

use super::{EpisodeName, Episodes, describe};
use crate::{
    base::{
        calendar::{check_future, is_local},
        confirm,
        error::{CliError, Effect},
        session::{Outcome, Session},
    },
    programme::{library::CHUNK_TIMEOUT, show::ShowName},
    undo::Purge,
};

/// The options that describe an episode.
#[derive(Debug, Args)]
#[group(id = "details", multiple = true)]
pub(crate) struct Details {
    /// The title; "" selects the show's name and the date
    #[arg(long, value_name = "TEXT")]
    title: Option<String>,
    /// The description
    #[arg(long, value_name = "TEXT")]
    description: Option<String>,
    /// When an uploaded episode becomes public, such as "2027-01-05 18:00"; it may be in the past
    #[arg(long, value_name = "TIME", value_parser = check_future)]
    publish: Option<String>,
    /// The number of its season; 0 removes it
    #[arg(long, value_name = "NUMBER")]
    season: Option<u32>,
    /// The episode's number; 0 removes it
    #[arg(long, value_name = "NUMBER")]
    number: Option<u32>,
    /// The guid that it had at an earlier host, so that podcast apps do not download it again
    #[arg(long, value_name = "TEXT")]
    guid: Option<String>,
    /// Its own cover: a JPEG or PNG file of up to 2 MiB
    #[arg(long, value_name = "FILE")]
    cover: Option<PathBuf>,
}

async fn read_cover(path: &Path) -> Result<Bytes, CliError> {
    let unusable = |reason: String| CliError::Usage(format!("cannot use {} as a cover: {reason}", path.display()));
    let mut picture = Vec::new();
    let read =
        async { tokio::fs::File::open(path).await?.take(COVER_BYTES_MAX as u64 + 1).read_to_end(&mut picture).await };
    match read.await.map_err(|error| unusable(error.to_string()))? {
        bytes if bytes > COVER_BYTES_MAX => Err(unusable("it is larger than 2 MiB".into())),
        _ if !picture.starts_with(b"\x89PNG") && !picture.starts_with(b"\xff\xd8\xff") => {
            Err(unusable("it is not a JPEG or PNG picture".into()))
        }
        _ => Ok(picture.into()),
    }
}

impl Session {
    /// The edit and the cover. Reading the cover first keeps a wrong file from leaving half a change.
    async fn read_details(&self, what: &str, details: &Details) -> Result<(EpisodeEdit, Option<Bytes>), CliError> {
        let Details { title, description, publish, season, number, guid, cover } = details;
        let cover = match cover {
            Some(path) => Some(read_cover(path).await?),
            None => None,
        };
        let calendar = self.calendar_if(publish.as_deref().is_some_and(is_local), what).await?;
        let edit = EpisodeEdit {
            title: title.clone(),
            description: description.clone(),
            publish_ms: publish.as_deref().map(|time| calendar.parse_future_ms(time)).transpose()?,
            season: *season,
            number: *number,
            guid: guid.clone(),
            ..EpisodeEdit::default()
        };
        Ok((edit, cover))
    }

    async fn with_cover(
        &self,
        what: &str,
        episode: EpisodeInfo,
        cover: Option<Bytes>,
    ) -> Result<EpisodeInfo, CliError> {
        let Some(picture) = cover else { return Ok(episode) };
        let request =
            SetEpisodeCoverRequest { mount: episode.mount, show: episode.show_id, episode: episode.id, picture };
        let session = Self { timeout: self.timeout.max(CHUNK_TIMEOUT), ..self.clone() };
        session.call(what, Effect::Changes, async |mut client: Episodes| client.set_episode_cover(request).await).await
    }

    pub(super) async fn add_episode(
        &self,
        name: &ShowName,
        file: &Path,
        details: &Details,
    ) -> Result<Outcome, CliError> {
        let (mount, show) = (name.mount.clone(), name.show.clone());
        let what = format!("episode add {mount} {show}");
        let (edit, cover) = self.read_details(&what, details).await?;
        let purpose = UploadShowAudioRequest { mount, show, new_episode: Some(edit), ..Default::default() };
        let (reply, warnings) = self.send_show_audio(purpose, file).await?;
        let episode = reply.episode.ok_or_else(|| CliError::Incomplete { what: what.clone(), lacks: "the episode" })?;
        Ok(self.one_episode(&self.with_cover(&what, episode, cover).await?, &warnings))
    }

    pub(super) async fn describe_episode(
        &self,
        name: &EpisodeName,
        details: &Details,
        no_cover: bool,
    ) -> Result<Outcome, CliError> {
        let what = describe("edit", &name.parts());
        let (edit, cover) = self.read_details(&what, details).await?;
        if edit == EpisodeEdit::default() && cover.is_none() && !no_cover {
            return Err(CliError::Usage("give something to change, such as --title or --description".into()));
        }
        let episode = self.send_episode_edit("edit", name, edit).await?;
        Ok(self.one_episode(&self.with_cover(&what, episode, cover.or(no_cover.then(Bytes::new))).await?, &[]))
    }

    pub(super) async fn delete_episode(
        &self,
        name: &EpisodeName,
        purge: Purge,
        yes: bool,
    ) -> Result<Outcome, CliError> {
        let (what, found) = (describe("delete", &name.parts()), self.find_episode("delete", name).await?);
        let title = sanitize::line(&found.title);
        confirm::ask(what.clone(), &format!("Delete the episode {title} with its audio?{}", purge.warning()), yes)?;
        let request = DeleteEpisodeRequest { mount: found.mount, show: found.show_id, episode: found.id };
        let call = async |mut client: Episodes| client.delete_episode(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        let undo = self.after_deletion(&reply.bin_ids, purge).await?;
        Ok(self
            .format_outcome(|| format!("Deleted the episode {title}.\n{undo}"), || json!({"deleted": reply.deleted})))
    }
}
