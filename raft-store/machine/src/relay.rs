//! Mounts that are fetched from outside of the cluster.

use autoradio_text::redact;
use serde::{Deserialize, Serialize};

const URLS_MAX: usize = 8;
const URL_BYTES_MAX: usize = 1_024;

/// Where a mount is fetched from.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Relay {
    /// `http://` or `https://`, of a stream or a playlist; the first that can be had.
    pub urls: Vec<String>,
    /// Whether only while somebody listens.
    #[serde(default)]
    pub on_demand: bool,
    /// Whether a URL may lead to a private address, or to a node of the cluster.
    #[serde(default)]
    pub allow_private: bool,
}

impl Relay {
    /// Checks what was written.
    ///
    /// # Errors
    /// What is wrong, and what would be right.
    pub fn check(&self) -> Result<(), String> {
        if self.urls.is_empty() || self.urls.len() > URLS_MAX {
            return Err(format!("a relay has 1 to {URLS_MAX} URLs"));
        }
        self.urls.iter().try_for_each(|url| check_url(url))
    }
}

fn check_url(url: &str) -> Result<(), String> {
    let rest = ["http://", "https://"].iter().find_map(|scheme| url.strip_prefix(scheme));
    let host = rest.and_then(|rest| rest.split('/').next()).unwrap_or_default();
    let is_plain = url.chars().all(|c| !c.is_control() && !c.is_whitespace() && !"\"<>\\".contains(c));
    if host.is_empty() || !is_plain || url.len() > URL_BYTES_MAX {
        let url = redact::url(url);
        return Err(format!("{url:?} is no URL of a stream; give one such as https://radio.example.org/live.mp3"));
    }
    Ok(())
}
