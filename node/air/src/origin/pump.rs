//! A source's bytes into the mount log. While a source of another priority is on air it keeps its connection, and comes back.

use std::{sync::Arc, time::Duration};

use autoradio_machine::{Catalog, Origin};
use autoradio_media::{Cut, Detected, Detector, FrameKind, Overlap, Parser, PlayTime, Unplayable, icy::IcyExtractor};
use autoradio_policy::takeover::{SOURCE_STALLED_MS, may_return};
use autoradio_process::pace::Pace;
use autoradio_text::Title;
use autoradio_watched::News;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::{
    io::AsyncRead,
    sync::mpsc,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;

use super::{Body, Claims, Held, Standing, Writer, health::Health, seize};
use crate::onair::{LiveMount, Seat, SourceHandle};

mod ended;
mod limits;
mod saved;
mod sender_frames;
mod titles;

pub(crate) use ended::Ended;
use limits::Junk;
pub(crate) use limits::source_timeout;
pub(crate) use saved::SavedPump;
use sender_frames::Numbering;

/// While a source is not read, since it is ahead of time, it is so often noted that it lives.
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// How often it is looked whether what is held is to be heard, while its place is not known.
const OVERLAP_EVERY: Duration = Duration::from_millis(100);
/// One that gave way leaves so long to who asked for it, and waits so long between two tries to come back.
const RETURN_EVERY: Duration = Duration::from_secs(1);
/// How often a dj's time is looked at, and a source's health.
const TIME_EVERY: Duration = Duration::from_millis(500);

/// How a source was let in.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Login {
    /// The store's revision then.
    pub(crate) revision: u64,
    /// The dj's password hash.
    pub(crate) dj_hash: String,
}

impl Login {
    /// For what the node fetches itself: no password lets it in.
    pub(crate) fn own() -> Self {
        Self { revision: u64::MAX, dj_hash: String::new() }
    }
}

/// A source that is connected to this node.
pub(crate) struct Pump {
    claims: Claims,
    live: Arc<LiveMount>,
    origin: Origin,
    login: Login,
    seat: Seat,
    /// While it is on air.
    writer: Option<Writer>,
    /// When it gave way, or tried to come back, by the clock of what is on air.
    aside_since: Duration,
    /// The epoch that it had last.
    epoch: u64,
    /// Until it is known what the source sends.
    detector: Detector,
    parser: Option<Parser>,
    /// The newest headers, and the title: what it comes back with.
    header: Option<Cut>,
    title: Option<Title>,
    /// Whether the next frame must be one that a listener can start at.
    joins: bool,
    /// What of its beginning was heard already, where it goes on by content; and since when something comes.
    overlap: Option<(Overlap, Instant)>,
    by_content: bool,
    codec: String,
    pace: Pace,
    play_time: PlayTime,
    health: Health,
    /// It is ahead of time: more is read then.
    resume: Instant,
    junk: Junk,
    /// Where the source sends titles within its sound.
    icy: Option<IcyExtractor>,
    /// Where it sends frames with numbers.
    numbering: Option<Numbering>,
    heard: Duration,
}

