//! Detects that this release is too old for the cluster. The node then stops applying entries, but keeps serving its
//! last state.

use std::sync::{Arc, OnceLock};

use autoradio_machine::{Command, Level, Machine, Rules};

/// Records why this node has stopped applying entries, if it has. Clones share the same state.
#[derive(Clone, Debug)]
pub(crate) struct VersionGuard {
    /// The highest feature level that this release supports.
    pub(crate) known: Level,
    reason: Arc<OnceLock<String>>,
}

impl VersionGuard {
    pub(crate) fn new(known: Level) -> Self {
        Self { known, reason: Arc::default() }
    }

    /// Stores and logs the reason. Later calls do nothing.
    pub(crate) fn set(&self, reason: String) {
        if self.reason.set(reason.clone()).is_ok() {
            tracing::error!("{reason}");
        }
    }

    pub(crate) fn get(&self) -> Option<&str> {
        self.reason.get().map(String::as_str)
    }

    /// Checks that this release supports the feature level of `machine`.
    ///
    /// # Errors
    /// A message that tells the operator to upgrade.
    pub(crate) fn check(&self, machine: &Machine) -> Result<(), String> {
        self.check_level(machine.level())
    }

    /// Decodes a command from the log.
    ///
    /// # Errors
    /// The command needs a newer release. Entries have checksums, so a decoding failure can have no other cause.
    pub(crate) fn read(&self, command: &[u8]) -> Result<(Rules, Command), String> {
        let (rules, command) = Command::decode_logged(command).map_err(|error| too_old(&error.to_string()))?;
        match &command {
            Command::Raise { to } => self.check_level(*to)?,
            command if command.level() > self.known => self.check_level(command.level())?,
            _ => {}
        }
        Ok((rules, command))
    }

    fn check_level(&self, level: Level) -> Result<(), String> {
        let known = self.known;
        if level <= known {
            return Ok(());
        }
        Err(too_old(&format!("the cluster is at feature level {level}, but this version supports only level {known}")))
    }
}

fn too_old(why: &str) -> String {
    format!(
        "this node's version of autoradio is too old: {why}. Install the version that the other nodes run. Until then, \
        this node serves its last known configuration and receives no changes"
    )
}
