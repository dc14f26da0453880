//! Updates this node's record of each mount's current broadcast (its "show"), using claims and load reports.

use autoradio_placement::{
    deadline::REVIEW_INTERVAL, replication::log_holders::LogHolders, status::playing::ChangeTracker,
};
use autoradio_runtime::{aligned, watched::WatchReceiverExt};
use tokio_util::sync::CancellationToken;

use crate::context::Context;

/// Keeps this node's record of each mount's show up to date, until `stop` is cancelled.
pub(crate) async fn run(ctx: &Context, stop: CancellationToken) {
    let (shows, mut catalogs, mut polls) =
        (ctx.logs.shows(), ctx.raft.watch_catalog(), aligned::interval(REVIEW_INTERVAL));
    let mut changes = ChangeTracker::default();
    loop {
        let catalog = catalogs.latest();
        catalog.origins.iter().for_each(|(mount, claim)| shows.record_claim(mount, claim.epoch, &claim.origin));
        tokio::select! {
            _ = polls.tick() => poll(ctx, &mut changes),
            Ok(()) = catalogs.changed() => {}
            () = stop.cancelled() => return,
        }
    }
}

fn poll(ctx: &Context, changes: &mut ChangeTracker) {
    let (shows, view) = (ctx.logs.shows(), ctx.view.now());
    let logs = LogHolders::of(&view);
    for (mount, claim) in &view.catalog.origins {
        let peak = (claim.epoch, logs.listener_peak(mount, claim.epoch));
        let at_origin = logs.on(mount, claim.origin.node).filter(|log| log.live);
        shows.record_load(mount, peak, at_origin.map(|log| log.epoch));
    }
    shows.set_change_times(changes.observe(&view, &logs, ctx.clock.now_ms()));
    let catalog = ctx.raft.catalog();
    shows.retain(&catalog);
    ctx.metrics.rejections.poll(&catalog, ctx.raft.settings().log_source_addresses);
}
