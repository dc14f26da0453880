//! Day-to-day operations: `doctor`, `check`, `apply`, `export`, `import`, `events`, `alert` and `hook`.

mod alert;
mod apply;
mod check;
mod doctor;
mod events;
mod export;
mod hook;
mod import;
mod mounts_file;
mod report;

use std::{net::IpAddr, path::PathBuf, time::Duration};

use autoradio_proto::admin::ops_client::OpsClient;
use clap::Subcommand;

use self::{alert::AlertCommand, hook::HookCommand};
pub(crate) use self::{check::unknown, hook::read_url};
use crate::{
    command::{Connection, Outcome, Session},
    error::CliError,
};

/// All event types.
const EVENTS: [&str; 7] = ["source-up", "source-down", "title", "listener-in", "listener-out", "node-down", "node-up"];

/// Minimum timeout for commands that query external servers or hash many passwords.
const SLOW_COMMAND_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Subcommand)]
pub(crate) enum OpsCommand {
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
    /// Create and update mounts, DJs, shows, playlists and alerts to match a TOML file, and show the changes
    #[command(after_help = mounts_file::HELP)]
    Apply {
        /// The TOML file, or - for standard input
        #[arg(short, long)]
        file: PathBuf,
        /// Validate the file and show the changes without applying them
        #[arg(long)]
        dry_run: bool,
        /// Delete mounts that are not in the file, and whatever its lists of DJs, shows, playlists and alerts omit
        #[arg(long)]
        prune: bool,
        /// Do not ask for confirmation of --prune
        #[arg(short, long)]
        yes: bool,
    },
    /// Print the mounts, DJs, shows, playlists and alerts as a file for apply. It has no passwords or other secrets
    Export,
    /// Import a station from a backup of AzuraCast, or from the configuration of Icecast 2.4 or 2.5
    Import {
        /// AzuraCast's backup (ZIP, tar.gz, tzst or an unpacked folder); or icecast.xml, or - to read that from standard input
        file: PathBuf,
        /// Icecast: also create this mount, even though the file does not list it (can be repeated)
        #[arg(long, value_name = "MOUNT")]
        mount: Vec<String>,
        /// Icecast: skip this mount (can be repeated)
        #[arg(long, value_name = "MOUNT")]
        except: Vec<String>,
        #[command(flatten)]
        azuracast: import::AzuraCastOptions,
        /// Show what would be imported without changing anything
        #[arg(long)]
        dry_run: bool,
    },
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

type Ops = OpsClient<Connection>;

impl Session {
    pub(crate) async fn run_ops(&self, command: &OpsCommand) -> Result<Outcome, CliError> {
        let long_session = Self { timeout: self.timeout.max(SLOW_COMMAND_TIMEOUT), ..self.clone() };
        match command {
            OpsCommand::Doctor { resolver, report: None } => long_session.doctor(*resolver).await,
            OpsCommand::Doctor { resolver, report: Some(file) } => {
                long_session.bug_report(file.as_deref(), *resolver).await
            }
            OpsCommand::Check { mount } => self.check(mount).await,
            OpsCommand::Apply { file, dry_run, prune, .. } => long_session.apply(file, *prune, *dry_run).await,
            OpsCommand::Export => self.export().await,
            OpsCommand::Import { file, mount, except, azuracast, dry_run } => {
                long_session.import(file, mount, except, azuracast, *dry_run).await
            }
            OpsCommand::Events { only, mount } => self.events(only, mount.as_deref()).await,
            OpsCommand::Alert(command @ AlertCommand::Test { .. }) => long_session.alert(command).await,
            OpsCommand::Alert(command) => self.alert(command).await,
            OpsCommand::Hook(command) => self.hook(command).await,
        }
    }
}
