//! Chooses the node whose Icecast a listener or source is redirected to when proxying is off.

use autoradio_icecast::rules::with_inlets;
use autoradio_icy::target::percent_encode;
use autoradio_machine::{Member, MountName, NodeId, Policy};
use autoradio_placement::{
    ClusterView, Load,
    nodes::{
        bandwidth::{has_room, listener_bytes_per_s, reported_bits_per_s},
        eligibility::{eligibility, is_in_service},
    },
    routing::balance::{WeightedNode, is_stalled, url_at, weigh},
    seeded_hash::Rng,
};

/// 2^64 divided by the golden ratio. Multiples of this number are spread more evenly than random numbers. Any series of
/// consecutive listeners is therefore distributed closely according to the node weights, not just on average.
const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// Where a listener is redirected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Destination {
    /// The Icecast of the given node, at this URL.
    Icecast(NodeId, String),
    /// All nodes that run Icecast are full.
    Full,
    /// No redirect: this node's HTTP server serves the listener. Either no node in service runs Icecast, or Icecast
    /// cannot serve the format.
    HttpServer,
}

/// The nodes that are in service and whose Icecast is running, including nodes that are full.
fn running(view: &ClusterView) -> impl Iterator<Item = (&Member, &Load)> {
    view.catalog.members.values().filter_map(|member| {
        let load = &*view.loads.get(&member.id)?.load;
        let in_service = is_in_service(view, member.id);
        (in_service && load.icecast == "running" && !member.public.ips.is_empty()).then_some((&**member, load))
    })
}

fn url(view: &ClusterView, member: &Member, mount: &MountName) -> Option<String> {
    url_at(member, &view.settings.domain, member.public.icecast_port, mount)
}

/// Chooses a listener's destination. `turn` is a counter of the listeners that this node has redirected.
#[must_use]
pub(crate) fn for_listener(view: &ClusterView, mount: &MountName, turn: u64) -> Destination {
    // Serve native FLAC from this node's HTTP server. Icecast does not parse that format, so it keeps no header for
    // listeners who join later.
    let mut logs = running(view).filter_map(|(_, load)| load.mounts.get(mount)).filter(|log| log.live);
    if logs.any(|log| log.content_type.split(';').next().is_some_and(|it| it.trim_end().ends_with("flac"))) {
        return Destination::HttpServer;
    }
    let (policy, bits_per_s) = (&view.settings.lb_policy, reported_bits_per_s(view, mount));
    let with_room = running(view).filter(|(member, load)| has_room(member, load, listener_bytes_per_s(bits_per_s)));
    let tier = |node| (eligibility(view, node).is_ok(), !is_stalled(view, mount, node));
    let tiers: Vec<_> = with_room.map(|(member, _)| (tier(member.id), member.id)).collect();
    let Some((best, _)) = tiers.iter().max() else {
        return if running(view).next().is_some() { Destination::Full } else { Destination::HttpServer };
    };
    let nodes: Vec<_> = tiers.iter().filter(|(tier, _)| tier == best).map(|(_, node)| *node).collect();
    let mut nodes = weigh(view, policy, &nodes, bits_per_s);
    let chosen = match policy.policy {
        Policy::Random => in_turn(&nodes, turn, |_| 1),
        Policy::Weighted => in_turn(&nodes, turn, |weight| weight),
        Policy::Best | Policy::Least => {
            Rng::new(turn ^ view.me).shuffle(&mut nodes);
            let among = if policy.policy == Policy::Least { 2 } else { nodes.len() };
            nodes.iter().take(among).max_by_key(|it| it.weight).map(|it| it.node)
        }
    };
    chosen
        .and_then(|node| Some(Destination::Icecast(node, url(view, view.catalog.members.get(&node)?, mount)?)))
        .unwrap_or(Destination::HttpServer)
}

fn in_turn(nodes: &[WeightedNode], turn: u64, weight: fn(u64) -> u64) -> Option<NodeId> {
    let weights = || nodes.iter().map(|it| (it.node, u128::from(weight(it.weight))));
    let point = (u128::from(turn.wrapping_mul(GOLDEN)) * weights().map(|(_, weight)| weight).sum::<u128>()) >> 64;
    let mut reached = 0;
    weights().find_map(|(node, weight)| {
        reached += weight;
        (point < reached).then_some(node)
    })
}

