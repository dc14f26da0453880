//! The `status` command.

use std::time::Duration;

use autoradio_proto::admin::StatusRequest;

use super::{json, render};
use crate::base::{
    error::{CliError, Effect},
    exit::Exit,
    output::{Output, output_style, print, report, screen},
    session::{Admin, Outcome, Session},
};

const WATCH_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, clap::Args)]
pub(crate) struct StatusArgs {
    /// Refresh the output every 2 seconds
    #[arg(short, long)]
    watch: bool,
    /// Show all problems, nodes and mounts, even if they do not fit the terminal. Piped and JSON output are always
    /// complete
    #[arg(short, long)]
    all: bool,
}

impl Session {
    pub(crate) async fn status(&self, args: &StatusArgs) -> Result<Outcome, CliError> {
        if args.watch { self.watch_status(args.all).await } else { self.status_now(args.all).await }
    }

    async fn status_now(&self, all: bool) -> Result<Outcome, CliError> {
        let call = async |mut admin: Admin| admin.status(StatusRequest {}).await;
        let reply = self.call("status", Effect::Reads, call).await?;
        let exit = Exit::from_health(&reply.health);
        let rows = screen::rows().filter(|_| !all && self.style.width.is_some());
        let outcome =
            self.format_outcome(|| render::status(&reply, self.style, rows), || json::Status::from(reply.clone()));
        Ok(Outcome { exit, ..outcome })
    }

    /// Repeats the command until the process is interrupted or standard output is closed.
    async fn watch_status(&self, all: bool) -> Result<Outcome, CliError> {
        loop {
            // Detect the width again on each refresh, because the terminal may have been resized.
            let session = Self { style: output_style(), one_line: true, ..self.clone() };
            let rows = screen::rows().filter(|_| session.output == Output::Table);
            let show = |text: &str| rows.map_or_else(|| print(text), |rows| print(&screen::redraw(text, rows)));
            match session.status_now(all).await {
                Ok(outcome) => show(&outcome.text)?,
                Err(error @ CliError::Usage(_)) => return Err(error),
                // Keep going, so that the user can watch a node restart.
                Err(error) => {
                    show("")?;
                    report(&error, session.output);
                }
            }
            tokio::time::sleep(WATCH_INTERVAL).await;
        }
    }
}
