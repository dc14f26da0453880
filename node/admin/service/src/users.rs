//! The RPCs of the `People` service, which manages users and their roles and reads the audit log. Only owners may call
//! them.

use autoradio_cluster::{caller::Requester, password};
use autoradio_machine::{
    Access, AuthCommand, AuthRefusal, Command, Level, Machine, ROOT, Refusal, User, login::LoginCommand,
};
use autoradio_proto::{
    admin::{
        AddUserRequest, AuditEntry, AuditReply, AuditRequest, DeleteUserReply, DeleteUserRequest, EditUserRequest,
        ListUsersReply, ListUsersRequest, ResetUserPasswordRequest, SetAuthReply, SetAuthRequest, UserInfo, UserReply,
        people_server::People,
    },
    failure,
};
use autoradio_text::{Action, InvalidValue, advise, invalid};
use tonic::{Request, Response, Status};

use super::{
    context::NodeHandle,
    error::{from_raft, from_refusal},
    grants,
    logins::{Holder, new_password},
    mounts,
    roles::{self, Role},
};
use crate::context::Context;

/// The maximum number of attempts to apply a change when it conflicts with concurrent changes.
const TRIES: usize = 5;

/// The longest user name, in bytes. Names are shown in tables.
const NAME_BYTES_MAX: usize = 64;

/// The most mounts or prefixes of one operator. Each is a role in the store.
const PREFIXES_MAX: usize = 100;

/// Users and the audit log.
pub struct PeopleService {
    node: NodeHandle,
}

impl PeopleService {
    /// Creates the service. Its calls fail while the daemon has no running node.
    #[must_use]
    pub fn new(node: NodeHandle) -> Self {
        Self { node }
    }

    /// Waits for a linearizable read, checks that the caller is an owner, and returns the node's context.
    async fn for_owner(&self, asker: &Requester) -> Result<Context, Status> {
        let context = self.node.context()?;
        context.raft.barrier().await.map_err(|error| from_raft(&error))?;
        permit_owner(context, asker).await
    }

    /// Like [`Self::for_owner`], but a node without a majority uses its last known state.
    async fn for_reading(&self, asker: &Requester) -> Result<Context, Status> {
        let context = self.node.context()?;
        mounts::catch_up(&context.raft).await;
        permit_owner(context, asker).await
    }
}

pub(super) async fn permit_owner(context: Context, asker: &Requester) -> Result<Context, Status> {
    let permitted = context.raft.read_as(asker, |machine, who| machine.permit(who, Access::Root)).await;
    permitted.map_err(|refusal| from_refusal(&refusal))?;
    Ok(context)
}

/// Accepts only names that work in `etcdctl --user NAME:PASSWORD`.
pub(crate) fn check_name(name: &str) -> Result<(), Status> {
    let plain = name.chars().all(|c| !c.is_control() && !c.is_whitespace() && c != ':');
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !plain {
        let text = format!("a user name must have 1 to {NAME_BYTES_MAX} bytes and no spaces or colons");
        return Err(failure::invalid(text));
    }
    Ok(())
}

fn info(name: &str, user: &User) -> UserInfo {
    let (roles, prefixes) = roles::of(user);
    UserInfo { name: name.to_owned(), roles, prefixes, password: user.password_hash.is_some() }
}

/// Reads a user from the local state. This node has already applied any change that it proposed.
fn user_now(context: &Context, name: &str) -> Option<UserInfo> {
    context.raft.read(|machine| machine.auth_user(name).map(|user| info(name, user)))
}

pub(crate) async fn change(context: &Context, asker: &Requester, command: AuthCommand) -> Result<(), Status> {
    context.raft.propose_as(asker, Command::Auth(command)).await.map(drop).map_err(|error| from_raft(&error))
}

/// Checks a password hash that another program has made.
pub(crate) fn check_given_hash(hash: &str) -> Result<(), InvalidValue> {
    password::check_hash(hash).map_err(|reason| invalid!("the password hash {reason}"))
}

