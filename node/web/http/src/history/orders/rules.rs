//! Decides which orders have become due, which nodes record them, and what keeps one from airing.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_events::history::Order;
use autoradio_machine::{
    Catalog, MountName, NodeId,
    library::{Library, PlaylistName},
    show::Content,
};
use autoradio_placement::{
    seeded_hash::{hash, mix},
    song::airing_entry_id,
};
use autoradio_text::Tags;
use autoradio_timetable::{airings, is_due, on_air};
use jiff::tz::TimeZone;

/// The number of nodes that record a mount's orders, so that one of them may die.
const RECORDERS: usize = 2;
/// How far ahead the orders are computed. A paused node catches up on at most this much.
const HORIZON_MS: u64 = 60_000;
/// How long a node keeps an order that others record. It takes less time to notice that they have died.
const STANDBY_MS: u64 = 30_000;
/// No airing waits longer for its turn.
const WAIT_MAX_MS: u64 = 86_400_000;

/// One time for which a mount has ordered a playlist.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Due {
    time_ms: u64,
    mount: MountName,
    playlist: PlaylistName,
}

impl Due {
    fn is_removed(&self, library: &Library) -> bool {
        let is_dropped = |dropped: &[u64]| dropped.contains(&airing_entry_id(&self.playlist, self.time_ms, 0));
        library.queues.get(&self.mount).is_some_and(|edits| is_dropped(&edits.dropped))
    }
}

/// The orders around the current time.
#[derive(Default)]
pub(super) struct OrderBook {
    now_ms: u64,
    /// The catalog's revision and the time at which `orders` was computed.
    computed: Option<(i64, u64)>,
    /// The orders that are near, and the recent ones that this node has not recorded.
    orders: BTreeSet<Due>,
    /// The last recorded order of each mount and playlist. Somebody may still remove it while it waits.
    waiting: BTreeMap<(MountName, PlaylistName), Due>,
    first_mount: Option<MountName>,
}

impl OrderBook {
    /// A mount that has a timed insert.
    pub(super) fn first_mount(&self) -> Option<&MountName> {
        self.first_mount.as_ref()
    }

    /// Moves to a later time and catalog. An order counts only if it was in the catalog both before and after its time.
    pub(super) fn advance(&mut self, catalog: &Catalog, zone: &TimeZone, now_ms: u64) {
        let previous_ms = std::mem::replace(&mut self.now_ms, now_ms).clamp(now_ms.saturating_sub(HORIZON_MS), now_ms);
        let is_current =
            |(revision, at_ms): (i64, u64)| revision == catalog.revision && at_ms.abs_diff(now_ms) < HORIZON_MS / 2;
        if !self.computed.is_some_and(is_current) {
            self.computed = Some((catalog.revision, now_ms));
            let mut fresh = self.compute(catalog, zone, previous_ms + 1, now_ms + HORIZON_MS);
            fresh.retain(|due| due.time_ms > now_ms || self.orders.contains(due));
            self.orders.retain(|due| due.time_ms <= previous_ms);
            self.orders.extend(fresh);
        }
        self.orders.retain(|due| due.time_ms + STANDBY_MS > previous_ms);
    }

    fn compute(&mut self, catalog: &Catalog, zone: &TimeZone, from_ms: u64, until_ms: u64) -> Vec<Due> {
        let (mut times, mut found) = (BTreeMap::new(), Vec::new());
        self.first_mount = None;
        for (mount, settings) in catalog.mounts.iter() {
            for name in settings.playlist.iter().map(|it| &it.name) {
                let Some(playlist) = catalog.library.playlist_for(name, mount) else { continue };
                if !playlist.insert.as_ref().is_some_and(|rule| rule.is_timed()) {
                    continue;
                }
                self.first_mount.get_or_insert_with(|| mount.clone());
                let times = times.entry(name).or_insert_with(|| airings(playlist, zone, &(from_ms..until_ms)));
                found.extend(times.iter().map(|&time_ms| Due {
                    time_ms,
                    mount: mount.clone(),
                    playlist: name.clone(),
                }));
            }
        }
        found
    }

