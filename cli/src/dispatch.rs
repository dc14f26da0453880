//! Passes each command to its subject.

use std::future::ready;

use autoradio_proto::admin::StatusRequest;
use autoradio_text::sanitize;
use serde::Serialize;

use crate::{
    args::Command,
    base::{
        error::{CliError, Effect},
        session::{Admin, Boxed, Outcome, Session},
    },
};

const SEND_NEEDS_NO_SESSION: &str = "send uses a node's HTTP port, not the admin API";

/// JSON output of `version`.
#[derive(Debug, Serialize)]
struct Version {
    version: &'static str,
    /// The commit that radioctl was built from.
    commit: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    node_version: Option<String>,
}

impl Session {
    pub(crate) fn run<'a>(&'a self, command: &'a Command) -> Boxed<'a, Result<Outcome, CliError>> {
        match command {
            Command::Status(args) => Box::pin(self.status(args)),
            Command::Diagnosis(command) => Box::pin(self.diagnosis(command)),
            Command::Apply(command) => Box::pin(self.apply(command)),
            Command::Import(args) => Box::pin(self.import(args)),
            Command::Notification(command) => Box::pin(self.notification(command)),
            Command::Mount(command) => Box::pin(self.mount(command)),
            Command::Send(_) => Box::pin(ready(Err(CliError::Usage(SEND_NEEDS_NO_SESSION.into())))),
            Command::Library(command) => Box::pin(self.library(command)),
            Command::Playlist(command) => Box::pin(self.playlist(command)),
            Command::Queue(args) => Box::pin(self.queue(args)),
            Command::Programme(args) => Box::pin(self.programme(args)),
            Command::Download(command) => Box::pin(self.download(command)),
            Command::Show(command) => Box::pin(self.shows(command)),
            Command::Episode(command) => Box::pin(self.episode(command)),
            Command::Bin(command) => Box::pin(self.bin(command)),
            Command::Dj { command } => Box::pin(self.dj(command)),
            Command::Source { command } => Box::pin(self.source(command)),
            Command::Listener { command } => Box::pin(self.listener(command)),
            Command::Link(command) => Box::pin(self.link(command)),
            Command::Dns(command) => Box::pin(self.dns(command)),
            Command::Alias(command) => Box::pin(self.alias(command)),
            Command::Ban { command } => Box::pin(self.ban(command)),
            Command::File(command) => Box::pin(self.file(command)),
            Command::History(command) => Box::pin(self.history(command)),
            Command::Recording(command) => Box::pin(self.recording(command)),
            Command::Route { command } => Box::pin(self.route(command)),
            Command::Drain(command) => Box::pin(self.drain(command)),
            Command::Node(command) => Box::pin(self.node(command)),
            Command::Data(command) => Box::pin(self.data(command)),
            Command::Raft(command) => Box::pin(self.raft(command)),
            Command::Cert(command) => Box::pin(self.cert(command)),
            Command::Token { command } => Box::pin(self.token(command)),
            Command::Cluster { command } => Box::pin(self.cluster(command)),
            Command::User { command } => Box::pin(self.user(command)),
            Command::Console => Box::pin(self.console()),
            Command::ApiToken(command) => Box::pin(self.api_token(command)),
            Command::Auth { command } => Box::pin(self.auth(*command)),
            Command::Audit(args) => Box::pin(self.audit(args)),
            Command::Version => Box::pin(self.version()),
        }
    }

    async fn version(&self) -> Result<Outcome, CliError> {
        let mut node = None;
        if self.has_own_target {
            let call = async |mut admin: Admin| admin.status(StatusRequest {}).await;
            let status = self.call("version", Effect::Reads, call).await?;
            node = status.nodes.into_iter().find(|node| node.name == status.answered_by);
        }
        let commit = Some(autoradio_version::COMMIT).filter(|commit| !commit.is_empty());
        if let Some(node) = &node {
            // Scripts read standard output as one line.
            self.explain(&(sanitize::line(&format!("node {} {}", node.name, node.version)) + "\n"))?;
        }
        let text = || format!("radioctl {}\n", autoradio_version::DESCRIPTION);
        let node_version = node.map(|node| node.version);
        Ok(self.format_outcome(text, || Version { version: env!("CARGO_PKG_VERSION"), commit, node_version }))
    }
}

#[cfg(test)]
#[path = "dispatch_tests.rs"]
mod tests;