/// Adds a user with a generated password, and returns that password.
pub(super) async fn add(
    context: &Context,
    asker: &Requester,
    name: &str,
    role: &str,
    prefix: &str,
) -> Result<String, Status> {
    let (password, hash) = password::generate()?;
    add_with_hash(context, asker, name, &parse_roles(role, vec![prefix.into()])?, hash).await.map(|()| password)
}

/// Returns the generated password, if any, and the hash to store.
async fn given_or_generated(name: &str, password: String, hash: String) -> Result<(String, String), Status> {
    if hash.is_empty() {
        return new_password(Holder::Person(name), password).await;
    }
    if !password.is_empty() {
        return Err(failure::invalid("give a password or a password hash, not both"));
    }
    check_given_hash(&hash).map_err(failure::invalid)?;
    Ok((String::new(), hash))
}

pub(crate) async fn add_with_hash(
    context: &Context,
    asker: &Requester,
    name: &str,
    roles: &[Role],
    hash: String,
) -> Result<(), Status> {
    check_name(name)?;
    let checked = context.raft.read(|machine| roles.iter().try_for_each(|role| role.check_not_deleted(machine)));
    checked.map_err(failure::invalid)?;
    for _ in 0..TRIES {
        let mut all = vec![AuthCommand::UserAdd { name: name.to_owned(), password_hash: Some(hash.clone()) }];
        context.raft.read(|machine| all.extend(roles.iter().flat_map(|role| role.grant_commands(machine, name))));
        match context.raft.propose_as(asker, Command::Auth(AuthCommand::All(all))).await {
            Ok(_) => return Ok(()),
            // Retry, because another client has just created or deleted the role.
            Err(error)
                if matches!(
                    error.refusal(),
                    Some(Refusal::Auth(AuthRefusal::RoleExists | AuthRefusal::RoleNotFound))
                ) => {}
            Err(error) => return Err(from_raft(&error)),
        }
    }
    Err(Status::aborted(format!("conflicting role changes in {TRIES} attempts; try again")))
}

/// The error for a new password of a user who has none.
pub(super) fn has_no_password(name: &str) -> Status {
    failure::conflict(format!(
        "{name} logs in by certificate only; to set a password, delete the user and add it again"
    ))
}

fn not_found() -> Status {
    from_refusal(&Refusal::Auth(AuthRefusal::UserNotFound))
}

/// An operator has one role for each prefix.
pub(crate) fn parse_roles(role: &str, mut prefixes: Vec<String>) -> Result<Vec<Role>, Status> {
    prefixes.sort();
    prefixes.dedup();
    if prefixes.len() > PREFIXES_MAX {
        return Err(failure::invalid(format!("an operator can have at most {PREFIXES_MAX} mounts or prefixes")));
    }
    prefixes.extend(prefixes.is_empty().then(String::new));
    prefixes.iter().map(|prefix| Role::parse(role, prefix).map_err(failure::invalid)).collect()
}

/// The commands that leave a user with just these roles.
fn role_commands(machine: &Machine, name: &str, user: &User, wanted: &[Role]) -> Vec<AuthCommand> {
    let new = wanted.iter().filter(|role| !user.roles.contains(&role.name()));
    let old = user.roles.iter().filter(|role| wanted.iter().all(|it| it.name() != **role));
    let revoked = old.map(|role| AuthCommand::UserRevoke { user: name.to_owned(), role: role.clone() });
    new.flat_map(|role| role.grant_commands(machine, name)).chain(revoked).collect()
}

/// The commands that replace all roles of a user.
pub(crate) fn commands_for_roles(context: &Context, name: &str, wanted: &[Role]) -> Result<Vec<AuthCommand>, Status> {
    context.raft.read(|machine| {
        let user = machine.auth_user(name).ok_or_else(not_found)?;
        let mut new = wanted.iter().filter(|role| !user.roles.contains(&role.name()));
        new.try_for_each(|role| role.check_not_deleted(machine)).map_err(failure::invalid)?;
        Ok(role_commands(machine, name, user, wanted))
    })
}

