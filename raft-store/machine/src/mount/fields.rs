//! Checks single fields of a mount or a show.

use std::ops::RangeInclusive;

use autoradio_text::{InvalidValue, invalid};

use crate::{FileName, format_time, relay};

/// Maximum length of a mount's title, description, genre and URL, which are sent in HTTP headers.
const TEXT_BYTES_MAX: usize = 1_024;
/// Maximum length of a shortcode, as in AzuraCast.
const SHORTCODE_BYTES_MAX: usize = 100;
const USERNAME_BYTES_MAX: usize = 64;
/// The prefixes of password hashes: PBKDF2 for generated passwords, Argon2 for passwords that a person chose.
const HASH_PREFIXES: [&str; 2] = ["$pbkdf2-sha256$", "$argon2id$"];

pub(crate) fn uploaded_cover(cover: &str) -> Option<FileName> {
    cover.strip_prefix("file:")?.parse().ok()
}

pub(crate) fn check_cover(cover: Option<&str>) -> Result<(), InvalidValue> {
    if cover.is_some_and(|cover| !relay::is_http_url(cover) && uploaded_cover(cover).is_none()) {
        return Err(invalid!("cover must be an http or https URL, or file:NAME").in_field("cover"));
    }
    Ok(())
}

pub(crate) fn check_duration(
    field: &'static str,
    ms: Option<u32>,
    valid: RangeInclusive<u32>,
) -> Result<(), InvalidValue> {
    check_time(field, ms, valid, 1)
}

pub(crate) fn check_long_duration(
    field: &'static str,
    seconds: Option<u32>,
    valid: RangeInclusive<u32>,
) -> Result<(), InvalidValue> {
    check_time(field, seconds, valid, 1_000)
}

fn check_time(
    field: &'static str,
    value: Option<u32>,
    valid: RangeInclusive<u32>,
    unit_ms: u64,
) -> Result<(), InvalidValue> {
    if value.is_none_or(|value| valid.contains(&value)) {
        return Ok(());
    }
    let (min, max) = valid.into_inner();
    let [shortest, longest] = [min, max].map(|value| format_time(u64::from(value) * unit_ms));
    Err(invalid!("{field} must be {min} to {max} ({shortest} to {longest})").in_field(field))
}

pub(crate) fn check_text(field: &'static str, text: Option<&str>) -> Result<(), InvalidValue> {
    if text.is_some_and(|text| text.len() > TEXT_BYTES_MAX || text.chars().any(char::is_control)) {
        return Err(
            invalid!("the {field} must be at most {TEXT_BYTES_MAX} bytes without control characters").in_field(field)
        );
    }
    Ok(())
}

/// A number would be taken for a station's id. Only ASCII is accepted, because Unicode's classes change between builds.
pub(super) fn check_shortcode(code: &str) -> Result<(), InvalidValue> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte);
    if code.len() > SHORTCODE_BYTES_MAX
        || !code.bytes().all(is_allowed)
        || !code.bytes().any(|it| it.is_ascii_alphabetic())
    {
        return Err(invalid!(
            "the shortcode must be at most {SHORTCODE_BYTES_MAX} ASCII letters, digits, \"_\", \"-\" and \".\", with at least one letter"
        ).in_field("shortcode"));
    }
    Ok(())
}

pub(super) fn check_username(user: &str) -> Result<(), InvalidValue> {
    if user.is_empty() || user.len() > USERNAME_BYTES_MAX || user.chars().any(|c| c == ':' || c.is_control()) {
        return Err(invalid!("the username must be 1 to {USERNAME_BYTES_MAX} bytes without a colon"));
    }
    Ok(())
}

pub(crate) fn check_hash(hash: &str) -> Result<(), InvalidValue> {
    if !HASH_PREFIXES.iter().any(|kind| hash.starts_with(kind)) || hash.len() > TEXT_BYTES_MAX {
        return Err(
            "password_hash must be a hash ($pbkdf2-sha256$… or $argon2id$…); use radioctl to set a password".into()
        );
    }
    Ok(())
}
