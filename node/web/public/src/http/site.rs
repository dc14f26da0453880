//! The state that the handlers share, and the caches that keep their work independent of the number of clients.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

use autoradio_http::pages::PageCache;
use autoradio_machine::MountName;
use autoradio_placement::ClusterView;
use autoradio_placement::reports::song::Song;
use autoradio_text::duration::DAY_MS;
use bytes::Bytes;
use jiff::tz::TimeZone;

use crate::{
    Context,
    requests::Requests,
    rules::{
        azuracast::{self, NowPlaying, Rendering},
        broadcast::Broadcast,
        color::Color,
        language::Language,
        query::Query,
        schedule::Schedule,
        stations::{Station, Stations},
    },
    songs::Songs,
};

/// How long a snapshot is used. Views change about this often.
const SNAPSHOT_MAX_AGE: Duration = Duration::from_millis(500);
/// The size of each cache. Clients choose the keys: the host, and the page's query.
const CACHE_BYTES_MAX: usize = 16 << 20;
/// Stands for the node's URL in cached JSON. No other text in the JSON has control characters.
const BASE: &str = "\u{1}\u{1}";
/// [`BASE`] after JSON escaping.
const BASE_IN_JSON: &str = r"\u0001\u0001";

fn locked<T, R>(mutex: &Mutex<T>, f: impl FnOnce(&mut T) -> R) -> R {
    f(&mut mutex.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Response bodies by key. A full cache starts again empty, so that unusual keys cannot keep the usual ones out.
#[derive(Debug)]
pub(super) struct BodyCache<K>(Mutex<(BTreeMap<K, Bytes>, usize)>);

impl<K> Default for BodyCache<K> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: Ord> BodyCache<K> {
    pub(super) fn get(&self, key: &K) -> Option<Bytes> {
        locked(&self.0, |(bodies, _)| bodies.get(key).cloned())
    }

    pub(super) fn insert(&self, key: K, body: Bytes) {
        // The key and the map's node count too, so that small bodies cannot make the cache large.
        const OVERHEAD_BYTES: usize = 2_048;
        let size = body.len() + OVERHEAD_BYTES;
        locked(&self.0, |(bodies, bytes)| {
            if *bytes + size > CACHE_BYTES_MAX {
                (*bodies, *bytes) = (BTreeMap::new(), 0);
            }
            *bytes += size;
            bodies.insert(key, body);
        });
    }

    pub(super) fn get_or_insert(&self, key: K, render: impl FnOnce() -> String) -> Bytes {
        self.get(&key).unwrap_or_else(|| {
            let body = Bytes::from(render());
            self.insert(key, body.clone());
            body
        })
    }
}

/// JSON that can be completed for any host name.
#[derive(Debug)]
pub(super) struct Template(String);

impl Template {
    fn of(value: &impl serde::Serialize) -> serde_json::Result<Self> {
        serde_json::to_string(value).map(Self)
    }

    /// `base` needs no escaping, because the server has validated the client's host.
    pub(super) fn complete(&self, base: &str) -> String {
        self.0.replace(BASE_IN_JSON, base)
    }
}

/// The JSON of one station.
#[derive(Debug)]
pub(super) struct StationJson {
    pub(super) template: Template,
    /// The current song's start time and revision; `None` while off air.
    pub(super) song: Option<(u64, u32)>,
}

/// The JSON of all stations, and its completed forms by base URL.
#[derive(Debug)]
pub(super) struct AllStations {
    pub(super) template: Template,
    pub(super) bodies: BodyCache<String>,
}

/// The schedules that clients have requested. They last until a mount, a playlist, the time zone or the day changes.
#[derive(Debug, Default)]
pub(super) struct Schedules {
    by_station: Mutex<BTreeMap<u32, Arc<Schedule>>>,
    /// By the station's id and name.
    pub(super) calendars: BodyCache<(u32, String)>,
}

/// The cluster at one moment, and everything that has been rendered from it.
pub(crate) struct Snapshot {
    taken: Instant,
    pub(super) now_ms: u64,
    pub(crate) view: Arc<ClusterView>,
    pub(crate) stations: Arc<Stations>,
    songs: Songs,
    playout: autoradio_playout::Playout,
    json_by_id: Mutex<BTreeMap<u32, Arc<StationJson>>>,
    /// The public page, by base URL and query.
    pub(super) pages: BodyCache<(String, Query)>,
    /// The schedule's page for frames, by base URL, station and language.
    pub(super) schedule_pages: BodyCache<(String, Option<u32>, Language)>,
    pub(super) schedules: Arc<Schedules>,
}

impl Snapshot {
    pub(super) fn broadcast<'a>(&self, station: &'a Station) -> Broadcast<'a> {
        let mut broadcast = Broadcast::of(&self.view, station, &self.songs.list(&self.view.catalog, &station.source));
        broadcast.next = self.playout.next_song(&station.source).map(|title| Song { title, ..Song::default() });
        broadcast
    }

    /// The cluster's time zone, unless this node lacks it.
    pub(super) fn zone(&self) -> Option<TimeZone> {
        autoradio_timetable::cached_time_zone(&self.view.settings.zone()).ok()
    }

    /// Returns `None` if this node lacks the time zone, because all times would be wrong.
    pub(super) fn schedule(&self, station: &Station) -> Option<Arc<Schedule>> {
        locked(&self.schedules.by_station, |cached| cached.get(&station.id).cloned()).or_else(|| {
            let mount = self.view.catalog.mounts.get(&station.source)?.clone();
            let dayparts = crate::rules::schedule::dayparts(&self.view.catalog.library, &station.source, &mount);
            let schedule = Arc::new(Schedule::of(mount, dayparts, self.zone()?, self.now_ms));
            locked(&self.schedules.by_station, |cached| cached.insert(station.id, schedule.clone()));
            Some(schedule)
        })
    }

    /// The colour of a mount, or else that of the whole site.
    pub(super) fn color(&self, mount: Option<&MountName>) -> Option<Color> {
        let own = mount.and_then(|mount| self.view.catalog.own_color(mount));
        Color::parse(own.as_ref().unwrap_or(&self.view.settings.station_color))
    }

    pub(super) fn rendering(&self) -> Rendering<'_> {
        Rendering { base: BASE, timezone: &self.view.settings.timezone, now_ms: self.now_ms }
    }

    pub(super) fn station_json(&self, station: &Station) -> serde_json::Result<Arc<StationJson>> {
        if let Some(json) = locked(&self.json_by_id, |cached| cached.get(&station.id).cloned()) {
            return Ok(json);
        }
        let broadcast = self.broadcast(station);
        let json = Arc::new(StationJson {
            template: Template::of(&NowPlaying::of(&broadcast, self.rendering()))?,
            song: broadcast.current.as_ref().map(|song| (song.started_ms, song.revision)),
        });
        locked(&self.json_by_id, |cached| cached.insert(station.id, json.clone()));
        Ok(json)
    }

    /// With a thousand stations, this takes too long for a runtime thread.
    pub(super) fn all_now_playing(&self) -> serde_json::Result<AllStations> {
        let broadcasts: Vec<_> = self.stations.all().iter().map(|station| self.broadcast(station)).collect();
        let all: Vec<_> = broadcasts.iter().map(|broadcast| NowPlaying::of(broadcast, self.rendering())).collect();
        Ok(AllStations { template: Template::of(&all)?, bodies: BodyCache::default() })
    }

    /// Like [`Self::all_now_playing`], without the songs.
    pub(super) fn all_stations(&self) -> serde_json::Result<AllStations> {
        let broadcasts: Vec<_> = self.stations.all().iter().map(|station| self.broadcast(station)).collect();
        let all: Vec<_> = broadcasts.iter().map(|it| azuracast::Station::of(it, self.rendering())).collect();
        Ok(AllStations { template: Template::of(&all)?, bodies: BodyCache::default() })
    }
}

