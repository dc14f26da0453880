//! Splits a source's bytes into frames, and queues them for the mount log.

use autoradio_media::{Cut, Detection, FrameKind, Overlap, StreamItem, UnplayableError};
use bytes::Bytes;
use tokio::time::Instant;

use super::{EndReason, JunkTracker, Pump};

impl Pump {
    pub(super) fn push_audio(&mut self, data: &Bytes) {
        self.note_received();
        self.claims.context().metrics.received_bytes_total.inc_by(data.len() as u64);
        let cuts = match &mut self.parser {
            Some(parser) => parser.push(data),
            None => match self.detector.push(data) {
                Some(detected) => self.begin(detected),
                None => return,
            },
        };
        if !cuts.is_empty() {
            self.junk = JunkTracker::after(self.skipped_bytes());
        }
        self.push_cuts(cuts);
    }

    /// Queues the given frames and any frames that were held back, except those that the log already has.
    pub(super) fn push_cuts(&mut self, cuts: Vec<Cut>) {
        let now = Instant::now();
        let cuts = match &mut self.overlap {
            Some((overlap, since)) => overlap.push(cuts, now.saturating_duration_since(*since)),
            None => cuts,
        };
        self.finish_overlap();
        self.resume_at = now + self.pace.record(now.into_std(), cuts.iter().map(|cut| self.play_time.of(cut)));
        self.append(cuts);
    }

    /// Stops looking for an overlap once the end of the log has been located in the stream.
    fn finish_overlap(&mut self) {
        let Some((overlap, _)) = self.overlap.take_if(|(overlap, _)| overlap.is_over()) else { return };
        let left_out_ms = overlap.dropped_us() / 1_000;
        if left_out_ms > 0 {
            self.regulator.expect_backlog();
            tracing::info!(mount = %self.live.name(), epoch = self.epoch, left_out_ms, "skipped resent audio that was already played");
        }
    }

    /// Plays the rest of a stream whose connection has ended. Returns the final end reason.
    pub(super) async fn finish(&mut self, ended: EndReason) -> EndReason {
        // Do not play a sender's remaining frames, because `radioctl send` resends them when it reconnects.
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
        self.drain_conversion().await;
        if !self.is_on_air() && !self.regulator.is_covered() {
            // Try to go on air now, because a short file may end before its source has claimed the mount.
            self.try_to_return(&self.claims.context().raft.catalog()).await;
        }
        self.flush();
        match ended {
            EndReason::Closed if was_junk && self.codec.is_empty() => EndReason::Unplayable(UnplayableError::NoFrames),
            ended => self.conversion.failure().map_or(ended, EndReason::Unplayable),
        }
    }

    /// Starts parsing in the detected format. Returns the frames read so far.
    fn begin(&mut self, Detection { content_type, parser, cuts }: Detection) -> Vec<Cut> {
        if content_type != self.origin.content_type {
            let (mount, announced) = (self.live.name(), &self.origin.content_type);
            tracing::info!(%mount, %announced, found = %content_type, "the source declared the wrong content type");
            self.origin.content_type = content_type;
        }
        self.parser = Some(parser);
        if self.skip_overlap {
            let overlap = self.live.with_log(|log| Overlap::new(&self.origin.content_type, log));
            self.overlap = Some((overlap, Instant::now()));
        }
        self.begin_stream();
        cuts
    }

    pub(super) fn append(&mut self, mut cuts: Vec<Cut>) {
        let Some(parser) = &mut self.parser else { return };
        self.health.feed(self.conversion.source.content_type(), &cuts);
        // A title embedded in the stream applies from its header on.
        if let Some(title) = parser.take_title() {
            let from = cuts.iter().rposition(|cut| cut.kind == FrameKind::Header).unwrap_or(0);
            self.enqueue(cuts.drain(..from).map(StreamItem::Cut));
            self.set_title(&title);
        }
        self.enqueue(cuts.into_iter().map(StreamItem::Cut));
    }
}
