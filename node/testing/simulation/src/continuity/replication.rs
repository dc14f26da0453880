//! Subscriptions between nodes, and the merge of a log that has forked.

use autoradio_machine::NodeId;
use autoradio_media::{
    EpochStart, Frame, Position,
    playout::{PlayoutClock, missing_after_fork},
};
use autoradio_placement::{eligibility::is_alive, followers::upstreams};

use super::{
    BUFFER, FRAME_MS, FRAME_US, Planted, at,
    claim::Purpose,
    ledger::Audio,
    net::{Batch, LogEnd, Message},
    node::{Env, Node},
    origin::Writer,
};

/// The timeout for an upstream node to accept a subscription.
const OPEN_TIMEOUT_MS: u64 = 1_000;
/// After this long without a frame, the upstream is chosen again.
const SILENCE_MS: u64 = 1_500;
/// An upstream that has sent a frame within this time has a working source.
const WORKING_MS: u64 = 500;

struct Subscription {
    id: u64,
    upstream: usize,
    is_accepted: bool,
    received_ms: u64,
    /// The value of [`Node::origin_state`] when the subscription was opened.
    origin: Option<(u64, bool)>,
}

struct Subscriber {
    id: u64,
    node: usize,
    after: Option<Position>,
    state: SubscriberState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum SubscriberState {
    /// The subscriber is new, and its log has not been checked for a fork yet. That check runs once this node has
    /// frames to send. The field is the subscriber's playout clock.
    New(PlayoutClock),
    /// The subscriber's log has forked from this node's log. The subscriber receives no frames until a merge epoch
    /// begins.
    AwaitsMerge,
    Following,
}

#[derive(Default)]
pub(super) struct Replication {
    subscription: Option<Subscription>,
    failed: Vec<usize>,
    subscribers: Vec<Subscriber>,
}

impl Node {
    /// Keeps a subscription to the best upstream while this node is not the origin.
    pub(super) fn follow(&mut self, env: &mut Env) {
        if let Some(subscription) = &self.replication.subscription {
            let has_failed = !subscription.is_accepted && env.now >= subscription.received_ms + OPEN_TIMEOUT_MS;
            let is_silent = env.now >= subscription.received_ms + SILENCE_MS;
            let has_new_origin = self.has_new_origin(subscription, env);
            if !has_failed && !is_silent && !has_new_origin && self.writer.is_none() {
                return;
            }
            let (id, upstream) = (subscription.id, subscription.upstream);
            self.send(upstream, Message::Unsubscribe { id }, env);
            self.replication.subscription = None;
            if has_failed && !has_new_origin {
                self.replication.failed.push(upstream);
            } else {
                self.replication.failed.clear();
            }
        }
        if self.writer.is_some() {
            return;
        }
        let mut candidates = upstreams(&self.view, &env.mount, self.view.me).into_iter().map(|id| env.index_of(id));
        let Some(upstream) = candidates.find(|node| !self.replication.failed.contains(node)) else {
            return self.replication.failed.clear();
        };
        let (id, origin) = (env.unique_id(), self.origin_state());
        self.send(upstream, Message::Subscribe { id, end: self.log_end(env.now) }, env);
        self.replication.subscription =
            Some(Subscription { id, upstream, is_accepted: false, received_ms: env.now, origin });
    }

    /// The current claim's epoch, and whether the claim's holder has sent a recent load report. Both are tracked
    /// because, after a partition, the claim may arrive before the report.
    fn origin_state(&self) -> Option<(u64, bool)> {
        self.claim.as_ref().map(|claim| (claim.epoch, is_alive(&self.view, claim.origin.node)))
    }

    fn has_new_origin(&self, subscription: &Subscription, env: &Env) -> bool {
        let upstream = env.plan.ids[subscription.upstream];
        let Some(claim) = self.claim.as_ref().filter(|_| self.origin_state() != subscription.origin) else {
            return false;
        };
        // Keep an upstream whose working source has a higher priority than the claim, because that source is about to
        // contest the claim.
        let is_kept = || {
            env.now < subscription.received_ms + WORKING_MS
                && self.reported_priority(upstream, env).is_some_and(|priority| priority > claim.origin.priority)
        };
        ![upstream, self.view.me].contains(&claim.origin.node) && !is_kept()
    }

    fn reported_priority(&self, node: NodeId, env: &Env) -> Option<i32> {
        Some(self.view.loads.get(&node)?.load.claims.get(&env.mount)?.held.as_ref()?.priority)
    }

