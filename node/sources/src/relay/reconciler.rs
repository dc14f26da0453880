//! Starts each relay that no node is running, when it is this node's turn.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{Catalog, MountName, NodeId, Origin, OriginKind};
use autoradio_placement::{
    ClusterView,
    deadline::CHECK_INTERVAL,
    failover::fallback::{has_ready_source, is_received},
    nodes::eligibility::is_alive,
};
use autoradio_stream::{Context, logs::LiveMount, origin::Claims};
use tokio::{
    task::JoinHandle,
    time::{MissedTickBehavior, interval},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{index::Relays, job::Job, pull::pull};
use crate::relay::rules::{TURN_DELAY, has_remote_listeners, turn};

/// The relaying node is probed when no frame has arrived for this long plus half the last frame's duration. Frames
/// normally arrive several times a second, but Ogg pages can be longer.
const IDLE_TIMEOUT: Duration = Duration::from_millis(750);

/// A mount, and the start of the show if the job belongs to one.
type JobKey = (MountName, Option<u64>);

/// A relay that runs on this node.
struct RelayTask {
    job: Job,
    task: JoinHandle<()>,
    _stop: DropGuard,
}

/// The state of the node that relays a mount or receives its source.
enum Holder {
    Vacant,
    /// The node with this id holds the claim, but may be dead.
    Suspect(NodeId),
    Alive,
}

/// Runs until `stop` is cancelled.
pub(super) async fn reconcile(claims: &Claims, stop: CancellationToken) {
    let ctx = claims.context();
    let mut catalogs = ctx.raft.watch_catalog();
    let mut tick = interval(CHECK_INTERVAL);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut relays = Relays::default();
    let mut vacant_since: BTreeMap<JobKey, Duration> = BTreeMap::new();
    let mut running: BTreeMap<JobKey, RelayTask> = BTreeMap::new();
    // The `since_ms` of the last claim of each show's relay.
    let mut aired: BTreeMap<JobKey, u64> = BTreeMap::new();
    loop {
        tokio::select! {
            _ = tick.tick(), if !relays.is_empty() => {}
            changed = catalogs.changed() => if changed.is_err() { return },
            () = stop.cancelled() => return,
        }
        let (view, catalog) = (ctx.view.now(), ctx.raft.catalog());
        relays.update(&catalog.mounts);
        let now_ms = ctx.clock.now_ms();
        let own_job = |name: &MountName| Some(Job { relay: catalog.mounts.get(name)?.relay.clone()?, show: None });
        let mut due = relays.of_shows(&catalog, &ctx.raft.settings().zone(), now_ms);
        running.retain(|(name, _), RelayTask { job, task, .. }| {
            let is_due = || due.iter().any(|(other, due)| other == name && due == job);
            !task.is_finished() && if job.show.is_some() { is_due() } else { own_job(name).as_ref() == Some(job) }
        });
        aired = BTreeMap::from_iter(due.iter().filter_map(|(name, job)| {
            let claim = catalog.origins.get(name).filter(|claim| job.owns(&claim.origin));
            let key = (name.clone(), job.start_ms());
            let since_ms = claim.and_then(|claim| claim.origin.since_ms).or_else(|| aired.get(&key).copied())?;
            Some((key, since_ms))
        }));
        let own = relays.due(&view, &catalog, &ctx.logs.with_listeners());
        due.extend(own.into_iter().filter_map(|name| own_job(&name).map(|job| (name, job))));
        let waited = std::mem::take(&mut vacant_since);
        for (name, job) in due {
            let key = (name.clone(), job.start_ms());
            if running.contains_key(&key) {
                vacant_since.extend(waited.get(&key).map(|since| (key, *since)));
                continue;
            }
            let Some(turn) = own_turn(ctx, &view, &catalog, (&name, &job), now_ms) else { continue };
            let now = ctx.logs.clock().now();
            let since = *vacant_since.entry(key.clone()).or_insert(*waited.get(&key).unwrap_or(&now));
            if turn.is_some_and(|turn| now.saturating_sub(since) >= TURN_DELAY * turn) {
                let task = begin(claims, name, job, aired.get(&key).copied(), stop.child_token());
                running.insert(key, task);
            }
        }
    }
}

/// This node's place among those that may start a job, if it has one. Returns `None` unless the job needs a node.
fn own_turn(
    ctx: &Context,
    view: &ClusterView,
    catalog: &Catalog,
    (name, job): (&MountName, &Job),
    now_ms: u64,
) -> Option<Option<u32>> {
    let origin = catalog.origins.get(name).map(|claim| &*claim.origin);
    if job.must_wait(origin, now_ms) {
        // One waiting connection is enough. No claim tells the other nodes of it, so only the first node connects.
        let is_needed = job.show.is_some() || !(job.relay.on_demand || has_ready_source(view, name));
        return (is_needed && turn(view, name, None) == Some(0)).then_some(Some(0));
    }
    let gone = match holder(ctx, view, catalog, name) {
        _ if job.show.is_some() && !origin.is_some_and(|origin| job.owns(origin)) => None,
        Holder::Alive => return None,
        Holder::Suspect(node) => Some(node),
        Holder::Vacant => None,
    };
    Some(match job.relay.on_demand && job.show.is_none() {
        false => turn(view, name, gone),
        // A node with a waiting listener starts at once, before the other nodes learn of that listener.
        true if ctx.logs.has_listeners(name) => Some(0),
        true if has_remote_listeners(view, name) => turn(view, name, gone),
        true => None,
    })
}

fn begin(claims: &Claims, name: MountName, job: Job, aired_ms: Option<u64>, stop: CancellationToken) -> RelayTask {
    let own = (claims.clone(), job.clone(), stop.clone());
    let task = claims.context().tasks.spawn(async move { pull(&own.0, &name, own.1, aired_ms, own.2).await });
    RelayTask { job, task, _stop: stop.drop_guard() }
}

fn holder(ctx: &Context, view: &ClusterView, catalog: &Catalog, name: &MountName) -> Holder {
    // A node that plays a fallback for dead air keeps fetching the station, to detect when the audio returns.
    let fetches = |origin: &Origin| !origin.is_stand_in() || (origin.covers_dead_air() && origin.node != view.me);
    let Some(claim) = catalog.origins.get(name).filter(|claim| fetches(&claim.origin)) else {
        return Holder::Vacant;
    };
    let (node, live) = (claim.origin.node, ctx.logs.get(name));
    if node == view.me {
        // A claim without a source is stale, for example from before this node restarted.
        let has_source = live.is_some_and(|live| live.slot().source().is_some());
        return if has_source { Holder::Alive } else { Holder::Vacant };
    }
    // An idle log casts doubt on the origin node only if that node runs a relay. A node with an encoder gets more time,
    // because the encoder will reconnect to another node by itself.
    let is_idle = || live.is_some_and(|live| is_idle(&live));
    // Do not rely on reachability alone. A node that is unreachable from here may still reach other nodes, which
    // forward its frames.
    let may_be_dead = match is_alive(view, node) {
        true => claim.origin.kind() == OriginKind::Relay && is_idle(),
        false => !is_received(view, name, claim.epoch),
    };
    if may_be_dead { Holder::Suspect(node) } else { Holder::Alive }
}

fn is_idle(live: &LiveMount) -> bool {
    let Some(beyond) = live.idle_for().and_then(|silent| silent.checked_sub(IDLE_TIMEOUT)) else { return false };
    let last_us = live.with_log(|log| log.frames().next_back().map_or(0, |frame| frame.duration_us));
    beyond >= Duration::from_micros(last_us.into()) / 2
}
