//! The record of the alerts and webhooks that were delivered.
//!
//! It cannot be in the store, because alerts must work without a majority. Each node instead sends its copy in its load
//! report, and merges the others' copies into it. Of two entries for the same thing, the greater one wins.

use std::collections::BTreeMap;

use autoradio_machine::{Catalog, Condition, NodeId};
use autoradio_text::redact;
use serde::{Deserialize, Serialize};

use crate::{ClusterView, label::node_label};

/// The most incidents in a ledger, because every node sends it to every other node when it changes.
pub const INCIDENTS_MAX: usize = 8_192;
/// How long an ended incident is kept. A node that returns within this time does not report its end again.
pub const ENDED_KEPT_MS: u64 = 7 * 86_400_000;

/// The deliveries and incidents that a node knows of. Nodes exchange and store it, so fields are never renamed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ledger {
    /// The last delivery of each alert, by id.
    pub alerts: BTreeMap<u64, Delivery>,
    /// A recent delivery of each webhook, by id.
    pub hooks: BTreeMap<u64, Delivery>,
    /// For each alert, the last incident of each condition and subject.
    pub incidents: BTreeMap<u64, BTreeMap<Condition, BTreeMap<String, Incident>>>,
}

/// The outcome of an attempt to deliver something.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Delivery {
    /// The time of the attempt, in milliseconds since 1970. It is greater than that of the previous attempt.
    pub at_ms: u64,
    /// The node that made the attempt.
    pub node: NodeId,
    /// The number of attempts in a row that have failed, up to this one.
    pub failures: u32,
    /// The error, without secrets; empty after a success.
    pub error: String,
    /// The pause that the receiver has asked for with `Retry-After`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry_after_ms: Option<u64>,
}

impl Delivery {
    /// The entry that replaces `before`.
    #[must_use]
    pub fn after(before: Option<&Self>, node: NodeId, now_ms: u64, error: Option<String>) -> Self {
        let (at_ms, failures) = before.map_or((0, 0), |it| (it.at_ms.saturating_add(1), it.failures));
        let failures = if error.is_some() { failures.saturating_add(1) } else { 0 };
        Self { at_ms: at_ms.max(now_ms), node, failures, error: error.unwrap_or_default(), retry_after_ms: None }
    }
}

/// The messages of an incident that its receiver has got.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Stage {
    /// None, because the first message could not be delivered yet.
    #[default]
    Undelivered,
    /// The first message.
    Reported,
    /// The message of the recovery.
    Ended,
}

/// One occurrence of a condition that has lasted longer than an alert's delay.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Incident {
    /// The time of the last change, in milliseconds since 1970. It is greater than that of the previous entry.
    pub changed_ms: u64,
    /// The progress of its messages.
    pub stage: Stage,
    /// The start of the condition, in milliseconds since 1970.
    pub since_ms: u64,
    /// The number of incidents of the same subject that came shortly before this one.
    pub repeats: u32,
    /// The subject's name for people. The subject may be deleted before the incident ends.
    pub name: String,
}

impl Ledger {
    /// The last incident of a subject.
    #[must_use]
    pub fn incident(&self, alert: u64, condition: Condition, subject: &str) -> Option<&Incident> {
        self.incidents.get(&alert)?.get(&condition)?.get(subject)
    }

    /// An alert's incidents that have not ended, with their conditions and subjects.
    pub fn open_incidents(&self, alert: u64) -> impl Iterator<Item = (Condition, &str, &Incident)> {
        let by_condition = self.incidents.get(&alert).into_iter().flatten();
        let all =
            by_condition.flat_map(|(condition, all)| all.iter().map(|(subject, it)| (*condition, &**subject, it)));
        all.filter(|(.., incident)| incident.stage != Stage::Ended)
    }

    /// Adds an incident, unless the ledger has a later entry for its subject.
    pub fn put_incident(&mut self, alert: u64, condition: Condition, subject: &String, incident: &Incident) {
        keep_greater(self.incidents.entry(alert).or_default().entry(condition).or_default(), subject, incident);
    }

    /// Adds the entries of another node's ledger.
    pub fn merge(&mut self, other: &Self) {
        other.alerts.iter().for_each(|(id, delivery)| keep_greater(&mut self.alerts, id, delivery));
        other.hooks.iter().for_each(|(id, delivery)| keep_greater(&mut self.hooks, id, delivery));
        for (alert, by_condition) in &other.incidents {
            for (condition, incidents) in by_condition {
                incidents.iter().for_each(|(subject, it)| self.put_incident(*alert, *condition, subject, it));
            }
        }
    }

    /// The number of incidents.
    #[must_use]
    pub fn incident_count(&self) -> usize {
        self.incidents.values().flat_map(BTreeMap::values).map(BTreeMap::len).sum()
    }

    /// Removes the entries of deleted alerts and webhooks, and old incidents. Ended incidents take at most half of the
    /// ledger.
    pub fn prune(&mut self, catalog: &Catalog, now_ms: u64) {
        // An id is a store revision. A higher one belongs to something that this node's store does not have yet.
        let is_new = |id: u64| id >= catalog.revision.unsigned_abs();
        let has_alert = |id: u64| is_new(id) || catalog.alerts.iter().any(|alert| alert.id == id);
        self.alerts.retain(|id, _| has_alert(*id));
        self.hooks.retain(|id, _| is_new(*id) || catalog.hooks.iter().any(|hook| hook.id == *id));
        let all = self.incidents.values().flat_map(BTreeMap::values).flat_map(BTreeMap::values);
        let mut ends: Vec<u64> = all.filter(|it| it.stage == Stage::Ended).map(|it| it.changed_ms).collect();
        ends.sort_unstable();
        let crowded_ms = ends.iter().rev().nth(INCIDENTS_MAX / 2).copied().unwrap_or(0);
        let expired_ms = crowded_ms.max(now_ms.saturating_sub(ENDED_KEPT_MS));
        self.incidents.retain(|id, by_condition| {
            by_condition.retain(|_, incidents| {
                incidents.retain(|_, it| it.stage != Stage::Ended || it.changed_ms > expired_ms);
                !incidents.is_empty()
            });
            has_alert(*id) && !by_condition.is_empty()
        });
    }
}

fn keep_greater<K: Ord + Clone, V: Ord + Clone>(map: &mut BTreeMap<K, V>, key: &K, value: &V) {
    if map.get(key).is_none_or(|known| known < value) {
        map.insert(key.clone(), value.clone());
    }
}

/// One sentence for each alert and webhook whose last delivery failed.
#[must_use]
pub fn problems(view: &ClusterView) -> Vec<String> {
    let Some(ledger) = view.loads.get(&view.me).and_then(|own| own.load.ledger.as_ref()) else { return Vec::new() };
    let alerts = view.catalog.alerts.iter().map(|it| ("Alert", it.id, &it.url, ledger.alerts.get(&it.id)));
    let hooks = view.catalog.hooks.iter().map(|it| ("Webhook", it.id, &it.url, ledger.hooks.get(&it.id)));
    let describe = |(kind, id, url, delivery): (&str, u64, &String, Option<&Delivery>)| {
        let Delivery { node, error, .. } = delivery.filter(|it| it.failures > 0)?;
        let (origin, node) = (redact::origin(url), node_label(view, *node));
        Some(format!(
            "{kind} {id} could not be delivered from {node} to {origin}: {error}. Check its address, then test it."
        ))
    };
    alerts.chain(hooks).filter_map(describe).collect()
}
