//! Parses the two kinds of list that `icecast.xml` refers to: htpasswd files and `<deny-ip>` files. No IO.
//!
//! Error messages never quote a line, because it may contain a password.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::{BanTarget, ListenerAccount, MD5_PREFIX};
use autoradio_text::file::{Line, LineError, TextFile, is_blank, trim};

/// The usable entries of a file, and an error for each other line.
pub(crate) struct List<T> {
    pub(crate) entries: T,
    pub(crate) errors: Vec<LineError>,
}

/// Parses an htpasswd file into password hashes by user name. If a name occurs twice, its first line is used.
pub(crate) fn accounts(bytes: &[u8]) -> List<BTreeMap<String, String>> {
    let (mut entries, mut errors) = (BTreeMap::new(), Vec::new());
    for line in TextFile::decode(bytes).entries() {
        match account(line) {
            Ok((name, hash)) if entries.get(name).is_some_and(|first| *first != hash) => {
                errors.push(line.error("an earlier line has the same name with another password"));
            }
            Ok((name, hash)) => drop(entries.insert(name.to_owned(), hash)),
            Err(error) => errors.push(error),
        }
    }
    List { entries, errors }
}

fn account(line: Line<'_>) -> Result<(&str, String), LineError> {
    let (name, hash) = without_comment(line.text)
        .rsplit_once(':')
        .ok_or_else(|| line.error("there is no colon; each line must have the form NAME:HASH"))?;
    let (name, hash) = (line.check(trim(name))?, trim(hash));
    ListenerAccount::check_name(name).map_err(|reason| line.error(reason))?;
    let (prefix, hash) =
        if hash.starts_with('$') { ("", hash.into()) } else { (MD5_PREFIX, hash.to_ascii_lowercase()) };
    ListenerAccount { password_hash: format!("{prefix}{hash}") }.check().map_err(|reason| line.error(reason))?;
    Ok((name, hash))
}

/// Parses a `<deny-ip>` file of addresses and networks. It also accepts Icecast-KH's patterns, such as `203.0.113.*`.
pub(crate) fn bans(bytes: &[u8]) -> List<BTreeSet<BanTarget>> {
    let (mut entries, mut errors) = (BTreeSet::new(), Vec::new());
    for line in TextFile::decode(bytes).entries() {
        let text = without_comment(line.text);
        match BanTarget::network(wildcard_network(text).as_deref().unwrap_or(text)) {
            Ok(target) => drop(entries.insert(target)),
            Err(_) => {
                errors.push(line.error("expected one IP address or network, such as 203.0.113.9 or 203.0.113.0/24"))
            }
        }
    }
    List { entries, errors }
}

/// Converts `203.0.*` to `203.0.0.0/16`.
fn wildcard_network(text: &str) -> Option<String> {
    let prefix = text.strip_suffix(".*")?.trim_end_matches(".*");
    let parts = prefix.split('.').count();
    Some(format!("{prefix}{}/{}", ".0".repeat(4_usize.checked_sub(parts)?), parts * 8))
}

/// Removes a comment that follows white space.
fn without_comment(text: &str) -> &str {
    let comment = text.match_indices('#').map(|(at, _)| at).find(|at| text[..*at].ends_with(is_blank));
    trim(&text[..comment.unwrap_or(text.len())])
}
