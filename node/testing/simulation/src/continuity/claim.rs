//! The steps by which a node claims the mount. The node queries the current holder, stores its claim (or keeps the
//! claim provisional), and fetches the last frames of the previous epoch.

use std::sync::Arc;

use autoradio_machine::{Claim, Origin, Revision};
use autoradio_media::Position;
use autoradio_placement::{
    eligibility::is_alive,
    epoch,
    takeover::{Decision, HolderResponse, by_priority, by_turn, by_urgency, decide, is_idle_since, may_be_reconnect},
};

use super::{
    BUFFER, Planted, at,
    net::{Batch, Message},
    node::{Env, Node},
    origin::Programme,
};

/// The wall clock at the start of a run: 2027-01-01.
const START_MS: u64 = 1_798_761_600_000;
/// How far ahead of the current epoch a node sets its `epoch-limit` file, in seconds.
const EPOCH_LIMIT_S: u64 = 2;
/// The delay before an unanswered request is repeated.
const RETRY_MS: u64 = 250;
/// The timeout for storing a claim. After the timeout, the claim becomes provisional.
const STORE_TIMEOUT_MS: u64 = 1_500;
/// How long a new origin waits for a possibly dead node to report the end of its log. The previous holder of the claim
/// counts as possibly dead, and so does any node without a recent load report.
const HEAD_TIMEOUT_MS: u64 = 300;
/// The longest time that a new origin waits for the other nodes to report their log ends and to send missing frames.
const TAIL_TIMEOUT_MS: u64 = 2_000;

/// Why a node claims the mount.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// A source has connected.
    Admit,
    /// A waiting source is allowed to go back on air.
    Return,
    /// A fallback or a waiting source takes over, because the listeners' buffers are running out.
    Replace,
    /// The holder has found a higher epoch from the other side of a partition.
    Contest,
    /// The holder starts a merge epoch for a subscriber whose log has forked. The new epoch must be higher than the
    /// given epoch, in which the subscriber's log ends.
    Merge(u64),
}

enum Phase {
    Ask,
    Store {
        expected: Revision,
    },
    /// Waiting for the other nodes to report the ends of their logs. Holds the nodes that have not responded, each with
    /// its deadline, and the longest log reported so far.
    Heads {
        pending: Vec<(usize, u64)>,
        longest: Option<(Position, usize)>,
    },
    Fetch,
}

pub(super) struct Attempt {
    pub(super) programme: Programme,
    pub(super) purpose: Purpose,
    /// The origin that the claim names. Its epoch is set once the claim takes effect.
    pub(super) origin: Origin,
    present: Option<Claim>,
    phase: Phase,
    phase_ms: u64,
    retry_ms: u64,
}

impl Attempt {
    fn enter(&mut self, phase: Phase, now: u64) {
        (self.phase, self.phase_ms, self.retry_ms) = (phase, now, now);
    }

    /// Whether the attempt has finished querying the node that holds the claim. From then on, this node reports to
    /// other nodes that it has a source.
    pub(super) fn is_decided(&self) -> bool {
        !matches!(self.phase, Phase::Ask)
    }

    fn is_request_due(&mut self, now: u64) -> bool {
        let is_due = now >= self.retry_ms;
        if is_due {
            self.retry_ms = now + RETRY_MS;
        }
        is_due
    }
}

impl Node {
    pub(super) fn start_attempt(&mut self, programme: Programme, origin: Origin, purpose: Purpose, env: &mut Env) {
        let (origin, present, now) = (Origin { epoch: None, ..origin }, self.claim.clone(), env.now);
        let (node, deficit) = (self.index, self.clock.deficit(at(now)));
        env.ledger.note("attempt", format_args!("node {node}, {programme:?}, {purpose:x?}, deficit {deficit:?}"));
        self.attempt =
            Some(Attempt { programme, purpose, origin, present, phase: Phase::Ask, phase_ms: now, retry_ms: now });
    }

    pub(super) fn advance_attempt(&mut self, env: &mut Env) {
        while let Some(attempt) = self.attempt.take() {
            let phase = std::mem::discriminant(&attempt.phase);
            self.attempt = match attempt.phase {
                Phase::Ask => self.ask(attempt, None, env),
                Phase::Store { expected } => self.store(attempt, expected, env),
                Phase::Heads { .. } => self.collect_heads(attempt, env),
                Phase::Fetch if env.now < attempt.phase_ms + TAIL_TIMEOUT_MS => Some(attempt),
                Phase::Fetch => self.finish(attempt, env),
            };
            if self.attempt.as_ref().is_some_and(|attempt| std::mem::discriminant(&attempt.phase) == phase) {
                return;
            }
        }
    }

    pub(super) fn take_answer(&mut self, from: usize, answer: HolderResponse, env: &mut Env) {
        let is_awaited = |attempt: &mut Attempt| {
            !attempt.is_decided() && attempt.present.as_ref().is_some_and(|it| it.origin.node == env.plan.ids[from])
        };
        if let Some(attempt) = self.attempt.take_if(is_awaited) {
            self.attempt = self.ask(attempt, Some(answer), env);
        }
    }

