//! Generates, hashes and verifies the passwords of sources and users. A generated password is shown only once.

mod cache;
mod checks;
mod phc_format;
mod queue;
mod throttle;

use std::{collections::BTreeSet, net::IpAddr, sync::LazyLock};

use autoradio_placement::mounts::aac_sibling::NO_PASSWORD;
use autoradio_runtime::connection_limits::LogThrottle;
use autoradio_text::InvalidValue;
use tonic::Status;

pub use self::checks::Busy;
use self::phc_format::ParsedHash;
pub use throttle::{GuessLimiter, Throttled};

/// Letters and digits that are hard to confuse when read aloud or copied from a screen.
const ALPHABET: &[u8] = b"abcdefghijkmnpqrstuvwxyzACDEFGHJKLMNPQRTUVWXYZ234679";

/// Length of a generated password. 20 characters from an alphabet of 52 give 114 bits.
const LENGTH: usize = 20;

/// Minimum number of distinct characters for a password to look generated. Nearly all generated passwords reach it, and
/// few user-chosen passwords do.
const DISTINCT_MIN: usize = 12;

/// The longest password that is hashed, in bytes.
const PASSWORD_BYTES_MAX: usize = 512;

/// The maximum number of slow hashes that [`first_match`] computes. It limits the CPU time that one request can use.
const SLOW_ATTEMPTS_MAX: usize = 8;

/// A dummy hash, verified when the user does not exist or has a fast hash, so that every failed login takes equally
/// long.
const DUMMY_HASH: &str =
    "$argon2id$v=19$m=19456,t=2,p=1$AAAAAAAAAAAAAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA";

fn failed(reason: impl std::fmt::Display) -> Status {
    Status::internal(format!("cannot generate or hash the password: {reason}"))
}

/// Generates a password. Returns it with its hash as a PHC string.
pub fn generate() -> Result<(String, String), Status> {
    let password = random(LENGTH).map_err(failed)?;
    let hash = phc_format::quick(&password).map_err(failed)?;
    Ok((password, hash))
}

/// Hashes a user-chosen password into a PHC string.
pub async fn hash(password: String) -> Result<String, Status> {
    if password.len() > PASSWORD_BYTES_MAX {
        return Err(Status::invalid_argument(format!("a password must be at most {PASSWORD_BYTES_MAX} bytes long")));
    }
    // The caller is already authenticated, so the job gets priority.
    let made = checks::run_queued(&checks::POOL, None, true, move |memory| phc_format::slow(&password, memory)).await;
    made.map_err(|busy| Status::resource_exhausted(busy.to_string()))?.map_err(failed)
}

/// Verifies `password` against `hash`. The client's address `from` decides its position in the queue.
///
/// # Errors
/// `Busy` if too many checks are queued.
pub async fn check(hash: &str, password: &str, from: Option<IpAddr>) -> Result<bool, Busy> {
    check_in(&checks::POOL, hash, password, from).await
}

/// Like [`check`], for a listener account. Listeners have their own queue, so they cannot delay a source's login.
///
/// # Errors
/// `Busy` if too many checks of listeners are queued.
pub async fn check_listener(hash: &str, password: &str, from: IpAddr) -> Result<bool, Busy> {
    check_in(&checks::LISTENER_POOL, hash, password, Some(from)).await
}

async fn check_in(
    pool: &'static checks::HashPool,
    hash: &str,
    password: &str,
    from: Option<IpAddr>,
) -> Result<bool, Busy> {
    static LOG_THROTTLE: LazyLock<LogThrottle> = LazyLock::new(LogThrottle::default);
    if password.len() > PASSWORD_BYTES_MAX {
        return Ok(false);
    }
    match parse_stored(hash) {
        Ok(Some(quick @ ParsedHash::Quick { .. })) => Ok(quick.verify(password.as_bytes(), &mut Vec::new())),
        Ok(Some(slow)) => checks::check(pool, hash, slow, password, from).await,
        Ok(None) => Ok(false),
        Err(reason) => {
            if LOG_THROTTLE.is_due() {
                tracing::warn!("a stored password cannot be used to log in: its hash {reason}");
            }
            Ok(false)
        }
    }
}

