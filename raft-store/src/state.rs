//! Adapts the state machine to openraft's `RaftStateMachine` trait.
#![allow(clippy::result_large_err, reason = "openraft defines these error types")]

use std::{io, sync::Arc};

use autoradio_machine::{Command, Event, LogIndex, Machine, Rules, changes_configuration};
use openraft::{
    AnyError, EntryPayload, ErrorSubject, ErrorVerb, OptionalSend, RaftSnapshotBuilder, StorageIOError,
    storage::RaftStateMachine,
};

use crate::{
    Observer,
    applied::Applied,
    critical_tasks::CriticalTask,
    erasure::Erasures,
    last_proposal::LastProposal,
    log::LogStore,
    shared::SharedMachine,
    snapshot::{Kept, Snapshots, State},
    snapshot_data::SnapshotData,
    types::{Entry, LogId, Membership, Outcome, Reply, Snapshot, SnapshotMeta, StorageError, TypeConfig},
    unsynced_appends::UnsyncedAppends,
    version_too_old::Outdated,
};

/// The state machine, together with the metadata that openraft needs.
pub(crate) struct StateMachine {
    machine: Machine,
    /// The copy that readers see. It is updated only after a whole batch of entries.
    shared: SharedMachine,
    applied: Option<LogId>,
    reached: Applied,
    membership: Membership,
    snapshots: Snapshots,
    observer: Arc<dyn Observer>,
    log: LogStore,
    unsynced: UnsyncedAppends,
    fate: LastProposal,
    erasures: Erasures,
    pub(crate) outdated: Outdated,
    /// Reports a panic in the openraft task that owns this state machine.
    pub(crate) vital: Option<CriticalTask>,
}

impl StateMachine {
    pub(crate) fn new(
        kept: Option<(SnapshotMeta, Machine)>,
        snapshots: Snapshots,
        observer: Arc<dyn Observer>,
        log: LogStore,
        outdated: Outdated,
    ) -> Self {
        let (meta, machine) = kept.unwrap_or_default();
        let index = meta.last_log_id.map_or(0, |id| id.index);
        observer.restored(&machine, index);
        let reached = Applied::default();
        reached.reached(index);
        let erasures = Erasures::default();
        erasures.note_state(&machine, index);
        Self {
            shared: SharedMachine::new(machine.clone()),
            machine,
            applied: meta.last_log_id,
            reached,
            membership: meta.last_membership,
            snapshots,
            observer,
            unsynced: log.unsynced(),
            fate: log.fate(),
            log,
            erasures,
            outdated,
            vital: None,
        }
    }

    pub(crate) fn machine(&self) -> SharedMachine {
        self.shared.clone()
    }

    /// A handle for waiting until an index is applied.
    pub(crate) fn reached(&self) -> Applied {
        self.reached.clone()
    }

    /// The entries that erased file content.
    pub(crate) fn erasures(&self) -> Erasures {
        self.erasures.clone()
    }

    /// Applies one command, and moves the file content that it wrote to disk. Fails if content could not be read,
    /// because the outcome may then differ from other nodes and must not be published.
    fn apply_command(
        &mut self,
        rules: Rules,
        index: LogIndex,
        command: &Command,
        events: &mut Vec<Event>,
    ) -> io::Result<Outcome> {
        let level = self.machine.level();
        let applied = self.machine.apply_by(rules, index, command);
        self.snapshots.content.check()?;
        self.machine.offload_content(&applied.events, &self.snapshots.content);
        if self.machine.erased_content(&applied.events) {
            self.erasures.note(index);
        } else if self.machine.level() != level {
            self.erasures.note_state(&self.machine, index);
        }
        events.extend(applied.events);
        Ok(Outcome { revision: applied.revision, result: applied.result })
    }

    /// Applies entries until one needs a newer release. From then on, the state stays as it is until the node is
    /// upgraded. The remaining entries are still reported as applied, because openraft treats any error as fatal.
    async fn apply_all(&mut self, entries: Vec<Entry>) -> io::Result<Vec<Reply>> {
        let (mut replies, mut events, mut index) = (Vec::with_capacity(entries.len()), Vec::new(), 0);
        let (all, level) = (entries.len(), self.machine.level());
        if let Err(reason) = self.outdated.check(&self.machine) {
            self.outdated.set(reason);
        }
        for entry in entries {
            self.fate.committed(entry.log_id);
            if self.outdated.get().is_some() {
                continue;
            }
            let mut outcomes = Vec::new();
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Membership(membership) => {
                    self.membership = Membership::new(Some(entry.log_id), membership);
                }
                EntryPayload::Normal(payload) => {
                    // Decode all commands first. Skipping one, or applying half an entry, would make this node diverge.
                    let commands: Result<Vec<_>, _> =
                        payload.0.iter().map(|command| self.outdated.read(command)).collect();
                    let commands = match commands {
                        Ok(commands) => commands,
                        Err(reason) => {
                            self.outdated.set(reason);
                            continue;
                        }
                    };
                    for (rules, command) in &commands {
                        outcomes.push(self.apply_command(*rules, entry.log_id.index, command, &mut events)?);
                    }
                }
            }
            index = entry.log_id.index;
            self.applied = Some(entry.log_id);
            replies.push(Reply(outcomes));
        }
        // A node that restarts without a majority must still have every configuration change that it has exposed:
        // invariant 5 (`docs/architecture.md`).
        if self.machine.level() != level || events.iter().any(changes_configuration) {
            self.log.sync_committed().await?;
        }
        if !replies.is_empty() {
            self.shared.publish(self.machine.clone());
            self.observer.applied(&self.machine, index, &events);
            self.reached.reached(index);
        }
        replies.resize_with(all, || Reply(Vec::new()));
        Ok(replies)
    }
}

