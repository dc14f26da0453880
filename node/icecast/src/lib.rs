//! The local Icecast: an attachment of the mount logs. Where `icecast2` is installed, the node runs its own as a child
//! with a generated configuration, and feeds it the mounts that it has a log of. Others it fetches from the front when somebody
//! asks for them, so that `http://node:8000/PATH` plays on every node.

mod admin;
mod child;
mod configuration;
mod context;
mod executable;
mod feed;
mod feeds;
mod inlet;
mod listener_counts;
mod metrics;
mod reload;
mod request;
pub mod rules;
mod secrets;
mod state;
mod tap;
mod version;

pub use context::{Config, Context};
pub use metrics::Metrics;
pub use state::{SharedState, State};
pub use version::icecast_version;

#[cfg(test)]
mod live_tests;

pub use admin::Answered;
pub(crate) use feed::{Beginning, Next, Tap};
pub use inlet::{Inlet, Inlets};

use std::path::Path;

use autoradio_machine::MountName;
use autoradio_runtime::{address::reachable, child::find};
use autoradio_watched::News;
use tokio::sync::watch;

use self::{
    child::Supervisor,
    configuration::{Wanted, configure},
    executable::{PROGRAMS, Program},
    feed::Target,
    reload::Reloads,
    secrets::Secrets,
};
use crate::rules::Layout;

/// Where Icecast's own pages are: Debian's place, and others'.
const SHARES: [&str; 3] = ["/usr/share/icecast2", "/usr/share/icecast", "/usr/local/share/icecast"];

/// Connections beyond the listeners: titles, status pages, and those about to be refused (Icecast's accept thread
/// sleeps 0.4 s for each connection over its limit, which slows everyone).
const SPARE_CLIENTS: u32 = 500;
/// Added to the longest hold, in seconds: a mount that stays silent is ended by its feed, not by Icecast.
const HOLD_MARGIN_S: u64 = 15;

/// Why there is no local Icecast although one was wanted.
#[derive(Debug, thiserror::Error)]
pub enum IcecastError {
    /// No passwords.
    #[error("no passwords can be made for the local Icecast: the system has no random numbers: {0}")]
    Random(#[from] getrandom::Error),
}

/// A local Icecast that is kept running.
#[derive(Clone, Debug)]
pub struct Icecast {
    target: Target,
    /// The revision that its configuration is of.
    taken: watch::Receiver<u64>,
}

/// Runs the local Icecast until the node stops; its state is `ctx.metrics.icecast`. `None` where it is off or
/// not installed.
///
/// # Errors
/// [`IcecastError`]; what goes wrong later is tried again, and said in the state.
pub fn start(ctx: &Context) -> Result<Option<Icecast>, IcecastError> {
    let Some(path) = find(&ctx.config.icecast, &PROGRAMS) else {
        tracing::info!("no icecast2 is run: it is off or not installed");
        return Ok(None);
    };
    let secrets = Secrets::random()?;
    let share = SHARES.into_iter().find(|share| Path::new(share).is_dir()).unwrap_or(SHARES[0]);
    let reloads = Reloads::default();
    let (config, taken) = (reloads.text.subscribe(), reloads.taken.subscribe());
    let supervisor = Supervisor {
        program: Program::new(path, ctx.config.data_dir.join("icecast")),
        listen: ctx.config.icecast_listen,
        config,
        state: ctx.metrics.icecast.clone(),
        starts: ctx.metrics.icecast_starts_total.clone(),
        stop: ctx.stop.clone(),
        ask_every: child::ASK_EVERY,
    };
    ctx.lasting.keep("the owner of the local Icecast", supervisor, |supervisor, stop| {
        Box::pin(async move {
            if let Some(Ok(_)) = stop.run_until_cancelled(supervisor.config.until(|text| !text.is_empty())).await {
                supervisor.run().await;
            }
        })
    });
    let layout = if ctx.config.icecast_proxy { Layout::ListenersOnly } else { Layout::WithSources };
    let target =
        Target::new(reachable(ctx.config.icecast_listen), secrets, layout, ctx.metrics.icecast_feeds_total.clone());
    let own = (ctx.clone(), target.clone(), Wanted::default(), reloads);
    ctx.lasting.keep("the local Icecast's configuration", own, move |(ctx, target, wanted, reloads), stop| {
        Box::pin(async move {
            let both =
                async { tokio::join!(configure(ctx, share, target, wanted, reloads), reloads.confirm(ctx, target)) };
            stop.run_until_cancelled(both).await;
        })
    });
    Ok(Some(Icecast { target, taken }))
}

impl Icecast {
    /// Where encoders send to it; `None` where they may not.
    pub fn inlets(&self) -> Option<Inlets> {
        (self.target.layout == Layout::WithSources).then(|| Inlets::new(self.target.clone(), self.taken.clone()))
    }

    /// Feeds Icecast each mount whose log is kept current on this node, until the node stops.
    pub fn feed(&self, ctx: &Context) {
        let (live, own) = (ctx.on_air.watch_kept_up(), ctx.clone());
        let tap = move |name: &MountName| {
            Some(tap::LogTap::new(&own.on_air.get(name)?, own.view.clone(), own.on_air.clone()))
        };
        let own = (ctx.clone(), self.target.clone());
        ctx.lasting.keep("who hears the local Icecast", own, |(ctx, target), stop| {
            Box::pin(listener_counts::watch(ctx, target, stop))
        });
        let places = ctx.config.places.feeds;
        ctx.lasting.keep(
            "the feeds of the local Icecast",
            (self.target.clone(), live, tap),
            move |(target, live, tap), stop| Box::pin(feeds::run(target, places, live, &*tap, stop)),
        );
    }
}
