//! This node's HLS listener state: the client groups that were admitted or kicked, and the listeners that this node
//! counts. `rules/audience.rs` explains client groups.

use std::{
    collections::{BTreeMap, HashMap},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use autoradio_events::RequestRecord;
use autoradio_machine::{Catalog, MountName};
use autoradio_media::hls::SEGMENT_S;
use autoradio_proto::peer::{Fetch, ListenerInfo, ListenersReply};
use autoradio_runtime::connection_limits::{FairLimiter, FairPermit};
use autoradio_stream::logs::{MountLogs, PAGE_SIZE, Window};
use tokio::time::Instant;
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use crate::{
    bandwidth::Reservation,
    hls::rules::{FetchCounts, client_group_of},
};

/// A listener that has fetched nothing for this long has left, because its player's buffer would be empty by then.
const LISTENER_TIMEOUT: Duration = Duration::from_secs(3 * SEGMENT_S);
/// How long a listener is taken to have listened after their last fetch. A player fetches one segment per segment
/// duration, so it stops halfway between two fetches on average.
const LISTENING_AFTER_FETCH: Duration = Duration::from_millis(SEGMENT_S * 500);
/// How long bandwidth stays reserved for a new player that has not fetched a segment yet. A real player fetches a
/// segment right after its first playlist, so a slower client is only polling playlists.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(SEGMENT_S);
/// How long a kicked client group is refused. Players retry for half a minute before they give up.
const KICK_DURATION: Duration = Duration::from_secs(60);
/// How long an unused segment window is kept.
const WINDOW_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// Size limit for each table (client groups, listeners, kicks, unreported fetches). It is five times the load that a
/// node is designed for.
const ENTRIES_MAX: usize = 100_000;

/// A mount, and the id of a client group or listener.
type Key = (MountName, u64);

/// This node's HLS listeners and the segment windows that serve them. Cheap to clone.
#[derive(Clone)]
pub struct HlsListeners {
    tables: Arc<Mutex<Tables>>,
    arrival_slots: FairLimiter,
}

impl Default for HlsListeners {
    fn default() -> Self {
        Self { tables: Arc::default(), arrival_slots: FairLimiter::new(ENTRIES_MAX) }
    }
}

#[derive(Default)]
struct Tables {
    windows: BTreeMap<MountName, (Instant, Arc<Window>)>,
    /// Client groups admitted on this node, with the time of their last request.
    admitted: HashMap<Key, Instant>,
    /// Client groups that were admitted but have not fetched a segment from this node yet.
    arrivals: HashMap<Key, Arrival>,
    kicked: HashMap<Key, Instant>,
    /// Segment fetches that have not yet been reported to the nodes that count these listeners.
    unreported: Vec<(MountName, Fetch)>,
    /// Recent fetch counts for each client group whose listeners are counted on this node.
    fetch_counts: HashMap<Key, FetchCounts>,
    counted: BTreeMap<Key, CountedListener>,
}

/// A newly admitted player. Its bandwidth stays reserved until it fetches a segment, after which its fetches are
/// counted instead.
struct Arrival {
    since: Instant,
    _bandwidth: Reservation,
    _slot: FairPermit,
}

/// A listener that this node counts. Dropping it removes the listener from the metrics and reports its departure.
struct CountedListener {
    ip: IpAddr,
    user_agent: String,
    since: Instant,
    last_fetch: Instant,
    visit: RequestRecord,
    _guards: Box<dyn Send>,
}

impl HlsListeners {
    fn lock(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock().expect("the HLS listener lock is not poisoned")
    }

    /// Returns a mount's segment window, creating it if needed.
    pub(crate) fn window(&self, logs: &MountLogs, catalog: &Catalog, mount: &MountName) -> Arc<Window> {
        let known = self.lock().windows.get_mut(mount).map(|(used, window)| {
            *used = Instant::now();
            window.clone()
        });
        known.filter(|window| window.live().is_in(catalog)).unwrap_or_else(|| {
            let window = Window::new(logs.open(mount, catalog), logs.listen(mount, catalog));
            let _former = self.lock().windows.insert(mount.clone(), (Instant::now(), window.clone()));
            window
        })
    }

    pub(crate) fn is_kicked(&self, mount: &MountName, group: u64) -> bool {
        self.lock().kicked.contains_key(&(mount.clone(), group))
    }

    /// Whether a client group was admitted here recently. If so, its admission is extended.
    pub(crate) fn renew_admission(&self, mount: &MountName, group: u64) -> bool {
        self.lock().admitted.get_mut(&(mount.clone(), group)).map(|last| *last = Instant::now()).is_some()
    }

    pub(crate) fn admit(&self, mount: &MountName, group: u64, ip: IpAddr, bandwidth: Reservation) {
        let (key, since, slot) = ((mount.clone(), group), Instant::now(), self.arrival_slots.acquire(ip));
        let mut tables = self.lock();
        if tables.admitted.len() < ENTRIES_MAX {
            tables.admitted.insert(key.clone(), since);
        }
        if let Ok(_slot) = slot {
            tables.arrivals.insert(key, Arrival { since, _bandwidth: bandwidth, _slot });
        }
    }

    /// Frees the bandwidth that [`Self::admit`] reserved for a client group.
    pub(crate) fn end_arrival(&self, mount: &MountName, group: u64) {
        let mut tables = self.lock();
        if !tables.arrivals.is_empty() {
            tables.arrivals.remove(&(mount.clone(), group));
        }
    }

    /// Whether bandwidth is reserved for more than a few new client groups from this address.
    pub(crate) fn has_many_arrivals(&self, ip: IpAddr) -> bool {
        self.arrival_slots.has_many(ip)
    }

    /// Queues a segment fetch for the next report to the node that counts this listener.
    pub(crate) fn queue_fetch(&self, mount: &MountName, fetch: Fetch) {
        let mut tables = self.lock();
        if tables.unreported.len() < ENTRIES_MAX {
            tables.unreported.push((mount.clone(), fetch));
        }
    }

    pub(crate) fn take_unreported(&self) -> Vec<(MountName, Fetch)> {
        std::mem::take(&mut self.lock().unreported)
    }

    /// Records an HLS request from a client group that this node is responsible for counting. If the listener is new,
    /// the `guards` callback creates its record and the guards that are held until it leaves. If the callback returns
    /// `None`, the listener is not counted.
    pub(crate) fn count(
        &self,
        mount: &MountName,
        fetch: Fetch,
        guards: impl FnOnce(IpAddr, &str) -> Option<(RequestRecord, Box<dyn Send>)>,
    ) {
        let (Fetch { household: group, segment, ip, user_agent, bytes, aired_ms }, now) = (fetch, Instant::now());
        let Ok(ip) = ip.parse() else { return };
        let Some(key) =
            self.lock().record_fetch((mount.clone(), client_group_of(group)), (segment, bytes, aired_ms), now)
        else {
            return;
        };
        let Some((mut visit, _guards)) = guards(ip, &user_agent) else { return };
        visit.record_fetch(bytes, aired_ms, LISTENING_AFTER_FETCH);
        let counted = CountedListener { _guards, visit, ip, user_agent, since: now, last_fetch: now };
        let _former = self.lock().counted.insert(key, counted);
    }

    /// Whether this node counts a listener in this client group.
    pub(crate) fn counts(&self, mount: &MountName, group: u64) -> bool {
        self.lock().fetch_counts.contains_key(&(mount.clone(), group))
    }

    /// Merges the listeners counted here into `page`, which lists ids greater than `after`.
    pub(crate) fn add_to_page(&self, mount: &MountName, after: u64, page: &mut ListenersReply) {
        let info = |((_, id), it): (&Key, &CountedListener)| ListenerInfo {
            id: *id,
            ip: it.ip.to_string(),
            user_agent: it.user_agent.clone(),
            connected_s: it.since.elapsed().as_secs(),
            lag_ms: None,
        };
        let range = (mount.clone(), after.saturating_add(1))..=(mount.clone(), u64::MAX);
        page.listeners.extend(self.lock().counted.range(range).take(PAGE_SIZE).map(info));
        page.listeners.sort_unstable_by_key(|listener| listener.id);
        page.listeners.truncate(PAGE_SIZE);
        page.more = page.listeners.len() == PAGE_SIZE;
    }

    /// Blocks a listener's client group for [`KICK_DURATION`]. Kicking a listener calls this method on every node.
    /// Returns whether the listener is counted on this node.
    pub(crate) fn kick(&self, mount: &MountName, id: u64) -> bool {
        let mut tables = self.lock();
        if tables.kicked.len() < ENTRIES_MAX {
            tables.kicked.insert((mount.clone(), client_group_of(id)), Instant::now());
        }
        tables.counted.contains_key(&(mount.clone(), id))
    }

    /// Removes expired entries, and listeners that have left, were kicked or banned, or are now counted by another node.
    pub(crate) fn sweep(&self, is_ours: impl Fn(u64) -> bool, is_banned: impl Fn(IpAddr, &str) -> bool) {
        let gone = self.lock().sweep(Instant::now(), is_ours, is_banned);
        // Drop the listeners after the lock is released, because dropping a listener emits an event.
        drop(gone);
    }
}

impl Tables {
    /// Records a client group's fetch. Returns the listener's key if the fetch reveals a new listener that should be
    /// counted.
    fn record_fetch(
        &mut self,
        group: Key,
        (segment, bytes, aired_ms): (u64, u64, Option<u64>),
        now: Instant,
    ) -> Option<Key> {
        let is_full = self.counted.len().max(self.fetch_counts.len()) >= ENTRIES_MAX;
        if self.kicked.contains_key(&group) || (is_full && !self.fetch_counts.contains_key(&group)) {
            return None;
        }
        let key = (group.0.clone(), group.1 + self.fetch_counts.entry(group.clone()).or_default().record(segment));
        let known = self.counted.get_mut(&key).map(|counted| {
            counted.last_fetch = now;
            counted.visit.record_fetch(bytes, aired_ms, LISTENING_AFTER_FETCH);
        });
        (known.is_none() && !is_full).then_some(key)
    }

    fn sweep(
        &mut self,
        now: Instant,
        is_ours: impl Fn(u64) -> bool,
        is_banned: impl Fn(IpAddr, &str) -> bool,
    ) -> Vec<CountedListener> {
        self.windows.retain(|_, (used, _)| now < *used + WINDOW_IDLE_TIMEOUT);
        self.admitted.retain(|_, last| now < *last + LISTENER_TIMEOUT);
        self.arrivals.retain(|_, arrival| now < arrival.since + ARRIVAL_TIMEOUT);
        self.kicked.retain(|_, at| now < *at + KICK_DURATION);
        let stays = |(mount, id): &Key, it: &CountedListener| {
            let group = client_group_of(*id);
            now < it.last_fetch + LISTENER_TIMEOUT
                && is_ours(group)
                && !is_banned(it.ip, &it.user_agent)
                && !self.kicked.contains_key(&(mount.clone(), group))
        };
        let gone: Vec<Key> =
            self.counted.iter().filter(|(key, it)| !stays(key, it)).map(|(key, _)| key.clone()).collect();
        let gone = gone.iter().filter_map(|key| self.counted.remove(key)).collect();
        let first_from =
            |key: &Key| self.counted.range(key..).next().map(|((mount, id), _)| (mount.clone(), client_group_of(*id)));
        self.fetch_counts.retain(|group, _| first_from(group).as_ref() == Some(group));
        gone
    }
}
