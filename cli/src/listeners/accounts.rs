//! The `listener` command, which lists the connected listeners and manages listener accounts.

use std::{
    path::{Path, PathBuf},
    sync::atomic::Ordering,
};

use autoradio_machine::ListWrite;
use autoradio_proto::admin::{
    AddListenersReply, AddListenersRequest, DeleteListenerRequest, ListListenersRequest, NewListener,
};
use autoradio_text::{sanitize, shell};
use clap::Subcommand;
use serde_json::json;
use tonic::Status;

use super::{icecast_lists, render};
use crate::base::{
    consent,
    error::{CliError, Effect},
    exit::Exit,
    input,
    output::json::Deletion,
    session::{Admin, Outcome, Session},
};

/// Maximum size of an htpasswd file. It is enough for the cluster's limit of 100,000 accounts with the longest names.
const HTPASSWD_BYTES_MAX: u64 = 32 << 20;
/// Maximum number of passwords per request. Hashing is slow, and the node must hash them all before the request times
/// out.
const PASSWORDS_PER_REQUEST: usize = 20;

/// Subcommands of `listener`.
#[derive(Debug, Subcommand)]
pub(crate) enum ListenerCommand {
    /// List who listens to a mount now, with their node, player and lag; a lag of several seconds makes a player buffer
    Connected {
        /// The mount's path
        mount: String,
    },
    /// Add a listener account and print its password (shown only once); the mount then requires an account
    #[command(arg = consent::yes())]
    Add {
        /// The mount's path
        mount: String,
        /// User name that the listener logs in with
        name: String,
        /// Read the password from the first line of this file (- for standard input) instead of generating one
        #[arg(long, value_name = "FILE")]
        password_from: Option<PathBuf>,
        /// If the account exists, give it the new password
        #[arg(long)]
        replace: bool,
    },
    /// List a mount's listener accounts
    List {
        /// The mount's path
        mount: String,
    },
    /// Delete a listener account; the mount still requires an account after the last one is deleted
    Delete {
        /// The mount's path
        mount: String,
        /// The account's name
        name: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Add the accounts from an Icecast htpasswd file (MD5 or bcrypt); exits with 1 if a line is unusable
    #[command(arg = consent::yes())]
    Import {
        /// The mount's path
        mount: String,
        /// The htpasswd file, or - for standard input
        file: PathBuf,
        /// Replace the passwords of existing accounts with those in the file
        #[arg(long)]
        replace: bool,
    },
}

impl Session {
    pub(crate) async fn listener(&self, command: &ListenerCommand) -> Result<Outcome, CliError> {
        match command {
            ListenerCommand::Connected { mount } => self.connected_listeners(mount).await,
            ListenerCommand::Add { mount, name, password_from, replace } => {
                self.add_listener(mount, name, password_from.as_deref(), *replace).await
            }
            ListenerCommand::List { mount } => {
                let request = ListListenersRequest { mount: mount.clone() };
                let call = async |mut admin: Admin| admin.list_listeners(request).await;
                let reply = self.call(&format!("listener list {mount}"), Effect::Reads, call).await?;
                let to_json = || {
                    let all = reply.listeners.iter().map(|it| json!({"name": it.name, "hash_scheme": it.hash_scheme}));
                    json!({"listeners": all.collect::<Vec<_>>(), "required": reply.required})
                };
                Ok(self.format_outcome(|| render::listeners(mount, &reply, self.style), to_json))
            }
            ListenerCommand::Delete { mount, name, .. } => {
                let request = DeleteListenerRequest { mount: mount.clone(), name: name.clone() };
                let call = async |mut admin: Admin| admin.delete_listener(request).await;
                self.call(&format!("listener delete {mount} {name}"), Effect::Changes, call).await?;
                let to_text = || sanitize::line(&format!("Deleted the listener account {name} from {mount}.")) + "\n";
                Ok(self.format_outcome(to_text, || Deletion { deleted: name.into() }))
            }
            ListenerCommand::Import { mount, file, replace } => self.import_listeners(mount, file, *replace).await,
        }
    }

