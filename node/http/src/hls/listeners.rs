//! What this node knows of HLS listeners: who fetches here, who was kicked, and whom it counts (`policy/hls/audience.rs`).

use std::{
    collections::{BTreeMap, HashMap},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use autoradio_machine::{Catalog, MountName};
use autoradio_media::hls::SEGMENT_S;
use autoradio_proto::peer::{Fetch, ListenerInfo, ListenersReply};
use autoradio_runtime::connection_limits::{Fair, Share};
use autoradio_stream::logs::{OnAir, PAGE, Window};
use tokio::time::Instant;
use tracing_mutex::stdsync::{Mutex, MutexGuard};

use crate::{
    bandwidth::Reservation,
    hls::rules::{Seats, household_of},
};

/// Who has fetched nothing for so long has gone: his player has run dry.
const GONE_AFTER: Duration = Duration::from_secs(3 * SEGMENT_S);
/// A player fetches its first segment right after its first playlist. One that has not in this time only reads playlists.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(SEGMENT_S);
/// Players try again for half a minute when they are refused, then give up.
const KICKED_FOR: Duration = Duration::from_secs(60);
/// A window that nobody looks at is kept so long.
const WINDOW_IDLE_MAX: Duration = Duration::from_secs(60);
/// Households, listeners, kicks, and fetches that wait to be told: each five times what a node is made for.
const ENTRIES_MAX: usize = 100_000;

/// A mount, and a household's or a listener's id.
type Key = (MountName, u64);

/// HLS's listeners, and the windows that they look at. Cheap to clone.
#[derive(Clone)]
pub struct HlsListeners {
    tables: Arc<Mutex<Tables>>,
    arrival_slots: Fair,
}

impl Default for HlsListeners {
    fn default() -> Self {
        Self { tables: Arc::default(), arrival_slots: Fair::new(ENTRIES_MAX) }
    }
}

#[derive(Default)]
struct Tables {
    windows: BTreeMap<MountName, (Instant, Arc<Window>)>,
    /// Households that were let in here, with their last request.
    admitted: HashMap<Key, Instant>,
    /// Those of them that have fetched no segment here yet.
    arrivals: HashMap<Key, Arrival>,
    kicked: HashMap<Key, Instant>,
    /// What was fetched here since those who count were told last.
    untold: Vec<(MountName, Fetch)>,
    /// Of the households that this node counts.
    seats: HashMap<Key, Seats>,
    counted: BTreeMap<Key, Counted>,
}

/// Holds a new player's bandwidth until its fetches show it.
struct Arrival {
    since: Instant,
    _bandwidth: Reservation,
    _slot: Share,
}

/// A listener who is in this node's numbers and events for as long as this lives.
struct Counted {
    ip: IpAddr,
    user_agent: String,
    since: Instant,
    last_fetch: Instant,
    _guards: Box<dyn Send>,
}

impl HlsListeners {
    fn lock(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock().expect("nothing panics while it holds the listeners")
    }

    /// The window of a mount, made if need be.
    pub(crate) fn window(&self, on_air: &OnAir, catalog: &Catalog, mount: &MountName) -> Arc<Window> {
        let known = self.lock().windows.get_mut(mount).map(|(used, window)| {
            *used = Instant::now();
            window.clone()
        });
        known.filter(|window| window.live().is_in(catalog)).unwrap_or_else(|| {
            let window = Arc::new(Window::new(on_air.open(mount, catalog), on_air.listen(mount, catalog)));
            let _former = self.lock().windows.insert(mount.clone(), (Instant::now(), window.clone()));
            window
        })
    }

    pub(crate) fn is_kicked(&self, mount: &MountName, household: u64) -> bool {
        self.lock().kicked.contains_key(&(mount.clone(), household))
    }

    /// Whether a household was let in here lately; if so, it stays let in.
    pub(crate) fn returns(&self, mount: &MountName, household: u64) -> bool {
        self.lock().admitted.get_mut(&(mount.clone(), household)).map(|last| *last = Instant::now()).is_some()
    }

    pub(crate) fn admit(&self, mount: &MountName, household: u64, ip: IpAddr, bandwidth: Reservation) {
        let (key, since, slot) = ((mount.clone(), household), Instant::now(), self.arrival_slots.take(ip));
        let mut tables = self.lock();
        if tables.admitted.len() < ENTRIES_MAX {
            tables.admitted.insert(key.clone(), since);
        }
        if let Ok(_slot) = slot {
            tables.arrivals.insert(key, Arrival { since, _bandwidth: bandwidth, _slot });
        }
    }

    /// Frees the bandwidth that [`Self::admit`] holds for a household.
    pub(crate) fn end_arrival(&self, mount: &MountName, household: u64) {
        let mut tables = self.lock();
        if !tables.arrivals.is_empty() {
            tables.arrivals.remove(&(mount.clone(), household));
        }
    }

    /// Whether bandwidth is held for more than a few new households of this address.
    pub(crate) fn has_many_arrivals(&self, ip: IpAddr) -> bool {
        self.arrival_slots.has_many(ip)
    }

    /// A segment was served.
    pub(crate) fn fetched(&self, mount: &MountName, fetch: Fetch) {
        let mut tables = self.lock();
        if tables.untold.len() < ENTRIES_MAX {
            tables.untold.push((mount.clone(), fetch));
        }
    }

    pub(crate) fn take_untold(&self) -> Vec<(MountName, Fetch)> {
        std::mem::take(&mut self.lock().untold)
    }

    /// Takes in what a household fetched that this node counts. Of a new listener, `guards` makes what is kept until he has gone;
    /// without them he is not counted.
    pub(crate) fn count(
        &self,
        mount: &MountName,
        fetch: Fetch,
        guards: impl FnOnce(IpAddr, &str) -> Option<Box<dyn Send>>,
    ) {
        let (Fetch { household, segment, ip, user_agent }, now) = (fetch, Instant::now());
        let Ok(ip) = ip.parse() else { return };
        let Some(key) = self.lock().newcomer((mount.clone(), household_of(household)), segment, now) else { return };
        let Some(_guards) = guards(ip, &user_agent) else { return };
        let counted = Counted { _guards, ip, user_agent, since: now, last_fetch: now };
        let _former = self.lock().counted.insert(key, counted);
    }

    /// Whether this node counts a listener of this household.
    pub(crate) fn counts(&self, mount: &MountName, household: u64) -> bool {
        self.lock().seats.contains_key(&(mount.clone(), household))
    }

    /// Adds those who are counted here to a page of listeners with larger ids than `after`.
    pub(crate) fn add_to_page(&self, mount: &MountName, after: u64, page: &mut ListenersReply) {
        let info = |((_, id), it): (&Key, &Counted)| ListenerInfo {
            id: *id,
            ip: it.ip.to_string(),
            user_agent: it.user_agent.clone(),
            connected_s: it.since.elapsed().as_secs(),
        };
        let range = (mount.clone(), after.saturating_add(1))..=(mount.clone(), u64::MAX);
        page.listeners.extend(self.lock().counted.range(range).take(PAGE).map(info));
        page.listeners.sort_unstable_by_key(|listener| listener.id);
        page.listeners.truncate(PAGE);
        page.more = page.listeners.len() == PAGE;
    }

    /// Refuses a listener's household for a while; all nodes are told so. Whether he was counted here.
    pub(crate) fn kick(&self, mount: &MountName, id: u64) -> bool {
        let mut tables = self.lock();
        if tables.kicked.len() < ENTRIES_MAX {
            tables.kicked.insert((mount.clone(), household_of(id)), Instant::now());
        }
        tables.counted.contains_key(&(mount.clone(), id))
    }

    /// Forgets who has gone, was kicked, or is another node's to count now.
    pub(crate) fn sweep(&self, is_ours: impl Fn(u64) -> bool) {
        let gone = self.lock().sweep(Instant::now(), is_ours);
        // Their ends are announced, which is not for under a lock.
        drop(gone);
    }
}

impl Tables {
    /// Takes note of a household's fetch; the listener whose it was, if he is to be counted from now on.
    fn newcomer(&mut self, household: Key, segment: u64, now: Instant) -> Option<Key> {
        let is_full = self.counted.len().max(self.seats.len()) >= ENTRIES_MAX;
        if self.kicked.contains_key(&household) || (is_full && !self.seats.contains_key(&household)) {
            return None;
        }
        let key = (household.0.clone(), household.1 + self.seats.entry(household.clone()).or_default().take(segment));
        let known = self.counted.get_mut(&key).map(|counted| counted.last_fetch = now);
        (known.is_none() && !is_full).then_some(key)
    }

    fn sweep(&mut self, now: Instant, is_ours: impl Fn(u64) -> bool) -> Vec<Counted> {
        self.windows.retain(|_, (used, _)| now < *used + WINDOW_IDLE_MAX);
        self.admitted.retain(|_, last| now < *last + GONE_AFTER);
        self.arrivals.retain(|_, arrival| now < arrival.since + ARRIVAL_TIMEOUT);
        self.kicked.retain(|_, at| now < *at + KICKED_FOR);
        let stays = |(mount, id): &Key, it: &Counted| {
            let household = household_of(*id);
            now < it.last_fetch + GONE_AFTER
                && is_ours(household)
                && !self.kicked.contains_key(&(mount.clone(), household))
        };
        let gone: Vec<Key> =
            self.counted.iter().filter(|(key, it)| !stays(key, it)).map(|(key, _)| key.clone()).collect();
        let gone = gone.iter().filter_map(|key| self.counted.remove(key)).collect();
        let first_from =
            |key: &Key| self.counted.range(key..).next().map(|((mount, id), _)| (mount.clone(), household_of(*id)));
        self.seats.retain(|household, _| first_from(household).as_ref() == Some(household));
        gone
    }
}
