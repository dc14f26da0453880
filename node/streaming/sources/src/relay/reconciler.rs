//! Starts each relay that no node is running, when it is this node's turn.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::{Catalog, MountName, NodeId, Origin, Relay};
use autoradio_placement::{
    ClusterView,
    deadline::CHECK_INTERVAL,
    eligibility::is_alive,
    fallback::{DEAD_AIR, is_received},
};
use autoradio_stream::{Context, logs::LiveMount, origin::Claims};
use tokio::{
    task::JoinHandle,
    time::{MissedTickBehavior, interval},
};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{index::Relays, pull::pull};
use crate::relay::rules::{TURN_DELAY, has_remote_listeners, turn};

/// The relaying node is probed when no frame has arrived for this long plus half the last frame's duration. Frames
/// normally arrive several times a second, but Ogg pages can be longer.
const IDLE_TIMEOUT: Duration = Duration::from_millis(750);

/// A relay that runs on this node.
struct RelayTask {
    relay: Relay,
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
    let (mut vacant_since, mut running) = (BTreeMap::new(), BTreeMap::new());
    loop {
        tokio::select! {
            _ = tick.tick(), if !relays.is_empty() => {}
            changed = catalogs.changed() => if changed.is_err() { return },
            () = stop.cancelled() => return,
        }
        let (view, catalog) = (ctx.view.now(), ctx.raft.catalog());
        relays.update(&catalog.mounts);
        let relay_of = |name: &MountName| catalog.mounts.get(name)?.relay.as_ref();
        running.retain(|name, running: &mut RelayTask| {
            !running.task.is_finished() && relay_of(name) == Some(&running.relay)
        });
        let due = relays.due(&view, &catalog, &ctx.logs.with_listeners());
        vacant_since.retain(|name, _| due.contains(name));
        for name in &due {
            let Some(relay) = relay_of(name).filter(|_| !running.contains_key(name)) else { continue };
            let gone = match holder(ctx, &view, &catalog, name) {
                Holder::Alive => {
                    vacant_since.remove(name);
                    continue;
                }
                Holder::Suspect(node) => Some(node),
                Holder::Vacant => None,
            };
            let now = ctx.logs.clock().now();
            let vacant = now.saturating_sub(*vacant_since.entry(name.clone()).or_insert(now));
            let turn = match relay.on_demand {
                false => turn(&view, name, gone),
                // A node with a waiting listener starts at once, before the other nodes learn of that listener.
                true if ctx.logs.has_listeners(name) => Some(0),
                true if has_remote_listeners(&view, name) => turn(&view, name, gone),
                true => None,
            };
            if turn.is_some_and(|turn| vacant >= TURN_DELAY * turn) {
                running.insert(name.clone(), begin(claims, name, relay, stop.child_token()));
            }
        }
    }
}

fn begin(claims: &Claims, name: &MountName, relay: &Relay, stop: CancellationToken) -> RelayTask {
    let own = (claims.clone(), name.clone(), stop.clone());
    let task = claims.context().tasks.spawn(async move { pull(&own.0, &own.1, own.2).await });
    RelayTask { relay: relay.clone(), task, _stop: stop.drop_guard() }
}

fn holder(ctx: &Context, view: &ClusterView, catalog: &Catalog, name: &MountName) -> Holder {
    // A node that plays a fallback for dead air keeps fetching the station, to detect when the audio returns.
    let fetches = |origin: &Origin| !origin.is_fallback() || (origin.source == DEAD_AIR && origin.node != view.me);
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
        true => claim.origin.is_relay() && is_idle(),
        false => !is_received(view, name, claim.epoch),
    };
    if may_be_dead { Holder::Suspect(node) } else { Holder::Alive }
}

fn is_idle(live: &LiveMount) -> bool {
    let Some(beyond) = live.idle_for().and_then(|silent| silent.checked_sub(IDLE_TIMEOUT)) else { return false };
    let last_us = live.with_log(|log| log.frames().next_back().map_or(0, |frame| frame.duration_us));
    beyond >= Duration::from_micros(last_us.into()) / 2
}
