//! Summarizes the cluster's health as a status and a list of problems.

use std::collections::BTreeSet;

use autoradio_machine::NodeId;
use autoradio_text::{Action, redact};
use serde::Serialize;

use crate::{
    ClusterView,
    failover::{isolation, music},
    label::{members_by_name, node_label, node_labels},
    nodes::{
        clocks,
        eligibility::{IneligibleReason, alive_report, eligibility, is_caught_up, is_unknown},
        host::node_host,
        membership::{FaultTolerance, fault_tolerance_of},
        moved, reach, restart,
    },
    status::{
        data_copies::{DataCopies, data_copies, nodes_to_spare},
        link_problems,
        mount_warnings::{self, MountWarning},
    },
};

/// [`crate::Load::dns`] of a node that serves DNS.
pub const DNS_SERVING: &str = "serving";
/// The value of [`crate::Load::dns`] for a node that has no domain to serve.
pub const DNS_IDLE: &str = "idle";
/// [`crate::Load::dns`] of a node whose DNS server is turned off.
pub const DNS_OFF: &str = "off";

/// The overall status of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum HealthStatus {
    /// There are no problems.
    Healthy,
    /// The cluster works, but has a problem that needs attention.
    Degraded,
    /// There is no majority: audio continues, and configuration changes are rejected.
    Unavailable,
}

impl std::fmt::Display for HealthStatus {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Healthy => "healthy",
            Self::Degraded => "degraded",
            Self::Unavailable => "unavailable",
        })
    }
}

/// The cluster's health.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Health {
    /// The overall status.
    pub status: HealthStatus,
    /// The problems of the cluster and its nodes with their fixes, most serious first, in one or two sentences each.
    pub problems: Vec<String>,
    /// The problems of mounts, which have no effect on `status`.
    pub mount_warnings: Vec<MountWarning>,
    /// Advice that has no effect on `status`, and that no monitor counts.
    pub notes: Vec<String>,
    /// How many voter failures the cluster can survive.
    pub fault_tolerance: FaultTolerance,
    /// The copies of the data outside Raft.
    pub data: Vec<DataCopies>,
    /// How many nodes can fail before a mount gets no new music.
    pub music_spare: usize,
}

impl Health {
    /// How many nodes can fail without the loss of the majority, of any data, or of a mount's music.
    #[must_use]
    pub fn can_lose(&self) -> usize {
        self.fault_tolerance.can_lose.min(nodes_to_spare(&self.data)).min(self.music_spare)
    }

    /// Everything that a status lists: the cluster's problems, then the warnings of mounts.
    #[must_use]
    pub fn messages(&self) -> Vec<String> {
        self.problems
            .iter()
            .chain(&self.notes)
            .chain(self.mount_warnings.iter().map(|warning| &warning.text))
            .cloned()
            .collect()
    }
}

/// Evaluates the health of the cluster in a view.
#[must_use]
pub fn health(view: &ClusterView) -> Health {
    let mut health = evaluate(view, false);
    health.problems.extend(trial_problem(view));
    health.problems.extend(crate::routing::zone::problems(view));
    health.problems.extend(crate::reports::ledger::problems(view));
    health.notes.extend(crate::status::disk_space::bin_advice(view));
    // List configuration mistakes without marking the cluster as degraded, because a node ignores the invalid lines and
    // keeps running.
    for id in members_by_name(view) {
        let Some(report) = alive_report(view, *id) else { continue };
        let name = node_label(view, *id);
        let mistakes = report.load.config_mistakes.iter();
        health.problems.extend(mistakes.map(|mistake| redact::urls_in(&format!("{name}: {mistake}."))));
    }
    health
}

/// Like [`health`], but omits failed deliveries and mistakes in the nodes' configuration. Those messages quote
/// addresses, paths, variables and values, which must not be public.
#[must_use]
pub fn public_health(view: &ClusterView) -> Health {
    evaluate(view, true)
}

fn trial_problem(view: &ClusterView) -> Option<String> {
    view.settings.trial.then(|| {
        format!(
            "This cluster is a trial: it makes no nightly backup, only reads the archive, and sends no alerts, webhooks or \
             directory entries. If it replaces the original, end the trial{}",
            Action::SetClusterSetting.with("trial false")
        )
    })
}

