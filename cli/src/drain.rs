//! `drain --wait`: waits until a node has no listeners.

use std::time::Duration;

use autoradio_proto::admin::StatusRequest;
use tokio::time::{Instant, sleep};

use crate::{
    command::{Admin, Session},
    error::{CliError, Effect},
    progress,
};

/// Matches the interval of the nodes' load reports.
const LOOK_EVERY: Duration = Duration::from_secs(1);

impl Session {
    pub(crate) async fn until_empty(&self, node: &str, limit: Duration) -> Result<(), CliError> {
        let (bar, began, mut most) = (progress::waiting("listeners gone"), Instant::now(), 0);
        loop {
            // Sleep first, so that the report includes listeners who connected just before the drain.
            sleep(LOOK_EVERY).await;
            let ask = async |mut admin: Admin| admin.status(StatusRequest {}).await;
            let nodes = self.ask("drain --wait", Effect::Reads, ask).await?.nodes;
            let left = nodes.iter().find(|it| it.name == node || it.id == node).map_or(0, |it| it.listeners);
            if left == 0 {
                return Ok(());
            }
            if began.elapsed() >= limit {
                return Err(CliError::NotEmpty { node: node.into(), left });
            }
            most = left.max(most);
            progress::count(&bar, (most - left).into(), most.into());
        }
    }
}

//~ LOOK_EVERY>POLL_INTERVAL ask>call until_empty>wait_until_empty most>peak
