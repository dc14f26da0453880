//! Starts and ends console sessions. Both are writes, so they need a majority.

use std::{net::IpAddr, time::Duration};

use autoradio_cluster::{password, raft::RaftHandle};
use autoradio_machine::{
    AuthRefusal, Command, Machine, Refusal,
    login::{LoginCommand, Proof, SecretHash, Session, Subject, TicketKey},
};
use autoradio_proto::failure;
use autoradio_text::{Action, advise};
use tonic::Status;
use tracing::field::display;

use super::{
    authenticate::find,
    end_ms,
    identity::{Login, LoginKind},
    prepare_to_issue,
    secret::{Secret, SecretKind, random_text},
};
use crate::error::from_raft;

/// How long a session lasts. A weekly DJ stays logged in from one show to the next. The half day keeps the expiry
/// away from the hour of the login, at which the DJ is likely to be on air again.
pub const SESSION_LIFETIME: Duration = Duration::from_secs(14 * 86_400 + 12 * 3_600);

fn wrong_password() -> Status {
    Status::unauthenticated("the name or password is wrong")
}

fn invalid_link() -> Status {
    Status::unauthenticated("the login link has expired or was already used; get a new one with: radioctl console")
}

/// The accounts that have this name, each with its password hash: the user first, then the DJs. If `mount` is given,
/// only its DJ.
fn accounts(machine: &Machine, name: &str, mount: Option<&str>) -> Vec<(Subject, String)> {
    let user = machine.auth_user(name).filter(|_| mount.is_none()).and_then(|user| user.password_hash.clone());
    let mut accounts = Vec::from_iter(user.map(|hash| (Subject::User(name.to_owned()), hash)));
    for (path, settings) in &machine.catalog().mounts {
        if let Some((name, dj)) =
            settings.dj_for_login(name).filter(|_| mount.is_none_or(|mount| mount == path.as_str()))
        {
            accounts.push((Subject::Dj { mount: path.clone(), name: name.clone() }, dj.password_hash.clone()));
        }
    }
    accounts
}

/// Logs in a user or, if the password is not a user's, a DJ. With `mount`, only a DJ of that mount can log in. The
/// password is checked whether or not auth is enabled.
///
/// # Errors
/// `Unauthenticated`; `Aborted` if the password fits DJs of several mounts; `ResourceExhausted` if too many passwords
/// are being checked; `Unavailable` without a majority.
pub async fn log_in_with_password(
    raft: &RaftHandle,
    name: &str,
    password: &str,
    mount: Option<&str>,
    from: IpAddr,
) -> Result<Login, Status> {
    prepare_to_issue(raft).await?;
    let accounts = raft.read(|machine| accounts(machine, name, mount));
    let hashes: Vec<&str> = accounts.iter().map(|(_, hash)| hash.as_str()).collect();
    let busy = |busy: password::Busy| Status::resource_exhausted(busy.to_string());
    let index = password::match_login(&hashes, password, Some(from)).await.map_err(busy)?.ok_or_else(wrong_password)?;
    let (subject, hash) = accounts.get(index).ok_or_else(wrong_password)?;
    if matches!(subject, Subject::Dj { .. }) {
        let others: Vec<_> = hashes.iter().skip(index + 1).map(|hash| (*hash, password)).collect();
        if password::first_match(&others, Some(from)).await.map_err(busy)?.is_some() {
            return Err(Status::aborted(
                "this name and password belong to a DJ of several mounts; enter the mount too",
            ));
        }
    }
    start(raft, subject.clone(), Proof::Password(SecretHash::of(hash)), from).await?.ok_or_else(wrong_password)
}

/// Logs in with the secret of a link, and uses up the link.
///
/// # Errors
/// `Unauthenticated`; `Unavailable` without a majority.
pub async fn log_in_with_link(raft: &RaftHandle, secret: &str, from: IpAddr) -> Result<Login, Status> {
    let hash = Secret::parse(SecretKind::Link, secret).ok_or_else(invalid_link)?.hash();
    let link = find(raft, |machine| machine.logins().links.get(&hash).cloned()).await?.ok_or_else(invalid_link)?;
    start(raft, link.subject.clone(), Proof::Link(hash), from).await?.ok_or_else(invalid_link)
}

/// Stores a new session. Returns `None` if the proof is no longer valid when the command is applied.
pub(super) async fn start(
    raft: &RaftHandle,
    subject: Subject,
    proof: Proof,
    from: IpAddr,
) -> Result<Option<Login>, Status> {
    let (secret, created_ms) = (Secret::generate(SecretKind::Session)?, raft.clock().now_ms());
    let expires_ms = end_ms(created_ms, SESSION_LIFETIME);
    let session = Session { subject, created_ms, expires_ms, ticket_key: TicketKey(random_text()?) };
    match raft.propose(Command::Login(LoginCommand::StartSession { hash: secret.hash(), session, proof })).await {
        Ok(_) => {}
        Err(error) if error.refusal() == Some(&Refusal::Auth(AuthRefusal::Failed)) => return Ok(None),
        Err(error) => return Err(from_raft(&error)),
    }
    let login = find(raft, |machine| Login::of_session(machine, &secret, from, created_ms)).await?;
    if let Some(login) = &login {
        let from = if login.kind == LoginKind::Dj { raft.source_detail(from) } else { Some(display(from)) };
        tracing::info!(name = ?login.name, kind = login.kind.as_str(), from, "console login");
    }
    Ok(login)
}

/// Ends a session on all nodes, together with its tickets.
///
/// # Errors
/// `InvalidArgument` for an API token; `Unavailable` without a majority.
pub async fn log_out(raft: &RaftHandle, login: &Login) -> Result<(), Status> {
    let hash = login.session_hash().ok_or_else(|| {
        failure::invalid(advise!(Action::RevokeApiToken, "an API token cannot log out; revoke it instead"))
    })?;
    let command = Command::Login(LoginCommand::Remove(vec![hash.clone()]));
    raft.propose(command).await.map(drop).map_err(|error| from_raft(&error))
}
