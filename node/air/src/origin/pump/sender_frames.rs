//! A source that sends frames with numbers (`radioctl send`), and goes on where the log ends.

use autoradio_media::{Cut, FrameKind, Numbered, Parser, Piece};
use autoradio_policy::sender_messages::Report;
use bytes::{Bytes, BytesMut};
use tokio::{sync::watch, time::Instant};

use super::{Ended, Junk, Pump};
use crate::origin::{BodyError, writer::Count};

/// What a pump knows of such a source.
pub(super) struct Numbering {
    sender: u64,
    /// What is no whole message yet.
    read: BytesMut,
    /// Whether another was heard after its last frame: then it has to begin where a listener can.
    follows_another: bool,
    report: Report,
    reports: watch::Sender<Report>,
}

impl Pump {
    /// Takes numbered frames from now on, if its source sends such. Gives what that has to be told, as it changes.
    pub(crate) fn number(&mut self) -> Option<watch::Receiver<Report>> {
        let sender = self.origin.sender?.id;
        let (own, newest) = self.live.with_log(|log| (log.progress_of(sender), log.newest()));
        let waits = !self.is_on_air();
        let report = Report { next: own.filter(|_| !waits).map(|own| own.next), waits, ..Report::default() };
        let (reports, told) = watch::channel(report.clone());
        let follows_another = own.map(|own| own.position) != newest;
        self.numbering = Some(Numbering { sender, read: BytesMut::new(), follows_another, report, reports });
        // All that it kept while its line was away comes at once; held up, it would have no room for the next time.
        self.pace.make_up();
        Some(told)
    }

    /// Whether it ends where it has to give way. Another station can be asked again at any time. A sender comes back with what the log
    /// lacks, while a connection that waits would pass over what was held up on the line. Dead air is to be passed over.
    pub(super) fn comes_back_by_itself(&self) -> bool {
        (self.origin.is_relay() || self.numbering.is_some()) && !self.health.is_dead_air()
    }

    /// Takes the next bytes, of whatever source; how it has ended, if they say so.
    pub(super) fn take_read(&mut self, data: &Bytes) -> Option<Ended> {
        let Some(mut numbering) = self.numbering.take() else {
            self.take_with_titles(data);
            return None;
        };
        self.received();
        self.claims.context().metrics.received_bytes_total.inc_by(data.len() as u64);
        numbering.read.extend_from_slice(data);
        let mut durations_us = Vec::new();
        let ended = loop {
            match Numbered::decode(&mut numbering.read) {
                Ok(None) => break None,
                Ok(Some(Numbered { piece: Piece::End, .. })) => break Some(Ended::Done),
                Ok(Some(message)) => {
                    durations_us.push(message.piece.duration_us());
                    self.take_numbered(&mut numbering, message);
                }
                Err(error) => break Some(Ended::Broke(BodyError::Numbered(error))),
            }
        };
        let now = Instant::now();
        self.resume = now + self.pace.take(now.into_std(), durations_us.into_iter());
        numbering.report.waits = !self.is_on_air();
        numbering.reports.send_replace(numbering.report.clone());
        self.numbering = Some(numbering);
        ended
    }

    fn take_numbered(&mut self, numbering: &mut Numbering, Numbered { next, piece }: Numbered) {
        if self.parser.is_none() {
            self.begin_numbered(&piece);
        }
        let before = numbering.report.next.replace(next).unwrap_or(next.saturating_sub(1));
        match &mut self.writer {
            Some(writer) => writer.count(Count { sender: numbering.sender, before, after: next }),
            None => numbering.report.passed = next,
        }
        match piece {
            Piece::Cut(cut) => {
                self.joins |= cut.kind != FrameKind::Header && std::mem::take(&mut numbering.follows_another);
                self.look_at(&cut);
                self.append(vec![cut]);
            }
            Piece::Title(title) => self.title(&title),
            Piece::End => {}
        }
    }

    fn begin_numbered(&mut self, first: &Piece) {
        self.parser = Some(Parser::new(&self.origin.content_type));
        if self.is_on_air()
            && !matches!(first, Piece::Title(_))
            && let Some(title) = self.first_title()
        {
            self.title(&title);
        }
        if let Some(writer) = &mut self.writer {
            writer.begin(&self.origin.content_type);
        }
    }

    /// The frames are the sender's own, so that all nodes cut alike. The parser only says what they are, and whether they are sound.
    fn look_at(&mut self, cut: &Cut) {
        let Some(parser) = &mut self.parser else { return };
        if !parser.push(&cut.data).is_empty() {
            self.junk = Junk::after(parser.skipped_bytes());
        }
        let _is_sent_as_a_piece = parser.take_title();
    }
}
