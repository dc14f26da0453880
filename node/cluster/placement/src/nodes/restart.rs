//! Decides when a node may restart after another one (invariant 19), and describes why it may not.

use autoradio_machine::NodeId;
use serde::{Deserialize, Serialize};

use crate::{
    ClusterView,
    label::node_label,
    nodes::{
        eligibility::{alive_report, is_caught_up},
        reach,
    },
};

/// How long a restarted node must run before it counts as back. The other nodes need three seconds to find that they
/// cannot reach it.
const SETTLED_S: u64 = 5;

/// What keeps a node from restarting. The texts may quote its configuration, so they are not for public pages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RestartLoad {
    /// Why the next start would fail.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failure: Option<String>,
    /// What a requested restart is waiting for. It completes "after".
    #[serde(skip_serializing_if = "Option::is_none")]
    pub waits_for: Option<String>,
}

impl RestartLoad {
    pub(crate) fn is_clear(&self) -> bool {
        *self == Self::default()
    }

    /// The obstacle and its fix, to follow the node's name.
    #[must_use]
    pub fn describe(&self) -> Option<String> {
        match (&self.failure, &self.waits_for) {
            (Some(failure), _) => Some(format!(
                "does not restart, because its next start would fail: {}. It keeps serving until that is corrected",
                failure.trim_end_matches('.')
            )),
            (None, Some(awaited)) => Some(format!(
                "restarts only after {awaited}. It keeps serving meanwhile. To skip the wait, run radioctl node restart-now there"
            )),
            (None, None) => None,
        }
    }
}

/// Whether a node that has restarted works again, so that the next one may follow.
#[must_use]
pub fn is_back(view: &ClusterView, node: NodeId) -> bool {
    let has_settled = alive_report(view, node).is_some_and(|report| report.load.uptime_s >= SETTLED_S);
    let is_blocked = || reach::find_blocked(view).iter().any(|port| port.node == node);
    has_settled && is_caught_up(view, node) && !is_blocked()
}

/// Whether this node must wait for `previous`, the node that restarted last.
#[must_use]
pub fn must_wait_for(view: &ClusterView, previous: NodeId) -> bool {
    previous != view.me && view.catalog.members.contains_key(&previous) && !is_back(view, previous)
}

/// The problem of a node that cannot restart. A public text gives no reason.
pub(crate) fn problem(view: &ClusterView, node: NodeId, is_public: bool) -> Option<String> {
    let obstacle = alive_report(view, node)?.load.restart.describe()?;
    Some(format!("{} {}.", node_label(view, node), if is_public { "cannot restart now" } else { &obstacle }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        example::Example,
        status::health::{HealthStatus, health, public_health},
    };

    #[test]
    fn node_waits_until_the_previous_one_is_healthy() {
        let waits = |change: fn(&mut Example)| {
            let mut cluster = Example::nodes(3);
            change(&mut cluster);
            must_wait_for(&cluster.view, 2)
        };
        assert!(!waits(|_| ()));
        assert!(waits(|it| it.report(2).age_ms = 86_400_000), "it has not come back");
        assert!(waits(|it| it.load(2).uptime_s = SETTLED_S - 1), "it may be in a loop of crashes");
        assert!(waits(|it| it.load(2).ready = false));
        assert!(waits(|it| it.load(2).is_behind = true));
        assert!(!waits(|it| it.report(3).age_ms = 86_400_000), "another node is down for another reason");
        assert!(!must_wait_for(&Example::nodes(1).view, 2), "it was removed");
    }

    #[test]
    fn only_staff_see_why_the_next_start_would_fail() {
        let mut cluster = Example::nodes(2);
        cluster.load(2).restart.failure = Some("/etc/autoradio/autoradio.toml: line 1: max-client".into());
        let (staff, public) = (health(&cluster.view), public_health(&cluster.view));
        assert_eq!((staff.status, public.status), (HealthStatus::Degraded, HealthStatus::Degraded));
        assert!(staff.problems.len() == 1 && staff.problems[0].contains("line 1: max-client"), "{staff:?}");
        assert_eq!(public.problems, ["host2 cannot restart now."]);
    }
}