    pub(super) fn take_subscribed(&mut self, id: u64) {
        self.replication.subscription.iter_mut().filter(|it| it.id == id).for_each(|it| it.is_accepted = true);
    }

    pub(super) fn take_frames(&mut self, id: u64, batch: Batch, env: &mut Env) {
        let subscription = self.replication.subscription.as_mut().filter(|it| it.id == id);
        if let Some(subscription) = subscription {
            subscription.received_ms = env.now;
        } else if !env.has(Planted::NoFencing) {
            return;
        }
        self.take_batch(batch, env);
    }

    pub(super) fn take_batch(&mut self, batch: Batch, env: &mut Env) {
        let (now, mut unread) = (at(env.now), batch.frames.len());
        let lead_before = |frames: usize| batch.lead_us.unwrap_or(0) - frames as i64 * i64::from(FRAME_US);
        batch.marks.into_iter().for_each(|mark| self.log.mark_progress(mark));
        let runs = batch.frames.chunk_by(|one, other| one.position.epoch == other.position.epoch);
        for (run, start) in runs.zip(batch.starts) {
            let first = run[0].position;
            let is_continued =
                |newest: Position| newest.epoch >= first.epoch || (first.seq == 0 && start.continues == Some(newest));
            let has_forked = !self.log.newest().is_none_or(is_continued) && !env.has(Planted::NoForkOffset);
            if has_forked && self.fills_gaps(env) {
                self.fill_shortfall(&start, lead_before(unread), env);
            }
            unread -= run.len();
            if self.log.begin_epoch(start).is_err() {
                env.ledger.count("stale epochs rejected");
            }
            match run.iter().filter(|frame| self.append((*frame).clone(), env)).count() {
                0 => {}
                _ if has_forked => self.offset.adopt(&mut self.clock, now, lead_before(unread)),
                _ => self.clock.follow(now, lead_before(unread)),
            }
        }
    }

    /// Fills the gap in the listeners' audio before this node switches to `next`, an epoch from the other side of a
    /// partition. The filler frames get an epoch of their own.
    fn fill_shortfall(&mut self, next: &EpochStart, start_lead_us: i64, env: &mut Env) {
        let Some(gap) = self.offset.shortfall(self.clock, at(env.now), start_lead_us, BUFFER) else { return };
        let Some(epoch) = self.epoch_before(next.epoch, env) else { return };
        if self.log.begin_epoch(EpochStart { epoch, continues: self.log.newest(), ..next.clone() }).is_ok() {
            env.ledger.note("shortfalls filled", format_args!("node {}, {gap:?}", self.index));
            self.clock.limit_deficit(at(env.now), BUFFER.max);
            for seq in 0..gap.as_millis() as u64 / FRAME_MS {
                let cut = Audio::Filler { node: self.index as u8, number: env.unique_id() }.cut();
                let position = Position { epoch, seq };
                self.append(Frame { position, kind: cut.kind, duration_us: cut.duration_us, data: cut.data }, env);
            }
        }
    }

    fn frames_after(&self, after: Option<Position>) -> Vec<Frame> {
        self.log.after(after, usize::MAX).unwrap_or_else(|_| self.log.frames().collect())
    }

    fn batch(&self, frames: Vec<Frame>, now: u64) -> Batch {
        let (mut starts, mut marks) = (Vec::new(), Vec::new());
        for run in frames.chunk_by(|one, other| one.position.epoch == other.position.epoch) {
            let (first, last) = (run[0].position, run[run.len() - 1].position);
            starts.extend(self.log.epoch_start(first.epoch).cloned());
            marks.extend(self.log.progress_between(first, last));
        }
        Batch { starts, marks, frames, lead_us: self.clock.lead_us(at(now)) }
    }

    /// The number of frames that a node with a forked log needs to catch up with this node's log. `end` is the end of
    /// the other node's log. Returns `None` if that log has not forked, or if the other node needs the whole backlog
    /// anyway.
    fn lacked_frames(&self, end: LogEnd, env: &Env) -> Option<usize> {
        let newest = end.newest.filter(|_| !env.has(Planted::NoForkCheck))?;
        let backlog = self.log.frames().rev().take_while(|frame| frame.position > newest).count();
        if self.log.frames().rev().nth(backlog).is_some_and(|frame| frame.position == newest) {
            return None;
        }
        let backlog_us = backlog as i64 * i64::from(FRAME_US);
        let lacked = missing_after_fork(backlog_us, self.clock.lead_us(at(env.now))?, end.lead_us?)?;
        Some((lacked.as_millis() as u64 / FRAME_MS) as usize)
    }

