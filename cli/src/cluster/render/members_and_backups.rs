//! Text output of `node`, `restore` and `raft`: what was done, and what to do next.

use std::{collections::BTreeMap, time::Duration};

use autoradio_proto::{
    admin::{ItemInfo, NodeInfo, StatusReply},
    keep::{
        BackupRun, FindNodesReply, RecoverReply, RemoveNodeReply, RestoreReply, RestoredItem, TransferResult,
        TransferStart, Voter,
    },
};
use autoradio_text::{sanitize, shell, size};

use super::status::{state, version};
use crate::{
    base::{
        calendar::Calendar,
        duration,
        output::{
            OutputStyle,
            table::{Column, table},
            units::plural,
        },
    },
    undo,
};

/// The node table, followed by link quality and how many failures the cluster tolerates.
pub(crate) fn nodes(reply: &StatusReply, style: OutputStyle) -> String {
    let columns = [
        ("NODE", Column::Truncated),
        ("ID", Column::Text),
        ("ROLE", Column::Text),
        ("STATE", Column::Text),
        ("PEER URLS", Column::Text),
        ("VERSION", Column::Text),
    ];
    let row = |node: &NodeInfo| {
        let urls = node.peer_urls.join(",");
        vec![node.name.clone(), node.id.clone(), node.role.clone(), state(node), urls, version(node)]
    };
    let mut out = table(style, &columns, reply.nodes.iter().map(row).collect());
    out += &super::links::links(&reply.nodes, style);
    out += &format!("\n{}\n", style.wrap(&super::status::fault_tolerance(reply), 0));
    for line in transcoders(&reply.nodes) {
        out += &format!("{}\n", style.wrap(&line, 0));
    }
    if let Some(silent) = reply.nodes.iter().find(|node| node.state == "silent") {
        let name = sanitize::line(&silent.name);
        out +=
            &format!("If {name} is permanently gone, remove it: radioctl node remove {}\n", shell::quote(&silent.name));
    }
    out
}

pub(crate) fn found(reply: &FindNodesReply) -> String {
    let found = reply.found.iter().map(|node| format!("Found {} at {}.\n", node.name, node.peer_url));
    let missing = reply
        .missing
        .iter()
        .map(|name| format!("{name} does not respond yet. This node keeps trying the addresses.\n"));
    let text: String = found.chain(missing).collect();
    if text.is_empty() { "This node already reaches all other nodes.\n".into() } else { sanitize::lines(&text) }
}

/// One line for each group of nodes that have the same transcoder and codecs.
fn transcoders(nodes: &[NodeInfo]) -> Vec<String> {
    let mut groups: BTreeMap<(&str, String), Vec<String>> = BTreeMap::new();
    for node in nodes.iter().filter(|node| !node.encodes.is_empty()) {
        groups.entry((&node.transcoder, node.encodes.join(", "))).or_default().push(sanitize::line(&node.name));
    }
    let line = |((program, codecs), names): (&(&str, String), &Vec<String>)| {
        format!(
            "Transcoding to {} is available on {} ({}).",
            sanitize::line(codecs),
            names.join(", "),
            sanitize::line(program)
        )
    };
    groups.iter().map(line).collect()
}

/// The result of `node remove`.
pub(crate) fn removed(reply: &RemoveNodeReply) -> String {
    let name = label(reply);
    discarded(reply)
        + &format!(
            "Removed {name}; {}.\nIf the node starts again, it will serve nothing. To add it back, run on that node: \
        autoradio-node join HOST\n",
            remaining_tolerance(reply.voters_left)
        )
}

/// The result of `node leave`.
pub(crate) fn left(reply: &RemoveNodeReply) -> String {
    discarded(reply)
        + &format!(
            "{} is leaving the cluster; {}.\nThe node stops once the other nodes have removed it. To rejoin with a new id: \
        autoradio-node join HOST\n",
            label(reply),
            remaining_tolerance(reply.voters_left)
        )
}

fn discarded(reply: &RemoveNodeReply) -> String {
    reply.discarded.iter().map(|what| format!("Gave up {}.\n", sanitize::line(what))).collect()
}

fn label(reply: &RemoveNodeReply) -> String {
    sanitize::line(if reply.name.is_empty() { &reply.id } else { &reply.name })
}

/// Describes how many failures the remaining voters tolerate.
fn remaining_tolerance(voters: u32) -> String {
    match voters {
        0 | 1 => "1 voter is left, and the cluster cannot survive its loss".into(),
        2 => "2 voters are left, and losing either would block configuration changes".into(),
        more => format!("{more} voters are left, and the cluster can survive the loss of any {}", (more - 1) / 2),
    }
}

