//! Adapts the state machine to openraft's `RaftStateMachine` trait.

use std::{io, sync::Arc};

use autoradio_machine::{Command, Event, LogIndex, Machine, Rules, changes_configuration};
use futures_util::{Stream, TryStreamExt};
use openraft::{
    EntryPayload, OptionalSend, RaftSnapshotBuilder,
    storage::{EntryResponder, RaftStateMachine},
    type_config::alias::SnapshotMetaOf,
};

use crate::{
    Observer,
    applied::AppliedIndex,
    critical_tasks::CriticalTask,
    erasure::Erasures,
    last_proposal::LastProposal,
    log::LogStore,
    shared::SharedMachine,
    snapshot::{SnapshotState, Snapshots, StoredSnapshot},
    snapshot_data::SnapshotData,
    types::{Entry, LogId, Membership, Outcome, Reply, Snapshot, SnapshotMeta, TypeConfig},
    unsynced_appends::UnsyncedAppends,
    version_too_old::VersionGuard,
};

/// The state machine, together with the metadata that openraft needs.
pub(crate) struct StateMachine {
    machine: Machine,
    /// The copy that readers see. It is updated only after a whole batch of entries.
    shared: SharedMachine,
    applied: Option<LogId>,
    applied_index: AppliedIndex,
    membership: Membership,
    snapshots: Snapshots,
    observer: Arc<dyn Observer>,
    log: LogStore,
    unsynced: UnsyncedAppends,
    last_proposal: LastProposal,
    erasures: Erasures,
    pub(crate) outdated: VersionGuard,
    /// Reports a panic in the openraft task that owns this state machine.
    pub(crate) critical_task: Option<CriticalTask>,
}

impl StateMachine {
    pub(crate) fn new(
        stored: Option<(SnapshotMeta, Machine)>,
        snapshots: Snapshots,
        observer: Arc<dyn Observer>,
        log: LogStore,
        outdated: VersionGuard,
    ) -> Self {
        let (meta, machine) = stored.unwrap_or_default();
        let index = meta.last_log_id.map_or(0, |id| id.index);
        observer.restored(&machine, index);
        let applied_index = AppliedIndex::default();
        applied_index.advance_to(index);
        let erasures = Erasures::default();
        erasures.schedule_for_state(&machine, index);
        Self {
            shared: SharedMachine::new(machine.clone()),
            machine,
            applied: meta.last_log_id,
            applied_index,
            membership: meta.last_membership,
            snapshots,
            observer,
            unsynced: log.unsynced(),
            last_proposal: log.last_proposal(),
            log,
            erasures,
            outdated,
            critical_task: None,
        }
    }

    pub(crate) fn machine(&self) -> SharedMachine {
        self.shared.clone()
    }

    /// A handle for waiting until an index is applied.
    pub(crate) fn applied_index(&self) -> AppliedIndex {
        self.applied_index.clone()
    }

    pub(crate) fn last_applied(&self) -> Option<LogId> {
        self.applied
    }

    /// Tracks the log entries that erased the content of uploaded files.
    pub(crate) fn erasures(&self) -> Erasures {
        self.erasures.clone()
    }

    /// Applies one command, and moves any new file content from memory to disk. Fails if file content could not be
    /// read. The command's result might then differ from the result on other nodes, so it must not be published.
    fn apply_command(
        &mut self,
        rules: Rules,
        index: LogIndex,
        command: &Command,
        events: &mut Vec<Event>,
    ) -> io::Result<Outcome> {
        let level = self.machine.level();
        let applied = self.machine.apply_with_rules(rules, index, command);
        self.snapshots.content.check()?;
        self.machine.offload_content(&applied.events, &self.snapshots.content);
        if self.machine.erased_content(&applied.events) {
            self.erasures.schedule(index);
        } else if self.machine.level() != level {
            self.erasures.schedule_for_state(&self.machine, index);
        }
        events.extend(applied.events);
        Ok(Outcome { revision: applied.revision, result: applied.result })
    }

