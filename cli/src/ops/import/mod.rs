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
mod roles;
mod run;
mod server;
mod sockets;
#[cfg(test)]
mod tests;
mod tree;
mod uploads;
mod xml;

use std::path::Path;

pub(super) use self::azuracast::Options as AzuraCastOptions;
use self::xml::Element;
use crate::{
    command::{Outcome, Session},
    error::CliError,
};

impl Session {
    /// `more` and `except` are mounts of Icecast.
    pub(super) async fn import(
        &self,
        file: &Path,
        more: &[String],
        except: &[String],
        azuracast: &AzuraCastOptions,
        dry_run: bool,
    ) -> Result<Outcome, CliError> {
        let wrong = |reason: &str| Err(CliError::Usage(format!("{}: {reason}", file.display())));
        if autoradio_azuracast::is_backup(file) {
            if !more.is_empty() || !except.is_empty() {
                return wrong("--mount and --except are for icecast.xml; select AzuraCast's stations with --station");
            }
            Box::pin(self.import_azuracast(file, azuracast, dry_run)).await
        } else if *azuracast != AzuraCastOptions::default() {
            wrong("these options need a backup of AzuraCast: give a readable ZIP, tar.gz or tzst file, or a folder")
        } else {
            self.import_icecast(file, more, except, dry_run).await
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
