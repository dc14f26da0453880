//! Passwords that users choose: through an invitation, or in place of their current one.

use std::net::IpAddr;

use autoradio_cluster::{caller::Requester, password, raft::RaftHandle};
use autoradio_machine::{
    AuthRefusal, Command, Refusal,
    login::{LoginCommand, Proof, SecretHash, Subject},
};
use autoradio_proto::failure;
use tonic::Status;

use super::{
    authenticate::find,
    identity::{Login, LoginKind},
    now_ms, prepare_to_issue,
    secret::{Secret, SecretKind},
    sessions,
};
use crate::error::from_raft;

/// The shortest password that a user may choose, in characters. Logins have no second factor.
const PASSWORD_CHARS_MIN: usize = 12;
/// The fewest different characters in a chosen password. It rules out a repeated key.
const DISTINCT_CHARS_MIN: usize = 5;

fn check_choice(user: &str, password: &str) -> Result<(), Status> {
    let distinct: std::collections::BTreeSet<char> = password.chars().collect();
    let reason = if password.chars().count() < PASSWORD_CHARS_MIN {
        format!("the new password must have at least {PASSWORD_CHARS_MIN} characters; a few unrelated words work well")
    } else if distinct.iter().any(|character| character.is_control()) {
        "the new password must not contain tabs, line breaks or other control characters".into()
    } else if distinct.len() < DISTINCT_CHARS_MIN || password.eq_ignore_ascii_case(user) {
        "the new password is too easy to guess; a few unrelated words work well".into()
    } else {
        return Ok(());
    };
    Err(failure::invalid(reason))
}

/// Stores a chosen password. Returns its hash, or `None` if the proof is no longer valid.
pub(super) async fn choose(
    raft: &RaftHandle,
    caller: &Requester,
    user: &str,
    password: &str,
    proof: Proof,
) -> Result<Option<String>, Status> {
    check_choice(user, password)?;
    let hash = password::hash(password.to_owned()).await?;
    let command = LoginCommand::ChoosePassword { user: user.to_owned(), password_hash: hash.clone(), proof };
    match raft.propose_as(caller, Command::Login(command)).await {
        Ok(_) => Ok(Some(hash)),
        Err(error) if error.refusal() == Some(&Refusal::Auth(AuthRefusal::Failed)) => Ok(None),
        Err(error) => Err(from_raft(&error)),
    }
}

/// Stores the password of a user who has proved their identity, and starts a session in place of those that this ends.
async fn choose_and_log_in(
    raft: &RaftHandle,
    user: &str,
    password: &str,
    proof: Proof,
    from: IpAddr,
) -> Result<Option<Login>, Status> {
    let caller = Requester::trusted(user, from.to_string());
    let Some(hash) = choose(raft, &caller, user, password, proof).await? else { return Ok(None) };
    sessions::start(raft, Subject::User(user.to_owned()), Proof::Password(SecretHash::of(&hash)), from).await
}

pub(super) fn changed_meanwhile() -> Status {
    Status::aborted("another request has just changed this password, or deleted the user")
}

/// Sets an invited user's password, uses up the invitation, and logs the user in.
///
/// # Errors
/// `Unauthenticated`; `InvalidArgument` for a weak password, which leaves the invitation open; `Unavailable` without a
/// majority.
pub async fn accept_invitation(raft: &RaftHandle, secret: &str, password: &str, from: IpAddr) -> Result<Login, Status> {
    let invalid =
        || Status::unauthenticated("the invitation has expired or was already used; ask an owner for a new one");
    let hash = Secret::parse(SecretKind::Invitation, secret).ok_or_else(invalid)?.hash();
    let invitation = find(raft, |machine| machine.logins().invitations.get(&hash).cloned()).await?;
    let invitation = invitation.filter(|invitation| now_ms(raft) < invitation.expires_ms).ok_or_else(invalid)?;
    choose_and_log_in(raft, &invitation.user, password, Proof::Link(hash), from).await?.ok_or_else(invalid)
}

/// Changes the password of a user who is logged in, and returns their new session.
///
/// # Errors
/// `PermissionDenied` if `current` is wrong; `InvalidArgument` for a weak password, or a login that is not a user's;
/// `Unavailable` without a majority.
pub async fn change_password(
    raft: &RaftHandle,
    login: &Login,
    current: &str,
    password: &str,
    from: IpAddr,
) -> Result<Login, Status> {
    if login.kind != LoginKind::User {
        return Err(failure::invalid("only a user who logged in with their password can change it"));
    }
    prepare_to_issue(raft).await?;
    let hash =
        raft.read(|machine| machine.auth_user(&login.name)?.password_hash.clone()).ok_or_else(changed_meanwhile)?;
    let is_right = password::check(&hash, current, Some(from)).await;
    if !is_right.map_err(|busy| Status::resource_exhausted(busy.to_string()))? {
        return Err(Status::permission_denied("the current password is wrong"));
    }
    let proof = Proof::Password(SecretHash::of(&hash));
    choose_and_log_in(raft, &login.name, password, proof, from).await?.ok_or_else(changed_meanwhile)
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
