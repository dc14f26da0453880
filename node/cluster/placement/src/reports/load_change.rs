//! Delta encoding of load reports. Every node sends a report to every other node each second, and little of it changes,
//! even with a thousand mounts.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use autoradio_description::StreamDescription;
use autoradio_machine::{MountName, NodeId};
use autoradio_text::Title;
use serde::{Deserialize, Serialize};

use crate::{
    Load, MountLoad,
    failover::claims::ClaimReport,
    nodes::link::Link,
    reports::{ledger::Ledger, song::Song},
};

/// The difference between a load report and the previous one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct LoadChange {
    /// The complete report, except for its mounts, claims, links and ledger.
    node: Load,
    /// Mounts that are new or changed.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    mounts: BTreeMap<MountName, MountChange>,
    /// Mounts whose log the node no longer holds.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    gone: BTreeSet<MountName>,
    /// Claim reports that are new or changed. `None` marks a removed claim report.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    claims: BTreeMap<MountName, Option<ClaimReport>>,
    /// Links that are new or changed. `None` marks a removed link.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    links: BTreeMap<NodeId, Option<Link>>,
    /// The whole ledger, if it has changed.
    #[serde(skip_serializing_if = "Option::is_none")]
    ledger: Option<Arc<Ledger>>,
}

/// The changed fields of a [`MountLoad`], under the same names.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct MountChange {
    #[serde(skip_serializing_if = "Option::is_none")]
    epoch: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    seq: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    live: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    listeners: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    listener_peak: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    bitrate_bits_per_s: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    codec: Option<StreamDescription>,
    #[serde(skip_serializing_if = "Option::is_none")]
    content_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    title: Option<Title>,
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    has_waiting_source: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    waiting_djs: Option<BTreeSet<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    waits_until_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    is_leftover: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    has_hls_players: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    song: Option<Song>,
}

fn if_changed<T: PartialEq + Clone>(before: &T, after: &T) -> Option<T> {
    (before != after).then(|| after.clone())
}

fn set_if_some<T>(into: &mut T, new: Option<T>) {
    if let Some(new) = new {
        *into = new;
    }
}

impl MountChange {
    fn between(before: &MountLoad, after: &MountLoad) -> Self {
        Self {
            epoch: if_changed(&before.epoch, &after.epoch),
            seq: if_changed(&before.seq, &after.seq),
            live: if_changed(&before.live, &after.live),
            listeners: if_changed(&before.listeners, &after.listeners),
            listener_peak: if_changed(&before.listener_peak, &after.listener_peak),
            bitrate_bits_per_s: if_changed(&before.bitrate_bits_per_s, &after.bitrate_bits_per_s),
            codec: if_changed(&before.codec, &after.codec),
            content_type: if_changed(&before.content_type, &after.content_type),
            title: if_changed(&before.title, &after.title),
            file: if_changed(&before.file, &after.file),
            has_waiting_source: if_changed(&before.has_waiting_source, &after.has_waiting_source),
            waiting_djs: if_changed(&before.waiting_djs, &after.waiting_djs),
            waits_until_ms: if_changed(&before.waits_until_ms, &after.waits_until_ms),
            is_leftover: if_changed(&before.is_leftover, &after.is_leftover),
            has_hls_players: if_changed(&before.has_hls_players, &after.has_hls_players),
            song: if_changed(&before.song, &after.song),
        }
    }

    fn apply(self, to: &mut MountLoad) {
        set_if_some(&mut to.epoch, self.epoch);
        set_if_some(&mut to.seq, self.seq);
        set_if_some(&mut to.live, self.live);
        set_if_some(&mut to.listeners, self.listeners);
        set_if_some(&mut to.listener_peak, self.listener_peak);
        set_if_some(&mut to.bitrate_bits_per_s, self.bitrate_bits_per_s);
        set_if_some(&mut to.codec, self.codec);
        set_if_some(&mut to.content_type, self.content_type);
        set_if_some(&mut to.title, self.title);
        set_if_some(&mut to.file, self.file);
        set_if_some(&mut to.has_waiting_source, self.has_waiting_source);
        set_if_some(&mut to.waiting_djs, self.waiting_djs);
        set_if_some(&mut to.waits_until_ms, self.waits_until_ms);
        set_if_some(&mut to.is_leftover, self.is_leftover);
        set_if_some(&mut to.has_hls_players, self.has_hls_players);
        set_if_some(&mut to.song, self.song);
    }
}

