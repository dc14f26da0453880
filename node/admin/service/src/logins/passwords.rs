//! Passwords that users and DJs choose: through an invitation, or in place of their current one.

use std::net::IpAddr;

use autoradio_cluster::{caller::Requester, password, raft::RaftHandle};
use autoradio_machine::{
    AuthRefusal, Command, Dj, MountName, Refusal,
    login::{LoginCommand, Logins, Proof, SecretHash, Subject},
};
use autoradio_proto::failure;
use tonic::{Code, Status};

use super::{
    authenticate::find,
    identity::{Login, LoginKind},
    prepare_to_issue,
    secret::{Secret, SecretKind},
    sessions,
};
use crate::{error::from_raft, mounts};

/// The shortest password that a user may choose, in characters. Logins have no second factor.
const PASSWORD_CHARS_MIN: usize = 12;
/// The fewest different characters in a chosen password. It rules out a repeated key.
const DISTINCT_CHARS_MIN: usize = 5;
const NO_CONTROL_CHARACTERS: &str = "the new password must not contain tabs, line breaks or other control characters";

fn check_choice(user: &str, password: &str) -> Result<(), Status> {
    let distinct: std::collections::BTreeSet<char> = password.chars().collect();
    let reason = if password.chars().count() < PASSWORD_CHARS_MIN {
        format!("the new password must have at least {PASSWORD_CHARS_MIN} characters; a few unrelated words work well")
    } else if distinct.iter().any(|character| character.is_control()) {
        NO_CONTROL_CHARACTERS.into()
    } else if distinct.len() < DISTINCT_CHARS_MIN || password.eq_ignore_ascii_case(user) {
        "the new password is too easy to guess; a few unrelated words work well".into()
    } else {
        return Ok(());
    };
    Err(failure::invalid(reason))
}

/// Whom a password is for.
#[derive(Clone, Copy)]
pub(crate) enum Holder<'a> {
    /// A user or a DJ with this name, who can log in to the console.
    Person(&'a str),
    /// An encoder or a player, whose password a station often cannot change.
    Program,
}

/// Checks and hashes a password that the caller has chosen.
pub(crate) async fn hash_chosen(holder: Holder<'_>, password: String) -> Result<String, Status> {
    if password == autoradio_text::redact::HIDDEN
        || (password.starts_with('$') && password::check_hash(&password).is_ok())
    {
        let advice = r#"in a file, give a hash as { hash = "…" }"#;
        return Err(failure::invalid(format!("the new password is a hash or a placeholder; {advice}")));
    }
    match holder {
        Holder::Person(name) => check_choice(name, &password)?,
        Holder::Program if password.contains(char::is_control) => return Err(failure::invalid(NO_CONTROL_CHARACTERS)),
        Holder::Program => {}
    }
    password::hash(password).await
}

/// Hashes the given password, or generates one if that is empty. Returns the generated password, if any, and the hash.
pub(crate) async fn new_password(holder: Holder<'_>, given: String) -> Result<(String, String), Status> {
    if given.is_empty() { password::generate() } else { Ok((String::new(), hash_chosen(holder, given).await?)) }
}

/// Stores a chosen password. Returns its hash, or `None` if the proof is no longer valid.
pub(super) async fn choose(
    raft: &RaftHandle,
    caller: &Requester,
    user: &str,
    password: &str,
    proof: Proof,
) -> Result<Option<String>, Status> {
    let hash = hash_chosen(Holder::Person(user), password.to_owned()).await?;
    let command = LoginCommand::ChoosePassword { user: user.to_owned(), password_hash: hash.clone(), proof };
    match raft.propose_as(caller, Command::Login(command)).await {
        Ok(_) => Ok(Some(hash)),
        Err(error) if error.refusal() == Some(&Refusal::Auth(AuthRefusal::Failed)) => Ok(None),
        Err(error) => Err(from_raft(&error)),
    }
}

/// Like [`choose`], for a DJ. Their password is part of their mount.
async fn choose_as_dj(
    raft: &RaftHandle,
    caller: &Requester,
    mount: &MountName,
    name: &str,
    password: &str,
    proof: &Proof,
) -> Result<Option<String>, Status> {
    let hash = hash_chosen(Holder::Person(name), password.to_owned()).await?;
    // The write fails if the mount has changed since it was read, and a new password ends the invitation. So only one
    // of two requests with the same proof succeeds.
    let is_proved = |dj: &Dj| match proof {
        Proof::Password(checked) => SecretHash::of(&dj.password_hash) == *checked,
        Proof::Link(link) => raft.catalog().logins.dj_invitations.contains_key(link),
    };
    let change = |mount: &mut autoradio_machine::Mount| {
        let dj = mount.djs.get_mut(name).filter(|dj| is_proved(dj));
        dj.ok_or_else(|| Status::unauthenticated("the proof is outdated"))?.password_hash.clone_from(&hash);
        Ok(())
    };
    let changed = mounts::rewrite(raft, mount, change, |txn| Box::pin(mounts::transact(raft, caller, txn)));
    match changed.await {
        Ok(_) => Ok(Some(hash)),
        Err(status) if status.code() == Code::Unauthenticated => Ok(None),
        Err(status) => Err(status),
    }
}

