//! Tracks how far this node's replicas lag behind, for its load report.

use std::{collections::BTreeMap, sync::Arc, time::Instant};

use autoradio_machine::{Catalog, NodeId};
use autoradio_placement::{
    ClusterView,
    deadline::millis,
    replication::readiness::{CatchUp, catch_up},
};
use tracing_mutex::stdsync::Mutex;

use super::MountLogs;

#[derive(Debug, Default)]
struct State {
    phase: Phase,
    lag_ms: BTreeMap<NodeId, u32>,
}

#[derive(Clone, Copy, Debug, Default)]
enum Phase {
    /// The node has just started, or is isolated.
    #[default]
    Away,
    CatchingUp(Instant),
    Current,
}

/// This node's catch-up phase and its replication lag per upstream. Clones share the state.
#[derive(Clone, Debug, Default)]
pub struct ReplicationState(Arc<Mutex<State>>);

impl ReplicationState {
    fn with<R>(&self, f: impl FnOnce(&mut State) -> R) -> R {
        f(&mut self.0.lock().expect("the replication state lock is not poisoned"))
    }

    /// For each upstream node, the worst lag among the logs copied from it, in milliseconds.
    #[must_use]
    pub fn lag_ms(&self) -> BTreeMap<NodeId, u32> {
        self.with(|state| state.lag_ms.clone())
    }

    pub(crate) fn set_lag_ms(&self, lag_ms: BTreeMap<NodeId, u32>) {
        self.with(|state| state.lag_ms = lag_ms);
    }
}

impl MountLogs {
    /// Whether the node still lacks the newest audio of a mount that it replicates, after a start or a partition. Call
    /// this once a second, starting when the catalog is up to date.
    #[must_use]
    pub fn is_catching_up(&self, view: &ClusterView, catalog: &Catalog) -> bool {
        let (phase, is_behind) = match self.replication().with(|state| state.phase) {
            // An isolated node reports its starved mounts instead.
            _ if self.isolation().is_isolated() => (Phase::Away, false),
            Phase::Current => return false,
            Phase::Away => self.evaluate(view, catalog, Instant::now()),
            Phase::CatchingUp(since) => self.evaluate(view, catalog, since),
        };
        self.replication().with(|state| state.phase = phase);
        is_behind
    }

    fn evaluate(&self, view: &ClusterView, catalog: &Catalog, since: Instant) -> (Phase, bool) {
        let is_current =
            |mount: &_| self.get(mount).is_some_and(|live| live.newest().is_some() && !live.is_behind(view));
        match catch_up(view, catalog, millis(since.elapsed()), is_current) {
            CatchUp::Done => (Phase::Current, false),
            state => (Phase::CatchingUp(since), state == CatchUp::Behind),
        }
    }
}
