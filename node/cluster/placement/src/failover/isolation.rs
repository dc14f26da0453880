//! Decides which mounts an isolated node cannot serve.
//!
//! A node without a majority cannot tell whether a mount has gone off air, or is still playing on nodes that it cannot
//! reach. If the node has no audio for such a mount, listeners should move to another node (invariant 4). The code
//! calls such a mount "starved".

use std::time::Duration;

use autoradio_machine::{Catalog, Fallback, MountName, NodeId};

use crate::{
    ClusterView,
    failover::{
        fallback::{START_TIME, delay, has_waiting_source, is_received},
        senders::may_be_cut_off,
    },
    nodes::eligibility::{alive_loads, eligibility, is_alive},
};

/// A node counts as isolated after this long without a leader. The value is for a LAN, where an election takes less
/// than a second.
pub const ISOLATED_AFTER: Duration = Duration::from_secs(3);
/// How many mounts in a row are searched for audio that is about to start. A mount may have several fallback mounts, so
/// the search grows quickly.
const INPUT_DEPTH_MAX: usize = 4;
/// The maximum number of mounts without audio that an isolated node names in its load report. The limit is low because
/// the report goes to every node each second.
pub const REPORTED_MAX: usize = 3;

/// The state of a mount on this node.
#[derive(Clone, Copy, Debug, Default)]
pub struct LocalMountState {
    /// Whether a source, relay, transcoder or fallback feeds the mount on this node.
    pub has_source: bool,
    /// The time since the mount's last frame; `None` if this node has no frames.
    pub idle_for: Option<Duration>,
    /// How long the mount has continuously had listeners on this node.
    pub wanted_for: Duration,
    /// How long after the last frame the players' buffers are empty.
    pub dry_after: Duration,
}

/// Whether an isolated node has no audio for a mount, so that its listeners should move to another node. `stored` holds
/// the claims that were stored before the node lost contact with the majority.
#[must_use]
pub fn is_starved(view: &ClusterView, stored: &Catalog, mount: &MountName, local: LocalMountState) -> bool {
    let (Some(settings), Some(hold)) = (view.catalog.mounts.get(mount), crate::failover::fallback::hold(view, mount))
    else {
        return false;
    };
    let replacement = replacement_time(view, mount, local.dry_after, INPUT_DEPTH_MAX).unwrap_or_default();
    if local.has_source || local.idle_for.is_some_and(|silent| silent < local.dry_after.max(replacement)) {
        return false;
    }
    // An on-demand relay is fetched only when a listener requests it.
    let is_available =
        settings.relay.as_ref().is_some_and(|relay| relay.on_demand) || !nodes_with_audio(view, mount).is_empty();
    if is_available && local.wanted_for < local.dry_after {
        return false;
    }
    let may_play_elsewhere = stored.origins.get(mount).is_some_and(|claim| {
        let report = view.loads.get(&claim.origin.node).and_then(|peer| peer.load.claims.get(mount));
        !is_alive(view, claim.origin.node) && report.is_none_or(|report| report.released < claim.epoch)
    });
    may_play_elsewhere || local.idle_for.is_some_and(|silent| silent < hold)
}

/// How long after a mount's last frame this side of the cluster may still bring it other audio: from a waiting source,
/// a relay, a fallback or a transcoder. `None` if it has none of them. `depth` limits the search through other mounts.
fn replacement_time(view: &ClusterView, name: &MountName, dry_after: Duration, depth: usize) -> Option<Duration> {
    let mount = view.catalog.mounts.get(name).filter(|_| depth > 0)?;
    let of_input = |input: &MountName| match view.catalog.origins.get(input) {
        Some(claim) if is_received(view, input, claim.epoch) => Some(Duration::ZERO),
        _ => replacement_time(view, input, dry_after, depth - 1),
    };
    let own = |delay: Duration| delay.max(dry_after) + START_TIME;
    let of_fallback = |fallback: &Fallback| match fallback {
        Fallback::Mount(other) => Some(own(delay(mount)).max(of_input(other)?)),
        Fallback::File(_) | Fallback::Silence | Fallback::Playout => Some(own(delay(mount))),
    };
    let is_fetched = has_waiting_source(view, name) || mount.relay.is_some();
    let transcoded =
        mount.transcode.as_ref().and_then(|transcode| Some(own(Duration::ZERO).max(of_input(&transcode.source)?)));
    mount.stand_ins().filter_map(of_fallback).chain(transcoded).chain(is_fetched.then(|| own(Duration::ZERO))).max()
}

/// Whether a load balancer should stop using this node, because the node is isolated and has no audio for a mount. In a
/// cluster of two, the node stays in use as long as it plays any other mount, because the second node also lacks a
/// majority and is most likely dead.
#[must_use]
pub fn fails_health_check(view: &ClusterView) -> bool {
    let Some(own) = view.loads.get(&view.me).map(|own| &own.load) else { return false };
    !own.starved.is_empty() && (may_be_cut_off(view) || !own.mounts.values().any(|log| log.live))
}

/// The other reachable nodes that receive a mount's audio, eligible ones first.
#[must_use]
pub fn nodes_with_audio(view: &ClusterView, mount: &MountName) -> Vec<NodeId> {
    let others = alive_loads(view).filter(|(id, load)| *id != view.me && load.ready);
    let with_audio = others.filter(|(_, load)| load.mounts.get(mount).is_some_and(|log| log.live));
    let mut nodes: Vec<NodeId> = with_audio.map(|(id, _)| id).collect();
    nodes.sort_by_key(|id| eligibility(view, *id).is_err());
    nodes
}

