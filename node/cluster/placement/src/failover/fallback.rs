//! Decides what a mount plays while no source is sending, and which node prepares its files.

use std::{cmp::Reverse, collections::BTreeSet, iter::successors, sync::Arc, time::Duration};

use autoradio_description::StreamDescription;
use autoradio_machine::{Audio, AudioCaller, Catalog, Claim, Fallback, Mount, MountName, NodeId, SharedMap};
use autoradio_text::{Action, InvalidValue, invalid};

use crate::{
    ClusterView,
    failover::task_assignment,
    nodes::eligibility::{alive_loads, can_supply, eligibility, has_fresh_report, is_alive},
    seeded_hash::{hash, mix},
    settings::ClusterSettings,
};

/// The default time without a source before a mount's fallback starts.
pub const DEFAULT_DELAY: Duration = Duration::from_secs(2);

/// The maximum length of a chain of mounts that feed each other. Longer chains are rejected when they are configured.
const CHAIN_MAX: usize = 16;
/// The longest time that other audio needs to start once it is due, possibly on another node.
pub(crate) const START_TIME: Duration = Duration::from_secs(10);

/// How long this mount must have no source before its fallback starts.
#[must_use]
pub fn delay(mount: &Mount) -> Duration {
    mount.fallback_after_ms.map_or(DEFAULT_DELAY, |ms| Duration::from_millis(ms.into()))
}

/// How long a mount's listeners stay connected without audio, on any port; `None` if the mount does not exist.
///
/// This is the mount's hold time, extended if its fallback needs longer to start. A transcoded mount loses its audio
/// together with its input mount, so it also waits for the input's fallback. If a transcoded mount has no hold time of
/// its own, its listeners are held at least as long as the input's.
#[must_use]
pub fn hold(view: &ClusterView, mount: &MountName) -> Option<Duration> {
    let mounts = &view.catalog.mounts;
    mounts.get(mount).map(|mount| hold_of(mount, mounts, &view.settings))
}

/// Computes a mount's [`hold`] time from the given mounts and settings instead of from a cluster view.
#[must_use]
pub fn hold_of(mount: &Mount, mounts: &SharedMap<MountName, Arc<Mount>>, settings: &ClusterSettings) -> Duration {
    let own = |mount: &Mount| mount.hold_ms.map(|ms| Duration::from_millis(ms.into()));
    let chain =
        || successors(Some(mount), |mount| Some(&**mounts.get(&mount.transcode.as_ref()?.source)?)).take(CHAIN_MAX);
    let hold = own(mount).unwrap_or_else(|| chain().filter_map(own).fold(settings.hold, Ord::max));
    chain().filter(|mount| mount.has_stand_in()).map(|mount| delay(mount) + START_TIME).fold(hold, Ord::max)
}

/// This node's position in the order of nodes that transcode the mount's files: 0 goes first, and each later node waits
/// longer. `None` if this node is not a member.
#[must_use]
pub fn turn(view: &ClusterView, mount: &MountName) -> Option<u32> {
    task_assignment::turn(view, |node| is_alive(view, node), |node| rank(view, mount, node))
}

/// Orders the nodes that prepare a mount's files and playlists, lowest first. It is the order of the mount's followers.
#[must_use]
pub fn rank(view: &ClusterView, mount: &MountName, node: NodeId) -> impl Ord + use<> {
    (eligibility(view, node).is_err(), Reverse(mix(hash(mount.as_str()) ^ mix(node))), node)
}

/// Whether any reachable node receives frames of this epoch or a newer one. Even if this node cannot reach the node
/// that holds the claim, other nodes may still receive its frames and forward them.
#[must_use]
pub fn is_received(view: &ClusterView, mount: &MountName, epoch: u64) -> bool {
    view.logs(mount).any(|(node, log)| log.live && log.epoch >= epoch && can_supply(view, node))
}

