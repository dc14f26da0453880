//! The `hook` command, which manages webhooks.

use autoradio_proto::admin::{DeleteHookRequest, DeliveryInfo, HookInfo, ListHooksRequest, TestHookRequest};
use autoradio_text::sanitize;
use clap::Subcommand;
use serde_json::json;
use tonic::Status;

use super::{EVENTS, render};
use crate::base::{
    error::{CliError, Effect},
    session::{Ops, Outcome, Session},
    url_argument::read_url,
};

#[derive(Debug, Subcommand)]
pub(crate) enum HookCommand {
    /// Add a webhook; the cluster POSTs each matching event to the URL as JSON, or fills in its placeholders
    Add {
        /// The type of event to send
        #[arg(value_parser = EVENTS)]
        event: String,
        /// The receiver's URL, which may contain {artist}, {title}, {album}, {song}, {mount}, {dj}, {event}, {reason} and
        /// {node}. If the URL contains a secret, pass - and write the URL to standard input
        url: String,
        /// Send only the events of this mount
        #[arg(long)]
        mount: Option<String>,
        /// The HTTP method [default: get if the URL has placeholders, otherwise post]
        #[arg(long, value_parser = ["get", "post"])]
        method: Option<String>,
    },
    /// List the webhooks and their last deliveries
    List,
    /// Send a sample event; exits with code 1 if it cannot be delivered
    Test {
        /// The webhook's id, as shown by hook list
        id: u64,
    },
    /// Delete a webhook
    Delete {
        /// The webhook's id, as shown by hook list
        id: u64,
    },
}

impl Session {
    pub(super) async fn hook(&self, command: &HookCommand) -> Result<Outcome, CliError> {
        let (hook, done) = match command {
            HookCommand::Add { event, url, mount, method } => {
                let (event, url, method) = (event.clone(), read_url(url)?, method.clone().unwrap_or_default());
                let wanted = HookInfo { event, url, method, mount: mount.clone(), ..HookInfo::default() };
                let call = async |mut ops: Ops| ops.add_hook(wanted).await;
                (self.call("hook add", Effect::Changes, call).await?, "added")
            }
            &HookCommand::Test { id } => {
                let call = async |mut ops: Ops| ops.test_hook(TestHookRequest { id }).await;
                let hook = self.call("hook test", Effect::Reads, call).await?;
                check_delivered("hook test", hook.last_delivery.as_ref())?;
                (hook, "delivered its test")
            }
            &HookCommand::Delete { id } => {
                let call = async |mut ops: Ops| ops.delete_hook(DeleteHookRequest { id }).await;
                (self.call("hook delete", Effect::Changes, call).await?, "deleted")
            }
            HookCommand::List => {
                let call = async |mut ops: Ops| ops.list_hooks(ListHooksRequest {}).await;
                let hooks = self.call("hook list", Effect::Reads, call).await?.hooks;
                return Ok(self.format_outcome(|| render::hooks(&hooks, self.style), || json!({"hooks": hooks})));
            }
        };
        let to_text = || sanitize::line(&format!("Hook {} {done}: {} to {}", hook.id, hook.event, hook.url)) + "\n";
        Ok(self.format_outcome(to_text, || json!({"hook": hook})))
    }
}

/// Fails if a test could not be delivered.
pub(super) fn check_delivered(what: &str, delivery: Option<&DeliveryInfo>) -> Result<(), CliError> {
    let Some(DeliveryInfo { node, error: Some(error), .. }) = delivery else { return Ok(()) };
    let reason = format!("{node} could not deliver it: {error}; check the address and the credentials");
    Err(CliError::Rejected { what: what.into(), status: Status::unknown(reason) })
}
