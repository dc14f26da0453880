//! Hooks: URLs that are told of events. All are kept under one key, which earlier versions take for a setting of a later one.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

/// The key. Its value is a list, of which the audit log tells only the length: a hook's path may be a secret.
pub const HOOKS_KEY: &str = "autoradio/cluster/hooks";

/// Each has queues and connections on every node.
const HOOKS_MAX: usize = 32;
/// What servers take in a request line.
const URL_BYTES_MAX: usize = 2_048;

/// What a hook can be told of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topic {
    /// An encoder, a relay or a transcoder went on air.
    SourceUp,
    /// It went off air.
    SourceDown,
    /// A mount has another title.
    Title,
    /// A listener came.
    ListenerIn,
    /// A listener went.
    ListenerOut,
    /// A node does not answer any more.
    NodeDown,
    /// It answers again.
    NodeUp,
}

/// A URL that is told of one kind of event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hook {
    /// What people name it by.
    pub id: u64,
    /// What it is told of.
    pub event: Topic,
    /// Where the POST goes.
    pub url: String,
}

impl Hook {
    /// A list, as it is stored.
    #[must_use]
    pub fn list_to_json(hooks: &[Self]) -> Bytes {
        serde_json::to_vec(hooks).expect("it is plain data").into()
    }

    /// Reads and checks a list.
    ///
    /// # Errors
    /// What is wrong with it.
    pub fn list_from_json(value: &[u8]) -> Result<Vec<Self>, String> {
        let hooks: Vec<Self> = serde_json::from_slice(value).map_err(|error| error.to_string())?;
        if hooks.len() > HOOKS_MAX {
            return Err(format!("there may be at most {HOOKS_MAX} hooks; delete one first"));
        }
        let is_http = |url: &str| url.starts_with("http://") || url.starts_with("https://");
        if hooks.iter().any(|hook| !is_http(&hook.url) || hook.url.len() > URL_BYTES_MAX) {
            return Err(format!("a hook's URL begins with http:// or https://, and has at most {URL_BYTES_MAX} bytes"));
        }
        Ok(hooks)
    }
}
