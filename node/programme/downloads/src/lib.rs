//! Fetches tracks from URLs and podcast feeds, and replaces their audio in the library.
//!
//! Read [`Downloads`] first. The leader's `scheduler` decides when to `check` a URL, and `source` follows the URL to a
//! file. The settings and the state are in the replicated store: see [`autoradio_machine::library::Download`].

mod check;
mod client;
mod error;
mod rules;
mod scheduler;
mod source;

use std::{collections::BTreeMap, sync::Arc};

use autoradio_files::Locked;
use autoradio_library::Library;
use autoradio_machine::{UniqueId, library::Download};
use futures_util::{
    FutureExt,
    future::{self, BoxFuture},
};
use tokio::sync::Semaphore;
use tokio_util::{
    sync::{CancellationToken, DropGuard},
    task::TaskTracker,
};

pub use self::{
    error::DownloadError,
    rules::staleness::{Freshness, StaleAiring, freshness},
};

/// The most checks that a node runs at a time. A few slow servers must not hold up the others.
const CHECKS_MAX: usize = 16;

/// The result of a check. It is also stored in the download's state, if the cluster accepts changes.
pub type Outcome = Result<(), Arc<DownloadError>>;

/// What a check fetches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Only a file that the server or the feed reports as new.
    Changes,
    /// The file in any case, because a publisher may have replaced it without a sign.
    Everything,
}

/// The downloads, as seen from one node. Cheap to clone.
#[derive(Clone)]
pub struct Downloads(Arc<Shared>);

struct Shared {
    library: Library,
    tasks: TaskTracker,
    stop: CancellationToken,
    turns: Semaphore,
    running: Locked<BTreeMap<UniqueId, RunningCheck>>,
}

/// A check on this node. Dropping it stops the check.
struct RunningCheck {
    download: Download,
    outcome: future::Shared<BoxFuture<'static, Outcome>>,
    /// Cancelled when the check ends.
    token: CancellationToken,
    _stop: DropGuard,
}

/// Whether two versions of a download fetch the same thing.
fn has_same_source(one: &Download, other: &Download) -> bool {
    one.url == other.url && one.allow_private == other.allow_private
}

impl Downloads {
    /// Creates the handle. It does no IO. `stop` ends the checks.
    #[must_use]
    pub fn new(library: Library, tasks: TaskTracker, stop: CancellationToken) -> Self {
        Self(Arc::new(Shared { library, tasks, stop, turns: Semaphore::new(CHECKS_MAX), running: Locked::default() }))
    }

    /// Starts the task that checks the downloads while this node is the leader.
    pub fn start(&self) {
        self.0.library.context().supervisor.supervise("downloads", self.clone(), |downloads, stop| {
            Box::pin(async move {
                stop.run_until_cancelled(scheduler::run(downloads)).await;
            })
        });
    }

    /// Checks a download's URL on this node, or joins the check that runs. It continues if the future is dropped.
    pub fn check(&self, id: UniqueId, download: &Download, scope: Scope) -> BoxFuture<'static, Outcome> {
        let outcome = self.0.running.with(|running| {
            running.retain(|other, it| {
                !it.token.is_cancelled() && (*other != id || has_same_source(&it.download, download))
            });
            running.entry(id).or_insert_with(|| self.spawn_check(id, download, scope)).outcome.clone()
        });
        Box::pin(outcome)
    }

    fn spawn_check(&self, id: UniqueId, download: &Download, scope: Scope) -> RunningCheck {
        let (shared, token) = (self.0.clone(), self.0.stop.child_token());
        let (own_download, own_token) = (download.clone(), token.clone());
        let task = self.0.tasks.spawn(async move {
            let _ended = own_token.clone().drop_guard();
            let check = async {
                // Every check ahead has timeouts of its own, and the semaphore is never closed.
                let _turn = shared.turns.acquire().await;
                Box::pin(check::run(&shared.library, id, &own_download, scope)).await
            };
            own_token.run_until_cancelled(check).await
        });
        let outcome = async { task.await.ok().flatten().unwrap_or(Err(DownloadError::Stopped)).map_err(Arc::new) };
        RunningCheck {
            download: download.clone(),
            outcome: outcome.boxed().shared(),
            token: token.clone(),
            _stop: token.drop_guard(),
        }
    }
}