/// Stores the password of a user or a DJ who has proved their identity, and starts a session in place of those that
/// this ends.
async fn choose_and_log_in(
    raft: &RaftHandle,
    subject: Subject,
    password: &str,
    proof: Proof,
    from: IpAddr,
) -> Result<Option<Login>, Status> {
    let caller = Requester::trusted(subject.audit_name(), super::identity::audited_address(&subject, from));
    let chosen = match &subject {
        Subject::User(user) => choose(raft, &caller, user, password, proof).await?,
        Subject::Dj { mount, name } => Box::pin(choose_as_dj(raft, &caller, mount, name, password, &proof)).await?,
        Subject::UserLink(_) | Subject::OwnerLink(_) => None,
    };
    let Some(hash) = chosen else { return Ok(None) };
    let started = sessions::start(raft, subject, Proof::Password(SecretHash::of(&hash)), from).await;
    started.map_err(|status| failure::after("the new password is set", &status))
}

pub(super) fn changed_meanwhile() -> Status {
    Status::aborted("another request has just changed this password, or deleted the account")
}

/// The invited user or DJ, and the time at which their invitation expires.
fn invited(logins: &Logins, hash: &SecretHash) -> Option<(Subject, u64)> {
    let user = logins.invitations.get(hash).map(|it| (Subject::User(it.user.clone()), it.expires_ms));
    user.or_else(|| logins.dj_invitations.get(hash).map(|it| (it.subject(), it.expires_ms)))
}

/// Sets the password of an invited user or DJ, uses up the invitation, and logs them in.
///
/// # Errors
/// `Unauthenticated`; `InvalidArgument` for a weak password, which leaves the invitation open; `Unavailable` without a
/// majority.
pub async fn accept_invitation(raft: &RaftHandle, secret: &str, password: &str, from: IpAddr) -> Result<Login, Status> {
    let invalid =
        || Status::unauthenticated("the invitation has expired or was already used; ask an owner for a new one");
    let hash = Secret::parse(SecretKind::Invitation, secret).ok_or_else(invalid)?.hash();
    let found = find(raft, |machine| invited(machine.logins(), &hash)).await?;
    let (subject, _) = found.filter(|(_, expires_ms)| raft.clock().now_ms() < *expires_ms).ok_or_else(invalid)?;
    choose_and_log_in(raft, subject, password, Proof::Link(hash), from).await?.ok_or_else(invalid)
}

/// Changes the password of a user or a DJ who is logged in, and returns their new session.
///
/// # Errors
/// `PermissionDenied` if `current` is wrong; `InvalidArgument` for a weak password, or a login with a link or a token;
/// `Unavailable` without a majority.
pub async fn change_password(
    raft: &RaftHandle,
    login: &Login,
    current: &str,
    password: &str,
    from: IpAddr,
) -> Result<Login, Status> {
    let subject = match (login.kind, &login.mount) {
        (LoginKind::User, _) => Subject::User(login.name.clone()),
        (LoginKind::Dj, Some(mount)) => Subject::Dj { mount: mount.clone(), name: login.name.clone() },
        _ => return Err(failure::invalid("only a user or a DJ who logged in with their password can change it")),
    };
    prepare_to_issue(raft).await?;
    let hash = raft.read(|machine| machine.password_hash_of(&subject)).ok_or_else(changed_meanwhile)?;
    let is_right = password::check(&hash, current, Some(from)).await;
    if !is_right.map_err(|busy| Status::resource_exhausted(busy.to_string()))? {
        return Err(Status::permission_denied("the current password is wrong"));
    }
    let proof = Proof::Password(SecretHash::of(&hash));
    choose_and_log_in(raft, subject, password, proof, from).await?.ok_or_else(changed_meanwhile)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_and_obvious_passwords_are_rejected() {
        for weak in ["", "eleven char", "äöüßéèêàçñø", "abababababababab", "Anna@example.org", "two lines\nof text"]
        {
            assert!(check_choice("anna@example.org", weak).is_err(), "{weak:?}");
        }
        assert!(check_choice("anna", "twelve chars").is_ok());
    }
}
