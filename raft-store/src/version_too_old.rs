//! A program that is too old for what the others do goes no further, and lives on: what it has it serves.

use std::sync::{Arc, OnceLock};

use autoradio_machine::{Command, Level, Machine, Rules};

/// Why this node applies nothing more, once it is so. Clones are one.
#[derive(Clone, Debug)]
pub(crate) struct Outdated {
    /// The newest feature level that this program follows.
    pub(crate) known: Level,
    reason: Arc<OnceLock<String>>,
}

impl Outdated {
    pub(crate) fn new(known: Level) -> Self {
        Self { known, reason: Arc::default() }
    }

    /// Notes the reason, and says it once.
    pub(crate) fn set(&self, reason: String) {
        if self.reason.set(reason.clone()).is_ok() {
            tracing::error!("{reason}");
        }
    }

    pub(crate) fn get(&self) -> Option<&str> {
        self.reason.get().map(String::as_str)
    }

    /// Whether this program can follow a cluster whose state is this.
    ///
    /// # Errors
    /// Why not, and what to do.
    pub(crate) fn check(&self, machine: &Machine) -> Result<(), String> {
        self.follows(machine.level())
    }

    /// Reads a command.
    ///
    /// # Errors
    /// Where a later version proposed it: entries have checksums, so that nothing else makes one that cannot be read.
    pub(crate) fn read(&self, command: &[u8]) -> Result<(Rules, Command), String> {
        let (rules, command) = Command::decode_logged(command).map_err(|error| too_old(&error.to_string()))?;
        match &command {
            Command::Raise { to } => self.follows(*to)?,
            command if command.level() > self.known => self.follows(command.level())?,
            _ => {}
        }
        Ok((rules, command))
    }

    fn follows(&self, level: Level) -> Result<(), String> {
        let known = self.known;
        if level <= known {
            return Ok(());
        }
        Err(too_old(&format!("the cluster is at feature level {level}, and this version knows {known}")))
    }
}

fn too_old(why: &str) -> String {
    format!(
        "this node runs a version of autoradio that is too old: {why}. Install the one that the other nodes run; until then \
         it serves what it knows of, and learns of no changes"
    )
}