/// The result of `restore`.
pub(crate) fn restored(reply: &RestoreReply) -> String {
    let mounts = plural(usize::try_from(reply.mounts).unwrap_or(usize::MAX), "mount");
    let notes: String = reply.notes.iter().map(|note| format!("! {}\n", sanitize::line(note))).collect();
    format!(
        "Created cluster {} from the backup: {mounts}, revision {}. This node is its only member.\n{notes}\
        Next, on each other host, move the old data directory away and run: autoradio-node join HOST\n",
        reply.cluster_id, reply.revision
    )
}

/// The result of `backup --to` or `restore --from`.
pub(crate) fn transferred(start: &TransferStart, result: &TransferResult, style: OutputStyle) -> String {
    let place = sanitize::line(&start.place);
    let time = i64::try_from(result.time_ms / 1_000)
        .ok()
        .and_then(|s| jiff::Timestamp::from_second(s).ok())
        .unwrap_or_default();
    let is_dry_run = start.selection.as_ref().is_some_and(|selection| selection.dry_run);
    let run = if result.run > 0 { format!(" (run {})", result.run) } else { String::new() };
    let mut out = match (start.is_restore, result.problems.is_empty()) {
        (false, true) => format!("The backup in {place} is complete.\n"),
        (false, false) => format!("The backup in {place} is incomplete.\n"),
        _ if is_dry_run => format!("Dry run for the backup of {time} from {place}{run}. Nothing was changed.\n"),
        (true, true) => format!("Restored the backup of {time} from {place}{run}.\n"),
        (true, false) => format!("Restored only a part of the backup of {time} from {place}{run}.\n"),
    };
    let item = |RestoredItem { kind, mount, name, state, notes }| ItemInfo {
        kind,
        mount,
        name,
        state,
        notes,
        ..ItemInfo::default()
    };
    // The failures are among the problems.
    let items = Vec::from_iter(result.items.iter().filter(|it| it.state != "failed").cloned().map(item));
    out += &undo::render::results(&items, is_dry_run, style);
    if result.present_items > 0 {
        let count = plural(
            usize::try_from(result.present_items).unwrap_or(usize::MAX),
            if items.is_empty() { "item" } else { "other item" },
        );
        out += &format!("The cluster already has {count} of this run.\n");
    }
    let row = |data: &autoradio_proto::keep::TransferredData| vec![data.name.clone(), size::show(data.bytes)];
    let amount = match (start.is_restore, is_dry_run) {
        (false, _) => "ADDED",
        (true, false) => "RESTORED",
        (true, true) => "TO RESTORE",
    };
    out += &table(style, &[("DATA", Column::Text), (amount, Column::Number)], result.data.iter().map(row).collect());
    for (sign, sentences) in [('!', &result.problems), ('-', &result.notes)] {
        out.extend(sentences.iter().map(|text| format!("{sign} {}\n", style.wrap(&sanitize::line(text), 2))));
    }
    out + &result.new_cluster.as_ref().map(restored).unwrap_or_default()
}

/// The result of `backup list`.
pub(crate) fn backup_runs(place: &str, runs: &[BackupRun], calendar: &Calendar, style: OutputStyle) -> String {
    let time = format!("TIME ({})", calendar.zone_name());
    let columns = [
        ("RUN", Column::Number),
        (&time[..], Column::Text),
        ("STATE", Column::Text),
        ("TRACKS", Column::Number),
        ("KEPT AS", Column::Truncated),
    ];
    let row = |run: &BackupRun| {
        let time = if run.time_ms > 0 { calendar.local(run.time_ms) } else { "-".into() };
        let tracks = run.tracks.map_or_else(|| "-".into(), |count| count.to_string());
        vec![run.number.to_string(), time, run.state.clone(), tracks, run.kept_as.join(", ")]
    };
    let command = format!("radioctl restore --from {} --at RUN --dry-run", shell::quote(place));
    format!(
        "{}\nTo see what a run would bring back: {}\n",
        table(style, &columns, runs.iter().map(row).collect()),
        sanitize::line(&command)
    )
}

/// The result of `delete-expired`.
pub(crate) fn expired(expired: &[String], is_confirmed: bool) -> String {
    let list: String = expired.iter().map(|what| format!("- {}\n", sanitize::line(what))).collect();
    match (is_confirmed, list.is_empty()) {
        (false, true) => "No data has expired.\n".into(),
        (true, true) => "No data has expired. The retention settings apply from now on.\n".into(),
        (false, false) => {
            format!("Expired, unless already deleted:\n{list}To delete it now: radioctl delete-expired --confirm\n")
        }
        (true, false) => format!("The reachable nodes are deleting:\n{list}"),
    }
}