fn is_rolled_back(view: &ClusterView, node: NodeId) -> bool {
    alive_report(view, node).is_some_and(|report| report.load.is_rolled_back)
}

fn evaluate(view: &ClusterView, is_public: bool) -> Health {
    let votes = |id: &NodeId| reach::counts_for_majority(view, *id) && !is_rolled_back(view, *id);
    let reachable: BTreeSet<NodeId> = view.voters.iter().copied().filter(votes).collect();
    let caught_up = reachable.iter().copied().filter(|id| is_caught_up(view, *id)).collect();
    let by_set = view.voters_by_set().map(|voters| fault_tolerance_of(voters, &caught_up));
    let fault_tolerance = by_set
        .min_by_key(|fault_tolerance| fault_tolerance.can_lose)
        .unwrap_or_else(|| fault_tolerance_of(&[], &reachable));
    let mut problems = Vec::new();
    let closed = reach::find_blocked(view);
    if !view.quorum && reachable.len() >= fault_tolerance.quorum {
        problems.push(format!(
            "No leader: {} of {} voters are reachable and are electing a leader. Streams continue; changes wait for the election.",
            reachable.len(),
            view.voters.len()
        ));
    } else if !view.quorum {
        // If this node's own port is blocked, omit the advice to fix the other nodes or the network.
        let is_blocked = closed.iter().any(|closed| closed.node == view.me && closed.open_to.is_empty());
        let advice = if is_blocked { "" } else { " Start the missing nodes or fix the network between them." };
        let may_return =
            is_blocked || moved::problem(view).is_some() || view.voters.iter().any(|id| is_unknown(view, *id));
        let last_resort = if may_return { "" } else { " If they are all gone for good, run radioctl raft recover." };
        problems.push(format!(
            "No majority: {} of {} voters reachable, {} needed. {}{advice}{last_resort}",
            reachable.len(),
            view.voters.len(),
            fault_tolerance.quorum,
            without_majority(view)
        ));
    }
    problems.extend(moved::problem(view));
    problems.extend(unfinished_change(view));
    problems.extend(closed.iter().map(|closed| reach::describe_blocked(view, closed)));
    for id in members_by_name(view) {
        node_problems(view, *id, view.quorum || reachable.len() >= fault_tolerance.quorum, &mut problems);
        problems.extend(restart::problem(view, *id, is_public));
    }
    problems.extend(music::problems(view));
    problems.extend(crate::status::dead_air::problem(view));
    problems.extend(crate::status::missing_audio::problem(view));
    problems.extend(link_problems::problems(view, &closed).into_iter().map(|problem| problem.text));
    let status = match (view.quorum, problems.is_empty()) {
        (false, _) => HealthStatus::Unavailable,
        (true, true) => HealthStatus::Healthy,
        (true, false) => HealthStatus::Degraded,
    };
    // Redact URLs, because problems quote errors of other programs and servers, which may contain secrets.
    let problems = problems.iter().map(|problem| redact::urls_in(problem)).collect();
    Health {
        status,
        problems,
        mount_warnings: mount_warnings::all(view),
        notes: Vec::new(),
        fault_tolerance,
        data: data_copies(view),
        music_spare: music::nodes_to_spare(view),
    }
}

/// A sentence that describes what still works and what does not while the cluster has no majority (invariant 5).
#[must_use]
pub fn without_majority(view: &ClusterView) -> String {
    let audio = if view.settings.sources_need_majority {
        "Streams and fallbacks keep playing, but new sources are rejected because sources-need-majority is set"
    } else {
        "Streams, sources and fallbacks keep working"
    };
    let needed = match (view.voters.len(), view.catalog.members.len()) {
        (2, 2) => "both nodes",
        (2, _) => "both voters",
        _ => "a majority",
    };
    format!("{audio}; configuration changes need {needed}.")
}

/// Describes a change of voters that is still in progress. The change takes two steps, and between them both the old
/// and the new voters must have a majority.
fn unfinished_change(view: &ClusterView) -> Option<String> {
    let sets: Vec<String> = view.voter_sets.iter().map(|voters| node_labels(view, voters)).collect();
    (sets.len() > 1).then(|| {
        format!(
            "A change of voters is in progress: until it completes, writes need a majority of {}. The leader \
             completes the change automatically once these nodes respond.",
            sets.join(", and a majority of ")
        )
    })
}

