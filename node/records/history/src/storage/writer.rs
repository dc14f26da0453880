//! The state of the writer thread, which owns the database's only write connection.

use std::{
    collections::BTreeSet,
    hash::{BuildHasher, RandomState},
    sync::Arc,
};

use autoradio_files::{Notice, rules::deletion::JUMP_MS};
use autoradio_history_db::{self as db, Batch, MAX_BATCH_RECORDS, Reader, Record, Store, WriterId};
use autoradio_placement::reports::history::HistoryRole;
use autoradio_proto::peer::{HistoryRestore, HistoryRestored, history_restore::Step};
use autoradio_runtime::watched::WatchExt;
use tokio::sync::watch;

use super::{
    folder::{self, Space},
    maintenance::Maintenance,
    records,
    state::State,
};
use crate::{
    Context, erasure,
    error::HistoryError,
    rules::inventory::{Inventory, Position},
};

/// The time between heartbeats while nothing is open. Such heartbeats only date a later absence of the node.
const IDLE_HEARTBEAT_MS: i64 = 60_000;

/// A number that no other process draws. `RandomState` gets its keys from the kernel, whereas `fastrand` is seeded with the
/// machine's uptime. Two nodes with one writer id would overwrite each other's records.
fn random() -> u64 {
    RandomState::new().hash_one(())
}

/// An open database. Each opening has a new writer id, so a restored or copied file never reuses a sequence number.
struct Open {
    // The store closes last, because only a write connection moves the write-ahead log into the file.
    reader: Reader,
    store: Store,
    writer: WriterId,
    /// The records that have no end yet.
    open_ids: BTreeSet<u64>,
    /// Records that are not stored yet, with the time of their heartbeat.
    pending: Option<(Vec<Record>, i64)>,
    /// False until a writer that leaves listeners out has recorded that.
    is_marked: bool,
}

impl Open {
    /// Stores all of the writer's records again, moved by `by_ms`.
    fn correct_times(mut self, by_ms: i64, heartbeat_ms: i64) -> db::Result<()> {
        let own = self.reader.writers()?.into_iter().find(|known| known.writer == self.writer);
        let (last_seq, mut seq) = (own.map_or(0, |own| own.seq), 0);
        while seq < last_seq
            && let Some(batch) = self.reader.batch(self.writer, seq, MAX_BATCH_RECORDS)?
        {
            let moved = batch.records.into_iter().filter(|(seq, _)| *seq <= last_seq).map(|(_, record)| Record {
                start_ms: record.start_ms + by_ms,
                end_ms: record.end_ms.map(|ms| ms + by_ms),
                ..record
            });
            self.store.write(&moved.collect::<Vec<_>>(), heartbeat_ms)?;
            seq = batch.through;
        }
        Ok(())
    }
}

/// Which listeners are recorded. Open records last until their writer's last heartbeat, so a change ends the writer.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct Scope {
    omits_listeners: bool,
    erased_ms: i64,
}

pub(crate) struct Writer {
    context: Context,
    state: Arc<watch::Sender<State>>,
    open: Option<Open>,
    /// Whether the observer has a run whose records belong to the open writer, or to the next one that is opened.
    is_observing: bool,
    /// The time up to which observations are stored, or were deliberately not recorded.
    covered_ms: i64,
    /// The start of a period whose records were dropped, until that fact is stored.
    lost_since_ms: Option<i64>,
    scope: Scope,
    is_closed: bool,
    failure: Notice,
    damage: Notice,
    low_space: Notice,
    maintenance: Maintenance,
}

