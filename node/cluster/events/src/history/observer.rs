//! The handle through which observations leave the audio path.

use std::{
    fmt,
    hash::{BuildHasher, RandomState},
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicI64, Ordering},
    },
    time::Instant,
};

use autoradio_machine::{MountName, UniqueId};
use autoradio_runtime::connection_limits::LogThrottle;
use autoradio_text::InsertPlay;
use jiff::Timestamp;

use super::{
    Batch, Client, Identity, Listening, Note, Order, Part, Play, Source, Subject, Way,
    ledger::{Details, Entry, Ledger},
};

/// A larger correction of the clock is a jump.
const CLOCK_JUMP_MS: u64 = 60_000;
/// How soon after its probable end a part must end. Two writes to a closed connection, a chunk apart, take less time.
const PROBABLE_END_TIMEOUT_MS: u64 = 5_000;

/// Supplies the facts about a listener that are too costly to look up on the audio path.
pub trait Identify: Send + Sync {
    /// Whether the cluster's hash key is known. Until it is, a listener's part keeps all changes queued.
    fn is_ready(&self) -> bool;
    /// When the key last changed, for as long as the earlier key is known.
    fn last_key_change_ms(&self, now_ms: u64) -> Option<u64>;
    /// Anonymizes a listener with the key of `start_ms`. Returns `None` for a client that is not a listener, such as a
    /// node's own relay.
    fn identity(&self, client: &Client, start_ms: u64) -> Option<Identity>;
    /// The mount's current byte rate, or 0 if it is unknown.
    fn bytes_per_s(&self, mount: &MountName) -> u32;
    /// The length of the earlier audio that a new listener of the mount receives.
    fn burst_ms(&self, mount: &MountName) -> u16;
}

/// Collects a node's observations in a bounded queue. No method does IO or waits for a task that does. Cheap to clone.
///
/// The observer always tracks the open parts, but queues changes only after [`Self::start`].
#[derive(Clone, Default)]
pub struct Observer(Arc<Shared>);

#[derive(Default)]
struct Shared {
    ledger: Mutex<Ledger>,
    identify: OnceLock<Box<dyn Identify>>,
    /// When the clock was first set. Counting from here hides steps of this machine's clock.
    clock_base: OnceLock<Instant>,
    /// The cluster's time at `clock_base`.
    clock_offset_ms: AtomicI64,
    /// A jump of the cluster's time that the clock has not followed yet, or 0.
    clock_jump_ms: AtomicI64,
    omission_log: LogThrottle,
}

impl fmt::Debug for Observer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Observer").finish_non_exhaustive()
    }
}

fn elapsed_ms(since: Instant) -> i64 {
    since.elapsed().as_millis().try_into().unwrap_or(i64::MAX)
}