    /// The orders that this node must record now. One that was removed from the queue after its time comes again.
    pub(super) fn take_due(&mut self, catalog: &Catalog, is_recorder: impl Fn(&MountName) -> bool) -> Vec<Due> {
        let (now_ms, mut taken) = (self.now_ms, Vec::new());
        self.waiting.retain(|_, due| {
            let is_removed = due.is_removed(&catalog.library);
            taken.extend(is_removed.then(|| due.clone()));
            !is_removed && due.time_ms + WAIT_MAX_MS > now_ms
        });
        let past = self.orders.iter().take_while(|due| due.time_ms <= now_ms);
        for due in past.filter(|due| is_recorder(&due.mount)).cloned().collect::<Vec<_>>() {
            self.orders.remove(&due);
            if !due.is_removed(&catalog.library) {
                self.waiting.insert((due.mount.clone(), due.playlist.clone()), due.clone());
            }
            taken.push(due);
        }
        taken
    }
}

/// Whether `me` records a mount's orders. `alive` may include `me`.
pub(super) fn is_recorder(mount: &MountName, me: NodeId, alive: &[NodeId]) -> bool {
    let seed = hash(mount.as_str());
    alive.iter().filter(|node| mix(seed ^ **node) < mix(seed ^ me)).count() < RECORDERS
}

/// The records of orders, each with what keeps it from airing.
pub(super) fn describe(catalog: &Catalog, zone: &TimeZone, orders: Vec<Due>) -> Vec<(MountName, Order)> {
    let mut of_tracks = BTreeMap::new();
    let describe = |due: Due| {
        let obstacle = if due.is_removed(&catalog.library) {
            Some("it was removed from the queue".into())
        } else {
            show_obstacle(catalog, zone, &due).or_else(|| {
                let key = (due.playlist.clone(), due.time_ms);
                of_tracks.entry(key).or_insert_with(|| track_obstacle(&catalog.library, zone, &due)).map(String::from)
            })
        };
        // The name is cleaned as in the title that marks the airing.
        let playlist = Tags::clean_text(due.playlist.as_str());
        (due.mount, Order { playlist, due_ms: due.time_ms, obstacle: obstacle.unwrap_or_default() })
    };
    orders.into_iter().map(describe).collect()
}

fn show_obstacle(catalog: &Catalog, zone: &TimeZone, due: &Due) -> Option<String> {
    let broadcast = on_air(catalog.mounts.get(&due.mount)?, zone, due.time_ms)?.broadcast;
    let show = broadcast.show;
    let has_upload = catalog.upload(&due.mount, show.id, broadcast.regular_start).is_some();
    if has_upload || matches!(show.content, Some(Content::Track(_) | Content::RepeatOf(_))) {
        Some(format!("the show {} had a file to play", show.name))
    } else {
        (show.playlist().is_some() && !show.inserts).then(|| format!("the show {} had no inserts", show.name))
    }
}