impl LoadChange {
    /// Computes the difference from `before` to `after`.
    #[must_use]
    pub fn between(before: &Load, after: &Load) -> Self {
        let empty = MountLoad::default();
        let changed = |(name, log): (&MountName, &MountLoad)| {
            let known = before.mounts.get(name);
            // A new mount is listed even if all its fields have their defaults.
            let is_new = known.is_none_or(|known| known != log);
            is_new.then(|| (name.clone(), MountChange::between(known.unwrap_or(&empty), log)))
        };
        let claims = before.claims.keys().chain(after.claims.keys());
        let claims = claims.filter(|name| before.claims.get(*name) != after.claims.get(*name));
        let links = before.links.keys().chain(after.links.keys());
        let links = links.filter(|node| before.links.get(node) != after.links.get(node));
        Self {
            links: links.map(|node| (*node, after.links.get(node).copied())).collect(),
            claims: claims.map(|name| (name.clone(), after.claims.get(name).cloned())).collect(),
            ledger: if_changed(&before.ledger, &after.ledger).flatten(),
            node: Load {
                mounts: BTreeMap::new(),
                claims: Arc::default(),
                links: BTreeMap::new(),
                ledger: None,
                ..after.clone()
            },
            mounts: after.mounts.iter().filter_map(changed).collect(),
            gone: before.mounts.keys().filter(|name| !after.mounts.contains_key(*name)).cloned().collect(),
        }
    }

    /// Reconstructs the report that follows `before`.
    #[must_use]
    pub fn apply(self, before: &Load) -> Load {
        let mut mounts = before.mounts.clone();
        mounts.retain(|name, _| !self.gone.contains(name));
        for (name, change) in self.mounts {
            change.apply(mounts.entry(name).or_default());
        }
        let mut claims = before.claims.clone();
        for (name, report) in self.claims {
            match report {
                Some(report) => Arc::make_mut(&mut claims).insert(name, report),
                None => Arc::make_mut(&mut claims).remove(&name),
            };
        }
        let mut links = before.links.clone();
        for (node, link) in self.links {
            match link {
                Some(link) => links.insert(node, link),
                None => links.remove(&node),
            };
        }
        Load { mounts, claims, links, ledger: self.ledger.or_else(|| before.ledger.clone()), ..self.node }
    }
}

/// Whether a report has a change that other nodes must act on immediately, such as readiness, held logs or
/// reachability. Counts, rates and log positions change constantly, and are ignored.
#[must_use]
pub fn has_urgent_change(before: &Load, after: &Load) -> bool {
    let state = |load: &Load| (load.ready, load.disk_full, load.starved.is_empty());
    state(before) != state(after)
        || before.claims != after.claims
        || before.sending_alerts != after.sending_alerts
        || before.icecast != after.icecast
        || before.transcoder.codecs != after.transcoder.codecs
        || !before.unreached.keys().eq(after.unreached.keys())
        || !before.mounts.iter().map(log_state).eq(after.mounts.iter().map(log_state))
}

