//! Disconnects banned listeners from the local Icecast. New listeners are checked in `icecast_login` instead.

use std::time::Duration;

use autoradio_icecast::{Icecast, State};
use autoradio_machine::Bans;
use autoradio_runtime::backoff::Backoff;
use autoradio_runtime::watched::WatchReceiverExt;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::context::Context;

/// The initial and the maximum delay between checks for banned listeners after a new ban. The checks repeat because
/// Icecast keeps admitting banned listeners until it has reloaded its configuration, which takes seconds.
const BACK_OFF: (Duration, Duration) = (Duration::from_millis(500), Duration::from_secs(60));

/// Applies the bans to the listeners of Icecast until the node stops.
pub(crate) fn start(ctx: &Context, icecast: Icecast) {
    ctx.supervisor.supervise("Icecast bans", (ctx.clone(), icecast), |(ctx, icecast), stop| {
        Box::pin(enforce(ctx, icecast, stop))
    });
}

async fn enforce(ctx: &Context, icecast: &Icecast, stop: CancellationToken) {
    let (mut views, mut bans, mut loaded) = (ctx.view.watch(), Bans::default(), 0);
    let (mut backoff, mut due) = (Backoff::new(BACK_OFF.0, BACK_OFF.1), Instant::now());
    while let Some(Ok(())) = stop.run_until_cancelled(views.changed()).await {
        let view = views.latest();
        if !view.catalog.bans.ptr_eq(&bans) || icecast.loaded_revision() != loaded {
            (bans, loaded, due) = (view.catalog.bans.clone(), icecast.loaded_revision(), Instant::now());
            backoff.reset();
        }
        if bans.is_empty() || Instant::now() < due || ctx.icecast_state.get() != State::Running {
            continue;
        }
        let banned = icecast.disconnect_listeners(|from, agent| ctx.access.is_banned(from, agent));
        match stop.run_until_cancelled(banned).await {
            None | Some(Ok(0)) => {}
            Some(Ok(listeners)) => tracing::info!(listeners, "disconnected banned listeners from the local Icecast"),
            Some(Err(error)) => tracing::warn!(%error, "cannot apply the bans to the local Icecast; retrying"),
        }
        due = Instant::now() + backoff.next_delay();
    }
}
