//! The roles of operators. The role `operator:PREFIX` covers the mounts whose paths start with the prefix. Once the
//! prefix names a mount, the role covers only that mount and its transcoded copies, also after that mount is deleted.
//!
//! `apply` keeps the roles' permissions so from [`Level::ELEVENTH`] on. Its results must not change.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::{Permission, PermissionKind, Role};
use crate::{CallerIdentity, Command, Event, Level, MOUNTS_PREFIX, Machine, MountName, ORIGINS_PREFIX, identity};

/// An operator's role is named by this text, followed by the prefix.
pub const OPERATOR_ROLE: &str = "operator:";

/// The mounts that an operator's role covers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OperatorScope {
    Prefix(String),
    Mounts(BTreeSet<String>),
}

impl OperatorScope {
    #[must_use]
    pub fn includes(&self, mount: &str) -> bool {
        match self {
            Self::Prefix(prefix) => mount.starts_with(prefix),
            Self::Mounts(mounts) => mounts.contains(mount),
        }
    }

    /// The permissions for the keys of these mounts below `folder`.
    #[must_use]
    pub fn permissions(&self, folder: &str, kind: PermissionKind) -> Vec<Permission> {
        let key = |path: &str| Bytes::from(format!("{folder}{path}"));
        match self {
            Self::Prefix(prefix) => vec![Permission::below(kind, &format!("{folder}{prefix}"))],
            Self::Mounts(mounts) => {
                mounts.iter().map(|mount| Permission { kind, key: key(mount), range_end: Bytes::new() }).collect()
            }
        }
    }
}

impl Permission {
    /// The permission for all keys that start with `prefix`, which must not be empty.
    #[must_use]
    pub fn below(kind: PermissionKind, prefix: &str) -> Self {
        let mut end = prefix.as_bytes().to_vec();
        // UTF-8 has no byte 255.
        if let Some(last) = end.last_mut() {
            *last += 1;
        }
        Self { kind, key: Bytes::copy_from_slice(prefix.as_bytes()), range_end: end.into() }
    }
}

fn has_one_mount(role: &Role, prefix: &str) -> bool {
    role.contains_key(&(format!("{MOUNTS_PREFIX}{prefix}").into(), Bytes::new()))
}

fn has_range(role: &Role, folder: &str, prefix: &str) -> bool {
    let Permission { key, range_end, .. } = Permission::below(PermissionKind::Read, &format!("{folder}{prefix}"));
    role.contains_key(&(key, range_end))
}

impl Machine {
    /// The mounts that the operators with this prefix have now.
    #[must_use]
    pub fn operator_scope(&self, prefix: &str) -> OperatorScope {
        match self.auth.state.roles.get(&format!("{OPERATOR_ROLE}{prefix}")).filter(|it| has_one_mount(it, prefix)) {
            Some(role) => {
                let paths = role.keys().filter_map(|(key, _)| key.strip_prefix(MOUNTS_PREFIX.as_bytes()));
                OperatorScope::Mounts(paths.map(|path| String::from_utf8_lossy(path).into_owned()).collect())
            }
            None => OperatorScope::Prefix(prefix.to_owned()),
        }
    }

    /// Runs after a command's changes are committed.
    pub(crate) fn narrow_operator_roles(&mut self, command: &Command, events: &[Event]) {
        let may_change_scopes = match command.inner() {
            Command::Raise { .. } => true,
            Command::Auth(change) => change.parts().iter().any(|it| matches!(it, super::AuthCommand::RoleGrant { .. })),
            _ => events.iter().any(|event| identity::mount_in(&event.kv.key).is_some()),
        };
        if self.level < Level::ELEVENTH || !may_change_scopes {
            return;
        }
        let roles = self.auth.state.roles.clone();
        let mut copies = None;
        for (name, role) in roles.iter() {
            let Some(prefix) = name.strip_prefix(OPERATOR_ROLE).filter(|prefix| !prefix.is_empty()) else { continue };
            let mount = MountName::parse(prefix).ok().filter(|mount| mount.as_str() == prefix);
            let is_prefix = has_range(role, MOUNTS_PREFIX, prefix);
            let scope = match mount {
                Some(mount)
                    if has_one_mount(role, prefix) || (is_prefix && self.catalog.identities.contains_key(&mount)) =>
                {
                    self.with_copies(mount, copies.get_or_insert_with(|| self.copies_by_source()))
                }
                _ if is_prefix => OperatorScope::Prefix(prefix.to_owned()),
                // Somebody has redefined the role with etcdctl.
                _ => continue,
            };
            let narrowed = narrowed(role, &scope);
            if narrowed != *role {
                let changed = self.auth.change_role(name, |role| {
                    *role = narrowed;
                    Ok(())
                });
                debug_assert!(changed.is_ok(), "the role exists");
            }
        }
    }

