//! Handles a sender (`radioctl send`), which numbers its frames so that it can resume where the log ends.

use autoradio_icy::sender_messages::Report;
use autoradio_media::{NumberedItem, StreamItem};
use bytes::BytesMut;
use tokio::sync::watch;

use super::EndReason;
use crate::origin::{BodyError, SenderProgress};

pub(super) struct Numbering {
    sender: u64,
    /// Received bytes that do not form a complete message yet.
    read: BytesMut,
    /// The item number from which the sender would resume. `received` counts up to the last item received, and
    /// `written` up to the last item written to the log.
    received: u64,
    written: u64,
    reports: watch::Sender<Report>,
}

impl Numbering {
    /// `next` is the item number at which the sender resumes, if the log has some of its items.
    pub(super) fn new(sender: u64, next: Option<u64>, waits: bool) -> (Self, watch::Receiver<Report>) {
        let written = next.unwrap_or(0);
        let (reports, receiver) = watch::channel(Report { next, waits, ..Report::default() });
        (Self { sender, read: BytesMut::new(), received: written, written, reports }, receiver)
    }

    /// Returns the complete items, and the end reason if the bytes end the stream or are invalid.
    pub(super) fn decode(&mut self, data: &[u8]) -> (Vec<NumberedItem>, Option<EndReason>) {
        self.read.extend_from_slice(data);
        let mut items = Vec::new();
        loop {
            match NumberedItem::decode(&mut self.read) {
                Ok(None) => return (items, None),
                Ok(Some(NumberedItem { item: StreamItem::End, .. })) => return (items, Some(EndReason::Finished)),
                Ok(Some(item)) => items.push(item),
                Err(error) => return (items, Some(EndReason::ReadFailed(BodyError::Numbered(error)))),
            }
        }
    }

    pub(super) fn received(&self) -> u64 {
        self.received
    }

    pub(super) fn set_received(&mut self, next: u64) {
        self.received = next;
    }

    /// Counts an item as written, and returns the progress before and after it. `next` is the item number at which the
    /// sender would resume after that item, or `None` for audio that is not the sender's.
    pub(super) fn advance(&mut self, next: Option<u64>) -> SenderProgress {
        let after = next.unwrap_or(self.written);
        let before = std::mem::replace(&mut self.written, after).max(after.saturating_sub(1)).min(after);
        SenderProgress { sender: self.sender, before, after }
    }

    /// Reports the sender's progress. Frames that arrive while the sender is waiting to go on air count as delivered,
    /// so that the sender does not resend them.
    pub(super) fn report(&mut self, waits: bool) {
        self.reports.send_modify(|report| {
            if waits {
                (report.passed, self.written) = (self.received, self.received);
            }
            let next = report.passed.max(self.written);
            (report.waits, report.next) = (waits, report.next.max((next > 0).then_some(next)));
        });
    }
}