/// The state of the handlers.
pub(crate) struct Site {
    pub(super) context: Context,
    pub(crate) songs: Songs,
    pub(super) requests: Requests,
    snapshot: Mutex<Option<Arc<Snapshot>>>,
    pub(super) all_now_playing: PageCache<Arc<serde_json::Result<AllStations>>>,
    pub(super) all_stations: PageCache<Arc<serde_json::Result<AllStations>>>,
    /// Uploaded covers, by content id.
    pub(super) covers: BodyCache<u64>,
}

impl Site {
    pub(crate) fn new(context: Context, songs: Songs) -> Self {
        Self {
            requests: Requests::new(context.clone()),
            context,
            songs,
            snapshot: Mutex::default(),
            all_now_playing: PageCache::default(),
            all_stations: PageCache::default(),
            covers: BodyCache::default(),
        }
    }

    /// The current snapshot. The stations are listed again only if the mounts have changed.
    pub(crate) fn snapshot(&self) -> Arc<Snapshot> {
        locked(&self.snapshot, |slot| {
            if let Some(fresh) = slot.as_ref().filter(|snapshot| snapshot.taken.elapsed() < SNAPSHOT_MAX_AGE) {
                return fresh.clone();
            }
            let (view, now_ms) = (self.context.view.now(), self.context.now_ms());
            // A song that this node shows must also reach its history, even if the next poll comes too late.
            self.songs.copy_reported(&view, now_ms);
            let (catalog, main_mount) = (&view.catalog, &view.settings.main_mount);
            let unchanged = slot.take().filter(|old| {
                old.view.catalog.mounts.ptr_eq(&catalog.mounts) && old.view.settings.main_mount == *main_mount
            });
            let same_times = unchanged.as_ref().filter(|old| {
                old.view.catalog.library.playlists.ptr_eq(&catalog.library.playlists)
                    && old.view.settings.zone() == view.settings.zone()
                    && old.now_ms / DAY_MS == now_ms / DAY_MS
            });
            let schedules = same_times.map_or_else(Arc::default, |old| old.schedules.clone());
            let stations = unchanged
                .map_or_else(|| Arc::new(Stations::of(catalog, main_mount.as_ref())), |old| old.stations.clone());
            let snapshot = Snapshot {
                taken: Instant::now(),
                now_ms,
                view,
                stations,
                songs: self.songs.clone(),
                playout: self.context.playout.clone(),
                json_by_id: Mutex::default(),
                pages: BodyCache::default(),
                schedule_pages: BodyCache::default(),
                schedules,
            };
            slot.insert(Arc::new(snapshot)).clone()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cache_stays_bounded_under_many_keys() {
        let (cache, body) = (BodyCache::default(), Bytes::from(vec![0; 1 << 20]));
        (0..100).for_each(|host| cache.insert(host, body.clone()));
        assert!((0..100).filter_map(|host| cache.get(&host)).count() < CACHE_BYTES_MAX >> 20);
        assert_eq!(cache.get(&99), Some(body));
    }

    #[test]
    fn text_that_looks_like_the_placeholder_is_kept() {
        let template = Template::of(&[format!("{BASE}/a"), BASE_IN_JSON.to_owned()]).unwrap();
        let completed: Vec<String> = serde_json::from_str(&template.complete("http://radio.test")).unwrap();
        assert_eq!(completed, ["http://radio.test/a", BASE_IN_JSON]);
    }
}
