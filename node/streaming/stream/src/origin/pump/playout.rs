//! Executes the steps of a source's regulator: writing frames, splicing, and filling gaps.

use std::time::Duration;

use autoradio_media::{
    NumberedItem, StreamItem,
    playout::{PlayerBuffer, Step},
};

use super::Pump;

impl Pump {
    pub(super) fn buffer(&self) -> PlayerBuffer {
        self.claims.context().player_buffer(&self.live)
    }

    /// Passes received frames and titles to the regulator.
    pub(super) fn enqueue(&mut self, pieces: impl IntoIterator<Item = StreamItem>) {
        let next = self.numbering.as_ref().map_or(0, |numbering| numbering.received);
        for item in pieces {
            self.route(NumberedItem { next, item });
        }
    }

    /// Writes the queued frames that are due.
    pub(super) async fn play(&mut self) {
        if !self.regulator.has_queued() {
            return;
        }
        self.last_buffer = self.buffer();
        while let Some(step) =
            self.live.playout().with_clock(|clock, now| self.regulator.step(now, clock, self.last_buffer))
        {
            match step {
                Step::Fill(gap) => self.fill(gap).await,
                step => self.perform(step),
            }
        }
        self.report_progress();
    }

    /// Plays all queued frames, because the source has ended or is handed over.
    pub fn flush(&mut self) {
        for step in self.regulator.flush() {
            self.perform(step);
        }
    }

    fn perform(&mut self, step: Step) {
        match step {
            Step::Play(pieces) => {
                self.has_played |= pieces.iter().any(|it| it.item.duration_us() > 0);
                self.write(pieces);
            }
            Step::Splice(preamble) => {
                self.writer.iter_mut().for_each(|writer| writer.restart_splice());
                self.write(preamble);
            }
            Step::Fill(_) => {}
        }
    }

    /// Fills a gap in the source's stream with audio from the mount's fallback or a waiting source.
    async fn fill(&mut self, gap: Duration) {
        let Some(writer) = &mut self.writer else { return };
        let (claims, gap) = (&self.claims, gap.min(self.last_buffer.max));
        let cuts = if writer.continues_stream() { claims.gap_filler().fill(&self.live, gap).await } else { Vec::new() };
        if cuts.is_empty() {
            // If the source has not played yet, keep the deficit, because the source's initial burst may still make it
            // up.
            if self.has_played {
                self.live.playout().set_lead_us(0);
            }
            return;
        }
        tracing::info!(mount = %self.live.name(), epoch = writer.epoch(), gap_ms = gap.as_millis(), "filling a gap in the source's audio");
        if let Some(numbering) = &self.numbering {
            writer.set_progress(numbering.progress_to(numbering.written));
        }
        writer.restart_splice();
        writer.push(cuts);
        self.regulator.require_join_point();
    }

    fn write(&mut self, pieces: Vec<NumberedItem>) {
        let Some(writer) = &mut self.writer else { return };
        // Frames without numbers are appended together, so that they are replicated together.
        let mut cuts = Vec::new();
        for NumberedItem { next, item: piece } in pieces {
            if let Some(numbering) = &mut self.numbering {
                writer.push(cuts.drain(..));
                writer.set_progress(numbering.progress_to(next));
                numbering.written = next;
            }
            match piece {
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
