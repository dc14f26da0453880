//! JSON output of the `node`, `restore` and `raft` commands.

use autoradio_proto::keep as wire;
use serde::Serialize;
use serde_json::{Value, json};

use super::Node;

/// JSON output of `node list`.
#[derive(Debug, Serialize)]
pub(crate) struct Nodes {
    /// All nodes.
    pub(crate) nodes: Vec<Node>,
}

/// JSON output of `node remove` and `node leave`.
#[derive(Debug, Serialize)]
pub(crate) struct NodeRemoval {
    /// The node's id, in hexadecimal.
    removed_id: String,
    /// The node's name.
    removed_name: String,
    /// The number of voters that remain.
    voters_left: u32,
    /// The data that had no other copy, and was given up.
    discarded: Vec<String>,
}

impl From<wire::RemoveNodeReply> for NodeRemoval {
    fn from(reply: wire::RemoveNodeReply) -> Self {
        Self {
            removed_id: reply.id,
            removed_name: reply.name,
            voters_left: reply.voters_left,
            discarded: reply.discarded,
        }
    }
}

/// JSON output of `restore`.
#[derive(Debug, Serialize)]
pub(crate) struct RestoreResult {
    /// The new cluster's id, hexadecimal.
    cluster_id: String,
    /// This node's new id, hexadecimal.
    node_id: String,
    /// The store's revision.
    revision: i64,
    /// The number of restored mounts.
    mounts: u32,
    /// Settings that need the administrator's attention.
    notes: Vec<String>,
}

impl From<wire::RestoreReply> for RestoreResult {
    fn from(reply: wire::RestoreReply) -> Self {
        let wire::RestoreReply { cluster_id, node_id, revision, mounts, notes } = reply;
        Self { cluster_id, node_id, revision, mounts, notes }
    }
}

/// JSON output of `backup --to` and `restore --from`.
#[derive(Debug, Serialize)]
pub(crate) struct Transfer {
    place: String,
    /// When the backup began, in milliseconds since 1970.
    time_ms: u64,
    /// Whether nothing is known to be missing.
    complete: bool,
    /// What this run copied.
    copied: Vec<Copied>,
    /// One sentence for each part that is missing.
    problems: Vec<String>,
    notes: Vec<String>,
    /// The cluster that a restore created.
    new_cluster: Option<RestoreResult>,
    /// The number of the run that was written or restored.
    run: Option<u64>,
    /// What a restore has brought back, has skipped or has failed to restore.
    items: Vec<Value>,
    /// The number of further items that the cluster already had.
    present_items: u64,
}

#[derive(Debug, Serialize)]
struct Copied {
    /// `configuration`, `recordings` or `history`.
    name: String,
    objects: u64,
    bytes: u64,
}

impl Transfer {
    pub(crate) fn new(place: &str, result: wire::TransferResult) -> Self {
        let wire::TransferResult { time_ms, data, problems, notes, new_cluster, run, items, present_items, runs: _ } =
            result;
        let item = |it: wire::RestoredItem| {
            let mount = Some(it.mount).filter(|mount| !mount.is_empty());
            json!({"kind": it.kind, "mount": mount, "name": it.name, "state": it.state, "notes": it.notes})
        };
        let (run, items) = (Some(run).filter(|run| *run > 0), items.into_iter().map(item).collect());
        let copied =
            data.into_iter().map(|it| Copied { name: it.name, objects: it.objects, bytes: it.bytes }).collect();
        let (place, complete, new_cluster) = (place.to_owned(), problems.is_empty(), new_cluster.map(Into::into));
        Self { place, time_ms, complete, copied, problems, notes, new_cluster, run, items, present_items }
    }
}

/// JSON output of `backup list`.
pub(crate) fn backup_runs(place: &str, runs: &[wire::BackupRun]) -> Value {
    let run = |it: &wire::BackupRun| {
        let time_ms = Some(it.time_ms).filter(|ms| *ms > 0);
        json!({"number": it.number, "time_ms": time_ms, "state": it.state, "tracks": it.tracks, "kept_as": it.kept_as})
    };
    json!({"place": place, "runs": Value::from_iter(runs.iter().map(run))})
}

/// JSON output of `raft recover`.
#[derive(Debug, Serialize)]
pub(crate) struct Recovery {
    /// Whether the recovery was performed. `false` for a preview.
    done: bool,
    /// The id of the cluster that is abandoned, in hexadecimal.
    cluster_id: String,
    /// This node's name.
    name: String,
    /// The voters of the abandoned cluster.
    voters: Vec<Voter>,
    /// The index of this node's last log entry.
    last_index: u64,
    /// The store's revision on this node.
    revision: i64,
    /// The new cluster's id in hexadecimal. `null` for a preview.
    new_cluster_id: Option<String>,
    /// This node's new id in hexadecimal. `null` for a preview.
    new_node_id: Option<String>,
    /// The directory to which the previous data was moved.
    kept_in: Option<String>,
    /// The data of which no reachable node has a copy.
    missing_data: Vec<String>,
    /// The other reachable nodes, whose data this node copies first.
    survivors: Vec<String>,
}

#[derive(Debug, Serialize)]
struct Voter {
    name: String,
    answers: bool,
    heard_ms: Option<u64>,
}

impl From<wire::RecoverReply> for Recovery {
    fn from(reply: wire::RecoverReply) -> Self {
        let non_empty = |text: String| (!text.is_empty()).then_some(text);
        let voter = |voter: wire::Voter| Voter { name: voter.name, answers: voter.answers, heard_ms: voter.heard_ms };
        Self {
            done: reply.done,
            cluster_id: reply.cluster_id,
            name: reply.name,
            voters: reply.voters.into_iter().map(voter).collect(),
            last_index: reply.last_index,
            revision: reply.revision,
            new_cluster_id: non_empty(reply.new_cluster_id),
            new_node_id: non_empty(reply.new_node_id),
            kept_in: non_empty(reply.kept_in),
            missing_data: reply.missing_data,
            survivors: reply.survivors,
        }
    }
}
