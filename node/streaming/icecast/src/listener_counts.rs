//! Polls the local Icecast's listener counts. Icecast's listeners count towards the node's load like those of the HTTP
//! server, and keep their mounts replicated to this node.

use std::{collections::BTreeMap, time::Duration};

use autoradio_machine::MountName;
use autoradio_runtime::aligned;
use tokio_util::sync::CancellationToken;

use super::feed::Target;
use crate::{context::Context, rules::listing::listener_counts, state::State};

/// How often the listener counts are read. It equals the interval of load reports, which decide where listeners are
/// redirected.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Polls the local Icecast until the node stops.
pub(super) async fn watch(ctx: &Context, target: &Target, stop: CancellationToken) {
    while stop.run_until_cancelled(aligned::sleep(POLL_INTERVAL)).await.is_some() {
        let may_have_listeners =
            matches!(ctx.metrics.icecast.get(), State::Running | State::Unresponsive) && !ctx.logs.all().is_empty();
        match if may_have_listeners { fetch_counts(target).await } else { Ok(BTreeMap::new()) } {
            Ok(counts) => {
                ctx.metrics.icecast_listeners.set(counts.values().copied().map(i64::from).sum());
                ctx.logs.set_indirect_listeners(counts);
            }
            // Keep the previous counts, which are a better estimate than zero.
            Err(error) => tracing::debug!(error, "cannot read the local Icecast's listener counts"),
        }
    }
}

async fn fetch_counts(target: &Target) -> Result<BTreeMap<MountName, u32>, String> {
    listener_counts(&target.admin("listmounts", &[]).await.map_err(|error| error.to_string())?)
}
