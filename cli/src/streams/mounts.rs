//! The commands that create, show, change and delete mounts.

use autoradio_proto::admin::{
    CreateMountReply, CreateMountRequest, DeleteMountRequest, EditMountRequest, GetMountRequest, ListEdit,
    ListMountsRequest, MountInfo, MountSettings, ResetPasswordRequest,
};
use autoradio_text::sanitize;

use super::{json, render};
use crate::{
    base::{
        consent,
        error::{CliError, Effect},
        options::{self, Settings, TranscodeArgs},
        output::{
            json::Deletion,
            print,
            secrets::{generated, shown},
        },
        session::{Admin, Outcome, Session, check_supported, login::NewPassword},
    },
    undo::Purge,
};

#[derive(Debug, clap::Subcommand)]
pub(crate) enum MountCommand {
    /// Create a mount and print its credentials (the password is shown only once)
    #[command(args = consent::options())]
    CreateMount {
        /// The mount's path, such as /live.mp3
        name: String,
        /// User name that the encoder logs in with
        #[arg(long, default_value = "source")]
        username: String,
        #[command(flatten)]
        password: NewPassword,
        #[command(flatten)]
        settings: Settings,
    },
    /// Create a mount that re-encodes another mount
    #[command(
        after_help = "Example: radioctl create-transcoding-mount /live.mp3 --source /live.ogg --codec mp3 --bitrate 64"
    )]
    #[command(args = consent::options())]
    CreateTranscodingMount {
        /// The new mount's path, such as /live.mp3
        name: String,
        #[command(flatten)]
        transcode: TranscodeArgs,
        #[command(flatten)]
        settings: Settings,
    },
    /// Replace a transcoding mount's encoding options; omitted options return to their defaults
    #[command(args = consent::options())]
    EditTranscodingMount {
        /// The mount's path
        name: String,
        #[command(flatten)]
        transcode: TranscodeArgs,
    },
    /// List all mounts
    #[command(visible_alias = "list")]
    ListMounts,
    /// Show a mount's state, settings and URLs
    ShowMount {
        /// The mount's path
        name: String,
    },
    /// Change a mount's settings; omitted settings keep their values
    #[command(args = consent::options())]
    EditMount {
        /// The mount's path
        name: String,
        /// User name that the encoder logs in with
        #[arg(long)]
        username: Option<String>,
        #[command(flatten)]
        settings: Settings,
        #[command(flatten)]
        lists: ListEdits,
        /// Reset a setting to its default (can be repeated)
        #[arg(long, value_name = "NAME", value_delimiter = ',', value_parser = options::clearable())]
        clear: Vec<String>,
    },
    /// Move a mount to the bin with its shows and episodes, and disconnect its source
    #[command(arg = consent::dry_run())]
    DeleteMount {
        /// The mount's path
        name: String,
        #[command(flatten)]
        purge: Purge,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Give a mount a new password (shown only once)
    ResetPassword {
        /// The mount's path
        name: String,
        #[command(flatten)]
        password: NewPassword,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// The options that change one entry of a list, where `--playlist` and `--fallback` replace them all.
#[derive(Debug, clap::Args)]
pub(crate) struct ListEdits {
    /// Play this playlist too, or change its weight [comma-separated]
    #[arg(long, value_name = "NAME[:WEIGHT]", value_delimiter = ',', conflicts_with_all = ["playlist", "clear"])]
    add_playlist: Vec<String>,
    /// Stop playing this playlist [comma-separated]
    #[arg(long, value_name = "NAME", value_delimiter = ',', conflicts_with_all = ["playlist", "clear"])]
    remove_playlist: Vec<String>,
    /// Add a fallback after the others, but before silence [comma-separated]
    #[arg(long, value_name = "FALLBACK", value_delimiter = ',', conflicts_with_all = ["fallback", "clear"])]
    add_fallback: Vec<String>,
    /// Remove a fallback [comma-separated]
    #[arg(long, value_name = "FALLBACK", value_delimiter = ',', conflicts_with_all = ["fallback", "clear"])]
    remove_fallback: Vec<String>,
}

fn list_edit(add: &[String], remove: &[String]) -> Option<ListEdit> {
    (!add.is_empty() || !remove.is_empty()).then(|| ListEdit { add: add.to_vec(), remove: remove.to_vec() })
}

impl Session {
    pub(crate) async fn mount(&self, command: &MountCommand) -> Result<Outcome, CliError> {
        match command {
            MountCommand::CreateMount { name, username, password, settings } => {
                self.create_mount(name, username, password.read(self).await?, settings.to_wire()).await
            }
            MountCommand::CreateTranscodingMount { name, transcode, settings } => {
                let settings = MountSettings { transcode: Some(transcode.to_wire()), ..settings.to_wire() };
                self.create_mount(name, "", String::new(), settings).await
            }
            MountCommand::EditTranscodingMount { name, transcode } => {
                let settings = MountSettings { transcode: Some(transcode.to_wire()), ..MountSettings::default() };
                self.send_mount_edit(EditMountRequest { settings: Some(settings), ..empty_edit(name) }).await
            }
            MountCommand::ListMounts => self.list_mounts().await,
            MountCommand::ShowMount { name } => self.show_mount(name).await,
            MountCommand::EditMount { name, username, settings, lists, clear } => {
                self.edit_mount(name, username.as_deref(), settings, lists, clear).await
            }
            MountCommand::DeleteMount { name, purge, .. } => self.delete_mount(name, *purge).await,
            MountCommand::ResetPassword { name, password, .. } => {
                self.reset_mount_password(name, password.read(self).await?).await
            }
        }
    }

    async fn list_mounts(&self) -> Result<Outcome, CliError> {
        let call = async |mut admin: Admin| admin.list_mounts(ListMountsRequest {}).await;
        let mounts = self.call("list-mounts", Effect::Reads, call).await?.mounts;
        let to_json = || json::Mounts { mounts: mounts.iter().cloned().map(Into::into).collect() };
        Ok(self.format_outcome(|| render::list(&mounts, self.style), to_json))
    }

    async fn show_mount(&self, name: &str) -> Result<Outcome, CliError> {
        let request = GetMountRequest { name: name.into() };
        let call = async |mut admin: Admin| admin.get_mount(request).await;
        let mount = self.call(&format!("show-mount {name}"), Effect::Reads, call).await?;
        Ok(self.one_mount(&mount))
    }

    async fn create_mount(
        &self,
        name: &str,
        username: &str,
        password: String,
        settings: MountSettings,
    ) -> Result<Outcome, CliError> {
        let request = CreateMountRequest {
            name: name.into(),
            username: username.into(),
            settings: Some(settings.clone()),
            password,
        };
        let what = format!("create-mount {name}");
        let call = async |mut admin: Admin| admin.create_mount(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        let checked = reply.mount.iter().try_for_each(|mount| check_stored(&what, &settings, mount));
        let outcome = self.with_password(&what, reply, render::created)?;
        // The password cannot be read again.
        if checked.is_err() {
            print(&outcome.text)?;
        }
        checked.map(|()| outcome)
    }

    async fn edit_mount(
        &self,
        name: &str,
        username: Option<&str>,
        settings: &Settings,
        lists: &ListEdits,
        clear: &[String],
    ) -> Result<Outcome, CliError> {
        let playlist = list_edit(&lists.add_playlist, &lists.remove_playlist);
        let fallback = list_edit(&lists.add_fallback, &lists.remove_fallback);
        let edits_list = playlist.is_some() || fallback.is_some();
        settings.check_edit(username.is_some() || edits_list, clear).map_err(CliError::Usage)?;
        if edits_list {
            self.check_node_is_recent("changing one entry of a list").await?;
        }
        let (username, clear) = (username.map(Into::into), clear.to_vec());
        self.send_mount_edit(EditMountRequest {
            settings: Some(settings.to_wire()),
            username,
            clear,
            playlist,
            fallback,
            ..empty_edit(name)
        })
        .await
    }

    async fn send_mount_edit(&self, request: EditMountRequest) -> Result<Outcome, CliError> {
        let (what, settings) = (format!("edit-mount {}", request.name), request.settings.clone().unwrap_or_default());
        let call = async |mut admin: Admin| admin.edit_mount(request).await;
        let mount = self.call(&what, Effect::Changes, call).await?;
        check_stored(&what, &settings, &mount)?;
        Ok(self.one_mount(&mount))
    }

    async fn delete_mount(&self, name: &str, purge: Purge) -> Result<Outcome, CliError> {
        let request = DeleteMountRequest { name: name.into() };
        let call = async |mut admin: Admin| admin.delete_mount(request).await;
        let reply = self.call(&format!("delete-mount {name}"), Effect::Changes, call).await?;
        let undo = self.after_deletion(&reply.bin_ids, purge).await?;
        let to_text = || format!("Deleted {}.\n{undo}", sanitize::line(name));
        Ok(self.format_outcome(to_text, || Deletion { deleted: name.into() }))
    }

    async fn reset_mount_password(&self, name: &str, password: String) -> Result<Outcome, CliError> {
        let what = format!("reset-password {name}");
        let request = ResetPasswordRequest { name: name.into(), password };
        let call = async |mut admin: Admin| admin.reset_password(request).await;
        let reply = self.call(&what, Effect::Changes, call).await?;
        self.with_password(&what, reply, render::reset)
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
        let to_json = || json::OneMount { mount: mount.clone().into(), password: generated(&password) };
        Ok(self.format_outcome(|| render(&mount, shown(&password)), to_json))
    }
}

fn check_stored(what: &str, sent: &MountSettings, mount: &MountInfo) -> Result<(), CliError> {
    check_supported(what, "mount", sent, mount.settings.as_ref())
}

/// An edit request for the mount with no changes filled in.
fn empty_edit(name: &str) -> EditMountRequest {
    EditMountRequest { name: name.into(), ..EditMountRequest::default() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::{example::session, output::Output};

    #[test]
    fn json_output_has_mount_and_password_fields() {
        let mount = MountInfo { name: "/a".into(), username: "source".into(), ..MountInfo::default() };
        let reply = CreateMountReply { mount: Some(mount), password: "secret".into() };
        let outcome = session(Output::Json).with_password("create-mount /a", reply, render::created).unwrap();
        let json: serde_json::Value = serde_json::from_str(&outcome.text).unwrap();
        assert_eq!((&json["mount"]["username"], &json["password"]), (&"source".into(), &"secret".into()));
        assert!(json["mount"]["origin"].is_null());
        let nothing = session(Output::Json).with_password("x", CreateMountReply::default(), render::created);
        assert!(matches!(nothing, Err(CliError::Incomplete { .. })));
    }
}
