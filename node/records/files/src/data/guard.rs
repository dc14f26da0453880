//! Applies the rule for deletion to the cluster's clock and settings, and stores its ledger in the data folder.

use std::{
    collections::BTreeMap,
    io::ErrorKind,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use autoradio_cluster::raft::RaftHandle;
use autoradio_placement::seeded_hash::{hash, mix};
use autoradio_runtime::{aligned, object_folder::ObjectFolder};
use autoradio_text::duration;
use tokio::task::spawn_blocking;

use super::keys::Confirmation;
use crate::{
    Context, DataError, LocalFolder, Locked, Notice, ObjectStore,
    rules::deletion::{DELAY_MS, Hold, JUMP_MS, Jump, Ledger, Limits, Rule, Rules},
};

/// The ledger's name in the data folder.
pub const LEDGER_FILE: &str = "retention.json";
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A ledger whose settings have not changed is saved this often. A restart loses that much of its running time.
const SAVE_INTERVAL: Duration = Duration::from_secs(60);
/// Data that expires within this time is not worth a copy.
const EXPIRING_MS: u64 = 10_000;

/// A reading of the clock, with what it allows.
#[derive(Clone, Copy, Debug)]
pub struct GuardedTime {
    /// The cluster time.
    pub now_ms: u64,
    /// The times by which data is deleted. They allow nothing until the ledger is loaded.
    pub limits: Limits,
    /// The latest jump of the clock.
    pub jump: Option<Jump>,
}

impl GuardedTime {
    /// Data that expires after this time must have its copies. Nodes' trusted times lag by their downtimes, so they
    /// agree only on the clock, unless that is far off.
    #[must_use]
    pub fn current_ms(&self) -> u64 {
        let is_plausible = self.now_ms - self.limits.trusted_ms < DELAY_MS;
        if is_plausible { self.now_ms + EXPIRING_MS } else { self.limits.trusted_ms }
    }
}

struct State {
    ledger: Ledger,
    /// The uptime and the clock at the last reading.
    read_ms: (u64, u64),
    jump: Option<Jump>,
}

/// Tells all kinds of data when they may delete something. Cheap to clone.
#[derive(Clone)]
pub struct DeletionGuard {
    raft: RaftHandle,
    state: Arc<Locked<Option<State>>>,
}

impl DeletionGuard {
    /// Does no IO.
    #[must_use]
    pub fn new(raft: RaftHandle) -> Self {
        Self { raft, state: Arc::default() }
    }

    fn clocks_ms(&self) -> (u64, u64) {
        (self.raft.now_ms(), self.raft.clock().now_ms())
    }

    /// Reads the clock.
    #[must_use]
    pub fn time(&self) -> GuardedTime {
        self.state.with(|state| {
            let (uptime_ms, now_ms) = self.clocks_ms();
            let Some(State { ledger, read_ms, jump }) = state else {
                return GuardedTime { now_ms, limits: Limits::default(), jump: None };
            };
            let elapsed_ms = uptime_ms.saturating_sub(read_ms.0);
            let by_ms = now_ms.cast_signed().saturating_sub((read_ms.1 + elapsed_ms).cast_signed());
            if by_ms.unsigned_abs() > JUMP_MS {
                *jump = Some(Jump::after(*jump, by_ms, ledger.offset_ms(now_ms.saturating_sub(elapsed_ms))));
            }
            *read_ms = (uptime_ms, now_ms);
            ledger.observe(now_ms, elapsed_ms);
            GuardedTime { now_ms, limits: ledger.limits(now_ms), jump: *jump }
        })
    }

    fn with_ledger<T>(&self, work: impl FnOnce(&mut Ledger) -> T) -> Option<T> {
        self.state.with(|state| state.as_mut().map(|state| work(&mut state.ledger)))
    }

    /// Returns `None` if a subject's current setting may delete data.
    #[must_use]
    pub fn hold(&self, subject: &str, rule: &Rule) -> Option<Hold> {
        self.with_ledger(|ledger| ledger.hold(subject, rule)).unwrap_or(Some(Hold::UNKNOWN))
    }

    pub(crate) fn shortened(&self) -> BTreeMap<String, u64> {
        self.with_ledger(|ledger| ledger.shortened().map(|(name, s)| (name.clone(), s)).collect()).unwrap_or_default()
    }

    /// Makes all reachable nodes trust the clock and these settings at once.
    pub(super) async fn confirm(&self, rules: &Rules) -> Result<(), DataError> {
        Confirmation { time_ms: self.time().now_ms, rules: fingerprint(rules) }.store(&self.raft).await
    }

    /// Keeps the ledger up to date. Runs until it is dropped.
    pub(super) async fn run(&self, ctx: &Context, rules: impl Fn() -> Rules) {
        while !ctx.clock.is_settled() {
            aligned::sleep(POLL_INTERVAL).await;
        }
        let stored = load(&ctx.data_dir).await;
        let read_ms = self.clocks_ms();
        let ledger = stored.unwrap_or_else(|| Ledger::new(read_ms.1));
        self.state.with(|state| _ = state.get_or_insert(State { ledger, read_ms, jump: None }));
        let (mut saved_at, mut confirmed, mut revision) = (None::<Instant>, None, None);
        let (folder, mut clock, mut failure) =
            (LocalFolder(ObjectFolder(ctx.data_dir.clone())), Notice::default(), Notice::default());
        loop {
            let (now_ms, latest) = (self.time().now_ms, ctx.raft.with_catalog(|catalog| catalog.revision));
            let is_due = saved_at.is_none_or(|at| at.elapsed() >= SAVE_INTERVAL);
            let confirmation = Confirmation::read(&ctx.raft)
                .filter(|it| Some(*it) != confirmed && it.time_ms.abs_diff(now_ms) <= JUMP_MS);
            let rules = (revision.replace(latest) != Some(latest) || is_due || confirmation.is_some()).then(&rules);
            let confirmation = confirmation.filter(|it| rules.as_ref().map(fingerprint) == Some(it.rules));
            confirmed = confirmation.or(confirmed);
            let to_save = self.with_ledger(|ledger| {
                let has_changed = rules.is_some_and(|rules| ledger.update(rules));
                if confirmation.is_some() {
                    ledger.confirm(now_ms);
                }
                (is_due || has_changed || confirmation.is_some()).then(|| serde_json::to_vec(ledger))
            });
            if let Some(data) = to_save.flatten() {
                let data = data.expect("plain data always serializes");
                let error = folder.put(LEDGER_FILE, data.into()).await.err();
                let text = |error| format!("expired data may be deleted late, because a file cannot be saved: {error}");
                failure.set(&ctx.notices, error.map(text));
                saved_at = Some(Instant::now());
            }
            clock.set(&ctx.notices, self.with_ledger(|ledger| clock_notice(ledger, now_ms)).flatten());
            aligned::sleep(POLL_INTERVAL).await;
        }
    }
}

fn fingerprint(rules: &Rules) -> u64 {
    rules.iter().fold(0, |sum, (name, rule)| mix(mix(sum ^ hash(name) ^ rule.keep_s) ^ rule.scope))
}

/// A missing or unreadable ledger is replaced by a new one, which is the most careful state.
async fn load(data_dir: &Path) -> Option<Ledger> {
    let folder = ObjectFolder(data_dir.to_owned());
    match spawn_blocking(move || folder.get(LEDGER_FILE)).await.map_err(std::io::Error::other).and_then(|read| read) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        read => read.ok().and_then(|data| Ledger::decode(&data)).or_else(|| {
            tracing::warn!("cannot read {LEDGER_FILE} in the data folder; expired data is kept for 24 more hours");
            None
        }),
    }
}

fn clock_notice(ledger: &Ledger, now_ms: u64) -> Option<String> {
    let ahead_ms = u64::try_from(ledger.offset_ms(now_ms)).ok().filter(|ms| *ms > DELAY_MS)?;
    let hours = |ms: u64| duration::roughly(Duration::from_secs(ms.div_ceil(3_600_000) * 3_600));
    Some(format!(
        "the clock has jumped ahead by {}, or this node was off for that long, so the data that expired meanwhile will be \
         deleted in {}; correct the clock if it is wrong, or see radioctl delete-expired",
        duration::roughly(Duration::from_millis(ahead_ms)),
        hours(ledger.remaining_ms())
    ))
}