fn track_obstacle(library: &Library, zone: &TimeZone, due: &Due) -> Option<&'static str> {
    let playlist = library.playlist_for(&due.playlist, &due.mount)?;
    let mut parts = library.with_steps((&due.playlist, playlist)).filter(|(_, part)| part.clock.is_empty()).peekable();
    let has_parts = parts.peek().is_some();
    let parts: Vec<_> = parts.filter(|(_, part)| is_due(part, zone, due.time_ms)).collect();
    let tracks: Vec<_> = parts.iter().flat_map(|(_, part)| library.members(part, due.time_ms)).collect();
    if has_parts && parts.is_empty() {
        Some("none of its steps was within its slots and dates")
    } else if tracks.is_empty() {
        Some("its playlist had no track")
    } else {
        tracks.iter().all(|(_, track)| track.is_stale(due.time_ms)).then_some("its track was stale")
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::{
        Mount,
        library::{InsertRule, Playlist, QueueEdits, Track, TrackId},
    };

    use super::*;

    const HOUR_MS: u64 = 3_600_000;
    const TEN_MS: u64 = 500_002 * HOUR_MS;
    const UTC: TimeZone = TimeZone::UTC;

    fn mount() -> MountName {
        MountName::parse("/a").unwrap()
    }

    /// A mount with the playlist `news` at minute 0, which has no track.
    fn station() -> Catalog {
        let mut catalog = Catalog { revision: 1, ..Catalog::default() };
        catalog.mounts.insert(mount(), Arc::new(Mount { playlist: vec!["news".parse().unwrap()], ..Mount::default() }));
        let news = Playlist { insert: Some(InsertRule::AtMinute(0)), tracks: vec![TrackId(1)], ..Playlist::default() };
        catalog.library.playlists.insert("news".parse().unwrap(), Arc::new(news));
        catalog
    }

    /// Returns the time and the obstacle of each new record.
    fn poll(book: &mut OrderBook, catalog: &Catalog, now_ms: u64, is_recorder: bool) -> Vec<(u64, String)> {
        book.advance(catalog, &UTC, now_ms);
        let orders = describe(catalog, &UTC, book.take_due(catalog, |_| is_recorder));
        orders.into_iter().map(|(_, order)| (order.due_ms, order.obstacle)).collect()
    }

    #[test]
    fn each_order_is_recorded_once() {
        let (mut book, catalog) = (OrderBook::default(), station());
        let polls = (TEN_MS - 100_000..TEN_MS + 2 * HOUR_MS - 1_000).step_by(1_000);
        let found: Vec<_> = polls.flat_map(|now_ms| poll(&mut book, &catalog, now_ms, true)).collect();
        assert_eq!(found, [TEN_MS, TEN_MS + HOUR_MS].map(|due_ms| (due_ms, "its playlist had no track".to_owned())));
    }

    #[test]
    fn playlist_that_was_added_after_its_time_or_removed_before_has_no_order() {
        for (before, after) in [(Catalog::default(), station()), (station(), Catalog::default())] {
            let mut book = OrderBook::default();
            assert_eq!(poll(&mut book, &before, TEN_MS - 500, true), []);
            assert_eq!(poll(&mut book, &after, TEN_MS + 500, true), []);
        }
    }

    #[test]
    fn node_that_replaces_a_recorder_records_the_recent_orders() {
        for (delay_s, count) in [(5, 1), (40, 0)] {
            let (mut book, mut catalog) = (OrderBook::default(), station());
            for second in 0..delay_s {
                catalog.revision += 1;
                assert_eq!(poll(&mut book, &catalog, TEN_MS - 500 + second * 1_000, false), []);
            }
            assert_eq!(poll(&mut book, &catalog, TEN_MS + delay_s * 1_000, true).len(), count);
        }
    }

    #[test]
    fn removal_of_a_waiting_insert_is_recorded_once() {
        let (mut book, mut catalog) = (OrderBook::default(), station());
        poll(&mut book, &catalog, TEN_MS - 500, true);
        assert_eq!(poll(&mut book, &catalog, TEN_MS + 500, true).len(), 1);
        let dropped = vec![airing_entry_id(&"news".parse().unwrap(), TEN_MS, 0)];
        catalog.library.queues.insert(mount(), Arc::new(QueueEdits { dropped, ..QueueEdits::default() }));
        let removed = (TEN_MS, "it was removed from the queue".to_owned());
        assert_eq!(poll(&mut book, &catalog, TEN_MS + 1_500, true), [removed]);
        assert_eq!(poll(&mut book, &catalog, TEN_MS + 2_500, true), []);
    }

    #[test]
    fn track_is_stale_from_its_expiry_on() {
        let mut library = station().library;
        library.tracks.insert(TrackId(1), Arc::new(Track { expires_ms: Some(TEN_MS), ..Track::default() }));
        let obstacle = |time_ms| {
            track_obstacle(&library, &UTC, &Due { time_ms, mount: mount(), playlist: "news".parse().unwrap() })
        };
        assert_eq!([TEN_MS - 1, TEN_MS].map(obstacle), [None, Some("its track was stale")]);
    }

    #[test]
    fn break_whose_steps_have_ended_has_that_reason() {
        let mut library = station().library;
        let ended = Playlist { last_date: "2020-01-01".parse().ok(), ..Playlist::default() };
        let spots = Playlist {
            clock: vec!["ad".parse().unwrap()],
            insert: Some(InsertRule::AtMinute(0)),
            ..Playlist::default()
        };
        library.playlists.insert("ad".parse().unwrap(), Arc::new(ended));
        library.playlists.insert("spots".parse().unwrap(), Arc::new(spots));
        let due = Due { time_ms: TEN_MS, mount: mount(), playlist: "spots".parse().unwrap() };
        assert!(track_obstacle(&library, &UTC, &due).is_some_and(|reason| reason.contains("slots and dates")));
    }

    #[test]
    fn two_of_the_reachable_nodes_record() {
        for (alive, count) in [(&[7][..], 1), (&[1, 2][..], 2), (&[1, 2, 3, 4, 5][..], 2)] {
            assert_eq!(alive.iter().filter(|me| is_recorder(&mount(), **me, alive)).count(), count);
        }
    }
}
