//! Anonymizes listeners for the history, and supplies it with those of the local Icecast.

mod icecast_listeners;
mod identity;
mod player_family;

use autoradio_icecast::Icecast;

use crate::context::Context;

/// Whether the user agent is a search engine, a link preview or a monitor.
pub(crate) fn is_robot(user_agent: &str) -> bool {
    player_family::of(user_agent) == "Robot"
}

/// Starts the tasks, which run until the node stops.
pub(crate) fn start(ctx: &Context, icecast: Option<Icecast>) {
    identity::start(ctx);
    if let Some(icecast) = icecast {
        icecast_listeners::start(ctx, icecast);
    }
}