    async fn add_listener(
        &self,
        mount: &str,
        name: &str,
        password_file: Option<&Path>,
        replace: bool,
    ) -> Result<Outcome, CliError> {
        let password = password_file.map(|file| self.new_password_from(file)).transpose()?.unwrap_or_default();
        let listener = NewListener { name: name.into(), password, ..NewListener::default() };
        let reply = self.add_listeners(mount, vec![listener], replace).await?;
        let Some(added) = reply.added.first() else {
            let status = match reply.rejected.first() {
                Some(rejected) => Status::invalid_argument(&rejected.reason),
                None => Status::already_exists(format!(
                    "the account already exists; to give it a new password: radioctl listener add {} {} --replace",
                    shell::quote(mount),
                    shell::quote(name)
                )),
            };
            return Err(CliError::Rejected { what: format!("listener add {mount} {name}"), status });
        };
        let generated = Some(added.password.as_str()).filter(|password| !password.is_empty());
        let to_json = || json!({"listener": {"mount": mount, "name": name, "password": generated}});
        Ok(self.format_outcome(|| render::new_listener(mount, name, generated), to_json))
    }

    async fn import_listeners(&self, mount: &str, file: &Path, replace: bool) -> Result<Outcome, CliError> {
        let list = icecast_lists::accounts(&input::read(file, HTPASSWD_BYTES_MAX)?);
        let mut problems: Vec<_> = list.errors.iter().map(ToString::to_string).collect();
        let account = |(name, password_hash)| NewListener { name, password_hash, ..NewListener::default() };
        let accounts: Vec<_> = list.entries.into_iter().map(account).collect();
        if accounts.is_empty() {
            let reason = problems.first().map_or("the file has no accounts", String::as_str);
            return Err(CliError::Usage(format!("{}: {reason}; expected an Icecast htpasswd file", file.display())));
        }
        let reply = self.add_listeners(mount, accounts, replace).await?;
        problems.extend(reply.rejected.iter().map(|it| format!("{}: {}", it.name, it.reason)));
        let (added, existing) = (reply.added.len(), reply.existing.len());
        let outcome = self.format_outcome(
            || render::imported_listeners(mount, added, existing, &problems),
            || json!({"added": added, "existing": existing, "rejected": problems}),
        );
        Ok(Outcome { exit: if problems.is_empty() { Exit::Ok } else { Exit::Failed }, ..outcome })
    }

    /// Adds any number of accounts, in as many requests as needed. After an error, it is safe to repeat the call.
    pub(crate) async fn add_listeners(
        &self,
        mount: &str,
        listeners: Vec<NewListener>,
        replace: bool,
    ) -> Result<AddListenersReply, CliError> {
        let (quick, slow): (Vec<_>, Vec<_>) = listeners.into_iter().partition(|it| it.password.is_empty());
        let mut total = AddListenersReply::default();
        for batch in quick.chunks(ListWrite::ENTRIES_MAX).chain(slow.chunks(PASSWORDS_PER_REQUEST)) {
            let request = AddListenersRequest { mount: mount.into(), listeners: batch.to_vec(), replace };
            let call = async |mut admin: Admin| admin.add_listeners(request).await;
            let what = match total.added.len() {
                0 => format!("listener add {mount}"),
                added => format!("listener add {mount} (after {added} accounts were added)"),
            };
            let had_changed = self.has_changed.load(Ordering::Relaxed);
            let reply = self.call(&what, Effect::Changes, call).await?;
            self.has_changed.store(had_changed || !reply.added.is_empty(), Ordering::Relaxed);
            total.added.extend(reply.added);
            total.existing.extend(reply.existing);
            total.rejected.extend(reply.rejected);
        }
        Ok(total)
    }
}
