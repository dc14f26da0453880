//! Copies a source's stream into the mount log.
//!
//! While a source with a higher priority is on air, the displaced source stays connected. It goes back on air when the
//! mount is free.

use std::{sync::Arc, time::Duration};

use autoradio_icy::{response::parse_title, sender_messages::Report};
use autoradio_machine::Origin;
use autoradio_media::{
    Cut, Detector, FormatTracker, FrameKind, NumberedItem, StreamItem, UnplayableError, icy::Part, playout::SourceKind,
};
use autoradio_placement::deadline::SENDING_WITHIN;
use autoradio_runtime::{aligned, pace::Pacer};
use autoradio_text::Title;
use bytes::Bytes;
use futures_util::FutureExt;
use serde::{Deserialize, Serialize};
use tokio::{
    io::AsyncRead,
    sync::watch,
    time::{Instant, timeout},
};

use super::{Body, BodyError, Claims, HeldClaim, Writer, health::SourceHealth, source_slot::LEAVE_TIMEOUT};
use crate::{
    Context,
    convert::{
        Converted,
        rules::{Policy, Target},
    },
    logs::{LiveMount, SourceControl, SourceHandle},
};

mod conversion;
mod decisions;
mod ended;
mod intake;
mod numbering;
mod output;
mod read_interval;
mod saved;
mod schedule;
mod standby;
mod transcoder_input;

use conversion::Conversion;
pub use ended::EndReason;
use intake::Intake;
pub use intake::source_timeout;
use numbering::Numbering;
use output::Output;
pub(super) use read_interval::READ_INTERVAL_MAX;
pub use read_interval::SocketOf;
use read_interval::read_interval;
pub use saved::SavedPump;
pub use schedule::FINISH_TRACK_MAX_MS;
use schedule::Schedule;
pub(crate) use schedule::dj_priority;
use standby::Standby;
pub use transcoder_input::TRANSCODER_BURST;

/// The maximum number of consecutive reads before the pump handles other events. Over TLS each read returns one record.
const READS_MAX: usize = 32;

/// Records how a source authenticated, so that a later password change can disconnect it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// The store's revision at the time of the login.
    pub revision: u64,
    /// The DJ's password hash at the time of the login. Empty for other sources.
    pub dj_hash: String,
}

/// Reads a source that is connected to this node, and writes its frames to the mount log while it is on air.
pub struct Pump {
    claims: Claims,
    live: Arc<LiveMount>,
    origin: Origin,
    /// `None` for a source that the node runs itself. No password change revokes it.
    login: Option<Login>,
    control: SourceControl,
    schedule: Schedule,
    intake: Intake,
    /// Set if the source sends numbered frames.
    numbering: Option<Numbering>,
    output: Output,
    standby: Option<Standby>,
    conversion: Conversion,
    is_playing: watch::Sender<bool>,
    health: SourceHealth,
}

impl Pump {
    /// Creates the pump of a source. If `on_air` is `None`, the source waits until it can claim the mount.
    pub async fn start(
        claims: Claims,
        live: Arc<LiveMount>,
        control: SourceControl,
        origin: Origin,
        login: Option<Login>,
        on_air: Option<(SourceHandle, HeldClaim)>,
        kind: SourceKind,
    ) -> Self {
        let mut output = Output::new(live.clone(), kind);
        if let Some((handle, held)) = on_air {
            output.attach(Writer::start(&claims, &live, handle, origin.clone(), held, origin.sender.is_some()).await);
            // Discard the stored title. Otherwise it would replace newer titles when this source returns after a stall.
            let _stale = live.slot().take_title(&origin.dj);
            output.regulator().go_on_air();
        }
        let now = claims.context().logs.clock().now();
        let intake = Intake::new(Detector::new(&origin.content_type), now);
        let health = SourceHealth::new(claims.context(), live.name().clone());
        let standby = output.writer().is_none().then(|| Standby::new(&live, &origin.dj, now));
        Self {
            claims,
            live,
            origin,
            login,
            control,
            schedule: Schedule::new(),
            intake,
            numbering: None,
            output,
            standby,
            conversion: Conversion::default(),
            is_playing: watch::Sender::new(false),
            health,
        }
    }

    /// Marks the source as starting off air, because the mount is playing a fallback or a source with a higher
    /// priority.
    pub fn covered(mut self) -> Self {
        self.output.regulator().cover();
        self
    }

    /// Records how long the source has waited to be admitted, unless the mount has played nothing in that time.
    pub(crate) fn note_admission(&mut self, wait: Duration) {
        if self.live.playout().deficit().is_none_or(|deficit| deficit < wait) {
            self.output.regulator().note_admission(wait);
        }
    }

