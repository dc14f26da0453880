//! Command dispatch, the mount commands, and the RPC helpers that all commands share.

use std::{future::Future, time::Duration};

use autoradio_proto::admin::{
    CreateMountReply, CreateMountRequest, DeleteMountRequest, EditMountRequest, GetMountRequest, ListMountsRequest,
    MountInfo, MountSettings, ResetPasswordRequest, SetDrainedRequest, StatusRequest, admin_client::AdminClient,
};
use autoradio_text::shell;
use tokio::time::{Instant, timeout_at};
use tonic::{Response, Status, service::interceptor::InterceptedService, transport::Channel};

use crate::{
    args::{ClusterCommand, Command, Output, RouteCommand},
    connect::Target,
    error::{CliError, Effect},
    exit::Exit,
    json,
    login::{Bearer, Login},
    mount_settings::Settings,
    render::{self, Look},
    sanitize, screen,
};

/// The result of a command that ran to completion.
#[derive(Debug)]
pub(crate) struct Outcome {
    /// Text for standard output.
    pub(crate) text: String,
    pub(crate) exit: Exit,
}

/// Connection and output options shared by all commands.
#[derive(Clone, Debug)]
pub(crate) struct Session {
    /// The daemon to connect to.
    pub(crate) target: Target,
    /// Credentials, if a user was specified.
    pub(crate) login: Option<Login>,
    /// Covers connecting and waiting for the response together.
    pub(crate) timeout: Duration,
    pub(crate) output: Output,
    pub(crate) look: Look,
    /// Print each JSON document on a single line, as `status --watch` needs.
    pub(crate) one_line: bool,
}

impl Session {
    pub(crate) async fn run(&self, command: &Command) -> Result<Outcome, CliError> {
        match command {
            Command::Status { all, .. } => self.status(*all).await,
            Command::Ops(command) => self.operate(command).await,
            Command::CreateMount { name, username, settings } => self.create(name, username, settings.to_wire()).await,
            Command::CreateTranscodingMount { name, transcode, settings } => {
                let settings = MountSettings { transcode: Some(transcode.to_wire()), ..settings.to_wire() };
                self.create(name, "", settings).await
            }
            Command::EditTranscodingMount { name, transcode } => {
                let settings = MountSettings { transcode: Some(transcode.to_wire()), ..MountSettings::default() };
                self.send_edit(EditMountRequest { settings: Some(settings), ..edit_of(name) }).await
            }
            Command::Dj { command } => self.dj(command).await,
            Command::Source { command } => self.source(command).await,
            Command::File(command) => self.file(command).await,
            Command::Route { command: RouteCommand::Explain { ip, mount } } => self.explain_route(*ip, mount).await,
            Command::ListMounts => self.list().await,
            Command::ShowMount { name } => self.show(name).await,
            Command::EditMount { name, username, settings, clear } => {
                self.edit(name, username.as_deref(), settings, clear).await
            }
            Command::DeleteMount { name, .. } => self.delete(name).await,
            Command::ResetPassword { name, .. } => self.reset(name).await,
            Command::Drain { node, wait } => {
                let drained = self.set_drained(node, true).await?;
                let Some(limit) = wait else { return Ok(drained) };
                self.until_empty(node, *limit).await.map(|()| drained)
            }
            Command::Undrain { node } => self.set_drained(node, false).await,
            Command::Node(command) => self.node(command).await,
            Command::Send(_) => Err(CliError::Usage("send uses a node's HTTP port, not the admin API".into())),
            Command::Backup => self.backup().await,
            Command::Restore { file } => self.restore(file).await,
            Command::Raft(command) => self.raft(command).await,
            Command::Token { command } => self.token(command).await,
            Command::Cluster { command } => match command {
                ClusterCommand::Show => self.settings().await,
                ClusterCommand::Set { name, value } => self.set_setting(name, value).await,
                ClusterCommand::Unset { name } => self.set_setting(name, "").await,
                ClusterCommand::Secure { wait, .. } => self.secure(*wait).await,
            },
            Command::User { command } => self.user(command).await,
            Command::Auth { command } => self.auth(*command).await,
            Command::Audit { number } => self.audit(*number).await,
            Command::Version => {
                let version = env!("CARGO_PKG_VERSION");
                Ok(self.done(|| format!("radioctl {version}\n"), || json::Version { version }))
            }
        }
    }

