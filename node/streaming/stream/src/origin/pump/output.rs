//! Plays a source's frames: its regulator decides when, and its writer appends them to the mount log.

use std::{sync::Arc, time::Duration};

use autoradio_description::StreamDescription;
use autoradio_media::{
    Cut, FrameKind, NumberedItem, Splicer, StreamItem,
    playout::{DEFICIT_MIN_US, PlayerBuffer, Regulator, SourceKind, Step, duration},
};
use autoradio_text::Title;

use super::{Numbering, transcoder_input::TranscoderInput};
use crate::{
    Context,
    logs::LiveMount,
    origin::{ReclaimError, Writer, video_check::VideoCheck},
};

/// The stream that a source plays. When the source goes back on air, its stream starts with this header and title.
#[derive(Default)]
pub(super) struct StreamState {
    /// The source's current or most recent epoch.
    pub(super) epoch: u64,
    pub(super) header: Option<Cut>,
    pub(super) title: Option<Title>,
    pub(super) codec: StreamDescription,
}

pub(super) struct Output {
    live: Arc<LiveMount>,
    regulator: Regulator,
    /// Set while the source is on air.
    writer: Option<Writer>,
    stream: StreamState,
    /// Whether the format to be played is still unknown. The epoch cannot begin before it is known.
    awaits_format: bool,
    /// The players' buffer size as of the previous step.
    last_buffer: PlayerBuffer,
    /// Whether any of the source's audio was played since it went on air.
    has_played: bool,
    video_check: VideoCheck,
    /// Set if the source is a transcoder.
    input: Option<TranscoderInput>,
}

impl Output {
    pub(super) fn new(live: Arc<LiveMount>, kind: SourceKind) -> Self {
        let (regulator, last_buffer) = (Regulator::new(kind), live.player_buffer(None));
        let (writer, stream, awaits_format, has_played, video_check, input) = Default::default();
        Self { live, regulator, writer, stream, awaits_format, last_buffer, has_played, video_check, input }
    }

    pub(super) fn follow(&mut self, input: TranscoderInput) {
        self.input = Some(input);
    }

    pub(super) fn save(self) -> (StreamState, Option<Splicer>) {
        (self.stream, self.writer.and_then(Writer::into_splicer))
    }

    pub(super) fn restore(&mut self, stream: StreamState) {
        self.regulator.set_header(stream.header.clone());
        self.regulator.set_timed(stream.codec.is_empty() || stream.codec.is_timed());
        self.stream = stream;
    }

    pub(super) fn regulator(&mut self) -> &mut Regulator {
        &mut self.regulator
    }

    pub(super) fn writer(&self) -> Option<&Writer> {
        self.writer.as_ref()
    }

    pub(super) fn stream(&self) -> &StreamState {
        &self.stream
    }

    pub(super) fn awaits_format(&self) -> bool {
        self.awaits_format
    }

    pub(super) fn is_playing(&self) -> bool {
        self.writer.is_some() && self.has_played
    }

    pub(super) fn is_covered(&self) -> bool {
        self.regulator.is_covered()
    }

    pub(super) fn is_video(&self) -> bool {
        self.video_check.is_video()
    }

    pub(super) fn set_title(&mut self, title: Title) {
        self.stream.title = Some(title);
    }

    pub(super) fn opening_title(&self) -> Option<Title> {
        self.regulator.opening_title(self.stream.title.as_ref())
    }

    pub(super) fn player_buffer(&self) -> PlayerBuffer {
        self.last_buffer
    }

    pub(super) fn update_buffer(&mut self, ctx: &Context) {
        self.last_buffer = ctx.player_buffer(&self.live);
    }

    pub(super) fn raise_priority(&mut self, priority: i32) {
        self.writer.iter_mut().for_each(|writer| writer.raise_priority(priority));
    }

    /// Begins the epoch. Without a `content_type`, it begins with the first frame that is queued.
    pub(super) fn begin(&mut self, content_type: Option<&str>) {
        let may_resend = self.regulator.may_resend();
        match content_type {
            Some(content_type) => self.writer.iter_mut().for_each(|writer| writer.begin(content_type, may_resend)),
            None => self.awaits_format = true,
        }
    }

    pub(super) fn attach(&mut self, writer: Writer) {
        (self.stream.epoch, self.writer, self.has_played) = (writer.epoch(), Some(writer), false);
    }

    /// Frees the source slot. Returns whether the source was on air.
    pub(super) fn detach(&mut self) -> bool {
        let Some(writer) = self.writer.take() else { return false };
        self.stream.title = self.stream.title.take().or(writer.into_title());
        true
    }

    pub(super) async fn claim_again(&mut self) -> Result<(), ReclaimError> {
        let Some(writer) = &mut self.writer else { return Ok(()) };
        let claimed = writer.claim_again().await;
        self.stream.epoch = writer.epoch();
        claimed
    }

