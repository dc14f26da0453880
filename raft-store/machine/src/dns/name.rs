//! DNS names in the notation of a zone file: `@` is the domain, a name with a trailing dot is absolute, and any other
//! name is relative to the domain.

use std::net::IpAddr;

use super::Invalid;

/// The relative name of the domain itself.
pub const APEX: &str = "@";
/// The target of an MX or SRV record that declares that there is no such service.
pub(super) const ROOT: &str = ".";
/// Maximum length of a name as text, without the trailing dot (RFC 1035 §2.3.4).
pub const NAME_BYTES_MAX: usize = 253;
const LABEL_BYTES_MAX: usize = 63;
/// Last labels that show that a name without a trailing dot was meant as an absolute name.
const COMMON_TOP_LEVEL_DOMAINS: [&str; 3] = ["com", "net", "org"];

/// The full name, without the trailing dot. The root is the empty string.
#[must_use]
pub fn absolute(name: &str, domain: &str) -> String {
    match name.strip_suffix('.') {
        Some(full) => full.to_owned(),
        None if name == APEX => domain.to_owned(),
        None if domain.is_empty() => name.to_owned(),
        None => format!("{name}.{domain}"),
    }
}

/// The relative form of a full name without a trailing dot; `None` if the name is outside the domain.
#[must_use]
pub fn relative<'a>(full: &'a str, domain: &str) -> Option<&'a str> {
    match full.strip_suffix(domain).filter(|_| !domain.is_empty())? {
        "" => Some(APEX),
        rest => rest.strip_suffix('.'),
    }
}

fn is_valid(name: &str) -> bool {
    let is_allowed = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_');
    let is_label = |label: &str| (1..=LABEL_BYTES_MAX).contains(&label.len()) && label.bytes().all(is_allowed);
    name.len() <= NAME_BYTES_MAX && name.split('.').all(is_label)
}

/// Checks the relative name of a record. Only the first label may be the wildcard `*`.
pub(super) fn check_owner(name: &str) -> Result<(), Invalid> {
    let is_owner = name == APEX || name == "*" || is_valid(name.strip_prefix("*.").unwrap_or(name));
    if is_owner { Ok(()) } else { Err(Invalid::Name(name.to_owned())) }
}

/// Converts a record's name, as a user writes it, to a relative name. The trailing dot of a full name is optional.
///
/// # Errors
/// The name is invalid, or outside the domain.
pub fn parse_owner(text: &str, domain: &str) -> Result<String, Invalid> {
    let lower = text.trim().to_ascii_lowercase();
    let bare = lower.strip_suffix('.').unwrap_or(&lower);
    let has_top_level_domain = bare
        .rsplit_once('.')
        .is_some_and(|(_, last)| COMMON_TOP_LEVEL_DOMAINS.contains(&last) || domain.rsplit('.').next() == Some(last));
    let name = match relative(bare, domain) {
        Some(name) => name,
        None if lower.ends_with('.') || has_top_level_domain => {
            return Err(Invalid::OutsideZone { name: bare.escape_debug().to_string(), domain: domain.to_owned() });
        }
        None => bare,
    };
    check_owner(name).map_err(|_| Invalid::Name(text.to_owned()))?;
    Ok(name.to_owned())
}

/// Converts a host name, as a user writes it, to zone file notation. A name with a dot is a full name, as in the
/// setting `nameservers`. A name inside the domain becomes relative, so that it follows a change of the domain.
pub(super) fn target_from_input(text: &str, domain: &str) -> String {
    let lower = text.to_ascii_lowercase();
    if !lower.contains('.') {
        return lower;
    }
    let full = lower.strip_suffix('.').unwrap_or(&lower);
    relative(full, domain).map_or_else(|| format!("{full}."), str::to_owned)
}

/// Checks a host name in zone file notation, and returns the mistake.
pub(super) fn check_target(target: &str) -> Result<(), String> {
    let bare = target.strip_suffix('.').unwrap_or(target);
    if bare.parse::<IpAddr>().is_ok() {
        return Err(format!("{bare} is an address, not a host name"));
    }
    if target == APEX || target == ROOT || is_valid(bare) {
        Ok(())
    } else {
        Err(format!("{bare:?} is not a host name"))
    }
}