    /// The frames that a new origin needs before it begins its epoch.
    pub(super) fn tail(&self, end: LogEnd, env: &Env) -> Batch {
        let mut frames = self.frames_after(end.newest);
        if let Some(lacked) = self.lacked_frames(end, env) {
            frames.drain(..frames.len().saturating_sub(lacked));
        }
        self.batch(frames, env.now)
    }

    pub(super) fn add_subscriber(&mut self, node: usize, id: u64, end: LogEnd, env: &mut Env) {
        let mut clock = PlayoutClock::default();
        end.lead_us.into_iter().for_each(|lead_us| clock.set_lead(at(env.now), lead_us));
        self.send(node, Message::Subscribed { id }, env);
        self.replication.subscribers.retain(|it| it.node != node);
        self.replication.subscribers.push(Subscriber {
            id,
            node,
            after: end.newest,
            state: SubscriberState::New(clock),
        });
    }

    pub(super) fn remove_subscriber(&mut self, id: u64) {
        self.replication.subscribers.retain(|it| it.id != id);
    }

    pub(super) fn start_merged_subscribers(&mut self, epoch: u64) {
        for subscriber in self.replication.subscribers.iter_mut().filter(|it| it.state == SubscriberState::AwaitsMerge)
        {
            if subscriber.after.is_none_or(|after| after.epoch < epoch) {
                subscriber.after = subscriber.after.max(self.log.newest());
                subscriber.state = SubscriberState::Following;
            }
        }
    }

    /// Decides where a new subscriber starts, once this log has frames after its position.
    fn place(&self, subscriber: &mut Subscriber, env: &Env) {
        let SubscriberState::New(clock) = subscriber.state else { return };
        let end = LogEnd { newest: subscriber.after, lead_us: clock.lead_us(at(env.now)) };
        match self.lacked_frames(end, env) {
            None => subscriber.state = SubscriberState::Following,
            // The subscriber's log is further ahead of real time than this log, so wait.
            Some(_) if end.lead_us > self.clock.lead_us(at(env.now)) => {}
            Some(_) if self.writer.is_some() => subscriber.state = SubscriberState::AwaitsMerge,
            // This node is not the origin and cannot begin a merge epoch, so it sends only the frames that the
            // subscriber lacks.
            Some(lacked) => {
                subscriber.after = subscriber.after.max(self.log.frames().nth_back(lacked).map(|frame| frame.position));
                subscriber.state = SubscriberState::Following;
            }
        }
    }

    /// Sends new frames to the subscribers. During a partition the frames stay queued, as in a TCP connection.
    pub(super) fn serve(&mut self, env: &mut Env) {
        let (mut subscribers, newest) = (std::mem::take(&mut self.replication.subscribers), self.log.newest());
        for subscriber in subscribers.iter_mut().filter(|it| it.after < newest) {
            self.place(subscriber, env);
            let is_due = subscriber.state == SubscriberState::Following && subscriber.after < newest;
            if is_due && env.net.connects(self.index, subscriber.node) {
                let batch = self.batch(self.frames_after(subscriber.after), env.now);
                subscriber.after = newest;
                self.send(subscriber.node, Message::Frames { id: subscriber.id, batch }, env);
            }
        }
        self.replication.subscribers = subscribers;
        self.start_merge(env);
    }

    fn start_merge(&mut self, env: &mut Env) {
        let is_in_force = |writer: &&Writer| self.claim.as_ref().is_some_and(|claim| claim.epoch == writer.next.epoch);
        let Some(writer) = self.writer.as_ref().filter(is_in_force).filter(|_| self.attempt.is_none()) else { return };
        let forked = self.replication.subscribers.iter().filter_map(|it| {
            // A subscriber's log may end in a higher epoch whose claim is gone. That log would reject frames of the
            // current epoch, so it needs a merge epoch too.
            let epoch = it.after?.epoch;
            (it.state == SubscriberState::AwaitsMerge || epoch > writer.next.epoch).then_some(epoch)
        });
        if let Some(epoch) = forked.max() {
            self.start_attempt(writer.programme, writer.origin.clone(), Purpose::Merge(epoch), env);
        }
    }
}
