//! `apply` reads the desired configuration from a file and sends it to a node, which computes the changes. `export`
//! writes such a file.

mod cluster_file;
mod export;
pub(crate) mod mounts_file;
mod references;
pub(crate) mod render;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use autoradio_proto::admin::{
    APPLY_BYTES_MAX, ApplyMountsReply, ApplyMountsRequest, MountChange, MountSettings, SettingChange,
};
use autoradio_text::size;
use prost::Message;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::base::{
    error::{CliError, Effect},
    exit::Exit,
    input,
    session::{Ops, Outcome, RESPONSE_BYTES_MAX, Session},
};

/// Maximum size of a mounts file or an `icecast.xml`. It allows for 10,000 mounts of 1,600 bytes each.
pub(crate) const FILE_BYTES_MAX: u64 = 16 << 20;
/// Time added to the request timeout for each mount. A slow disk takes a third of a second to commit a transaction of
/// 64 mounts.
const TIME_PER_MOUNT: Duration = Duration::from_millis(5);
/// Time added to the timeout for each password, because password hashing is deliberately slow.
const TIME_PER_PASSWORD: Duration = Duration::from_millis(200);

#[derive(Debug, clap::Subcommand)]
pub(crate) enum ApplyCommand {
    /// Make the cluster's configuration match a TOML file, and show the changes
    #[command(after_help = mounts_file::HELP)]
    Apply {
        /// The TOML file, or - for standard input
        #[arg(short, long)]
        file: PathBuf,
        /// Validate the file and show the changes without applying them
        #[arg(long)]
        dry_run: bool,
        /// Delete mounts that are not in the file, and whatever its other lists omit, such as DJs, playlists and users
        #[arg(long)]
        prune: bool,
        /// Do not ask about --prune, or about what else the changes do
        #[arg(short, long)]
        yes: bool,
    },
    /// Print the cluster's configuration as a file for apply. It has no passwords or other secrets
    Export,
}

impl Session {
    pub(crate) async fn apply(&self, command: &ApplyCommand) -> Result<Outcome, CliError> {
        match command {
            ApplyCommand::Apply { file, dry_run, prune, .. } => self.slow().apply_file(file, *prune, *dry_run).await,
            ApplyCommand::Export => self.export().await,
        }
    }

    async fn apply_file(&self, file: &Path, prune: bool, dry_run: bool) -> Result<Outcome, CliError> {
        let folder = file.parent().unwrap_or(file);
        let wanted = mounts_file::read(&input::read(file, FILE_BYTES_MAX)?, &|reference| reference.read(folder));
        let wanted = wanted.map_err(invalid_file(file))?;
        if prune && !has_items(&wanted) {
            return Err(invalid_file(file)(
                "the file defines no mounts or other items, so --prune would delete them all".into(),
            ));
        }
        if needs_recent_node(&wanted) {
            self.check_node_is_recent("this file").await?;
        }
        let known_settings = autoradio_settings::clearable::<MountSettings>().map(|it| it.name.into()).collect();
        let request = ApplyMountsRequest { known_settings, prune, dry_run, ..wanted };
        check_size("apply", &request)?;
        let connection = self.connect(Instant::now() + self.timeout).await?;
        let reply = self.apply_mounts("apply", Ops::new(connection), request).await?;
        let exit = if reply.failure.is_empty() { Exit::Ok } else { Exit::Failed };
        let (to_text, to_json) =
            (|| render::applied(&reply, dry_run, self.style), || reply_to_json(&reply, &reply.warnings, dry_run));
        Ok(Outcome { exit, ..self.format_outcome(to_text, to_json) })
    }

    /// Sends the request, with a timeout that allows for its size.
    pub(crate) async fn apply_mounts(
        &self,
        command: &str,
        ops: Ops,
        request: ApplyMountsRequest,
    ) -> Result<ApplyMountsReply, CliError> {
        let effect = if request.dry_run { Effect::Reads } else { Effect::Changes };
        let session = Self { timeout: self.timeout + extra_time(&request), ..self.clone() };
        let mut ops = ops.max_decoding_message_size(RESPONSE_BYTES_MAX);
        session.await_response(command, effect, Instant::now() + session.timeout, ops.apply_mounts(request)).await
    }
}