impl Pump {
    /// A source with its claim; without one it waits until the mount is free for it.
    pub(crate) async fn start(
        claims: Claims,
        live: Arc<LiveMount>,
        seat: Seat,
        (origin, login): (Origin, Login),
        on_air: Option<(SourceHandle, Held)>,
    ) -> Self {
        let writer = match on_air {
            Some((handle, held)) => Some(Writer::start(&claims, &live, handle, origin.clone(), held).await),
            None => None,
        };
        if writer.is_some() {
            // It would come back over newer ones, when this source returns after a stall.
            let _stale = live.take_title(&origin.dj);
        }
        let now = claims.context().on_air.clock().now();
        Self {
            epoch: writer.as_ref().map_or(0, Writer::epoch),
            detector: Detector::new(&origin.content_type),
            health: Health::new(claims.context().metrics.clone(), live.name().clone()),
            claims,
            live,
            origin,
            login,
            seat,
            writer,
            aside_since: now,
            parser: None,
            header: None,
            title: None,
            joins: false,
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

    /// Leaves out what the log has already of the source's beginning: it sends some of the past at first.
    pub(crate) fn by_content(self) -> Self {
        Self { by_content: true, ..self }
    }

    /// Reads a source evenly that comes in pieces of several seconds, and is never further ahead of time than this.
    pub(crate) fn evenly(self, ahead: Duration) -> Self {
        Self { pace: Pace::even(Instant::now().into_std(), ahead), ..self }
    }

    /// The epoch that it holds, or held last.
    pub(crate) fn epoch(&self) -> u64 {
        self.epoch
    }

    /// Whether the mount is claimed for it.
    pub(crate) fn is_on_air(&self) -> bool {
        self.writer.is_some()
    }

    fn now(&self) -> Duration {
        self.claims.context().on_air.clock().now()
    }

    /// Pumps until the source ends or must.
    pub(crate) async fn run(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
        body: &mut Body,
        mut titles: mpsc::Receiver<Title>,
    ) -> Ended {
        let raft = self.claims.context().raft.clone();
        let (mut catalogs, mut leases) = (raft.watch_catalog(), raft.watch_node_lease());
        let stop = self.seat.stop.clone();
        loop {
            // As far as this process was awake to hear it.
            let left = self.silence_max().saturating_sub(self.now().saturating_sub(self.heard));
            if left.is_zero() {
                return Ended::Silent;
            }
            let look = if self.origin.dj.is_empty() && !self.health.is_watched() { left } else { left.min(TIME_EVERY) };
            let look = if self.overlap.is_none() { look } else { look.min(OVERLAP_EVERY) };
            let pause = self.resume.saturating_duration_since(Instant::now()).min(PAUSE_MAX);
            let (aside, mut came) = (self.seat.aside.clone(), false);
            tokio::select! {
                () = sleep(pause), if !pause.is_zero() => self.received(),
                read = body.next(stream), if pause.is_zero() => match read {
                    Ok(Some(data)) => match self.take_read(&data) {
                        Some(ended) => return ended,
                        None => came = true,
                    },
                    Ok(None) => {
                        let was_junk = self.parser.is_none() && self.detector.skipped_bytes() > 0;
                        self.finish();
                        return if was_junk && self.codec.is_empty() { Ended::Unplayable(Unplayable::NoFrames) } else { Ended::Source };
                    }
                    Err(error) => {
                        self.finish();
                        return Ended::Broke(error);
                    }
                },
                Some(title) = titles.recv() => self.title(&title),
                () = stop.cancelled() => return Ended::Stopped,
                () = aside.cancelled(), if self.comes_back_by_itself() => return Ended::Overtaken,
                () = aside.cancelled() => self.give_way("another source came to this node"),
                // What is held may be new after all, though nothing more comes for a while.
                () = sleep(look) => if self.overlap.is_some() { self.go_on(Vec::new()) },
                Ok(()) = catalogs.changed() => {}
                Ok(()) = leases.changed() => {}
            }
            let catalog = catalogs.latest();
            if let Some(ended) = self.is_over(&catalog).or_else(|| self.unplayable().map(Ended::Unplayable)) {
                return ended;
            }
            self.follow(&catalog);
            let standing = self.writer.as_ref().map(|writer| writer.standing(&catalog, leases.latest()));
            match standing {
                Some(Standing::Held) => {}
                Some(Standing::Deleted) => return Ended::Deleted,
                Some(Standing::Overtaken(priority)) if priority == self.origin.priority || self.origin.is_relay() => {
                    return Ended::Overtaken;
                }
                Some(Standing::Overtaken(_)) if self.comes_back_by_itself() => return Ended::Overtaken,
                Some(Standing::Overtaken(_)) => self.give_way("another source took the mount over"),
                Some(Standing::Lost) => match stop.run_until_cancelled(self.claim_anew()).await {
                    Some(Ok(())) => {}
                    Some(Err(why)) => return Ended::LeaseLost(why),
                    None => return Ended::Stopped,
                },
                None if came && stop.run_until_cancelled(self.come_back(&catalog)).await.is_none() => {
                    return Ended::Stopped;
                }
                None => {}
            }
        }
    }

    /// Takes in what the mount's settings mean for this source: its health, and whether it was given the mount.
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

    /// Whether its mount is gone, or who sends may do so no more.
    fn is_over(&self, catalog: &Catalog) -> Option<Ended> {
        let mount = match catalog.mounts.get(self.live.name()) {
            Some(mount) if self.writer.is_some() || self.live.is_in(catalog) => mount,
            _ => return Some(Ended::Deleted),
        };
        if self.writer.as_ref().is_some_and(|writer| mount.kicked_epoch >= writer.epoch()) {
            return Some(Ended::Stopped);
        }
        let now_ms = self.claims.context().peers.keyring().time().now_ms();
        let may_send = match mount.djs.get(&self.origin.dj) {
            // One who was deleted and created anew has another password.
            Some(dj) => dj.may_send(now_ms) && dj.password_hash == self.login.dj_hash,
            None => self.origin.dj.is_empty() && self.login.revision >= mount.logins_from,
        };
        (!may_send).then_some(Ended::Revoked)
    }

    /// Leaves the mount to another, and keeps its connection.
    fn give_way(&mut self, why: &str) {
        self.seat.aside = CancellationToken::new();
        if self.writer.take().is_some() {
            tracing::info!(mount = %self.live.name(), epoch = self.epoch, "the source waits: {why}");
        }
        self.aside_since = self.now();
    }

    /// Goes on air again, if nobody is whom it has to wait for.
    async fn come_back(&mut self, catalog: &Catalog) {
        let ctx = self.claims.context().clone();
        if self.parser.is_none() || self.now().saturating_sub(self.aside_since) < RETURN_EVERY {
            return;
        }
        // Dead air is better than nothing, and than nothing else.
        if self.health.is_dead_air() && catalog.origins.contains_key(self.live.name()) {
            return;
        }
        // Whom it waits for may have fallen silent without a word: then the holder is asked.
        let is_silent = self.live.silent_for().is_none_or(|silent| silent >= Duration::from_millis(SOURCE_STALLED_MS));
        if !is_silent && !may_return(&ctx.view.now(), catalog.origins.get(self.live.name()), &self.origin) {
            return;
        }
        self.aside_since = self.now();
        let (handle, held) = match seize(&self.claims, &self.live, &self.origin, &self.seat).await {
            Ok(seized) => seized,
            Err(refuse) => return tracing::debug!(mount = %self.live.name(), "it waits on: {}", refuse.text()),
        };
        let writer = Writer::start(&self.claims, &self.live, handle, self.origin.clone(), held).await;
        self.return_with(writer);
    }

    /// Goes on air after another was heard: with its headers, and from where a listener can start.
    fn return_with(&mut self, mut writer: Writer) {
        self.epoch = writer.epoch();
        writer.begin(&self.origin.content_type);
        writer.handle().set_codec(self.codec.clone());
        self.title = self.live.take_title(&self.origin.dj).or(self.title.take()).or_else(|| self.first_title());
        if let Some(title) = &self.title {
            writer.title(title);
        }
        writer.push(self.header.clone());
        tracing::info!(mount = %self.live.name(), epoch = self.epoch, "the source that waited is on air");
        (self.joins, self.writer) = (true, Some(writer));
    }

    async fn claim_anew(&mut self) -> Result<(), String> {
        let Some(writer) = &mut self.writer else { return Ok(()) };
        let claimed = writer.claim_anew().await;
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

    /// Puts into the log what of these, and of those that are held, was not heard.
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

    /// Once it is known where the log ended in what comes, there is nothing more to be left out.
    fn leave_overlap(&mut self) {
        let Some((overlap, _)) = self.overlap.take_if(|(overlap, _)| overlap.is_over()) else { return };
        let left_out_ms = overlap.dropped_us() / 1_000;
        if left_out_ms > 0 {
            tracing::info!(mount = %self.live.name(), epoch = self.epoch, left_out_ms, "it goes on where it ended");
        }
    }

    fn finish(&mut self) {
        let mut cuts = match &mut self.parser {
            // Its frames are in the log as they came.
            _ if self.numbering.is_some() => return,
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
    }

    /// Begins with what the source sends. Gives the frames so far.
    fn begin(&mut self, Detected { content_type, parser, cuts }: Detected) -> Vec<Cut> {
        if content_type != self.origin.content_type {
            let (mount, announced) = (self.live.name(), &self.origin.content_type);
            tracing::info!(%mount, %announced, found = %content_type, "the source sends another type than it says");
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
        // What the stream itself says holds for what follows.
        let title = parser.take_title();
        let header = cuts.iter().rfind(|cut| cut.kind == FrameKind::Header);
        if header.is_some() || (self.codec.is_empty() && !cuts.is_empty()) {
            self.codec = parser.describe();
            if let Some(writer) = &self.writer {
                writer.handle().set_codec(self.codec.clone());
            }
        }
        self.header = header.cloned().or(self.header.take());
        if let Some(title) = title {
            let from = cuts.iter().rposition(|cut| cut.kind == FrameKind::Header).unwrap_or(0);
            self.write(cuts.drain(..from).collect());
            self.title(&title);
        }
        self.write(cuts);
    }

    fn write(&mut self, mut cuts: Vec<Cut>) {
        let Some(writer) = &mut self.writer else { return };
        if std::mem::take(&mut self.joins) {
            let first = cuts.iter().position(|cut| cut.kind != FrameKind::Continue);
            self.joins = first.is_none();
            cuts.drain(..first.unwrap_or(cuts.len()));
        }
        writer.push(cuts);
    }
}
