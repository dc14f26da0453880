//! Derives events from successive cluster views, and decides which node announces each event.
//!
//! Every node detects the same source and node events, but only the ready node with the lowest id announces them. The
//! other nodes keep each event until they receive a later load report from the announcing node. If no report arrives,
//! the node with the next lowest id announces the event. None of this needs a majority, because the loss of the
//! majority is the most important thing to report.

use std::collections::BTreeMap;

use autoradio_machine::{Claim, MountName, NodeId, Origin, SharedMap, Topic, hex_id};
use autoradio_placement::{
    ClusterView, failover::fallback::has_source_within, label::node_label, nodes::eligibility::is_alive,
    seeded_hash::mix,
};
use autoradio_text::Title;

use super::{Details, Event, Reason};

/// How long a node must fail [`is_alive`] before it is announced as down. The delay prevents false alarms after this
/// process was paused: all other nodes then look unreachable until their next reports arrive a second later.
const CONFIRM_MS: u64 = 2_000;
/// How long a node may need to detect an event. A node rebuilds its view at least twice a second, so a load report sent
/// this long after an event shows that its sender has detected the event too.
const SEEN_MS: u64 = 500;
/// How long a silent source must be audible to count as on air again. A source that leaves stops being reported as
/// silent a moment before its claim ends.
const AUDIBLE_MS: u64 = 2_000;
/// A source that leaves at most this long before the slot of a waiting source hands the mount over.
const HAND_OVER_MS: u64 = 3_000;
/// How many of a mount's ended claims are remembered. Only a claim from before a partition can return, and few others
/// end during one.
const ENDED_CLAIMS_MAX: usize = 16;

/// An event that another node is expected to announce.
#[derive(Clone, Debug)]
struct DelegatedEvent {
    event: Event,
    to: NodeId,
    at_ms: u64,
}

#[derive(Clone, Debug)]
enum Presence {
    Up,
    UnreachableSince(u64),
    /// The node is down. The field is the event id of the outage.
    Down(String),
}

/// The state that a node keeps between views to detect events.
#[derive(Clone, Debug, Default)]
pub struct Announcer {
    /// The claims in the previous view. `None` until this node is ready, so that catching up produces no events.
    origins: Option<SharedMap<MountName, Claim>>,
    /// How often each of a mount's newest claims has ended, by epoch. A claim expires while its node is cut off, and
    /// returns with the same epoch.
    endings: BTreeMap<MountName, BTreeMap<u64, u32>>,
    /// The epoch of each claim whose source is silent, and when that was last seen. Such a source counts as off air.
    silent: BTreeMap<MountName, (u64, u64)>,
    titles: BTreeMap<MountName, Title>,
    nodes: BTreeMap<NodeId, Presence>,
    /// Events that another node is expected to announce. Each event stays here for at most three seconds. By then the
    /// other node has either sent a load report or counts as dead.
    delegated: Vec<DelegatedEvent>,
}

impl Announcer {
    /// Returns the events that this node must announce. `now_ms` comes from a monotonic clock.
    pub fn poll(&mut self, view: &ClusterView, now_ms: u64) -> Vec<Event> {
        if !is_ready(view, view.me) {
            return Vec::new();
        }
        if self.origins.is_none() {
            // Record the current titles without announcing them. The previous process or another node has already done
            // so.
            let at_origin = |(mount, claim): (&MountName, &Claim)| {
                Some((mount.clone(), view.loads.get(&claim.origin.node)?.load.mounts.get(mount)?.title.clone()))
            };
            self.titles = view.catalog.origins.iter().filter_map(at_origin).collect();
        }
        let last_seen_ms = |id| view.loads.get(&id).map_or(0, |report| now_ms.saturating_sub(report.age_ms));
        let orphans = self.delegated.extract_if(.., |it| !is_ready(view, it.to));
        let mut events: Vec<Event> = orphans.map(|it| it.event).collect();
        self.delegated.retain(|it| last_seen_ms(it.to) < it.at_ms + SEEN_MS);
        events.extend(self.nodes(view, now_ms));
        events.extend(self.sources(view, now_ms));
        let to = view.catalog.members.keys().copied().find(|id| is_ready(view, *id)).unwrap_or(view.me);
        let mut own = Vec::new();
        for event in events {
            // Exclude the node that the event concerns. A node does not know that it was considered down, so it cannot
            // announce its own return.
            let can_announce = |id: &NodeId| is_ready(view, *id) && node_label(view, *id) != event.node;
            let other = || view.catalog.members.keys().copied().find(can_announce).unwrap_or(view.me);
            match if event.event == Topic::NodeUp { other() } else { to } {
                to if to == view.me => own.push(event),
                to => self.delegated.push(DelegatedEvent { event, to, at_ms: now_ms }),
            }
        }
        own.extend(self.titles(view));
        own
    }

