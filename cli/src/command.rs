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
    args::{Command, Output},
    bin::Purge,
    cluster_settings::ClusterCommand,
    connect::Target,
    error::{CliError, Effect},
    exit::Exit,
    json,
    login::{Bearer, Login},
    options::{self, Settings},
    render::{self, OutputStyle},
    route::RouteCommand,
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
    /// Timeout of one call. It covers both connecting and waiting for the response.
    pub(crate) timeout: Duration,
    pub(crate) output: Output,
    pub(crate) style: OutputStyle,
    /// Print each JSON document on a single line, as `status --watch` needs.
    pub(crate) one_line: bool,
}

impl Session {
    pub(crate) async fn run(&self, command: &Command) -> Result<Outcome, CliError> {
        match command {
            Command::Status { all, .. } => self.status(*all).await,
            Command::Ops(command) => self.run_ops(command).await,
            Command::History(command) => self.history(command).await,
            Command::Recording(command) => self.recording(command).await,
            Command::CreateMount { name, username, settings } => self.create(name, username, settings.to_wire()).await,
            Command::CreateTranscodingMount { name, transcode, settings } => {
                let settings = MountSettings { transcode: Some(transcode.to_wire()), ..settings.to_wire() };
                self.create(name, "", settings).await
            }
            Command::EditTranscodingMount { name, transcode } => {
                let settings = MountSettings { transcode: Some(transcode.to_wire()), ..MountSettings::default() };
                self.send_edit(EditMountRequest { settings: Some(settings), ..empty_edit(name) }).await
            }
            Command::Library(command) => self.library(command).await,
            Command::Playlist(command) => self.playlist(command).await,
            Command::Queue(args) => self.queue(args).await,
            Command::Programme(args) => self.programme(args).await,
            Command::Download(command) => self.download(command).await,
            Command::Show(command) => self.shows(command).await,
            Command::Episode(command) => self.episode(command).await,
            Command::Bin(command) => self.bin(command).await,
            Command::Dj { command } => self.dj(command).await,
            Command::Source { command } => self.source(command).await,
            Command::Listener { command } => self.listener(command).await,
            Command::Link { mount, expires } => self.link(mount, *expires).await,
            Command::LinkSecret { command } => self.link_secret(command).await,
            Command::Ban { command } => self.ban(command).await,
            Command::Dns(command) => self.dns(command).await,
            Command::Alias(command) => self.alias(command).await,
            Command::File(command) => self.file(command).await,
            Command::Route { command: RouteCommand::Explain { ip, mount } } => self.explain_route(*ip, mount).await,
            Command::ListMounts => self.list().await,
            Command::ShowMount { name } => self.show(name).await,
            Command::EditMount { name, username, settings, clear } => {
                self.edit(name, username.as_deref(), settings, clear).await
            }
            Command::DeleteMount { name, purge, .. } => self.delete(name, *purge).await,
            Command::ResetPassword { name, .. } => self.reset(name).await,
            Command::Drain { node, wait } => {
                let drained = self.set_drained(node, true).await?;
                let Some(limit) = wait else { return Ok(drained) };
                self.wait_until_empty(node, *limit).await.map(|()| drained)
            }
            Command::Undrain { node } => self.set_drained(node, false).await,
            Command::Node(command) => self.node(command).await,
            Command::Send(_) => Err(CliError::Usage("send uses a node's HTTP port, not the admin API".into())),
            Command::Backup { command: Some(command), .. } => self.backup_command(command).await,
            Command::Backup { command: None, to, verify, bucket } => {
                self.backup_to(to.as_deref(), *verify, bucket).await
            }
            Command::Restore { file, from, choice, bucket } => {
                self.restore_from((file.as_deref(), from.as_deref()), choice, bucket).await
            }
            Command::DeleteExpired { confirm } => self.delete_expired(*confirm).await,
            Command::Raft(command) => self.raft(command).await,
            Command::Cert(command) => self.cert(command).await,
            Command::Token { command } => self.token(command).await,
            Command::Cluster { command } => self.cluster(command).await,
            Command::User { command } => self.user(command).await,
            Command::Console => self.console().await,
            Command::ApiToken(command) => self.api_token(command).await,
            Command::Auth { command } => self.auth(*command).await,
            Command::Audit { number } => self.audit(*number).await,
            Command::Version => Ok(self.version()),
        }
    }

    async fn cluster(&self, command: &ClusterCommand) -> Result<Outcome, CliError> {
        match command {
            ClusterCommand::Show => self.settings().await,
            ClusterCommand::Set { name, value } => self.set_setting(name, value).await,
            ClusterCommand::Unset { name } => self.set_setting(name, "").await,
            ClusterCommand::Secure { wait, .. } => self.secure(*wait).await,
        }
    }

    fn version(&self) -> Outcome {
        let commit = Some(autoradio_version::COMMIT).filter(|commit| !commit.is_empty());
        let text = || format!("radioctl {}\n", autoradio_version::DESCRIPTION);
        self.format_outcome(text, || json::Version { version: env!("CARGO_PKG_VERSION"), commit })
    }

