//! What is heard of a mount while no source sends, and which node sees to it.

use std::{cmp::Reverse, collections::BTreeSet, iter::successors, sync::Arc, time::Duration};

use autoradio_machine::{Catalog, Claim, Fallback, Mount, MountName, NodeId, SharedMap};

use crate::{
    ClusterView,
    fitness::{fitness, is_alive, is_prompt},
    seeded_hash::{hash, mix},
    settings::ClusterSettings,
    task_assignment,
};

/// How long a mount is without a source before its fallback is heard, unless it is set.
pub const AFTER: Duration = Duration::from_secs(2);

/// What a fallback's claim says for its source where one is connected to that node, whose sound is silent.
pub const DEAD_AIR: &str = "fallback for dead air";

/// Mounts are made of others over so many at most; longer chains are refused when they are made.
const CHAIN_MAX: usize = 16;

/// How long this mount is without a source before its fallback is heard.
#[must_use]
pub fn after(mount: &Mount) -> Duration {
    mount.fallback_after_ms.map_or(AFTER, |ms| Duration::from_millis(ms.into()))
}

/// How long the mount's listeners are held without sound, at any port: its hold time, and until its fallback must have begun. One
/// that is transcoded falls silent with its source, and waits for that one's fallback too; without a hold time of its own, also as long.
/// `None` where there is no such mount.
#[must_use]
pub fn hold(view: &ClusterView, mount: &MountName) -> Option<Duration> {
    let mounts = &view.catalog.mounts;
    mounts.get(mount).map(|mount| hold_of(mount, mounts, &view.settings))
}

/// [`hold`] of one of these mounts, with these settings of the cluster.
#[must_use]
pub fn hold_of(mount: &Mount, mounts: &SharedMap<MountName, Arc<Mount>>, settings: &ClusterSettings) -> Duration {
    /// A fallback needs a moment to begin, also at another node.
    const MARGIN: Duration = Duration::from_secs(10);
    let own = |mount: &Mount| mount.hold_ms.map(|ms| Duration::from_millis(ms.into()));
    let chain =
        || successors(Some(mount), |mount| Some(&**mounts.get(&mount.transcode.as_ref()?.source)?)).take(CHAIN_MAX);
    let hold = own(mount).unwrap_or_else(|| chain().filter_map(own).fold(settings.hold, Ord::max));
    chain().filter(|mount| !mount.fallback.is_empty()).map(|mount| after(mount) + MARGIN).fold(hold, Ord::max)
}

/// This node's turn to stand in: 0 for the first; the others wait a little longer each. `None` where it is no member that lives.
#[must_use]
pub fn turn(view: &ClusterView, mount: &MountName) -> Option<u32> {
    let seed = hash(mount.as_str());
    let rank = |node: NodeId| (fitness(view, node).is_err(), Reverse(mix(seed ^ mix(node))), node);
    task_assignment::turn(view, |node| is_alive(view, node), rank)
}

/// Whether a living node takes in frames of this epoch, or of a newer one. A holder that is not heard here may be heard by others, of
/// whom this node has its frames.
#[must_use]
pub fn is_heard(view: &ClusterView, mount: &MountName, epoch: u64) -> bool {
    let mut logs = view.loads.iter().filter(|(node, _)| is_alive(view, **node));
    logs.any(|(_, heard)| heard.load.mounts.get(mount).is_some_and(|log| log.live && log.epoch >= epoch))
}

/// Whether another node holds this claim and may have died: its report is late, or no longer lists the claim.
#[must_use]
pub fn is_holder_suspect(view: &ClusterView, mount: &MountName, claim: &Claim) -> bool {
    let node = claim.origin.node;
    let reported = view.loads.get(&node).and_then(|heard| heard.load.claims.get(mount)?.claim());
    let is_forgotten = claim.origin.epoch.is_some() && reported.is_none_or(|reported| reported.epoch < claim.epoch);
    node != view.me && (!is_prompt(view, node) || is_forgotten)
}

/// Whether a source waits for this mount at any reachable node.
#[must_use]
pub fn has_waiting_source(view: &ClusterView, mount: &MountName) -> bool {
    let mut loads = view.loads.iter().filter(|(node, _)| is_alive(view, **node));
    loads.any(|(_, heard)| heard.load.mounts.get(mount).is_some_and(|log| log.has_waiting_source))
}

/// Whether a claim is for audio that other mounts can use as their fallback: anything but silence.
#[must_use]
pub fn is_programme(claim: &Claim) -> bool {
    !claim.origin.is_fallback() || claim.origin.user_agent.parse() != Ok(Fallback::Silence)
}