    async fn status(&self, all: bool) -> Result<Outcome, CliError> {
        let ask = async |mut admin: Admin| admin.status(StatusRequest {}).await;
        let reply = self.ask("status", Effect::Reads, ask).await?;
        let exit = Exit::of_health(&reply.health);
        let rows = screen::rows().filter(|_| !all && self.look.width.is_some());
        let outcome = self.done(|| render::status(&reply, self.look, rows), || json::Status::from(reply.clone()));
        Ok(Outcome { exit, ..outcome })
    }

    async fn list(&self) -> Result<Outcome, CliError> {
        let ask = async |mut admin: Admin| admin.list_mounts(ListMountsRequest {}).await;
        let mounts = self.ask("list-mounts", Effect::Reads, ask).await?.mounts;
        let listed = || json::Mounts { mounts: mounts.iter().cloned().map(Into::into).collect() };
        Ok(self.done(|| render::list(&mounts, self.look), listed))
    }

    async fn show(&self, name: &str) -> Result<Outcome, CliError> {
        let request = GetMountRequest { name: name.into() };
        let ask = async |mut admin: Admin| admin.get_mount(request).await;
        let mount = self.ask(&format!("show-mount {name}"), Effect::Reads, ask).await?;
        Ok(self.one_mount(&mount))
    }

    async fn create(&self, name: &str, username: &str, settings: MountSettings) -> Result<Outcome, CliError> {
        let request = CreateMountRequest { name: name.into(), username: username.into(), settings: Some(settings) };
        let what = format!("create-mount {name}");
        let ask = async |mut admin: Admin| admin.create_mount(request).await;
        let reply = self.ask(&what, Effect::Changes, ask).await?;
        self.with_password(&what, reply, render::created)
    }

    async fn edit(
        &self,
        name: &str,
        username: Option<&str>,
        settings: &Settings,
        clear: &[String],
    ) -> Result<Outcome, CliError> {
        settings.check_edit(username, clear).map_err(CliError::Usage)?;
        let (username, clear) = (username.map(Into::into), clear.to_vec());
        self.send_edit(EditMountRequest { settings: Some(settings.to_wire()), username, clear, ..edit_of(name) }).await
    }

    async fn send_edit(&self, request: EditMountRequest) -> Result<Outcome, CliError> {
        let what = format!("edit-mount {}", request.name);
        let ask = async |mut admin: Admin| admin.edit_mount(request).await;
        let mount = self.ask(&what, Effect::Changes, ask).await?;
        Ok(self.one_mount(&mount))
    }

    async fn delete(&self, name: &str) -> Result<Outcome, CliError> {
        let request = DeleteMountRequest { name: name.into() };
        let ask = async |mut admin: Admin| admin.delete_mount(request).await;
        self.ask(&format!("delete-mount {name}"), Effect::Changes, ask).await?;
        let said = || format!("Deleted {}.\n", sanitize::line(name));
        Ok(self.done(said, || json::Deleted { deleted: name.into() }))
    }

    async fn reset(&self, name: &str) -> Result<Outcome, CliError> {
        let what = format!("reset-password {name}");
        let request = ResetPasswordRequest { name: name.into() };
        let ask = async |mut admin: Admin| admin.reset_password(request).await;
        let reply = self.ask(&what, Effect::Changes, ask).await?;
        self.with_password(&what, reply, render::reset)
    }

    async fn set_drained(&self, node: &str, drained: bool) -> Result<Outcome, CliError> {
        let request = SetDrainedRequest { node: node.into(), drained };
        let verb = if drained { "drain" } else { "undrain" };
        let ask = async |mut admin: Admin| admin.set_drained(request).await;
        self.ask(&format!("{verb} {node}"), Effect::Changes, ask).await?;
        let said = || match (sanitize::line(node), drained) {
            (name, true) => format!(
                "{name} is drained: it gets no new listeners or sources, and existing ones stay connected.\n\
                To undo: radioctl undrain {}\n",
                shell::quote(node)
            ),
            (node, false) => format!("{node} accepts listeners and sources again.\n"),
        };
        Ok(self.done(said, || json::Drained { node: node.into(), drained }))
    }

