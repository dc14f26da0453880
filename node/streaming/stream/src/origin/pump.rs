//! Copies a source's stream into the mount log.
//!
//! While a source with a higher priority is on air, the displaced source stays connected. It goes back on air when the
//! mount is free.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Catalog, LeaseId, Origin};
use autoradio_media::{
    Cut, Detector, Overlap, Parser, PlayTime,
    icy::IcyExtractor,
    playout::{PlayerBuffer, Regulator, SourceKind},
};
use autoradio_runtime::pace::Pacer;
use autoradio_runtime::watched::WatchReceiverExt;
use autoradio_text::Title;
use serde::{Deserialize, Serialize};
use tokio::{
    io::AsyncRead,
    sync::{mpsc, watch},
    time::{Instant, sleep},
};

use super::{
    Body, ClaimStatus, Claims, HeldClaim, ReclaimError, Writer, health::SourceHealth, video_check::VideoCheck,
};
use crate::{
    logs::{LiveMount, SourceControl, SourceHandle, WaitingSource},
    schedule::Access,
};

mod conversion;
mod ended;
mod limits;
mod parsing;
mod playout;
mod read_interval;
mod saved;
mod sender_frames;
mod slots;
mod titles;
mod waiting;

use conversion::Conversion;
pub use ended::EndReason;
use limits::JunkTracker;
pub use limits::source_timeout;
use read_interval::read_at;
pub use saved::SavedPump;
use sender_frames::SenderState;
use slots::ScheduleState;

/// The longest pause in reading a source that is ahead of real time. After each pause the source is marked as active.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// The poll interval while frames are queued or held back, or while the source is waiting to go on air.
const QUEUE_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The poll interval for a DJ's time slot and a source's health.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);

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
    pub fn internal() -> Self {
        Self { revision: u64::MAX, dj_hash: String::new() }
    }
}

/// Reads a source that is connected to this node, and writes its frames to the mount log while it is on air.
pub struct Pump {
    claims: Claims,
    live: Arc<LiveMount>,
    origin: Origin,
    login: Login,
    schedule: ScheduleState,
    control: SourceControl,
    /// Set while the source is on air.
    writer: Option<Writer>,
    /// Set while the source is not on air.
    waiting: Option<WaitingSource>,
    /// The earliest time at which the source may try to go on air again. The clock for this time stops while the
    /// process is suspended.
    next_attempt: Duration,
    /// Decides when each frame is played. All frames pass through the regulator on their way to the writer.
    regulator: Regulator,
    /// The players' buffer size as of the pump's previous step.
    last_buffer: PlayerBuffer,
    /// Whether any of the source's audio was played since it went on air.
    has_played: bool,
    /// The source's current or most recent epoch.
    epoch: u64,
    /// Inspects the first bytes until the format is known.
    detector: Detector,
    parser: Option<Parser>,
    conversion: Conversion,
    /// Whether listeners are receiving this source's audio.
    is_playing: watch::Sender<bool>,
    /// The newest codec headers. When the source goes back on air, its stream starts with these headers and with
    /// `title`.
    header: Option<Cut>,
    title: Option<Title>,
    /// Detects whether a new stream starts by repeating audio that is already in the log. The `Instant` is the arrival
    /// time of the first frames.
    overlap: Option<(Overlap, Instant)>,
    skip_overlap: bool,
    codec: String,
    pace: Pacer,
    play_time: PlayTime,
    health: SourceHealth,
    video_check: VideoCheck,
    /// When reading resumes, if the source is ahead of real time.
    resume_at: Instant,
    junk: JunkTracker,
    /// Set if the source sends ICY titles inside its audio.
    icy: Option<IcyExtractor>,
    /// Set if the source sends numbered frames.
    numbering: Option<SenderState>,
    /// When the source last sent data, by the clock that stops while the process is suspended.
    last_received: Duration,
}

