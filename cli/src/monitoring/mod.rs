//! Monitoring: `doctor`, `check`, `events`, `alert` and `hook`.

mod alert;
mod check;
mod doctor;
mod events;
mod hook;
mod render;
mod report;

use std::{net::IpAddr, path::PathBuf};

pub(crate) use self::check::unknown;
use self::{alert::AlertCommand, hook::HookCommand};
use crate::base::{
    error::CliError,
    session::{Outcome, Session},
};

/// All event types.
const EVENTS: [&str; 7] = ["source-up", "source-down", "title", "listener-in", "listener-out", "node-down", "node-up"];

#[derive(Debug, clap::Subcommand)]
pub(crate) enum DiagnosisCommand {
    /// Check DNS delegation, ports, clocks, file limits, programs, certificates and disks, and suggest fixes
    Doctor {
        /// DNS resolver used to check that the domain is delegated to the nodes [default: the node's resolver]
        #[arg(long, value_name = "ADDRESS")]
        resolver: Option<IpAddr>,
        /// Write the checks, status, settings and log to one new file without secrets, for a bug report [default: autoradio-report-TIME.txt]
        #[arg(long, value_name = "FILE")]
        report: Option<Option<PathBuf>>,
    },
    /// Run as a Nagios or Icinga plugin; exits with 0 OK, 1 WARNING, 2 CRITICAL or 3 UNKNOWN
    Check {
        /// A mount that must be on air (can be repeated)
        #[arg(long, value_name = "MOUNT", value_delimiter = ',')]
        mount: Vec<String>,
    },
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum NotificationCommand {
    /// Follow live events from all nodes
    Events {
        /// Show only events of these types
        #[arg(value_name = "EVENT", value_parser = EVENTS)]
        only: Vec<String>,
        /// Show only events of this mount
        #[arg(long)]
        mount: Option<String>,
    },
    /// Get a message by mail or chat when the station is silent or a node is down
    #[command(subcommand)]
    Alert(AlertCommand),
    /// Manage webhooks, which receive events by HTTP
    #[command(subcommand)]
    Hook(HookCommand),
}

impl Session {
    pub(crate) async fn diagnosis(&self, command: &DiagnosisCommand) -> Result<Outcome, CliError> {
        match command {
            DiagnosisCommand::Doctor { resolver, report: None } => self.slow().doctor(*resolver).await,
            DiagnosisCommand::Doctor { resolver, report: Some(file) } => {
                self.slow().bug_report(file.as_deref(), *resolver).await
            }
            DiagnosisCommand::Check { mount } => self.check(mount).await,
        }
    }

    pub(crate) async fn notification(&self, command: &NotificationCommand) -> Result<Outcome, CliError> {
        match command {
            NotificationCommand::Events { only, mount } => self.events(only, mount.as_deref()).await,
            NotificationCommand::Alert(command @ AlertCommand::Test { .. }) => self.slow().alert(command).await,
            NotificationCommand::Alert(command) => self.alert(command).await,
            NotificationCommand::Hook(command) => self.hook(command).await,
        }
    }
}
