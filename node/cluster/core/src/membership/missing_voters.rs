//! Names the unreachable voters, for messages about a missing majority.

use autoradio_machine::{Catalog, NodeId, hex_id};
use autoradio_placement::label::compare_names;

use crate::raft::RaftHandle;

/// A clause that names the voters this node cannot reach and suggests a fix. `None` if all voters are reachable.
#[must_use]
pub fn describe_unreachable_voters(raft: &RaftHandle) -> Option<String> {
    let unreached = raft.peers().reachability().unreached();
    let unreachable_voters: Vec<NodeId> =
        raft.status().voters.into_iter().filter(|voter| unreached.contains_key(voter)).collect();
    sentence(&raft.catalog(), &unreachable_voters)
}

fn sentence(catalog: &Catalog, unreachable_voters: &[NodeId]) -> Option<String> {
    let mut names: Vec<String> = unreachable_voters.iter().map(|id| label(catalog, *id)).collect();
    names.sort_by(|a, b| compare_names(a, b));
    let (verb, there) = if names.len() == 1 { ("is", "there") } else { ("are", "on them") };
    (!names.is_empty()).then(|| {
        format!(
            "{} {verb} unreachable: start autoradio-node {there}, or fix the network between the nodes (port 2380)",
            names.join(" and ")
        )
    })
}

/// A member's name. Falls back to the peer URL or id for a member that was added but has never started.
#[must_use]
pub fn label(catalog: &Catalog, id: NodeId) -> String {
    let member = catalog.members.get(&id);
    let name = member.map(|member| member.name.clone()).filter(|name| !name.is_empty());
    let url = || member.and_then(|member| member.peer_urls.first().cloned());
    name.or_else(url).unwrap_or_else(|| hex_id(id))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::Member;

    use super::*;

    #[test]
    fn unreachable_voters_are_named() {
        let member = |id, name: &str| Member {
            id,
            name: name.into(),
            peer_urls: vec![format!("http://10.0.0.{id}:2380")],
            ..Member::default()
        };
        let members = [member(1, "host1"), member(2, "host2"), member(3, "")];
        let members = members.into_iter().map(|member| (member.id, Arc::new(member))).collect();
        let catalog = Catalog { members, ..Catalog::default() };
        assert_eq!(sentence(&catalog, &[]), None);
        let one = sentence(&catalog, &[2]).unwrap();
        assert!(one.starts_with("host2 is unreachable: start autoradio-node there"), "{one}");
        let two = sentence(&catalog, &[3, 2]).unwrap();
        assert!(two.starts_with("host2 and http://10.0.0.3:2380 are unreachable"), "{two}");
        assert_eq!(label(&catalog, 10), "a");
    }
}
