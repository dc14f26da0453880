//! The `user`, `auth` and `audit` commands.

use std::path::PathBuf;

use autoradio_proto::admin::{
    AddUserRequest, AuditEntry, AuditRequest, DeleteUserRequest, EditUserRequest, InviteUserRequest, ListUsersRequest,
    ResetUserPasswordRequest, SetAuthRequest, UserInfo, UserReply, people_client::PeopleClient,
};
use clap::Subcommand;
use serde::Serialize;

use super::render;
use crate::base::{
    error::{CliError, Effect},
    output::secrets::generated,
    session::{Connection, Outcome, Session, login::NewPassword},
};

type People = PeopleClient<Connection>;

/// Subcommands of `user`.
#[derive(Debug, Subcommand)]
pub(crate) enum UserCommand {
    /// Add a user and print their password (shown only once)
    Add {
        /// The user's name
        name: String,
        /// The user's role
        #[arg(long, value_parser = ["owner", "operator", "viewer"])]
        role: String,
        /// An operator's mount, or the start of the paths of their mounts, such as /dj/; use / for all mounts
        #[arg(long, value_name = "PATH")]
        prefix: Option<String>,
        #[command(flatten)]
        password: NewPassword,
    },
    /// Print a link at which a user chooses their password; with --role, add the user first
    Invite {
        /// The user's name
        name: String,
        /// The role of a new user. An existing user needs none, and their password works until the link is used
        #[arg(long, value_parser = ["owner", "operator", "viewer"])]
        role: Option<String>,
        /// An operator's mount, or the start of the paths of their mounts, such as /dj/; use / for all mounts
        #[arg(long, value_name = "PATH", requires = "role")]
        prefix: Option<String>,
    },
    /// Choose a password: your own or, as an owner, anybody's
    SetPassword {
        /// The user's name
        name: String,
        /// Read the new password from this file (- for standard input), instead of prompting for it
        #[arg(long, value_name = "FILE")]
        password_from: Option<PathBuf>,
    },
    /// Change a user's role, or an operator's mounts
    Edit {
        /// The user's name
        name: String,
        /// The role, which replaces all that the user has
        #[arg(long, value_parser = ["owner", "operator", "viewer"], required_unless_present = "prefix")]
        role: Option<String>,
        /// An operator's mount, or the start of the paths of their mounts. Give all that they keep
        #[arg(long, value_name = "PATH")]
        prefix: Vec<String>,
    },
    /// List all users
    List,
    /// Delete a user with their API tokens and signed links, and list the passwords that they made
    Delete {
        /// The user's name
        name: String,
        /// Keep the API tokens and signed links that they made
        #[arg(long)]
        keep_tokens: bool,
        /// Revoke those, which is the default
        #[arg(long, conflicts_with = "keep_tokens")]
        revoke_tokens: bool,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
    /// Give a user a new password (shown only once), and end their API tokens and signed links
    ResetPassword {
        /// The user's name
        name: String,
        #[command(flatten)]
        password: NewPassword,
        /// Keep the API tokens and signed links that they made
        #[arg(long)]
        keep_tokens: bool,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// Subcommands of `auth`.
#[derive(Clone, Copy, Debug, Subcommand)]
pub(crate) enum AuthCommand {
    /// Require a login on port 2379 from administrators and trusted networks too; the admin socket is not affected
    Enable,
    /// Let the nodes' administrators and trusted networks use port 2379 without a login again
    Disable,
}

/// JSON form of a user.
#[derive(Debug, Serialize)]
struct User {
    name: String,
    /// `owner`, `operator`, `viewer`, or the names of etcd's roles.
    roles: Vec<String>,
    /// Path prefixes of the mounts that an operator manages.
    prefixes: Vec<String>,
    /// A user without a password can only log in with a client certificate.
    has_password: bool,
    /// Present only when the password has just been generated.
    #[serde(skip_serializing_if = "Option::is_none")]
    password: Option<String>,
}

#[derive(Debug, Serialize)]
struct OneUser {
    user: User,
}

#[derive(Debug, Serialize)]
struct Users {
    users: Vec<User>,
    /// Whether administrators and trusted networks must log in on port 2379 too.
    auth_enabled: bool,
}

#[derive(Debug, Serialize)]
struct Auth {
    auth_enabled: bool,
}

/// JSON form of an audit log entry.
#[derive(Debug, Serialize)]
struct Entry {
    seq: u64,
    /// When the change was made, in milliseconds since the Unix epoch.
    at_ms: u64,
    who: String,
    from: String,
    action: String,
    target: Option<String>,
    old: Option<String>,
    new: Option<String>,
}

#[derive(Debug, Serialize)]
struct Log {
    entries: Vec<Entry>,
}

impl User {
    fn new(info: UserInfo, password: Option<String>) -> Self {
        let UserInfo { name, roles, prefixes, password: has_password } = info;
        Self { name, roles, prefixes, has_password, password }
    }
}

impl From<AuditEntry> for Entry {
    fn from(entry: AuditEntry) -> Self {
        let non_empty = |text: String| (!text.is_empty()).then_some(text);
        let AuditEntry { seq, at_ms, who, from, action, target, old, new } = entry;
        Self { seq, at_ms, who, from, action, target: non_empty(target), old: non_empty(old), new: non_empty(new) }
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct AuditArgs {
    /// Number of entries to show; 0 shows all stored entries
    #[arg(short, long, value_name = "NUMBER", default_value_t = 20)]
    number: u32,
}

impl Session {
    pub(crate) async fn user(&self, command: &UserCommand) -> Result<Outcome, CliError> {
        match command {
            UserCommand::Add { name, role, prefix, password } => {
                let (prefix, password) = (prefix.clone().unwrap_or_default(), password.read(self).await?);
                let request =
                    AddUserRequest { name: name.clone(), role: role.clone(), prefix, password, ..Default::default() };
                let call = async |mut people: People| people.add_user(request).await;
                let what = format!("user add {name}");
                let reply = self.call(&what, Effect::Changes, call).await?;
                self.with_user_password(&what, reply, render::added)
            }
            UserCommand::Invite { name, role, prefix } => {
                let (role, prefix) = (role.clone().unwrap_or_default(), prefix.clone().unwrap_or_default());
                self.invite(InviteUserRequest { name: name.clone(), role, prefix }).await
            }
            UserCommand::SetPassword { name, password_from } => self.set_password(name, password_from.as_deref()).await,
            UserCommand::Edit { name, role, prefix } => {
                let role = role.clone().unwrap_or_else(|| "operator".into());
                let request = EditUserRequest { name: name.clone(), role, prefixes: prefix.clone() };
                let call = async |mut people: People| people.edit_user(request).await;
                let what = format!("user edit {name}");
                let user = self.call(&what, Effect::Changes, call).await?.user;
                let user = user.ok_or(CliError::Incomplete { what, lacks: "the user" })?;
                Ok(self
                    .format_outcome(|| render::edited_user(&user), || OneUser { user: User::new(user.clone(), None) }))
            }
            UserCommand::List => {
                let call = async |mut people: People| people.list_users(ListUsersRequest {}).await;
                let reply = self.call("user list", Effect::Reads, call).await?;
                let to_json = || Users {
                    users: reply.users.iter().cloned().map(|user| User::new(user, None)).collect(),
                    auth_enabled: reply.enabled,
                };
                Ok(self.format_outcome(|| render::users(&reply.users, self.style), to_json))
            }
            UserCommand::Delete { name, keep_tokens, .. } => {
                let request = DeleteUserRequest { name: name.clone(), keep_tokens: *keep_tokens, dry_run: false };
                let call = async |mut people: People| people.delete_user(request).await;
                let grants = self.call(&format!("user delete {name}"), Effect::Changes, call).await?.grants;
                let to_json = || serde_json::json!({"deleted": name, "grants": grants});
                Ok(self.format_outcome(|| render::deleted_user(name, &grants), to_json))
            }
            UserCommand::ResetPassword { name, password, keep_tokens, .. } => {
                let (keep_tokens, password) = (*keep_tokens, password.read(self).await?);
                let request =
                    ResetUserPasswordRequest { name: name.clone(), keep_tokens, password, ..Default::default() };
                let call = async |mut people: People| people.reset_user_password(request).await;
                let what = format!("user reset-password {name}");
                let reply = self.call(&what, Effect::Changes, call).await?;
                self.with_user_password(&what, reply, render::password_reset)
            }
        }
    }

    pub(crate) async fn auth(&self, command: AuthCommand) -> Result<Outcome, CliError> {
        let enabled = matches!(command, AuthCommand::Enable);
        let call = async |mut people: People| people.set_auth(SetAuthRequest { enabled }).await;
        let verb = if enabled { "auth enable" } else { "auth disable" };
        self.call(verb, Effect::Changes, call).await?;
        let to_text = || {
            if enabled {
                "Authentication is enabled. Clients on port 2379 must log in: radioctl --user NAME, etcdctl --user NAME:PASSWORD.\n\
                The admin socket is not affected. To add a user: radioctl user add NAME --role owner|operator|viewer\n"
            } else {
                "Authentication is disabled. The nodes' administrators and trusted networks need no login on port 2379.\n"
            }
        };
        Ok(self.format_outcome(|| to_text().into(), || Auth { auth_enabled: enabled }))
    }

    pub(crate) async fn audit(&self, args: &AuditArgs) -> Result<Outcome, CliError> {
        let number = args.number;
        let call = async |mut people: People| people.audit(AuditRequest { limit: number }).await;
        let entries = self.call("audit", Effect::Reads, call).await?.entries;
        let log = || Log { entries: entries.iter().cloned().map(Into::into).collect() };
        Ok(self.format_outcome(|| render::audit(&entries), log))
    }

    fn with_user_password(
        &self,
        what: &str,
        reply: UserReply,
        render: impl Fn(&UserInfo, &str) -> String,
    ) -> Result<Outcome, CliError> {
        let UserReply { user, password } = reply;
        let user = user.ok_or_else(|| CliError::Incomplete { what: what.into(), lacks: "the user" })?;
        let to_json = || OneUser { user: User::new(user.clone(), generated(&password)) };
        Ok(self.format_outcome(|| render(&user, &password), to_json))
    }
}