    fn ask(&mut self, mut attempt: Attempt, answer: Option<HolderResponse>, env: &mut Env) -> Option<Attempt> {
        if self.claim != attempt.present {
            // Abandon the attempt. The next tick starts a new attempt if the mount still needs one.
            return None;
        }
        match self.decision(&attempt, answer, env) {
            Decision::Free | Decision::TakeOver { .. } => {
                attempt.enter(Phase::Store { expected: self.disk.stored.claim_revision }, env.now);
            }
            Decision::Busy => {
                self.refused(&attempt, env);
                return None;
            }
            Decision::Retry => {
                let holder = attempt.present.as_ref().map(|claim| env.index_of(claim.origin.node));
                if let Some(holder) = holder.filter(|holder| *holder != self.index && attempt.is_request_due(env.now)) {
                    self.send(holder, Message::Ask, env);
                }
            }
        }
        Some(attempt)
    }

    fn decision(&self, attempt: &Attempt, answer: Option<HolderResponse>, env: &Env) -> Decision {
        let (Some(present), false) = (&attempt.present, matches!(attempt.purpose, Purpose::Merge(_))) else {
            return Decision::Free;
        };
        if let Some(decision) = by_turn(present, &attempt.origin).or_else(|| by_priority(present, &attempt.origin)) {
            return decision;
        }
        let (holder, asked_ms) = (present.origin.node, env.now - attempt.phase_ms);
        let is_local = holder == self.view.me;
        let answer = match answer {
            None if attempt.purpose == Purpose::Replace && is_local => return Decision::Free,
            None if is_local => self.holder_answer(env.now),
            None => HolderResponse::NoResponse { waited_ms: asked_ms },
            Some(answer) => answer,
        };
        let urgent = by_urgency(present, &attempt.origin, answer).filter(|_| attempt.purpose == Purpose::Replace);
        let is_back = may_be_reconnect(&present.origin, &attempt.origin)
            && is_idle_since(answer, asked_ms.saturating_sub(env.net.round_trip_ms()));
        match urgent.unwrap_or_else(|| decide(Some(present), self.view.me, self.report_age_ms(holder), answer)) {
            Decision::Busy if is_back => Decision::Retry,
            decision => decision,
        }
    }

    fn store(&mut self, mut attempt: Attempt, expected: Revision, env: &mut Env) -> Option<Attempt> {
        if self.claim != attempt.present {
            return None;
        }
        let waited_ms = env.now - attempt.phase_ms;
        let is_stored = env.store.serves(self.index, &env.net) && waited_ms >= env.net.round_trip_ms();
        let may_be_provisional = (!self.knows_leader(env.now) || waited_ms >= STORE_TIMEOUT_MS)
            && self.is_informed(env)
            && !env.has(Planted::NoProvisionalClaims);
        if !is_stored && !may_be_provisional {
            return Some(attempt);
        }
        let epoch = self.next_epoch(attempt.purpose, env);
        attempt.origin.epoch = Some(epoch);
        if is_stored && !env.store.claim(self.index, expected, &attempt.origin) {
            return None;
        }
        let (kind, node) = (if is_stored { "stored claims" } else { "provisional claims" }, self.index);
        env.ledger.note(kind, format_args!("node {node}, {:?}, epoch {epoch:x}", attempt.programme));
        env.ledger.claimed(node, epoch);
        let is_renewal = matches!(attempt.purpose, Purpose::Contest | Purpose::Merge(_));
        if !is_renewal {
            self.stop_writing(env);
        }
        self.own.held = Some(Arc::new(attempt.origin.clone()));
        self.follow_store(env);
        self.report(env);
        if is_renewal {
            // Continue this node's own log without fetching frames from other nodes. Their logs could end with audio
            // from the other side of a partition.
            return self.finish(attempt, env);
        }
        let holder = attempt.present.as_ref().map(|claim| claim.origin.node);
        // A node may have become unreachable a moment ago. Limit the wait, so that the players' buffers do not run
        // empty.
        let spare = BUFFER.stall_limit().saturating_sub(self.clock.deficit(at(env.now)).unwrap_or_default());
        let longest_ms = (spare.as_millis() as u64).clamp(HEAD_TIMEOUT_MS, TAIL_TIMEOUT_MS);
        let deadline = |other: usize| {
            let id = env.plan.ids[other];
            env.now + if Some(id) != holder && is_alive(&self.view, id) { longest_ms } else { HEAD_TIMEOUT_MS }
        };
        let pending = self.others(env).map(|other| (other, deadline(other))).collect();
        attempt.enter(Phase::Heads { pending, longest: None }, env.now);
        Some(attempt)
    }

    fn next_epoch(&mut self, purpose: Purpose, env: &Env) -> u64 {
        let in_subscriber = if let Purpose::Merge(epoch) = purpose { epoch } else { 0 };
        let highest = epoch::highest(&self.view, &env.mount).max(self.highest_local_epoch()).max(in_subscriber);
        let next = epoch::next(highest, self.wall_clock_ms(env), self.tag(env));
        self.record_epoch(next, env);
        next
    }

