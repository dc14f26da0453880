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

/// A waiting source acts this long before the fallback would.
const WAITING_EARLIER: Duration = Duration::from_millis(400);
/// The same if the holder's report is late.
const WAITING_EARLIER_LATE: Duration = Duration::from_millis(1_200);
/// Other nodes start this long before the stall limit, because they must ask the holder first.
const REMOTE_EARLIER: Duration = Duration::from_millis(700);
/// The deficit at which an unreachable node's fallback is replaced.
const FALLBACK_LOST: Duration = Duration::from_millis(1_300);
/// A source that has just gone on air has this long to repay the deficit that it inherited.
const GRACE_MS: u64 = 500;
/// The time between the nodes' turns.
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

    /// Without a clock, the node has received no audio since its start.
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
            // A sender sends nothing before it is told where to continue.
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

    /// How long the fallback has been due; `None` if it is not.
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

    /// A stalled source's own node does not wait for its turn.
    fn has_turn(&self, overdue: Duration, env: &Env) -> bool {
        let suspect = self.claim.as_ref().map(|claim| claim.origin.node);
        self.writer.is_some() || relay::turn(&self.view, &env.mount, suspect).is_some_and(|turn| overdue >= TURN * turn)
    }
}
