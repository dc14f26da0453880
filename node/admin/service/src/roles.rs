//! Maps radioctl's roles to etcd's users and roles, so that both tools share one list. No IO.
//!
//! An *owner* is a user with the role `root`. An *operator* has a role that may read and write some mounts.
//! A *viewer* has a role that may read the cluster's status. Viewers may not read the mount keys, because those hold
//! password hashes. The admin service never shows the hashes.

use autoradio_machine::{
    Access, AuthCommand, CallerIdentity, Level, MEMBERS_PREFIX, MOUNTS_PREFIX, Machine, MountName,
    OPERATOR_ROLE as OPERATOR, ORIGINS_PREFIX, OperatorScope, Permission, PermissionKind, ROOT, Refusal, User,
};

/// Name of the etcd role for viewers.
const VIEWER: &str = "viewer";

/// A person's role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// May do everything.
    Owner,
    /// May manage the mounts below a prefix, and view those and the nodes.
    Operator(String),
    /// May only view the cluster.
    Viewer,
}

/// The key prefixes that a viewer may read: members and origins.
fn viewer_prefixes() -> [String; 2] {
    [MEMBERS_PREFIX.trim_end_matches('/').to_owned() + "/", ORIGINS_PREFIX.to_owned() + "/"]
}

impl Role {
    /// Parses radioctl's role name and `--prefix`.
    pub(super) fn parse(role: &str, prefix: &str) -> Result<Self, String> {
        match (role, prefix) {
            ("owner", "") => Ok(Self::Owner),
            ("viewer", "") => Ok(Self::Viewer),
            ("operator", "") => Err("an operator needs --prefix, such as /dj/ (use / for all mounts)".into()),
            ("operator", prefix) => check_prefix(prefix).map(|()| Self::Operator(prefix.to_owned())),
            ("owner" | "viewer", _) => Err(format!("--prefix applies only to operators, not to {role}s")),
            _ => Err(format!("unknown role {role:?}; use owner, operator or viewer")),
        }
    }

    /// The name of the corresponding etcd role.
    pub(super) fn name(&self) -> String {
        match self {
            Self::Owner => ROOT.into(),
            Self::Operator(prefix) => format!("{OPERATOR}{prefix}"),
            Self::Viewer => VIEWER.into(),
        }
    }

    /// Rejects the role of a deleted mount, which ends when a new mount gets that path.
    pub(super) fn check_not_deleted(&self, machine: &Machine) -> Result<(), String> {
        let Self::Operator(path) = self else { return Ok(()) };
        let is_missing = MountName::parse(path).is_ok_and(|name| !machine.catalog().mounts.contains_key(&name));
        if is_missing && matches!(machine.operator_scope(path), OperatorScope::Mounts(_)) {
            return Err(format!("{path} was deleted; create or restore it before you give it an operator"));
        }
        Ok(())
    }

    /// The permissions that must be granted. The store itself adds the origins of an operator's mounts.
    fn permissions(&self, machine: &Machine) -> Vec<Permission> {
        let mut all = Vec::from(viewer_prefixes().map(|prefix| Permission::below(PermissionKind::Read, &prefix)));
        match self {
            // The root role needs no permissions.
            Self::Owner => all.clear(),
            Self::Operator(prefix) => {
                if machine.level() >= Level::ELEVENTH {
                    all.pop();
                }
                all.extend(machine.operator_scope(prefix).permissions(MOUNTS_PREFIX, PermissionKind::ReadWrite));
            }
            Self::Viewer => {}
        }
        all
    }

    /// The commands that create this role, or restore the permissions that were removed from it with etcdctl.
    pub(super) fn missing_definition(&self, machine: &Machine) -> Vec<AuthCommand> {
        let (role, mut commands) = (self.name(), Vec::new());
        let granted = machine.auth_role(&role);
        if granted.is_none() && *self != Self::Owner {
            commands.push(AuthCommand::RoleAdd { role: role.clone() });
        }
        let granted = granted.unwrap_or_default();
        let missing = self.permissions(machine).into_iter().filter(|permission| !granted.contains(permission));
        commands.extend(missing.map(|permission| AuthCommand::RoleGrant { role: role.clone(), permission }));
        commands
    }

    /// The commands that grant this role to a new user. They create the role if it is missing.
    pub(super) fn grant_commands(&self, machine: &Machine, user: &str) -> Vec<AuthCommand> {
        let mut commands = self.missing_definition(machine);
        commands.push(AuthCommand::UserGrant { user: user.to_owned(), role: self.name() });
        commands
    }
}

/// Returns a user's radioctl role names and operator prefixes. Roles created with etcdctl keep their own names.
pub(super) fn of(user: &User) -> (Vec<String>, Vec<String>) {
    let (mut roles, mut prefixes) = (Vec::new(), Vec::new());
    for role in &user.roles {
        match (role.as_str(), role.strip_prefix(OPERATOR)) {
            (ROOT, _) => roles.push("owner".to_owned()),
            (_, Some(prefix)) => {
                if !roles.iter().any(|role| role == "operator") {
                    roles.push("operator".to_owned());
                }
                prefixes.push(prefix.to_owned());
            }
            (other, None) => roles.push(other.to_owned()),
        }
    }
    (roles, prefixes)
}

