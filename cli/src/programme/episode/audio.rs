//! Uploads and downloads the audio of episodes and broadcasts.

use std::{
    io::{self, IsTerminal, Write},
    path::Path,
};

use autoradio_proto::admin::{ReadShowAudioRequest, UploadShowAudioReply, UploadShowAudioRequest};
use serde_json::json;
use tokio::time::Instant;
use tonic::{Response, Status};

use super::{EpisodeName, Episodes, describe};
use crate::{
    base::{
        error::{CliError, Effect},
        exit::Exit,
        output::progress,
        session::{Outcome, RpcClient, Session},
    },
    programme::{
        library::{CHUNK_TIMEOUT, Chunk, Destination, Transfer, TransferError},
        render,
    },
};

impl Destination for UploadShowAudioRequest {
    type Client = Episodes;
    type Reply = UploadShowAudioReply;

    fn command(&self) -> String {
        if self.new_episode.is_some() {
            return format!("episode add {} {}", self.mount, self.show);
        }
        let parts = [&self.mount, &self.show, &self.broadcast].map(String::clone);
        describe(if self.is_episode { "replace" } else { "upload" }, &parts)
    }

    async fn send(&self, client: &mut Episodes, chunk: Chunk) -> Result<Response<Self::Reply>, Status> {
        let Chunk { bytes, key, offset, data } = chunk;
        client.upload_show_audio(Self { bytes, key, offset, data, ..self.clone() }).await
    }

    fn progress(reply: &Self::Reply) -> (&str, u64) {
        (&reply.state, reply.offset)
    }
}

impl Session {
    /// Sends a file for the purpose that the request names. Returns the final reply, and the warnings that it printed.
    pub(super) async fn send_show_audio(
        &self,
        purpose: UploadShowAudioRequest,
        file: &Path,
    ) -> Result<(UploadShowAudioReply, Vec<String>), CliError> {
        let unreadable = |reason: String| CliError::Usage(format!("cannot read {}: {reason}", file.display()));
        let metadata = tokio::fs::metadata(file).await.map_err(|error| unreadable(error.to_string()))?;
        if !metadata.is_file() {
            return Err(unreadable("it is not a regular file".into()));
        }
        let name = file.file_name().unwrap_or_default().to_string_lossy().replace(char::is_control, " ");
        let destination = UploadShowAudioRequest { name, ..purpose };
        let (what, bytes) = (destination.command(), metadata.len());
        let mut client = Episodes::on(self.connect(Instant::now() + self.timeout).await?);
        let (session, bar) =
            (Self { timeout: self.timeout.max(CHUNK_TIMEOUT), ..self.clone() }, progress::spinner("Uploading"));
        let show_progress = |done| {
            if done < bytes {
                progress::bytes(&bar, done, bytes)
            } else {
                progress::set_spinner(&bar, "Checking the audio")
            }
        };
        let result =
            Transfer { session: &session, client: &mut client, destination, file, bytes }.run(&show_progress).await;
        bar.finish_and_clear();
        let reply = result.map_err(|error| match error {
            TransferError::File(reason) => {
                CliError::Rejected { what: what.clone(), status: Status::invalid_argument(reason) }
            }
            TransferError::Node(error) => *error,
        })?;
        let warnings = Vec::from_iter(Some(reply.warning.clone()).filter(|warning| !warning.is_empty()));
        self.warn(&warnings)?;
        Ok((reply, warnings))
    }

    pub(super) async fn upload_show_audio(
        &self,
        [mount, show, broadcast]: [String; 3],
        file: &Path,
        is_episode: bool,
    ) -> Result<Outcome, CliError> {
        let purpose = UploadShowAudioRequest { mount, show, broadcast, is_episode, ..Default::default() };
        let what = purpose.command();
        let (reply, warnings) = self.send_show_audio(purpose, file).await?;
        match (reply.episode, reply.upload) {
            (Some(episode), _) => Ok(self.one_episode(&episode, &warnings)),
            (_, Some(upload)) => Ok(self.format_outcome(
                || render::upload("Uploaded", &upload),
                || json!({"upload": upload, "warnings": warnings}),
            )),
            _ => Err(CliError::Incomplete { what, lacks: "the file" }),
        }
    }

    pub(super) async fn get_episode(&self, name: &EpisodeName, untrimmed: bool) -> Result<Outcome, CliError> {
        if io::stdout().is_terminal() {
            return Err(CliError::Usage("the output is audio: redirect it to a file, as in > show.mp3".into()));
        }
        let (what, episode) = (describe("get", &name.parts()), self.find_episode("get", name).await?);
        let audio = if untrimmed { "untrimmed" } else { "episode" }.into();
        let mut request = ReadShowAudioRequest {
            mount: episode.mount,
            show: episode.show_id,
            broadcast: episode.id,
            audio,
            offset: 0,
        };
        let (mut client, mut version) = (Episodes::on(self.connect(Instant::now() + self.timeout).await?), None);
        loop {
            let (deadline, call) =
                (Instant::now() + self.timeout.max(CHUNK_TIMEOUT), client.read_show_audio(request.clone()));
            let part = self.await_response(&what, Effect::Reads, deadline, call).await?;
            if *version.get_or_insert_with(|| part.version.clone()) != part.version {
                return Err(CliError::Rejected { what, status: Status::aborted("the audio has changed; try again") });
            } else if part.data.is_empty() {
                io::stdout().flush().map_err(CliError::Output)?;
                return Ok(Outcome { text: String::new(), exit: Exit::Ok });
            }
            io::stdout().write_all(&part.data).map_err(CliError::Output)?;
            request.offset += part.data.len() as u64;
        }
    }
}
