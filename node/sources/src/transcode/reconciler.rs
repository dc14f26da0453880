//! Starts transcoding jobs. When it is this node's turn, it takes the transcoded mounts that no node is working on. All
//! waiting (for the store, another node or a process) happens in separate tasks, so one mount never delays another.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Instant,
};

use autoradio_machine::{Catalog, MountName, NodeId};
use autoradio_placement::{
    ClusterView,
    deadline::POLL_INTERVAL,
    failover::transcode::{Vacancy, claim_delay, vacancies},
};
use autoradio_runtime::problems::{Problem, Scope};
use autoradio_stream::{
    ingest::Ingest,
    mount_index::{Dependents, Mounts, changes},
};
use tokio::{
    task::JoinHandle,
    time::{MissedTickBehavior, interval},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{
    holders::Holders,
    job::{Failure, Outputs, work},
    leases,
    liquidsoap::RETRY_AFTER,
};
use crate::Context;

/// A task that runs a job, or releases leftover leases.
struct Task {
    outputs: Arc<Outputs>,
    handle: JoinHandle<Result<(), Failure>>,
    _stop: DropGuard,
}

#[derive(Default)]
struct Reconciler {
    /// The mounts that `outputs` was built from.
    mounts: Mounts,
    /// The transcoding mounts, by source.
    outputs: Dependents,
    tasks: Vec<Task>,
    holders: Holders,
    vacant_since: BTreeMap<MountName, Instant>,
    /// The mounts that shared a liquidsoap process that kept exiting. Any of them may be the cause, so each mount gets
    /// its own process until it is edited.
    isolated: BTreeSet<MountName>,
    /// The mounts whose dedicated process has failed, and when to retry each of them. Until then
    /// they are left to other nodes.
    failed: BTreeMap<MountName, (Instant, Problem)>,
}

/// Runs until `stop` is cancelled.
pub(super) async fn reconcile(ctx: &Context, ingest: &Ingest, stop: CancellationToken) {
    let mut catalogs = ctx.raft.watch_catalog();
    let mut tick = interval(POLL_INTERVAL);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut reconciler = Reconciler::default();
    loop {
        reconciler.index(&ctx.raft.catalog());
        tokio::select! {
            _ = tick.tick(), if !reconciler.is_idle() => {}
            () = reconciler.holders.probed() => {}
            changed = catalogs.changed() => if changed.is_err() { return },
            () = stop.cancelled() => break,
        }
        for task in std::mem::take(&mut reconciler.tasks) {
            if task.handle.is_finished() { reconciler.finish(ctx, task).await } else { reconciler.tasks.push(task) }
        }
        reconciler.fill_vacancies(ctx, ingest, &stop);
    }
    for task in std::mem::take(&mut reconciler.tasks) {
        reconciler.finish(ctx, task).await;
    }
}

impl Reconciler {
    fn index(&mut self, catalog: &Catalog) {
        for change in changes(&self.mounts, &catalog.mounts) {
            self.outputs.update(&change, |mount| mount.transcode.as_ref().map(|transcode| &transcode.source));
            if change.old.map(|mount| &mount.transcode) != change.new.map(|mount| &mount.transcode) {
                self.isolated.remove(change.name);
                self.failed.remove(change.name);
            }
        }
        self.mounts = catalog.mounts.clone();
    }

    /// Whether there is nothing to do until the store changes.
    fn is_idle(&self) -> bool {
        self.tasks.is_empty() && self.outputs.is_empty()
    }

    /// Whether any mount that is a transcoding input has a claim or a log. If none does, there is no need to search for
    /// transcoding mounts that lack a transcoder.
    fn has_input(&self, view: &ClusterView) -> bool {
        let logs = view.loads.values().flat_map(|report| report.load.mounts.keys());
        view.catalog.origins.keys().chain(logs).any(|name| self.outputs.of(name).next().is_some())
    }

    /// Waits for a task that has ended or was cancelled, and records a failure.
    async fn finish(&mut self, ctx: &Context, task: Task) {
        let Failure { job, why, retry_after } = match task.handle.await {
            Ok(Ok(())) => return,
            Ok(Err(failure)) => failure,
            Err(error) => {
                leases::release(ctx, task.outputs.reserved()).await;
                Failure { job: task.outputs.job(), why: error.to_string(), retry_after: RETRY_AFTER }
            }
        };
        self.isolated.extend(job.outputs.keys().cloned());
        if job.outputs.len() > 1 {
            return tracing::warn!(source = %job.source, %why, "liquidsoap keeps exiting; starting a separate process for each output");
        }
        for mount in job.outputs.into_keys() {
            let problem =
                ctx.problems.raise(Scope::Mount(mount.clone()), &format!("cannot transcode {mount} here: {why}"));
            self.failed.insert(mount, (Instant::now() + retry_after, problem));
        }
    }

    fn fill_vacancies(&mut self, ctx: &Context, ingest: &Ingest, stop: &CancellationToken) {
        // After a start, another node may hold a provisional lease that it has not reported yet.
        let is_informed = ctx.raft.claims().is_mostly_informed();
        // Read `stored` first. If a lease is stored between the two reads, the comparison with `stored` then fails. The
        // view's own catalog is replaced, because it may be older than both reads.
        let stored = ctx.raft.claims().stored();
        let view = ClusterView { catalog: ctx.raft.catalog(), ..ClusterView::clone(&ctx.view.now()) };
        self.holders.poll(ingest.claims(), &view);
        self.index(&view.catalog);
        self.failed.retain(|_, (retry_at, _)| *retry_at > Instant::now());
        let reserved: BTreeSet<&MountName> = self.tasks.iter().flat_map(|task| task.outputs.reserved()).collect();
        // A lease of this node without a job is left over from before a restart, or could not be released.
        let is_vacant = |name: &MountName, holder: Option<NodeId>| match holder {
            _ if reserved.contains(name) => false,
            Some(node) if node == view.me => true,
            _ if self.failed.contains_key(name) => false,
            holder => holder.is_none_or(|node| self.holders.is_gone(&view, node)),
        };
        // ffmpeg runs once for each output, so a shared job would only let one failure interrupt the others.
        let uses_ffmpeg = view.loads.get(&view.me).is_some_and(|report| report.load.transcoder.uses_ffmpeg);
        let is_isolated = |name: &MountName| uses_ffmpeg || self.isolated.contains(name);
        let vacant =
            if is_informed && self.has_input(&view) { vacancies(&view, is_vacant, is_isolated) } else { Vec::new() };
        let before = std::mem::take(&mut self.vacant_since);
        for vacancy in vacant {
            let names = || vacancy.job.outputs.keys();
            let wait = claim_delay(&view, &vacancy).filter(|_| !names().any(|name| self.failed.contains_key(name)));
            let since = names().filter_map(|name| before.get(name)).min().copied().unwrap_or_else(Instant::now);
            let is_own = |name| view.catalog.transcoders.get(name).is_some_and(|lease| lease.node == view.me);
            match wait {
                Some(wait) if since.elapsed() >= wait => self.spawn(ctx, ingest, vacancy, Some(stored.clone()), stop),
                // This node cannot run the job, so it releases its leases. Other nodes never take a lease from a node
                // that is alive.
                None if names().any(is_own) && ctx.raft.has_majority() => self.spawn(ctx, ingest, vacancy, None, stop),
                _ => self.vacant_since.extend(names().map(|name| (name.clone(), since))),
            }
        }
    }

    /// Spawns a task for a transcoding job that no node is running. If `stored` is given, the task runs the job.
    /// Otherwise the task only releases this node's leases on the job's mounts.
    fn spawn(
        &mut self,
        ctx: &Context,
        ingest: &Ingest,
        vacancy: Vacancy,
        stored: Option<Catalog>,
        stop: &CancellationToken,
    ) {
        let stop = stop.child_token();
        let outputs = Arc::new(Outputs::new(&vacancy.job, stop.clone()));
        let (own_ctx, ingest, own_outputs) = (ctx.clone(), ingest.clone(), outputs.clone());
        let handle = ctx.tasks.spawn(async move {
            if let Some(stored) = stored {
                return work(&own_ctx, &ingest, &vacancy, &stored, &own_outputs).await;
            }
            leases::release(&own_ctx, own_outputs.reserved()).await;
            Ok(())
        });
        self.tasks.push(Task { outputs, handle, _stop: stop.drop_guard() });
    }
}