/// Whether `other` has audio that `mount` can play as its fallback. That may be a fallback itself, unless it could lead back to
/// `mount`: two mounts would then repeat each other for ever.
#[must_use]
pub fn has_audio_for(view: &ClusterView, catalog: &Catalog, other: &MountName, mount: &MountName) -> bool {
    let Some(claim) = catalog.origins.get(other).filter(|claim| is_programme(claim)) else { return false };
    is_heard(view, other, claim.epoch) && !(claim.origin.is_fallback() && may_lead_to(catalog, other, mount))
}

/// Whether `target` is among the fallbacks of `start`, directly or not. More than [`CHAIN_MAX`] mounts are not searched, and count as yes.
fn may_lead_to(catalog: &Catalog, start: &MountName, target: &MountName) -> bool {
    let (mut seen, mut open) = (BTreeSet::from([start]), vec![start]);
    while let Some(name) = open.pop() {
        if name == target || seen.len() > CHAIN_MAX {
            return true;
        }
        let Some(mount) = catalog.mounts.get(name) else { continue };
        let fallbacks = mount.fallback.iter().filter_map(|fallback| match fallback {
            Fallback::Mount(other) => Some(other),
            Fallback::File(_) | Fallback::Silence => None,
        });
        let inputs = fallbacks.chain(mount.transcode.as_ref().map(|made| &made.source));
        open.extend(inputs.filter(|input| seen.insert(*input)));
    }
    false
}

/// Refuses fallbacks that nobody could hear: those that are not there, and those whose format players cannot go on with.
///
/// # Errors
/// What is wrong, and what would be right.
pub fn check(view: &ClusterView, name: &MountName, mount: &Mount) -> Result<(), String> {
    let other = mount.fallback.iter().filter_map(|fallback| match fallback {
        Fallback::Mount(other) => Some(other),
        Fallback::File(_) | Fallback::Silence => None,
    });
    for other in other {
        if other == name {
            return Err(format!("{name} cannot be its own fallback"));
        }
        if !view.catalog.mounts.contains_key(other) {
            return Err(format!("there is no mount {other}; create it first, or give `silence`"));
        }
        let settings = view.catalog.mounts.get(other);
        if settings.and_then(|other| other.relay.as_ref()).is_some_and(|relay| relay.on_demand) {
            return Err(format!(
                "{other} is fetched only while somebody listens: as a fallback it has to be there always"
            ));
        }
        if is_made_of(&view.catalog, other, name) {
            return Err(format!("{other} is made of {name}: it falls silent with it"));
        }
        let (own, its) = (format(view, name), format(view, other));
        if let (Some(own), Some(its)) = (own, its)
            && own != its
        {
            return Err(format!(
                "players cannot go on from {own} ({name}) with {its} ({other}): a fallback has the same codec, sample rate and \
                 channels. Make one by radioctl create-transcoding-mount, or give `silence`"
            ));
        }
    }
    Ok(())
}

/// Whether a mount is transcoded from the other one, if only by way of others.
fn is_made_of(catalog: &Catalog, mount: &MountName, other: &MountName) -> bool {
    let source = |mount: &MountName| Some(&catalog.mounts.get(mount)?.transcode.as_ref()?.source);
    successors(source(mount), |mount| source(mount)).take(CHAIN_MAX).any(|source| source == other)
}

/// What a mount is heard in, as the node says that has its source.
fn format(view: &ClusterView, mount: &MountName) -> Option<String> {
    let claim = view.catalog.origins.get(mount)?;
    let log = view.loads.get(&claim.origin.node)?.load.mounts.get(mount)?;
    (!log.codec.is_empty()).then(|| without_bit_rate(&log.codec).to_owned())
}