    /// Updates the silent sources, and returns the mounts whose source has become audible.
    fn track_silence(&mut self, view: &ClusterView, now_ms: u64) -> Vec<MountName> {
        let origins = &view.catalog.origins;
        let reported = view.loads.values().flat_map(|report| &report.load.dead_air);
        for mount in reported.filter(|mount| view.has_silent_source(mount)) {
            self.silent.extend(origins.get(mount).map(|claim| (mount.clone(), (claim.epoch, now_ms))));
        }
        self.silent.retain(|mount, (epoch, _)| origins.get(mount).is_some_and(|claim| claim.epoch == *epoch));
        let is_audible = |(_, (_, seen_ms)): &(MountName, (u64, u64))| now_ms >= seen_ms + AUDIBLE_MS;
        let (audible, silent): (BTreeMap<_, _>, _) = std::mem::take(&mut self.silent).into_iter().partition(is_audible);
        self.silent = silent;
        audible.into_keys().collect()
    }

    fn sources(&mut self, view: &ClusterView, now_ms: u64) -> Vec<Event> {
        let audible = self.track_silence(view, now_ms);
        let mut now = view.catalog.origins.clone();
        self.silent.keys().for_each(|mount| drop(now.remove(mount)));
        let before = self.origins.take().unwrap_or_else(|| now.clone());
        // Emit no events for a source that claims its mount again after an upgrade or a lost lease, because that source
        // never went off air.
        let without_epoch = |claim: &Claim| Origin { epoch: None, ..claim.origin.without_client() };
        for (mount, old) in before.iter() {
            if let Some(new) =
                now.get(mount).filter(|new| new.epoch != old.epoch && without_epoch(new) == without_epoch(old))
            {
                let origin = Origin { epoch: old.origin.epoch, ..Origin::clone(&new.origin) };
                now.insert(mount.clone(), Claim { epoch: old.epoch, origin: origin.into() });
            }
        }
        self.origins = Some(now.clone());
        self.endings.retain(|mount, _| view.catalog.mounts.contains_key(mount) || before.contains_key(mount));
        let mut events = Vec::new();
        for (topic, these, others) in [(Topic::SourceDown, &before, &now), (Topic::SourceUp, &now, &before)] {
            for (mount, claim) in these.iter().filter(|(_, claim)| !claim.origin.is_stand_in()) {
                if others.get(mount).is_none_or(|other| other.epoch != claim.epoch) {
                    let reason = match topic {
                        Topic::SourceDown => why_down(view, mount, claim),
                        _ if audible.contains(mount) => Reason::Audible,
                        _ if before.get(mount).is_some_and(is_programme) => Reason::Handover,
                        _ => Reason::Connected,
                    };
                    let id = self.source_id(topic, mount, claim);
                    events.push(source_event(view, (topic, reason), mount, claim, id));
                }
            }
        }
        events
    }

    /// The id of the time on air that begins or ends with this event. Every node that saw the same claims derives the
    /// same id.
    fn source_id(&mut self, topic: Topic, mount: &MountName, claim: &Claim) -> String {
        let endings = self.endings.entry(mount.clone()).or_default();
        let earlier = endings.get(&claim.epoch).copied().unwrap_or(0);
        if topic == Topic::SourceDown {
            endings.insert(claim.epoch, earlier.saturating_add(1));
            if endings.len() > ENDED_CLAIMS_MAX {
                endings.pop_first();
            }
        }
        let id = match claim.origin.epoch {
            // A node may choose the same epoch for several mounts.
            Some(_) => format!("{}-{}", claim.epoch, digest(mount)),
            // The epoch is a store revision, which is unique. Nodes that cannot choose epochs send this id too.
            None => claim.epoch.to_string(),
        };
        if earlier == 0 { id } else { format!("{id}-{earlier}") }
    }

