//! The sources that are connected to a node, and the source or fallback whose audio the node writes into the mount log.

use std::time::Duration;

use autoradio_machine::Origin;
use autoradio_media::{
    Cut, EpochStart, Frame, NumberedItem, Position, Progress, StreamItem,
    playout::{Regulator, SourceKind, Step, duration, micros},
};
use autoradio_placement::{claims::may_contest, fallback, takeover::HolderResponse};

use super::{
    BUFFER, FRAME_MS, FRAME_US, Planted, at,
    claim::{Attempt, Purpose},
    ledger::Audio,
    node::{Env, Node},
};

/// A source that sends nothing for this long is disconnected.
const SOURCE_TIMEOUT_MS: u64 = 10_000;
/// A source counts as sending while the log is behind real time by less than this duration plus one frame.
const SENDING_DEFICIT: Duration = Duration::from_secs(1);
/// How long a replaced source waits before it tries to go back on air, so that its successor can complete a claim.
const GIVE_WAY_MS: u64 = 1_000;
/// The delay before a refused fallback or waiting source tries again.
const RETRY_MS: u64 = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Programme {
    Fallback,
    /// The source with this connection id.
    Source(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConnectionState {
    New,
    Waiting,
    OnAir,
}

/// The point at which `radioctl send` must resume after connecting.
#[derive(Clone, Copy)]
pub(super) enum Resume {
    /// The sender may resume at any frame, because the log does not end with a frame from this sender.
    Anywhere,
    At(u64),
}

pub(super) struct Connection {
    pub(super) id: u64,
    pub(super) origin: Origin,
    pub(super) state: ConnectionState,
    pub(super) regulator: Regulator,
    pub(super) received_ms: u64,
    pub(super) retry_ms: u64,
    pub(super) resume: Option<Resume>,
}

impl Connection {
    pub(super) fn new(id: u64, origin: Origin, now: u64) -> Self {
        let regulator = Regulator::new(if origin.sender.is_some() { SourceKind::LiveSender } else { SourceKind::Live });
        Self { id, origin, state: ConnectionState::New, regulator, received_ms: now, retry_ms: now, resume: None }
    }

    pub(super) fn push(&mut self, now: u64, encoder: u8, number: u64) {
        let piece = StreamItem::Cut(Audio::Source { encoder, number }.cut());
        self.regulator.push(at(now), NumberedItem { next: number + 1, item: piece }, BUFFER);
        self.received_ms = now;
    }

    pub(super) fn wait(&mut self, now: u64) {
        self.retry_ms = now + GIVE_WAY_MS;
        self.regulator.cover();
        self.state = ConnectionState::Waiting;
        self.resume.get_or_insert(Resume::Anywhere);
    }
}

/// The source or fallback that this node has on air.
pub(super) struct Writer {
    pub(super) programme: Programme,
    pub(super) origin: Origin,
    pub(super) next: Position,
    /// When the source or fallback went on air.
    pub(super) since_ms: u64,
}

impl Node {
    pub(super) fn connection(&self, programme: Programme) -> Option<&Connection> {
        self.connections.iter().find(|it| Programme::Source(it.id) == programme)
    }

    pub(super) fn connection_mut(&mut self, programme: Programme) -> Option<&mut Connection> {
        self.connections.iter_mut().find(|it| Programme::Source(it.id) == programme)
    }

    pub(super) fn has_waiting_source(&self) -> bool {
        self.connections.iter().any(|it| it.state == ConnectionState::Waiting)
    }

    pub(super) fn holder_answer(&self, now: u64) -> HolderResponse {
        let claiming = self.attempt.as_ref().filter(|attempt| attempt.is_decided()).map(|attempt| attempt.programme);
        let programme = claiming.or(self.writer.as_ref().map(|writer| writer.programme));
        let source_idle_ms = programme.and_then(|it| self.connection(it)).map_or(0, |it| now - it.received_ms);
        HolderResponse::Responded { has_source: programme.is_some(), source_idle_ms, epoch: self.own.highest() }
    }

    /// Plays what the source has queued, and ends its connection.
    pub(super) fn close(&mut self, id: u64, env: &mut Env) {
        let programme = Programme::Source(id);
        if self.writer.as_ref().is_some_and(|writer| writer.programme == programme) {
            let steps = self.connection_mut(programme).map(|it| it.regulator.flush());
            steps.into_iter().flatten().for_each(|step| self.perform(step, env));
            self.stop_writing(env);
        }
        self.attempt.take_if(|attempt| attempt.programme == programme);
        self.connections.retain(|it| it.id != id);
    }

    pub(super) fn close_idle_connections(&mut self, env: &mut Env) {
        if let Some(idle) = self.connections.iter().find(|it| env.now >= it.received_ms + SOURCE_TIMEOUT_MS) {
            self.close(idle.id, env);
        }
    }

    /// Handles an attempt that was refused because the holder has a working source.
    pub(super) fn refused(&mut self, attempt: &Attempt, env: &mut Env) {
        env.ledger.note("refusals", format_args!("node {}, {:?}", self.index, attempt.programme));
        match (attempt.purpose, attempt.programme) {
            (Purpose::Contest | Purpose::Merge(_), _) => self.stop_writing(env),
            (Purpose::Admit, Programme::Source(id)) => self.close(id, env),
            (_, Programme::Fallback) => self.fallback_retry_ms = env.now + RETRY_MS,
            (_, source) => self.connection_mut(source).into_iter().for_each(|it| it.retry_ms = env.now + RETRY_MS),
        }
    }

    /// Takes this node's source or fallback off air. A source stays connected and waits.
    pub(super) fn stop_writing(&mut self, env: &mut Env) {
        let Some(writer) = self.writer.take() else { return };
        env.ledger.note("off air", format_args!("node {}, {:?}", self.index, writer.programme));
        self.attempt.take_if(|attempt| attempt.programme == writer.programme);
        self.connection_mut(writer.programme).into_iter().for_each(|it| it.wait(env.now));
    }

    fn is_sending(&self, now: u64) -> bool {
        self.clock.deficit(at(now)).is_some_and(|deficit| deficit < SENDING_DEFICIT + BUFFER.frame)
    }

    /// Handles the notice that another node has claimed `epoch` and is about to continue the log.
    pub(super) fn fence(&mut self, epoch: u64, priority: i32, env: &mut Env) {
        // Keep a working source on air if the new claim has a lower priority. Such a claim may have been granted while
        // this node was unreachable, and the source will contest it.
        let is_kept = |writer: &Writer| writer.origin.priority > priority && self.is_sending(env.now);
        let is_fenced = self.writer.as_ref().is_some_and(|writer| writer.next.epoch < epoch && !is_kept(writer));
        if is_fenced && !env.has(Planted::NoFencing) {
            self.stop_writing(env);
        }
        if let Some(attempt) = self.attempt.take_if(|attempt| attempt.origin.epoch.is_some_and(|own| own < epoch)) {
            self.connection_mut(attempt.programme).into_iter().for_each(|it| it.wait(env.now));
        }
    }

    /// If another node's claim has a higher epoch, either contests that claim or takes this node's source off air.
    pub(super) fn check_standing(&mut self, env: &mut Env) {
        let Some((writer, rival)) = self.writer.as_ref().zip(self.claim.as_ref()) else { return };
        if rival.epoch <= writer.next.epoch {
            return;
        }
        let is_sending = self.is_sending(env.now);
        if !may_contest(&writer.origin, &rival.origin, false, is_sending) || env.has(Planted::NoContest) {
            self.stop_writing(env);
        } else if self.attempt.is_none() {
            self.start_attempt(writer.programme, writer.origin.clone(), Purpose::Contest, env);
        }
    }

    pub(super) fn begin_epoch(&mut self, programme: Programme, origin: Origin, purpose: Purpose, env: &mut Env) {
        let Some(epoch) = origin.epoch else { return };
        let newest = self.log.newest();
        let continues = newest.filter(|_| !matches!(purpose, Purpose::Contest | Purpose::Merge(_)));
        if self.log.begin_epoch(EpochStart { epoch, content_type: origin.content_type.clone(), continues }).is_err() {
            return self.stop_writing(env);
        }
        self.log.fence(epoch);
        let kind = match purpose {
            Purpose::Contest => "contests",
            Purpose::Merge(_) => "merge epochs",
            _ if programme == Programme::Fallback => "fallbacks on air",
            Purpose::Return | Purpose::Replace => "waiting sources on air",
            Purpose::Admit => "new sources on air",
        };
        env.ledger
            .note(kind, format_args!("node {}, {programme:?}, lead {:?}", self.index, self.clock.lead_us(at(env.now))));
        let progress = origin.sender.and_then(|sender| self.log.progress_of(sender.id));
        if let Some(connection) = self.connection_mut(programme).filter(|it| it.state != ConnectionState::OnAir) {
            let resumes_at = progress.filter(|it| Some(it.position) == newest && connection.resume.is_none());
            match resumes_at {
                Some(_) => connection.regulator.expect_backlog(),
                // Tell the regulator that a fallback or another source has played since the sender's last frame.
                None if progress.is_some() => connection.regulator.cover(),
                None => {}
            }
            connection.resume.get_or_insert(resumes_at.map_or(Resume::Anywhere, |it| Resume::At(it.next)));

            connection.state = ConnectionState::OnAir;
            connection.regulator.go_on_air();
        }
        if programme == Programme::Fallback {
            self.clock.limit_deficit(at(env.now), BUFFER.max);
        }
        if env.has(Planted::NoClock) {
            self.clock.set_lead(at(env.now), 0);
        }
        let since_ms = self.writer.as_ref().map_or(env.now, |writer| writer.since_ms);
        self.writer = Some(Writer { programme, origin, next: Position { epoch, seq: 0 }, since_ms });
        self.start_merged_subscribers(epoch);
    }

    /// Appends the frames that are due.
    pub(super) fn write(&mut self, env: &mut Env) {
        let (Some(writer), now) = (&self.writer, at(env.now)) else { return };
        let Programme::Source(id) = writer.programme else {
            // If the log is empty, let the fallback write a whole burst at once.
            let room_us =
                self.clock.lead_us(now).map_or(micros(BUFFER.min), |lead_us| env.plan.fallback_lead_us - lead_us);
            if self.clock.lead_us(now).is_none() {
                self.clock.set_lead(now, -room_us);
            }
            return self.write_filler(duration(room_us).as_millis() as u64 / FRAME_MS, env);
        };
        while let Some(connection) = self.connections.iter_mut().find(|it| it.id == id) {
            if env.has(Planted::NoClock) && connection.regulator.has_queued() {
                self.clock.set_lead(now, 0);
            }
            let Some(step) = connection.regulator.step(now, &mut self.clock, BUFFER) else { return };
            self.perform(step, env);
        }
    }

    fn perform(&mut self, step: Step, env: &mut Env) {
        match step {
            Step::Play(pieces) | Step::Splice(pieces) => {
                for NumberedItem { next, item: piece } in pieces {
                    if let StreamItem::Cut(cut) = piece {
                        self.write_frame(cut, Some(next), env);
                    }
                }
            }
            Step::Fill(gap) => {
                if self.fills_gaps(env) {
                    env.ledger.note("gaps filled", format_args!("node {}, {gap:?}", self.index));
                    self.write_filler(gap.as_millis() as u64 / FRAME_MS, env);
                } else {
                    self.clock.set_lead(at(env.now), 0);
                }
            }
        }
    }

    pub(super) fn fills_gaps(&self, env: &Env) -> bool {
        env.plan.has_fallback || fallback::has_waiting_source(&self.view, &env.mount)
    }

    fn write_filler(&mut self, frames: u64, env: &mut Env) {
        for _ in 0..frames {
            let audio = Audio::Filler { node: self.index as u8, number: env.unique_id() };
            self.write_frame(audio.cut(), None, env);
        }
    }

    fn write_frame(&mut self, cut: Cut, next: Option<u64>, env: &mut Env) {
        let Some(writer) = &mut self.writer else { return };
        let position = writer.next;
        writer.next.seq += 1;
        if let Some((sender, next)) = writer.origin.sender.zip(next) {
            self.log.mark_progress(Progress { position, sender: sender.id, next });
        }
        if !self.append(Frame { position, kind: cut.kind, duration_us: FRAME_US, data: cut.data }, env) {
            self.stop_writing(env);
        }
    }
}