/// Applies the commands that end a user's access, and ends their API tokens and signed links unless those are kept.
pub(crate) async fn lock_out(
    context: &Context,
    asker: &Requester,
    name: &str,
    mut commands: Vec<AuthCommand>,
    keep_tokens: bool,
) -> Result<(), Status> {
    let raft = &context.raft;
    // The caller may be that user, or one of their tokens. So the node revokes the tokens under the caller's name.
    let caller = raft.read_as(asker, |_, who| Ok(who.name().to_owned())).await.map_err(|it| from_refusal(&it))?;
    if keep_tokens && raft.read(Machine::level) >= Level::ELEVENTH {
        commands.push(AuthCommand::KeepGrants { user: name.to_owned() });
    }
    change(context, asker, AuthCommand::All(commands)).await?;
    // The store leaves them during a rolling upgrade, and if users reset their own password.
    let tokens = raft.catalog().logins.tokens_of(name);
    if keep_tokens || tokens.is_empty() {
        return Ok(());
    }
    let remove = Command::Login(LoginCommand::Remove(tokens.into_iter().collect()));
    raft.propose_as(&Requester::trusted(caller, "with the user's access"), remove).await.map(drop).map_err(|error| {
        let rest = advise!(Action::RevokeApiToken, "their API tokens may still work ({error}); revoke them");
        failure::after("the user's old password no longer works", &failure::conflict(rest))
    })
}

/// Builds the command that enables auth. etcd requires a root user, so a missing root is added without a password.
fn enable(machine: &Machine) -> AuthCommand {
    let mut commands = Vec::new();
    let root = machine.auth_user(ROOT);
    if root.is_none() {
        commands.push(AuthCommand::UserAdd { name: ROOT.into(), password_hash: None });
    }
    if !root.is_some_and(User::is_root) {
        commands.push(AuthCommand::UserGrant { user: ROOT.into(), role: ROOT.into() });
    }
    commands.push(AuthCommand::Enable);
    AuthCommand::All(commands)
}

#[tonic::async_trait]
impl People for PeopleService {
    async fn add_user(&self, request: Request<AddUserRequest>) -> Result<Response<UserReply>, Status> {
        let asker = Requester::of(&request);
        let AddUserRequest { name, role, prefix, password_hash, password } = request.into_inner();
        let context = self.for_owner(&asker).await?;
        let roles = parse_roles(&role, vec![prefix])?;
        let (password, hash) = given_or_generated(&name, password, password_hash).await?;
        add_with_hash(&context, &asker, &name, &roles, hash).await?;
        Ok(Response::new(UserReply { user: user_now(&context, &name), password }))
    }

    async fn list_users(&self, request: Request<ListUsersRequest>) -> Result<Response<ListUsersReply>, Status> {
        let context = self.for_reading(&Requester::of(&request)).await?;
        let (users, enabled) = context.raft.read(|machine| {
            let users = machine.auth_users().map(|(name, user)| info(name, user)).collect();
            (users, machine.auth_enabled())
        });
        Ok(Response::new(ListUsersReply { users, enabled }))
    }

    async fn edit_user(&self, request: Request<EditUserRequest>) -> Result<Response<UserReply>, Status> {
        let (asker, EditUserRequest { name, role, prefixes }) = (Requester::of(&request), request.into_inner());
        let context = self.for_owner(&asker).await?;
        let commands = commands_for_roles(&context, &name, &parse_roles(&role, prefixes)?)?;
        if !commands.is_empty() {
            change(&context, &asker, AuthCommand::All(commands)).await?;
        }
        Ok(Response::new(UserReply { user: user_now(&context, &name), password: String::new() }))
    }

