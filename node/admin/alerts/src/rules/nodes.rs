//! The conditions of nodes and of the whole cluster.

use autoradio_machine::{Condition, Level, NodeId, hex_id};
use autoradio_placement::{
    ClusterView, DiskLoad, Load,
    label::node_label,
    nodes::{eligibility::is_alive, reach::is_up},
    reports::history::HistoryRole,
    status::{data_copies::data_copies, missing_audio::MissingAudio},
};
use autoradio_text::{duration::DAY_MS, size};

use super::findings::{Facts, Finding, Findings, State};

/// A node that has run for less time may not have met a lasting failure again.
const RETRIED_WITHIN_S: u64 = 30;
/// A part of the status's problem for a failed backup.
const BACKUP_PROBLEMS: [&str; 1] = ["the nightly backup to "];
/// Parts of the status's problems for a failed upload, deletion or export.
const ARCHIVE_PROBLEMS: [&str; 3] = [" to the archive", " from the archive", "the export of listener sessions "];

fn holds(name: String, cause: String) -> State {
    State::Holds(Finding { name, cause, mounts: Vec::new() })
}

fn clear_if(is_certain: bool) -> State {
    if is_certain { State::Clear } else { State::Unknown }
}

fn load(view: &ClusterView, id: NodeId) -> Option<&Load> {
    view.loads.get(&id).filter(|_| is_alive(view, id)).map(|report| &*report.load)
}

fn loads(view: &ClusterView) -> impl Iterator<Item = (NodeId, &Load)> {
    view.catalog.members.keys().filter_map(|id| Some((*id, load(view, *id)?)))
}

pub(super) fn observe(facts: &Facts<'_>, findings: &mut Findings) {
    let view = facts.view;
    for (&id, member) in &view.catalog.members {
        let name = || node_label(view, id);
        // A drained node is being maintained, and a member without a name has never started.
        let presence = if is_up(view, id) || member.drained || member.name.is_empty() {
            // Without a majority, this side may be the one that the other nodes have reported.
            clear_if(view.quorum && load(view, id).is_some_and(|load| load.ready))
        } else {
            let doubt = if view.quorum { "" } else { ", but has no majority and may itself be cut off" };
            holds(name(), format!("{} cannot reach it{doubt}", node_label(view, view.me)))
        };
        findings.set(Condition::NodeDown, &hex_id(id), presence);
        if facts.level >= Level::ELEVENTH {
            let restart =
                |load: &Load| load.restart.describe().map_or(State::Clear, |text| holds(name(), format!("it {text}")));
            findings.set(Condition::Restart, &hex_id(id), load(view, id).map_or(State::Unknown, restart));
        }
        findings.set(
            Condition::Disk,
            &hex_id(id),
            load(view, id).and_then(|it| it.disk).map_or(State::Unknown, |it| disk(name(), it)),
        );
    }
    findings.set(Condition::NoMajority, "", majority(view));
    findings.set(Condition::OneCopy, "", copies(view));
    findings.set(Condition::MissingAudio, "", missing_audio(view));
    let has_retried = loads(view).all(|(_, load)| load.uptime_s >= RETRIED_WITHIN_S);
    let has_backup = view.settings.backup.url.is_empty()
        || facts.last_backup_ms.is_some_and(|time_ms| facts.now_ms.saturating_sub(time_ms) < DAY_MS);
    let backup = reported(view, |load| with_any(&load.problems, &BACKUP_PROBLEMS));
    findings.set(Condition::Backup, "", backup.unwrap_or(clear_if(has_backup)));
    let archive = reported(view, |load| with_any(&load.problems, &ARCHIVE_PROBLEMS));
    findings.set(Condition::Archive, "", archive.unwrap_or(clear_if(has_retried)));
    let certificate = reported(view, |load| load.https.problems.first());
    findings.set(Condition::Certificate, "", certificate.unwrap_or(clear_if(has_retried)));
}

fn with_any<'a>(problems: &'a [String], parts: &[&str]) -> Option<&'a String> {
    problems.iter().find(|problem| parts.iter().any(|part| problem.contains(part)))
}

/// The first problem of this kind that a node reports.
fn reported(view: &ClusterView, problem: impl Fn(&Load) -> Option<&String>) -> Option<State> {
    loads(view)
        .find_map(|(id, load)| Some(holds(String::new(), format!("{}: {}", node_label(view, id), problem(load)?))))
}

fn majority(view: &ClusterView) -> State {
    if view.quorum {
        return State::Clear;
    }
    let (me, reached) = (node_label(view, view.me), view.voters.iter().filter(|id| is_alive(view, **id)).count());
    holds(String::new(), format!("{me} reaches {reached} of the {} nodes that vote, and no leader", view.voters.len()))
}

fn disk(name: String, disk: DiskLoad) -> State {
    if disk.is_short() {
        return holds(
            name,
            format!("{} of {} are free", size::show(disk.available_bytes), size::show(disk.total_bytes)),
        );
    }
    // The margin keeps a disk near the limit from causing a series of messages. A store in memory has no disk.
    clear_if(disk.total_bytes == 0 || disk.spare_bytes() >= disk.low_bytes() + disk.low_bytes() / 4)
}

fn missing_audio(view: &ClusterView) -> State {
    match MissingAudio::of(view) {
        Some(missing) if missing.is_any() => {
            holds(String::new(), format!("no reachable server has the audio of {missing}"))
        }
        count => clear_if(count.is_some()),
    }
}

fn copies(view: &ClusterView) -> State {
    let is_starting = |load: &Load| !load.ready || load.history.is_some_and(|it| it.role == HistoryRole::Starting);
    if loads(view).any(|(_, load)| is_starting(load)) {
        return State::Unknown;
    }
    let data = data_copies(view);
    let lacking = data.iter().filter(|kind| kind.wanted > 1).filter_map(|kind| match kind.copies? {
        0 => Some(format!("a part of the {} is on no reachable server", kind.name)),
        1 => Some(format!("a part of the {} is on only one server", kind.name)),
        _ => None,
    });
    match lacking.collect::<Vec<_>>().join(", and ") {
        cause if cause.is_empty() => clear_if(data.iter().all(|kind| kind.copies.is_some())),
        cause => holds(String::new(), cause),
    }
}