fn failed(verb: ErrorVerb, error: &(impl std::error::Error + 'static)) -> StorageError {
    StorageIOError::new(ErrorSubject::Snapshot(None), verb, AnyError::new(error)).into()
}

/// Writes a snapshot of the state as it was when the builder was created.
pub(crate) struct Builder {
    state: State,
    snapshots: Snapshots,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    async fn build_snapshot(&mut self) -> Result<Snapshot, StorageError> {
        let kept = self.snapshots.keep(self.state.clone()).await.map_err(|e| failed(ErrorVerb::Write, &e))?;
        Ok(given(kept))
    }
}

fn given(kept: Kept) -> Snapshot {
    Snapshot { meta: kept.meta, snapshot: Box::new(kept.machine) }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Membership), StorageError> {
        Ok((self.applied, self.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Reply>, StorageError>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        if let Some(last) = entries.last() {
            let settled = self.unsynced.settled(last.log_id.index).await;
            settled.map_err(|error| StorageIOError::write_logs(AnyError::new(&error)))?;
        }
        Ok(self.apply_all(entries).await.map_err(|error| StorageIOError::read_state_machine(AnyError::new(&error)))?)
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        let snapshot_id = self.applied.map_or_else(|| "empty".into(), |id| format!("{}-{}", id.index, id.leader_id));
        let meta = SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone(), snapshot_id };
        Builder { state: State { meta, machine: self.machine.clone() }, snapshots: self.snapshots.clone() }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<SnapshotData>, StorageError> {
        self.snapshots.run(Snapshots::receiver).await.map(Box::new).map_err(|e| failed(ErrorVerb::Write, &e))
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: Box<SnapshotData>) -> Result<(), StorageError> {
        let received = Kept { meta: meta.clone(), machine: *snapshot };
        let read = self.snapshots.run(move |snapshots| snapshots.load(received)).await;
        let state = read.map_err(|e| failed(ErrorVerb::Read, &e))?.map_err(|e| failed(ErrorVerb::Read, &e))?;
        let machine = state.machine.clone();
        self.snapshots.keep(state).await.map_err(|e| failed(ErrorVerb::Write, &e))?;
        let before = (std::mem::replace(&mut self.machine, machine.clone()), self.shared.publish(machine));
        // Dropping a large state is slow, so do it on a blocking thread.
        let dropped = self.snapshots.run(move |_| drop(before)).await;
        dropped.map_err(|e| failed(ErrorVerb::Write, &e))?;
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        let index = meta.last_log_id.map_or(0, |id| id.index);
        self.erasures.note_state(&self.machine, index);
        self.observer.restored(&self.machine, index);
        self.reached.reached(index);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, StorageError> {
        let wrong = match self.snapshots.run(Snapshots::newest).await {
            Ok(Ok((kept, wrong))) if wrong.is_empty() => return Ok(kept.map(given)),
            Ok(Ok((_, wrong))) => wrong.join("; "),
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        // An older snapshot may not reach the start of the log, so write a new one from the current state.
        tracing::warn!(%wrong, "the newest snapshot is unreadable; writing a new one");
        let state = self.get_snapshot_builder().await.state;
        let written = self.snapshots.run(move |snapshots| {
            snapshots.write(&state).or_else(|error| {
                // The follower needs the data, not the file. Do not retry, because no entry is applied until this call
                // returns.
                tracing::warn!(%error, "failed to write a snapshot; sending it from memory");
                let mut machine = SnapshotData::in_memory(Vec::new());
                state.machine.write_snapshot(&mut machine)?;
                machine.rewind();
                Ok::<_, io::Error>(Kept { meta: state.meta, machine })
            })
        });
        let kept = written.await.map_err(|e| failed(ErrorVerb::Write, &e))?.map_err(|e| failed(ErrorVerb::Read, &e))?;
        Ok(Some(given(kept)))
    }
}

//~ fate>last_proposal vital>critical_task reached>applied_index kept>stored given>to_raft_snapshot failed>snapshot_error Builder>SnapshotWriter settled>durable
