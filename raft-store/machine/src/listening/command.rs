//! The command that writes listener accounts or bans.
//!
//! A transaction cannot replace this command. A transaction holds at most 128 operations, and an operator has no
//! permission for the keys that store their mounts' accounts.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{ListeningKey, account, ban};
use crate::{
    ACCOUNTS_MAX, BANS_MAX, Ban, BanTarget, Level, ListenerAccount, Machine, MountName, Refusal, Response, Revision,
    Span, USER_AGENT_BANS_MAX,
    quota::VERSION_BYTES,
    schema::{self, KeyKind},
    values,
};

/// Writes and deletes entries of one list atomically. Needs [`Level::FIFTH`].
///
/// The response is [`Response::Txn`]. Its `succeeded` is false, and nothing is written, if an entry was written after
/// `read_revision`, or if the mount was deleted or created again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListWrite {
    /// The mount whose accounts are written; `None` for the bans.
    mount: Option<MountName>,
    /// The revision of the catalog on which the change is based.
    read_revision: Revision,
    /// The new values, keyed by their store key without the list's prefix. `None` deletes the entry.
    entries: BTreeMap<String, Option<Bytes>>,
}

impl ListWrite {
    /// Maximum number of entries in one command. The largest such command is about 1.5 MB, which fits into one log
    /// entry.
    pub const ENTRIES_MAX: usize = 2_000;

    /// Builds a write that changes a mount's listener accounts. An entry of `None` deletes that account.
    #[must_use]
    pub fn accounts<'a>(
        mount: &MountName,
        read_revision: Revision,
        accounts: impl IntoIterator<Item = (&'a str, Option<&'a ListenerAccount>)>,
    ) -> Self {
        let entries = accounts.into_iter().map(|(name, account)| (name.to_owned(), account.map(values::json)));
        Self { mount: Some(mount.clone()), read_revision, entries: entries.collect() }
    }

    /// A change of the bans. `None` deletes a ban.
    #[must_use]
    pub fn bans<'a>(read_revision: Revision, bans: impl IntoIterator<Item = (&'a BanTarget, Option<&'a Ban>)>) -> Self {
        let entries = bans.into_iter().map(|(target, ban)| (target.entry_name(), ban.map(values::json)));
        Self { mount: None, read_revision, entries: entries.collect() }
    }

    /// The mount whose accounts are written; `None` for the bans.
    pub(crate) fn mount(&self) -> Option<&MountName> {
        self.mount.as_ref()
    }

    /// The mount that gains accounts or passwords, if any.
    pub(crate) fn opened_mount(&self) -> Option<&MountName> {
        self.mount().filter(|_| self.entries.values().any(Option::is_some))
    }

    fn writes(&self) -> impl Iterator<Item = (Bytes, Option<&Bytes>)> {
        let prefix = self.mount.as_ref().map_or_else(|| ban::PREFIX.to_owned(), account::prefix);
        self.entries.iter().map(move |(name, value)| (Bytes::from(format!("{prefix}{name}")), value.as_ref()))
    }

    /// The maximum number of bytes that the command can add to the store.
    pub(crate) fn cost(&self) -> u64 {
        self.writes().filter_map(|(key, value)| Some(VERSION_BYTES + (key.len() + value?.len()) as u64)).sum()
    }
}

impl Machine {
    pub(crate) fn write_list(&mut self, write: &ListWrite) -> Result<Response, Refusal> {
        if write.entries.len() > ListWrite::ENTRIES_MAX {
            return Err(Refusal::TooManyOps);
        }
        let is_same_mount = |mount: &MountName| {
            self.store.get(&mount.key()).is_some_and(|it| it.version.create_revision <= write.read_revision)
        };
        let is_unchanged =
            |key: &[u8]| self.store.get(key).is_none_or(|it| it.version.mod_revision <= write.read_revision);
        let succeeded =
            write.mount.as_ref().is_none_or(is_same_mount) && write.writes().all(|(key, _)| is_unchanged(&key));
        for (key, value) in write.writes().filter(|_| succeeded) {
            match value {
                Some(value) => self.store.put(&key, value.clone(), 0),
                None => self.store.delete(&key),
            }
        }
        Ok(Response::Txn { succeeded, responses: Vec::new() })
    }

    /// Checks the entries and the limits on the number of accounts and bans. The check runs before the command is
    /// proposed, so concurrent commands can each pass it and together exceed a limit.
    pub(crate) fn check_list_write(&self, write: &ListWrite) -> Result<(), Refusal> {
        let (mut new, mut new_user_agents) = (0, 0);
        for (key, value) in write.writes() {
            let Some(value) = value else { continue };
            let kind =
                ListeningKey::of(&key).ok_or_else(|| schema::invalid(&key, "is neither an account nor a ban"))?;
            kind.check(value).map_err(|reason| schema::invalid(&key, reason))?;
            if self.store.get(&key).is_none() {
                new += 1;
                new_user_agents += usize::from(matches!(kind, ListeningKey::Ban(BanTarget::UserAgent(_))));
            }
        }
        let catalog = &self.catalog;
        if write.mount.is_some() {
            let accounts = catalog.accounts.values().map(crate::Accounts::len).sum();
            return check_room("listener accounts", accounts, new, ACCOUNTS_MAX);
        }
        let user_agents = catalog.bans.range(BanTarget::UserAgent("".into())..).count();
        check_room("user agent bans", user_agents, new_user_agents, USER_AGENT_BANS_MAX)?;
        check_room("bans", catalog.bans.len(), new, BANS_MAX)
    }

    /// The keys of the listener accounts of every mount whose key is in `keys`. Accounts are deleted together with
    /// their mount.
    pub(crate) fn account_keys<'a>(&self, keys: impl IntoIterator<Item = &'a Bytes>) -> Vec<Bytes> {
        let mut accounts = Vec::new();
        for key in keys.into_iter().filter(|_| self.level >= Level::FIFTH) {
            if let Ok(KeyKind::Mount(mount)) = schema::kind(key) {
                let (start, end) = (account::prefix(&mount), account::prefix_end(&mount));
                let span = Span { start: start.as_bytes(), end: end.as_bytes() };
                accounts.extend(self.store.newest(span).map(|pair| pair.key.clone()));
            }
        }
        accounts
    }
}

pub(crate) fn check_room(what: &str, present: usize, new: usize, max: usize) -> Result<(), Refusal> {
    if new > 0 && present + new > max { Err(Refusal::Full { what: what.into(), max: max as u64 }) } else { Ok(()) }
}
