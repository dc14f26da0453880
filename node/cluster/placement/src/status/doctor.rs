//! The checks of `radioctl doctor`: turns the nodes' measurements into findings, each with its fix.

mod delegation;
mod links;
mod machine;
mod ports;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use autoradio_machine::NodeId;
use autoradio_text::Action;
use serde::{Deserialize, Serialize};

pub use self::{
    delegation::{Delegation, check as check_delegation},
    ports::{Probe, Service, probes},
};
use crate::{ClusterView, label::node_label, status::health::health};

/// A node's measurements of itself. Nodes of different releases exchange them, so a missing field has its default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Diagnostics {
    /// The node's clock when it received the request and when it responded, in milliseconds since 1970.
    pub clock_ms: (u64, u64),
    /// The number of open files.
    pub open_files: u64,
    /// The limit on open files.
    pub open_files_max: u64,
    /// The number of open files that the node's options require.
    pub open_files_wanted: u64,
    /// The free space on the disk that holds the store.
    pub disk_available_bytes: u64,
    /// The free space below which the node refuses changes.
    pub disk_needed_bytes: u64,
    /// Icecast's version string, or the error from querying it; `None` if the node has no Icecast.
    pub icecast: Option<Result<String, String>>,
    /// The kernel's features that the node lacks for confining ffmpeg; `None` if the check failed.
    pub missing_confinement: Option<Vec<String>>,
    /// The certificates that the node presents or trusts.
    pub certificates: Vec<Certificate>,
    /// The probed ports of other nodes, each with an error if it was unreachable.
    pub ports: Vec<(Probe, Option<String>)>,
}

/// A certificate that a node presents or trusts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// A description, such as `the certificate for other nodes`.
    pub name: String,
    /// The start and end of the validity period, in seconds since 1970; `None` if the certificate cannot be read.
    pub valid_s: Option<(i64, i64)>,
    /// Instructions for renewing the certificate.
    pub renewal: String,
}

/// The result of requesting one node's diagnostics.
#[derive(Clone, Debug)]
pub struct DiagnosticsResult {
    /// This node's clock when it sent the request and when it received the response, in milliseconds since 1970.
    pub request_times_ms: (u64, u64),
    /// The response, or the error.
    pub response: Result<Diagnostics, String>,
}

/// How serious a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// The check passed.
    Ok,
    /// The checked state is unusual, but may be intended.
    Note,
    /// The check failed, and the operator should fix the cause.
    Problem,
}

/// The result of one check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// The subject of the check, in one word.
    pub topic: &'static str,
    /// How serious the finding is.
    pub severity: Severity,
    /// The result of the check.
    pub text: String,
    /// How to fix the problem; empty if there is nothing to do, or if `text` already includes the fix.
    pub fix: String,
}

impl Finding {
    fn ok(topic: &'static str, text: impl Into<String>) -> Self {
        Self { topic, severity: Severity::Ok, text: text.into(), fix: String::new() }
    }

    fn note(topic: &'static str, text: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { topic, severity: Severity::Note, text: text.into(), fix: fix.into() }
    }

    fn problem(topic: &'static str, text: impl Into<String>, fix: impl Into<String>) -> Self {
        Self { severity: Severity::Problem, ..Self::note(topic, text, fix) }
    }
}

/// Reports whether the client port needs a login.
#[must_use]
pub fn check_authentication(is_enabled: bool) -> Finding {
    let exception = if is_enabled { "" } else { ", except for the servers' administrators and trusted networks" };
    Finding::ok("access", format!("Other programs need a login on port 2379{exception}."))
}

/// Runs the checks of the cluster and its nodes. `delegation` is the result of looking up the cluster's domain in public DNS; `None` without a
/// domain.
#[must_use]
pub fn diagnose(
    view: &ClusterView,
    nodes: &BTreeMap<NodeId, DiagnosticsResult>,
    delegation: Option<&Result<Delegation, String>>,
) -> Vec<Finding> {
    let health = health(view);
    let mut findings: Vec<_> = health.problems.iter().map(|text| Finding::problem("cluster", text, "")).collect();
    findings.extend(health.mount_warnings.iter().map(|warning| Finding::note("mounts", &warning.text, "")));
    findings.push(match health.can_lose() {
        0 if health.fault_tolerance.can_lose > 0 && health.music_spare == 0 => Finding::note(
            "cluster",
            "A mount may get no new music if a node fails, because no second node is ready to encode it.",
            "Install ffmpeg on every node, and check their CPU load.",
        ),
        0 if health.fault_tolerance.can_lose > 0 => Finding::note(
            "cluster",
            "The cluster may lose data if a node fails, because some data has no second copy yet.",
            format!("The status shows the copies, and how long the repair will take{}.", Action::ShowStatus),
        ),
        0 if view.catalog.members.len() == 1 => Finding::note(
            "cluster",
            "The station has one server, so it goes off air if that server fails.",
            format!("A second server keeps it on air, and a third also allows changes meanwhile{}.", Action::AddNode),
        ),
        0 => Finding::note(
            "cluster",
            "If another server fails, too few are left to accept changes.",
            format!("Keep three servers running, and add one if there are fewer{}.", Action::AddNode),
        ),
        some => Finding::ok(
            "cluster",
            format!("The cluster can survive the loss of {some} of {} voters.", view.voters.len()),
        ),
    });
    for (id, why) in nodes.iter().filter_map(|(id, it)| Some((id, it.response.as_ref().err()?))) {
        let text = format!("{} could not be checked: {why}.", node_label(view, *id));
        let fix = "Check that autoradio-node is running on that node, that its version matches this node's, and that \
             its port 2380 is reachable from this node.";
        findings.push(Finding::problem("cluster", text, fix));
    }
    findings.extend(delegation::check(view, delegation));
    findings.extend(links::check(view));
    findings.extend(ports::check(view, nodes));
    findings.extend(machine::check(view, nodes));
    findings
}
