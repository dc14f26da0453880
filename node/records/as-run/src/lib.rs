//! Records what each mount has on air: its sources, titles and inserts, and the times for which inserts were ordered.
//!
//! `autoradio-history-db` combines these records into the as-run log (invariant 20). Start with `on_air.rs`.

mod inserts;
mod on_air;
mod orders;

use autoradio_events::history::Observer;
use autoradio_stream::Context;

/// Starts the tasks, which run until the node stops.
pub fn start(ctx: &Context, history: &Observer) {
    on_air::start(ctx, history);
    orders::start(ctx, history);
}