    /// Returns the title events of the mounts whose origin is this node. Every node remembers the titles of all mounts,
    /// so that a new origin does not announce a title again.
    fn titles(&mut self, view: &ClusterView) -> Vec<Event> {
        self.titles.retain(|mount, _| view.catalog.mounts.contains_key(mount));
        let mut events = Vec::new();
        for (mount, claim) in view.catalog.origins.iter() {
            let log = view.loads.get(&claim.origin.node).and_then(|report| report.load.mounts.get(mount));
            let Some(log) = log.filter(|log| log.epoch == claim.epoch) else { continue };
            if log.title.is_empty() || self.titles.get(mount) == Some(&log.title) {
                continue;
            }
            self.titles.insert(mount.clone(), log.title.clone());
            if claim.origin.node == view.me {
                let details = Details {
                    mount: Some(mount.to_string()),
                    title: Some(log.title.clone()),
                    tagged_title: Some(log.song.title.clone()).filter(|song| song.text() == log.title.text()),
                    ..Details::default()
                };
                let id = format!("{}-{}-{}", log.epoch, log.seq, digest(mount));
                events.push(Event { event: Topic::Title, id, node: node_label(view, view.me), details });
            }
        }
        events
    }

    fn nodes(&mut self, view: &ClusterView, now_ms: u64) -> Vec<Event> {
        self.nodes.retain(|id, _| view.catalog.members.contains_key(id));
        let mut events = Vec::new();
        for (&node, report) in view.loads.iter().filter(|(id, _)| view.catalog.members.contains_key(*id)) {
            let event = |event, id, reason| {
                let details = Details { majority: Some(view.quorum), reason, ..Details::default() };
                Event { event, id, node: node_label(view, node), details }
            };
            let next = match (self.nodes.remove(&node), is_alive(view, node)) {
                (Some(Presence::Down(id)), true) => {
                    events.push(event(Topic::NodeUp, id, None));
                    Presence::Up
                }
                (_, true) => Presence::Up,
                (None | Some(Presence::Up), false) => Presence::UnreachableSince(now_ms),
                (Some(Presence::UnreachableSince(since_ms)), false) if now_ms >= since_ms + CONFIRM_MS => {
                    let id = format!("{}-{}", hex_id(node), report.load.clock_ms);
                    let reason = if report.load.ready { Reason::Unreachable } else { Reason::Stopped };
                    events.push(event(Topic::NodeDown, id.clone(), Some(reason)));
                    Presence::Down(id)
                }
                (Some(same), false) => same,
            };
            self.nodes.insert(node, next);
        }
        events
    }
}

fn is_ready(view: &ClusterView, node: NodeId) -> bool {
    is_alive(view, node) && view.loads.get(&node).is_some_and(|report| report.load.ready)
}

/// Stands for the mount in an id. Unlike the path, it is short and safe in a receiver's file names and keys.
fn digest(mount: &MountName) -> String {
    format!("{:016x}", mount.as_str().bytes().fold(0, |hash, byte| mix(hash ^ u64::from(byte))))
}

/// Whether a claim is a source's or a show's, as opposed to one that fills a gap.
fn is_programme(claim: &Claim) -> bool {
    !claim.origin.is_stand_in() || claim.origin.slot_start_ms.is_some()
}

/// The reason why the source of `ended` is off air.
fn why_down(view: &ClusterView, mount: &MountName, ended: &Claim) -> Reason {
    match view.catalog.origins.get(mount) {
        _ if !view.catalog.mounts.contains_key(mount) => Reason::Deleted,
        Some(next) if next.origin.covers_dead_air() || view.has_silent_source(mount) => Reason::Silent,
        _ if !is_alive(view, ended.origin.node) => Reason::Unreachable,
        Some(next) if is_programme(next) => Reason::Handover,
        Some(next) if next.origin.reason.contains("stalled") => Reason::Stalled,
        Some(next) if next.origin.reason.contains("unreachable") => Reason::Unreachable,
        None if has_source_within(view, mount, HAND_OVER_MS) => Reason::Handover,
        _ => Reason::Disconnected,
    }
}

fn source_event(
    view: &ClusterView,
    (event, reason): (Topic, Reason),
    mount: &MountName,
    claim: &Claim,
    id: String,
) -> Event {
    let origin = &claim.origin;
    let details = Details {
        mount: Some(mount.to_string()),
        reason: Some(reason),
        address: Some(origin.source.clone()),
        user_agent: Some(origin.user_agent.clone()),
        dj: Some(origin.dj.clone()).filter(|dj| !dj.is_empty()),
        ..Details::default()
    };
    Event { event, id, node: node_label(view, origin.node), details }
}