fn node_problems(view: &ClusterView, id: NodeId, has_majority: bool, problems: &mut Vec<String>) {
    let name = node_label(view, id);
    // Removing a node is a change, so it needs a majority.
    let way_out = if has_majority { ", or remove the node if it is gone for good" } else { "" };
    match eligibility(view, id) {
        Err(IneligibleReason::Unreachable(_)) if is_unknown(view, id) => problems.push(format!(
            "The state of {name} is not known yet, because this server ({}) has just started.",
            node_label(view, view.me)
        )),
        // The node is running. Its blocked port is reported separately.
        Err(IneligibleReason::Unreachable(_)) if reach::is_up(view, id) => {}
        Err(IneligibleReason::Unreachable(Some(age_ms))) => problems
            .push(format!("{name} has been unreachable for {} s. Start autoradio-node there{way_out}.", age_ms / 1000)),
        Err(IneligibleReason::Unreachable(None)) => problems
            .push(format!("{name} has been unreachable since this node started. Start autoradio-node there{way_out}.")),
        Err(IneligibleReason::NotReady) => {
            problems.push(format!("{name} is not ready: it is starting, catching up or stopping."))
        }
        Err(reason @ (IneligibleReason::ClientsFull | IneligibleReason::BandwidthFull)) => {
            problems.push(format!("{name} gets no new listeners: {reason}. Raise the limit there or add a server."))
        }
        Err(reason @ IneligibleReason::BehindNat) => problems
            .push(format!("{name} gets no listeners: {reason}. Set --public-ip to the server's public address.")),
        Err(IneligibleReason::Starved) => problems.extend(view.loads.get(&id).map(|report| {
            let reason = isolation::reason(&report.load.starved);
            format!("{name} cannot serve some mounts: {reason}. It still serves the others, and recovers by itself.")
        })),
        Err(IneligibleReason::Drained | IneligibleReason::Unknown) | Ok(()) => {}
    }
    let Some(report) = alive_report(view, id) else { return };
    if report.load.is_rolled_back && !view.quorum {
        problems
            .push(format!("{name} was started from an older disk image, so it cannot vote until it has caught up."));
    } else if report.load.is_behind && !report.load.disk_full && report.load.complaint.is_empty() {
        problems.push(format!("{name} lacks recent changes, and is catching up. Until then, it is no spare server."));
    }
    if report.load.disk_full {
        problems.push(format!(
            "{name}'s disk is full: the server refuses changes until its data folder has free space. Its mounts stay on air."
        ));
    }
    if !report.load.complaint.is_empty() {
        problems.push(format!("{name}: {}.", report.load.complaint));
    }
    problems.extend(report.load.https.problems.iter().map(|problem| format!("{name}: {problem}.")));
    if let Some(skew) = clocks::describe_skew(view, id) {
        problems.push(format!("{name}'s clock is {skew}. Enable time synchronization: timedatectl set-ntp true."));
    }
    problems.extend(dns_problem(view, id, &report.load.dns).map(|problem| format!("{name} {problem}")));
    problems.extend(report.load.problems.iter().map(|problem| format!("{name}: {problem}.")));
    let icecast = report.load.icecast.as_str();
    if !matches!(icecast, "" | "off" | "running") {
        problems.push(format!("Icecast on {name} is not running: {icecast}. The server's own port is not affected."));
    }
}

