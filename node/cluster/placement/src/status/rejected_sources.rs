//! Recently rejected sources, as nodes report them to each other and as `radioctl status` shows them.
//!
//! The entries contain client addresses and the names of DJs and hidden mounts, so public pages must not show them.

use serde::{Deserialize, Serialize};

use crate::{ClusterView, label::node_label, nodes::eligibility::alive_loads};

/// The maximum number of rejections that the status lists for the whole cluster. Older rejections appear only in the
/// nodes' logs.
const LISTED_MAX: usize = 32;

/// The rejections of one client for one reason.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RejectedSource {
    /// The path that the source asked for, or the port if the protocol has no path.
    pub target: String,
    /// The client's address.
    pub from: String,
    /// Why the source was rejected, as a phrase.
    pub reason: String,
    /// The user name that the source tried last. Empty if it sent none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub user: String,
    /// How often the source was rejected.
    pub count: u64,
    /// The time since the last rejection, in seconds.
    pub age_s: u64,
}

/// One sentence for each recent rejection on any reachable node, newest first.
#[must_use]
pub fn sentences(view: &ClusterView) -> Vec<String> {
    let mut all: Vec<_> =
        alive_loads(view).flat_map(|(id, load)| load.rejected_sources.iter().map(move |it| (id, it))).collect();
    all.sort_by_key(|(_, rejected)| rejected.age_s);
    all.into_iter().take(LISTED_MAX).map(|(id, rejected)| sentence(&node_label(view, id), rejected)).collect()
}

fn sentence(node: &str, rejected: &RejectedSource) -> String {
    let RejectedSource { target, from, reason, user, count, age_s } = rejected;
    let user = if user.is_empty() { String::new() } else { format!(" It gave the user name {user:?}.") };
    let times = if *count > 1 { format!("{count} times, last ") } else { String::new() };
    format!("{node} rejected a source for {target} from {from} ({times}{age_s} s ago): {reason}.{user}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentence_counts_only_repeated_rejections() {
        let (target, from, reason) = ("/a".into(), "192.0.2.1".into(), "wrong password".into());
        let once = RejectedSource { target, from, reason, user: String::new(), count: 1, age_s: 4 };
        assert_eq!(sentence("n1", &once), "n1 rejected a source for /a from 192.0.2.1 (4 s ago): wrong password.");
        let again = sentence("n1", &RejectedSource { count: 3, user: "anna".into(), ..once });
        assert!(again.ends_with("(3 times, last 4 s ago): wrong password. It gave the user name \"anna\"."), "{again}");
    }
}
