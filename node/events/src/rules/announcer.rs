//! Finds events between one view and the next, and decides which node announces them.
//!
//! All nodes see sources and nodes come and go; the ready one with the lowest id announces it. The others keep the event until
//! they have heard that node again, and the next one steps in if they do not. This needs no majority: its loss is what most has
//! to be told.

use std::collections::BTreeMap;

use autoradio_machine::{Claim, MountName, NodeId, SharedMap, Topic, hex_id};
use autoradio_placement::{ClusterView, fitness::is_alive, label::node_label};
use autoradio_text::Title;

use super::{Details, Event};

/// How long a node stays silent beyond [`is_alive`] before it is down. After a pause of this process all others seem silent
/// until their next reports, a second later.
const CONFIRM_MS: u64 = 2_000;
/// A node that was heard so long after an event has seen it too: it makes a view at least twice a second.
const SEEN_MS: u64 = 500;

/// An event that is another node's to announce.
#[derive(Clone, Debug)]
struct Entrusted {
    event: Event,
    to: NodeId,
    at_ms: u64,
}

#[derive(Clone, Debug)]
enum Presence {
    Here,
    SilentSince(u64),
    /// With the id of its absence.
    Down(String),
}

/// What a node remembers between views.
#[derive(Clone, Debug, Default)]
pub struct Announcer {
    /// `None` until this node is ready: what it catches up with is no news.
    origins: Option<SharedMap<MountName, Claim>>,
    titles: BTreeMap<MountName, Title>,
    nodes: BTreeMap<NodeId, Presence>,
    /// Those of the last three seconds at most: by then a node is heard, or not alive.
    entrusted: Vec<Entrusted>,
}

impl Announcer {
    /// The events that this node is to announce, at `now_ms` by a clock that only goes forward.
    pub fn look(&mut self, view: &ClusterView, now_ms: u64) -> Vec<Event> {
        if !is_ready(view, view.me) {
            return Vec::new();
        }
        if self.origins.is_none() {
            // The process before, or another node, has announced these.
            let at_origin = |(mount, claim): (&MountName, &Claim)| {
                Some((mount.clone(), view.loads.get(&claim.origin.node)?.load.mounts.get(mount)?.title.clone()))
            };
            self.titles = view.catalog.origins.iter().filter_map(at_origin).collect();
        }
        let heard_ms = |id| view.loads.get(&id).map_or(0, |heard| now_ms.saturating_sub(heard.age_ms));
        let orphans = self.entrusted.extract_if(.., |it| !is_ready(view, it.to));
        let mut events: Vec<Event> = orphans.map(|it| it.event).collect();
        self.entrusted.retain(|it| heard_ms(it.to) < it.at_ms + SEEN_MS);
        events.extend(self.nodes(view, now_ms));
        events.extend(self.sources(view));
        let to = view.catalog.members.keys().copied().find(|id| is_ready(view, *id)).unwrap_or(view.me);
        let mut own = Vec::new();
        for event in events {
            // A node does not know that it was away.
            let knows = |id: &NodeId| is_ready(view, *id) && node_label(view, *id) != event.node;
            let other = || view.catalog.members.keys().copied().find(knows).unwrap_or(view.me);
            match if event.event == Topic::NodeUp { other() } else { to } {
                to if to == view.me => own.push(event),
                to => self.entrusted.push(Entrusted { event, to, at_ms: now_ms }),
            }
        }
        own.extend(self.titles(view));
        own
    }

    fn sources(&mut self, view: &ClusterView) -> Vec<Event> {
        let mut now = view.catalog.origins.clone();
        let before = self.origins.take().unwrap_or_else(|| now.clone());
        // A source whose claim is made anew, after an upgrade or a lost lease, was on air all the time.
        for (mount, old) in before.iter() {
            if now.get(mount).is_some_and(|new| new.epoch != old.epoch && new.origin == old.origin) {
                now.insert(mount.clone(), old.clone());
            }
        }
        self.origins = Some(now.clone());
        let mut events = Vec::new();
        for (topic, these, others) in [(Topic::SourceDown, &before, &now), (Topic::SourceUp, &now, &before)] {
            for (mount, claim) in these.iter().filter(|(_, claim)| !claim.origin.is_fallback()) {
                if others.get(mount).is_none_or(|other| other.epoch != claim.epoch) {
                    events.push(of_source(view, topic, mount, claim));
                }
            }
        }
        events
    }

    /// A title is its origin's to announce. All remember it, so that a new origin does not say it again.
    fn titles(&mut self, view: &ClusterView) -> Vec<Event> {
        self.titles.retain(|mount, _| view.catalog.mounts.contains_key(mount));
        let mut events = Vec::new();
        for (mount, claim) in view.catalog.origins.iter() {
            let log = view.loads.get(&claim.origin.node).and_then(|heard| heard.load.mounts.get(mount));
            let Some(log) = log.filter(|log| log.epoch == claim.epoch) else { continue };
            if log.title.is_empty() || self.titles.get(mount) == Some(&log.title) {
                continue;
            }
            self.titles.insert(mount.clone(), log.title.clone());
            if claim.origin.node == view.me {
                let details =
                    Details { mount: Some(mount.to_string()), title: Some(log.title.clone()), ..Details::default() };
                let id = format!("{}-{}", log.epoch, log.seq);
                events.push(Event { event: Topic::Title, id, node: node_label(view, view.me), details });
            }
        }
        events
    }

    fn nodes(&mut self, view: &ClusterView, now_ms: u64) -> Vec<Event> {
        self.nodes.retain(|id, _| view.catalog.members.contains_key(id));
        let mut events = Vec::new();
        for (&node, heard) in view.loads.iter().filter(|(id, _)| view.catalog.members.contains_key(*id)) {
            let details = Details { majority: Some(view.quorum), ..Details::default() };
            let event = |event, id| Event { event, id, node: node_label(view, node), details };
            let next = match (self.nodes.remove(&node), is_alive(view, node)) {
                (Some(Presence::Down(id)), true) => {
                    events.push(event(Topic::NodeUp, id));
                    Presence::Here
                }
                (_, true) => Presence::Here,
                (None | Some(Presence::Here), false) => Presence::SilentSince(now_ms),
                (Some(Presence::SilentSince(since_ms)), false) if now_ms >= since_ms + CONFIRM_MS => {
                    let id = format!("{}-{}", hex_id(node), heard.load.clock_ms);
                    events.push(event(Topic::NodeDown, id.clone()));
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
    is_alive(view, node) && view.loads.get(&node).is_some_and(|heard| heard.load.ready)
}

fn of_source(view: &ClusterView, event: Topic, mount: &MountName, claim: &Claim) -> Event {
    let origin = &claim.origin;
    let details = Details {
        mount: Some(mount.to_string()),
        address: Some(origin.source.clone()),
        user_agent: Some(origin.user_agent.clone()),
        dj: Some(origin.dj.clone()).filter(|dj| !dj.is_empty()),
        ..Details::default()
    };
    Event { event, id: claim.epoch.to_string(), node: node_label(view, origin.node), details }
}