/// The most powerful of radioctl's roles among these etcd roles, and the prefixes if that role is `operator`. Returns
/// `custom` if there are only roles that were created with etcdctl, and `none` if there are no roles.
pub(super) fn summary<'a>(roles: impl IntoIterator<Item = &'a String>) -> (&'static str, Vec<String>) {
    let roles: Vec<&str> = roles.into_iter().map(String::as_str).collect();
    let prefixes: Vec<_> = roles.iter().filter_map(|role| role.strip_prefix(OPERATOR)).map(str::to_owned).collect();
    if roles.contains(&ROOT) {
        ("owner", Vec::new())
    } else if !prefixes.is_empty() {
        ("operator", prefixes)
    } else if roles.contains(&VIEWER) {
        ("viewer", Vec::new())
    } else {
        (if roles.is_empty() { "none" } else { "custom" }, Vec::new())
    }
}

/// The prefixes of a user whose only roles are those of an operator of some mounts; otherwise `None`.
pub(super) fn station_prefixes<'a>(roles: impl IntoIterator<Item = &'a String>) -> Option<Vec<String>> {
    let prefix = |role: &String| role.strip_prefix(OPERATOR).filter(|prefix| *prefix != "/").map(str::to_owned);
    roles.into_iter().map(prefix).collect::<Option<Vec<_>>>().filter(|prefixes| !prefixes.is_empty())
}

fn check_prefix(prefix: &str) -> Result<(), String> {
    if prefix == "/" {
        return Ok(());
    }
    // The prefix must be a valid start of a mount name, or it would not match what it appears to match.
    let name = format!("{}x", prefix);
    MountName::parse(&name).map(drop).map_err(|reason| format!("{prefix:?} is not a valid mount prefix: {reason}"))
}

/// Rejects a caller who may not view the cluster.
pub(super) fn permit_view(machine: &Machine, who: &CallerIdentity) -> Result<(), Refusal> {
    let [members, origins] = viewer_prefixes().map(|prefix| {
        let Permission { key, range_end, .. } = Permission::below(PermissionKind::Read, &prefix);
        machine.permit(who, Access::Read(&key, &range_end))
    });
    // An operator may read only the origins of their own mounts.
    let is_operator = || machine.roles_of(who).ok().flatten().iter().flatten().any(|role| role.starts_with(OPERATOR));
    members.and(origins.or_else(|refusal| if is_operator() { Ok(()) } else { Err(refusal) }))
}

/// The mounts of a user whose only roles are those of an operator of some mounts; otherwise `None`.
pub(super) fn station_scopes<'a>(
    machine: &Machine,
    roles: impl IntoIterator<Item = &'a String>,
) -> Option<Vec<OperatorScope>> {
    Some(station_prefixes(roles)?.iter().map(|prefix| machine.operator_scope(prefix)).collect())
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Command;

    use super::*;

    fn machine(role: &Role) -> (Machine, CallerIdentity) {
        let mut machine = Machine::default();
        let add = |name: &str| AuthCommand::UserAdd { name: name.into(), password_hash: None };
        let mut commands =
            vec![add("root"), AuthCommand::UserGrant { user: "root".into(), role: ROOT.into() }, add("u")];
        commands.extend(role.grant_commands(&machine, "u"));
        commands.push(AuthCommand::Enable);
        for command in commands {
            machine.apply(1, &Command::Auth(command)).result.expect("the command is accepted");
        }
        let who = CallerIdentity::User { name: "u".into(), auth_revision: machine.auth_revision() };
        (machine, who)
    }

    fn writes(machine: &Machine, who: &CallerIdentity, key: &str) -> bool {
        machine.permit(who, Access::Write(key.as_bytes(), b"")).is_ok()
    }

    #[test]
    fn an_operator_has_the_mounts_below_its_prefix_and_sees_the_cluster() {
        let (machine, who) = machine(&Role::Operator("/dj/".into()));
        assert!(writes(&machine, &who, "autoradio/mounts/dj/a") && writes(&machine, &who, "autoradio/mounts/dj/b/c"));
        for other in
            ["autoradio/mounts/dja", "autoradio/mounts/live", "autoradio/origins/dj/a", "autoradio/members/n", "x"]
        {
            assert!(!writes(&machine, &who, other), "{other}");
        }
        assert!(permit_view(&machine, &who).is_ok());
        assert!(machine.permit(&who, Access::Root).is_err());
        let (roles, prefixes) = of(machine.auth_user("u").unwrap());
        assert_eq!((roles, prefixes), (vec!["operator".into()], vec!["/dj/".into()]));
    }

    #[test]
    fn viewer_is_read_only_and_owner_may_do_everything() {
        let (viewer, who) = machine(&Role::Viewer);
        assert!(permit_view(&viewer, &who).is_ok() && !writes(&viewer, &who, "autoradio/mounts/a"));
        assert!(
            viewer.permit(&who, Access::Read(b"autoradio/mounts/a", b"")).is_err(),
            "mount keys hold password hashes"
        );
        let (owner, who) = machine(&Role::Owner);
        assert!(permit_view(&owner, &who).is_ok() && writes(&owner, &who, "x"));
        assert!(owner.permit(&who, Access::Root).is_ok());
        assert!(permit_view(&owner, &CallerIdentity::Nobody).is_err());
    }

    #[test]
    fn roles_are_parsed_and_invalid_ones_rejected() {
        assert_eq!(Role::parse("owner", ""), Ok(Role::Owner));
        assert_eq!(Role::parse("operator", "/"), Ok(Role::Operator("/".into())));
        assert_eq!(Role::parse("operator", "/dj"), Ok(Role::Operator("/dj".into())));
        for (role, prefix) in
            [("operator", ""), ("operator", "dj"), ("operator", "/a b"), ("viewer", "/a"), ("king", "")]
        {
            assert!(Role::parse(role, prefix).is_err(), "{role} {prefix}");
        }
    }
}
