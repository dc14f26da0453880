//! One job of this node: a transcoder and the leases of its outputs.
//!
//! Each output can end separately. liquidsoap cannot drop an output while it runs, so an output that was edited,
//! deleted or taken over is *retired*: the node discards what liquidsoap sends for it, and the other outputs are not
//! interrupted.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use autoradio_machine::{Catalog, MountName, Transcode};
use autoradio_placement::{
    deadline::POLL_INTERVAL,
    failover::transcode::{Job, Lease, Vacancy, lease},
};
use autoradio_stream::ingest::Ingest;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::{leases, run::run};
use crate::Context;

/// A job ends when its source has been gone this long. An idle transcoder wastes memory, and starting it again takes
/// less than a second.
const SOURCE_GONE_MAX: Duration = Duration::from_secs(60);

/// The state that a job's task shares with the reconciler.
pub(super) struct Outputs {
    pub(super) source: MountName,
    all: BTreeMap<MountName, Output>,
    /// Ends the job, and retires all its outputs.
    pub(super) stop: CancellationToken,
}

struct Output {
    settings: Transcode,
    retired: CancellationToken,
    /// Set once this output has been stopped and its lease released. From then on, another job may transcode the mount.
    is_released: AtomicBool,
}

impl Outputs {
    pub(super) fn new(job: &Job, stop: CancellationToken) -> Self {
        let output = |settings: &Transcode| Output {
            settings: settings.clone(),
            retired: stop.child_token(),
            is_released: AtomicBool::new(false),
        };
        let all = job.outputs.iter().map(|(name, settings)| (name.clone(), output(settings))).collect();
        Self { source: job.source.clone(), all, stop }
    }

    fn active(&self) -> impl Iterator<Item = (&MountName, &Output)> {
        self.all.iter().filter(|(_, output)| !output.retired.is_cancelled())
    }

    /// The job without its retired outputs.
    pub(super) fn job(&self) -> Job {
        let outputs = self.active().map(|(name, output)| (name.clone(), output.settings.clone())).collect();
        Job { source: self.source.clone(), outputs }
    }

    /// For each output, the token that is cancelled when it is retired.
    pub(super) fn tokens(&self) -> BTreeMap<MountName, CancellationToken> {
        self.all.iter().map(|(name, output)| (name.clone(), output.retired.clone())).collect()
    }

    /// The mounts that no other job of this node may take.
    pub(super) fn reserved(&self) -> Vec<&MountName> {
        self.all
            .iter()
            .filter(|(_, output)| !output.is_released.load(Ordering::Acquire))
            .map(|(name, _)| name)
            .collect()
    }

    /// Releases the leases of the outputs that were retired since the last call.
    async fn release_retired(&self, ctx: &Context) {
        let is_due = |output: &Output| output.retired.is_cancelled() && !output.is_released.load(Ordering::Acquire);
        let due: Vec<_> = self.all.iter().filter(|(_, output)| is_due(output)).collect();
        let names = due.iter().map(|(name, _)| *name).collect();
        leases::release(ctx, names).await;
        due.iter().for_each(|(_, output)| output.is_released.store(true, Ordering::Release));
    }
}

/// Why the transcoder cannot run a job on this node.
pub(super) struct Failure {
    /// The job, with the outputs that it had when the transcoder failed.
    pub(super) job: Job,
    pub(super) why: String,
    /// How long this node leaves the job to other nodes.
    pub(super) retry_after: Duration,
}

/// Acquires the leases, and transcodes until no output is left. `stored` is the catalog from the time when the mounts
/// were found to need a transcoder.
///
/// # Errors
/// The transcoder has stalled, or exited several times in a row.
pub(super) async fn work(
    ctx: &Context,
    ingest: &Ingest,
    vacancy: &Vacancy,
    stored: &Catalog,
    outputs: &Outputs,
) -> Result<(), Failure> {
    if !leases::acquire(ctx, vacancy, stored).await {
        return Ok(());
    }
    retire_outdated(ctx, outputs);
    let names = outputs.active().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(", ");
    tracing::info!(source = %outputs.source, outputs = names, "transcoding");
    let transcode = async {
        let ended = run(ctx, ingest, outputs).await;
        outputs.stop.cancel();
        ended
    };
    let (ended, _, ()) =
        tokio::join!(transcode, outputs.stop.run_until_cancelled(watch(ctx, outputs)), maintain_leases(ctx, outputs));
    // Release the leases only after the transcoder has exited, so that two processes never transcode the same mount at
    // once.
    outputs.release_retired(ctx).await;
    tracing::info!(source = %outputs.source, outputs = names, "transcoding has ended on this node");
    ended
}

/// Watches the catalog and removes outputs from the job as the catalog changes. Ends the job when it has no outputs
/// left or its source is gone.
async fn watch(ctx: &Context, outputs: &Outputs) {
    let (mut catalogs, mut source_seen) = (ctx.raft.watch_catalog(), Instant::now());
    while !matches!(timeout(POLL_INTERVAL, catalogs.changed()).await, Ok(Err(_))) {
        if ctx.raft.catalog().origins.contains_key(&outputs.source) {
            source_seen = Instant::now();
        }
        if source_seen.elapsed() >= SOURCE_GONE_MAX {
            break;
        }
        retire_outdated(ctx, outputs);
    }
    outputs.stop.cancel();
}

fn retire_outdated(ctx: &Context, outputs: &Outputs) {
    let catalog = ctx.raft.catalog();
    let is_outdated = |name, output: &Output| match lease(&catalog, ctx.raft.node_id(), name, &output.settings) {
        Lease::Held => false,
        // The node's own lease ran out, for example during a partition, and no other node has taken the mount.
        Lease::Expired => {
            leases::report(ctx, name, catalog.revision);
            false
        }
        Lease::Lost => true,
    };
    let outdated: Vec<_> = outputs.active().filter(|(name, output)| is_outdated(name, output)).collect();
    if outdated.len() == outputs.active().count() {
        return outputs.stop.cancel();
    }
    for (name, output) in outdated {
        tracing::info!(mount = %name, "stopped transcoding the mount: it was edited, deleted or taken over by another node");
        output.retired.cancel();
    }
}

/// Writes provisional leases to the store and releases the leases of retired outputs, until the job stops. A write in
/// flight is never cancelled, so its result is known when the job releases its leases at the end.
async fn maintain_leases(ctx: &Context, outputs: &Outputs) {
    while outputs.stop.run_until_cancelled(sleep(POLL_INTERVAL)).await.is_some() && !outputs.stop.is_cancelled() {
        outputs.release_retired(ctx).await;
        let active = outputs.active().map(|(name, _)| name).collect();
        leases::store_provisional(ctx, active).await;
    }
}