/// `mp3 44100 Hz stereo` of `mp3 44100 Hz stereo 128 kbit/s`.
fn without_bit_rate(codec: &str) -> &str {
    match codec.strip_suffix(" kbit/s").and_then(|codec| codec.rsplit_once(' ')) {
        Some((codec, _)) => codec,
        None => codec,
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::{Codec, FALLBACK_PRIORITY, Origin, Transcode};

    use super::*;
    use crate::example::{Example, name};

    #[test]
    fn each_living_node_has_a_turn_of_its_own() {
        let mut it = Example::nodes(5);
        it.heard(4).age_ms = 60_000;
        let mut turns: Vec<_> = [1, 2, 3, 5]
            .into_iter()
            .map(|me| turn(&ClusterView { me, ..it.view.clone() }, &name("/a")).unwrap())
            .collect();
        turns.sort_unstable();
        assert_eq!(turns, [0, 1, 2, 3]);
        assert_eq!(turn(&ClusterView { me: 9, ..it.view.clone() }, &name("/a")), None);
    }

    #[test]
    fn listeners_are_held_until_a_late_fallback_has_begun() {
        let mut it = Example::nodes(1);
        let held_s = |it: &Example| hold(&it.view, &name("/a")).map(|hold| hold.as_secs());
        assert_eq!(held_s(&it), None);
        (it.mount("/a").hold_ms, it.mount("/a").fallback_after_ms) = (Some(30_000), Some(45_000));
        assert_eq!(held_s(&it), Some(30), "there is no fallback");
        it.mount("/a").fallback = vec![Fallback::Silence];
        assert_eq!(held_s(&it), Some(55));
        it.mount("/a").fallback_after_ms = None;
        assert_eq!(held_s(&it), Some(30));
    }

    #[test]
    fn a_transcoded_mounts_listeners_wait_for_its_source_as_that_ones_do() {
        let mut it = Example::nodes(1);
        let held_s = |it: &Example| hold(&it.view, &name("/low")).map(|hold| hold.as_secs());
        it.mount("/low").transcode = Some(Transcode::new(name("/a"), Codec::Mp3));
        it.mount("/a").hold_ms = Some(600_000);
        assert_eq!(held_s(&it), Some(600));
        it.mount("/low").hold_ms = Some(5_000);
        assert_eq!(held_s(&it), Some(5));
        (it.mount("/a").fallback, it.mount("/a").fallback_after_ms) = (vec![Fallback::Silence], Some(45_000));
        assert_eq!(held_s(&it), Some(55));
    }

    /// One link was broken, and a station that all others heard was chopped into pieces.
    #[test]
    fn what_others_hear_is_on_air() {
        let mut it = Example::nodes(3);
        it.on_air("/a", 1, 7, 10, &[1, 3]);
        it.heard(1).age_ms = 60_000;
        assert!(is_heard(&it.view, &name("/a"), 7) && !is_heard(&it.view, &name("/a"), 8));
        assert!(has_audio_for(&it.view, &it.view.catalog, &name("/a"), &name("/b")));
        it.log("/a", 3, 7, 10).live = false;
        assert!(!has_audio_for(&it.view, &it.view.catalog, &name("/a"), &name("/b")));
    }

    #[test]
    fn fallback_of_a_fallback_plays_unless_it_is_silence_or_leads_back() {
        let mut it = Example::nodes(1);
        it.on_air("/loop", 1, 7, 10, &[1]);
        let mut has_audio = |playing: &str, second: &str| {
            let origin = Origin { priority: FALLBACK_PRIORITY, user_agent: playing.into(), ..Origin::default() };
            it.view.catalog.origins.insert(name("/loop"), Claim { epoch: 7, origin: origin.into() });
            it.mount("/loop").fallback = [playing, second].map(|text| text.parse().unwrap()).into();
            has_audio_for(&it.view, &it.view.catalog, &name("/loop"), &name("/live"))
        };
        assert!(has_audio("file:night.mp3", "/other"));
        assert!(!has_audio("file:night.mp3", "/live") && !has_audio("silence", "/other"));
    }

    #[test]
    fn what_nobody_could_hear_is_refused() {
        let mut it = Example::nodes(3);
        for path in ["/a", "/b", "/c"] {
            it.on_air(path, 1, 7, 10, &[1]);
        }
        it.mount("/new");
        let mut codec = |path: &str, codec: &str| {
            it.load(1).mounts.get_mut(&name(path)).unwrap().codec = codec.into();
        };
        codec("/a", "mp3 44100 Hz stereo 128 kbit/s");
        codec("/b", "mp3 44100 Hz stereo 64 kbit/s");
        codec("/c", "ogg vorbis 44100 Hz stereo");
        let check = |fallback: &str| {
            let mount = Mount { fallback: vec![fallback.parse().unwrap()], ..Mount::default() };
            check(&it.view(), &name("/a"), &mount)
        };
        assert_eq!((check("/b"), check("/new"), check("silence")), (Ok(()), Ok(()), Ok(())));
        for (bad, why) in [("/c", "vorbis"), ("/a", "its own"), ("/gone", "no mount")] {
            assert!(check(bad).unwrap_err().contains(why), "{bad}");
        }
    }
}
