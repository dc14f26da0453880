//! Writes that exercise a cluster of mixed versions, and the comparison of its members.

use std::{collections::BTreeMap, time::Instant};

use serde_json::Value;

use super::{input, shell, shell_ok};
use crate::{Cluster, TIMEOUT, wait_until};

/// Log entries between two checks for a snapshot. A node writes a snapshot every 5,000 to 7,500 entries.
const BATCH_ENTRIES: usize = 250;

/// Runs every kind of write at node `n`, accepted and rejected. `round` keeps the names of different calls apart.
pub fn every_command(cluster: &Cluster, n: usize, round: usize) {
    shell_ok(cluster, n, &format!("bash '{}' {round}", input("every-command.sh").display()));
}

/// Waits until the first `hosts` nodes have the same keys, history, users and audit log.
pub fn wait_alike(cluster: &Cluster, hosts: usize) {
    let alike = || {
        let states: Vec<_> = (1..=hosts).map(|n| state(cluster, n)).collect::<Option<_>>()?;
        // Versions may display an audit entry's values differently, so complete entries are only compared between nodes
        // of the same version.
        let mut by_version = BTreeMap::new();
        let same_audit = states
            .iter()
            .zip(1..)
            .all(|((_, audit), n)| *by_version.entry(cluster.program(n, "autoradio-node")).or_insert(audit) == audit);
        (same_audit && states.iter().all(|(common, _)| *common == states[0].0)).then_some(())
    };
    wait_until("all members have the same state", TIMEOUT, alike);
}

/// Returns the part of node `n`'s state that all versions must agree on, and the node's complete audit log.
fn state(cluster: &Cluster, n: usize) -> Option<(String, Value)> {
    let (code, hash, _) = shell(cluster, n, "etcdctl endpoint hashkv && etcdctl user list && etcdctl role list");
    let audit = cluster.json(n, &["audit", "-n", "0"]);
    let summary =
        |entry: &Value| ["seq", "at_ms", "who", "action", "target"].map(|name| entry[name].to_string()).join(" ");
    let entries: Vec<String> = audit["entries"].as_array()?.iter().map(summary).collect();
    (code == 0).then(|| (format!("{hash}{entries:?}"), audit))
}

/// Makes node `n` the leader of the first `hosts` nodes.
pub fn move_leader(cluster: &Cluster, hosts: usize, n: usize) {
    wait_until(&format!("host{n} leads"), TIMEOUT, || {
        let member = cluster.member(n, &format!("host{n}"));
        if member["role"] == "leader" {
            return Some(());
        }
        let command = format!("etcdctl move-leader {}", member["id"].as_str()?);
        // Only the leader accepts the command, so try every other node. The next poll shows whether the move worked.
        let _accepted = (1..=hosts).any(|other| other != n && shell(cluster, other, &command).0 == 0);
        None
    });
}

/// The log index of node `n`'s newest snapshot, or 0 if it has none.
#[must_use]
pub fn newest_snapshot(cluster: &Cluster, n: usize) -> u64 {
    let files = std::fs::read_dir(cluster.data_dir(n).join("raft/snapshots")).expect("the node has a snapshot folder");
    let index = |name: &str| name.strip_suffix(".snap")?.split('-').nth(1)?.parse().ok();
    files.filter_map(|file| index(file.ok()?.file_name().to_str()?)).max().unwrap_or(0)
}

/// Appends entries that change nothing until node `n` has a snapshot beyond the log index `after`. Returns its index.
pub fn write_until_snapshot(cluster: &Cluster, n: usize, after: u64) -> u64 {
    let url = format!("http://127.0.0.1:2379/v3/kv/deleterange?[1-{BATCH_ENTRIES}]");
    let deadline = Instant::now() + TIMEOUT * 10;
    while newest_snapshot(cluster, n) <= after {
        assert!(Instant::now() < deadline, "host{n} wrote no snapshot beyond entry {after}");
        shell_ok(cluster, n, &format!(r#"curl --silent --show-error --fail --data '{{"key":"eA=="}}' '{url}'"#));
    }
    newest_snapshot(cluster, n)
}