    /// Converts the source even if its format matches, and even if the mount does not have `--convert-sources`.
    pub fn always_converted(mut self) -> Self {
        self.conversion.force();
        self
    }

    /// Extracts an ICY metadata block after every `bytes` bytes of audio. `None` means that the stream has no such
    /// blocks.
    pub fn with_metaint(self, bytes: Option<usize>) -> Self {
        Self { intake: self.intake.with_metaint(bytes), ..self }
    }

    /// Skips the audio at the start of the stream that the log already has. Use it for a source that begins with a
    /// burst of past audio.
    pub fn skip_overlap(self) -> Self {
        Self { intake: self.intake.skip_overlap(), ..self }
    }

    /// Reads at an even rate from a source that delivers several seconds of audio at a time. `ahead` limits how far
    /// reading may run ahead of real time.
    pub fn with_even_pace(mut self, ahead: Duration) -> Self {
        *self.intake.pace() = Pacer::even(Instant::now().into_std(), ahead);
        self
    }

    /// If the source is a sender, switches to numbered frames and returns the progress reports to send back.
    /// `is_resumed` means that the stream was on air through an earlier connection.
    pub fn enable_numbering(&mut self, is_resumed: bool) -> Option<watch::Receiver<Report>> {
        let sender = self.origin.sender?.id;
        let (own, newest) = self.live.with_log(|log| (log.progress_of(sender), log.newest()));
        let waits = !self.is_on_air();
        let (numbering, reports) = Numbering::new(sender, own.filter(|_| !waits).map(|own| own.next), waits);
        self.numbering = Some(numbering);
        let regulator = self.output.regulator();
        if is_resumed || own.is_some_and(|own| Some(own.position) == newest && regulator.kind() == SourceKind::File) {
            regulator.expect_backlog();
        }
        if own.map(|own| own.position) != newest && !waits {
            regulator.require_join_point();
            if is_resumed && own.is_some() && regulator.kind() == SourceKind::LiveSender {
                regulator.cover();
                regulator.go_on_air();
            }
        }
        // Do not throttle the audio that the sender buffered during the outage. The sender must empty its buffer to
        // have room for the next outage.
        self.intake.pace().allow_catch_up();
        Some(reports)
    }

    /// Whether the sender must reconnect to another node, because that node's log is longer than this node's log.
    pub fn would_repeat(&self) -> bool {
        self.output.writer().is_some_and(Writer::would_repeat)
    }

    /// The source's current or most recent epoch; 0 if it was never on air.
    pub fn epoch(&self) -> u64 {
        self.output.stream().epoch
    }

    /// Whether the source holds the mount's claim.
    pub fn is_on_air(&self) -> bool {
        self.output.writer().is_some()
    }

    /// Watches whether listeners are receiving this source's audio.
    pub fn watch_playing(&self) -> watch::Receiver<bool> {
        self.is_playing.subscribe()
    }

    fn ctx(&self) -> &Context {
        self.claims.context()
    }

    fn now(&self) -> Duration {
        self.ctx().logs.clock().now()
    }

    fn note_received(&mut self) {
        // A relay or a transcoder may start late on air, and its burst is no backlog. A sender's backlog must be played.
        if let Some(stall) = self.intake.note_received(self.now())
            && !self.output.is_playing()
            && (!self.is_on_air() || (self.numbering.is_none() && self.origin.rules().stays_connected))
        {
            self.output.regulator().note_late_start(stall);
        }
        self.output.writer().inspect(|writer| writer.handle().received());
    }

    /// Processes one read. If reads are batched or the source follows a gap, also processes all other data that has
    /// arrived. Returns the time of the next read, or the end reason.
    async fn process_reads(
        &mut self,
        mut read: Result<Option<Bytes>, BodyError>,
        body: &mut Body,
        stream: &mut (impl AsyncRead + Unpin),
    ) -> Result<Option<Instant>, EndReason> {
        // Video could fill the receive buffer between two batched reads.
        let due = read_interval(self.output.player_buffer().min)
            .filter(|_| !body.is_unbatched && !self.output.is_video())
            .map(aligned::next);
        // The gap before a new source is measured once. Any backlog that is read later would become delay.
        let has_gap = || {
            self.live.playout().deficit().is_some_and(|deficit| deficit >= SENDING_WITHIN)
                && !self.live.has_run_out(self.output.player_buffer())
        };
        let reads_all = due.is_some() || (self.is_on_air() && !self.output.is_playing() && has_gap());
        for reads in 1.. {
            match read {
                Ok(Some(data)) => match self.push_bytes(&data) {
                    Some(EndReason::Finished) => {
                        self.drain_conversion().await;
                        self.flush();
                        return Err(self.conversion.failure().map_or(EndReason::Finished, EndReason::Unplayable));
                    }
                    Some(ended) => return Err(ended),
                    None => {}
                },
                Ok(None) => return Err(self.finish(EndReason::Closed).await),
                Err(error) => return Err(self.finish(EndReason::ReadFailed(error)).await),
            }
            if !reads_all || reads == READS_MAX || !self.pause().is_zero() {
                break;
            }
            let Some(next) = body.next(stream).now_or_never() else { return Ok(due) };
            read = next;
        }
        Ok(None)
    }

