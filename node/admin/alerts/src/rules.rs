//! Decides which messages this node sends. This module does no IO.
//!
//! Every node observes the same conditions and times them, so any node can take over. Only an alert's *sender* sends,
//! and the ledger tells the next sender what has been delivered.

mod downloads;
mod findings;
mod message;
mod mounts;
mod nodes;
mod sender;
#[cfg(test)]
mod tests;
mod timers;
mod witness;

use std::collections::BTreeMap;

use autoradio_machine::{Alert, Channel, Condition};
use autoradio_placement::{
    nodes::eligibility::LIVENESS_TIMEOUT_MS,
    reports::ledger::{Delivery, INCIDENTS_MAX, Incident, Ledger, Stage},
};

pub use self::message::headline;
pub(crate) use self::{
    findings::Facts,
    message::{Message, Phase, shortened},
    mounts::{Memory, SILENT_SOURCE},
    witness::{MountState, Observation, OpenAlert},
};
use self::{
    findings::{Findings, Subject},
    sender::Turn,
    timers::Timers,
};

/// How long a condition must be gone before its recovery is reported.
const RECOVERY_MS: u64 = 5_000;
/// An incident repeats the previous one if it is reported within this time after that one's end.
const REPEAT_WITHIN_MS: u64 = 600_000;
/// From this many repeats on, the condition counts as flapping.
const FLAPPING_REPEATS: u32 = 2;
/// How long a flapping condition must be gone before its recovery is reported.
const FLAPPING_RECOVERY_MS: u64 = 300_000;
/// If more messages of one kind are due at once, they are sent as one. Chat services limit the rate of messages.
const SEPARATE_MESSAGES_MAX: usize = 5;

/// A message that this node must send.
#[derive(Clone, Debug)]
pub(crate) struct Dispatch {
    pub(crate) alert: Alert,
    pub(crate) message: Message,
    /// The ledger's entries after a successful delivery.
    incidents: Vec<(Subject, Incident)>,
}

impl Dispatch {
    /// A message that concerns no incident: a test or a heartbeat.
    pub(crate) fn without_incident(alert: &Alert, message: Message) -> Self {
        Self { alert: alert.clone(), message, incidents: Vec::new() }
    }

    /// Records the outcome of the attempt that `node` has made.
    pub(crate) fn record(self, ledger: &mut Ledger, node: u64, now_ms: u64, failure: Option<Failure>) {
        let (id, has_failed) = (self.alert.id, failure.is_some());
        for ((condition, subject), incident) in self.incidents {
            let stage = match incident.stage {
                Stage::Ended if has_failed => continue,
                _ if has_failed => Stage::Undelivered,
                stage => stage,
            };
            ledger.put_incident(id, condition, &subject, &Incident { stage, ..incident });
        }
        let retry_after_ms = failure.as_ref().and_then(|failure| failure.retry_after_ms);
        let delivery = Delivery::after(ledger.alerts.get(&id), node, now_ms, failure.map(|failure| failure.error));
        ledger.alerts.insert(id, Delivery { retry_after_ms, ..delivery });
    }
}

/// Why an attempt has failed.
pub(crate) struct Failure {
    /// One line, without secrets.
    pub(crate) error: String,
    /// The pause that the receiver has asked for.
    pub(crate) retry_after_ms: Option<u64>,
}

/// The state that a node keeps between polls.
#[derive(Clone, Debug, Default)]
pub(crate) struct Monitor {
    /// The part of the state that must outlast a restart.
    pub(crate) memory: Memory,
    /// The result of the last poll, for the mounts' timelines.
    pub(crate) observation: Observation,
    timers: Timers,
    turns: BTreeMap<u64, Turn>,
    polled_ms: Option<u64>,
}

impl Monitor {
    /// Returns at most one message for each alert that `is_idle`. `uptime_ms` comes from a monotonic clock.
    pub(crate) fn poll(
        &mut self,
        facts: &Facts<'_>,
        ledger: &Ledger,
        is_idle: impl Fn(u64) -> bool,
        uptime_ms: u64,
    ) -> Vec<Dispatch> {
        let alerts = &facts.view.catalog.alerts;
        let mut elapsed_ms =
            self.polled_ms.replace(uptime_ms).map_or(0, |polled_ms| uptime_ms.saturating_sub(polled_ms));
        if elapsed_ms >= LIVENESS_TIMEOUT_MS {
            // This process was paused. It has observed nothing meanwhile, and another node may be the sender now.
            elapsed_ms = 0;
            self.turns.clear();
        }
        self.turns.retain(|id, _| alerts.iter().any(|alert| alert.id == *id));
        let is_witness = witness::is_witness(facts);
        let mut findings = Findings::observe(facts, &mut self.memory);
        self.observation = Observation { is_witness, ..Observation::default() };
        if is_witness {
            self.observation.alerts = witness::open_alerts(facts, &findings, ledger);
            self.observation.mounts = std::mem::take(&mut findings.mounts);
        }
        let open = alerts.iter().flat_map(|alert| ledger.open_incidents(alert.id));
        let open = open.map(|(condition, subject, _)| (condition, subject.to_owned()));
        self.timers.advance(&findings, open, elapsed_ms, facts.now_ms);
        let mut dispatches = Vec::new();
        for alert in alerts.iter().filter(|_| !facts.view.settings.trial) {
            let last = ledger.alerts.get(&alert.id);
            if !self.turns.entry(alert.id).or_default().advance(facts.view, alert, last, elapsed_ms)
                || !is_idle(alert.id)
            {
                continue;
            }
            dispatches.extend(match alert.channel {
                Channel::Heartbeat => is_beat_due(alert, last, facts.now_ms)
                    .then(|| Dispatch::without_incident(alert, Message::test(facts.view, alert, facts.now_ms))),
                _ => self.next_message(facts, &findings, ledger, alert),
            });
        }
        dispatches
    }

