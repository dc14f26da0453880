//! Webhooks. All are stored under one key, which earlier versions treat as an unknown setting.

use autoradio_text::{InvalidValue, invalid};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::{MountName, mount::is_default};

/// The key of the webhook list. The audit log shows only the value's length, because a webhook's path may be secret.
pub const HOOKS_KEY: &str = "autoradio/cluster/hooks";

/// Maximum number of webhooks. Each webhook needs queues and connections on every node.
const HOOKS_MAX: usize = 32;
/// Maximum length of a webhook's or an alert's URL. Servers commonly accept this length in a request line.
pub(crate) const URL_BYTES_MAX: usize = 2_048;

/// The kinds of event that a webhook can subscribe to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Topic {
    /// An encoder, a relay or a transcoder went on air.
    SourceUp,
    /// A source went off air.
    SourceDown,
    /// A mount's title changed.
    Title,
    /// A listener connected.
    ListenerIn,
    /// A listener disconnected.
    ListenerOut,
    /// A node became unreachable.
    NodeDown,
    /// A node became reachable again.
    NodeUp,
}

/// A webhook: a URL that is notified of one kind of event.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hook {
    /// The id by which users refer to the webhook.
    pub id: u64,
    /// The kind of event to send.
    pub event: Topic,
    /// The URL that receives the requests.
    pub url: String,
    /// Whether the URL has placeholders. Braces in the URL of an older webhook are plain text.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_template: bool,
    /// Whether the requests use GET instead of POST.
    #[serde(default, skip_serializing_if = "is_default")]
    pub uses_get: bool,
    /// Limits the events to those of one mount.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mount: Option<MountName>,
}

impl Hook {
    /// Serializes a list of webhooks for the store.
    #[must_use]
    pub fn list_to_json(hooks: &[Self]) -> Bytes {
        serde_json::to_vec(hooks).expect("webhooks always serialize").into()
    }

    /// Parses and validates a list of webhooks.
    ///
    /// # Errors
    /// The JSON is invalid, there are too many webhooks, or a URL is invalid.
    pub fn list_from_json(value: &[u8]) -> Result<Vec<Self>, InvalidValue> {
        let hooks: Vec<Self> = serde_json::from_slice(value).map_err(|error| error.to_string())?;
        if hooks.len() > HOOKS_MAX {
            return Err(invalid!("there may be at most {HOOKS_MAX} hooks; delete one first"));
        }
        let is_http = |url: &str| url.starts_with("http://") || url.starts_with("https://");
        if hooks.iter().any(|hook| !is_http(&hook.url) || hook.url.len() > URL_BYTES_MAX) {
            return Err(invalid!(
                "a hook's URL must start with http:// or https:// and be at most {URL_BYTES_MAX} bytes long"
            ));
        }
        Ok(hooks)
    }
}
