//! Ends a user's API tokens and signed links with that user's access. This is part of `apply` from
//! [`Level::ELEVENTH`] on.

use std::{collections::BTreeSet, sync::Arc};

use super::{ApiToken, Grant, GrantRecord, LoginCommand, Logins, Maker, Proof, RecordKind, SecretHash};
use crate::{AuthCommand, Command, Level, Machine, MountName, ROOT, UniqueId, User};

impl Logins {
    /// The API tokens that a user has made, also through other tokens.
    #[must_use]
    pub fn tokens_of(&self, user: &str) -> BTreeSet<SecretHash> {
        let mut found = BTreeSet::<SecretHash>::new();
        loop {
            let is_theirs = |(hash, token): &(&SecretHash, &Arc<ApiToken>)| {
                match self.maker(&Grant::ApiToken((*hash).clone())) {
                    Some(maker) => {
                        maker.user.as_deref() == Some(user) || maker.token.iter().any(|it| found.contains(it))
                    }
                    // A token of an earlier release has only the name from the audit log. So has one that root made at
                    // the admin socket, which does not belong to the user of that name.
                    None => {
                        (token.created_by.strip_suffix(" (console link)").unwrap_or(&token.created_by) == user
                            && user != ROOT)
                            || found
                                .iter()
                                .any(|it| token.created_by.starts_with(&format!("API token {}", it.short_id())))
                    }
                }
            };
            let all = BTreeSet::from_iter(self.tokens.iter().filter(is_theirs).map(|(hash, _)| hash.clone()));
            if all == found {
                return found;
            }
            found = all;
        }
    }

    /// The records of a user's signed links, each with its mount and the links' id.
    pub fn links_of<'a>(&'a self, user: &'a str) -> impl Iterator<Item = (&'a SecretHash, &'a MountName, UniqueId)> {
        self.grants.iter().filter_map(move |(hash, record)| match &**record {
            GrantRecord { grant: Grant::Links(mount, id), maker } if maker.user.as_deref() == Some(user) => {
                Some((hash, mount, *id))
            }
            _ => None,
        })
    }

    /// The id of a user's signed links to a mount.
    #[must_use]
    pub fn link_id(&self, mount: &MountName, user: &str) -> Option<UniqueId> {
        self.links_of(user).find(|(_, of, _)| *of == mount).map(|(.., id)| id)
    }
}

impl Machine {
    /// A user who sets their own password is not locked out.
    pub(super) fn end_lasting_grants(&mut self, command: &Command, maker: Option<&Maker>) {
        if self.level < Level::ELEVENTH {
            return;
        }
        let is_own = |user: &String| maker.is_some_and(|it| it.token.is_none() && it.user.as_ref() == Some(user));
        let parts = match command {
            Command::Auth(change) => change.parts(),
            // The node proposes a password that was chosen in the console under the user's name.
            Command::Login(LoginCommand::ChoosePassword { user, proof: Proof::Password(_), .. })
                if !is_own(user) && maker.is_none_or(|it| it.name != *user) =>
            {
                return self.end_grants_of(user, None);
            }
            _ => return,
        };
        let is_kept =
            |name: &String| parts.iter().any(|it| matches!(it, AuthCommand::KeepGrants { user } if user == name));
        for part in &parts {
            match part {
                AuthCommand::UserDelete { name } if !is_kept(name) => self.end_grants_of(name, None),
                AuthCommand::UserPassword { name, .. } if !is_kept(name) && !is_own(name) => {
                    self.end_grants_of(name, None)
                }
                AuthCommand::UserRevoke { user, .. } if !is_kept(user) => {
                    self.end_grants_of(user, self.auth_user(user).cloned());
                }
                AuthCommand::RoleDelete { .. } => {
                    let makers = self.catalog.logins.grants.values().filter_map(|record| record.maker.user.clone());
                    for name in BTreeSet::from_iter(makers) {
                        if let Some(user) = self.auth_user(&name).cloned() {
                            self.end_grants_of(&name, Some(user));
                        }
                    }
                }
                _ => {}
            }
        }
    }

    /// Ends the tokens and links that a user with the `remaining` roles could not make.
    fn end_grants_of(&mut self, name: &str, remaining: Option<User>) {
        if remaining.as_ref().is_some_and(User::is_root) {
            return;
        }
        let logins = &self.catalog.logins;
        let is_lost = |mount: &MountName| remaining.as_ref().is_none_or(|user| !self.may_write(user, &mount.key()));
        let links = logins.links_of(name).filter(|(_, mount, _)| is_lost(mount));
        let tokens = logins.tokens_of(name);
        let keys = links.map(|(hash, ..)| RecordKind::Grant.key(hash));
        for key in Vec::from_iter(keys.chain(tokens.iter().map(|hash| RecordKind::Token.key(hash)))) {
            self.store.delete(&key);
        }
    }

    pub(crate) fn end_tokens_with_role(&mut self, role: &str) {
        for (hash, _) in self.catalog.logins.tokens.iter().filter(|(_, token)| token.role == role) {
            self.store.delete(&RecordKind::Token.key(hash));
        }
    }

    pub(crate) fn end_links_to(&mut self, mount: &MountName) {
        for (hash, record) in &self.catalog.logins.grants {
            if matches!(&record.grant, Grant::Links(of, _) if of == mount) {
                self.store.delete(&RecordKind::Grant.key(hash));
            }
        }
    }
}