/// Whether another node holds this claim and may have died: it cannot be reached, or its report is late or no longer
/// lists the claim.
#[must_use]
pub fn is_holder_suspect(view: &ClusterView, mount: &MountName, claim: &Claim) -> bool {
    let node = claim.origin.node;
    let reported = view.loads.get(&node).and_then(|report| report.load.claims.get(mount)?.claim());
    let is_forgotten = claim.origin.epoch.is_some() && reported.is_none_or(|reported| reported.epoch < claim.epoch);
    node != view.me && (!has_fresh_report(view, node) || !can_supply(view, node) || is_forgotten)
}

/// Whether a source waits for this mount at any reachable node, even if it is early for its slot.
#[must_use]
pub fn has_waiting_source(view: &ClusterView, mount: &MountName) -> bool {
    alive_loads(view).any(|(_, load)| load.mounts.get(mount).is_some_and(|log| log.has_waiting_source))
}

/// Whether a source waits for this mount that may go on air now.
#[must_use]
pub fn has_ready_source(view: &ClusterView, mount: &MountName) -> bool {
    has_source_within(view, mount, 0)
}

/// Whether a source waits for this mount that may go on air now, or within this time.
#[must_use]
pub fn has_source_within(view: &ClusterView, mount: &MountName, within_ms: u64) -> bool {
    let latest_ms = view.now_ms().unwrap_or_default().saturating_add(within_ms);
    let mut logs = alive_loads(view).filter_map(|(_, load)| load.mounts.get(mount));
    logs.any(|log| log.has_waiting_source && log.waits_until_ms <= latest_ms)
}

/// The DJs who wait for this mount at reachable nodes.
pub fn waiting_djs<'a>(view: &'a ClusterView, mount: &'a MountName) -> impl Iterator<Item = &'a String> {
    alive_loads(view).filter_map(|(_, load)| load.mounts.get(mount)).flat_map(|log| &log.waiting_djs)
}

/// Whether other mounts can use this claim's audio as their fallback. They can use any audio except a silence fallback.
#[must_use]
pub fn is_programme(claim: &Claim) -> bool {
    !claim.origin.plays_silence()
}

/// Whether `other` has audio that `mount` can and may play as its fallback. Audio from a fallback of `other` counts too, unless
/// the fallbacks of `other` could lead back to `mount`. Such a loop would make the two mounts repeat each other's audio
/// forever.
#[must_use]
pub fn has_audio_for(view: &ClusterView, catalog: &Catalog, other: &MountName, mount: &MountName) -> bool {
    let Some(claim) = catalog.origins.get(other).filter(|claim| is_programme(claim)) else { return false };
    // The last report of a node that has just died still says that it has audio.
    let is_trusted = |node| has_fresh_report(view, node) && can_supply(view, node);
    view.logs(other).any(|(node, log)| log.live && log.epoch >= claim.epoch && is_trusted(node))
        && may_use(catalog, other, claim.origin.is_stand_in(), mount)
}

/// Whether `other`, a fallback of `mount`, makes up for an interruption: its source resends audio, or other audio fills
/// the gap. Its listeners then lose nothing, so `mount` should wait for it too.
#[must_use]
pub fn will_resume(catalog: &Catalog, other: &MountName, mount: &MountName) -> bool {
    let (Some(settings), claim) = (catalog.mounts.get(other), catalog.origins.get(other)) else { return false };
    let resends = claim.is_some_and(|claim| claim.origin.resends());
    let is_covered = !settings.playlist.is_empty() || settings.fallback.iter().any(|it| *it != Fallback::Silence);
    claim.is_none_or(is_programme) && (resends || is_covered) && may_use(catalog, other, true, mount)
}

/// `is_fallback` means that the audio of `other` may come from its own fallbacks.
fn may_use(catalog: &Catalog, other: &MountName, is_fallback: bool, mount: &MountName) -> bool {
    !(is_fallback && may_lead_to(catalog, other, mount))
        && catalog.permit_audio(AudioCaller::Fallback(mount), Audio::Live(other)).is_ok()
}

