//! The `source` commands.

use std::time::Duration;

use autoradio_proto::admin::{KickSourceRequest, TakeOverRequest};
use autoradio_text::sanitize;
use clap::Subcommand;
use serde::Serialize;

use crate::base::{
    duration,
    error::{CliError, Effect},
    session::{Admin, Outcome, Session},
};

#[derive(Debug, Subcommand)]
pub(crate) enum SourceCommand {
    /// Put a user on air regardless of priority. The current source stays connected, and goes back on air when the user
    /// disconnects
    #[command(after_help = "Example: radioctl source takeover /live.ogg anna")]
    Takeover {
        /// The mount's path
        mount: String,
        /// The name of a DJ, or the mount's own user name
        name: String,
    },
    /// Disconnect the source that is on air; its encoder may reconnect
    Kick {
        /// The mount's path
        mount: String,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

#[derive(Debug, Serialize)]
struct KickOutput<'a> {
    kicked: &'a str,
}

impl Session {
    pub(crate) async fn source(&self, command: &SourceCommand) -> Result<Outcome, CliError> {
        match command {
            SourceCommand::Takeover { mount, name } => self.take_over(mount, name).await,
            SourceCommand::Kick { mount, .. } => self.kick(mount).await,
        }
    }

    async fn take_over(&self, mount: &str, user: &str) -> Result<Outcome, CliError> {
        let call =
            async |mut admin: Admin| admin.take_over(TakeOverRequest { mount: mount.into(), user: user.into() }).await;
        let open_ms = self.call(&format!("source takeover {mount} {user}"), Effect::Changes, call).await?.open_ms;
        let (path, who, open) =
            (sanitize::line(mount), sanitize::line(user), duration::show(Duration::from_millis(open_ms)));
        let to_text =
            || format!("{who} will take over {path} as soon as they are connected. They must connect within {open}.\n");
        Ok(self.format_outcome(to_text, || serde_json::json!({"takeover": user, "open_ms": open_ms})))
    }

    async fn kick(&self, mount: &str) -> Result<Outcome, CliError> {
        let request = KickSourceRequest { mount: mount.into() };
        let call = async |mut admin: Admin| admin.kick_source(request).await;
        let source = self.call(&format!("source kick {mount}"), Effect::Changes, call).await?.source;
        let to_text =
            || format!("Disconnected the source of {}: {}.\n", sanitize::line(mount), sanitize::line(&source));
        Ok(self.format_outcome(to_text, || KickOutput { kicked: &source }))
    }
}
