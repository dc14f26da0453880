//! Finds the mounts that receive no audio while this node has no majority. The rules are in
//! `autoradio_placement::failover::isolation`.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use autoradio_machine::MountName;
use autoradio_media::playout::PlayerBuffer;
use autoradio_placement::{
    deadline::REVIEW_INTERVAL,
    failover::isolation::{ISOLATED_AFTER, LocalMountState, is_starved},
};
use autoradio_runtime::{aligned, watched::WatchReceiverExt};
use tokio_util::sync::CancellationToken;

use crate::{
    context::Context,
    logs::{LatencyProfile, LiveMount},
};

/// Runs until `stop` is cancelled. Mounts are checked only while the node has no majority.
pub(crate) async fn run(ctx: &Context, stop: CancellationToken) {
    let mut leaders = ctx.raft.watch_leader();
    loop {
        ctx.logs.isolation().set(None);
        tokio::select! {
            Ok(_) = leaders.until(Option::is_none) => {}
            () = stop.cancelled() => return,
        }
        let (lost_at, mut wanted_since) = (ctx.logs.clock().now(), BTreeMap::new());
        while !ctx.raft.has_majority() {
            let now = ctx.logs.clock().now();
            let is_isolated = now.saturating_sub(lost_at) >= ctx.peers.consensus_timeout(ISOLATED_AFTER);
            ctx.logs.isolation().set(is_isolated.then(|| starved(ctx, &mut wanted_since, now)));
            let Some(()) = stop.run_until_cancelled(aligned::sleep(REVIEW_INTERVAL / 4)).await else { return };
        }
    }
}

/// How long after a mount's last frame the buffers of all its players are empty.
pub(crate) fn dry_after(buffer: PlayerBuffer) -> Duration {
    LatencyProfile::NORMAL.write_interval + buffer.max + buffer.frame
}

/// Returns the mounts that receive no audio while this node has no majority. Also updates `wanted_since`, the time
/// since which each mount has had listeners.
fn starved(ctx: &Context, wanted_since: &mut BTreeMap<MountName, Duration>, now: Duration) -> BTreeSet<MountName> {
    let (view, stored, logs) = (ctx.view.now(), ctx.raft.claims().stored(), ctx.logs.all());
    let since = |name: MountName| (name.clone(), wanted_since.get(&name).copied().unwrap_or(now));
    *wanted_since = ctx.logs.with_listeners().into_iter().map(since).collect();
    let local = |name: &MountName| {
        let live = ctx.logs.get(name);
        let buffer = view.catalog.mounts.get(name).map(|mount| match &live {
            Some(live) => live.player_buffer(Some(mount)),
            None => LiveMount::default_buffer(mount),
        });
        LocalMountState {
            has_source: live.as_ref().is_some_and(|live| live.slot().source().is_some()),
            dry_after: buffer.map_or(Duration::ZERO, dry_after),
            idle_for: live.and_then(|live| live.idle_for()),
            wanted_for: wanted_since.get(name).map_or(Duration::ZERO, |since| now.saturating_sub(*since)),
        }
    };
    let candidates = logs.iter().map(|live| live.name()).chain(stored.origins.keys());
    let starved: BTreeSet<_> =
        candidates.filter(|name| is_starved(&view, &stored, name, local(name))).cloned().collect();
    for mount in starved.iter().filter(|mount| !ctx.logs.isolation().is_starved(mount)) {
        tracing::warn!(%mount, "this node has no majority and no audio for the mount; it rejects listeners until the majority or the audio returns");
    }
    starved
}