    /// Processes received bytes from any kind of source. Returns the end reason if they end the stream or are invalid.
    fn push_bytes(&mut self, data: &Bytes) -> Option<EndReason> {
        let Some(numbering) = &mut self.numbering else {
            for part in self.intake.split(data) {
                match part {
                    Part::Audio(sound) => self.push_audio(&sound),
                    Part::Block(block) => self.push_icy_block(&block),
                }
            }
            return None;
        };
        let (items, ended) = numbering.decode(data);
        self.note_received();
        self.ctx().metrics.received_bytes_total.inc_by(data.len() as u64);
        let durations_us = items.iter().map(|it| it.item.duration_us()).collect();
        items.into_iter().for_each(|item| self.push_numbered(item));
        self.intake.record(durations_us);
        ended
    }

    fn push_numbered(&mut self, NumberedItem { next, item }: NumberedItem) {
        if self.intake.assume_format(&self.origin.content_type) {
            self.begin_stream();
        }
        if let Some(numbering) = &mut self.numbering {
            numbering.set_received(next);
        }
        match item {
            StreamItem::Cut(cut) => {
                self.intake.inspect_frame(&cut);
                self.append(vec![cut]);
            }
            StreamItem::Title(title) => self.set_title(&title),
            StreamItem::End => {}
        }
    }

    fn push_icy_block(&mut self, block: &[u8]) {
        let catalog = self.ctx().raft.catalog();
        let charset = catalog.mounts.get(self.live.name()).and_then(|mount| mount.charset.as_deref());
        if let Some(title) = parse_title(block, charset).filter(|it| self.output.stream().title.as_ref() != Some(it)) {
            self.set_title(&title);
        }
    }

    fn push_audio(&mut self, data: &Bytes) {
        self.note_received();
        self.ctx().metrics.received_bytes_total.inc_by(data.len() as u64);
        let is_first = self.intake.parser().is_none();
        let Some(cuts) = self.intake.parse(data, &self.live, &mut self.origin.content_type) else { return };
        if is_first {
            self.begin_stream();
        }
        self.push_cuts(cuts);
    }

    /// Queues the given frames and any frames that were held back, except those that the log already has.
    fn push_cuts(&mut self, cuts: Vec<Cut>) {
        let (cuts, left_out_ms) = self.intake.admit(cuts);
        if left_out_ms.is_some_and(|ms| ms > 0) || self.intake.is_skipping() {
            self.output.regulator().expect_backlog();
        }
        if let Some(left_out_ms @ 1..) = left_out_ms {
            tracing::info!(mount = %self.live.name(), epoch = self.epoch(), left_out_ms, "skipped resent audio that was already played");
        }
        // A relay that has reconnected during a stall did not see it begin, so the mount's clock measures it.
        if self.intake.resumes_with(&cuts) && self.is_on_air() {
            let (stall, buffer) = (self.live.playout().deficit().unwrap_or_default(), self.output.player_buffer());
            self.output.regulator().note_stall(stall, buffer);
        }
        self.append(cuts);
    }

    /// Plays the rest of a stream whose connection has ended. Returns the final end reason.
    async fn finish(&mut self, ended: EndReason) -> EndReason {
        // Do not play a sender's remaining frames, because `radioctl send` resends them when it reconnects.
        if self.numbering.is_some() {
            return ended;
        }
        let is_first = self.intake.parser().is_none();
        let was_junk = is_first && self.intake.skipped_bytes() > 0;
        let cuts = self.intake.finish(&self.live, &mut self.origin.content_type);
        if is_first {
            self.begin_stream();
        }
        self.append(cuts);
        self.drain_conversion().await;
        if !self.is_on_air() && !self.output.is_covered() {
            // Try to go on air now, because a short file may end before its source has claimed the mount.
            self.try_to_return(&self.ctx().raft.catalog()).await;
        }
        self.flush();
        match ended {
            EndReason::Closed if was_junk && self.output.stream().codec.is_empty() => {
                EndReason::Unplayable(UnplayableError::NoFrames)
            }
            ended => self.conversion.failure().map_or(ended, EndReason::Unplayable),
        }
    }

