//! Copies a source's stream into the mount log.
//!
//! While a source with a higher priority is on air, the displaced source stays connected. It returns when the mount is
//! free.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Catalog, LeaseId, Origin};
use autoradio_media::{
    Cut, Detected, Detector, FrameKind, Overlap, Parser, Piece, PlayTime, Unplayable,
    icy::IcyExtractor,
    playout::{PlayerBuffer, Regulator, SourceKind, is_timed},
};
use autoradio_runtime::pace::Pace;
use autoradio_text::Title;
use autoradio_watched::News;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::{
    io::AsyncRead,
    sync::mpsc,
    time::{Instant, sleep},
};

use super::{Body, Claims, Held, Standing, Writer, health::Health};
use crate::logs::{LiveMount, Seat, SourceHandle, WaitingSource};

mod ended;
mod limits;
mod playout;
mod read_interval;
mod saved;
mod sender_frames;
mod titles;
mod waiting;

pub use ended::Ended;
use limits::Junk;
pub use limits::source_timeout;
use read_interval::read_at;
pub use saved::SavedPump;
use sender_frames::Numbering;

/// The longest pause in reading a source that is ahead of real time. After each pause the source is marked as active.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The poll interval while frames are queued or held, or the source waits.
const QUEUE_EVERY: Duration = Duration::from_millis(100);
/// The poll interval for a DJ's time slot and a source's health.
const TIME_EVERY: Duration = Duration::from_millis(500);

/// Records how a source authenticated, so that a later password change can disconnect it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// The store's revision at the time of the login.
    pub revision: u64,
    /// The DJ's password hash at the time of the login. Empty for other sources.
    pub dj_hash: String,
}

impl Login {
    /// The login of a source that the node runs itself, such as a relay or a transcoder. No password change revokes it.
    pub fn own() -> Self {
        Self { revision: u64::MAX, dj_hash: String::new() }
    }
}

/// Reads a source that is connected to this node, and writes its frames to the mount log while it is on air.
pub struct Pump {
    claims: Claims,
    live: Arc<LiveMount>,
    origin: Origin,
    login: Login,
    seat: Seat,
    /// Set while the source is on air.
    writer: Option<Writer>,
    /// Set while the source is not on air.
    waiting: Option<WaitingSource>,
    /// The earliest time to go on air again, by the clock that stops while the process is suspended.
    next_attempt: Duration,
    /// All frames pass through it on their way to the writer.
    regulator: Regulator,
    /// The players' buffer at the last step.
    last_buffer: PlayerBuffer,
    /// Whether any of the source's audio was played since it went on air.
    has_played: bool,
    /// The source's current or most recent epoch.
    epoch: u64,
    /// Inspects the first bytes until the format is known.
    detector: Detector,
    parser: Option<Parser>,
    /// The newest headers. A source that returns to the air starts with them and with `title`.
    header: Option<Cut>,
    title: Option<Title>,
    /// Finds the part of the stream's beginning that the log already has. The instant is the arrival of the first
    /// frames.
    overlap: Option<(Overlap, Instant)>,
    by_content: bool,
    codec: String,
    pace: Pace,
    play_time: PlayTime,
    health: Health,
    /// When reading resumes, if the source is ahead of real time.
    resume: Instant,
    junk: Junk,
    /// Set if the source sends ICY titles inside its audio.
    icy: Option<IcyExtractor>,
    /// Set if the source sends numbered frames.
    numbering: Option<Numbering>,
    /// When the source last sent data, by the same clock as `next_attempt`.
    heard: Duration,
}