fn log_state<'a>((name, log): (&'a MountName, &MountLoad)) -> (&'a MountName, u64, bool) {
    (name, log.epoch, log.live)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::example::name;

    fn log() -> impl Strategy<Value = MountLoad> {
        let numbers = (0..3_u64, 0..3_u64, any::<bool>(), 0..3_u32, 0..3_u64);
        (numbers, "[ab]?", "[ab]?").prop_map(|((epoch, seq, live, listeners, bitrate_bits_per_s), codec, title)| {
            let (content_type, title) = (title.clone(), title.as_str().into());
            MountLoad {
                epoch,
                seq,
                live,
                listeners,
                listener_peak: listeners * 2,
                bitrate_bits_per_s,
                codec: codec.as_str().into(),
                file: codec,
                content_type,
                title,
                has_waiting_source: seq == 0,
                waiting_djs: (seq == 0).then(|| "anna".into()).into_iter().collect(),
                waits_until_ms: if seq == 0 { epoch } else { 0 },
                is_leftover: seq == 1,
                has_hls_players: seq == 2,
                song: Song { started_ms: epoch, ..Song::default() },
            }
        })
    }

    fn load() -> impl Strategy<Value = Load> {
        let mounts = prop::collection::btree_map("/[a-d]".prop_map(|path| name(&path)), log(), 0..4);
        let report = (0..3_u64).prop_map(|released| ClaimReport { released, ..ClaimReport::default() });
        let claims = prop::collection::btree_map("/[a-d]".prop_map(|path| name(&path)), report, 0..4);
        let link = (0..3_u32).prop_map(|rtt_ms| Link { rtt_ms, ..Link::default() });
        let links = prop::collection::btree_map(1..4_u64, link, 0..4);
        (0..3_u64, any::<bool>(), mounts, claims, links).prop_map(|(sequence, ready, mounts, claims, links)| Load {
            links,
            claims: Arc::new(claims),
            sequence,
            ready,
            mounts,
            ..Load::default()
        })
    }

    proptest! {
        #[test]
        fn delta_reconstructs_the_report(before in load(), after in load()) {
            let sent = serde_json::to_vec(&LoadChange::between(&before, &after)).unwrap();
            let received: LoadChange = serde_json::from_slice(&sent).unwrap();
            prop_assert_eq!(received.apply(&before), after);
        }
    }

    /// With full reports, a thousand mounts cost 210 KB per second and peer.
    #[test]
    fn live_mount_costs_only_its_name_and_sequence() {
        let mounts = |seq| (0..1_000).map(|n| (name(&format!("/station{n}.mp3")), log_at(seq))).collect();
        let load = |seq| Load { mounts: mounts(seq), version: "0.1.0".into(), ..Load::default() };
        let bytes = |load: &Load, since: &Load| serde_json::to_vec(&LoadChange::between(since, load)).unwrap().len();
        let (before, after) = (load(1_000_000), load(1_000_040));
        assert!(bytes(&after, &before) < 40_000, "{}", bytes(&after, &before));
        assert!(bytes(&after, &after) < 400, "{}", bytes(&after, &after));
        assert!(!has_urgent_change(&before, &after));
    }

    #[test]
    fn unchanged_links_are_not_sent() {
        let load = Load { links: (1..50).map(|node| (node, Link::default())).collect(), ..Load::default() };
        assert_eq!(LoadChange::between(&load, &load), LoadChange::default());
    }

    fn log_at(seq: u64) -> MountLoad {
        MountLoad { epoch: 7, seq, live: true, title: "A title".into(), ..MountLoad::default() }
    }

    #[test]
    fn only_state_changes_are_urgent() {
        let load = |change: &dyn Fn(&mut Load)| {
            let mut load = Load { mounts: [(name("/a"), log_at(1))].into(), ..Load::default() };
            change(&mut load);
            load
        };
        let before = load(&|_| {});
        type Change = fn(&mut Load);
        let changes: [(bool, Change); 6] = [
            (false, |load| (load.sequence, load.uptime_s, load.listeners, load.sent_bytes_per_s) = (1, 1, 1, 1)),
            (false, |load| load.mounts.values_mut().for_each(|log| (log.seq, log.listeners) = (2, 2))),
            (true, |load| load.ready = true),
            (true, |load| load.mounts.values_mut().for_each(|log| log.live = false)),
            (true, |load| load.mounts.clear()),
            (true, |load| load.unreached = [(2, crate::nodes::reach::ConnectFailure::default())].into()),
        ];
        for (is_urgent, change) in changes {
            assert_eq!(has_urgent_change(&before, &load(&change)), is_urgent);
        }
    }
}
