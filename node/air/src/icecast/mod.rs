//! The local Icecast: an attachment of the mount logs. Where `icecast2` is installed, the node runs its own as a child
//! with a generated configuration, and feeds it the mounts that it has a log of. Others it fetches from the front when somebody
//! asks for them, so that `http://node:8000/PATH` plays on every node.

mod child;
mod configuration;
mod executable;
mod feed;
mod feeds;
mod heard;
mod request;
mod secrets;
mod version;

pub use version::icecast_version;

#[cfg(test)]
mod live_tests;

pub(crate) use feed::{Beginning, Next, Tap};

use std::{collections::BTreeSet, path::Path};

use autoradio_machine::MountName;
use tokio::sync::watch;

use self::{
    child::Supervisor,
    configuration::{Wanted, configuration, configure},
    executable::{PROGRAMS, Program},
    feed::Target,
    secrets::Secrets,
};
use crate::{
    child::find,
    context::{Context, reachable},
};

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
pub(crate) struct Icecast {
    target: Target,
    secrets: Secrets,
}

/// Runs the local Icecast until the node stops; its state is `ctx.metrics.icecast`. `None` where it is off or
/// not installed.
///
/// # Errors
/// [`IcecastError`]; what goes wrong later is tried again, and said in the state.
pub(crate) fn start(ctx: &Context) -> Result<Option<Icecast>, IcecastError> {
    let Some(path) = find(&ctx.config.icecast, &PROGRAMS) else {
        tracing::info!("no icecast2 is run: it is off or not installed");
        return Ok(None);
    };
    let secrets = Secrets::random()?;
    let share = SHARES.into_iter().find(|share| Path::new(share).is_dir()).unwrap_or(SHARES[0]);
    let mut wanted = Wanted::default();
    wanted.update(&ctx.view.now(), &BTreeSet::new());
    let (text, config) = watch::channel(configuration(&ctx.config, share, &secrets, &wanted));
    let supervisor = Supervisor {
        program: Program::new(path, ctx.config.data_dir.join("icecast")),
        listen: ctx.config.icecast_listen,
        config,
        state: ctx.metrics.icecast.clone(),
        starts: ctx.metrics.icecast_starts_total.clone(),
        stop: ctx.stop.clone(),
        ask_every: child::ASK_EVERY,
    };
    ctx.lasting.keep("the owner of the local Icecast", supervisor, |supervisor, _| Box::pin(supervisor.run()));
    let address = reachable(ctx.config.icecast_listen);
    let target = Target::new(address, secrets.clone(), ctx.metrics.icecast_feeds_total.clone());
    let own = (ctx.clone(), share, secrets.clone(), wanted, text);
    ctx.lasting.keep("the local Icecast's configuration", own, |(ctx, share, secrets, wanted, text), stop| {
        Box::pin(configure(ctx, share, secrets, wanted, text, stop))
    });
    Ok(Some(Icecast { target, secrets }))
}

impl Icecast {
    /// Feeds each mount of `live` (those whose logs are kept up on this node) with what `tap` opens for it, until the node stops.
    pub(crate) fn feed<T: Tap + 'static>(
        &self,
        ctx: &Context,
        live: watch::Receiver<BTreeSet<MountName>>,
        tap: impl Fn(&MountName) -> Option<T> + Send + Sync + 'static,
    ) {
        let own = (ctx.clone(), self.secrets.clone(), live.clone());
        ctx.lasting.keep("who hears the local Icecast", own, |(ctx, secrets, live), stop| {
            Box::pin(heard::watch(ctx, secrets, live, stop))
        });
        let places = ctx.config.places.feeds;
        ctx.lasting.keep(
            "the feeds of the local Icecast",
            (self.target.clone(), live, tap),
            move |(target, live, tap), stop| Box::pin(feeds::run(target, places, live, &*tap, stop)),
        );
    }
}
