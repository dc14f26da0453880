//! The planned writes of cluster settings, DNS records, webhooks, bans, listener accounts and users.

use autoradio_cluster::caller::Requester;
use autoradio_machine::{
    AuthCommand, Ban, BanTarget, Catalog, HOOKS_KEY, Hook, ListWrite, ListenerAccount, MountName, Setting, dns::Record,
};
use autoradio_proto::admin::MountChange;
use tonic::Status;

use crate::{
    cluster_settings,
    context::Context,
    dns,
    listening::{self, conflict},
    mounts::{current, transact},
    ops::receivers::edit_list,
    roles::Role,
    users,
};

pub(super) enum Write {
    Setting(Setting, String),
    /// All records of a name.
    Dns(String, Vec<Record>),
    Hooks(Vec<Hook>),
    /// `None` lifts a ban.
    Bans(Vec<(BanTarget, Option<Ban>)>),
    /// `None` deletes an account.
    Accounts(MountName, Vec<(String, Option<ListenerAccount>)>),
    AddUser {
        name: String,
        roles: Vec<Role>,
        password_hash: String,
    },
    /// `None` keeps the roles, or the password.
    EditUser {
        name: String,
        roles: Option<Vec<Role>>,
        password_hash: Option<String>,
    },
    DeleteUser(String),
}

/// Writes in their order, each with the changes that it makes.
#[derive(Default)]
pub(super) struct Writes {
    pub(super) steps: Vec<(Write, Vec<MountChange>)>,
    /// The number of listed items that stay as they are.
    pub(super) unchanged: usize,
    pub(super) warnings: Vec<String>,
}

impl Writes {
    pub(super) fn push(&mut self, write: Write, changes: Vec<MountChange>) {
        self.steps.push((write, changes));
    }

    /// Adds as many writes as the entries of a list need.
    pub(super) fn push_list<T>(&mut self, entries: Vec<(T, MountChange)>, write: impl Fn(Vec<T>) -> Write) {
        let mut entries = entries.into_iter().peekable();
        while entries.peek().is_some() {
            let (batch, changes) = entries.by_ref().take(ListWrite::ENTRIES_MAX).unzip();
            self.push(write(batch), changes);
        }
    }
}

impl Write {
    pub(super) fn user(&self) -> Option<&str> {
        match self {
            Self::AddUser { name, .. } | Self::EditUser { name, .. } | Self::DeleteUser(name) => Some(name),
            _ => None,
        }
    }

    /// Returns a warning about the write's effects. `before` is the state for which the write was planned.
    pub(super) async fn run(
        &self,
        context: &Context,
        caller: &Requester,
        before: &Catalog,
    ) -> Result<Option<String>, Status> {
        let raft = &context.raft;
        let check = |is_written: bool, what: &str| if is_written { Ok(()) } else { Err(conflict(what)) };
        match self {
            Self::Setting(setting, value) => {
                return cluster_settings::store(context, caller, *setting, value, None).await;
            }
            Self::Dns(name, records) => {
                check(transact(raft, caller, dns::replacement(name, records, before.revision)).await?, "DNS records")?;
            }
            Self::Hooks(hooks) => {
                let replace = |now: &Catalog| {
                    check(now.hooks == before.hooks, "webhooks")?;
                    Ok((Hook::list_to_json(hooks), ()))
                };
                edit_list(raft, caller, HOOKS_KEY, replace).await?;
            }
            Self::Bans(bans) => {
                let bans = bans.iter().map(|(target, ban)| (target, ban.as_ref()));
                let write = ListWrite::bans(current(raft).await?.revision, bans);
                check(listening::write(raft, caller, write).await?, "bans")?;
            }
            Self::Accounts(mount, accounts) => {
                let accounts = accounts.iter().map(|(name, account)| (name.as_str(), account.as_ref()));
                let write = ListWrite::accounts(mount, current(raft).await?.revision, accounts);
                check(listening::write(raft, caller, write).await?, "listener accounts")?;
            }
            Self::AddUser { name, roles, password_hash } => {
                users::add_with_hash(context, caller, name, roles, password_hash.clone()).await?;
            }
            Self::EditUser { name, roles, password_hash } => {
                let commands = roles.as_ref().map(|roles| users::commands_for_roles(context, name, roles));
                let mut commands = commands.transpose()?.unwrap_or_default();
                if let Some(password_hash) = password_hash.clone() {
                    commands.push(AuthCommand::UserPassword { name: name.clone(), password_hash });
                    users::lock_out(context, caller, name, commands, false).await?;
                } else {
                    users::change(context, caller, AuthCommand::All(commands)).await?;
                }
            }
            Self::DeleteUser(name) => {
                let delete = AuthCommand::UserDelete { name: name.clone() };
                users::lock_out(context, caller, name, vec![delete], false).await?;
            }
        }
        Ok(None)
    }
}
