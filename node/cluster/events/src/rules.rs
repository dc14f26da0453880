//! The cluster events that webhooks and `radioctl events` receive. This module does no IO.

mod announcer;
pub mod hook_url;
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

impl Event {
    /// The event that a test of a webhook sends.
    #[must_use]
    pub fn sample(event: Topic, node: String, mount: Option<String>, title: Option<Title>) -> Self {
        let details = Details { mount, title, reason: Some(Reason::Test), ..Details::default() };
        Self { event, id: "test".into(), node, details }
    }
}

/// The cause of a source's or a node's event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The source went on air on a mount that had none.
    Connected,
    /// One source or show replaces another.
    Handover,
    /// The source's audio has returned after silence.
    Audible,
    /// The source closed its connection, or was disconnected.
    Disconnected,
    /// The source is connected, but has been silent or frozen for longer than the mount allows.
    Silent,
    /// The source is connected, but its data stopped and a fallback took over.
    Stalled,
    /// The node, or the source's node, cannot be reached.
    Unreachable,
    /// The node was shutting down or starting when it last reported.
    Stopped,
    /// The mount was deleted.
    Deleted,
    /// A test of the webhook.
    Test,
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
    /// The new title with its tags, for the placeholders of a URL.
    #[serde(skip)]
    pub tagged_title: Option<Title>,
    /// The cause of the event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<Reason>,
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
