//! Runs a local Icecast, so that `http://node:8000/PATH` plays on every node.
//!
//! If `icecast2` is installed, the node runs it as a child process with a generated configuration. The node feeds it
//! every mount for which it has a log. Icecast relays other mounts on demand from the node's HTTP server. Icecast also
//! accepts encoders, and passes their audio to the node.
//!
//! Start with [`start`] and [`Icecast`]. The [`rules`] module generates the configuration.

mod admin;
mod child;
mod configuration;
mod context;
mod error_log;
mod executable;
mod feed;
mod feeds;
mod handle;
mod inlet;
mod listener_counts;
mod metrics;
mod reload;
mod request;
pub mod rules;
mod secrets;
mod selection;
mod state;
mod tap;
mod threads;
mod version;

pub use context::{Config, Context};
pub use metrics::Metrics;
pub use state::{SharedState, State};
pub use threads::has_started;
pub use version::{VersionError, icecast_version};

#[cfg(test)]
mod live_tests;

pub use admin::IcecastResponse;
pub(crate) use feed::{FeedItem, StreamStart, Tap};
pub use handle::Icecast;
pub use inlet::{Inlet, Inlets};
pub use rules::listing::Listener;

use std::path::Path;

use autoradio_machine::MountName;
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_runtime::{address::reachable, child::find};

use self::{
    child::ChildSupervisor,
    configuration::{ConfigInputs, configure},
    executable::{PROGRAMS, Program},
    feed::Target,
    reload::Reloads,
    secrets::Secrets,
    selection::Selection,
};

/// The directories that may hold Icecast's web and admin pages, Debian's first.
const SHARE_DIRS: [&str; 3] = ["/usr/share/icecast2", "/usr/share/icecast", "/usr/local/share/icecast"];

/// Connections allowed beyond the listener limit, for title updates, status pages and clients about to be rejected.
/// Icecast's accept thread sleeps 0.4 s for each connection over its limit, which delays all clients.
const SPARE_CLIENTS: u32 = 500;
/// Icecast's source timeout is the longest hold time plus this many seconds. The margin lets the daemon end the feed of
/// an idle mount before Icecast times it out.
const HOLD_MARGIN_S: u64 = 15;

/// Why the local Icecast could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum IcecastError {
    /// The system's random number generator failed.
    #[error("cannot generate passwords for the local Icecast: the random number generator failed: {0}")]
    Random(#[from] getrandom::Error),
}

/// Runs the local Icecast until the node stops, and publishes its state in `ctx.metrics.icecast`. Returns `None` if
/// Icecast is disabled or not installed.
///
/// # Errors
/// Passwords cannot be generated. Later failures are retried and shown in the state.
pub fn start(ctx: &Context) -> Result<Option<Icecast>, IcecastError> {
    let Some(path) = find(&ctx.config.icecast, &PROGRAMS) else {
        tracing::info!("not running icecast2: it is disabled or not installed");
        return Ok(None);
    };
    let secrets = Secrets::random()?;
    let share = SHARE_DIRS.into_iter().find(|share| Path::new(share).is_dir()).unwrap_or(SHARE_DIRS[0]);
    let reloads = Reloads::default();
    let (config, loaded_revision) = (reloads.text.subscribe(), reloads.loaded.subscribe());
    let (program, mut selection) = (Program::new(path, ctx.config.data_dir.join("icecast")), Selection::default());
    selection.update_port(ctx);
    let supervisor = ChildSupervisor {
        program: program.clone(),
        is_port_released: selection.is_port_released.subscribe(),
        listen: ctx.config.icecast_listen,
        config,
        state: ctx.metrics.icecast.clone(),
        starts: ctx.metrics.icecast_starts_total.clone(),
        stop: ctx.stop.clone(),
        handover: ctx.handover.clone(),
        health_check_interval: child::HEALTH_CHECK_INTERVAL,
    };
    ctx.supervisor.supervise("Icecast supervisor", supervisor, |supervisor, stop| {
        Box::pin(async move {
            if let Some(Ok(_)) = stop.run_until_cancelled(supervisor.config.until(|text| !text.is_empty())).await {
                supervisor.run().await;
            }
        })
    });
    let target = Target::new(reachable(ctx.config.icecast_listen), secrets, ctx.metrics.icecast_feeds_total.clone());
    let own = (ctx.clone(), target.clone(), ConfigInputs::default(), reloads);
    ctx.supervisor.supervise("Icecast configuration", own, move |(ctx, target, wanted, reloads), stop| {
        Box::pin(async move {
            let both =
                async { tokio::join!(configure(ctx, share, target, wanted, reloads), reloads.confirm(ctx, target)) };
            stop.run_until_cancelled(both).await;
        })
    });
    start_feeds(ctx, &target, selection);
    Ok(Some(Icecast { target, program, loaded_revision }))
}

/// Feeds Icecast the selected mounts, and counts their listeners. Runs until the node stops.
fn start_feeds(ctx: &Context, target: &Target, selection: Selection) {
    let (fed, own) = (selection.fed.subscribe(), ctx.clone());
    let tap = move |name: &MountName| Some(tap::LogTap::new(&own.logs.get(name)?, own.view.clone(), own.logs.clone()));
    ctx.supervisor.supervise("Icecast selection", (ctx.clone(), selection), |(ctx, selection), stop| {
        Box::pin(selection.run(ctx, stop))
    });
    ctx.supervisor.supervise("Icecast listener counter", (ctx.clone(), target.clone()), |(ctx, target), stop| {
        Box::pin(listener_counts::watch(ctx, target, stop))
    });
    let feeds_max = ctx.config.places.feeds;
    ctx.supervisor.supervise("Icecast feeds", (target.clone(), fed, tap), move |(target, fed, tap), stop| {
        Box::pin(feeds::run(target, feeds_max, fed, &*tap, stop))
    });
}
