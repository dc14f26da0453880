//! Decides when a new source, a waiting source or the fallback claims the mount.

use std::time::Duration;

use autoradio_machine::{Claim, FALLBACK_PRIORITY, Origin};
use autoradio_placement::{fallback, takeover::may_return};
use autoradio_sources::relay::rules as relay;

use super::{
    BUFFER, Planted, at,
    claim::Purpose,
    node::{Env, Node},
    origin::{Connection, ConnectionState, Programme},
};

/// How long before the stall limit a waiting source replaces a stalled source. The fallback acts at the stall limit.
const WAITING_EARLIER: Duration = Duration::from_millis(400);
/// How long before the stall limit a waiting source takes over if the claim's holder is late with its load report.
const WAITING_EARLIER_LATE: Duration = Duration::from_millis(1_200);
/// How long before the stall limit a node other than the claim's holder starts the fallback. Such a node needs the time
/// to query the holder first.
const REMOTE_EARLIER: Duration = Duration::from_millis(700);
/// How far the log must be behind real time before a node replaces the fallback that an unreachable node was playing.
const FALLBACK_LOST: Duration = Duration::from_millis(1_300);
/// How long a source that has just gone on air is safe from the fallback. The source needs this time to fill the gap
/// that its predecessor left.
const GRACE_MS: u64 = 500;
/// The delay between one node's turn to start the fallback and the next node's turn.
const TURN: Duration = Duration::from_millis(400);

impl Node {
    pub(super) fn fill_vacancy(&mut self, env: &mut Env) {
        let holder_priority = self.claim.as_ref().map_or(FALLBACK_PRIORITY, |claim| claim.origin.priority);
        for connection in &mut self.connections {
            if connection.state == ConnectionState::New && connection.origin.priority < holder_priority {
                connection.wait(env.now);
            }
        }
        let overdue = self.time_fallback(env);
        if self.attempt.is_some() {
            return;
        }
        let due = self.connections.iter().filter_map(|it| Some((it, self.purpose_of(it, env)?)));
        if let Some((connection, purpose)) = due.max_by_key(|(it, _)| it.origin.priority) {
            self.start_attempt(Programme::Source(connection.id), connection.origin.clone(), purpose, env);
        } else if env.now >= self.fallback_retry_ms && overdue.is_some_and(|overdue| self.has_turn(overdue, env)) {
            let origin = Origin {
                node: self.view.me,
                content_type: "audio/mpeg".into(),
                source: format!("fallback of node {}", self.index),
                priority: FALLBACK_PRIORITY,
                ..Origin::default()
            };
            self.start_attempt(Programme::Fallback, origin, Purpose::Replace, env);
        }
    }

    /// How far the log is behind real time. If the node has received no audio yet, this is the time since its start.
    fn deficit(&self, now: u64) -> Duration {
        self.clock.deficit(at(now)).unwrap_or(at(now - self.started_ms))
    }

    fn is_late(&self, claim: &Claim, env: &Env) -> bool {
        fallback::is_holder_suspect(&self.view, &env.mount, claim)
    }

    fn purpose_of(&self, connection: &Connection, env: &Env) -> Option<Purpose> {
        let is_ready = || env.now >= connection.retry_ms && connection.regulator.is_ready(at(env.now));
        match connection.state {
            ConnectionState::OnAir => None,
            // `radioctl send` sends no audio until the node reports where to resume, so admit it without waiting for
            // audio.
            ConnectionState::New => (connection.origin.sender.is_some() || is_ready()).then_some(Purpose::Admit),
            ConnectionState::Waiting => {
                let has_stalled = |claim: &Claim| {
                    let earlier = if self.is_late(claim, env) { WAITING_EARLIER_LATE } else { WAITING_EARLIER };
                    self.deficit(env.now) + earlier >= BUFFER.stall_limit()
                };
                let claim = self.claim.as_ref();
                let purpose = match claim.is_some_and(has_stalled) {
                    true => Some(Purpose::Replace),
                    false => may_return(&self.view, &env.mount, claim, &connection.origin).then_some(Purpose::Return),
                };
                purpose.filter(|_| is_ready() && !env.has(Planted::NoReturn))
            }
        }
    }

    /// How long the fallback has been due to start, or `None` if it is not due.
    fn time_fallback(&mut self, env: &Env) -> Option<Duration> {
        let is_due = env.plan.has_fallback && self.is_fallback_due(env);
        self.fallback_due_ms = is_due.then(|| self.fallback_due_ms.unwrap_or(env.now));
        self.fallback_due_ms.map(|since| at(env.now - since))
    }

    fn is_fallback_due(&self, env: &Env) -> bool {
        let deficit = self.deficit(env.now);
        if let Some(writer) = &self.writer {
            let limit = if env.has(Planted::EarlyFallback) { at(1_000) } else { BUFFER.stall_limit() };
            return deficit >= limit && env.now >= writer.since_ms + GRACE_MS;
        }
        match &self.claim {
            None => deficit >= fallback::DEFAULT_DELAY,
            Some(claim) if claim.origin.is_fallback() => deficit >= FALLBACK_LOST && self.is_late(claim, env),
            Some(claim) => deficit + REMOTE_EARLIER >= BUFFER.stall_limit() && self.is_late(claim, env),
        }
    }

    /// Whether it is this node's turn to start the fallback. The node that has the stalled source does not wait for a
    /// turn.
    fn has_turn(&self, overdue: Duration, env: &Env) -> bool {
        let suspect = self.claim.as_ref().map(|claim| claim.origin.node);
        self.writer.is_some() || relay::turn(&self.view, &env.mount, suspect).is_some_and(|turn| overdue >= TURN * turn)
    }
}
