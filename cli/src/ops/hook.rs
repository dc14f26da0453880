//! The `hook` command, which manages webhooks.

use std::path::Path;

use autoradio_proto::admin::{DeleteHookRequest, HookInfo, ListHooksRequest};
use autoradio_text::file::{LineError, TextFile};
use clap::Subcommand;
use serde_json::{Value, json};

use super::{EVENTS, Ops};
use crate::{
    command::{Outcome, Session},
    error::{CliError, Effect},
    input, render, sanitize,
};

/// Maximum length of a URL read from standard input. This is twice a node's limit, so that most overlong URLs reach the
/// node and get its more specific error.
const URL_INPUT_BYTES_MAX: u64 = 4 << 10;

#[derive(Debug, Subcommand)]
pub(crate) enum HookCommand {
    /// Add a webhook; the cluster POSTs each matching event to the URL as JSON
    Add {
        /// The type of event to send
        #[arg(value_parser = EVENTS)]
        event: String,
        /// The URL to POST to. If the URL contains a secret, pass - and write the URL to standard input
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
                    "-" => url_in(&input::read(Path::new("-"), URL_INPUT_BYTES_MAX)?)
                        .map_err(|error| CliError::Usage(format!("standard input: {error}")))?,
                    url => url.to_owned(),
                };
                let call = async |mut ops: Ops| ops.add_hook(HookInfo { id: 0, event: event.clone(), url }).await;
                (self.call("hook add", Effect::Changes, call).await?, "added")
            }
            &HookCommand::Delete { id } => {
                let call = async |mut ops: Ops| ops.delete_hook(DeleteHookRequest { id }).await;
                (self.call("hook delete", Effect::Changes, call).await?, "deleted")
            }
            HookCommand::List => {
                let call = async |mut ops: Ops| ops.list_hooks(ListHooksRequest {}).await;
                let hooks = self.call("hook list", Effect::Reads, call).await?.hooks;
                let all = || json!({"hooks": hooks.iter().map(hook_json).collect::<Vec<_>>()});
                return Ok(self.format_outcome(|| render::hooks(&hooks, self.style), all));
            }
        };
        let to_text = || sanitize::line(&format!("Hook {} {done}: {} to {}", hook.id, hook.event, hook.url)) + "\n";
        Ok(self.format_outcome(to_text, || json!({"hook": hook_json(&hook)})))
    }
}

/// Reads the URL, which must be the only line that is neither blank nor a comment.
fn url_in(bytes: &[u8]) -> Result<String, LineError> {
    let file = TextFile::decode(bytes);
    let mut lines = file.entries();
    let url = lines.next().map_or(Ok(""), |line| line.check(line.text))?;
    lines.next().map_or_else(|| Ok(url.to_owned()), |extra| Err(extra.error("give only one URL, on one line")))
}

fn hook_json(hook: &HookInfo) -> Value {
    json!({"id": hook.id, "event": hook.event, "url": hook.url})
}