impl Pump {
    /// Creates the pump of a source. If `on_air` is `None`, the source waits until it can claim the mount.
    pub async fn start(
        claims: Claims,
        live: Arc<LiveMount>,
        control: SourceControl,
        (origin, login): (Origin, Login),
        on_air: Option<(SourceHandle, HeldClaim)>,
        kind: SourceKind,
    ) -> Self {
        let mut regulator = Regulator::new(kind);
        let writer = match on_air {
            Some((handle, held)) => Some(Writer::start(&claims, &live, handle, origin.clone(), held).await),
            None => None,
        };
        if writer.is_some() {
            // Discard the stored title. Otherwise it would replace newer titles when this source returns after a stall.
            let _stale = live.slot().take_title(&origin.dj);
            regulator.go_on_air();
        }
        let now = claims.context().logs.clock().now();
        Self {
            epoch: writer.as_ref().map_or(0, Writer::epoch),
            detector: Detector::new(&origin.content_type),
            health: SourceHealth::new(claims.context().metrics.clone(), live.name().clone()),
            video_check: VideoCheck::default(),
            waiting: writer.is_none().then(|| WaitingSource::new(&live)),
            last_buffer: live.player_buffer(None),
            regulator,
            has_played: false,
            claims,
            live,
            origin,
            login,
            schedule: ScheduleState::default(),
            control,
            writer,
            next_attempt: now,
            parser: None,
            conversion: Conversion::default(),
            is_playing: watch::Sender::new(false),
            header: None,
            title: None,
            overlap: None,
            skip_overlap: false,
            codec: String::new(),
            pace: Pacer::new(Instant::now().into_std()),
            play_time: PlayTime::default(),
            resume_at: Instant::now(),
            junk: JunkTracker::default(),
            icy: None,
            numbering: None,
            last_received: now,
        }
    }

    /// Skips the audio at the start of the stream that the log already has. Use it for a source that begins with a
    /// burst of past audio.
    pub fn skip_overlap(self) -> Self {
        Self { skip_overlap: true, ..self }
    }

    /// Reads at an even rate from a source that delivers several seconds of audio at a time. `ahead` limits how far
    /// reading may run ahead of real time.
    pub fn with_even_pace(self, ahead: Duration) -> Self {
        Self { pace: Pacer::even(Instant::now().into_std(), ahead), ..self }
    }

    /// The source's current or most recent epoch; 0 if it was never on air.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Whether the source holds the mount's claim.
    pub fn is_on_air(&self) -> bool {
        self.writer.is_some()
    }

    /// Watches whether listeners are receiving this source's audio.
    pub fn watch_playing(&self) -> watch::Receiver<bool> {
        self.is_playing.subscribe()
    }

    fn now(&self) -> Duration {
        self.claims.context().logs.clock().now()
    }

    /// Pumps until the source ends or must be disconnected, and returns the reason.
    pub async fn run(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
        body: &mut Body,
        mut titles: mpsc::Receiver<Title>,
    ) -> EndReason {
        let raft = self.claims.context().raft.clone();
        let (mut catalogs, mut leases) = (raft.watch_catalog(), raft.watch_node_lease());
        let stop = self.control.stop.clone();
        let (_counted, mut read_due) = (self.claims.context().logs.count_source(), None);
        self.last_buffer = self.buffer();
        self.check_schedule(&raft.catalog()).await;
        loop {
            // Time during which this process was suspended does not count.
            let left = self.idle_timeout().saturating_sub(self.now().saturating_sub(self.last_received));
            if left.is_zero() {
                return EndReason::TimedOut;
            }
            let (poll, pause, aside) = (self.poll_interval().min(left), self.pause(), self.control.displace.clone());
            tokio::select! {
                () = sleep(pause), if !pause.is_zero() => self.note_received(),
                read = read_at(read_due, body, stream), if pause.is_zero() => match self.process_reads(read, body, stream).await {
                    Ok(due) => read_due = due,
                    Err(ended) => return ended,
                },
                converted = self.conversion.next() => self.receive_converted(converted),
                Some(title) = titles.recv() => self.set_title(&title),
                () = stop.cancelled() => return EndReason::Stopped,
                () = aside.cancelled(), if self.reconnects_by_itself() => return EndReason::Overtaken,
                () = aside.cancelled() => self.step_aside("another source has connected to this node"),
                // Check the frames that were held back as possible duplicates. They may turn out to be new even if no
                // more data arrives.
                () = sleep(poll) => if self.overlap.is_some() { self.push_cuts(Vec::new()) },
                Ok(()) = catalogs.changed() => {}
                Ok(()) = leases.changed() => {}
            }
            let catalog = catalogs.latest();
            match stop.run_until_cancelled(self.react(&catalog, leases.latest())).await {
                None => return EndReason::Stopped,
                Some(Some(ended)) => return ended,
                Some(None) => {}
            }
            let is_playing = self.is_on_air() && self.has_played;
            self.is_playing.send_if_modified(|known| std::mem::replace(known, is_playing) != is_playing);
        }
    }

    /// The longest time between two calls of [`Pump::react`].
    fn poll_interval(&self) -> Duration {
        if self.overlap.is_some() || self.regulator.is_waiting() || self.conversion.has_pending() {
            QUEUE_POLL_INTERVAL
        } else if self.origin.dj.is_empty() && !self.health.is_enabled() {
            Duration::MAX
        } else {
            CHECK_INTERVAL
        }
    }

