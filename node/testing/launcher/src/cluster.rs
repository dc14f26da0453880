//! The parts of a test cluster that do not depend on how its nodes are hosted.

use std::{collections::BTreeMap, path::Path};

/// The node that all the running `nodes` name as their leader, if it is one of them.
pub fn agreed_leader<Id: Copy + Ord, Node>(
    nodes: &BTreeMap<Id, Node>,
    leader_of: impl Fn(Id) -> Option<Id>,
) -> Option<Id> {
    let mut named = nodes.keys().copied().map(leader_of);
    named.next()?.filter(|leader| nodes.contains_key(leader) && named.all(|other| other == Some(*leader)))
}

/// The daemon's options for one node. `defaults` has `--option=value` words, and each applies unless `options` has that
/// option.
#[must_use]
pub fn daemon_options(name: &str, data_dir: &Path, socket: &Path, defaults: &str, options: &[String]) -> Vec<String> {
    let is_given = |default: &&str| options.iter().any(|option| option.split('=').next() == default.split('=').next());
    let own = [
        format!("--name={name}"),
        format!("--data-dir={}", data_dir.display()),
        format!("--admin-socket={}", socket.display()),
    ];
    let defaults = defaults.split(' ').filter(|default| !is_given(default)).map(String::from);
    own.into_iter().chain(defaults).chain(options.iter().cloned()).collect()
}
