//! Decides which orders have become due, which nodes record them, and what keeps one from airing.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_events::history::Order;
use autoradio_machine::{
    Catalog, MountName, NodeId,
    library::{Library, Playlist, PlaylistName},
    show::Content,
};
use autoradio_placement::{
    reports::song::airing_entry_id,
    seeded_hash::{hash, mix},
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
    /// The index and the name of a break's step. Each step that is due has an order of its own.
    step: Option<(usize, PlaylistName)>,
}

impl Due {
    fn step_index(&self) -> usize {
        self.step.as_ref().map_or(0, |(index, _)| *index)
    }

    /// The playlist that has the track.
    fn supplier(&self) -> &PlaylistName {
        self.step.as_ref().map_or(&self.playlist, |(_, name)| name)
    }

    fn is_removed(&self, library: &Library) -> bool {
        let id = airing_entry_id(&self.playlist, self.time_ms, self.step_index());
        library.queues.get(&self.mount).is_some_and(|edits| edits.dropped.contains(&id))
    }
}

/// The steps of a break that are due. It has a single `None` if there is no such step, or if the playlist is no break.
fn due_steps(
    library: &Library,
    insert: &Playlist,
    zone: &TimeZone,
    time_ms: u64,
) -> Vec<Option<(usize, PlaylistName)>> {
    let is_step_due = |name| library.step(insert, name).is_some_and(|(_, step)| is_due(step, zone, time_ms));
    let steps = insert.clock.iter().enumerate().filter(|(_, name)| is_step_due(name));
    let steps: Vec<_> = steps.map(|(index, name)| Some((index, name.clone()))).collect();
    if steps.is_empty() { vec![None] } else { steps }
}

/// The orders around the current time.
#[derive(Default)]
pub(super) struct OrderBook {
    now_ms: u64,
    /// The catalog's revision and the time at which `orders` was computed.
    computed: Option<(i64, u64)>,
    /// The orders that are near, and the recent ones that this node has not recorded.
    orders: BTreeSet<Due>,
    /// The last recorded order of each mount, playlist and step. It can still be removed while it waits.
    waiting: BTreeMap<(MountName, PlaylistName, usize), Due>,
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
                for &time_ms in times.iter() {
                    let due = |step| Due { time_ms, mount: mount.clone(), playlist: name.clone(), step };
                    found.extend(due_steps(&catalog.library, playlist, zone, time_ms).into_iter().map(due));
                }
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
                self.waiting.insert((due.mount.clone(), due.playlist.clone(), due.step_index()), due.clone());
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
                let key = (due.supplier().clone(), due.time_ms);
                of_tracks.entry(key).or_insert_with(|| track_obstacle(&catalog.library, &due)).map(String::from)
            })
        };
        // The names are cleaned as in the title that marks the airing.
        let order = Order {
            playlist: Tags::clean_text(due.supplier().as_str()),
            clock: due.step.as_ref().map(|_| Tags::clean_text(due.playlist.as_str())).unwrap_or_default(),
            step: u32::try_from(due.step_index()).unwrap_or(u32::MAX),
            due_ms: due.time_ms,
            obstacle: obstacle.unwrap_or_default(),
        };
        (due.mount, order)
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

fn track_obstacle(library: &Library, due: &Due) -> Option<&'static str> {
    let playlist = library.playlist_for(due.supplier(), &due.mount)?;
    let tracks = library.members(playlist, due.time_ms);
    if !playlist.clock.is_empty() {
        Some("none of its steps was due at that time")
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
        library::{InsertRule, QueueEdits, Track, TrackId},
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
            track_obstacle(&library, &Due { time_ms, mount: mount(), playlist: "news".parse().unwrap(), step: None })
        };
        assert_eq!([TEN_MS - 1, TEN_MS].map(obstacle), [None, Some("its track was stale")]);
    }

    /// The orders of a break at minute 0. Its step `ad` has a track, `empty` has none, and `ended` is past its dates.
    fn orders_of_break(steps: &[&str], removed_step: usize) -> Vec<(String, u32, String)> {
        let mut catalog = station();
        let name = |name: &str| name.parse::<PlaylistName>().unwrap();
        let clock = steps.iter().map(|step| name(step)).collect();
        for (list, playlist) in [
            ("ad", Playlist { tracks: vec![TrackId(1)], ..Playlist::default() }),
            ("empty", Playlist::default()),
            ("ended", Playlist { last_date: "2020-01-01".parse().ok(), ..Playlist::default() }),
            ("news", Playlist { clock, insert: Some(InsertRule::AtMinute(0)), ..Playlist::default() }),
        ] {
            catalog.library.playlists.insert(name(list), Arc::new(playlist));
        }
        catalog.library.tracks.insert(TrackId(1), Arc::default());
        let dropped = vec![airing_entry_id(&name("news"), TEN_MS, removed_step)];
        catalog.library.queues.insert(mount(), Arc::new(QueueEdits { dropped, ..QueueEdits::default() }));
        let mut book = OrderBook::default();
        book.advance(&catalog, &UTC, TEN_MS - 500);
        book.advance(&catalog, &UTC, TEN_MS + 500);
        let orders = describe(&catalog, &UTC, book.take_due(&catalog, |_| true)).into_iter();
        orders.map(|(_, it)| (format!("{}/{}", it.clock, it.playlist), it.step, it.obstacle)).collect()
    }

    #[test]
    fn each_step_of_a_break_that_is_due_has_its_own_order() {
        let expected = [
            ("news/ad", 0, ""),
            ("news/empty", 2, "its playlist had no track"),
            ("news/ad", 3, "it was removed from the queue"),
        ];
        assert_eq!(
            orders_of_break(&["ad", "ended", "empty", "ad"], 3),
            expected.map(|(name, step, obstacle)| (name.into(), step, obstacle.into()))
        );
    }

    #[test]
    fn break_whose_steps_have_ended_has_that_reason() {
        let reason = "none of its steps was due at that time".into();
        assert_eq!(orders_of_break(&["ended"], 9), [("/news".into(), 0, reason)]);
    }

    #[test]
    fn two_of_the_reachable_nodes_record() {
        for (alive, count) in [(&[7][..], 1), (&[1, 2][..], 2), (&[1, 2, 3, 4, 5][..], 2)] {
            assert_eq!(alive.iter().filter(|me| is_recorder(&mount(), **me, alive)).count(), count);
        }
    }
}
