//! The cluster events that webhooks and `radioctl events` receive. This module does no IO.

mod announcer;
#[cfg(test)]
mod tests;

use autoradio_machine::Topic;
use autoradio_text::Title;
use serde::Serialize;

pub use announcer::Announcer;

/// A cluster event. Third-party programs parse its JSON, so fields may be added but never changed or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Event {
    /// The kind of event.
    pub event: Topic,
    /// Identifies a source connection, a listener session or a node outage, and is the same in its start and end
    /// events. Receivers detect duplicates by `id` and `event`.
    pub id: String,
    /// The name of the node that the event concerns.
    pub node: String,
    /// The fields that depend on the kind of event.
    #[serde(flatten)]
    pub details: Details,
}

/// The optional fields of an event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Details {
    /// The mount's path.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mount: Option<String>,
    /// The mount's new title.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub title: Option<Title>,
    /// The address of the source or listener.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The user agent of the source or listener.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub user_agent: Option<String>,
    /// The DJ that the source logged in as.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dj: Option<String>,
    /// The duration of the listener's session, in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub duration_s: Option<u64>,
    /// The bytes sent to the listener.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent_bytes: Option<u64>,
    /// Whether the reporting node has a majority. If not, the reporting node may be the one that is partitioned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub majority: Option<bool>,
}
