//! Idle timers for auth tokens. This module does no IO: the caller passes in the time.
//!
//! A token expires when no node has seen it used for its TTL. Each node records local uses and periodically reports
//! them through the log.
//! The leader measures the time since the last report on its own clock, so clocks are never compared. As with leases, a
//! new leader restarts every timer.

use std::collections::BTreeMap;

use autoradio_machine::{LogIndex, TokenHash};

/// A token's use is reported at most this many times per TTL. A token may therefore outlive its TTL by one reporting
/// interval.
const REPORTS_PER_TTL: u64 = 4;

/// Maximum number of tokens whose use is recorded between two polls. Beyond this limit, a token's use is recorded only
/// when the token is used again later.
const USES_MAX: usize = 10_000;

/// The actions to take after one poll of the token timers.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct TokenActions {
    /// The tokens whose use must be reported.
    pub used: Vec<TokenHash>,
    /// On the leader, the expired tokens, each with the log index of its last reported use.
    pub expired: Vec<(TokenHash, LogIndex)>,
}

/// Tracks when the use of each token was last reported (by this node's clock), and which tokens have been used on this
/// node since that report.
#[derive(Debug, Default)]
pub struct TokenTimers {
    leading: bool,
    seen: BTreeMap<TokenHash, Timer>,
    used: BTreeMap<TokenHash, u64>,
    /// The number of open streaming RPCs per token. A token is in use while it has any.
    open: BTreeMap<TokenHash, usize>,
}

#[derive(Clone, Copy, Debug)]
struct Timer {
    touched: LogIndex,
    at_ms: u64,
}

impl TokenTimers {
    /// Records a use of `token` on this node.
    pub fn record_use(&mut self, now_ms: u64, token: TokenHash) {
        if self.used.len() < USES_MAX || self.used.contains_key(&token) {
            self.used.insert(token, now_ms);
        }
    }

    /// Records that a streaming RPC was opened with `token`.
    pub fn opened(&mut self, token: TokenHash) {
        *self.open.entry(token).or_default() += 1;
    }

    /// Records that a streaming RPC with `token` has ended.
    pub fn closed(&mut self, token: &TokenHash) {
        if let Some(calls) = self.open.get_mut(token) {
            *calls -= 1;
            if *calls == 0 {
                self.open.remove(token);
            }
        }
    }

    /// Updates the timers from the stored `tokens` and this node's role, and returns the actions that are due.
    pub fn poll(&mut self, now_ms: u64, ttl_ms: u64, leading: bool, tokens: &[(TokenHash, LogIndex)]) -> TokenActions {
        if leading && !self.leading {
            self.seen.clear();
        }
        self.leading = leading;
        let mut next = BTreeMap::new();
        let mut actions = TokenActions::default();
        for (hash, touched) in tokens {
            let seen = self.seen.get(hash).filter(|seen| seen.touched == *touched).copied();
            let seen = seen.unwrap_or(Timer { touched: *touched, at_ms: now_ms });
            next.insert(*hash, seen);
            let age_ms = now_ms.saturating_sub(seen.at_ms);
            let used = self.used.get(hash).is_some_and(|used| *used >= seen.at_ms);
            if (used || self.open.contains_key(hash)) && age_ms >= ttl_ms / REPORTS_PER_TTL {
                actions.used.push(*hash);
            } else if leading && age_ms >= ttl_ms + ttl_ms / REPORTS_PER_TTL {
                actions.expired.push((*hash, *touched));
            }
        }
        self.seen = next;
        // Drop uses that have been reported, and those of deleted tokens.
        self.used.retain(|hash, used| self.seen.get(hash).is_some_and(|seen| *used >= seen.at_ms));
        actions
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: TokenHash = [1; 32];
    const B: TokenHash = [2; 32];

    #[test]
    fn leader_expires_only_tokens_that_no_node_uses() {
        let (mut leader, mut other) = (TokenTimers::default(), TokenTimers::default());
        let tokens = [(A, 5), (B, 6)];
        assert_eq!(leader.poll(0, 1_000, true, &tokens), TokenActions::default());
        assert_eq!(other.poll(7_000, 1_000, false, &tokens), TokenActions::default());
        // The follower sees a use, and reports it after a quarter of the TTL.
        other.record_use(7_100, A);
        assert_eq!(other.poll(7_200, 1_000, false, &tokens), TokenActions::default());
        assert_eq!(other.poll(7_250, 1_000, false, &tokens).used, [A]);
        // Once the report is applied, the leader restarts the timer.
        let reported = [(A, 9), (B, 6)];
        assert_eq!(leader.poll(300, 1_000, true, &reported), TokenActions::default());
        assert_eq!(leader.poll(1_250, 1_000, true, &reported).expired, [(B, 6)]);
        assert_eq!(leader.poll(1_549, 1_000, true, &reported).expired, [(B, 6)]);
        assert_eq!(leader.poll(1_550, 1_000, true, &reported).expired, [(A, 9), (B, 6)]);
        assert_eq!(other.poll(9_999, 1_000, false, &reported).expired, []);
    }

    #[test]
    fn new_leader_restarts_timers_and_deleted_tokens_are_dropped() {
        let mut timers = TokenTimers::default();
        timers.poll(0, 1_000, false, &[(A, 1)]);
        assert_eq!(timers.poll(5_000, 1_000, true, &[(A, 1)]).expired, []);
        assert_eq!(timers.poll(6_250, 1_000, true, &[(A, 1)]).expired, [(A, 1)]);
        timers.record_use(6_300, A);
        assert_eq!(timers.poll(6_400, 1_000, true, &[]), TokenActions::default());
        assert!(timers.used.is_empty() && timers.seen.is_empty());
    }

    #[test]
    fn unreported_use_on_the_leader_prevents_expiry() {
        let mut timers = TokenTimers::default();
        timers.poll(0, 1_000, true, &[(A, 1)]);
        timers.record_use(1_200, A);
        let actions = timers.poll(1_300, 1_000, true, &[(A, 1)]);
        assert_eq!((actions.used, actions.expired), (vec![A], vec![]));
    }

    #[test]
    fn a_token_with_an_open_call_is_in_use() {
        let mut timers = TokenTimers::default();
        timers.opened(A);
        timers.opened(A);
        timers.poll(0, 1_000, true, &[(A, 1), (B, 1)]);
        timers.closed(&A);
        let actions = timers.poll(1_250, 1_000, true, &[(A, 1), (B, 1)]);
        assert_eq!((actions.used, actions.expired), (vec![A], vec![(B, 1)]));
        timers.closed(&A);
        assert_eq!(timers.poll(1_300, 1_000, true, &[(A, 1)]).expired, [(A, 1)]);
        assert!(timers.open.is_empty());
    }
}