/// Whether `target` is a direct or indirect fallback of `start`. Returns true if the search exceeds [`CHAIN_MAX`]
/// mounts.
fn may_lead_to(catalog: &Catalog, start: &MountName, target: &MountName) -> bool {
    let (mut seen, mut open) = (BTreeSet::from([start]), vec![start]);
    while let Some(name) = open.pop() {
        if name == target || seen.len() > CHAIN_MAX {
            return true;
        }
        let Some(mount) = catalog.mounts.get(name) else { continue };
        let inputs = mount.fallback_mounts().chain(mount.transcode.as_ref().map(|transcode| &transcode.source));
        open.extend(inputs.filter(|input| seen.insert(*input)));
    }
    false
}

/// Validates a mount's fallbacks: each fallback mount must exist, and have a format that players can switch to.
pub fn check(view: &ClusterView, name: &MountName, mount: &Mount) -> Result<(), InvalidValue> {
    for other in mount.fallback_mounts() {
        if other == name {
            return Err(invalid!("{name} cannot be its own fallback"));
        }
        let Some(settings) = view.catalog.mounts.get(other) else {
            return Err(invalid!("there is no mount {other}; create it first, or use `silence` as the fallback"));
        };
        if settings.relay.as_ref().is_some_and(|relay| relay.on_demand) {
            return Err(invalid!("{other} is an on-demand relay, but a fallback must be available at all times"));
        }
        if is_transcoded_from(&view.catalog, other, name) {
            return Err(invalid!("{other} is transcoded from {name}, so it has no audio when {name} has none"));
        }
        let (own, theirs) = (format(view, name), format(view, other));
        if let (Some(own), Some(theirs)) = (own, theirs)
            && own != theirs
        {
            return Err(invalid!("players cannot switch from {own} ({name}) to {theirs} ({other}): a fallback must have the same codec, sample rate and \
                channels. Video also needs the same picture size. Use a file or `silence`, or create a mount \
                in that format").with_advice(Action::CreateTranscodingMount));
        }
    }
    Ok(())
}

/// Whether `mount` is transcoded from `other`, directly or indirectly.
fn is_transcoded_from(catalog: &Catalog, mount: &MountName, other: &MountName) -> bool {
    let source = |mount: &MountName| Some(&catalog.mounts.get(mount)?.transcode.as_ref()?.source);
    successors(source(mount), |mount| source(mount)).take(CHAIN_MAX).any(|source| source == other)
}

