//! Which transcoding mounts this node makes: claimed while nobody does, and let go when somebody changes them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use autoradio_machine::{Catalog, MountName, NodeId, Revision};
use autoradio_policy::{
    ClusterView,
    takeover::HolderAnswer,
    transcode::{Job, OUTPUTS_MAX, is_gone, vacancies, wait},
};
use tokio::{
    task::JoinHandle,
    time::{MissedTickBehavior, interval},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{
    claim::{claim, give_back, release},
    run::run,
};
use crate::{
    context::Context,
    mount_index::{Dependents, Mounts, changes},
    origin::Claims,
};

/// How often it is looked.
const EVERY: Duration = Duration::from_millis(250);
/// A node whose report is so late is asked whether it lives; reports come once a second.
const LATE_MS: u64 = 1_300;
/// A job whose source is gone for so long ends: it takes memory, and starts within a second.
const SOURCE_GONE_MAX: Duration = Duration::from_secs(60);
/// What ended here again and again is left to other nodes for so long.
const UNABLE_FOR: Duration = Duration::from_secs(60);

/// A job of this node.
struct Held {
    job: Job,
    revision: Revision,
    /// Since when its source is gone.
    gone_since: Option<Instant>,
    stop: DropGuard,
    /// Whether its claims are not given back when it ends.
    keeps_claims: Arc<AtomicBool>,
    /// Ends with why it cannot be done here.
    task: JoinHandle<Result<(), String>>,
}

/// What the keeper knows.
#[derive(Default)]
struct Keeper {
    /// The mounts that `outputs` was built from.
    mounts: Mounts,
    /// The transcoding mounts, by source.
    outputs: Dependents,
    held: Vec<Held>,
    /// Jobs that are to end, until they have.
    ending: Vec<(Job, JoinHandle<Result<(), String>>)>,
    vacant_since: BTreeMap<MountName, Instant>,
    /// Nodes that have mounts and do not answer, since when they are asked.
    silent_since: BTreeMap<NodeId, Duration>,
    /// By source, until when this node tries it no more.
    unable: BTreeMap<MountName, Instant>,
}

/// Keeps looking until `stop`.
pub(super) async fn reconcile(claims: &Claims, stop: CancellationToken) {
    let ctx = claims.context();
    let mut catalogs = ctx.raft.watch_catalog();
    let mut tick = interval(EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut keeper = Keeper::default();
    loop {
        keeper.index(&ctx.raft.catalog());
        tokio::select! {
            _ = tick.tick(), if !keeper.is_idle() => {}
            changed = catalogs.changed() => if changed.is_err() { return },
            () = stop.cancelled() => return keeper.end().await,
        }
        keeper.look_after(ctx).await;
        keeper.take_on(claims, &stop).await;
    }
}

impl Keeper {
    fn index(&mut self, catalog: &Catalog) {
        for change in changes(&self.mounts, &catalog.mounts) {
            self.outputs.update(&change, |mount| mount.transcode.as_ref().map(|made| &made.source));
        }
        self.mounts = catalog.mounts.clone();
    }

    /// Whether there is nothing to do until the store changes.
    fn is_idle(&self) -> bool {
        self.held.is_empty() && self.ending.is_empty() && self.outputs.is_empty()
    }

    /// Whether the source of any transcoding mount has a claim or a log. If not, the mounts need not be searched for vacancies.
    fn has_input(&self, view: &ClusterView) -> bool {
        let logs = view.loads.values().flat_map(|heard| heard.load.mounts.keys());
        view.catalog.origins.keys().chain(logs).any(|name| self.outputs.of(name).next().is_some())
    }

    /// Ends what is not to go on.
    async fn look_after(&mut self, ctx: &Context) {
        let catalog = ctx.raft.catalog();
        let mut ended = Vec::new();
        for mut held in std::mem::take(&mut self.held) {
            if held.task.is_finished() {
                ended.push(held);
                continue;
            }
            held.gone_since = match catalog.origins.contains_key(&held.job.source) {
                true => None,
                false => held.gone_since.or(Some(Instant::now())),
            };
            let is_gone = held.gone_since.is_some_and(|since| since.elapsed() >= SOURCE_GONE_MAX);
            if !is_gone && held.stands(&catalog, ctx.raft.node_id()) {
                self.held.push(held);
            } else {
                self.end_one(held);
            }
        }
        for held in ended {
            let why = match held.task.await {
                Ok(Ok(())) => continue,
                Ok(Err(why)) => why,
                Err(error) => error.to_string(),
            };
            let mounts = held.job.outputs.keys().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            tracing::warn!(%mounts, %why, "transcoding is left to other nodes: it ended again and again here");
            ctx.transcoders.tell(|told| told.problem = format!("{mounts} cannot be made here: liquidsoap {why}"));
            self.unable.insert(held.job.source, Instant::now() + UNABLE_FOR);
        }
        self.ending.retain(|(_, task)| !task.is_finished());
        self.unable.retain(|_, until| *until > Instant::now());
        if self.unable.is_empty() && !ctx.transcoders.load().problem.is_empty() {
            ctx.transcoders.tell(|told| told.problem.clear());
        }
    }

    /// Takes on what nobody makes, if it is this node's turn.
    async fn take_on(&mut self, claims: &Claims, stop: &CancellationToken) {
        let ctx = claims.context();
        // Not the view's own, which may be older than what was claimed a moment ago.
        let catalog = ctx.raft.catalog();
        let view = ClusterView { catalog: catalog.clone(), ..ClusterView::clone(&ctx.view.now()) };
        let gone = self.gone(claims, &view, &catalog).await;
        self.index(&catalog);
        let jobs = self.held.iter().map(|held| &held.job).chain(self.ending.iter().map(|(job, _)| job));
        let mine: BTreeSet<&MountName> = jobs.flat_map(|job| job.outputs.keys()).collect();
        // What this node has claimed and does not make is of a former life.
        let is_free =
            |name: &MountName, node| if node == view.me { !mine.contains(name) } else { gone.contains(&node) };
        let mut vacant = if self.has_input(&view) { vacancies(&view, is_free) } else { Vec::new() };
        // What ends here is free in a moment, and is made by one process with the rest.
        let ending: BTreeSet<&MountName> = self.ending.iter().map(|(job, _)| &job.source).collect();
        vacant.retain(|vacancy| !ending.contains(&vacancy.job.source));
        let sources: BTreeSet<&MountName> = vacant.iter().map(|vacancy| &vacancy.job.source).collect();
        self.vacant_since.retain(|source, _| sources.contains(source));
        for vacancy in vacant {
            let source = vacancy.job.source.clone();
            let since = *self.vacant_since.entry(source.clone()).or_insert_with(Instant::now);
            let Some(wait) = wait(&view, &vacancy) else {
                // What this node claimed and cannot make any more is nobody's else.
                give_back(ctx, &vacancy).await;
                continue;
            };
            if self.unable.contains_key(&source) || since.elapsed() < wait || self.joins(&view, &vacancy.job) {
                continue;
            }
            if let Some(revision) = claim(ctx, &vacancy).await {
                self.begin(ctx, vacancy.job, revision, stop);
                self.vacant_since.remove(&source);
            }
        }
    }

    /// The nodes that have claimed some, and do not make them any more.
    async fn gone(&mut self, claims: &Claims, view: &ClusterView, catalog: &Catalog) -> BTreeSet<NodeId> {
        let (ctx, mut gone) = (claims.context(), BTreeSet::new());
        let others = catalog.transcoders.iter().filter(|(_, claim)| claim.node != view.me);
        let holders: BTreeMap<NodeId, &MountName> = others.map(|(name, claim)| (claim.node, name)).collect();
        self.silent_since.retain(|node, _| holders.contains_key(node));
        for (node, name) in holders {
            let age_ms = view.loads.get(&node).map(|heard| heard.age_ms);
            if age_ms.is_some_and(|age| age < LATE_MS) {
                self.silent_since.remove(&node);
                continue;
            }
            // By a clock that stands still while this process does.
            let asked = *self.silent_since.entry(node).or_insert_with(|| ctx.on_air.clock().now());
            let answer = match claims.elsewhere().ask_holder(node, &ctx.on_air.open(name, catalog)).await {
                HolderAnswer::NoAnswer { .. } => {
                    let asked = ctx.on_air.clock().now().saturating_sub(asked);
                    HolderAnswer::NoAnswer { asked_ms: u64::try_from(asked.as_millis()).unwrap_or(u64::MAX) }
                }
                answer => {
                    self.silent_since.remove(&node);
                    answer
                }
            };
            if is_gone(age_ms, answer) {
                gone.insert(node);
            }
        }
        gone
    }

    /// Ends a job of the same source that nobody hears, so that one process makes all. Where somebody does, what is new is made by
    /// another, until they are started together the next time.
    fn joins(&mut self, view: &ClusterView, job: &Job) -> bool {
        let is_heard = |name: &MountName| {
            view.loads.values().any(|heard| heard.load.mounts.get(name).is_some_and(|log| log.listeners > 0))
        };
        let fits = |held: &Held| {
            held.job.source == job.source
                && held.job.outputs.len() + job.outputs.len() <= OUTPUTS_MAX
                && !held.job.outputs.keys().any(is_heard)
        };
        let Some(at) = self.held.iter().position(fits) else { return false };
        let held = self.held.swap_remove(at);
        // Its claims stand, and are made anew with the others, so that no other node comes between.
        held.keeps_claims.store(true, Ordering::Relaxed);
        self.end_one(held);
        true
    }

    fn begin(&mut self, ctx: &Context, job: Job, revision: Revision, stop: &CancellationToken) {
        let outputs = job.outputs.keys().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        tracing::info!(source = %job.source, %outputs, revision, "transcoding");
        let (ctx, own, stop) = (ctx.clone(), job.clone(), stop.child_token());
        let (guard, keeps_claims) = (stop.clone().drop_guard(), Arc::<AtomicBool>::default());
        let keeps = keeps_claims.clone();
        let task = ctx.tasks.clone().spawn(async move {
            let ended = run(&ctx, &own, &stop).await;
            // Only when it has ended: two never run at once.
            if !keeps.load(Ordering::Relaxed) {
                release(&ctx, &own, revision).await;
            }
            ended
        });
        self.held.push(Held { job, revision, gone_since: None, stop: guard, keeps_claims, task });
    }

    fn end_one(&mut self, held: Held) {
        tracing::info!(source = %held.job.source, revision = held.revision, "transcoding ends here");
        drop(held.stop);
        self.ending.push((held.job, held.task));
    }

    /// Ends all, as the node does.
    async fn end(&mut self) {
        for held in std::mem::take(&mut self.held) {
            self.end_one(held);
        }
        for (_, task) in std::mem::take(&mut self.ending) {
            // Its own limits end it.
            let _ended = task.await;
        }
    }
}

impl Held {
    /// Whether its mounts are as they were claimed, and still this node's.
    fn stands(&self, catalog: &Catalog, me: NodeId) -> bool {
        self.job.outputs.iter().all(|(name, made)| {
            let mount = catalog.mounts.get(name);
            let claim = catalog.transcoders.get(name);
            mount.is_some_and(|mount| mount.transcode.as_ref() == Some(made))
                && claim.is_some_and(|claim| claim.node == me && claim.revision == self.revision)
        })
    }
}