    async fn status(&self, all: bool) -> Result<Outcome, CliError> {
        let call = async |mut admin: Admin| admin.status(StatusRequest {}).await;
        let reply = self.call("status", Effect::Reads, call).await?;
        let exit = Exit::from_health(&reply.health);
        let rows = screen::rows().filter(|_| !all && self.style.width.is_some());
        let outcome =
            self.format_outcome(|| render::status(&reply, self.style, rows), || json::Status::from(reply.clone()));
        Ok(Outcome { exit, ..outcome })
    }

    async fn list(&self) -> Result<Outcome, CliError> {
        let call = async |mut admin: Admin| admin.list_mounts(ListMountsRequest {}).await;
        let mounts = self.call("list-mounts", Effect::Reads, call).await?.mounts;
        let to_json = || json::Mounts { mounts: mounts.iter().cloned().map(Into::into).collect() };
        Ok(self.format_outcome(|| render::list(&mounts, self.style), to_json))
    }

    async fn show(&self, name: &str) -> Result<Outcome, CliError> {
        let request = GetMountRequest { name: name.into() };
        let call = async |mut admin: Admin| admin.get_mount(request).await;
        let mount = self.call(&format!("show-mount {name}"), Effect::Reads, call).await?;
        Ok(self.one_mount(&mount))
    }

