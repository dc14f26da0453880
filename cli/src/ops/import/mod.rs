//! `import`: converts an `icecast.xml` of Icecast 2.4 or 2.5, and reports everything that is not imported.
//!
//! The module `plan` turns the file into a plan, and the module `run` applies the plan to the cluster.

mod advice;
#[cfg(test)]
mod advice_tests;
mod alias;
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

use self::xml::Element;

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
