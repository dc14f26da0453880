//! The `drain` and `undrain` commands.

use std::time::Duration;

use autoradio_proto::admin::{SetDrainedRequest, StatusRequest};
use autoradio_text::{sanitize, shell};
use tokio::time::{Instant, sleep};

use super::json;
use crate::base::{
    duration,
    error::{CliError, Effect},
    output::progress,
    session::{Admin, Outcome, Session},
};

/// How often the node's listener count is polled. Nodes report their load at the same interval.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, clap::Subcommand)]
pub(crate) enum DrainCommand {
    /// Stop sending new listeners and sources to a node
    Drain {
        /// The node's name or id
        node: String,
        /// Wait up to this long, such as 30m, for the node's listeners to leave
        #[arg(long, value_name = "TIME", value_parser = duration::parse_limit)]
        wait: Option<Duration>,
    },
    /// Let a drained node accept listeners and sources again
    Undrain {
        /// The node's name or id
        node: String,
    },
}

impl Session {
    pub(crate) async fn drain(&self, command: &DrainCommand) -> Result<Outcome, CliError> {
        match command {
            DrainCommand::Drain { node, wait } => {
                let drained = self.set_drained(node, true).await?;
                let Some(limit) = wait else { return Ok(drained) };
                self.wait_until_empty(node, *limit).await.map(|()| drained)
            }
            DrainCommand::Undrain { node } => self.set_drained(node, false).await,
        }
    }

    async fn set_drained(&self, node: &str, drained: bool) -> Result<Outcome, CliError> {
        let request = SetDrainedRequest { node: node.into(), drained };
        let verb = if drained { "drain" } else { "undrain" };
        let call = async |mut admin: Admin| admin.set_drained(request).await;
        self.call(&format!("{verb} {node}"), Effect::Changes, call).await?;
        let to_text = || match (sanitize::line(node), drained) {
            (name, true) => format!(
                "{name} is drained: it gets no new listeners or sources, and existing ones stay connected.\n\
                To undo: radioctl undrain {}\n",
                shell::quote(node)
            ),
            (node, false) => format!("{node} accepts listeners and sources again.\n"),
        };
        Ok(self.format_outcome(to_text, || json::DrainState { node: node.into(), drained }))
    }

    async fn wait_until_empty(&self, node: &str, limit: Duration) -> Result<(), CliError> {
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
