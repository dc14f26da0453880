//! Decides which listeners are new, and so hear the mount's intro.

use std::{
    collections::HashMap,
    hash::{BuildHasher, RandomState},
    net::IpAddr,
    time::Duration,
};

use autoradio_icy::head::RequestHead;
use autoradio_machine::MountName;
use autoradio_placement::{ClusterView, nodes::eligibility::is_alive};
use tokio::time::Instant;

/// A listener who returns within this time counts as reconnecting. Before it reconnects, a player may first play its
/// buffered audio, which lasts at most 30 s.
const RECONNECT_WINDOW: Duration = Duration::from_secs(30);
/// A connection must last this long for its listener to be remembered. VLC and many apps open a stream once to inspect
/// it, and again to play it.
const LISTENED_MIN: Duration = Duration::from_secs(3);
/// The maximum number of remembered listeners: five times the number of listeners that a node is designed for.
const ENTRIES_MAX: usize = 100_000;
/// The `User-Agent` prefixes of relays. A relay gets no intro, because its listeners would hear the intro in the middle
/// of the programme.
const RELAY_AGENTS: [&str; 2] = ["autoradio/", "Icecast"];

/// Whether a request should skip the intro: it has `intro=0` or similar, comes from a relay, or resumes a stream.
pub(crate) fn asks_for_live(head: &RequestHead) -> bool {
    let range_start = head.header("range").and_then(|range| range.strip_prefix("bytes=")?.split('-').next());
    matches!(head.parameter("intro"), Some("0" | "false" | "no" | "off"))
        || RELAY_AGENTS.iter().any(|name| head.user_agent().starts_with(name))
        || range_start.and_then(|start| start.parse::<u64>().ok()).is_some_and(|start| start > 0)
}

/// Whether a node that had listeners of this mount has just become unreachable. Its listeners are then reconnecting,
/// and this node cannot distinguish them from new listeners.
pub(crate) fn is_failover(view: &ClusterView, mount: &MountName) -> bool {
    view.loads.iter().any(|(node, report)| {
        Duration::from_millis(report.age_ms) < RECONNECT_WINDOW
            && report.load.mounts.get(mount).is_some_and(|log| log.listeners > 0)
            && !is_alive(view, *node)
    })
}

/// The listeners who recently left this node, by a hash of their mount, address and `User-Agent`.
#[derive(Default)]
pub(crate) struct Departures {
    hasher: RandomState,
    left_at: HashMap<u64, Instant>,
    swept_at: Option<Instant>,
}

/// Identifies a listener by mount, address and `User-Agent`.
pub(crate) type Identity<'a> = (&'a MountName, IpAddr, &'a str);

impl Departures {
    /// Records that a listener left after a connection of this length.
    pub(super) fn record(&mut self, listener: Identity<'_>, connected: Duration, now: Instant) {
        self.expire(now);
        // Even a short connection renews an existing entry, so that a listener on a bad network does not hear the intro
        // again.
        if (connected >= LISTENED_MIN && self.left_at.len() < ENTRIES_MAX) || self.contains(listener, now) {
            self.left_at.insert(self.hasher.hash_one(listener), now);
            self.swept_at.get_or_insert(now);
        }
    }

    /// Whether this listener left recently.
    pub(crate) fn contains(&self, listener: Identity<'_>, now: Instant) -> bool {
        self.left_at.get(&self.hasher.hash_one(listener)).is_some_and(|at| now < *at + RECONNECT_WINDOW)
    }

    fn expire(&mut self, now: Instant) {
        if self.swept_at.is_some_and(|at| now >= at + RECONNECT_WINDOW) {
            self.left_at.retain(|_, at| now < *at + RECONNECT_WINDOW);
            self.left_at.shrink_to_fit();
            self.swept_at = (!self.left_at.is_empty()).then_some(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_icy::head::{HeadResult, parse_head};
    use autoradio_placement::{Load, LoadReport, MountLoad};

    use super::*;

    #[test]
    fn relays_resumed_streams_and_marked_urls_start_live() {
        for (query, header, is_live) in [
            ("", "User-Agent: VLC/3", false),
            ("?intro=1", "Range: bytes=0-", false),
            ("?a=b&intro=0", "User-Agent: VLC/3", true),
            ("", "Range: bytes=81920-", true),
            ("", "User-Agent: autoradio/0.1.0", true),
            ("", "User-Agent: Icecast 2.4.4", true),
        ] {
            let text = format!("GET /a{query} HTTP/1.0\n{header}\n\n");
            let HeadResult::Head { head, .. } = parse_head(text.as_bytes()) else { panic!("{text}") };
            assert_eq!(asks_for_live(&head), is_live, "{text}");
        }
    }

    #[test]
    fn only_a_listener_who_listened_and_returns_soon_is_reconnecting() {
        let (mut departures, began) = (Departures::default(), Instant::now());
        let [mount, other] = ["/a", "/b"].map(|path| MountName::parse(path).unwrap());
        let [home, away] = [1, 2].map(|n| IpAddr::from([192, 0, 2, n]));
        let (listener, at) = ((&mount, home, "mpv"), |seconds| began + Duration::from_secs(seconds));
        departures.record(listener, Duration::from_millis(50), at(0));
        assert!(!departures.contains(listener, at(0)), "the player only inspected the stream");
        departures.record(listener, LISTENED_MIN, at(5));
        assert!(departures.contains(listener, at(34)) && !departures.contains(listener, at(35)));
        for another in [(&other, home, "mpv"), (&mount, away, "mpv"), (&mount, home, "VLC")] {
            assert!(!departures.contains(another, at(6)));
        }
        departures.record(listener, Duration::ZERO, at(30));
        assert!(departures.contains(listener, at(59)));
        departures.record(listener, Duration::ZERO, at(99));
        assert!(departures.left_at.is_empty());
    }

    #[test]
    fn failover_lasts_for_a_while_after_a_node_with_listeners_is_lost() {
        let mount = MountName::parse("/a").unwrap();
        for (age_ms, listeners, expected) in [(500, 9, false), (5_000, 9, true), (5_000, 0, false), (30_000, 9, false)]
        {
            let mounts = [(mount.clone(), MountLoad { listeners, ..MountLoad::default() })].into_iter().collect();
            let report = LoadReport { age_ms, load: Arc::new(Load { mounts, ..Load::default() }) };
            let view = ClusterView { me: 1, loads: [(2, report)].into(), ..ClusterView::default() };
            assert_eq!(is_failover(&view, &mount), expected, "{age_ms} ms, {listeners} listeners");
        }
    }
}