impl Pump {
    /// Creates the pump of a source. If `on_air` is `None`, the source waits until it can claim the mount.
    pub async fn start(
        claims: Claims,
        live: Arc<LiveMount>,
        seat: Seat,
        (origin, login): (Origin, Login),
        on_air: Option<(SourceHandle, Held)>,
        kind: SourceKind,
    ) -> Self {
        let mut regulator = Regulator::new(kind);
        let writer = match on_air {
            Some((handle, held)) => Some(Writer::start(&claims, &live, handle, origin.clone(), held).await),
            None => None,
        };
        if writer.is_some() {
            // Discard the stored title. Otherwise it would replace newer titles when this source returns after a stall.
            let _stale = live.take_title(&origin.dj);
            regulator.go_on_air();
        }
        let now = claims.context().on_air.clock().now();
        Self {
            epoch: writer.as_ref().map_or(0, Writer::epoch),
            detector: Detector::new(&origin.content_type),
            health: Health::new(claims.context().metrics.clone(), live.name().clone()),
            waiting: writer.is_none().then(|| WaitingSource::new(&live)),
            last_buffer: live.player_buffer(None),
            regulator,
            has_played: false,
            claims,
            live,
            origin,
            login,
            seat,
            writer,
            next_attempt: now,
            parser: None,
            header: None,
            title: None,
            overlap: None,
            by_content: false,
            codec: String::new(),
            pace: Pace::new(Instant::now().into_std()),
            play_time: PlayTime::default(),
            resume: Instant::now(),
            junk: Junk::default(),
            icy: None,
            numbering: None,
            heard: now,
        }
    }

    /// Skips the audio at the start of the stream that the log already has. Use it for a source that begins with a
    /// burst of past audio.
    pub fn by_content(self) -> Self {
        Self { by_content: true, ..self }
    }

    /// Reads at an even rate from a source that arrives in segments of several seconds. Reading is at most `ahead`
    /// ahead of real time.
    pub fn evenly(self, ahead: Duration) -> Self {
        Self { pace: Pace::even(Instant::now().into_std(), ahead), ..self }
    }

    /// The source's current or most recent epoch; 0 if it was never on air.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Whether the source holds the mount's claim.
    pub fn is_on_air(&self) -> bool {
        self.writer.is_some()
    }

    fn now(&self) -> Duration {
        self.claims.context().on_air.clock().now()
    }

    /// Pumps until the source ends or must be disconnected, and returns the reason.
    pub async fn run(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
        body: &mut Body,
        mut titles: mpsc::Receiver<Title>,
    ) -> Ended {
        let raft = self.claims.context().raft.clone();
        let (mut catalogs, mut leases) = (raft.watch_catalog(), raft.watch_node_lease());
        let stop = self.seat.stop.clone();
        let (_counted, mut read_due) = (self.claims.context().on_air.count_source(), None);
        self.last_buffer = self.buffer();
        loop {
            // Time during which this process was suspended does not count.
            let left = self.silence_max().saturating_sub(self.now().saturating_sub(self.heard));
            if left.is_zero() {
                return Ended::Silent;
            }
            let (poll, pause, aside) = (self.poll_interval().min(left), self.pause(), self.seat.aside.clone());
            tokio::select! {
                () = sleep(pause), if !pause.is_zero() => self.received(),
                read = read_at(read_due, body, stream), if pause.is_zero() => match self.take_arrived(read, body, stream).await {
                    Ok(due) => read_due = due,
                    Err(ended) => return ended,
                },
                Some(title) = titles.recv() => self.title(&title),
                () = stop.cancelled() => return Ended::Stopped,
                () = aside.cancelled(), if self.reconnects_by_itself() => return Ended::Overtaken,
                () = aside.cancelled() => self.give_way("another source came to this node"),
                // Frames held back as a possible overlap may turn out to be new, even if no more data arrives.
                () = sleep(poll) => if self.overlap.is_some() { self.go_on(Vec::new()) },
                Ok(()) = catalogs.changed() => {}
                Ok(()) = leases.changed() => {}
            }
            let catalog = catalogs.latest();
            match stop.run_until_cancelled(self.react(&catalog, leases.latest())).await {
                None => return Ended::Stopped,
                Some(Some(ended)) => return ended,
                Some(None) => {}
            }
        }
    }

    /// The longest time between two calls of [`Pump::react`].
    fn poll_interval(&self) -> Duration {
        if self.overlap.is_some() || self.regulator.has_queued() {
            QUEUE_EVERY
        } else if self.origin.dj.is_empty() && !self.health.is_watched() {
            Duration::MAX
        } else {
            TIME_EVERY
        }
    }

