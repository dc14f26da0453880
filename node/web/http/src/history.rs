//! Supplies the history with the observations that no request produces: plays, source sessions and the listeners of the
//! local Icecast. It also anonymizes all listeners.

mod icecast_listeners;
mod identity;
mod on_air;
mod player_family;

use autoradio_icecast::Icecast;

use crate::context::Context;

/// Starts the tasks, which run until the node stops.
pub(crate) fn start(ctx: &Context, icecast: Option<Icecast>) {
    identity::start(ctx);
    on_air::start(ctx);
    if let Some(icecast) = icecast {
        icecast_listeners::start(ctx, icecast);
    }
}
