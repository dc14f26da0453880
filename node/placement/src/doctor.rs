//! `radioctl doctor`: from what the nodes measured to findings, each with its cure.

mod delegation;
mod links;
mod machine;
mod ports;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use autoradio_machine::NodeId;
use serde::{Deserialize, Serialize};

pub use self::{
    delegation::Delegation,
    ports::{Probe, Service, probes},
};
use crate::{ClusterView, health::health, label::node_label};

/// What a node found out about itself. Versions meet here, as in [`crate::Load`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Examination {
    /// Its clock when it was asked and when it answered, in milliseconds since 1970.
    pub clock_ms: (u64, u64),
    /// Files that it has open.
    pub open_files: u64,
    /// How many it may open.
    pub open_files_max: u64,
    /// How many its options ask for.
    pub open_files_wanted: u64,
    /// What is left on the disk below its store.
    pub disk_available_bytes: u64,
    /// What must be left for changes to be taken.
    pub disk_needed_bytes: u64,
    /// What its Icecast says that it is, or why it says nothing; `None` where there is none.
    pub icecast: Option<Result<String, String>>,
    /// Its certificates.
    pub certificates: Vec<Certificate>,
    /// The others' ports, each with why it was not reached, if so.
    pub ports: Vec<(Probe, Option<String>)>,
}

/// A certificate that a node presents or trusts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// Which: `the certificate for other nodes`.
    pub name: String,
    /// From when until when it is valid, in seconds since 1970; `None` where it cannot be read.
    pub valid_s: Option<(i64, i64)>,
    /// How to come by another.
    pub renewal: String,
}

/// A node's examination, as it came.
#[derive(Clone, Debug)]
pub struct Examined {
    /// This node's clock when it asked and when it had the answer, in milliseconds since 1970.
    pub asked_ms: (u64, u64),
    /// The answer, or why there is none.
    pub answer: Result<Examination, String>,
}

/// How grave a finding is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// All is well.
    Ok,
    /// It may be meant.
    Note,
    /// It is to be mended.
    Problem,
}

/// Something that was looked at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finding {
    /// What it is about, in a word.
    pub topic: &'static str,
    /// How grave it is.
    pub severity: Severity,
    /// What was found.
    pub text: String,
    /// What to do; empty where nothing is to be done, or the text says it.
    pub cure: String,
}

impl Finding {
    fn ok(topic: &'static str, text: impl Into<String>) -> Self {
        Self { topic, severity: Severity::Ok, text: text.into(), cure: String::new() }
    }

    fn note(topic: &'static str, text: impl Into<String>, cure: impl Into<String>) -> Self {
        Self { topic, severity: Severity::Note, text: text.into(), cure: cure.into() }
    }

    fn problem(topic: &'static str, text: impl Into<String>, cure: impl Into<String>) -> Self {
        Self { severity: Severity::Problem, ..Self::note(topic, text, cure) }
    }
}

/// Judges a cluster. `delegation` is what the outside has of its domain, or why that is not known; `None` without a domain.
#[must_use]
pub fn diagnose(
    view: &ClusterView,
    nodes: &BTreeMap<NodeId, Examined>,
    delegation: Option<&Result<Delegation, String>>,
) -> Vec<Finding> {
    let health = health(view);
    let mut findings: Vec<_> = health.problems.iter().map(|text| Finding::problem("cluster", text, "")).collect();
    findings.push(match health.survival.can_lose {
        0 => Finding::note("cluster", "It cannot lose a voter.", "Keep three nodes running: radioctl token create."),
        some => Finding::ok("cluster", format!("It can lose {some} of {} voters.", view.voters.len())),
    });
    for (id, why) in nodes.iter().filter_map(|(id, it)| Some((id, it.answer.as_ref().err()?))) {
        let text = format!("{} could not be examined: {why}.", node_label(view, *id));
        let cure = "See that autoradio-node runs there, in this version, and that its port 2380 is open to this node.";
        findings.push(Finding::problem("cluster", text, cure));
    }
    findings.extend(delegation::judge(view, delegation));
    findings.extend(links::judge(view));
    findings.extend(ports::judge(view, nodes));
    findings.extend(machine::judge(view, nodes));
    findings
}
