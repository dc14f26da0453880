//! The RPCs of the `People` service, which manages users and their roles and reads the audit log. Only owners may call
//! them.

use autoradio_cluster::{caller::Requester, password};
use autoradio_machine::{
    Access, AuthCommand, AuthRefusal, Catalog, Command, Machine, ROOT, Refusal, User, login::LoginCommand,
};
use autoradio_proto::{
    admin::{
        AddUserRequest, AuditEntry, AuditReply, AuditRequest, DeleteUserReply, DeleteUserRequest, ListUsersReply,
        ListUsersRequest, ResetUserPasswordRequest, SetAuthReply, SetAuthRequest, UserInfo, UserReply,
        people_server::People,
    },
    failure,
};
use autoradio_text::{Action, InvalidValue, invalid};
use tonic::{Request, Response, Status};

use super::{
    context::NodeHandle,
    error::{from_raft, from_refusal},
    grants, mounts,
    roles::{self, Role},
};
use crate::context::Context;

/// The maximum number of attempts to apply a change when it conflicts with concurrent changes.
const TRIES: usize = 5;

/// The longest user name, in bytes. Names are shown in tables.
const NAME_BYTES_MAX: usize = 64;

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
fn check_name(name: &str) -> Result<(), Status> {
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

async fn change(context: &Context, asker: &Requester, command: AuthCommand) -> Result<(), Status> {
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
    add_with_hash(context, asker, name, role, prefix, hash).await.map(|()| password)
}

async fn add_with_hash(
    context: &Context,
    asker: &Requester,
    name: &str,
    role: &str,
    prefix: &str,
    hash: String,
) -> Result<(), Status> {
    check_name(name)?;
    let role = Role::parse(role, prefix).map_err(failure::invalid)?;
    for _ in 0..TRIES {
        let mut all = vec![AuthCommand::UserAdd { name: name.to_owned(), password_hash: Some(hash.clone()) }];
        all.extend(context.raft.read(|machine| role.grant_commands(machine, name)));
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
        let AddUserRequest { name, role, prefix, password_hash } = request.into_inner();
        let context = self.for_owner(&asker).await?;
        let password = if password_hash.is_empty() {
            add(&context, &asker, &name, &role, &prefix).await?
        } else {
            check_given_hash(&password_hash).map_err(failure::invalid)?;
            add_with_hash(&context, &asker, &name, &role, &prefix, password_hash).await?;
            String::new()
        };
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

    async fn delete_user(&self, request: Request<DeleteUserRequest>) -> Result<Response<DeleteUserReply>, Status> {
        let (asker, DeleteUserRequest { name, revoke_tokens, dry_run }) =
            (Requester::of(&request), request.into_inner());
        let context = self.for_owner(&asker).await?;
        let (raft, not_found) = (&context.raft, || from_refusal(&Refusal::Auth(AuthRefusal::UserNotFound)));
        let exists = user_now(&context, &name).is_some();
        // What a deleted user has left behind can still be listed and revoked.
        let has_grants =
            |catalog: &Catalog| !grants::lasting(catalog, &name, &grants::tokens_of(catalog, &name)).is_empty();
        if !(exists || ((dry_run || revoke_tokens) && has_grants(&raft.catalog()))) {
            return Err(not_found());
        }
        // The caller may be the deleted user, or one of their tokens. So the node revokes them under the caller's name.
        let caller = raft.read_as(&asker, |_, who| Ok(who.name().to_owned())).await.map_err(|it| from_refusal(&it))?;
        if exists && !dry_run {
            change(&context, &asker, AuthCommand::UserDelete { name: name.clone() }).await?;
        }
        let catalog = raft.catalog();
        let tokens = grants::tokens_of(&catalog, &name);
        let mut grants = grants::lasting(&catalog, &name, &tokens);
        if revoke_tokens && !dry_run && !tokens.is_empty() {
            let remove = Command::Login(LoginCommand::Remove(tokens.into_iter().collect()));
            raft.propose_as(&Requester::trusted(caller, "user delete"), remove).await.map_err(|error| {
                let next = Action::RevokeApiToken;
                Status::aborted(format!(
                    "the user is deleted, but their API tokens may still work ({error}); revoke them{next}"
                ))
            })?;
        }
        for token in grants.iter_mut().filter(|grant| grant.kind == "api-token") {
            token.ended = revoke_tokens;
        }
        Ok(Response::new(DeleteUserReply { grants }))
    }

    async fn reset_user_password(
        &self,
        request: Request<ResetUserPasswordRequest>,
    ) -> Result<Response<UserReply>, Status> {
        let (asker, name) = (Requester::of(&request), request.into_inner().name);
        let context = self.for_owner(&asker).await?;
        let user = user_now(&context, &name);
        if user.as_ref().is_some_and(|user| !user.password) {
            return Err(has_no_password(&name));
        }
        let (password, password_hash) = password::generate()?;
        change(&context, &asker, AuthCommand::UserPassword { name, password_hash }).await?;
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
