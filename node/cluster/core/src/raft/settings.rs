//! Initialises the cluster settings in the store. A new cluster stores its settings when it is created.
//! A cluster created by an earlier version has no stored settings. The first leader whose options include cluster
//! settings then stores those values.

use std::time::Duration;

use autoradio_machine::{Command, Compare, CompareResult, CompareTarget, Op, PutRequest, Settings, TxnRequest};
use autoradio_placement::settings::{differences, not_stored};
use autoradio_runtime::backoff::Backoff;
use autoradio_runtime::watched::WatchReceiverExt;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use super::{RaftError, RaftHandle};

/// How long a leader waits before it stores missing settings. This gives the node that creates the cluster time to
/// store its settings first.
const BOOTSTRAP_GRACE: Duration = Duration::from_secs(1);

/// Stores settings that have never been set. Writes nothing if any of them has been set in the meantime.
pub fn init_settings<'a>(raft: &'a RaftHandle, settings: &'a Settings) -> BoxFuture<'a, Result<(), RaftError>> {
    Box::pin(async move {
        let is_new = |key: Bytes| Compare {
            key,
            range_end: Bytes::new(),
            result: CompareResult::Equal,
            target: CompareTarget::Create(0),
        };
        let put = |key: Bytes, text: &String| {
            Op::Put(PutRequest { key, value: Bytes::from(text.clone()), ..PutRequest::default() })
        };
        let txn = TxnRequest {
            compare: settings.keys().map(|setting| is_new(setting.key())).collect(),
            success: settings.iter().map(|(setting, text)| put(setting.key(), text)).collect(),
            failure: vec![],
        };
        // These settings are part of forming the cluster, so they do not wait for its feature level.
        raft.propose_admitted(&Command::Txn(txn)).await.map(drop)
    })
}

/// Runs until `stop` is cancelled, and warns about options that differ from the stored cluster settings. On the leader,
/// it also initializes unset settings from the options.
pub fn reconcile_settings(raft: RaftHandle, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let (mut catalog, mut status) = (raft.watch_catalog(), raft.watch_status());
        let mut backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(30));
        let (mut logged, mut grace_elapsed) = (Vec::new(), false);
        loop {
            let stored = catalog.latest().settings;
            let differing = differences(&stored, raft.configured_settings());
            for difference in differing.iter().filter(|difference| !logged.contains(*difference)) {
                tracing::warn!("{difference}");
            }
            logged = differing;
            let open = not_stored(&stored, raft.configured_settings());
            // The node that creates the cluster stores all settings, so wait until the cluster exists.
            let is_initialised = raft.read(|machine| machine.cluster_id()).is_some();
            if !open.is_empty() && is_initialised && raft.is_leader() {
                if !std::mem::replace(&mut grace_elapsed, true) {
                    if stop.run_until_cancelled(tokio::time::sleep(BOOTSTRAP_GRACE)).await.is_none() {
                        return;
                    }
                    continue;
                }
                let Some(done) = stop.run_until_cancelled(init_settings(&raft, &open)).await else { return };
                match done {
                    Ok(()) => {
                        tracing::info!(
                            ?open,
                            "stored this node's options as cluster settings; see radioctl cluster show"
                        );
                        backoff.reset();
                    }
                    Err(error) => {
                        tracing::warn!(%error, "cannot store the cluster settings; retrying")
                    }
                }
                if stop.run_until_cancelled(tokio::time::sleep(backoff.next_delay())).await.is_none() {
                    return;
                }
                continue;
            }
            let awaits_leadership = !open.is_empty() && !raft.is_leader();
            tokio::select! {
                () = stop.cancelled() => return,
                Ok(()) = catalog.changed() => {}
                Ok(_) = status.until(|status| status.leader == Some(status.node_id)), if awaits_leadership => {}
            }
        }
    })
}
