//! A panic inside the consensus must stop it visibly. Otherwise the node would remain a leader that applies nothing.

use std::{
    collections::BTreeMap,
    io,
    ops::{Bound, ControlFlow},
    path::PathBuf,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use autoradio_machine::{Event, LogIndex, Machine, NodeId};
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_store::{
    BoxFuture, Cell, Consensus, Disk, Files, Identity, Observer, Options, Role, RpcKind, Storage, SyncCallback,
    Transport, TransportError, Tree, Visitor,
};
use bytes::Bytes;

use crate::{TIMEOUT, eventually, put};

type Cells = BTreeMap<(Tree, Vec<u8>), Vec<u8>>;

/// An in-memory disk, snapshot store, observer and transport. The disk and the observer can be made to panic.
#[derive(Default)]
struct Mocks {
    cells: Mutex<Cells>,
    disk_panics: AtomicBool,
    observer_panics: AtomicBool,
}

impl Disk for Mocks {
    fn get(&self, tree: Tree, key: &[u8]) -> io::Result<Option<Vec<u8>>> {
        Ok(self.cells.lock().unwrap().get(&(tree, key.to_vec())).cloned())
    }

    fn scan(&self, tree: Tree, start: &[u8], end: &[u8], visit: &mut Visitor<'_>) -> io::Result<()> {
        let range = (Bound::Included((tree, start.to_vec())), Bound::Excluded((tree, end.to_vec())));
        let found: Vec<_> = self.cells.lock().unwrap().range(range).map(|(k, v)| (k.1.clone(), v.clone())).collect();
        for (key, value) in found {
            if visit(&key, &value)? == ControlFlow::Break(()) {
                break;
            }
        }
        Ok(())
    }

    fn last_key(&self, tree: Tree) -> io::Result<Option<Vec<u8>>> {
        Ok(self.cells.lock().unwrap().keys().rfind(|(of, _)| *of == tree).map(|(_, key)| key.clone()))
    }

    fn write(&self, tree: Tree, written: Vec<Cell>) -> io::Result<()> {
        assert!(!self.disk_panics.load(Ordering::SeqCst), "deliberate panic in the Raft task");
        let mut cells = self.cells.lock().unwrap();
        for (key, value) in written {
            match value {
                Some(value) => cells.insert((tree, key), value),
                None => cells.remove(&(tree, key)),
            };
        }
        Ok(())
    }

    fn sync(&self, done: SyncCallback) {
        done(Ok(()));
    }
}

impl Files for Mocks {
    fn folder(&self) -> PathBuf {
        "memory".into()
    }
    fn may_block(&self) -> bool {
        false
    }
    fn list(&self) -> io::Result<Vec<String>> {
        Ok(Vec::new())
    }
    fn read(&self, _: &str) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::NotFound.into())
    }
    fn replace(&self, _: &str, _: &[u8]) -> io::Result<()> {
        Ok(())
    }
    fn remove(&self, _: &str) -> io::Result<()> {
        Ok(())
    }
}

impl Observer for Mocks {
    fn applied(&self, _: &Machine, _: LogIndex, _: &[Event]) {
        assert!(!self.observer_panics.load(Ordering::SeqCst), "deliberate panic in the state machine task");
    }
    fn restored(&self, _: &Machine, _: LogIndex) {}
}

impl Transport for Mocks {
    fn call(
        &self,
        target: NodeId,
        _: String,
        _: RpcKind,
        _: Bytes,
        timeout: Duration,
    ) -> BoxFuture<'_, Result<Bytes, TransportError>> {
        Box::pin(async move { Err(TransportError::Timeout { target, timeout }) })
    }
}

/// Starts a single-node cluster and waits until it accepts writes.
async fn leader() -> (Consensus, Arc<Mocks>) {
    let mocks = Arc::new(Mocks::default());
    let identity = Identity { cluster_id: 1, node_id: 1 };
    let storage = Storage { disk: mocks.clone(), files: mocks.clone() };
    let node = Consensus::start(Options::new("memory".into()), identity, storage, mocks.clone(), mocks.clone());
    let node = node.await.unwrap();
    node.bootstrap([(1, "http://host1:2380".to_owned())].into()).await.unwrap();
    eventually("a leader", || async { node.propose(&put("key", "value"), TIMEOUT).await.ok() }).await;
    (node, mocks)
}

/// Proposes a command, and asserts that the consensus stops with `reason` and gives up leadership.
async fn assert_stops(node: &Consensus, reason: &str) {
    let mut status = node.watch_status();
    let command = put("key", "value");
    let proposed = node.propose(&command, Duration::from_secs(1));
    let stopped = tokio::time::timeout(TIMEOUT, status.until(|status| status.fatal.is_some()));
    let (proposed, stopped) = tokio::join!(proposed, stopped);
    assert!(proposed.is_err());
    let stopped = stopped.expect("the status changes in time").expect("the final status has a fatal error");
    assert!(stopped.fatal.as_deref().is_some_and(|fatal| fatal.contains(reason)), "{stopped:?}");
    for status in [stopped, node.status()] {
        assert!(status.role != Role::Leader && status.leader.is_none() && status.fatal.is_some(), "{status:?}");
    }
    assert!(!node.leads());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn panic_in_raft_task_stops_the_consensus() {
    let (node, mocks) = leader().await;
    mocks.disk_panics.store(true, Ordering::SeqCst);
    assert_stops(&node, "without reporting an error").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn panic_in_apply_task_stops_the_consensus() {
    let (node, mocks) = leader().await;
    mocks.observer_panics.store(true, Ordering::SeqCst);
    assert_stops(&node, "applies committed entries").await;
}
