//! The `dj` commands.

use autoradio_proto::admin::{CreateDjRequest, DeleteDjRequest, DjInfo, DjSettings, EditDjRequest, ListDjsRequest};
use autoradio_text::sanitize;
use clap::Subcommand;
use serde::Serialize;

use super::render;
use crate::{
    base::{
        consent,
        error::{CliError, Effect},
        options::{Clear, Options},
        output::{
            json::Deletion,
            secrets::{generated, shown},
        },
        session::{Admin, Outcome, Session, login::NewPassword},
    },
    undo::Purge,
};

#[derive(Debug, Subcommand)]
pub(crate) enum DjCommand {
    /// Add a DJ to a mount and print their password (shown only once)
    #[command(
        visible_alias = "add",
        after_help = "Example: radioctl dj create /live.ogg anna --priority 10 --until 2027-01-01T00:00Z"
    )]
    Create {
        /// The mount's path
        mount: String,
        /// User name that the DJ's encoder logs in with
        name: String,
        #[command(flatten)]
        password: NewPassword,
        #[command(flatten)]
        settings: Options<DjSettings>,
    },
    /// Change a DJ's weekly slots, priority, dates or use of the library, without changing their password
    #[command(
        after_help = "Example: radioctl dj edit /live.ogg anna --slot \"Tue 20:00-22:00\" --slot \"Sat 22:00-02:00\""
    )]
    #[command(args = consent::options())]
    Edit {
        /// The mount's path
        mount: String,
        /// The DJ's name
        name: String,
        #[command(flatten)]
        settings: Options<DjSettings>,
        #[command(flatten)]
        clear: Clear<DjSettings>,
    },
    /// List a mount's DJs
    List {
        /// The mount's path
        mount: String,
    },
    /// Print a link at which a DJ chooses their password; the current one works until then
    Invite {
        /// The mount's path
        mount: String,
        /// The DJ's name
        name: String,
    },
    /// Give a DJ a new password (shown only once), and disconnect them
    ResetPassword {
        /// The mount's path
        mount: String,
        /// The DJ's name
        name: String,
        #[command(flatten)]
        password: NewPassword,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Move a DJ to the bin, and disconnect them immediately
    #[command(arg = consent::dry_run())]
    Delete {
        /// The mount's path
        mount: String,
        /// The DJ's name
        name: String,
        #[command(flatten)]
        purge: Purge,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// JSON form of a DJ.
#[derive(Debug, Serialize)]
struct Dj {
    name: String,
    #[serde(flatten)]
    settings: DjSettings,
    shows: Vec<String>,
    on_air: bool,
    /// Present only when the password has just been generated.
    #[serde(skip_serializing_if = "Option::is_none")]
    password: Option<String>,
}

impl Dj {
    fn new(info: DjInfo, password: Option<String>) -> Self {
        // The field `priority` is never null.
        let settings = DjSettings { priority: Some(info.priority), ..info.to_settings() };
        let DjInfo { name, on_air, shows, .. } = info;
        Self { name, settings, shows, on_air, password }
    }
}

#[derive(Debug, Serialize)]
struct OneDj {
    dj: Dj,
}

#[derive(Debug, Serialize)]
struct Djs {
    djs: Vec<Dj>,
}

impl Session {
    pub(crate) async fn dj(&self, command: &DjCommand) -> Result<Outcome, CliError> {
        match command {
            DjCommand::Create { mount, name, password, settings } => {
                let settings = settings.resolve(self).await?;
                self.create_dj(mount, DjInfo::new(name.clone(), settings), password.read(self).await?).await
            }
            DjCommand::Edit { mount, name, settings, clear } => {
                settings.check_edit(false, &clear.names()).map_err(CliError::Usage)?;
                let settings = Some(settings.resolve(self).await?);
                self.edit_dj(EditDjRequest { mount: mount.clone(), name: name.clone(), settings, clear: clear.names() })
                    .await
            }
            DjCommand::List { mount } => {
                let request = ListDjsRequest { mount: mount.clone() };
                let call = async |mut admin: Admin| admin.list_djs(request).await;
                let djs = self.call(&format!("dj list {mount}"), Effect::Reads, call).await?.djs;
                let to_json = || Djs { djs: djs.iter().cloned().map(|dj| Dj::new(dj, None)).collect() };
                let note = self.time_zone_note(&djs).await;
                Ok(self.format_outcome(|| render::djs(mount, &djs, self.style) + &note, to_json))
            }
            DjCommand::Invite { mount, name } => self.invite_dj(mount, name).await,
            DjCommand::ResetPassword { mount, name, password, .. } => {
                let (mount, dj, password) = self.new_dj_password(mount, name, password.read(self).await?).await?;
                let to_json = || OneDj { dj: Dj::new(dj.clone(), generated(&password)) };
                Ok(self.format_outcome(|| render::new_dj(&mount, &dj, shown(&password)), to_json))
            }
            DjCommand::Delete { mount, name, purge, .. } => {
                let request = DeleteDjRequest { mount: mount.clone(), name: name.clone() };
                let call = async |mut admin: Admin| admin.delete_dj(request).await;
                let reply = self.call(&format!("dj delete {mount} {name}"), Effect::Changes, call).await?;
                let undo = self.after_deletion(&reply.bin_ids, *purge).await?;
                let to_text =
                    || format!("Deleted the DJ {} from {}.\n{undo}", sanitize::line(name), sanitize::line(mount));
                Ok(self.format_outcome(to_text, || Deletion { deleted: name.into() }))
            }
        }
    }

    async fn create_dj(&self, mount: &str, dj: DjInfo, password: String) -> Result<Outcome, CliError> {
        let what = format!("dj create {mount} {}", dj.name);
        let request = CreateDjRequest { mount: mount.into(), dj: Some(dj), password };
        let call = async |mut admin: Admin| admin.create_dj(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        let lacks = |lacks| CliError::Incomplete { what: what.clone(), lacks };
        let (dj, mount) = (reply.dj.ok_or_else(|| lacks("the DJ"))?, reply.mount.ok_or_else(|| lacks("the mount"))?);
        let note = self.time_zone_note(std::slice::from_ref(&dj)).await;
        let to_json = || OneDj { dj: Dj::new(dj.clone(), generated(&reply.password)) };
        Ok(self.format_outcome(|| render::new_dj(&mount, &dj, shown(&reply.password)) + &note, to_json))
    }

    async fn edit_dj(&self, request: EditDjRequest) -> Result<Outcome, CliError> {
        let (what, mount) = (format!("dj edit {} {}", request.mount, request.name), &request.mount.clone());
        let call = async |mut admin: Admin| admin.edit_dj(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        let dj = reply.dj.ok_or(CliError::Incomplete { what, lacks: "the DJ" })?;
        let edited = std::slice::from_ref(&dj);
        let note = self.time_zone_note(edited).await;
        let to_json = || OneDj { dj: Dj::new(dj.clone(), None) };
        Ok(self.format_outcome(|| render::djs(mount, edited, self.style) + &note, to_json))
    }

    /// The line that names the time zone of the DJs' slots; empty if they have none.
    async fn time_zone_note(&self, djs: &[DjInfo]) -> String {
        if djs.iter().all(|dj| dj.slots.is_empty()) {
            return String::new();
        }
        // The command itself has succeeded, so it must not fail because the zone's name is unavailable.
        let name = match self.calendar("read the time zone").await {
            Ok((_, calendar)) => format!(", {}", sanitize::line(calendar.zone_name())),
            Err(_) => String::new(),
        };
        format!("Slots are in the cluster's time zone{name}.\n")
    }
}