    /// Applies entries until an entry needs a newer release. From then on, the state stays unchanged until the node is
    /// upgraded. The remaining entries are still reported as applied, because openraft treats any error as fatal.
    pub(crate) async fn apply_all(&mut self, entries: Vec<Entry>) -> io::Result<Vec<Reply>> {
        let (mut replies, mut events, mut index) = (Vec::with_capacity(entries.len()), Vec::new(), 0);
        let (all, level) = (entries.len(), self.machine.level());
        if let Err(reason) = self.outdated.check(&self.machine) {
            self.outdated.set(reason);
        }
        for entry in entries {
            self.last_proposal.on_commit(entry.log_id);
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
        // Sync the commit mark before a configuration change becomes visible, so that the node still has the change if
        // it restarts without a majority. See invariant 5 (`docs/architecture.md`).
        if self.machine.level() != level || events.iter().any(changes_configuration) {
            self.log.sync_committed().await?;
        }
        if !replies.is_empty() {
            self.shared.publish(self.machine.clone());
            self.observer.applied(&self.machine, index, &events);
            self.applied_index.advance_to(index);
        }
        replies.resize_with(all, || Reply(Vec::new()));
        Ok(replies)
    }
}

/// Writes a snapshot of the state as it was when the builder was created.
pub(crate) struct SnapshotWriter {
    state: SnapshotState,
    snapshots: Snapshots,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotWriter {
    type SnapshotData = StoredSnapshot;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        Ok(self.snapshots.write_with_retry(self.state.clone()).await?.into_raft_snapshot())
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = StoredSnapshot;
    type SnapshotBuilder = SnapshotWriter;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        Ok((self.applied, self.membership.clone()))
    }

    /// Responds only after the whole batch is visible to readers.
    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let (entries, responders): (Vec<Entry>, Vec<_>) = entries.try_collect().await?;
        if let Some(last) = entries.last() {
            self.unsynced.wait_durable(last.log_id.index).await?;
        }
        for (reply, responder) in self.apply_all(entries).await?.into_iter().zip(responders) {
            if let Some(responder) = responder {
                responder.send(reply);
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotWriter {
        let snapshot_id = self.applied.map_or_else(|| "empty".into(), |id| format!("{}-{}", id.index, id.leader_id));
        let meta = SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone(), snapshot_id };
        SnapshotWriter {
            state: SnapshotState { meta, machine: self.machine.clone() },
            snapshots: self.snapshots.clone(),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<TypeConfig>,
        received: StoredSnapshot,
    ) -> io::Result<()> {
        let state = self.snapshots.run(move |snapshots| snapshots.load(received)).await?.map_err(io::Error::other)?;
        let machine = state.machine.clone();
        self.snapshots.write_with_retry(state).await?;
        let before = (std::mem::replace(&mut self.machine, machine.clone()), self.shared.publish(machine));
        // Dropping a large state is slow, so do it on a blocking thread.
        self.snapshots.run(move |_| drop(before)).await?;
        self.applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        let index = meta.last_log_id.map_or(0, |id| id.index);
        self.erasures.schedule_for_state(&self.machine, index);
        self.observer.restored(&self.machine, index);
        self.applied_index.advance_to(index);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        let wrong = match self.snapshots.run(Snapshots::newest).await {
            Ok(Ok((stored, wrong))) if wrong.is_empty() => return Ok(stored.map(StoredSnapshot::into_raft_snapshot)),
            Ok(Ok((_, wrong))) => wrong.join("; "),
            Ok(Err(error)) => error.to_string(),
            Err(error) => error.to_string(),
        };
        // An older snapshot may not reach the start of the log, so write a new one from the current state.
        tracing::warn!(%wrong, "the newest snapshot is unreadable; writing a new one");
        let state = self.get_snapshot_builder().await.state;
        let written = self.snapshots.run(move |snapshots| {
            snapshots.write(&state).or_else(|error| {
                // Send the snapshot from memory, because the follower needs only the data. Do not retry the write,
                // because no entry is applied until this call returns.
                tracing::warn!(%error, "failed to write a snapshot; sending it from memory");
                let mut machine = SnapshotData::in_memory(Vec::new());
                state.machine.write_snapshot(&mut machine)?;
                machine.rewind();
                Ok::<_, io::Error>(StoredSnapshot { meta: state.meta, machine })
            })
        });
        Ok(Some(written.await??.into_raft_snapshot()))
    }
}
