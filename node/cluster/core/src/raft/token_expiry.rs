//! The task that reports token use to the cluster and, on the leader, expires idle tokens.

use std::time::Duration;

use autoradio_machine::{AuthCommand, Command};
use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;

use super::{RaftError, RaftHandle, token_idle_time::TokenActions};

/// The longest poll interval. Token TTLs are normally minutes.
const TICK_MAX: Duration = Duration::from_secs(10);
/// The shortest poll interval. Only tests use TTLs short enough to reach it.
const TICK_MIN: Duration = Duration::from_millis(100);
const POLLS_PER_TTL: u32 = 20;

/// Expires tokens that have been idle for `ttl`, until `stop`.
pub fn expire_tokens(raft: RaftHandle, ttl: Duration, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let mut tick = tokio::time::interval((ttl / POLLS_PER_TTL).clamp(TICK_MIN, TICK_MAX));
        tick.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let ttl_ms = u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX / 2).min(u64::MAX / 2);
        while stop.run_until_cancelled(tick.tick()).await.is_some() {
            let tokens: Vec<_> =
                raft.read(|machine| machine.auth_tokens().map(|(hash, t)| (*hash, t.touched)).collect());
            let (leading, now_ms) = (raft.is_leader(), raft.now_ms());
            let TokenActions { used, expired } = raft.tokens().poll(now_ms, ttl_ms, leading, &tokens);
            let proposals = async {
                if !used.is_empty() {
                    raft.propose(Command::Auth(AuthCommand::TokensUsed { tokens: used })).await?;
                }
                if !expired.is_empty() {
                    // Never forward the expiry to another leader, which has its own timers and may have seen later uses
                    // of the tokens.
                    raft.propose_as_leader(Command::Auth(AuthCommand::TokensExpired { tokens: expired })).await?;
                }
                Ok::<_, RaftError>(())
            };
            match stop.run_until_cancelled(proposals).await {
                None => return,
                Some(Ok(())) => {}
                Some(Err(error)) => {
                    tracing::debug!(%error, "cannot report which auth tokens were used or have expired; retrying")
                }
            }
        }
    })
}