pub(crate) fn check_size(command: &str, request: &ApplyMountsRequest) -> Result<(), CliError> {
    if request.encoded_len() > APPLY_BYTES_MAX {
        let limit = size::show(APPLY_BYTES_MAX as u64);
        return Err(CliError::Usage(format!(
            "{command}: the mounts' settings exceed the limit of {limit}; split the file"
        )));
    }
    Ok(())
}

/// A program that fails to write a file may leave only its empty lists.
fn has_items(request: &ApplyMountsRequest) -> bool {
    let counts = [
        Some(request.mounts.len()),
        request.playlists.as_ref().map(|all| all.items.len()),
        request.downloads.as_ref().map(|all| all.items.len()),
        request.aliases.as_ref().map(|all| all.items.len()),
        request.alerts.as_ref().map(|all| all.items.len()),
        request.hooks.as_ref().map(|all| all.items.len()),
        request.dns.as_ref().map(|all| all.items.len()),
        request.bans.as_ref().map(|all| all.items.len()),
        request.users.as_ref().map(|all| all.items.len()),
    ];
    counts.into_iter().flatten().any(|count| count > 0)
}

/// Whether the request has a part that a node before 1.2 would ignore.
fn needs_recent_node(request: &ApplyMountsRequest) -> bool {
    let ApplyMountsRequest { mounts, settings, users, hooks, dns, bans, .. } = request;
    let has_lists = !settings.is_empty() || users.is_some() || hooks.is_some() || dns.is_some() || bans.is_some();
    has_lists
        || passwords(request).next().is_some()
        || mounts.iter().any(|mount| mount.listeners.is_some() || !mount.password_hash.is_empty())
}

fn passwords(request: &ApplyMountsRequest) -> impl Iterator<Item = &String> {
    let in_mounts = request.mounts.iter().flat_map(|mount| {
        let djs = mount.djs.iter().flat_map(|djs| &djs.items).map(|dj| &dj.password);
        let listeners = mount.listeners.iter().flat_map(|all| &all.items).map(|listener| &listener.password);
        djs.chain(listeners).chain([&mount.password])
    });
    let of_users = request.users.iter().flat_map(|users| &users.items).map(|user| &user.password);
    in_mounts.chain(of_users).filter(|password| !password.is_empty())
}

fn extra_time(request: &ApplyMountsRequest) -> Duration {
    let times = |count: usize| u32::try_from(count).unwrap_or(u32::MAX);
    TIME_PER_MOUNT * times(request.mounts.len()) + TIME_PER_PASSWORD * times(passwords(request).count())
}

pub(crate) fn invalid_file(file: &Path) -> impl Fn(String) -> CliError {
    move |reason| CliError::Usage(format!("{}: {reason}", file.display()))
}

pub(crate) fn reply_to_json(reply: &ApplyMountsReply, notes: &[String], dry_run: bool) -> Value {
    let (changes, failure) = (reply.changes.iter().map(change_to_json).collect::<Vec<_>>(), non_empty(&reply.failure));
    let changed = !dry_run && !changes.is_empty();
    json!({"dry_run": dry_run, "changed": changed, "changes": changes, "unchanged": reply.unchanged, "notes": notes, "failure": failure})
}

pub(crate) fn setting_to_json(setting: &SettingChange) -> Value {
    json!({"name": setting.name, "old": non_empty(&setting.old), "new": non_empty(&setting.new)})
}

fn change_to_json(change: &MountChange) -> Value {
    let settings: Vec<_> = change.settings.iter().map(setting_to_json).collect();
    let MountChange { name, action, password, kind, item, .. } = change;
    let (kind, item, password) = (non_empty(kind).unwrap_or("mount"), non_empty(item), non_empty(password));
    json!({"mount": non_empty(name), "kind": kind, "item": item, "action": action, "settings": settings, "password": password})
}

fn non_empty(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}