    fn copies_by_source(&self) -> BTreeMap<MountName, Vec<MountName>> {
        let mut copies = BTreeMap::<_, Vec<_>>::new();
        for (name, identity) in &self.catalog.identities {
            if let Some(source) = &identity.source {
                copies.entry(source.clone()).or_default().push(name.clone());
            }
        }
        copies
    }

    fn with_copies(&self, mount: MountName, copies: &BTreeMap<MountName, Vec<MountName>>) -> OperatorScope {
        let (mut mounts, mut open) = (BTreeSet::new(), vec![mount]);
        while let Some(next) = open.pop() {
            if !mounts.insert(next.to_string()) {
                continue;
            }
            open.extend(copies.get(&next).into_iter().flatten().cloned());
            // Turning on HLS in AAC creates this mount.
            let aac = MountName::parse(&format!("{next}.aac")).ok();
            let is_free = |aac: &MountName| {
                self.catalog.identities.contains_key(&next) && !self.catalog.identities.contains_key(aac)
            };
            mounts.extend(aac.filter(is_free).map(|aac| aac.to_string()));
        }
        OperatorScope::Mounts(mounts)
    }

    /// Takes the role of an earlier mount from its users, unless one of them has created this mount. Returns the role
    /// if it did.
    pub(crate) fn end_earlier_operators(&mut self, mount: &MountName, creator: &CallerIdentity) -> Option<String> {
        let role = format!("{OPERATOR_ROLE}{mount}");
        let is_of_earlier_mount = self.auth.state.roles.get(&role).is_some_and(|it| has_one_mount(it, mount.as_str()));
        let is_own = self.roles_of(creator).is_ok_and(|roles| roles.is_some_and(|roles| roles.contains(&role)));
        (is_of_earlier_mount && !is_own && self.auth.delete_role(&role).is_ok()).then_some(role)
    }
}

/// The role with the permissions of `scope`. A permission that somebody has added for other keys stays, unless it is
/// for a single mount or origin.
fn narrowed(role: &Role, scope: &OperatorScope) -> Role {
    let is_managed = |key: &Bytes, end: &Bytes| {
        let is_in = |folder: &str| key.starts_with(format!("{folder}/").as_bytes());
        let is_own_range = |mounts: &BTreeSet<String>| {
            key.strip_prefix(MOUNTS_PREFIX.as_bytes())
                .is_some_and(|path| mounts.contains(&*String::from_utf8_lossy(path)))
        };
        is_in(ORIGINS_PREFIX)
            || matches!(scope, OperatorScope::Mounts(mounts) if is_in(MOUNTS_PREFIX) && (end.is_empty() || is_own_range(mounts)))
    };
    let mut narrowed = role.clone();
    narrowed.retain(|(key, end), _| !is_managed(key, end));
    let mut own = scope.permissions(ORIGINS_PREFIX, PermissionKind::Read);
    if matches!(scope, OperatorScope::Mounts(_)) {
        own.extend(scope.permissions(MOUNTS_PREFIX, PermissionKind::ReadWrite));
    }
    narrowed.extend(own.into_iter().map(|it| ((it.key, it.range_end), it.kind)));
    narrowed
}
