//! A mount's name, and its key in the store.

use std::{fmt, str::FromStr, sync::Arc};

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{InvalidValue, invalid};

/// A mount's key is this prefix followed by its name: `autoradio/mounts/live.ogg`.
pub const MOUNTS_PREFIX: &str = "autoradio/mounts";

/// Maximum length of a mount's name. Longer names do not fit the output of etcd's tools or the settings of many
/// encoders.
const NAME_BYTES_MAX: usize = 255;

/// A mount's path, such as `/live.ogg`. It is always valid, because [`MountName::parse`] is the only constructor.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct MountName(Arc<str>);

impl MountName {
    /// Checks the syntax of a name. A new mount must also pass [`MountName::check_not_reserved`].
    pub fn parse(name: &str) -> Result<Self, InvalidValue> {
        if !name.starts_with('/') {
            return Err(invalid!("{name:?} must start with a slash: /live.mp3"));
        }
        if name.len() > NAME_BYTES_MAX {
            return Err(invalid!("is {} bytes long; the limit is {NAME_BYTES_MAX}", name.len()));
        }
        let is_forbidden =
            |c: char| c.is_control() || c.is_whitespace() || matches!(c, '?' | '#' | '%' | '\\' | '"' | '<' | '>');
        if let Some(c) = name.chars().find(|c| is_forbidden(*c)) {
            return Err(invalid!("must not contain {c:?}; use letters, digits and .-_"));
        }
        for segment in name[1..].split('/') {
            match segment {
                "" => return Err("must not have an empty path segment; use a name such as /show/live.mp3".into()),
                "." | ".." => return Err(invalid!("must not contain the path segment {segment:?}")),
                _ => {}
            }
        }
        Ok(Self(name.into()))
    }

    /// The name as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// The mount's key in the store.
    #[must_use]
    pub fn key(&self) -> Bytes {
        Bytes::from(format!("{MOUNTS_PREFIX}{}", self.0))
    }

    /// Parses the name from a key that starts with `prefix`, such as the key of a mount or an origin.
    ///
    /// # Errors
    /// The key has another prefix, or the name is invalid.
    pub fn from_key(prefix: &str, key: &[u8]) -> Result<Self, InvalidValue> {
        let name = key.strip_prefix(prefix.as_bytes()).ok_or("is not the key of a mount")?;
        Self::parse(std::str::from_utf8(name).map_err(|_| "is not UTF-8")?)
    }
}

impl FromStr for MountName {
    type Err = InvalidValue;

    fn from_str(name: &str) -> Result<Self, InvalidValue> {
        Self::parse(name)
    }
}

impl fmt::Display for MountName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for MountName {
    fn deserialize<D: serde::Deserializer<'de>>(d: D) -> Result<Self, D::Error> {
        Self::parse(&String::deserialize(d)?).map_err(serde::de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mount_names_are_validated() {
        for good in ["/live.ogg", "/a/b/c", "/über.mp3", "/administration.mp3", "/_streams", "/a.m3u.mp3"] {
            assert_eq!(MountName::parse(good).unwrap().as_str(), good);
        }
        let long = format!("/{}", "x".repeat(255));
        for bad in
            ["", "/", "live", "/a//b", "/a/", "/../a", "/a/./b", "/a b", "/a\n", "/a?b", "/a%20", "/a\u{7f}", &long]
        {
            assert!(MountName::parse(bad).is_err(), "{bad:?}");
        }
    }
}
