//! Passwords of sources and users: how they are made, hashed and checked. Those that we make are shown once.

mod cache;
mod checks;
mod phc_format;
mod queue;

use std::{collections::BTreeSet, net::IpAddr, sync::LazyLock};

use autoradio_process::connection_limits::Seldom;
use tonic::Status;

pub(crate) use self::checks::Busy;
use self::phc_format::Form;

/// Letters and digits that are not taken for one another when read aloud or typed off a screen.
const ALPHABET: &[u8] = b"abcdefghijkmnpqrstuvwxyzACDEFGHJKLMNPQRTUVWXYZ234679";

/// 20 characters of 52: 114 bits.
const LENGTH: usize = 20;

/// So many of these are different in nearly all that are random, and in few that are not.
const DIFFERENT_MIN: usize = 12;

/// The longest password that is hashed, in bytes.
const PASSWORD_BYTES_MAX: usize = 512;

fn failed(reason: impl std::fmt::Display) -> Status {
    Status::internal(format!("no password could be made: {reason}"))
}

/// A new password and its hash as a PHC string.
pub fn make() -> Result<(String, String), Status> {
    let password = random(LENGTH).map_err(failed)?;
    let hash = phc_format::quick(&password).map_err(failed)?;
    Ok((password, hash))
}

/// The hash, as a PHC string, of a password that somebody chose.
pub async fn hash(password: String) -> Result<String, Status> {
    if password.len() > PASSWORD_BYTES_MAX {
        return Err(Status::invalid_argument(format!("a password has at most {PASSWORD_BYTES_MAX} bytes")));
    }
    // Who may set passwords was asked who he is.
    let made = checks::in_turn(None, true, move |memory| phc_format::slow(&password, memory)).await;
    made.map_err(|busy| Status::resource_exhausted(busy.to_string()))?.map_err(failed)
}

/// Whether a password is that of a hash, for somebody who comes from there.
///
/// # Errors
/// `Busy`.
pub async fn check(hash: &str, password: &str, from: Option<IpAddr>) -> Result<bool, Busy> {
    static TOLD: LazyLock<Seldom> = LazyLock::new(Seldom::default);
    if password.len() > PASSWORD_BYTES_MAX {
        return Ok(false);
    }
    match Form::parse(hash) {
        Ok(quick @ Form::Quick { .. }) => Ok(quick.is_of(password.as_bytes(), &mut Vec::new())),
        Ok(slow) => checks::check(hash, slow, password, from).await,
        // A user without a password.
        Err(_) if hash.is_empty() => Ok(false),
        Err(reason) => {
            if TOLD.is_due() {
                tracing::warn!("nobody can log in with a stored password: its hash {reason}");
            }
            Ok(false)
        }
    }
}

/// Whether a hash may be stored.
///
/// # Errors
/// What is wrong with it, and what would be right.
pub(crate) fn check_hash(hash: &str) -> Result<(), String> {
    Form::parse(hash).map(drop)
}

/// Whether checking a hash takes no time.
pub fn is_quick(hash: &str) -> bool {
    matches!(Form::parse(hash), Ok(Form::Quick { .. }))
}

/// A hash that is checked at once, for a password that was right, looks like one that we made, and has a hash that takes a
/// while.
pub fn renewed(hash: &str, password: &str) -> Option<String> {
    if !is_ours(password) || is_quick(hash) {
        return None;
    }
    phc_format::quick(password).ok()
}

/// Whether a password is as random as ours, as far as can be seen.
fn is_ours(password: &str) -> bool {
    let has = |kind: fn(&u8) -> bool| password.bytes().any(|byte| kind(&byte));
    password.len() == LENGTH
        && password.bytes().all(|byte| ALPHABET.contains(&byte))
        && has(u8::is_ascii_lowercase)
        && has(u8::is_ascii_uppercase)
        && has(u8::is_ascii_digit)
        && password.bytes().collect::<BTreeSet<_>>().len() >= DIFFERENT_MIN
}

/// Random characters.
///
/// # Errors
/// The system has no randomness.
pub(crate) fn random(length: usize) -> Result<String, String> {
    let mut password = String::with_capacity(length);
    // Bytes beyond the last whole multiple of the alphabet would make some characters likelier.
    let fair = 256 - 256 % ALPHABET.len();
    while password.len() < length {
        let mut bytes = [0; LENGTH];
        getrandom::fill(&mut bytes).map_err(|error| error.to_string())?;
        let fair = bytes.iter().map(|&byte| usize::from(byte)).filter(|&byte| byte < fair);
        password.extend(fair.map(|byte| char::from(ALPHABET[byte % ALPHABET.len()])).take(length - password.len()));
    }
    Ok(password)
}

#[cfg(test)]
mod tests;
