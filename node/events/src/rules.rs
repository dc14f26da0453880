//! What happens in a cluster, as hooks and `radioctl events` are told it.

mod announcer;
#[cfg(test)]
mod tests;

use autoradio_machine::Topic;
use autoradio_text::Title;
use serde::Serialize;

pub use announcer::Announcer;

/// Something that happened. Its JSON is a contract with other people's programs: fields may be added only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Event {
    /// What.
    pub event: Topic,
    /// Of what: the same at the beginning and the end of a source, a listener or a node's absence. With `event`, it tells a repeat.
    pub id: String,
    /// On which node.
    pub node: String,
    /// What else is known.
    #[serde(flatten)]
    pub details: Details,
}

/// What only some events have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Details {
    /// The mount.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mount: Option<String>,
    /// Its new title.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub title: Option<Title>,
    /// Where the source or the listener comes from.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// Its program.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_agent: Option<String>,
    /// The dj that sends.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dj: Option<String>,
    /// How long the listener stayed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration_s: Option<u64>,
    /// What it was sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent_bytes: Option<u64>,
    /// Whether who misses a node has a majority. Without one it may itself be what is cut off.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub majority: Option<bool>,
}
