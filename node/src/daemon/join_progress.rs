//! Describes how far a new node has come in joining its cluster, and waits until it has joined.

use std::time::Duration;

use autoradio_admin::NoNode;
use autoradio_cluster::membership;
use autoradio_proto::admin::CatchUp;
use autoradio_store::RaftStatus;
use tokio::time::Instant;

use super::SetupError;
use crate::context::{Context, NodeState};

/// How long a new node gets to be accepted and to catch up.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(60);

/// How often a new node's progress is checked.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// With at least this many voters, a new learner counts as fully joined. The cluster keeps the number of voters odd and
/// bounded, so it may never promote the learner.
const VOTERS_ENOUGH: usize = 3;

/// Waits until the node has caught up and become a voter. If the cluster already has enough voters, catching up as a
/// learner suffices. A node that creates a cluster also waits for the cluster's settings to be written.
pub(super) async fn settled(context: &Context, founds: bool) -> Result<(), SetupError> {
    let deadline = Instant::now() + SETTLE_TIMEOUT;
    let mut logged = String::new();
    loop {
        let what = match missing(&context.raft.status(), context) {
            what if what.is_empty() && founds && context.raft.catalog().settings.is_empty() => {
                "the cluster's settings have not been stored yet".to_owned()
            }
            what => what,
        };
        if what.is_empty() && context.raft.barrier().await.is_ok() {
            return Ok(());
        }
        if what != logged {
            tracing::info!(node = %context.config.name, "waiting: {what}");
            logged.clone_from(&what);
        }
        if Instant::now() >= deadline {
            return Err(SetupError::NotSettled { what, limit: SETTLE_TIMEOUT });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Describes what this node still needs in order to finish joining. Returns an empty string if nothing is missing.
fn missing(status: &RaftStatus, context: &Context) -> String {
    let me = status.node_id;
    let members = context.raft.catalog().members;
    let requested_learner = members.get(&me).is_some_and(|member| member.learner);
    let enough = requested_learner || status.voters.len() >= VOTERS_ENOUGH;
    let what = if status.leader.is_none() {
        "no leader is known"
    } else if !members.contains_key(&me) {
        "this node's Raft log has not caught up with the leader's"
    } else if status.voters.contains(&me) || (enough && status.learners.contains(&me)) {
        return String::new();
    } else {
        "this node has not been promoted to voter"
    };
    match membership::describe_unreachable_voters(&context.raft) {
        None => what.into(),
        Some(silent) => format!("{what} ({silent})"),
    }
}

/// The progress of a node that is joining or catching up.
pub(super) fn catch_up(presence: &NodeState) -> Option<CatchUp> {
    let context = match presence {
        Ok(context) => context,
        Err(NoNode::Starting) => return Some(CatchUp { waiting_for: "starting".into(), ..CatchUp::default() }),
        Err(_) => return None,
    };
    let (status, view) = (context.raft.status(), context.view.now());
    let waiting_for = match missing(&status, context) {
        what if !what.is_empty() => what,
        _ if context.metrics.life.ready() => return None,
        _ => "the log has not caught up".into(),
    };
    let wanted_index =
        view.loads.values().map(|report| report.load.applied_index).fold(status.last_log_index, u64::max);
    Some(CatchUp { waiting_for, applied_index: status.applied_index, wanted_index })
}