/// What a recovery would do, or has done.
pub(crate) fn recovery(reply: &RecoverReply, style: OutputStyle) -> String {
    if reply.done {
        return format!(
            "Abandoned cluster {}. Created cluster {} from the data of {} at revision {}; {} is its only member.\n\
            The old data is kept in {}\n\
            Next, check radioctl status. Then, on each other host, move the data directory away and run: autoradio-node join {}\n",
            reply.cluster_id,
            reply.new_cluster_id,
            sanitize::line(&reply.name),
            reply.revision,
            sanitize::line(&reply.name),
            sanitize::line(&reply.kept_in),
            shell::quote(&reply.name),
        );
    }
    let mut out = format!("Cluster {} has no majority. Its voters, as seen from this node:\n\n", reply.cluster_id);
    let columns = [("VOTER", Column::Truncated), ("STATE", Column::Text)];
    out += &table(style, &columns, reply.voters.iter().map(voter).collect());
    let name = sanitize::line(&reply.name);
    let reachable = reply.voters.iter().filter(|voter| voter.answers).count();
    let warnings = [
        format!(
            "If possible, restart the other nodes instead of recovering. Reachable now: {} of {}. The cluster resumes without data loss once {} are reachable.",
            reachable,
            plural(reply.voters.len(), "voter"),
            reply.voters.len() / 2 + 1
        ),
        format!(
            "Acknowledged writes that {name} has not received will be lost permanently. This node is at log entry {}, revision {}. \
            Run radioctl raft recover on each surviving node to compare, then confirm on the node with the highest entry.",
            reply.last_index, reply.revision
        ),
        format!("{name} will stop and start a new cluster with a new id. Its listeners and sources must reconnect."),
        "If the other nodes come back, they still belong to the old cluster and can neither join nor disturb the new one. \
        To add such a node to the new cluster, stop the node, move its data directory away, and run autoradio-node join there."
            .into(),
    ];
    let missing =
        reply.missing_data.iter().map(|what| format!("No reachable node has a copy of {}.", sanitize::line(what)));
    let survivors = (!reply.survivors.is_empty()).then(|| {
        let others = sanitize::line(&reply.survivors.join(", "));
        format!("{name} will first copy the tracks, recordings and history that only these nodes have: {others}. Keep them running until then.")
    });
    for warning in warnings.into_iter().chain(survivors).chain(missing) {
        out += &format!("\n! {}\n", style.wrap(&warning, 2));
    }
    let discard = if reply.missing_data.is_empty() { "" } else { " --discard-data" };
    out + &format!("\nTo proceed: radioctl raft recover --confirm {}{discard}\n", reply.cluster_id)
}

fn voter(voter: &Voter) -> Vec<String> {
    let state = match (voter.answers, voter.heard_ms) {
        (true, _) => "reachable".into(),
        (false, Some(ms)) => format!("unreachable for {}", duration::show(Duration::from_secs(ms / 1_000))),
        (false, None) => "never seen".into(),
    };
    vec![voter.name.clone(), state]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::example;

    const TERMINAL: OutputStyle = OutputStyle { width: Some(80), colour: false };

    fn recover() -> RecoverReply {
        let voter = |name: &str, answers, heard_ms| Voter { name: name.into(), answers, heard_ms };
        RecoverReply {
            cluster_id: "c1a0".into(),
            name: "host1".into(),
            voters: vec![
                voter("host1", true, Some(0)),
                voter("host2", false, Some(7_300_000)),
                voter("host3\u{1b}[2J", false, None),
            ],
            last_index: 9_118,
            revision: 412,
            ..RecoverReply::default()
        }
    }

    #[test]
    fn node_list_with_an_unreachable_node() {
        insta::assert_snapshot!(nodes(&example::degraded(), TERMINAL));
    }

    #[test]
    fn removal_and_restore_show_next_steps() {
        let reply = |name: &str, voters_left| RemoveNodeReply {
            id: "ab12".into(),
            name: name.into(),
            voters_left,
            discarded: Vec::new(),
        };
        let said = [
            removed(&reply("host3", 4)),
            removed(&reply("", 2)),
            left(&reply("host2", 1)),
            restored(&RestoreReply {
                notes: Vec::new(),
                cluster_id: "c2".into(),
                node_id: "1".into(),
                revision: 1_000_000_412,
                mounts: 2,
            }),
        ];
        insta::assert_snapshot!(said.join("\n"));
    }

    #[test]
    fn recovery_preview_lists_consequences() {
        let text = recovery(&recover(), TERMINAL);
        assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
        insta::assert_snapshot!(text);
    }

    #[test]
    fn completed_recovery_shows_next_steps() {
        let reply = RecoverReply {
            done: true,
            new_cluster_id: "c2".into(),
            new_node_id: "5".into(),
            revision: 1_000_000_413,
            kept_in: "/var/lib/autoradio/raft.lost-1790000000".into(),
            ..recover()
        };
        insta::assert_snapshot!(recovery(&reply, TERMINAL));
    }
}