    async fn create(&self, name: &str, username: &str, settings: MountSettings) -> Result<Outcome, CliError> {
        let request =
            CreateMountRequest { name: name.into(), username: username.into(), settings: Some(settings.clone()) };
        let what = format!("create-mount {name}");
        let call = async |mut admin: Admin| admin.create_mount(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        reply.mount.iter().try_for_each(|mount| check_stored(&what, &settings, mount))?;
        self.with_password(&what, reply, render::created)
    }

    async fn edit(
        &self,
        name: &str,
        username: Option<&str>,
        settings: &Settings,
        clear: &[String],
    ) -> Result<Outcome, CliError> {
        settings.check_edit(username.is_some(), clear).map_err(CliError::Usage)?;
        let (username, clear) = (username.map(Into::into), clear.to_vec());
        self.send_edit(EditMountRequest { settings: Some(settings.to_wire()), username, clear, ..empty_edit(name) })
            .await
    }

    async fn send_edit(&self, request: EditMountRequest) -> Result<Outcome, CliError> {
        let (what, settings) = (format!("edit-mount {}", request.name), request.settings.clone().unwrap_or_default());
        let call = async |mut admin: Admin| admin.edit_mount(request).await;
        let mount = self.call(&what, Effect::Changes, call).await?;
        check_stored(&what, &settings, &mount)?;
        Ok(self.one_mount(&mount))
    }

    async fn delete(&self, name: &str, purge: Purge) -> Result<Outcome, CliError> {
        let request = DeleteMountRequest { name: name.into() };
        let call = async |mut admin: Admin| admin.delete_mount(request).await;
        let reply = self.call(&format!("delete-mount {name}"), Effect::Changes, call).await?;
        let undo = self.after_deletion(&reply.bin_ids, purge).await?;
        let to_text = || format!("Deleted {}.\n{undo}", sanitize::line(name));
        Ok(self.format_outcome(to_text, || json::Deletion { deleted: name.into() }))
    }

    async fn reset(&self, name: &str) -> Result<Outcome, CliError> {
        let what = format!("reset-password {name}");
        let request = ResetPasswordRequest { name: name.into() };
        let call = async |mut admin: Admin| admin.reset_password(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        self.with_password(&what, reply, render::reset)
    }

    async fn set_drained(&self, node: &str, drained: bool) -> Result<Outcome, CliError> {
        let request = SetDrainedRequest { node: node.into(), drained };
        let verb = if drained { "drain" } else { "undrain" };
        let call = async |mut admin: Admin| admin.set_drained(request).await;
        self.call(&format!("{verb} {node}"), Effect::Changes, call).await?;
        let to_text = || match (sanitize::line(node), drained) {
            (name, true) => format!(
                "{name} is drained: it gets no new listeners or sources, and existing ones stay connected.\n\
                To undo: radioctl undrain {}\n",
                shell::quote(node)
            ),
            (node, false) => format!("{node} accepts listeners and sources again.\n"),
        };
        Ok(self.format_outcome(to_text, || json::DrainState { node: node.into(), drained }))
    }

    fn one_mount(&self, mount: &MountInfo) -> Outcome {
        self.format_outcome(|| render::show(mount), || json::OneMount { mount: mount.clone().into(), password: None })
    }

    fn with_password(
        &self,
        what: &str,
        reply: CreateMountReply,
        render: impl Fn(&MountInfo, &str) -> String,
    ) -> Result<Outcome, CliError> {
        let CreateMountReply { mount, password } = reply;
        let mount = mount.ok_or_else(|| CliError::Incomplete { what: what.into(), lacks: "the mount" })?;
        let to_json = || json::OneMount { mount: mount.clone().into(), password: Some(password.clone()) };
        Ok(self.format_outcome(|| render(&mount, &password), to_json))
    }

    /// Builds a successful outcome in the selected output format.
    pub(crate) fn format_outcome<J: serde::Serialize>(
        &self,
        table: impl FnOnce() -> String,
        json: impl FnOnce() -> J,
    ) -> Outcome {
        let text = match self.output {
            Output::Table | Output::Csv => table(),
            Output::Json => json::text(&json(), self.one_line) + "\n",
        };
        Outcome { text, exit: Exit::Ok }
    }

    /// Connects and makes one RPC. The session's timeout covers both steps.
    pub(crate) async fn call<C: RpcClient, T, F>(
        &self,
        what: &str,
        effect: Effect,
        call: impl FnOnce(C) -> F,
    ) -> Result<T, CliError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let deadline = Instant::now() + self.timeout;
        let client = C::on(self.connect(deadline).await?);
        self.await_response(what, effect, deadline, call(client)).await
    }

    /// Connects and, if there are credentials, logs in. Requests on the connection carry the auth token.
    pub(crate) async fn connect(&self, deadline: Instant) -> Result<Connection, CliError> {
        let channel = self.target.connect(deadline).await?;
        let bearer = match (&self.login, &self.target) {
            // Log in only over the network. On the admin socket, the daemon identifies the caller by its peer
            // credentials.
            (Some(login), Target::Servers(..)) => {
                self.await_response("logging in", Effect::Reads, deadline, login.log_in(channel.clone())).await?
            }
            _ => Bearer::default(),
        };
        Ok(InterceptedService::new(channel, bearer))
    }

    /// Waits for an RPC's response until `deadline`.
    pub(crate) async fn await_response<T>(
        &self,
        what: &str,
        effect: Effect,
        deadline: Instant,
        call: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, CliError> {
        match timeout_at(deadline, call).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(rpc_error(what.into(), effect, status)),
            Err(_) => Err(CliError::TimedOut { what: what.into(), effect, limit: self.timeout }),
        }
    }
}

/// A channel that adds the auth token to each request.
pub(crate) type Connection = InterceptedService<Channel, Bearer>;

pub(crate) type Admin = AdminClient<Connection>;

/// The client of a gRPC service.
pub(crate) trait RpcClient {
    fn on(connection: Connection) -> Self;
}

macro_rules! rpc_clients {
    ($($module:ident::$client:ident),*) => {$(
        impl RpcClient for autoradio_proto::admin::$module::$client<Connection> {
            fn on(connection: Connection) -> Self {
                Self::new(connection).max_decoding_message_size(RESPONSE_BYTES_MAX)
            }
        }
    )*};
}
rpc_clients!(
    admin_client::AdminClient,
    alerts_client::AlertsClient,
    aliases_client::AliasesClient,
    bin_client::BinClient,
    downloads_client::DownloadsClient,
    episodes_client::EpisodesClient,
    library_client::LibraryClient,
    logins_client::LoginsClient,
    ops_client::OpsClient,
    passwords_client::PasswordsClient,
    people_client::PeopleClient,
    shows_client::ShowsClient
);

/// The largest response accepted, in bytes. Enough for tens of thousands of mounts.
pub(crate) const RESPONSE_BYTES_MAX: usize = 64 << 20;

/// Converts a failed RPC into an error. `Status::source` is set only if tonic created the status locally for a
/// transport error. This distinguishes a lost connection from a rejection by the server.
pub(crate) fn rpc_error(what: String, effect: Effect, status: Status) -> CliError {
    match std::error::Error::source(&status) {
        Some(source) => {
            let root = std::iter::successors(Some(source), |error| (*error).source()).last();
            CliError::ConnectionLost { what, effect, reason: root.map_or_else(String::new, ToString::to_string) }
        }
        None => CliError::Rejected { what, status },
    }
}

/// Fails if the node did not store one of the settings. A node of an earlier release ignores unknown settings. Without
/// this check, the command could report success although an access restriction was not applied.
fn check_stored(what: &str, sent: &MountSettings, mount: &MountInfo) -> Result<(), CliError> {
    check_supported(what, "mount", sent, mount.settings.as_ref())
}

/// Like [`check_stored`], for any kind of resource.
pub(crate) fn check_supported<M: autoradio_settings::Settings>(
    what: &str,
    kind: &str,
    sent: &M,
    stored: Option<&M>,
) -> Result<(), CliError> {
    let Some(name) = stored.and_then(|stored| options::first_missing(sent, stored)) else { return Ok(()) };
    let reason = format!("the {kind} was saved without --{name}, which this node does not support; upgrade all nodes");
    Err(CliError::Rejected { what: what.into(), status: Status::failed_precondition(reason) })
}

/// An edit request for the mount with no changes filled in.
fn empty_edit(name: &str) -> EditMountRequest {
    EditMountRequest { name: name.into(), ..EditMountRequest::default() }
}

#[cfg(test)]
#[path = "command_tests.rs"]
mod tests;
