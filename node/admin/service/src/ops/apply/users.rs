//! Plans the users.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_cluster::password;
use autoradio_machine::{Machine, OPERATOR_ROLE, ROOT, User};
use autoradio_proto::{
    admin::{MountChange, WantedUser},
    failure,
};
use tonic::Status;

use super::{
    report::{Subject, changed, changed_password, check_unique},
    writes::{Write, Writes},
};
use crate::{
    roles::{self, Role},
    users::{check_given_hash, check_name, has_no_password, parse_roles},
};

pub(in crate::ops) type Users = BTreeMap<String, User>;

/// The users, without their roles for deleted mounts. In another cluster, such a role would cover a whole prefix.
pub(in crate::ops) fn users_of(machine: &Machine) -> Users {
    let is_for_deleted_mount = |role: &String| {
        role.strip_prefix(OPERATOR_ROLE)
            .is_some_and(|path| Role::Operator(path.into()).check_not_deleted(machine).is_err())
    };
    let mut users = Users::from_iter(machine.auth_users().map(|(name, user)| (name.to_owned(), user.clone())));
    for user in users.values_mut() {
        user.roles.retain(|role| !is_for_deleted_mount(role));
    }
    users
}

/// A user as a file describes them. `None` for `root`, and for one who lacks a password or one of radioctl's roles. Such
/// a user is managed with etcdctl, and so is neither exported nor pruned.
pub(in crate::ops) fn described_user(name: &str, user: &User) -> Option<WantedUser> {
    let (role, prefixes) = roles::summary(&user.roles);
    let is_described = name != ROOT && user.password_hash.is_some() && !matches!(role, "custom" | "none");
    is_described.then(|| WantedUser { name: name.into(), role: role.into(), prefixes, ..WantedUser::default() })
}

fn subject(name: &str) -> Subject<'_> {
    Subject { mount: "", kind: "user", name }
}

fn listing(prefixes: &[String]) -> String {
    Vec::from_iter(BTreeSet::from_iter(prefixes.iter().map(String::as_str))).join(", ")
}

/// `check_role` rejects a role that nobody may be given.
pub(super) fn plan(
    stored: &Users,
    wanted: &[WantedUser],
    prune: bool,
    check_role: impl Fn(&Role) -> Result<(), String>,
    writes: &mut Writes,
) -> Result<(), Status> {
    check_unique(wanted.iter().map(|user| subject(&user.name)), str::to_owned)?;
    for user in wanted {
        let step = plan_user(stored.get(&user.name), user, &check_role);
        match step.map_err(|status| subject(&user.name).failed(&status))? {
            Some((write, change)) => {
                if matches!(write, Write::EditUser { password_hash: Some(_), .. }) {
                    let effect = "the new password ends their sessions, API tokens and signed links";
                    writes.warnings.push(subject(&user.name).about(effect));
                }
                writes.push(write, vec![change]);
            }
            None => writes.unchanged += 1,
        }
    }
    for (name, user) in stored.iter().filter(|(name, _)| prune && wanted.iter().all(|it| it.name != **name)) {
        if described_user(name, user).is_some() {
            writes.push(Write::DeleteUser(name.clone()), vec![subject(name).deleted()]);
        }
    }
    Ok(())
}

fn plan_user(
    before: Option<&User>,
    wanted: &WantedUser,
    check_role: &impl Fn(&Role) -> Result<(), String>,
) -> Result<Option<(Write, MountChange)>, Status> {
    let (name, roles) = (wanted.name.clone(), parse_roles(&wanted.role, wanted.prefixes.clone())?);
    if name == ROOT && roles != [Role::Owner] {
        return Err(failure::invalid("root must be an owner"));
    }
    let mut new_roles = roles.iter().filter(|role| before.is_none_or(|user| !user.roles.contains(&role.name())));
    new_roles.try_for_each(check_role).map_err(failure::invalid)?;
    let is_new_hash =
        |hash: &String| !hash.is_empty() && before.is_none_or(|it| it.password_hash.as_ref() != Some(hash));
    let password_hash = Some(wanted.password_hash.clone()).filter(is_new_hash);
    password_hash.as_deref().map(check_given_hash).transpose().map_err(failure::invalid)?;
    let (role, prefixes) = before.map(|user| roles::summary(&user.roles)).unwrap_or_default();
    let role = changed("role", role.into(), wanted.role.clone());
    let mut settings =
        Vec::from_iter(role.into_iter().chain(changed("prefix", listing(&prefixes), listing(&wanted.prefixes))));
    let Some(before) = before else {
        check_name(&name)?;
        let (password, password_hash) = password_hash.map_or_else(password::generate, |it| Ok((String::new(), it)))?;
        let change = MountChange { password, ..subject(&name).saved(false, settings) };
        return Ok(Some((Write::AddUser { name, roles, password_hash }, change)));
    };
    if password_hash.is_some() && before.password_hash.is_none() {
        return Err(has_no_password(&name));
    }
    let roles = (!settings.is_empty()).then_some(roles);
    settings.extend(password_hash.is_some().then(changed_password));
    if settings.is_empty() {
        return Ok(None);
    }
    let change = subject(&name).saved(true, settings);
    Ok(Some((Write::EditUser { name, roles, password_hash }, change)))
}