impl Observer {
    fn with<R>(&self, change: impl FnOnce(&mut Ledger) -> R) -> R {
        change(&mut self.0.ledger.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// The time on the clock that dates all observations.
    #[must_use]
    pub fn now_ms(&self) -> u64 {
        let now_ms = match self.0.clock_base.get() {
            Some(base) => elapsed_ms(*base).saturating_add(self.0.clock_offset_ms.load(Ordering::Relaxed)),
            None => Timestamp::now().as_millisecond(),
        };
        now_ms.try_into().unwrap_or(0)
    }

    /// Sets the clock to the cluster's time, so that the parts of different nodes line up. During a run, a jump waits for
    /// [`Self::follow_jump`], because it would change the length of every open part.
    pub fn set_clock(&self, now_ms: u64) {
        self.with(|ledger| {
            let own_ms = self.now_ms();
            let is_jump = own_ms.abs_diff(now_ms) > CLOCK_JUMP_MS && ledger.is_running();
            let jump_ms = if is_jump { now_ms.cast_signed().saturating_sub(own_ms.cast_signed()) } else { 0 };
            self.0.clock_jump_ms.store(jump_ms, Ordering::Relaxed);
            let base = self.0.clock_base.get().copied().unwrap_or_else(Instant::now);
            let offset_ms = now_ms.cast_signed().saturating_sub(jump_ms).saturating_sub(elapsed_ms(base));
            self.0.clock_offset_ms.store(offset_ms, Ordering::Relaxed);
            self.0.clock_base.get_or_init(|| base);
        });
    }

    /// How far the cluster's time has jumped away from this clock.
    #[must_use]
    pub fn pending_jump_ms(&self) -> Option<i64> {
        Some(self.0.clock_jump_ms.load(Ordering::Relaxed)).filter(|ms| *ms != 0)
    }

    /// Moves the clock, and all parts that have not been drained as ended. Start a new run afterwards.
    pub fn follow_jump(&self, by_ms: i64) {
        self.with(|ledger| {
            self.0.clock_jump_ms.store(0, Ordering::Relaxed);
            self.0.clock_offset_ms.fetch_add(by_ms, Ordering::Relaxed);
            ledger.shift(by_ms);
        });
    }

    /// Installs the source of identities. Only the first call has an effect.
    pub fn identify_with(&self, identify: impl Identify + 'static) {
        self.0.identify.get_or_init(|| Box::new(identify));
    }

    /// Begins a new run, whose first batch reports all open parts again. No part of the run starts before `from_ms`.
    ///
    /// Pass 0 when the process starts, and otherwise the `alive_ms` of the last batch that was stored.
    pub fn start(&self, from_ms: u64) {
        let run = RandomState::new().hash_one(Timestamp::now()) >> 1;
        self.with(|ledger| ledger.start_run(run, from_ms));
    }

    /// Leaves listeners out of all further batches, or takes them in again. Start a new run afterwards.
    pub fn omit_listeners(&self, omits: bool) {
        self.with(|ledger| ledger.omits_listeners = omits);
    }

    /// Takes the changes since the previous call. Returns `None` if no run is started, or a listener awaits the hash key.
    ///
    /// Each listener in the batch costs a hash and a country lookup, so call this outside the async runtime.
    #[must_use]
    pub fn drain(&self) -> Option<Batch> {
        let identify = self.0.identify.get().map(AsRef::as_ref).filter(|identify| identify.is_ready());
        let (changes, alive_ms) = self.with(|ledger| {
            let must_wait = identify.is_none() && ledger.has_listeners();
            let now_ms = self.now_ms();
            if let Some(change_ms) = identify.and_then(|identify| identify.last_key_change_ms(now_ms)) {
                ledger.split_listeners(change_ms, now_ms);
            }
            if must_wait { None } else { Some((ledger.take(now_ms)?, now_ms)) }
        })?;
        if changes.omitted > 0 && self.0.omission_log.is_due() {
            tracing::info!(
                connections = changes.omitted,
                "the history omits short connections from an address that connects too often; \
                 if the address is a reverse proxy, add it to --trusted-proxies"
            );
        }
        let parts = changes.entries.into_iter().filter_map(|entry| anonymize(entry, identify)).collect();
        Some(Batch { run: changes.run, alive_ms, parts, lost: changes.lost })
    }

    /// Records that a listener has been receiving a mount since `start_ms`.
    pub fn listening(&self, mount: &MountName, start_ms: u64, client: Client, way: Way) -> PartGuard {
        self.open(mount, start_ms, Details::Listening { client, way, bytes: 0 })
    }

    /// Records that a mount has been playing a title since `start_ms`.
    pub fn play(&self, mount: &MountName, start_ms: u64, play: Play) -> PartGuard {
        self.open(mount, start_ms, Details::Play(Box::new(play)))
    }

    /// Records that a source has been on air since `start_ms`.
    pub fn source(&self, mount: &MountName, start_ms: u64, source: Source) -> PartGuard {
        self.open(mount, start_ms, Details::Source(Box::new(source)))
    }

    /// Records that an insert has been playing since `start_ms`.
    pub fn insert(&self, mount: &MountName, start_ms: u64, insert: InsertPlay) -> PartGuard {
        self.open(mount, start_ms, Details::Spot(Box::new(Subject::Insert(insert))))
    }

    /// Records that a timed insert was due.
    pub fn order(&self, mount: &MountName, order: Order) {
        let now_ms = self.now_ms();
        let (start_ms, details) = (order.due_ms.min(now_ms), Details::Spot(Box::new(Subject::Order(order))));
        self.with(|ledger| {
            let number = ledger.open(mount.clone(), start_ms, details, now_ms);
            ledger.close(number, start_ms + 1, 0, now_ms);
        });
    }

    /// Records that this node watches for orders from now on. `mount` is any mount that has some.
    pub fn watch_orders(&self, mount: &MountName) -> PartGuard {
        self.open(mount, self.now_ms(), Details::Spot(Box::new(Subject::OrderWatch)))
    }

    /// Records a fact for the timeline that has held since `start_ms`.
    pub fn note(&self, mount: &MountName, start_ms: u64, note: Note) -> PartGuard {
        self.open(mount, start_ms, Details::Spot(Box::new(Subject::Note(note))))
    }

    /// Records that a listener has requested an episode.
    pub fn episode_played(&self, mount: &MountName, client: Client, show: UniqueId, episode_id: &str) {
        let (now_ms, details) = (self.now_ms(), Details::Episode(Box::new((client, format!("{show}/{episode_id}")))));
        self.with(|ledger| {
            let number = ledger.open(mount.clone(), now_ms.saturating_sub(1), details, now_ms);
            ledger.close(number, now_ms, 0, now_ms);
        });
    }

    fn open(&self, mount: &MountName, start_ms: u64, details: Details) -> PartGuard {
        let number = self.with(|ledger| {
            // The caller may have read `start_ms` before the clock jumped back.
            let now_ms = self.now_ms();
            let start_ms = if start_ms > now_ms + CLOCK_JUMP_MS { now_ms } else { start_ms };
            ledger.open(mount.clone(), start_ms, details, now_ms)
        });
        PartGuard { observer: self.clone(), number, bytes: 0, end_ms: None, probable_end_ms: None }
    }
}

fn anonymize(
    Entry { number, mount, start_ms, end_ms, details, is_split_off, .. }: Entry,
    identify: Option<&dyn Identify>,
) -> Option<Part> {
    let subject = match details {
        Details::Listening { client, way, bytes } => {
            let (identity, bytes_per_s) = (identify?.identity(&client, start_ms)?, identify?.bytes_per_s(&mount));
            let length_ms = end_ms.map_or(0, |end_ms| end_ms - start_ms);
            let bytes = if is_split_off { u64::from(bytes_per_s) * length_ms / 1_000 } else { bytes };
            Subject::Listening(Listening { identity, way, bytes, bytes_per_s, burst_ms: identify?.burst_ms(&mount) })
        }
        Details::Episode(request) => {
            Subject::Episode { listener: identify?.identity(&request.0, start_ms)?.listener, episode: request.1 }
        }
        Details::Play(play) => Subject::Play(*play),
        Details::Source(source) => Subject::Source(*source),
        Details::Spot(subject) => *subject,
    };
    Some(Part { number, mount, start_ms, end_ms, subject })
}

/// Guard for an open part. Dropping it ends the part.
#[derive(Debug)]
#[must_use]
pub struct PartGuard {
    observer: Observer,
    number: u64,
    bytes: u64,
    end_ms: Option<u64>,
    probable_end_ms: Option<u64>,
}

impl PartGuard {
    /// Counts bytes that were sent to the listener. It takes no lock.
    pub fn add_bytes(&mut self, bytes: u64) {
        self.bytes = self.bytes.saturating_add(bytes);
    }

    /// Sets the end that is recorded when the guard is dropped, in place of the time of the drop.
    pub fn set_end(&mut self, end_ms: u64) {
        self.end_ms = Some(end_ms);
    }

    /// Makes the current time the part's end, provided that the guard is dropped soon. Only the first call has an effect.
    pub fn mark_probable_end(&mut self) {
        self.probable_end_ms.get_or_insert_with(|| self.observer.now_ms());
    }
}

impl Drop for PartGuard {
    fn drop(&mut self) {
        let now_ms = self.observer.now_ms();
        let confirmed_ms =
            self.probable_end_ms.filter(|end_ms| now_ms.saturating_sub(*end_ms) <= PROBABLE_END_TIMEOUT_MS);
        let end_ms = self.end_ms.or(confirmed_ms).map_or(now_ms, |end_ms| end_ms.min(now_ms));
        self.observer.with(|ledger| ledger.close(self.number, end_ms, self.bytes, now_ms));
    }
}
