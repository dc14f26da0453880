//! Runs one feed to the local Icecast for each mount that is live on this node.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use autoradio_machine::MountName;
use autoradio_runtime::watched::WatchReceiverExt;
use tokio::{sync::watch, task::JoinHandle, time::timeout};
use tokio_util::sync::CancellationToken;

use super::feed::{Tap, Target, feed};
use crate::rules::layout::feed_path;

/// How often to check whether a feed to Icecast has ended and must be restarted because its mount is live again.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// Keeps one feed running for each mount in `live` until `stop` is cancelled. At most `places` feeds run at once. `tap`
/// opens a mount's log; if `tap` returns `None`, the mount is retried later.
pub(super) async fn run<T: Tap + 'static>(
    target: &Target,
    places: usize,
    live: &mut watch::Receiver<BTreeSet<MountName>>,
    tap: &(impl Fn(&MountName) -> Option<T> + Sync),
    stop: CancellationToken,
) {
    // Feeds end with this task, however it ends.
    let all = stop.child_token();
    let _ended = all.clone().drop_guard();
    let mut feeds: BTreeMap<MountName, (CancellationToken, JoinHandle<()>)> = BTreeMap::new();
    let mut full = false;
    loop {
        let wanted = live.latest();
        feeds.retain(|name, (stop, task)| {
            // Removing a finished feed lets it restart below.
            let keep = wanted.contains(name) && !task.is_finished();
            if !keep {
                stop.cancel();
            }
            keep
        });
        let was_full = std::mem::replace(&mut full, wanted.len() > places);
        if full && !was_full {
            tracing::warn!(
                places,
                "more mounts are live than can be forwarded to the local Icecast; some are not available there"
            );
        }
        for name in wanted {
            if feeds.contains_key(&name) || feeds.len() >= places {
                continue;
            }
            let Some(tap) = tap(&name) else { continue };
            let stop = all.child_token();
            let task = tokio::spawn(feed(feed_path(&name), tap, target.clone(), stop.clone()));
            feeds.insert(name, (stop, task));
        }
        tokio::select! {
            changed = timeout(POLL_INTERVAL, live.changed()) => if matches!(changed, Ok(Err(_))) { break },
            () = stop.cancelled() => break,
        }
    }
    for (stop, task) in feeds.into_values() {
        stop.cancel();
        if let Err(error) = task.await {
            tracing::error!(%error, "a task that forwards a mount to the local Icecast panicked; this is a bug");
        }
    }
}
