//! `drain --wait`: until a node's listeners have gone.

use std::time::Duration;

use autoradio_proto::admin::StatusRequest;
use tokio::time::{Instant, sleep};

use crate::{
    command::{Admin, Session},
    error::{CliError, Effect},
    progress,
};

/// Nodes report once a second.
const LOOK_EVERY: Duration = Duration::from_secs(1);

impl Session {
    pub(crate) async fn until_empty(&self, node: &str, limit: Duration) -> Result<(), CliError> {
        let (bar, began, mut most) = (progress::waiting("listeners gone"), Instant::now(), 0);
        loop {
            // First, so that who came just before the drain is in the report.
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
