//! The `hook` command, which manages webhooks.

use std::path::Path;

use autoradio_proto::admin::{DeleteHookRequest, HookInfo, ListHooksRequest};
use clap::Subcommand;
use serde_json::{Value, json};

use super::{EVENTS, Ops};
use crate::{
    command::{Outcome, Session},
    error::{CliError, Effect},
    input, render, sanitize,
};

/// The limit for a URL on standard input: twice what a node accepts, so that the node explains most mistakes.
const URL_INPUT_BYTES_MAX: u64 = 4 << 10;

#[derive(Debug, Subcommand)]
pub(crate) enum HookCommand {
    /// Add a webhook; one node POSTs each matching event to the URL as JSON
    Add {
        /// The type of event to send
        #[arg(value_parser = EVENTS)]
        event: String,
        /// The URL to POST to; use - to read it from standard input if it contains a secret
        url: String,
    },
    /// List the webhooks
    List,
    /// Delete a webhook
    Delete {
        /// The webhook's id, as shown by hook list
        id: u64,
    },
}

impl Session {
    pub(super) async fn hook(&self, command: &HookCommand) -> Result<Outcome, CliError> {
        let (hook, done) = match command {
            HookCommand::Add { event, url } => {
                let url = match url.as_str() {
                    "-" => {
                        String::from_utf8_lossy(&input::read(Path::new("-"), URL_INPUT_BYTES_MAX)?).trim().to_owned()
                    }
                    url => url.to_owned(),
                };
                let ask = async |mut ops: Ops| ops.add_hook(HookInfo { id: 0, event: event.clone(), url }).await;
                (self.ask_ops("hook add", Effect::Changes, ask).await?, "added")
            }
            &HookCommand::Delete { id } => {
                let ask = async |mut ops: Ops| ops.delete_hook(DeleteHookRequest { id }).await;
                (self.ask_ops("hook delete", Effect::Changes, ask).await?, "deleted")
            }
            HookCommand::List => {
                let ask = async |mut ops: Ops| ops.list_hooks(ListHooksRequest {}).await;
                let hooks = self.ask_ops("hook list", Effect::Reads, ask).await?.hooks;
                let all = || json!({"hooks": hooks.iter().map(object).collect::<Vec<_>>()});
                return Ok(self.done(|| render::hooks(&hooks, self.look), all));
            }
        };
        let said = || sanitize::line(&format!("Hook {} {done}: {} to {}", hook.id, hook.event, hook.url)) + "\n";
        Ok(self.done(said, || json!({"hook": object(&hook)})))
    }
}

fn object(hook: &HookInfo) -> Value {
    json!({"id": hook.id, "event": hook.event, "url": hook.url})
}

//~ ask>call said>to_text object>hook_json