/// A mount's audio format, as its origin reports it.
fn format(view: &ClusterView, mount: &MountName) -> Option<StreamDescription> {
    let claim = view.catalog.origins.get(mount)?;
    let log = view.log(claim.origin.node, mount)?;
    (!log.codec.is_empty()).then(|| log.codec.without_bit_rate())
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Codec, FALLBACK_PRIORITY, Origin, Transcode};

    use super::*;
    use crate::example::{Example, name};

    #[test]
    fn each_reachable_node_has_a_distinct_turn() {
        let mut cluster = Example::nodes(5);
        cluster.report(4).age_ms = 60_000;
        let mut turns: Vec<_> = [1, 2, 3, 5]
            .into_iter()
            .map(|me| turn(&ClusterView { me, ..cluster.view.clone() }, &name("/a")).unwrap())
            .collect();
        turns.sort_unstable();
        assert_eq!(turns, [0, 1, 2, 3]);
        assert_eq!(turn(&ClusterView { me: 9, ..cluster.view.clone() }, &name("/a")), None);
    }

    #[test]
    fn listeners_are_held_until_a_late_fallback_has_begun() {
        let mut cluster = Example::nodes(1);
        let held_s = |cluster: &Example| hold(&cluster.view, &name("/a")).map(|hold| hold.as_secs());
        assert_eq!(held_s(&cluster), None);
        (cluster.mount("/a").hold_ms, cluster.mount("/a").fallback_after_ms) = (Some(30_000), Some(45_000));
        assert_eq!(held_s(&cluster), Some(30), "there is no fallback");
        cluster.mount("/a").fallback = vec![Fallback::Silence];
        assert_eq!(held_s(&cluster), Some(55));
        cluster.mount("/a").fallback_after_ms = None;
        assert_eq!(held_s(&cluster), Some(30));
    }

    #[test]
    fn transcoded_mount_inherits_the_hold_of_its_input() {
        let mut cluster = Example::nodes(1);
        let held_s = |cluster: &Example| hold(&cluster.view, &name("/low")).map(|hold| hold.as_secs());
        cluster.mount("/low").transcode = Some(Transcode::new(name("/a"), Codec::Mp3));
        cluster.mount("/a").hold_ms = Some(600_000);
        assert_eq!(held_s(&cluster), Some(600));
        cluster.mount("/low").hold_ms = Some(5_000);
        assert_eq!(held_s(&cluster), Some(5));
        (cluster.mount("/a").fallback, cluster.mount("/a").fallback_after_ms) = (vec![Fallback::Silence], Some(45_000));
        assert_eq!(held_s(&cluster), Some(55));
    }

    /// Regression test: one broken link caused dropouts in a stream that all other nodes received.
    #[test]
    fn mount_that_other_nodes_receive_is_on_air() {
        let mut cluster = Example::nodes(3);
        cluster.on_air("/a", 1, 7, 10, &[1, 3]);
        cluster.report(1).age_ms = 60_000;
        assert!(is_received(&cluster.view, &name("/a"), 7) && !is_received(&cluster.view, &name("/a"), 8));
        assert!(has_audio_for(&cluster.view, &cluster.view.catalog, &name("/a"), &name("/b")));
        cluster.log("/a", 3, 7, 10).live = false;
        assert!(!has_audio_for(&cluster.view, &cluster.view.catalog, &name("/a"), &name("/b")));
    }

    #[test]
    fn fallback_of_a_fallback_plays_unless_it_is_silence_or_leads_back() {
        let mut cluster = Example::nodes(1);
        cluster.on_air("/loop", 1, 7, 10, &[1]);
        let mut has_audio = |playing: &str, second: &str| {
            let origin = Origin { priority: FALLBACK_PRIORITY, user_agent: playing.into(), ..Origin::default() };
            cluster.view.catalog.origins.insert(name("/loop"), Claim { epoch: 7, origin: origin.into() });
            cluster.mount("/loop").fallback = [playing, second].map(|text| text.parse().unwrap()).into();
            has_audio_for(&cluster.view, &cluster.view.catalog, &name("/loop"), &name("/live"))
        };
        assert!(has_audio("file:night.mp3", "/other"));
        assert!(!has_audio("file:night.mp3", "/live") && !has_audio("silence", "/other"));
    }

    #[test]
    fn unplayable_fallbacks_are_rejected() {
        let mut cluster = Example::nodes(3);
        for path in ["/a", "/b", "/c"] {
            cluster.on_air(path, 1, 7, 10, &[1]);
        }
        cluster.mount("/new");
        let mut codec = |path: &str, codec: &str| {
            cluster.load(1).mounts.get_mut(&name(path)).unwrap().codec = codec.into();
        };
        codec("/a", "mp3 44100 Hz stereo 128 kbit/s");
        codec("/b", "mp3 44100 Hz stereo 64 kbit/s");
        codec("/c", "ogg vorbis 44100 Hz stereo");
        let check = |fallback: &str| {
            let mount = Mount { fallback: vec![fallback.parse().unwrap()], ..Mount::default() };
            check(&cluster.view(), &name("/a"), &mount)
        };
        assert_eq!((check("/b"), check("/new"), check("silence")), (Ok(()), Ok(()), Ok(())));
        for (bad, why) in [("/c", "vorbis"), ("/a", "its own"), ("/gone", "no mount")] {
            assert!(check(bad).unwrap_err().to_string().contains(why), "{bad}");
        }
    }
}
