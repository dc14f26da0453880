//! The address of an alias, and its key in the store.

use std::{fmt, str::FromStr};

use autoradio_text::{InvalidValue, invalid, reserved::is_built_in_path, sanitize};
use bytes::Bytes;

const PREFIX: &str = "autoradio/cluster/aliases/";
/// Stands in a key for the port of an address that has none.
const ANY_PORT: &str = "any";
/// The end of a path that stands for all paths below it.
const WILDCARD: &str = "/*";

/// A decoded path, and optionally a port. Its text is `/PATH` or `:PORT/PATH`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    port: Option<u16>,
    path: String,
}

impl Address {
    /// Maximum length of a path, which is that of a mount's name.
    pub const PATH_BYTES_MAX: usize = 255;

    /// Checks the path and the port.
    ///
    /// # Errors
    /// One of them is malformed, or the server uses the path itself.
    pub fn new(port: Option<u16>, path: &str) -> Result<Self, InvalidValue> {
        if port == Some(0) {
            return Err("the port must be from 1 to 65535".into());
        }
        if !path.starts_with('/') {
            return Err("give a path such as /radio.mp3, or a port and a path such as :8000/radio.mp3".into());
        }
        if path.len() > Self::PATH_BYTES_MAX {
            return Err(invalid!("the path is {} bytes long; the limit is {}", path.len(), Self::PATH_BYTES_MAX));
        }
        let stem = path.strip_suffix(WILDCARD).unwrap_or(path);
        if stem.is_empty() {
            return Err("/* would take every path; name a folder, as in /listen/*".into());
        }
        if let Some(c) = stem.chars().find(|c| sanitize::is_unsafe(*c) || "?#%\\;*".contains(*c)) {
            return Err(match c {
                '?' => "omit the part from ? on; an alias applies with any query".into(),
                '*' => "* can only be the last part of the path, as in /listen/*".into(),
                _ => invalid!("the path must not contain {c:?}"),
            });
        }
        if path != "/" && stem.split('/').skip(1).any(|segment| matches!(segment, "" | "." | "..")) {
            return Err("no part of the path may be empty, . or ..".into());
        }
        if path != "/" && Self::is_reserved(path) {
            return Err(invalid!("the server uses {stem} itself; choose another path"));
        }
        Ok(Self { port, path: path.to_owned() })
    }

    /// Whether the server keeps a path for itself. It has no routes in the two folders in which AzuraCast serves
    /// podcasts.
    #[must_use]
    pub fn is_reserved(path: &str) -> bool {
        let below_station = path.strip_prefix("/api/station/").and_then(|rest| rest.split('/').nth(1));
        is_built_in_path(path) && !matches!(below_station, Some("public" | "podcast"))
    }

    /// `None` if the address applies on every port.
    #[must_use]
    pub fn port(&self) -> Option<u16> {
        self.port
    }

    /// The path, including a final `/*`.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    /// The path without its final `/*`; `None` if it has none.
    #[must_use]
    pub fn folder(&self) -> Option<&str> {
        self.path.strip_suffix(WILDCARD)
    }

    /// The key in the store.
    #[must_use]
    pub fn key(&self) -> Bytes {
        let port = self.port.map_or_else(|| ANY_PORT.to_owned(), |port| port.to_string());
        format!("{PREFIX}{port}{}", self.path).into()
    }

    /// Parses an alias's key. Only the canonical spelling is accepted, so that each address has exactly one key.
    pub(crate) fn from_key(key: &[u8]) -> Option<Self> {
        let name = std::str::from_utf8(key.strip_prefix(PREFIX.as_bytes())?).ok()?;
        let (port, path) = name.split_at(name.find('/')?);
        let port = if port == ANY_PORT { None } else { Some(port.parse().ok()?) };
        Self::new(port, path).ok().filter(|address| address.key() == key)
    }
}

impl FromStr for Address {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let Some(rest) = text.strip_prefix(':') else { return Self::new(None, text) };
        let (port, path) = rest.find('/').map_or((rest, "/"), |at| rest.split_at(at));
        // Zero gets the message about the range.
        Self::new(Some(port.parse().unwrap_or(0)), path)
    }
}

/// The audit log stores this text, so it must not change.
impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.port {
            Some(port) => write!(f, ":{port}{}", self.path),
            None => f.write_str(&self.path),
        }
    }
}