    /// An epoch for audio that this node inserts into its own log before the epoch `upper`.
    pub(super) fn epoch_before(&mut self, upper: u64, env: &mut Env) -> Option<u64> {
        let epoch = epoch::between(self.highest_local_epoch(), upper, self.tag(env))?;
        self.record_epoch(epoch, env);
        env.ledger.claimed(self.index, epoch);
        Some(epoch)
    }

    fn highest_local_epoch(&self) -> u64 {
        self.log.newest().map_or(0, |newest| newest.epoch).max(self.own.highest()).max(self.first_epoch)
    }

    fn tag(&self, env: &Env) -> u16 {
        if env.has(Planted::NoNodeTag) { 0 } else { epoch::tag(env.plan.ids.iter().copied(), self.view.me) }
    }

    fn wall_clock_ms(&self, env: &Env) -> u64 {
        START_MS + env.plan.skews_ms[self.index] + env.now
    }

    fn record_epoch(&mut self, epoch: u64, env: &Env) {
        if epoch > epoch::by_clock(self.wall_clock_ms(env)) && epoch > self.disk.epoch_limit {
            self.disk.epoch_limit = epoch::later(epoch, EPOCH_LIMIT_S);
        }
    }

    fn collect_heads(&mut self, mut attempt: Attempt, env: &mut Env) -> Option<Attempt> {
        let (is_due, epoch, priority) =
            (attempt.is_request_due(env.now), attempt.origin.epoch?, attempt.origin.priority);
        let Phase::Heads { pending, longest } = &mut attempt.phase else { return Some(attempt) };
        pending.retain(|(_, deadline)| env.now < *deadline);
        if !pending.is_empty() {
            for (other, _) in pending.iter().filter(|_| is_due) {
                self.send(*other, Message::Head { epoch, priority }, env);
            }
            return Some(attempt);
        }
        let Some((_, other)) = longest.filter(|(newest, _)| Some(*newest) > self.log.newest()) else {
            return self.finish(attempt, env);
        };
        self.send(other, Message::Fetch { epoch, end: self.log_end(env.now) }, env);
        attempt.enter(Phase::Fetch, env.now);
        Some(attempt)
    }

    pub(super) fn take_head(&mut self, from: usize, epoch: u64, newest: Option<Position>) {
        if let Some(Attempt { phase: Phase::Heads { pending, longest }, origin, .. }) = &mut self.attempt
            && origin.epoch == Some(epoch)
        {
            pending.retain(|(other, _)| *other != from);
            *longest = newest.map(|newest| (newest, from)).max(*longest);
        }
    }

    pub(super) fn take_tail(&mut self, epoch: u64, batch: Batch, env: &mut Env) {
        if let Some(attempt) = self.attempt.take_if(|attempt| attempt.origin.epoch == Some(epoch)) {
            env.ledger.note("tail fetches", format_args!("node {}, {} frames", self.index, batch.frames.len()));
            self.take_batch(batch, env);
            self.attempt = self.finish(attempt, env);
        }
    }

    fn finish(&mut self, attempt: Attempt, env: &mut Env) -> Option<Attempt> {
        self.begin_epoch(attempt.programme, attempt.origin, attempt.purpose, env);
        None
    }

    /// Reports that the node holds no claim up to this epoch.
    pub(super) fn release(&mut self, epoch: u64, env: &mut Env) {
        self.own.held.take_if(|held| held.epoch <= Some(epoch));
        self.own.released = self.own.released.max(epoch);
        self.report(env);
    }

    /// Stores this node's provisional claim once a majority is reachable. Releases the claim if no source or fallback
    /// uses it any more.
    pub(super) fn store_own_claim(&mut self, env: &mut Env) {
        let is_held = self.writer.is_some() || self.attempt.as_ref().is_some_and(|it| it.origin.epoch.is_some());
        let own_in_force =
            self.claim.as_ref().filter(|claim| claim.origin.node == self.view.me).map(|claim| claim.epoch);
        if let Some(epoch) = own_in_force.max(self.own.claim().map(|claim| claim.epoch)).filter(|_| !is_held) {
            self.release(epoch, env);
        }
        if !env.store.serves(self.index, &env.net) {
            return;
        }
        let (stored, expected) = (self.disk.stored.catalog.origins.get(&env.mount), self.disk.stored.claim_revision);
        if let Some(held) = self.own.held.as_ref().filter(|held| held.epoch == own_in_force) {
            if stored.map(|claim| claim.epoch) != held.epoch && env.store.claim(self.index, expected, held) {
                env.ledger.note("claims stored later", format_args!("node {}", self.index));
            }
        } else if stored.is_some_and(|claim| claim.origin.node == self.view.me && claim.epoch <= self.own.released) {
            env.store.release(expected);
        }
    }
}
