//! Raises a new or upgraded cluster to [`Level::MINIMUM`], without waiting for members that are down.
//!
//! Every program that may share a cluster with this version supports that level, so a majority of the voters can record
//! it for the other members. A member that returns with an older program stops applying entries, and reports that.

use std::time::Duration;

use autoradio_machine::{Command, Level, Machine, hex_id};
use autoradio_runtime::{backoff::Backoff, connection_limits::LogThrottle, watched::WatchReceiverExt};
use autoradio_store::ConsensusError;
use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep};

use crate::raft::{RaftError, RaftHandle};

/// Minimum and maximum delay between attempts.
const RETRY: (Duration, Duration) = (Duration::from_millis(20), Duration::from_millis(250));

/// How long a follower leaves the work to the leader. A leader that runs 1.1.0 waits for every member.
const FOLLOWER_DELAY: Duration = Duration::from_secs(2);

/// After this time with a leader, every running member has reported its level.
const WARNING_DELAY: Duration = Duration::from_secs(10);

/// Returns when this node's state has the minimum level.
pub fn reach_minimum_level(raft: &RaftHandle) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let (mut leaders, mut led_since) = (raft.watch_leader(), Instant::now());
        let (mut backoff, throttle) = (Backoff::new(RETRY.0, RETRY.1), LogThrottle::default());
        while raft.read(Machine::level) < Level::MINIMUM {
            if !raft.has_majority() && leaders.until(Option::is_some).await.is_ok() {
                led_since = Instant::now();
                backoff.reset();
            }
            if (raft.is_leader() || led_since.elapsed() >= FOLLOWER_DELAY)
                && let Err(error) = raise(raft).await
            {
                if error.refusal().is_some() && led_since.elapsed() >= WARNING_DELAY && throttle.is_due() {
                    tracing::warn!("this node refuses configuration changes: {error}");
                } else {
                    tracing::debug!(%error, "cannot raise the cluster to the minimum feature level yet");
                }
            }
            sleep(backoff.next_delay()).await;
        }
    })
}

async fn raise(raft: &RaftHandle) -> Result<(), RaftError> {
    // A node that is catching up must not act on the levels of the past.
    raft.barrier().await?;
    let Err(refusal) = raft.read(Machine::require_minimum_level) else { return Ok(()) };
    let behind = raft.read(Machine::members_below_minimum_level);
    if behind.is_empty() && raft.is_leader() {
        // The reconciler raises the level as far as all members support it.
        return Ok(());
    }
    let (voters, members) = (raft.status().voters, raft.catalog().members);
    let supporters = voters.iter().filter(|id| members.contains_key(*id) && !behind.contains(id));
    if supporters.count() * 2 <= voters.len() {
        return Err(ConsensusError::Refused(refusal).into());
    }
    for id in behind {
        raft.propose(Command::MemberLevel { id, level: Level::MINIMUM }).await?;
        tracing::info!(member = %hex_id(id), "raising the feature level without this member; it needs version 1.1.0 or later");
    }
    raft.propose(Command::Raise { to: Level::MINIMUM }).await.map(drop)
}