    /// How long to pause reading because the source is ahead of real time.
    fn pause(&mut self) -> Duration {
        let ahead = self.resume.saturating_duration_since(Instant::now()).min(PAUSE_MAX);
        let ahead = if self.regulator.wants_more(self.live.playout_time()) { Duration::ZERO } else { ahead };
        let pause = if self.regulator.is_full() { ahead.max(QUEUE_EVERY / 2) } else { ahead };
        if !pause.is_zero() {
            self.regulator.note_throttled();
        }
        pause
    }

    /// Plays the frames that are due, and reacts to changes of the claim. Returns the end reason if the source must
    /// end.
    async fn react(&mut self, catalog: &Catalog, lease: Option<LeaseId>) -> Option<Ended> {
        if let Some(ended) = self.is_over(catalog).or_else(|| self.unplayable().map(Ended::Unplayable)) {
            return Some(ended);
        }
        self.follow(catalog);
        self.play().await;
        match self.writer.as_ref().map(|writer| writer.standing(catalog, lease)) {
            Some(Standing::Held) => None,
            Some(Standing::Deleted) => Some(Ended::Deleted),
            Some(Standing::Overtaken(rival)) => self.overtaken_by(&rival).await,
            Some(Standing::Lost) => self.claim_again().await.err().map(Ended::LeaseLost),
            None if self.is_needless_relay(catalog) => Some(Ended::Overtaken),
            None => {
                self.try_to_return(catalog).await;
                self.play().await;
                None
            }
        }
    }

    /// Applies the mount's current settings to this source: silence detection, and a takeover that raises its priority.
    fn follow(&mut self, catalog: &Catalog) {
        self.health.look(catalog, self.now().saturating_sub(self.heard));
        if let Some(writer) = &self.writer {
            writer.handle().set_dead_air(self.health.is_dead_air());
        }
        let now_ms = self.claims.context().peers.keyring().time().now_ms();
        let mount = catalog.mounts.get(self.live.name()).filter(|_| self.login != Login::own());
        if let Some(priority) = mount.and_then(|mount| mount.takeover_priority(&self.origin.dj, now_ms)) {
            (self.origin.priority, self.seat.priority) = (priority, priority);
            self.writer.iter_mut().for_each(|writer| writer.raise_priority(priority));
        }
    }

    /// Returns the end reason if the mount was deleted, or the source was kicked or is no longer authorized.
    fn is_over(&self, catalog: &Catalog) -> Option<Ended> {
        let mount = match catalog.mounts.get(self.live.name()) {
            Some(mount) if self.writer.is_some() || self.live.is_in(catalog) => mount,
            _ => return Some(Ended::Deleted),
        };
        if self.writer.as_ref().is_some_and(|writer| mount.kicked_epoch == writer.epoch()) {
            return Some(Ended::Stopped);
        }
        let now_ms = self.claims.context().peers.keyring().time().now_ms();
        let may_send = match mount.djs.get(&self.origin.dj) {
            // A DJ who was deleted and created again has a different password hash.
            Some(dj) => dj.may_send(now_ms) && dj.password_hash == self.login.dj_hash,
            None => self.origin.dj.is_empty() && self.login.revision >= mount.logins_from,
        };
        (!may_send).then_some(Ended::Revoked)
    }

    async fn claim_again(&mut self) -> Result<(), String> {
        let Some(writer) = &mut self.writer else { return Ok(()) };
        let claimed = writer.claim_again().await;
        self.epoch = writer.epoch();
        claimed?;
        self.heard = self.now();
        Ok(())
    }

    fn received(&mut self) {
        self.heard = self.now();
        if let Some(writer) = &self.writer {
            writer.handle().received();
        }
    }

    fn take(&mut self, data: &Bytes) {
        self.received();
        self.claims.context().metrics.received_bytes_total.inc_by(data.len() as u64);
        let cuts = match &mut self.parser {
            Some(parser) => parser.push(data),
            None => match self.detector.push(data) {
                Some(detected) => self.begin(detected),
                None => return,
            },
        };
        if !cuts.is_empty() {
            self.junk = Junk::after(self.skipped_bytes());
        }
        self.go_on(cuts);
    }