/// Explains why a node does not serve DNS although the cluster has a domain, and how to fix it.
fn dns_problem(view: &ClusterView, id: NodeId, state: &str) -> Option<String> {
    let domain = view.settings.domain()?;
    let host = || view.catalog.members.get(&id).and_then(|member| node_host(member, domain));
    match state {
        // An idle node has just learned the domain and is about to serve it.
        "" | DNS_SERVING | DNS_IDLE => None,
        // DNS may be off on a node that is not a name server.
        DNS_OFF if host().is_none_or(|host| !crate::nodes::host::nameservers(view).contains(&host)) => None,
        // A station that turns DNS off on every node uses records at its provider.
        DNS_OFF if view.loads.values().all(|report| report.load.dns == DNS_OFF) => None,
        DNS_OFF => Some(format!(
            "is a name server of {domain}, but its DNS server is off: remove --dns-listen from that server's \
             options, or choose other name servers{}.",
            Action::SetClusterSetting.with("nameservers")
        )),
        reason => Some(format!("does not answer DNS for {domain}: {reason}.")),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{Load, example::Example, settings::ClusterSettings};

    #[test]
    fn healthy_cluster_has_no_problems() {
        let mut cluster = Example::nodes(3);
        cluster.on_air("/a", 1, 7, 9, &[1, 2, 3]);
        cluster.member(3).drained = true;
        let found = health(&cluster.view);
        assert_eq!((found.status, found.problems.len()), (HealthStatus::Healthy, 0), "{:?}", found.problems);
        assert_eq!((found.fault_tolerance.quorum, found.fault_tolerance.can_lose), (2, 1));
    }

    #[test]
    fn each_problem() {
        let mut cluster = Example::nodes(5);
        cluster.on_air("/a", 1, 7, 9, &[1, 3]);
        cluster.report(2).age_ms = 38_000;
        cluster.view.loads.remove(&5);
        cluster.load(3).icecast = "crashed, again in 8 s".into();
        cluster.load(4).ready = false;
        cluster.member(1).public.max_clients = 10;
        cluster.load(1).listeners = 10;
        cluster.load(1).disk_full = true;
        cluster.load(1).complaint = "it may open 1024 files".into();
        let found = health(&cluster.view);
        assert_eq!((found.status, found.fault_tolerance.can_lose), (HealthStatus::Degraded, 0));
        insta::assert_snapshot!(found.problems.join("\n"), @r##"
        host1 gets no new listeners: it has reached its --max-clients limit. Raise the limit there or add a server.
        host1's disk is full: the server refuses changes until its data folder has free space. Its mounts stay on air.
        host1: it may open 1024 files.
        host2 has been unreachable for 38 s. Start autoradio-node there, or remove the node if it is gone for good.
        Icecast on host3 is not running: crashed, again in 8 s. The server's own port is not affected.
        host4 is not ready: it is starting, catching up or stopping.
        host5 has been unreachable since this node started. Start autoradio-node there, or remove the node if it is gone for good.
        host4 has no current copy of /a from host1. Replication normally starts within seconds; if this persists, check the bandwidth and CPU load of both servers.
        "##);
    }

    #[test]
    fn an_isolated_node_names_the_only_mounts_that_it_cannot_serve() {
        let mut cluster = Example::nodes(2);
        cluster.load(1).starved = vec![crate::example::name("/a")];
        let expected = "host1 cannot serve some mounts: it has no majority, and no audio for /a. It still serves the others, \
                        and recovers by itself.";
        assert_eq!(health(&cluster.view).problems, [expected]);
    }

    /// Regression test: after all nodes rebooted, the first one to start advised removing the others.
    #[test]
    fn just_started_node_does_not_advise_removal() {
        let mut cluster = Example::nodes(3);
        cluster.view.loads.remove(&3);
        cluster.load(1).uptime_s = 1;
        assert_eq!(
            health(&cluster.view).problems,
            ["The state of host3 is not known yet, because this server (host1) has just started."]
        );
        cluster.load(1).uptime_s = 10;
        assert!(health(&cluster.view).problems[0].ends_with("or remove the node if it is gone for good."));
    }

    #[test]
    fn without_a_majority_the_way_out_is_a_recovery() {
        let mut cluster = Example::nodes(2);
        cluster.report(2).age_ms = 40_000;
        cluster.view.quorum = false;
        let problems = health(&cluster.view).problems;
        assert!(problems[0].ends_with("run radioctl raft recover.") && problems[1].ends_with("there."), "{problems:?}");
    }

    #[test]
    fn rolled_back_node_is_no_part_of_a_majority() {
        let mut cluster = Example::nodes(3);
        cluster.report(3).age_ms = 40_000;
        cluster.load(2).is_rolled_back = true;
        cluster.view.quorum = false;
        let problems = health(&cluster.view).problems;
        assert!(problems[0].starts_with("No majority: 1 of 3") && problems[1].contains("older disk"), "{problems:?}");
    }

    #[test]
    fn only_voters_that_are_caught_up_are_spare() {
        for change in
            [|it: &mut Load| it.is_behind = true, |it: &mut Load| it.ready = false, |it: &mut Load| it.disk_full = true]
        {
            let mut cluster = Example::nodes(3);
            change(cluster.load(3));
            let found = health(&cluster.view);
            assert_eq!((found.status, found.fault_tolerance.can_lose), (HealthStatus::Degraded, 0));
        }
    }

    /// Regression test: a leader died between the two steps, and the status claimed that three voters could lose one.
    #[test]
    fn unfinished_voter_change_is_reported() {
        let mut cluster = Example::nodes(4);
        cluster.view.voters = vec![1, 2, 3, 4];
        cluster.view.voter_sets = vec![vec![1, 2, 3], vec![1, 4]];
        let found = health(&cluster.view);
        assert_eq!((found.status, found.fault_tolerance.can_lose), (HealthStatus::Degraded, 0));
        assert_eq!(
            found.problems,
            [
                "A change of voters is in progress: until it completes, writes need a majority of host1, host2 and host3, and a majority of \
                host1 and host4. The leader completes the change automatically once these nodes respond."
            ]
        );
        cluster.view.voter_sets.truncate(1);
        assert_eq!(health(&cluster.view).status, HealthStatus::Healthy);
    }

    #[test]
    fn a_node_that_does_not_answer_dns_is_named_where_there_is_a_domain() {
        let mut cluster = Example::nodes(5);
        cluster.load(1).dns = "cannot listen on 192.0.2.1:53: in use".into();
        cluster.load(2).dns = DNS_OFF.into();
        cluster.load(3).dns = DNS_SERVING.into();
        cluster.load(5).dns = DNS_OFF.into();
        assert_eq!(health(&cluster.view).status, HealthStatus::Healthy, "there is no domain");
        cluster.view.settings = Arc::new(ClusterSettings { domain: "radio.test".into(), ..ClusterSettings::default() });
        insta::assert_snapshot!(health(&cluster.view).problems.join("\n"), @r"
        host1 does not answer DNS for radio.test: cannot listen on 192.0.2.1:53: in use.
        host2 is a name server of radio.test, but its DNS server is off: remove --dns-listen from that server's options, or choose other name servers: radioctl cluster set nameservers.
        ");
    }

    #[test]
    fn dns_may_be_off_on_every_node() {
        let mut cluster = Example::nodes(2);
        cluster.view.settings = Arc::new(ClusterSettings { domain: "radio.test".into(), ..ClusterSettings::default() });
        (1..=2).for_each(|node| cluster.load(node).dns = DNS_OFF.into());
        assert_eq!(health(&cluster.view).status, HealthStatus::Healthy);
    }

    /// Regression test: during every election, the status advised starting the missing nodes.
    #[test]
    fn election_is_not_reported_as_a_lost_majority() {
        let mut cluster = Example::nodes(3);
        (cluster.view.quorum, cluster.view.leader) = (false, None);
        let found = health(&cluster.view);
        assert_eq!(found.status, HealthStatus::Unavailable);
        let expected = "No leader: 3 of 3 voters are reachable and are electing a leader. Streams continue; changes wait for the election.";
        assert_eq!(found.problems, [expected]);
    }

    #[test]
    fn no_majority() {
        let mut cluster = Example::nodes(3);
        cluster.view.quorum = false;
        cluster.report(2).age_ms = 9_000;
        cluster.report(3).age_ms = 9_000;
        cluster.member(3).name.clear();
        let found = health(&cluster.view);
        assert_eq!(found.status, HealthStatus::Unavailable);
        insta::assert_snapshot!(found.problems.join("\n"), @r##"
        No majority: 1 of 3 voters reachable, 2 needed. Streams, sources and fallbacks keep working; configuration changes need a majority. Start the missing nodes or fix the network between them. If they are all gone for good, run radioctl raft recover.
        host2 has been unreachable for 9 s. Start autoradio-node there.
        3 has been unreachable for 9 s. Start autoradio-node there.
        "##);
    }

    #[test]
    fn two_nodes_are_told_what_needs_both() {
        let mut cluster = Example::nodes(2);
        assert_eq!(
            without_majority(&cluster.view),
            "Streams, sources and fallbacks keep working; configuration changes need both nodes."
        );
        Arc::make_mut(&mut cluster.view.settings).sources_need_majority = true;
        assert!(without_majority(&cluster.view).contains("new sources are rejected"));
    }
}
