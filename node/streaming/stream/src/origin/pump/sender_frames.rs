//! Handles a sender (`radioctl send`), which numbers its frames so that it can resume where the log ends.

use autoradio_icy::sender_messages::Report;
use autoradio_media::{Cut, NumberedItem, Parser, StreamItem, playout::SourceKind};
use bytes::{Bytes, BytesMut};
use tokio::{sync::watch, time::Instant};

use super::{EndReason, JunkTracker, Pump};
use crate::origin::{BodyError, Writer, writer::SenderProgress};

/// The extra state that is kept when the source is `radioctl send`.
pub(super) struct SenderState {
    sender: u64,
    /// Received bytes that do not form a complete message yet.
    read: BytesMut,
    /// The item number from which the sender would resume. `received` counts up to the last item received, and
    /// `written` up to the last item written to the log.
    pub(super) received: u64,
    pub(super) written: u64,
    report: Report,
    reports: watch::Sender<Report>,
}

impl SenderState {
    /// The sender's progress before and after one item. `next` is the item number at which the sender would resume
    /// after that item.
    pub(super) fn progress_to(&self, next: u64) -> SenderProgress {
        SenderProgress { sender: self.sender, before: self.written.max(next.saturating_sub(1)).min(next), after: next }
    }
}

impl Pump {
    /// If the source is a sender, switches to numbered frames and returns the progress reports to send back.
    /// `is_resumed` means that the stream was on air through an earlier connection.
    pub fn enable_numbering(&mut self, is_resumed: bool) -> Option<watch::Receiver<Report>> {
        let sender = self.origin.sender?.id;
        let (own, newest) = self.live.with_log(|log| (log.progress_of(sender), log.newest()));
        let waits = !self.is_on_air();
        let report = Report { next: own.filter(|_| !waits).map(|own| own.next), waits, ..Report::default() };
        let (reports, receiver) = watch::channel(report.clone());
        let written = report.next.unwrap_or(0);
        self.numbering =
            Some(SenderState { sender, read: BytesMut::new(), received: written, written, report, reports });
        if is_resumed
            || own.is_some_and(|own| Some(own.position) == newest && self.regulator.kind() == SourceKind::File)
        {
            self.regulator.expect_backlog();
        }
        if own.map(|own| own.position) != newest && !waits {
            self.regulator.require_join_point();
            if is_resumed && own.is_some() && self.regulator.kind() == SourceKind::LiveSender {
                self.regulator.cover();
                self.regulator.go_on_air();
            }
        }
        // Do not throttle the audio that the sender buffered during the outage. The sender must empty its buffer to
        // have room for the next outage.
        self.pace.allow_catch_up();
        Some(receiver)
    }

    /// Whether the sender must reconnect to another node, because that node's log is longer than this node's log.
    pub fn would_repeat(&self) -> bool {
        self.writer.as_ref().is_some_and(Writer::would_repeat)
    }

    /// Whether to close the connection when the source is displaced. Returns true for `radioctl send`, which reconnects
    /// and resumes a file where the log ends. The exception is a `radioctl send` whose audio is silent: it stays
    /// connected, so that the silence is skipped.
    pub(super) fn reconnects_by_itself(&self) -> bool {
        self.numbering.is_some() && !self.health.is_dead_air()
    }

    /// Reports the sender's progress. Frames that arrive while the sender is waiting to go on air count as delivered,
    /// so that the sender does not resend them.
    pub(super) fn report_progress(&mut self) {
        let waits = !self.is_on_air();
        let Some(SenderState { report, reports, received, written, .. }) = &mut self.numbering else { return };
        if waits {
            (report.passed, *written) = (*received, *received);
        }
        let next = report.passed.max(*written);
        (report.waits, report.next) = (waits, report.next.max((next > 0).then_some(next)));
        reports.send_replace(report.clone());
    }

    /// Processes received bytes from any kind of source. Returns the end reason if they end the stream or are invalid.
    pub(super) fn push_bytes(&mut self, data: &Bytes) -> Option<EndReason> {
        let Some(numbering) = &mut self.numbering else {
            self.push_with_titles(data);
            return None;
        };
        let mut read = std::mem::take(&mut numbering.read);
        read.extend_from_slice(data);
        self.note_received();
        self.claims.context().metrics.received_bytes_total.inc_by(data.len() as u64);
        let mut durations_us = Vec::new();
        let ended = loop {
            match NumberedItem::decode(&mut read) {
                Ok(None) => break None,
                Ok(Some(NumberedItem { item: StreamItem::End, .. })) => break Some(EndReason::Finished),
                Ok(Some(message)) => {
                    durations_us.push(message.item.duration_us());
                    self.push_numbered(message);
                }
                Err(error) => break Some(EndReason::ReadFailed(BodyError::Numbered(error))),
            }
        };
        let now = Instant::now();
        self.resume_at = now + self.pace.record(now.into_std(), durations_us.into_iter());
        self.numbering.iter_mut().for_each(|numbering| numbering.read = std::mem::take(&mut read));
        ended
    }

    fn push_numbered(&mut self, NumberedItem { next, item: piece }: NumberedItem) {
        if self.parser.is_none() {
            self.parser = Some(Parser::new(&self.origin.content_type));
            self.begin_stream();
        }
        self.numbering.iter_mut().for_each(|numbering| numbering.received = next);
        match piece {
            StreamItem::Cut(cut) => {
                self.inspect_frame(&cut);
                self.append(vec![cut]);
            }
            StreamItem::Title(title) => self.set_title(&title),
            StreamItem::End => {}
        }
    }

    /// Passes a frame to the parser, only to identify the codec and to check that it is audio. The log keeps the
    /// sender's frame boundaries, so that all nodes cut the stream identically.
    fn inspect_frame(&mut self, cut: &Cut) {
        let Some(parser) = &mut self.parser else { return };
        if !parser.push(&cut.data).is_empty() {
            self.junk = JunkTracker::after(parser.skipped_bytes());
        }
        let _is_sent_as_a_piece = parser.take_title();
    }
}