    async fn delete_user(&self, request: Request<DeleteUserRequest>) -> Result<Response<DeleteUserReply>, Status> {
        let (asker, DeleteUserRequest { name, keep_tokens, dry_run }) = (Requester::of(&request), request.into_inner());
        let context = self.for_owner(&asker).await?;
        let (exists, mut grants) =
            (user_now(&context, &name).is_some(), grants::lasting(&context.raft.catalog(), &name));
        // What a deleted user has left behind can still be listed and revoked.
        if !exists && (keep_tokens || grants.is_empty()) {
            return Err(not_found());
        }
        if !dry_run {
            let delete = AuthCommand::UserDelete { name: name.clone() };
            let add = (!exists).then(|| AuthCommand::UserAdd { name: name.clone(), password_hash: None });
            lock_out(&context, &asker, &name, add.into_iter().chain([delete]).collect(), keep_tokens).await?;
        }
        for grant in grants.iter_mut().filter(|grant| matches!(grant.kind.as_str(), "api-token" | "links")) {
            grant.ended = !keep_tokens && !dry_run;
        }
        Ok(Response::new(DeleteUserReply { grants }))
    }

    async fn reset_user_password(
        &self,
        request: Request<ResetUserPasswordRequest>,
    ) -> Result<Response<UserReply>, Status> {
        let (asker, ResetUserPasswordRequest { name, keep_tokens, password_hash, password }) =
            (Requester::of(&request), request.into_inner());
        let context = self.for_owner(&asker).await?;
        let user = user_now(&context, &name);
        if user.as_ref().is_some_and(|user| !user.password) {
            return Err(has_no_password(&name));
        }
        let (password, password_hash) = given_or_generated(&name, password, password_hash).await?;
        let reset = vec![AuthCommand::UserPassword { name: name.clone(), password_hash }];
        lock_out(&context, &asker, &name, reset, keep_tokens).await?;
        Ok(Response::new(UserReply { user, password }))
    }

    async fn set_auth(&self, request: Request<SetAuthRequest>) -> Result<Response<SetAuthReply>, Status> {
        let (asker, enabled) = (Requester::of(&request), request.into_inner().enabled);
        let context = self.for_owner(&asker).await?;
        let command = if enabled { context.raft.read(enable) } else { AuthCommand::Disable };
        change(&context, &asker, command).await?;
        Ok(Response::new(SetAuthReply {}))
    }

    async fn audit(&self, request: Request<AuditRequest>) -> Result<Response<AuditReply>, Status> {
        let (asker, limit) = (Requester::of(&request), request.into_inner().limit);
        let context = self.for_reading(&asker).await?;
        let limit = if limit == 0 { usize::MAX } else { usize::try_from(limit).unwrap_or(usize::MAX) };
        let shown = |entry: &autoradio_machine::AuditEntry| {
            let autoradio_machine::AuditEntry { seq, at_ms, who, from, action, target, old, new } = entry.redacted();
            AuditEntry { seq, at_ms, who, from, action, target, old, new }
        };
        let entries = context.raft.read(|machine| machine.audit().take(limit).map(shown).collect());
        Ok(Response::new(AuditReply { entries }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_with_spaces_or_colons_are_rejected() {
        assert!(check_name("anna@example.org").is_ok());
        for bad in ["", "a b", "a:b", "a\n", &"x".repeat(65)] {
            assert!(check_name(bad).is_err(), "{bad:?}");
        }
    }

    #[test]
    fn auth_is_enabled_with_a_root_that_has_no_password() {
        let mut machine = Machine::default();
        let command = enable(&machine);
        machine.apply(1, &Command::Auth(command)).result.unwrap();
        assert!(machine.auth_enabled() && machine.auth_user(ROOT).unwrap().password_hash.is_none());
        let again = enable(&machine);
        machine.apply(2, &Command::Auth(again)).result.unwrap();
    }
}