    /// Queues these frames and any held-back ones, except those that the log already has.
    fn go_on(&mut self, cuts: Vec<Cut>) {
        let now = Instant::now();
        let cuts = match &mut self.overlap {
            Some((overlap, since)) => overlap.push(cuts, now.saturating_duration_since(*since)),
            None => cuts,
        };
        self.leave_overlap();
        self.resume = now + self.pace.take(now.into_std(), cuts.iter().map(|cut| self.play_time.of(cut)));
        self.append(cuts);
    }

    /// Stops looking for an overlap once the end of the log has been located in the stream.
    fn leave_overlap(&mut self) {
        let Some((overlap, _)) = self.overlap.take_if(|(overlap, _)| overlap.is_over()) else { return };
        let left_out_ms = overlap.dropped_us() / 1_000;
        if left_out_ms > 0 {
            self.regulator.expect_backlog();
            tracing::info!(mount = %self.live.name(), epoch = self.epoch, left_out_ms, "skipped audio already played");
        }
    }

    /// Plays the rest of a stream whose connection has ended. Returns the final end reason.
    async fn finish(&mut self, ended: Ended) -> Ended {
        // A sender resends what was not played.
        if self.numbering.is_some() {
            return ended;
        }
        let was_junk = self.parser.is_none() && self.detector.skipped_bytes() > 0;
        let mut cuts = match &mut self.parser {
            Some(parser) => parser.finish(),
            None => {
                let detected = self.detector.finish();
                self.begin(detected)
            }
        };
        if let Some((mut overlap, since)) = self.overlap.take() {
            cuts = overlap.push(cuts, since.elapsed());
            cuts.extend(overlap.finish());
        }
        self.append(cuts);
        if !self.is_on_air() && !self.regulator.is_covered() {
            // A short file may end before its first frame has claimed the mount.
            self.try_to_return(&self.claims.context().raft.catalog()).await;
        }
        self.flush();
        match ended {
            Ended::Source if was_junk && self.codec.is_empty() => Ended::Unplayable(Unplayable::NoFrames),
            ended => ended,
        }
    }

    /// Starts parsing in the detected format. Returns the frames read so far.
    fn begin(&mut self, Detected { content_type, parser, cuts }: Detected) -> Vec<Cut> {
        if content_type != self.origin.content_type {
            let (mount, announced) = (self.live.name(), &self.origin.content_type);
            tracing::info!(%mount, %announced, found = %content_type, "the source declared the wrong content type");
            self.origin.content_type = content_type;
        }
        self.parser = Some(parser);
        if self.by_content {
            let overlap = self.live.with_log(|log| Overlap::new(&self.origin.content_type, log));
            self.overlap = Some((overlap, Instant::now()));
        }
        if self.title.is_none()
            && self.is_on_air()
            && !cuts.is_empty()
            && let Some(title) = self.first_title()
        {
            self.title(&title);
        }
        if let Some(writer) = &mut self.writer {
            writer.begin(&self.origin.content_type);
        }
        cuts
    }

    fn append(&mut self, mut cuts: Vec<Cut>) {
        let Some(parser) = &mut self.parser else { return };
        self.health.hear(&self.origin.content_type, &cuts);
        // A title embedded in the stream applies from its header on.
        let title = parser.take_title();
        let header = cuts.iter().rfind(|cut| cut.kind == FrameKind::Header);
        if header.is_some() || (self.codec.is_empty() && !cuts.is_empty()) {
            self.codec = parser.describe();
            self.regulator.set_timed(is_timed(&self.codec));
            if let Some(writer) = &self.writer {
                writer.handle().set_codec(self.codec.clone());
            }
        }
        self.header = header.cloned().or(self.header.take());
        if let Some(title) = title {
            let from = cuts.iter().rposition(|cut| cut.kind == FrameKind::Header).unwrap_or(0);
            self.enqueue(cuts.drain(..from).map(Piece::Cut));
            self.title(&title);
        }
        self.enqueue(cuts.into_iter().map(Piece::Cut));
    }
}

//~ QUEUE_EVERY>QUEUE_POLL_INTERVAL TIME_EVERY>CHECK_INTERVAL own>internal heard>last_received by_content>skip_overlap evenly>with_even_pace resume>resume_at follow>apply_settings is_over>end_reason received>note_received take>push_audio go_on>push_cuts leave_overlap>finish_overlap