    /// How long to pause reading because the source is ahead of real time or of its slot.
    fn pause(&mut self) -> Duration {
        if self.is_early_file() {
            return QUEUE_POLL_INTERVAL;
        }
        let ahead = self.resume_at.saturating_duration_since(Instant::now()).min(PAUSE_MAX);
        let ahead = if self.regulator.wants_more(self.live.playout().now()) { Duration::ZERO } else { ahead };
        let is_full = self.regulator.is_full() || self.conversion.is_full();
        let pause = if is_full { ahead.max(QUEUE_POLL_INTERVAL / 2) } else { ahead };
        if !pause.is_zero() {
            self.regulator.note_throttled();
        }
        pause
    }

    /// Plays the frames that are due, and reacts to changes of the mount's claim. If the source must be disconnected,
    /// returns the reason.
    async fn react(&mut self, catalog: &Catalog, lease: Option<LeaseId>) -> Option<EndReason> {
        self.check_schedule(catalog).await;
        self.poll_conversion();
        if let Some(ended) = self.end_reason(catalog).or_else(|| self.unplayable().map(EndReason::Unplayable)) {
            return Some(ended);
        }
        self.apply_settings(catalog);
        let status = self.writer.as_ref().map(|writer| writer.claim_status(catalog, lease));
        let contests = matches!(&status, Some(ClaimStatus::Overtaken(rival)) if self.contests(rival));
        // Listeners on other nodes can enter a merge epoch at once only if it begins at a join point.
        let must_merge = contests || status == Some(ClaimStatus::Forked);
        self.regulator.stop_at_join_point(must_merge);
        if must_merge || status == Some(ClaimStatus::Held) {
            self.play().await;
        }
        if must_merge && !self.regulator.has_stopped() {
            return None;
        }
        self.regulator.stop_at_join_point(false);
        let ended = match status {
            Some(ClaimStatus::Held) => return None,
            Some(ClaimStatus::Deleted) => Some(EndReason::Deleted),
            Some(ClaimStatus::Overtaken(rival)) => self.overtaken_by(&rival, contests).await,
            Some(ClaimStatus::Lost | ClaimStatus::Forked) => {
                self.claim_again().await.err().map(|why| EndReason::ClaimLost(why.to_string()))
            }
            None if self.is_needless_relay(catalog) => Some(EndReason::Overtaken),
            None => {
                self.try_to_return(catalog).await;
                None
            }
        };
        if ended.is_none() {
            self.play().await;
        }
        ended
    }

    /// Applies the mount's current settings to this source: silence detection, and a takeover that raises its priority.
    fn apply_settings(&mut self, catalog: &Catalog) {
        self.health.check(catalog, self.now().saturating_sub(self.last_received), self.is_early());
        if let Some(writer) = &self.writer {
            writer.handle().set_dead_air(self.health.is_dead_air());
        }
        let now_ms = self.claims.context().peers.keyring().time().now_ms();
        let mount = catalog.mounts.get(self.live.name()).filter(|_| self.login != Login::internal());
        if let Some(priority) = mount.and_then(|mount| mount.takeover_priority(&self.origin.dj, now_ms)) {
            (self.origin.priority, self.control.priority) = (priority, priority);
            self.writer.iter_mut().for_each(|writer| writer.raise_priority(priority));
        }
    }

    /// Returns the end reason if the mount was deleted, or the source was kicked or is no longer authorized.
    fn end_reason(&self, catalog: &Catalog) -> Option<EndReason> {
        let mount = match catalog.mounts.get(self.live.name()) {
            Some(mount) if self.writer.is_some() || self.live.is_in(catalog) => mount,
            _ => return Some(EndReason::Deleted),
        };
        if self.writer.as_ref().is_some_and(|writer| mount.kicked_epoch == writer.epoch()) {
            return Some(EndReason::Stopped);
        }
        let may_send = match mount.djs.get(&self.origin.dj) {
            // Compare the password hash too, to detect a DJ who was deleted and created again.
            Some(dj) if dj.password_hash != self.login.dj_hash => false,
            Some(_) => return (self.schedule.access == Access::Closed).then_some(EndReason::SlotEnded),
            None => self.origin.dj.is_empty() && self.login.revision >= mount.logins_from,
        };
        (!may_send).then_some(EndReason::Revoked)
    }

    async fn claim_again(&mut self) -> Result<(), ReclaimError> {
        let Some(writer) = &mut self.writer else { return Ok(()) };
        let claimed = writer.claim_again().await;
        self.epoch = writer.epoch();
        claimed?;
        self.last_received = self.now();
        Ok(())
    }

    fn note_received(&mut self) {
        self.last_received = self.now();
        if let Some(writer) = &self.writer {
            writer.handle().received();
        }
    }
}
