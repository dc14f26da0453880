//! `drain --wait`: waits until a node has no listeners.

use std::time::Duration;

use autoradio_proto::admin::StatusRequest;
use tokio::time::{Instant, sleep};

use crate::{
    command::{Admin, Session},
    error::{CliError, Effect},
    progress,
};

/// How often the node's listener count is polled. Nodes report their load at the same interval.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl Session {
    pub(crate) async fn wait_until_empty(&self, node: &str, limit: Duration) -> Result<(), CliError> {
        let (bar, began, mut peak) = (progress::spinner("waiting for listeners to leave"), Instant::now(), 0);
        loop {
            // Sleep first, so that the report includes listeners who connected just before the drain.
            sleep(POLL_INTERVAL).await;
            let call = async |mut admin: Admin| admin.status(StatusRequest {}).await;
            let nodes = self.call("drain --wait", Effect::Reads, call).await?.nodes;
            let left = nodes.iter().find(|it| it.name == node || it.id == node).map_or(0, |it| it.listeners);
            if left == 0 {
                return Ok(());
            }
            if began.elapsed() >= limit {
                return Err(CliError::DrainTimedOut { node: node.into(), left });
            }
            peak = left.max(peak);
            progress::count(&bar, (peak - left).into(), peak.into());
        }
    }
}