    /// Passes an item to the regulator. `codec` describes the stream that the item belongs to.
    pub(super) fn queue(
        &mut self,
        ctx: &Context,
        item: NumberedItem,
        content_type: &str,
        codec: impl Fn() -> StreamDescription,
    ) {
        if let StreamItem::Cut(cut) = &item.item {
            if self.input.as_mut().is_some_and(|input| !input.admit(cut)) {
                return;
            }
            if std::mem::take(&mut self.awaits_format) {
                self.begin(Some(content_type));
            }
            if cut.kind == FrameKind::Header {
                self.stream.header = Some(cut.clone());
            }
            if cut.kind == FrameKind::Header || self.stream.codec.is_empty() {
                self.stream.codec = codec();
                self.regulator.set_timed(self.stream.codec.is_timed());
                if let Some(writer) = &self.writer {
                    writer.handle().set_codec(self.stream.codec.clone());
                }
            }
            let StreamState { codec, header, .. } = &self.stream;
            self.video_check.push(&ctx.problems, self.live.name(), codec, header.as_ref(), cut);
        }
        self.regulator.push(self.live.playout().now(), item, self.last_buffer);
    }

    /// Drops the queued audio of a source that is off air, because another format will follow.
    pub(super) fn discard(&mut self) {
        let is_covered = self.regulator.is_covered();
        self.regulator = Regulator::new(self.regulator.kind());
        self.regulator.require_join_point();
        if is_covered {
            self.regulator.cover();
        }
        self.stream.header = None;
        self.stream.codec = StreamDescription::default();
        self.awaits_format = true;
    }

    /// Writes the queued frames that are due.
    pub(super) async fn play(&mut self, ctx: &Context, numbering: &mut Option<Numbering>) {
        if !self.regulator.has_queued() {
            return;
        }
        self.update_buffer(ctx);
        while let Some(step) =
            self.live.playout().with_clock(|clock, now| self.regulator.step(now, clock, self.last_buffer))
        {
            match step {
                Step::Fill(gap) => self.fill(ctx, gap, numbering).await,
                step => self.perform(step, numbering),
            }
        }
        numbering.iter_mut().for_each(|numbering| numbering.report(self.writer.is_none()));
    }

    pub(super) fn flush(&mut self, numbering: &mut Option<Numbering>) {
        for step in self.regulator.flush() {
            self.perform(step, numbering);
        }
    }

    fn perform(&mut self, step: Step, numbering: &mut Option<Numbering>) {
        match step {
            Step::Play(items) => {
                self.has_played |= items.iter().any(|it| it.item.duration_us() > 0);
                self.write(items, numbering);
            }
            Step::Splice(preamble) => {
                self.writer.iter_mut().for_each(|writer| writer.restart_splice());
                self.write(preamble, numbering);
            }
            Step::Fill(_) => {}
        }
    }

    /// Fills a gap in the source's stream with audio from the mount's fallback or a waiting source.
    async fn fill(&mut self, ctx: &Context, gap: Duration, numbering: &mut Option<Numbering>) {
        let Some(writer) = &mut self.writer else { return };
        let gap = gap.min(self.last_buffer.max);
        let cuts = if writer.continues_stream() { ctx.gap_filler.fill(&self.live, gap).await } else { Vec::new() };
        if cuts.is_empty() {
            // If the source has not played yet, keep the deficit, because the source's initial burst may still make it
            // up. Short gaps add up until they are filled.
            if self.has_played && gap >= duration(DEFICIT_MIN_US) {
                self.live.playout().with_clock(|clock, now| self.regulator.give_up_gap(now, clock));
            }
            return;
        }
        tracing::info!(mount = %self.live.name(), epoch = writer.epoch(), gap_ms = gap.as_millis(), "filling a gap in the source's audio");
        if let Some(numbering) = numbering {
            writer.set_progress(numbering.advance(None));
        }
        // Within a splice, an Ogg header would give the source the fallback's next title.
        for chain in cuts.chunk_by(|_, next| next.kind != FrameKind::Header) {
            writer.restart_splice();
            writer.push(chain.iter().cloned());
        }
        self.regulator.require_join_point();
    }

    fn write(&mut self, items: Vec<NumberedItem>, numbering: &mut Option<Numbering>) {
        let Some(writer) = &mut self.writer else { return };
        if let Some(input) = &self.input
            && items.iter().any(|it| it.item.duration_us() > 0)
        {
            writer.set_input_point(input.point(self.regulator.queued_us()));
        }
        // Frames without numbers are appended together, so that they are replicated together.
        let mut cuts = Vec::with_capacity(items.len());
        for NumberedItem { next, item } in items {
            if let Some(numbering) = numbering {
                writer.push(cuts.drain(..));
                writer.set_progress(numbering.advance(Some(next)));
            }
            match item {
                StreamItem::Cut(cut) => cuts.push(cut),
                StreamItem::Title(title) => {
                    writer.push(cuts.drain(..));
                    writer.title(&title);
                }
                StreamItem::End => {}
            }
        }
        writer.push(cuts);
    }
}
