//! Decides which nodes keep a mount's music ready, and describes where that fails.

use std::collections::BTreeMap;

use autoradio_machine::{MountName, NodeId, OriginKind};
use serde::{Deserialize, Serialize};

use crate::{
    ClusterView,
    failover::fallback,
    label::{first_and_more, node_label},
    nodes::eligibility::{alive_loads, is_alive},
};

/// As many as there are copies of a mount's log: the origin and its two followers.
const KEEPERS: usize = 3;
/// The most mounts whose shortfall a node reports, because the load report goes to every node each second.
pub const SHORTFALLS_MAX: usize = 20;

/// The beginning of a keeper's warning about a mount whose playlists are empty.
pub const NO_TRACKS: &str = "its playlists have no tracks";

/// A keeper's report that it could not keep a mount's music going.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MusicShortfall {
    /// The reason and its fix. `None` while the keeper is only getting its first audio.
    pub cause: Option<String>,
    /// Set if no other node can step in, so that the music is late.
    pub lateness: Option<Lateness>,
}

/// The audio that a mount can still play while its new audio is late.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Lateness {
    /// The length of the prepared audio.
    pub prepared_s: u64,
    /// Whether earlier songs can play after it.
    pub has_reserve: bool,
}

impl Lateness {
    fn outlook(self) -> String {
        match (self.prepared_s, self.has_reserve) {
            (0, true) => "earlier songs are repeated".into(),
            (0, false) => "no audio is prepared".into(),
            (seconds, true) => format!("after the {seconds} s of prepared audio, earlier songs are repeated"),
            (seconds, false) => format!("the music ends after the {seconds} s of prepared audio"),
        }
    }
}

/// The nodes that may have to play the mount, in the order in which they prepare its programme. The node that is
/// playing comes first. The node of another source comes last: it starts playout if that source stalls.
#[must_use]
pub fn keepers(view: &ClusterView, mount: &MountName) -> Vec<NodeId> {
    let mut nodes: Vec<_> = view.catalog.members.keys().copied().filter(|node| is_alive(view, *node)).collect();
    nodes.sort_by_cached_key(|node| fallback::rank(view, mount, *node));
    nodes.truncate(KEEPERS);
    match view.catalog.origins.get(mount).map(|claim| &claim.origin).filter(|origin| is_alive(view, origin.node)) {
        Some(origin) if origin.kind() == OriginKind::Playout => {
            nodes.retain(|node| *node != origin.node);
            nodes.insert(0, origin.node);
        }
        Some(origin) if !nodes.contains(&origin.node) => nodes.push(origin.node),
        _ => {}
    }
    nodes
}

fn shortfalls(view: &ClusterView) -> impl Iterator<Item = (NodeId, &MountName, &MusicShortfall)> {
    alive_loads(view).flat_map(|(node, load)| load.music.iter().map(move |(mount, shortfall)| (node, mount, shortfall)))
}

/// How many nodes can fail before some mount has no keeper left that can encode its music.
#[must_use]
pub fn nodes_to_spare(view: &ClusterView) -> usize {
    let is_able = |node: &NodeId, mount| view.loads.get(node).is_none_or(|it| !it.load.music.contains_key(mount));
    let able = |mount| keepers(view, mount).iter().filter(|node| is_able(node, mount)).count();
    shortfalls(view).map(|(_, mount, _)| able(mount).saturating_sub(1)).min().unwrap_or(usize::MAX)
}

/// If the mount's new music is late: what follows from that, and the cause, as a phrase.
#[must_use]
pub fn lateness(view: &ClusterView, mount: &MountName) -> Option<String> {
    alive_loads(view).find_map(|(node, load)| {
        let MusicShortfall { cause, lateness } = load.music.get(mount)?;
        Some(format!("{} ({}: {})", lateness.as_ref()?.outlook(), node_label(view, node), cause.as_ref()?))
    })
}

/// The text of a keeper's warning about a mount.
#[must_use]
pub fn warning(mount: &MountName, cause: &str) -> String {
    format!("music of {mount}: {cause}")
}

/// The reason that a keeper gives for not playing the mount's playlists, if any does.
pub(crate) fn obstacle<'a>(view: &'a ClusterView, mount: &MountName) -> Option<&'a str> {
    let beginning = warning(mount, "");
    alive_loads(view).find_map(|(_, load)| {
        let shortfall = load.music.get(mount).and_then(|shortfall| shortfall.cause.as_deref());
        shortfall.or_else(|| load.mount_warnings.iter().find_map(|(_, text)| text.strip_prefix(&beginning)))
    })
}

/// One problem for each node and cause. It names the mount that has the least audio left.
pub(crate) fn problems(view: &ClusterView) -> Vec<String> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (node, mount, MusicShortfall { cause, lateness }) in shortfalls(view) {
        if let Some(cause) = cause {
            groups.entry((lateness.is_none(), node_label(view, node), cause)).or_default().push((mount, *lateness));
        }
    }
    let describe = |((_, node, cause), mounts): (_, Vec<(&MountName, Option<Lateness>)>)| {
        let (first, lateness) = mounts.iter().min_by_key(|(_, lateness)| lateness.map(|it| it.prepared_s))?;
        let mounts = first_and_more(first, mounts.len());
        Some(match lateness {
            Some(lateness) => {
                format!("New music for {mounts} is late, so {}. {node}: {cause}.", lateness.outlook())
            }
            None => format!("{node} could not take over the music of {mounts}: {cause}."),
        })
    };
    groups.into_iter().filter_map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        example::{Example, name},
        status::health::{HealthStatus, health},
    };

    fn shortfall(cause: Option<&str>, prepared_s: Option<u64>) -> MusicShortfall {
        let lateness = prepared_s.map(|prepared_s| Lateness { prepared_s, has_reserve: true });
        MusicShortfall { cause: cause.map(Into::into), lateness }
    }

    #[test]
    fn cluster_can_lose_a_node_only_while_two_keepers_can_encode() {
        let mut cluster = Example::nodes(3);
        cluster.load(2).music.insert(name("/a"), shortfall(None, None));
        let found = health(&cluster.view);
        assert_eq!((found.status, found.can_lose()), (HealthStatus::Healthy, 1));
        cluster.load(3).music.insert(name("/a"), shortfall(Some("no ffmpeg"), None));
        let found = health(&cluster.view);
        assert_eq!((found.status, found.can_lose()), (HealthStatus::Degraded, 0));
        assert!(found.problems[0].ends_with("could not take over the music of /a: no ffmpeg."), "{found:?}");
        assert_eq!(lateness(&cluster.view, &name("/a")), None);
    }

    #[test]
    fn late_mounts_of_one_cause_share_a_problem() {
        let mut cluster = Example::nodes(1);
        for (mount, prepared_s) in [("/a", 90), ("/b", 40)] {
            cluster.load(1).music.insert(name(mount), shortfall(Some("ffmpeg hung"), Some(prepared_s)));
        }
        let [problem] = &problems(&cluster.view)[..] else { panic!() };
        assert!(problem.starts_with("New music for /b and 1 more is late, so after the 40 s"), "{problem}");
        assert!(lateness(&cluster.view, &name("/a")).unwrap().ends_with(": ffmpeg hung)"));
    }
}