/// The URL to redirect a source to, or `None` if no Icecast accepts sources. Prefers this node, which is known to be
/// alive.
/// Skips the mount's current origin, because an Icecast accepts only one source per path.
/// The URL includes the source's credentials, because ffmpeg does not resend them after a redirect.
#[must_use]
pub(crate) fn for_source(
    view: &ClusterView,
    mount: &MountName,
    credentials: Option<(String, String)>,
) -> Option<String> {
    with_inlets(&view.catalog).contains(mount).then_some(())?;
    let claim = view.catalog.origins.get(mount).filter(|claim| !claim.origin.is_stand_in());
    let is_origin = |member: &Member| claim.is_some_and(|claim| claim.origin.node == member.id);
    let candidates = running(view).filter(|(member, _)| !is_origin(member));
    let (member, _) = candidates.min_by_key(|(member, load)| (member.id != view.me, load.listeners))?;
    let encoded = |text: &str| percent_encode(text, b"-._~");
    let login =
        credentials.map_or_else(String::new, |(user, password)| format!("{}:{}@", encoded(&user), encoded(&password)));
    Some(url(view, member, mount)?.replacen("://", &format!("://{login}"), 1))
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeMap, sync::Arc};

    use super::*;
    use autoradio_placement::example::{Example, name};

    fn example() -> Example {
        let mut it = Example::nodes(3);
        it.mount("/a");
        for id in 1..=3 {
            it.member(id).public.max_clients = 1_000;
            it.load(id).icecast = "running".into();
        }
        it
    }

    proptest::proptest! {
        #[test]
        fn any_500_consecutive_listeners_follow_the_weights(first in 0_u64..1 << 60, used in [0_u32..70, 0..70, 0..70]) {
            let mut it = example();
            Arc::make_mut(&mut it.view.settings).lb_policy = "listeners_score,weighted".parse().unwrap();
            (1..).zip(used).for_each(|(id, percent)| it.load(id).listeners = percent * 10);
            let mut sent = BTreeMap::<_, u32>::new();
            for turn in first..first + 500 {
                let Destination::Icecast(id, _) = for_listener(&it.view, &name("/a"), turn) else { panic!("there is room") };
                *sent.entry(id).or_default() += 1;
            }
            for (id, percent) in (1..).zip(used) {
                let due = 500 * (100 - percent) / (300 - used.iter().sum::<u32>());
                assert!(sent[&id].abs_diff(due) <= due / 10, "{sent:?}");
            }
        }
    }

    #[test]
    fn native_flac_is_not_redirected_to_icecast() {
        let mut it = example();
        it.log("/a", 2, 7, 9).content_type = "audio/flac".into();
        assert_eq!(for_listener(&it.view, &name("/a"), 0), Destination::HttpServer);
    }

    #[test]
    fn listeners_are_not_redirected_to_unusable_nodes() {
        let mut it = example();
        it.load(1).icecast = "starting".into();
        it.member(2).drained = true;
        it.load(3).listeners = 999;
        assert!(
            matches!(for_listener(&it.view, &name("/a"), 0), Destination::Icecast(3, url) if url.ends_with(":8000/a"))
        );
        it.load(3).listeners = 1_000;
        assert_eq!(for_listener(&it.view, &name("/a"), 0), Destination::Full);
        it.report(3).age_ms = 5_000;
        assert_eq!(for_listener(&it.view, &name("/a"), 0), Destination::HttpServer);
        assert_eq!(for_source(&it.view, &name("/a"), None), None);
    }

    #[test]
    fn a_second_source_goes_to_another_icecast_with_its_credentials() {
        let mut it = example();
        let first = for_source(&it.view, &name("/a"), None);
        it.on_air("/a", 1, 7, 1, &[1]);
        assert_ne!(for_source(&it.view, &name("/a"), None), first);
        let url = for_source(&it.view, &name("/a"), Some(("a@b".into(), "c/\r\n".into()))).unwrap();
        assert!(url.starts_with("http://a%40b:c%2F%0D%0A@"), "{url}");
    }
}
