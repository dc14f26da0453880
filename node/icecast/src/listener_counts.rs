//! Who listens at the local Icecast: they are counted, and their mounts' logs are copied on, as if they were at the front.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::MountName;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::feed::Target;
use crate::{context::Context, rules::listeners, state::State};

/// How often Icecast is asked: as often as loads are reported, by which listeners are sent to it.
const EVERY: Duration = Duration::from_secs(1);

/// Asks the local Icecast until the node stops.
pub(super) async fn watch(ctx: &Context, target: &Target, stop: CancellationToken) {
    while stop.run_until_cancelled(sleep(EVERY)).await.is_some() {
        let may_have_some =
            matches!(ctx.metrics.icecast.get(), State::Running | State::Mute) && !ctx.on_air.all().is_empty();
        match if may_have_some { ask(target).await } else { Ok(BTreeMap::new()) } {
            Ok(heard) => {
                ctx.metrics.icecast_listeners.set(heard.values().copied().map(i64::from).sum());
                ctx.on_air.set_heard_beside(heard);
            }
            // What it said last is a better guess than that nobody listens.
            Err(error) => tracing::debug!(error, "the local Icecast does not say what is heard there"),
        }
    }
}

async fn ask(target: &Target) -> Result<BTreeMap<MountName, u32>, String> {
    let listing = target.admin("listmounts", None).await.map_err(|error| error.to_string())?;
    if listing.contains("<icestats") { listeners(&listing, target.layout) } else { Err("it refuses".into()) }
}
