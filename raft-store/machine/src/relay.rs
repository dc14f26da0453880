//! The configuration of a relay: a mount that is pulled from another server.

use autoradio_text::{InvalidValue, invalid, redact};
use serde::{Deserialize, Serialize};

pub(crate) const URL_BYTES_MAX: usize = 1_024;

/// The upstream URLs and options of a relay.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relay {
    /// `http://` or `https://` URLs of streams or playlists. The first one that works is used.
    pub urls: Vec<String>,
    /// Whether the stream is pulled only while the mount has listeners.
    #[serde(default)]
    pub on_demand: bool,
    /// Whether a URL may resolve to a private address or to a node of this cluster.
    #[serde(default)]
    pub allow_private: bool,
}

impl Relay {
    /// The maximum length of `urls`.
    pub const URLS_MAX: usize = 8;

    /// Checks the number and the syntax of the URLs.
    ///
    /// # Errors
    /// A message that names the violated rule, with the URL redacted.
    pub fn check(&self) -> Result<(), InvalidValue> {
        if self.urls.is_empty() || self.urls.len() > Self::URLS_MAX {
            return Err(invalid!("a relay needs 1 to {} URLs", Self::URLS_MAX));
        }
        self.urls.iter().try_for_each(|url| check_url(url))
    }
}

/// Whether `url` is an `http://` or `https://` URL with a host, within the length limit.
pub(crate) fn is_http_url(url: &str) -> bool {
    let rest = ["http://", "https://"].iter().find_map(|scheme| url.strip_prefix(scheme));
    let host = rest.and_then(|rest| rest.split('/').next()).unwrap_or_default();
    let is_plain = url.chars().all(|c| !c.is_control() && !c.is_whitespace() && !"\"<>\\".contains(c));
    !host.is_empty() && is_plain && url.len() <= URL_BYTES_MAX
}

/// Rejects a URL of another protocol than HTTP and HTTPS, and names it.
pub(crate) fn check_scheme(url: &str) -> Result<(), InvalidValue> {
    let is_other = |scheme: &&str| {
        (1..=10).contains(&scheme.len())
            && scheme.bytes().all(|byte| byte.is_ascii_alphanumeric())
            && !["http", "https"].contains(&scheme.to_ascii_lowercase().as_str())
    };
    match url.split_once("://").map(|(scheme, _)| scheme).filter(is_other) {
        Some(scheme) => Err(invalid!("{scheme}:// is not supported; only HTTP and HTTPS addresses work")),
        None => Ok(()),
    }
}

fn check_url(url: &str) -> Result<(), InvalidValue> {
    check_scheme(url)?;
    if !is_http_url(url) {
        let url = redact::url(url);
        return Err(invalid!("{url:?} is not a valid stream URL; give one such as https://radio.example.org/live.mp3"));
    }
    Ok(())
}