impl Writer {
    pub(super) fn new(context: Context, state: Arc<watch::Sender<State>>) -> Self {
        Self {
            context,
            state,
            open: None,
            is_observing: false,
            covered_ms: 0,
            lost_since_ms: None,
            scope: Scope::default(),
            is_closed: false,
            failure: Notice::default(),
            damage: Notice::default(),
            low_space: Notice::default(),
            maintenance: Maintenance::default(),
        }
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Stores the last observations, and ends the thread.
    pub(super) fn close(&mut self) {
        if self.open.is_some() {
            self.record(true);
        }
        (self.open, self.is_closed) = (None, true);
    }

    fn opened(&mut self) -> Result<&mut Open, HistoryError> {
        self.open.as_mut().ok_or(HistoryError::NotOpen)
    }

    pub(crate) fn reader(&mut self) -> Result<&Reader, HistoryError> {
        Ok(&self.opened()?.reader)
    }

    /// Stores the new observations and a heartbeat. An idle node writes a heartbeat only if one is due or `force` is set.
    pub(crate) fn record(&mut self, force: bool) {
        let mut result = self.try_record(force);
        if let Err(HistoryError::Database(db::Error::Damaged(reason))) = &result {
            result = self.set_aside(&reason.clone()).and_then(|()| self.try_record(force));
        }
        if result.is_err() {
            self.context.metrics.write_failures_total.inc();
        }
        let unstored_from_ms = (result.is_err() && self.is_observing).then_some(self.covered_ms);
        self.state
            .send_modify(|state| (state.is_failing, state.unstored_from_ms) = (result.is_err(), unstored_from_ms));
        let message = result.err().map(|error| format!("cannot store the listener history: {error}"));
        self.failure.set(&self.context.problems, message);
    }

    fn try_record(&mut self, force: bool) -> Result<(), HistoryError> {
        if self.open.is_some() && !self.context.database_file().try_exists()? {
            tracing::warn!("the history database was deleted; creating a new one");
            self.abandon_database();
        }
        let erased_ms = erasure::ordered_ms(&self.context.raft, self.context.now_ms());
        let scope = Scope { omits_listeners: !self.context.raft.settings().history, erased_ms };
        // The observer starts first, so that it queues the records while the database cannot be opened.
        if !self.is_observing {
            self.start_observing(scope);
        }
        if self.open.is_none() {
            self.open_database()?;
        }
        self.report_damaged_files()?;
        self.check_space()?;
        self.update_mark()?;
        let jump_ms = self.context.observer.pending_jump_ms();
        self.write_pending()?;
        self.drain(force || scope != self.scope || jump_ms.is_some())?;
        self.write_pending()?;
        jump_ms.map(|by_ms| self.follow_jump(by_ms)).transpose()?;
        if scope != self.scope {
            self.start_observing(scope);
            return self.try_record(true);
        }
        Ok(())
    }

    /// Ends the present writer, if any. The next one gets all open parts again.
    fn start_observing(&mut self, scope: Scope) {
        self.context.observer.omit_listeners(scope.omits_listeners);
        self.context.observer.start(self.covered_ms.max(scope.erased_ms).unsigned_abs());
        (self.scope, self.is_observing, self.open) = (scope, true, None);
    }

    /// Does one step of erasing the sessions that the owner has given up.
    pub(crate) fn erase(&mut self) -> Result<(), HistoryError> {
        let (before_ms, zone) =
            (erasure::ordered_ms(&self.context.raft, self.context.now_ms()), self.context.time_zone()?);
        if self.scope.erased_ms != before_ms {
            self.try_record(true)?;
        }
        if !self.opened()?.store.erase(&zone)? {
            folder::mark_erased(&self.context.folder(), self.scope.erased_ms)?;
            tracing::info!("erased the listener sessions, as an owner has ordered");
            self.state.send_modify(|state| {
                state.erased_ms = self.scope.erased_ms;
                state.inventory.add_sealed_day();
            });
        }
        Ok(())
    }

    /// Ends the writer at a jump of the clock, so that no record spans the jump. If the clock was wrong before, the
    /// writer's records get the right times first.
    fn follow_jump(&mut self, by_ms: i64) -> Result<(), HistoryError> {
        // The guard sees no jump if the node adopts the cluster's time just after its start.
        let seen = self.context.guard.time().jump;
        let is_correction = seen.is_none_or(|jump| jump.is_correction && jump.by_ms.abs_diff(by_ms) <= JUMP_MS);
        self.covered_ms = self.covered_ms.saturating_add(by_ms).max(0);
        self.context.observer.follow_jump(by_ms);
        self.context.observer.start(self.covered_ms.unsigned_abs());
        if let Some(open) = self.open.take().filter(|_| is_correction) {
            open.correct_times(by_ms, self.covered_ms)?;
        }
        self.open_database()
    }

    fn open_database(&mut self) -> Result<(), HistoryError> {
        let (folder, file, writer) = (self.context.folder(), self.context.database_file(), random());
        folder::create(&folder)?;
        if !file.try_exists()? {
            let was_complete = folder::is_marked_complete(&folder)?;
            self.state.send_modify(|state| state.is_refilling |= was_complete);
            folder::mark_complete(&folder, false)?;
        } else if file.metadata()?.len() == 0 && folder::is_marked_complete(&folder)? {
            // SQLite would take an empty file for a new database.
            return Err(db::Error::Damaged("the file is empty".into()).into());
        }
        let mut store = Store::open(&file, &self.context.name, writer)?;
        store.set_erased_ms(self.scope.erased_ms);
        let reader = Reader::open(&file)?;
        let (writers, is_marked_complete) = (reader.writers()?, folder::is_marked_complete(&folder)?);
        self.state.send_modify(|state| {
            if !state.is_open() {
                state.inventory = Inventory::new(random() as u32);
            }
            writers.into_iter().for_each(|known| state.inventory.advance(known.into()));
            (state.writer, state.is_marked_complete, state.uncopied_since_ms) =
                (Some(writer), is_marked_complete, None);
            state.erased_ms = folder::erased_ms(&folder);
        });
        let is_marked = !self.scope.omits_listeners;
        self.open = Some(Open { store, reader, writer, open_ids: BTreeSet::new(), pending: None, is_marked });
        Ok(())
    }

    /// Forgets the database's content. A replica fetches everything again.
    fn abandon_database(&mut self) {
        self.drop_pending();
        self.state.send_modify(|state| {
            let was_replica = matches!(state.duty, HistoryRole::Filling | HistoryRole::Complete);
            let duty = if was_replica { HistoryRole::Filling } else { state.duty };
            *state = State { duty, is_low_on_space: state.is_low_on_space, ..State::default() };
        });
    }

    /// Ends the current writer. The next writer reports the open records again, but pending ended records are lost.
    fn drop_pending(&mut self) {
        self.is_observing = false;
        let pending = self.open.take().and_then(|open| open.pending);
        let ended = pending.iter().flat_map(|(records, _)| records).filter(|record| record.end_ms.is_some());
        let (count, first_ms) = (ended.clone().count(), ended.map(|record| record.start_ms).min());
        self.context.metrics.dropped_total.inc_by(count as u64);
        self.lost_since_ms = self.lost_since_ms.or(first_ms.map(|first_ms| first_ms.max(self.covered_ms)));
    }

    /// Moves a damaged database aside, and creates a new one.
    pub(super) fn replace_damaged(&mut self, reason: &str) {
        if let Err(error) = self.set_aside(reason) {
            tracing::error!(%error, "cannot move the damaged history database aside");
        }
        self.record(true);
    }

    fn set_aside(&mut self, reason: &str) -> Result<(), HistoryError> {
        self.abandon_database();
        // If the damage is found at startup, only the mark shows that this node is a replica.
        if folder::is_marked_complete(&self.context.folder())? {
            self.state.send_modify(|state| state.duty = HistoryRole::Filling);
        }
        let aside = db::set_aside(self.context.database_file(), self.context.now_ms())?;
        tracing::error!(reason, "the history database is damaged; moved it to {}", aside.display());
        self.context.metrics.damaged_total.inc();
        Ok(folder::limit_damaged_files(&self.context.folder())?)
    }

    fn report_damaged_files(&mut self) -> Result<(), HistoryError> {
        let newest = folder::damaged_files(&self.context.folder())?.pop();
        let outcome = match self.state.with_value(|state| state.duty) {
            _ if self.context.view.now().catalog.members.len() == 1 => "no other node has a copy, so restore a backup",
            HistoryRole::Starting | HistoryRole::Filling => "it is being refilled from the other nodes",
            HistoryRole::Complete => "it was refilled from the other nodes",
            _ => "other nodes have a copy of its records",
        };
        let message = newest.map(|file| {
            let file = file.display();
            format!(
                "the history database was damaged; {outcome}. Check the disk, and delete {file} to clear this message"
            )
        });
        self.damage.set(&self.context.problems, message);
        Ok(())
    }

    fn space(&self) -> Result<Space, HistoryError> {
        Ok(Space::measure(&self.context.folder(), self.context.raft.space().needed_bytes)?)
    }

    fn check_space(&mut self) -> Result<(), HistoryError> {
        let space = self.space()?;
        let is_low = space.is_low(self.state.with_value(|state| state.is_low_on_space));
        self.state.send_modify(|state| state.is_low_on_space = is_low);
        let message = "the disk is too full for a complete copy of the listener history; free space in the data folder";
        self.low_space.set(&self.context.problems, (is_low && space.allows_writes()).then(|| message.into()));
        if space.allows_writes() { Ok(()) } else { Err(HistoryError::NoSpace) }
    }

    /// Moves the observer's queue to the pending records.
    fn drain(&mut self, force: bool) -> Result<(), HistoryError> {
        let Some(batch) = self.context.observer.drain() else { return Ok(()) };
        let alive_ms = batch.alive_ms.cast_signed();
        let mut records: Vec<Record> = batch.parts.into_iter().flat_map(records::with_link).collect();
        if batch.lost > 0 {
            self.context.metrics.dropped_total.inc_by(batch.lost);
            let first_ms = records.iter().map(|record| record.start_ms).min().unwrap_or(alive_ms);
            self.lost_since_ms.get_or_insert(first_ms.max(self.covered_ms));
        }
        records.extend(self.lost_since_ms.take().map(|since| records::loss(&self.context.name, since, alive_ms)));
        let start_ms = if self.covered_ms > 0 { self.covered_ms } else { alive_ms };
        let is_due = force || alive_ms.abs_diff(self.covered_ms) >= IDLE_HEARTBEAT_MS.unsigned_abs();
        let open = self.opened()?;
        if !std::mem::replace(&mut open.is_marked, true) {
            records.push(records::no_listeners(start_ms));
        }
        if is_due || !records.is_empty() || !open.open_ids.is_empty() {
            open.pending = Some((records, alive_ms));
        }
        Ok(())
    }

    /// Writes the pending records. They stay pending if the write fails and may succeed later.
    fn write_pending(&mut self) -> Result<(), HistoryError> {
        let open = self.open.as_mut().ok_or(HistoryError::NotOpen)?;
        let Some((records, alive_ms)) = &open.pending else { return Ok(()) };
        if let Err(error) = open.store.write(records, *alive_ms) {
            if matches!(error, db::Error::Invalid(_)) {
                self.drop_pending();
            }
            return Err(error.into());
        }
        for record in records {
            if record.end_ms.is_none() && record.mount != records::LOSS_LOG {
                open.open_ids.insert(record.id);
            } else {
                open.open_ids.remove(&record.id);
            }
        }
        self.context.metrics.written_total.inc_by(records.len() as u64);
        self.covered_ms = *alive_ms;
        open.pending = None;
        let own = open.reader.writers()?.into_iter().find(|known| known.writer == open.writer);
        let uptime_ms = self.context.raft.now_ms();
        self.state.send_modify(|state| {
            own.into_iter().for_each(|own| state.inventory.advance(own.into()));
            state.uncopied_since_ms.get_or_insert(uptime_ms);
        });
        Ok(())
    }

    /// Stores another writer's records.
    pub(crate) fn apply(&mut self, batch: Batch) -> Result<(), HistoryError> {
        self.check_space()?;
        self.opened()?.store.apply(&batch)?;
        let count = batch.records.len() as u64;
        self.note_copied(batch, count);
        Ok(())
    }

    fn note_copied(&self, batch: Batch, records: u64) {
        self.context.metrics.copied_total.inc_by(records);
        let Batch { writer, node, through: seq, heartbeat_ms, .. } = batch;
        let reached = Position { writer, node, seq, heartbeat_ms: heartbeat_ms.unwrap_or(0) };
        self.state.send_modify(|state| state.inventory.advance(reached));
    }

    /// Stores the totals of a day whose raw sessions have expired.
    pub(crate) fn import_day(&mut self, totals: &[u8]) -> Result<(), HistoryError> {
        self.check_space()?;
        if self.opened()?.store.import_day(totals)? {
            self.state.send_modify(|state| state.inventory.add_sealed_day());
        }
        Ok(())
    }

    /// Does one step of a restore.
    pub(crate) fn restore(&mut self, request: HistoryRestore) -> Result<HistoryRestored, HistoryError> {
        self.check_space()?;
        self.maintenance.pause();
        let (added, next_ms) =
            match request.step.ok_or_else(|| HistoryError::Malformed("a restore has no step".into()))? {
                Step::Batch(data) => {
                    let batch = Batch::decode(&data)?;
                    let added = self.opened()?.store.restore(&batch, request.heartbeat_ms)?;
                    self.note_copied(batch, added);
                    (added, None)
                }
                Step::Day(totals) => {
                    let is_added = self.opened()?.store.restore_day(&totals)?;
                    self.state.send_if_modified(|state| is_added.then(|| state.inventory.add_sealed_day()).is_some());
                    (is_added.into(), None)
                }
                Step::ReopenFromMs(from_ms) => {
                    let zone = self.context.time_zone()?;
                    let next_ms = self.opened()?.store.reopen_day(&zone, from_ms)?;
                    if next_ms.is_none() {
                        self.maintenance.resume();
                    }
                    (0, next_ms)
                }
            };
        Ok(HistoryRestored { added, next_ms })
    }

    /// Does one step of computing totals or deleting expired records. Returns whether another step is needed.
    pub(super) fn maintain(&mut self) -> Result<bool, HistoryError> {
        if self.open.is_none() || self.context.raft.space().full {
            return Ok(false);
        }
        let max_bytes = self.space()?.database_max_bytes();
        // A replica keeps the sessions that the archive still lacks.
        let (duty, exported_ms) = self.state.with_value(|state| (state.duty, state.exported_until_ms));
        let is_exporting = self.context.raft.settings().writable_archive().is_some() && duty != HistoryRole::Standby;
        let Open { store, reader, .. } = self.open.as_mut().ok_or(HistoryError::NotOpen)?;
        self.maintenance.step(&self.context, (store, reader), max_bytes, is_exporting.then_some(exported_ms))
    }

    /// Makes the folder's mark match the node's duty. A replica that is catching up keeps its mark.
    fn update_mark(&mut self) -> Result<(), HistoryError> {
        let is_complete = match self.state.with_value(|state| (state.duty, state.is_marked_complete)) {
            (HistoryRole::Complete, false) => true,
            (HistoryRole::Standby, true) => false,
            _ => return Ok(()),
        };
        folder::mark_complete(&self.context.folder(), is_complete)?;
        self.state.send_modify(|state| state.is_marked_complete = is_complete);
        Ok(())
    }
}
