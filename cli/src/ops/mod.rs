//! Running a cluster from day to day: `doctor`, `check`, `apply`, `import`, `events` and `hook`.

mod apply;
mod check;
mod doctor;
mod events;
mod hook;
mod import;
mod mounts_file;

use std::{net::IpAddr, path::PathBuf, time::Duration};

use autoradio_proto::admin::ops_client::OpsClient;
use clap::Subcommand;
use tokio::time::Instant;
use tonic::{Response, Status};

pub(crate) use self::check::unknown;
use self::hook::HookCommand;
use crate::{
    command::{ANSWER_MAX, Connection, Outcome, Session},
    error::{CliError, Effect},
};

/// The events there are.
const EVENTS: [&str; 7] = ["source-up", "source-down", "title", "listener-in", "listener-out", "node-down", "node-up"];

/// The least that is waited for what asks the outside, or hashes many passwords.
const LONG: Duration = Duration::from_secs(60);

#[derive(Debug, Subcommand)]
pub(crate) enum OpsCommand {
    /// Examine delegation, ports, clocks, file limits, programs, certificates and disks; says how to mend each
    Doctor {
        /// The resolver that stands for the outside [default: the node's own]
        #[arg(long, value_name = "ADDRESS")]
        resolver: Option<IpAddr>,
    },
    /// One line for Nagios or Icinga; exits with 0 OK, 1 WARNING, 2 CRITICAL, 3 UNKNOWN
    Check {
        /// A mount that has to be on air; repeatable
        #[arg(long, value_name = "MOUNT", value_delimiter = ',')]
        mount: Vec<String>,
    },
    /// Make the mounts what a file says, and show the difference
    #[command(after_help = mounts_file::HELP)]
    Apply {
        /// The mounts, in TOML; - for standard input
        #[arg(short, long)]
        file: PathBuf,
        /// Check it and show the difference, but change nothing
        #[arg(long)]
        dry_run: bool,
        /// Delete the mounts that the file does not name
        #[arg(long)]
        prune: bool,
        /// Do not ask before --prune
        #[arg(short, long)]
        yes: bool,
    },
    /// Take over the mounts, relays and source passwords of Icecast 2.4 or 2.5; mounts that exist stay as they are
    Import {
        /// Icecast's configuration; - for standard input
        file: PathBuf,
        /// A mount that encoders use though the file does not name it; repeatable
        #[arg(long, value_name = "MOUNT")]
        mount: Vec<String>,
        /// A mount to leave out; repeatable
        #[arg(long, value_name = "MOUNT")]
        except: Vec<String>,
        /// Show what would be made, but change nothing
        #[arg(long)]
        dry_run: bool,
    },
    /// Show what happens on all nodes, as it happens
    Events {
        /// Only these
        #[arg(value_name = "EVENT", value_parser = EVENTS)]
        only: Vec<String>,
        /// Only those of this mount
        #[arg(long)]
        mount: Option<String>,
    },
    /// URLs that are sent a POST for each event
    #[command(subcommand)]
    Hook(HookCommand),
}

type Ops = OpsClient<Connection>;

impl Session {
    pub(crate) async fn operate(&self, command: &OpsCommand) -> Result<Outcome, CliError> {
        let patient = Self { timeout: self.timeout.max(LONG), ..self.clone() };
        match command {
            OpsCommand::Doctor { resolver } => patient.doctor(*resolver).await,
            OpsCommand::Check { mount } => self.check(mount).await,
            OpsCommand::Apply { file, dry_run, prune, .. } => patient.apply(file, *prune, *dry_run).await,
            OpsCommand::Import { file, mount, except, dry_run } => patient.import(file, mount, except, *dry_run).await,
            OpsCommand::Events { only, mount } => self.events(only, mount.as_deref()).await,
            OpsCommand::Hook(command) => self.hook(command).await,
        }
    }

    /// Connects and asks, all within the time limit.
    async fn ask_ops<T, F>(&self, what: &str, effect: Effect, call: impl FnOnce(Ops) -> F) -> Result<T, CliError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let deadline = Instant::now() + self.timeout;
        let ops = OpsClient::new(self.connect(deadline).await?).max_decoding_message_size(ANSWER_MAX);
        self.within(what, effect, deadline, call(ops)).await
    }
}