    /// Plays all queued frames, because the source has ended or is handed over.
    pub fn flush(&mut self) {
        self.output.flush(&mut self.numbering);
    }

    fn append(&mut self, mut cuts: Vec<Cut>) {
        self.health.feed(self.conversion.content_type(), &cuts);
        // A title embedded in the stream applies from its header on.
        if let Some(title) = self.intake.take_title() {
            let from = cuts.iter().rposition(|cut| cut.kind == FrameKind::Header).unwrap_or(0);
            self.enqueue(cuts.drain(..from).map(StreamItem::Cut));
            self.set_title(&title);
        }
        self.enqueue(cuts.into_iter().map(StreamItem::Cut));
    }

    fn set_title(&mut self, title: &Title) {
        self.output.set_title(title.clone());
        self.enqueue([StreamItem::Title(title.clone())]);
    }

    fn enqueue(&mut self, items: impl IntoIterator<Item = StreamItem>) {
        let next = self.numbering.as_ref().map_or(0, Numbering::received);
        items.into_iter().for_each(|item| self.route(NumberedItem { next, item }));
    }

    /// Starts routing a stream whose content type has been detected.
    fn begin_stream(&mut self) {
        self.conversion.set_source(FormatTracker::new(&self.origin.content_type, None));
        if self.conversion.policy(self.ctx(), self.live.name(), &self.origin) == Policy::Never {
            return self.output.begin(Some(&self.origin.content_type));
        }
        self.output.begin(None);
        self.conversion.hold_until_format_is_known(self.claims.context(), &self.live, self.output.writer().is_some());
    }

    fn route(&mut self, item: NumberedItem) {
        let Some(item) = self.conversion.hold(item) else { return };
        let mut is_new_format = false;
        if let StreamItem::Cut(cut) = &item.item {
            is_new_format = self.conversion.track(cut);
            if is_new_format && self.conversion.is_direct() {
                is_new_format = false;
                let target = self.conversion.target(self.ctx(), &self.live, &self.origin);
                if target.is_some() || self.output.awaits_format() {
                    self.switch_route(target, (cut.kind != FrameKind::Header).then(|| item.next.saturating_sub(1)));
                }
            }
        }
        let item = self.conversion.forward(item, is_new_format);
        self.deliver(item);
    }

    /// Changes the route of a source that is off air, if the mount's format or its settings have changed.
    fn review_route(&mut self) {
        let (now, target) = (self.now(), self.conversion.target(self.ctx(), &self.live, &self.origin));
        if self.conversion.review(target.as_ref(), now) {
            self.switch_route(target, Some(self.numbering.as_ref().map_or(0, Numbering::received)));
        }
    }

    /// If the new route starts in mid-stream, `header_next` is the item number for the repeated header.
    fn switch_route(&mut self, target: Option<Target>, header_next: Option<u64>) {
        if !self.is_on_air() {
            self.discard_output();
        }
        self.conversion.switch_to(self.claims.context(), self.live.name(), target);
        let header = header_next.and_then(|next| self.conversion.repeat_header(next));
        self.deliver(header);
    }

    fn discard_output(&mut self) {
        self.output.discard();
        self.conversion.content_type().clone_into(&mut self.origin.content_type);
    }

    fn deliver(&mut self, items: impl IntoIterator<Item = NumberedItem>) {
        let codec = || self.conversion.codec(self.intake.parser());
        for item in items {
            self.output.queue(self.claims.context(), item, &self.origin.content_type, codec);
        }
    }

    fn receive_converted(&mut self, Converted { content_type, items }: Converted) {
        if self.output.awaits_format() {
            content_type.clone_into(&mut self.origin.content_type);
        }
        self.deliver(items);
    }

    /// Releases the items that are due, and checks the route of a waiting source.
    fn poll_conversion(&mut self) {
        let (now, is_on_air, converted) = (self.now(), self.is_on_air(), self.conversion.poll());
        self.deliver(converted);
        self.conversion.release(&self.live, now, is_on_air).into_iter().flatten().for_each(|item| self.route(item));
        if !is_on_air && self.conversion.is_review_due(now) {
            self.review_route();
        }
    }

    /// Queues the audio that is still being converted. Call it when the source has ended or is handed over.
    pub async fn drain_conversion(&mut self) {
        self.conversion.release(&self.live, self.now(), true).into_iter().flatten().for_each(|item| self.route(item));
        if !self.conversion.close() {
            return;
        }
        let drain = async {
            while let Some(converted) = self.conversion.next().await {
                self.receive_converted(converted);
            }
        };
        if timeout(LEAVE_TIMEOUT, drain).await.is_err() {
            tracing::warn!(mount = %self.live.name(), "ffmpeg did not convert the end of the source in time");
        }
    }
}