    fn one_mount(&self, mount: &MountInfo) -> Outcome {
        self.done(|| render::show(mount), || json::OneMount { mount: mount.clone().into(), password: None })
    }

    fn with_password(
        &self,
        what: &str,
        reply: CreateMountReply,
        render: impl Fn(&MountInfo, &str) -> String,
    ) -> Result<Outcome, CliError> {
        let CreateMountReply { mount, password } = reply;
        let mount = mount.ok_or_else(|| CliError::Incomplete { what: what.into(), lacks: "the mount" })?;
        let written = || json::OneMount { mount: mount.clone().into(), password: Some(password.clone()) };
        Ok(self.done(|| render(&mount, &password), written))
    }

    /// Builds a successful outcome in the selected output format.
    pub(crate) fn done<J: serde::Serialize>(
        &self,
        table: impl FnOnce() -> String,
        json: impl FnOnce() -> J,
    ) -> Outcome {
        let text = match self.output {
            Output::Table => table(),
            Output::Json => json::text(&json(), self.one_line) + "\n",
        };
        Outcome { text, exit: Exit::Ok }
    }

    /// Connects and makes one `Admin` RPC. The session's timeout covers both steps.
    pub(crate) async fn ask<T, F>(
        &self,
        what: &str,
        effect: Effect,
        call: impl FnOnce(Admin) -> F,
    ) -> Result<T, CliError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let deadline = Instant::now() + self.timeout;
        let service = self.connect(deadline).await?;
        self.within(what, effect, deadline, call(AdminClient::new(service).max_decoding_message_size(ANSWER_MAX))).await
    }

    /// Connects and, if there are credentials, logs in. Requests on the connection carry the auth token.
    pub(crate) async fn connect(&self, deadline: Instant) -> Result<Connection, CliError> {
        let channel = self.target.connect(deadline).await?;
        let bearer = match (&self.login, &self.target) {
            // The admin socket needs no login: the daemon identifies the caller by its peer credentials.
            (Some(login), Target::Servers(..)) => {
                self.within("logging in", Effect::Reads, deadline, login.log_in(channel.clone())).await?
            }
            _ => Bearer::default(),
        };
        Ok(InterceptedService::new(channel, bearer))
    }

    /// Waits for an RPC's response until `deadline`.
    pub(crate) async fn within<T>(
        &self,
        what: &str,
        effect: Effect,
        deadline: Instant,
        call: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, CliError> {
        match timeout_at(deadline, call).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(failed(what.into(), effect, status)),
            Err(_) => Err(CliError::TimedOut { what: what.into(), effect, limit: self.timeout }),
        }
    }
}

/// A channel that adds the auth token to each request.
pub(crate) type Connection = InterceptedService<Channel, Bearer>;

pub(crate) type Admin = AdminClient<Connection>;

/// The largest response accepted, in bytes. Enough for tens of thousands of mounts.
pub(crate) const ANSWER_MAX: usize = 64 << 20;

/// Converts a failed RPC into an error. A `Status` has a source only if tonic created it locally for a transport error,
/// which distinguishes a lost connection from the server's rejection.
pub(crate) fn failed(what: String, effect: Effect, status: Status) -> CliError {
    match std::error::Error::source(&status) {
        Some(source) => {
            let root = std::iter::successors(Some(source), |error| (*error).source()).last();
            CliError::Broken { what, effect, reason: root.map_or_else(String::new, ToString::to_string) }
        }
        None => CliError::Refused { what, status },
    }
}

/// An edit request for the mount with no changes filled in.
fn edit_of(name: &str) -> EditMountRequest {
    EditMountRequest { name: name.into(), ..EditMountRequest::default() }
}

#[cfg(test)]
#[path = "command_tests.rs"]
mod tests;

//~ ask>call done>format_outcome within>await_response failed>rpc_error said>to_text listed>to_json written>to_json look>style ANSWER_MAX>RESPONSE_BYTES_MAX edit_of>empty_edit
