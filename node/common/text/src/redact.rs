//! Removes secrets from URLs, messages and JSON.
//!
//! A URL's user name, password, query, fragment and `;name=value` path parameters count as secret. Its scheme, host, port
//! and path do not. URLs are split by hand, because error messages must also show URLs that a parser rejects.
//!
//! The replicated audit log stores the results of [`json`] and [`urls_in`]. A change to those results needs a new feature
//! level.

use serde_json::Value;

#[cfg(test)]
mod tests;

/// The placeholder that is shown instead of a secret value.
pub const HIDDEN: &str = "(hidden)";
/// Replaces a secret part of a URL.
const MARK: &str = "…";
/// A field is secret if its name contains one of these words. Hashes are included, because they allow offline password
/// guessing.
const SECRET_NAMES: [&str; 5] = ["password", "secret", "hash", "token", "private"];

/// The parts of a URL that are safe to show.
struct PublicParts<'a> {
    /// Includes the `://`; empty for a relative URL.
    scheme: &'a str,
    has_userinfo: bool,
    /// Host, port and path; `None` if they cannot be told apart from a password.
    location: Option<&'a str>,
    /// The `?`, `#` or `;` that starts the secret remainder of the URL.
    delimiter: Option<char>,
}

impl<'a> PublicParts<'a> {
    fn of(url: &'a str) -> Self {
        let scheme_end = match url.split_once("://") {
            Some((name, _)) if name.chars().all(is_scheme_char) => name.len() + "://".len(),
            _ if url.starts_with("//") => "//".len(),
            _ => 0,
        };
        let (scheme, rest) = url.split_at(scheme_end);
        let (before_query, query) = rest.split_at(rest.find(['?', '#']).unwrap_or(rest.len()));
        let after_userinfo = before_query.rsplit_once('@').filter(|(before, _)| !is_host_and_path(before));
        let location = after_userinfo.map_or(before_query, |(_, after)| after);
        let parameters = location.split_once(';').filter(|(_, parameters)| parameters.contains('='));
        let location = parameters.map_or(location, |(before, _)| before);
        Self {
            scheme,
            has_userinfo: after_userinfo.is_some(),
            location: is_host(authority(location)).then_some(location),
            delimiter: parameters.map(|_| ';').or(query.chars().next().filter(|_| query.len() > 1)),
        }
    }
}

fn is_scheme_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || "+-.".contains(c)
}

fn authority(location: &str) -> &str {
    location.split_once('/').map_or(location, |(authority, _)| authority)
}

/// Whether this is `host` or `host:port`, as opposed to `user:password`.
fn is_host(authority: &str) -> bool {
    let after_ipv6 = authority.strip_prefix('[').and_then(|rest| rest.split_once(']')).map_or(authority, |(_, it)| it);
    let is_port = |port: &str| !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
    !authority.contains('@') && after_ipv6.split_once(':').is_none_or(|(_, port)| is_port(port))
}

/// Whether `text` is a host followed by a path. If so, an `@` after `text` is part of the path. If not, that `@` marks
/// the end of the credentials, which may contain an unescaped `/`.
fn is_host_and_path(text: &str) -> bool {
    text.contains('/') && !text.contains("://") && is_host(authority(text))
}

/// The URL with `…` in place of each secret part: `https://…@radio.example/live?…`.
#[must_use]
pub fn url(url: &str) -> String {
    let PublicParts { scheme, has_userinfo, location, delimiter } = PublicParts::of(url);
    let Some(location) = location else { return format!("{scheme}{MARK}") };
    let userinfo = if has_userinfo { format!("{MARK}@") } else { String::new() };
    let rest = delimiter.map(|delimiter| format!("{delimiter}{MARK}")).unwrap_or_default();
    format!("{scheme}{userinfo}{location}{rest}")
}

/// The URL with its secret parts left out: `https://radio.example/live`. For output that programs parse as a URL.
#[must_use]
pub fn bare_url(url: &str) -> String {
    let PublicParts { scheme, location, .. } = PublicParts::of(url);
    [scheme, location.unwrap_or(MARK)].concat()
}

/// Only the scheme, host and port. For URLs whose path may be a secret too, such as a webhook's.
#[must_use]
pub fn origin(url: &str) -> String {
    let PublicParts { scheme, location, .. } = PublicParts::of(url);
    [scheme, location.map_or(MARK, authority)].concat()
}

/// Whether a URL contains the `…` placeholder that [`url`] inserts. A redacted URL must never be stored in place of the
/// real URL.
#[must_use]
pub fn is_redacted(url: &str) -> bool {
    // Decode the placeholder first, because URL libraries percent-encode it.
    let url = url.replace("%E2%80%A6", MARK);
    ["://", "?", "#", ";"].iter().any(|before| url.contains(&format!("{before}{MARK}")))
}

/// A message with [`url`] applied to each absolute URL in it.
#[must_use]
pub fn urls_in(text: &str) -> String {
    let (mut redacted, mut rest) = (String::with_capacity(text.len()), text);
    while let Some(at) = rest.find("://") {
        let (before, from_url) = rest.split_at(at);
        let end = from_url.find(|c: char| c.is_whitespace() || c == '"').unwrap_or(from_url.len());
        // Exclude trailing punctuation, which belongs to the sentence and not to the URL.
        let found = from_url[..end].trim_end_matches(['.', ',', ';', ':', ')', '>', '\'', '`', '\\']);
        redacted.push_str(before);
        // Leaves placeholders such as `http://HOST:PORT` and lists of peer URLs as they are.
        redacted.push_str(&if found.contains(['@', '?', '#', ';']) { url(found) } else { found.to_owned() });
        rest = &from_url[found.len()..];
    }
    redacted + rest
}

/// Whether a field with this name holds a secret. Callers must still exempt null values and booleans such as
/// `allow_private`.
#[must_use]
pub fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    SECRET_NAMES.iter().any(|part| name.contains(part))
}

/// Redacts `value` in place, at any depth: hides secret fields and redacts URLs. `name` is the name of the field that
/// holds `value`.
pub fn json(name: &str, value: &mut Value) {
    match value {
        Value::Null | Value::Bool(_) => {}
        _ if is_secret_name(name) => *value = HIDDEN.into(),
        Value::Object(fields) => fields.iter_mut().for_each(|(name, value)| json(name, value)),
        Value::Array(values) => values.iter_mut().for_each(|value| json(name, value)),
        Value::String(text) => *text = urls_in(text),
        Value::Number(_) => {}
    }
}