/// Returns `None` for an account that has no password on purpose: a user without one, or a mount's AAC copy.
fn parse_stored(hash: &str) -> Result<Option<ParsedHash>, InvalidValue> {
    if hash.is_empty() || hash == NO_PASSWORD {
        return Ok(None);
    }
    ParsedHash::parse(hash).map(Some)
}

/// Returns the index of the first (hash, password) pair that matches. At most `SLOW_ATTEMPTS_MAX` slow hashes are
/// tried, and the rest are skipped. If a pair matches, the earlier mismatches are cached too, so that repeating the
/// login needs no slow hash.
///
/// # Errors
/// `Busy` if too many checks are queued.
pub async fn first_match(attempts: &[(&str, &str)], from: Option<IpAddr>) -> Result<Option<usize>, Busy> {
    let mut mismatches = Vec::new();
    for (index, &(hash, password)) in attempts.iter().enumerate() {
        let is_slow = !is_quick(hash);
        if is_slow && mismatches.len() >= SLOW_ATTEMPTS_MAX {
            continue;
        }
        if !(is_slow && checks::is_known_mismatch(hash, password)) && check(hash, password, from).await? {
            mismatches.into_iter().for_each(|(hash, password)| checks::remember_mismatch(hash, password));
            return Ok(Some(index));
        }
        mismatches.extend(is_slow.then_some((hash, password)));
    }
    Ok(None)
}

/// Returns the index of the first hash that matches the password of a login. A failure costs at least one slow hash, so
/// that its duration does not reveal whether the name exists.
///
/// # Errors
/// `Busy` if too many checks are queued.
pub async fn match_login(hashes: &[&str], password: &str, from: Option<IpAddr>) -> Result<Option<usize>, Busy> {
    let attempts: Vec<_> = hashes.iter().map(|hash| (*hash, password)).collect();
    let found = first_match(&attempts, from).await?;
    if found.is_none() && hashes.iter().all(|hash| hash.is_empty() || is_quick(hash)) {
        check(DUMMY_HASH, password, from).await?;
    }
    Ok(found)
}

/// Validates a hash before it is stored.
pub fn check_hash(hash: &str) -> Result<(), InvalidValue> {
    ParsedHash::parse(hash).map(drop)
}

/// Whether the hash is cheap enough to verify without queueing.
pub fn is_quick(hash: &str) -> bool {
    matches!(ParsedHash::parse(hash), Ok(ParsedHash::Quick { .. }))
}

/// Whether another program has made the hash, as its algorithm and parameters show.
pub fn is_foreign(hash: &str) -> bool {
    !is_quick(hash) && !hash.split('$').take(4).eq(DUMMY_HASH.split('$').take(4))
}

/// Returns a fast hash to replace a slow one, if the password appears to be randomly generated. The caller must have
/// verified the password. Another program's hash stays, because a file for `apply` may name it.
pub fn rehash_if_generated(hash: &str, password: &str) -> Option<String> {
    if !looks_generated(password) || is_quick(hash) || is_foreign(hash) {
        return None;
    }
    phc_format::quick(password).ok()
}

/// Whether the password has the length, alphabet and variety of a generated one.
#[must_use]
pub fn looks_generated(password: &str) -> bool {
    let has = |kind: fn(&u8) -> bool| password.bytes().any(|byte| kind(&byte));
    password.len() == LENGTH
        && password.bytes().all(|byte| ALPHABET.contains(&byte))
        && has(u8::is_ascii_lowercase)
        && has(u8::is_ascii_uppercase)
        && has(u8::is_ascii_digit)
        && password.bytes().collect::<BTreeSet<_>>().len() >= DISTINCT_MIN
}

/// Generates `length` random letters and digits, each worth 5.7 bits.
pub fn random(length: usize) -> Result<String, getrandom::Error> {
    let mut password = String::with_capacity(length);
    // Discard bytes above the last whole multiple of the alphabet's size, to avoid modulo bias.
    let unbiased = 256 - 256 % ALPHABET.len();
    while password.len() < length {
        let mut bytes = [0; LENGTH];
        getrandom::fill(&mut bytes)?;
        let unbiased = bytes.iter().map(|&byte| usize::from(byte)).filter(|&byte| byte < unbiased);
        password.extend(unbiased.map(|byte| char::from(ALPHABET[byte % ALPHABET.len()])).take(length - password.len()));
    }
    Ok(password)
}

#[cfg(test)]
mod tests;