/// The message that explains why a node gets no listeners. `starved` lists the mounts for which the node has no audio.
#[must_use]
pub fn reason(starved: &[MountName]) -> String {
    let names: Vec<&str> = starved.iter().map(MountName::as_str).collect();
    let among = if names.len() >= REPORTED_MAX { "several mounts, among them " } else { "" };
    format!("it has no majority, and no audio for {among}{}", names.join(", "))
}

#[cfg(test)]
mod tests {
    use autoradio_machine::Relay;

    use super::*;
    use crate::{
        example::{Example, name},
        nodes::eligibility::{IneligibleReason, usable},
    };

    /// Node 1 has lost nodes 2 and 3. `/a` was on air at node 2.
    fn cut_off() -> Example {
        let mut cluster = Example::nodes(3);
        cluster.on_air("/a", 2, 7, 9, &[2, 3]);
        (cluster.report(2).age_ms, cluster.report(3).age_ms, cluster.view.quorum) = (9_000, 9_000, false);
        cluster
    }

    fn silent(seconds: u64) -> LocalMountState {
        LocalMountState { idle_for: Some(Duration::from_secs(seconds)), ..never_played() }
    }

    fn never_played() -> LocalMountState {
        LocalMountState { dry_after: Duration::from_secs(6), ..LocalMountState::default() }
    }

    fn starved(cluster: &Example, local: LocalMountState) -> bool {
        is_starved(&cluster.view, &cluster.view.catalog, &name("/a"), local)
    }

    #[test]
    fn survivor_of_two_nodes_is_healthy_while_it_plays_any_mount() {
        let fails = |nodes, plays_another| {
            let mut cluster = Example::nodes(nodes);
            cluster.on_air("/b", 1, 7, 9, &[1]);
            cluster.log("/b", 1, 7, 9).live = plays_another;
            (cluster.load(1).starved, cluster.view.quorum) = (vec![name("/a")], false);
            fails_health_check(&cluster.view)
        };
        assert_eq!([fails(2, true), fails(2, false), fails(3, true)], [false, true, true]);
    }

    #[test]
    fn mount_of_an_unreachable_node_is_starved_whatever_its_hold() {
        let mut cluster = cut_off();
        for hold_ms in [0, 5_000, 3_600_000] {
            cluster.mount("/a").hold_ms = Some(hold_ms);
            let states = [
                silent(5),
                silent(6),
                silent(9_999),
                LocalMountState::default(),
                LocalMountState { has_source: true, ..silent(9) },
            ];
            assert_eq!(states.map(|local| starved(&cluster, local)), [false, true, true, true, false]);
        }
    }

    #[test]
    fn listeners_stay_while_they_have_audio_or_are_about_to_get_some() {
        let first_starved_s = |edit: &dyn Fn(&mut Example), dry_after_s| {
            let (mut cluster, dry_after) = (cut_off(), Duration::from_secs(dry_after_s));
            cluster.on_air("/input", 2, 7, 9, &[2]);
            edit(&mut cluster);
            (0..).find(|seconds| starved(&cluster, LocalMountState { dry_after, ..silent(*seconds) })).unwrap()
        };
        assert_eq!(first_starved_s(&|_| {}, 16), 16);
        assert_eq!(first_starved_s(&|cluster| cluster.mount("/a").fallback = vec![Fallback::Silence], 6), 16);
        assert_eq!(first_starved_s(&|cluster| cluster.log("/a", 1, 7, 9).has_waiting_source = true, 6), 16);
        let of_input = |cluster: &mut Example| cluster.mount("/a").fallback = vec![Fallback::Mount(name("/input"))];
        assert_eq!(first_starved_s(&of_input, 6), 6);
        let late_input = |cluster: &mut Example| {
            of_input(cluster);
            let input = cluster.mount("/input");
            (input.fallback, input.fallback_after_ms) = (vec![Fallback::Silence], Some(10_000));
        };
        assert_eq!(first_starved_s(&late_input, 6), 20);
    }

    #[test]
    fn unclaimed_mount_is_starved_only_during_its_hold() {
        let mut cluster = cut_off();
        cluster.view.catalog.origins.clear();
        assert_eq!(
            [LocalMountState::default(), silent(29), silent(30)].map(|local| starved(&cluster, local)),
            [false, true, false]
        );
    }

    #[test]
    fn mount_that_can_be_fetched_is_starved_only_when_listeners_have_waited() {
        let (mut on_demand, mut with_neighbour) = (cut_off(), cut_off());
        on_demand.mount("/a").relay = Some(Relay { urls: Vec::new(), on_demand: true, allow_private: false });
        with_neighbour.report(3).age_ms = 0;
        assert_eq!(nodes_with_audio(&with_neighbour.view, &name("/a")), [3]);
        for cluster in [on_demand, with_neighbour] {
            assert!(!starved(&cluster, silent(20)) && !starved(&cluster, never_played()));
            assert!(starved(&cluster, LocalMountState { wanted_for: Duration::from_secs(6), ..silent(20) }));
        }
    }

    #[test]
    fn starved_node_is_avoided_unless_it_is_the_only_one() {
        let mut cluster = cut_off();
        assert_eq!(eligibility(&cluster.view, 1), Ok(()));
        cluster.load(1).starved = vec![name("/a")];
        assert_eq!(
            (eligibility(&cluster.view, 1), usable(&cluster.view, |_| true)),
            (Err(IneligibleReason::Starved), vec![1])
        );
        cluster.report(3).age_ms = 0;
        assert_eq!(usable(&cluster.view, |_| true), [3]);
    }
}