    fn next_message(&self, facts: &Facts<'_>, findings: &Findings, ledger: &Ledger, alert: &Alert) -> Option<Dispatch> {
        let (starting, ending) = (self.starting(findings, ledger, alert, facts.now_ms), || self.ending(ledger, alert));
        let mut incidents = if starting.is_empty() { ending() } else { starting };
        let condition = incidents.first()?.0.0;
        incidents.retain(|((other, _), _)| *other == condition);
        if incidents.len() <= SEPARATE_MESSAGES_MAX {
            incidents.truncate(1);
        }
        let message = Message::of_incidents(facts, findings, &incidents)?;
        for (_, incident) in &mut incidents {
            incident.changed_ms = facts.now_ms.max(incident.changed_ms.saturating_add(1));
            incident.stage = if message.phase == Phase::Firing { Stage::Reported } else { Stage::Ended };
        }
        Some(Dispatch { alert: alert.clone(), message, incidents })
    }

    /// The incidents whose first message is due.
    fn starting(&self, findings: &Findings, ledger: &Ledger, alert: &Alert, now_ms: u64) -> Vec<(Subject, Incident)> {
        let mut room = INCIDENTS_MAX.saturating_sub(ledger.incident_count());
        let due = findings.holding().filter_map(|(subject @ (condition, key), finding)| {
            let delay_ms = alert.delay_ms(*condition);
            let since_ms = self.timers.held_since(subject, delay_ms).filter(|_| finding.concerns(alert, *condition))?;
            let new = Incident { since_ms, name: finding.name.clone(), ..Incident::default() };
            let incident = match ledger.incident(alert.id, *condition, key) {
                None => {
                    room = room.checked_sub(1)?;
                    new
                }
                Some(last) => match (last.stage, now_ms.abs_diff(last.changed_ms)) {
                    (Stage::Undelivered, _) => last.clone(),
                    (Stage::Reported, _) => return None,
                    // This node's timer may predate a recovery that the other side of a partition has reported.
                    (Stage::Ended, ended_ms) if ended_ms < delay_ms => return None,
                    (Stage::Ended, ended_ms) => {
                        let repeats =
                            if ended_ms < delay_ms + REPEAT_WITHIN_MS { last.repeats.saturating_add(1) } else { 0 };
                        Incident { changed_ms: last.changed_ms, repeats, ..new }
                    }
                },
            };
            Some((subject.clone(), incident))
        });
        due.collect()
    }

    /// The incidents whose recovery is due.
    fn ending(&self, ledger: &Ledger, alert: &Alert) -> Vec<(Subject, Incident)> {
        let open =
            ledger.open_incidents(alert.id).map(|(condition, key, it)| ((condition, key.to_owned()), it.clone()));
        let recovery_ms = |it: &Incident| if is_flapping(it) { FLAPPING_RECOVERY_MS } else { RECOVERY_MS };
        open.filter(|(subject, incident)| self.timers.clear_ms(subject) >= recovery_ms(incident)).collect()
    }
}

fn is_flapping(incident: &Incident) -> bool {
    incident.repeats >= FLAPPING_REPEATS
}

/// Whether a condition belongs to a mount.
fn is_of_mount(condition: Condition) -> bool {
    matches!(condition, Condition::DeadAir | Condition::LateMusic | Condition::Fallback | Condition::MissedShow)
}

fn every_ms(heartbeat: &Alert) -> u64 {
    u64::from(heartbeat.every_s.unwrap_or(Alert::DEFAULT_EVERY_S)) * 1_000
}

fn is_beat_due(alert: &Alert, last: Option<&Delivery>, now_ms: u64) -> bool {
    last.is_none_or(|last| last.failures > 0 || now_ms.abs_diff(last.at_ms) >= every_ms(alert))
}
