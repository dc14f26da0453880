//! Idle timers for auth tokens. This module does no IO: the caller passes in the time.
//!
//! A token expires when no node has seen it used for its TTL. Each node records local uses and periodically reports
//! them through the log.
//! The leader measures the time since the last report on its own clock, so clocks are never compared. As with leases, a
//! new leader restarts every timer.

use std::collections::BTreeMap;

use autoradio_machine::{LogIndex, TokenHash};

/// Use is reported at most this many times per TTL. A token may therefore outlive its TTL by that fraction.
const PARTS: u64 = 4;

/// Maximum number of used tokens recorded between polls. Further tokens are recorded at a later use.
const USES_MAX: usize = 10_000;

/// The actions that one poll of the timers calls for.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Found {
    /// The tokens whose use must be reported.
    pub used: Vec<TokenHash>,
    /// On the leader, the expired tokens, each with the log index of its last reported use.
    pub expired: Vec<(TokenHash, LogIndex)>,
}

/// Tracks when each token's use was last reported, by this node's clock, and which tokens were used here since.
#[derive(Debug, Default)]
pub struct TokenKeeper {
    leading: bool,
    seen: BTreeMap<TokenHash, Seen>,
    used: BTreeMap<TokenHash, u64>,
    /// The number of open streaming RPCs per token. A token is in use while it has any.
    open: BTreeMap<TokenHash, usize>,
}

#[derive(Clone, Copy, Debug)]
struct Seen {
    touched: LogIndex,
    at_ms: u64,
}

impl TokenKeeper {
    /// Records a use of `token` on this node.
    pub fn used(&mut self, now_ms: u64, token: TokenHash) {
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
    pub fn look(&mut self, now_ms: u64, ttl_ms: u64, leading: bool, tokens: &[(TokenHash, LogIndex)]) -> Found {
        if leading && !self.leading {
            self.seen.clear();
        }
        self.leading = leading;
        let mut next = BTreeMap::new();
        let mut found = Found::default();
        for (hash, touched) in tokens {
            let seen = self.seen.get(hash).filter(|seen| seen.touched == *touched).copied();
            let seen = seen.unwrap_or(Seen { touched: *touched, at_ms: now_ms });
            next.insert(*hash, seen);
            let age_ms = now_ms.saturating_sub(seen.at_ms);
            let used = self.used.get(hash).is_some_and(|used| *used >= seen.at_ms);
            if (used || self.open.contains_key(hash)) && age_ms >= ttl_ms / PARTS {
                found.used.push(*hash);
            } else if leading && age_ms >= ttl_ms + ttl_ms / PARTS {
                found.expired.push((*hash, *touched));
            }
        }
        self.seen = next;
        // Drop uses that have been reported, and those of deleted tokens.
        self.used.retain(|hash, used| self.seen.get(hash).is_some_and(|seen| *used >= seen.at_ms));
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const A: TokenHash = [1; 32];
    const B: TokenHash = [2; 32];

    #[test]
    fn what_is_not_used_ends_on_the_leader_and_what_is_used_anywhere_lives() {
        let (mut leader, mut other) = (TokenKeeper::default(), TokenKeeper::default());
        let tokens = [(A, 5), (B, 6)];
        assert_eq!(leader.look(0, 1_000, true, &tokens), Found::default());
        assert_eq!(other.look(7_000, 1_000, false, &tokens), Found::default());
        // The follower sees a use, and reports it after a quarter of the TTL.
        other.used(7_100, A);
        assert_eq!(other.look(7_200, 1_000, false, &tokens), Found::default());
        assert_eq!(other.look(7_250, 1_000, false, &tokens).used, [A]);
        // Once the report is applied, the leader restarts the timer.
        let told = [(A, 9), (B, 6)];
        assert_eq!(leader.look(300, 1_000, true, &told), Found::default());
        assert_eq!(leader.look(1_250, 1_000, true, &told).expired, [(B, 6)]);
        assert_eq!(leader.look(1_549, 1_000, true, &told).expired, [(B, 6)]);
        assert_eq!(leader.look(1_550, 1_000, true, &told).expired, [(A, 9), (B, 6)]);
        assert_eq!(other.look(9_999, 1_000, false, &told).expired, []);
    }

    #[test]
    fn a_new_leader_gives_full_time_anew_and_gone_tokens_are_forgotten() {
        let mut keeper = TokenKeeper::default();
        keeper.look(0, 1_000, false, &[(A, 1)]);
        assert_eq!(keeper.look(5_000, 1_000, true, &[(A, 1)]).expired, []);
        assert_eq!(keeper.look(6_250, 1_000, true, &[(A, 1)]).expired, [(A, 1)]);
        keeper.used(6_300, A);
        assert_eq!(keeper.look(6_400, 1_000, true, &[]), Found::default());
        assert!(keeper.used.is_empty() && keeper.seen.is_empty());
    }

    #[test]
    fn a_use_on_the_leader_that_is_not_told_yet_keeps_it() {
        let mut keeper = TokenKeeper::default();
        keeper.look(0, 1_000, true, &[(A, 1)]);
        keeper.used(1_200, A);
        let found = keeper.look(1_300, 1_000, true, &[(A, 1)]);
        assert_eq!((found.used, found.expired), (vec![A], vec![]));
    }

    #[test]
    fn a_token_with_an_open_call_is_in_use() {
        let mut keeper = TokenKeeper::default();
        keeper.opened(A);
        keeper.opened(A);
        keeper.look(0, 1_000, true, &[(A, 1), (B, 1)]);
        keeper.closed(&A);
        let found = keeper.look(1_250, 1_000, true, &[(A, 1), (B, 1)]);
        assert_eq!((found.used, found.expired), (vec![A], vec![(B, 1)]));
        keeper.closed(&A);
        assert_eq!(keeper.look(1_300, 1_000, true, &[(A, 1)]).expired, [(A, 1)]);
        assert!(keeper.open.is_empty());
    }
}

//~ PARTS>REPORTS_PER_TTL Found>TokenActions found>actions TokenKeeper>TokenTimers keeper>timers Seen>Timer used#2>record_use look>poll told>reported what_is_not_used_ends_on_the_leader_and_what_is_used_anywhere_lives>leader_expires_only_tokens_that_no_node_uses a_new_leader_gives_full_time_anew_and_gone_tokens_are_forgotten>new_leader_restarts_timers_and_deleted_tokens_are_dropped a_use_on_the_leader_that_is_not_told_yet_keeps_it>unreported_use_on_the_leader_prevents_expiry
