//! `import`: converts an `icecast.xml` of Icecast 2.4 or 2.5, and reports everything that is not imported.
//!
//! The module `plan` turns the file into a plan, and the module `run` applies the plan to the cluster. A backup of
//! AzuraCast goes to the module `azuracast`.

mod advice;
#[cfg(test)]
mod advice_tests;
mod alias;
mod azuracast;
mod config;
mod disk;
mod document;
mod dropped;
mod login;
mod mount;
mod parser;
mod plan;
mod protection;
mod relay;
mod render;
mod roles;
mod run;
mod server;
mod sockets;
#[cfg(test)]
mod tests;
mod tree;
mod uploads;
mod xml;

use std::path::PathBuf;

use self::xml::Element;
use crate::base::{
    error::CliError,
    session::{Outcome, Session},
};

#[derive(Debug, clap::Args)]
pub(crate) struct ImportArgs {
    /// AzuraCast's backup (ZIP, tar.gz, tzst or an unpacked folder); or icecast.xml, or - to read that from standard input
    file: PathBuf,
    /// Icecast: also create this mount, even though the file does not list it (can be repeated)
    #[arg(long, value_name = "MOUNT")]
    mount: Vec<String>,
    /// Icecast: skip this mount (can be repeated)
    #[arg(long, value_name = "MOUNT")]
    except: Vec<String>,
    #[command(flatten)]
    azuracast: azuracast::Options,
    /// Show what would be imported without changing anything
    #[arg(long)]
    dry_run: bool,
}

impl Session {
    pub(crate) async fn import(&self, args: &ImportArgs) -> Result<Outcome, CliError> {
        let ImportArgs { file, mount, except, azuracast, dry_run } = args;
        let wrong = |reason: &str| Err(CliError::Usage(format!("{}: {reason}", file.display())));
        // A download that has failed leaves an empty file, or a web page, under the backup's name.
        let has_backup_name =
            file.extension().is_some_and(|it| ["zip", "gz", "tgz", "tzst"].iter().any(|known| it == *known));
        if autoradio_azuracast::is_backup(file) {
            if !mount.is_empty() || !except.is_empty() {
                return wrong("--mount and --except are for icecast.xml; select AzuraCast's stations with --station");
            }
            Box::pin(self.slow().import_azuracast(file, azuracast, *dry_run)).await
        } else if has_backup_name && file.is_file() {
            wrong("the file is empty or no archive; download the backup again")
        } else if *azuracast != azuracast::Options::default() {
            wrong("these options need a backup of AzuraCast: give a readable ZIP, tar.gz or tzst file, or a folder")
        } else {
            self.slow().import_icecast(file, mount, except, *dry_run).await
        }
    }
}

/// The messages that the import prints for the operator.
#[derive(Debug, Default)]
struct Remarks {
    /// Notes about settings that are skipped or will behave differently.
    notes: Vec<String>,
    /// The changes that encoders and listeners need.
    must_change: Vec<String>,
}

impl Remarks {
    fn not_imported(&mut self, element: Element<'_>, reason: &str) {
        self.notes.push(format!("line {}: <{}> is not imported: {reason}.", element.line(), element.name()));
    }

    fn lost_port(&mut self, port: u16, reason: &str) {
        self.must_change
            .push(format!("Encoders and listeners on port {port} must use the nodes' HTTP port: {reason}."));
    }
}
