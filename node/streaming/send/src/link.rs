//! A connection to a node: frames go out, reports come in.

use std::{io, time::Duration};

use autoradio_http_client::Connection;
use autoradio_icy::sender_messages::{Address, REPORT_BYTES_MAX, Report};
use autoradio_media::{Backlog, NumberedItem, StreamItem};
use bytes::BytesMut;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, ReadHalf, WriteHalf},
    time::Instant,
};

use crate::timeouts::RoundTrip;

/// If a connection breaks this soon after a stall, the stall is taken to be the cause.
const STALL_WINDOW: Duration = Duration::from_secs(2);
/// How many bytes are encoded in advance and buffered until the socket accepts them.
const OUT_BYTES: usize = 64 * 1024;

/// A connection to a node that has accepted the sender.
pub(crate) struct Link {
    pub(crate) address: Address,
    pub(crate) round_trip: RoundTrip,
    reader: ReadHalf<Box<dyn Connection>>,
    writer: WriteHalf<Box<dyn Connection>>,
    read: BytesMut,
    out: BytesMut,
    is_flushed: bool,
    /// The sequence number of the next item to send.
    next: u64,
    last_report: Instant,
    has_reported: bool,
    /// When the node's reports last resumed after a stall.
    recovered: Option<Instant>,
    isolated_since: Option<Instant>,
    /// When the end marker was queued.
    pub(crate) ended: Option<Instant>,
}

impl Link {
    /// Creates a link on an open connection. `read` holds the bytes that followed the response head.
    pub(crate) fn new(
        address: Address,
        connection: Box<dyn Connection>,
        round_trip: RoundTrip,
        read: BytesMut,
    ) -> Self {
        let ((reader, writer), out, last_report) = (tokio::io::split(connection), BytesMut::new(), Instant::now());
        let (recovered, isolated_since, ended) = (None, None, None);
        Self {
            address,
            round_trip,
            reader,
            writer,
            read,
            out,
            is_flushed: true,
            next: 0,
            last_report,
            has_reported: false,
            recovered,
            isolated_since,
            ended,
        }
    }

    /// Resumes sending at the first item that is missing from the node's log.
    pub(crate) fn resume(&mut self, backlog: &mut Backlog, first_missing: Option<u64>) {
        let (resent, next) = backlog.resume(first_missing);
        resent.iter().for_each(|piece| piece.encode(&mut self.out));
        self.next = next;
    }

    /// Fills the output buffer from the backlog. Returns false if the next item has expired, because the uplink is
    /// slower than the stream.
    pub(crate) fn fill(&mut self, backlog: &Backlog) -> bool {
        // Send nothing to a stalled node. If that node was only paused, it would later play audio that the sender has
        // since sent to another node.
        while self.next < backlog.end() && self.out.len() < OUT_BYTES && !self.is_silent() {
            let Some(piece) = backlog.get(self.next) else { return false };
            piece.encode(&mut self.out);
            self.next = piece.next;
        }
        true
    }

    /// Queues the end marker.
    pub(crate) fn end(&mut self) {
        NumberedItem { next: self.next, item: StreamItem::End }.encode(&mut self.out);
        self.ended = Some(Instant::now());
    }

    /// When the last report came.
    pub(crate) fn last_report(&self) -> Instant {
        self.last_report
    }

    /// Whether the node has stopped reporting.
    pub(crate) fn is_silent(&self) -> bool {
        self.last_report.elapsed() >= self.round_trip.silent_after()
    }

    /// Whether the node has stopped reporting, or resumed only a moment ago.
    pub(crate) fn has_stalled(&self) -> bool {
        self.is_silent() || self.recovered.is_some_and(|at| at.elapsed() < STALL_WINDOW)
    }

    /// Whether the node plays the stream, but the other nodes may not receive it.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.isolated_since.is_some_and(|since| since.elapsed() >= self.round_trip.cut_off_after())
    }

    /// Sends buffered data until the next report arrives. Cancel-safe.
    pub(crate) async fn report(&mut self) -> io::Result<Report> {
        loop {
            while let Some(end) = self.read.iter().position(|byte| *byte == b'\n') {
                // Skip lines that do not parse. The node's final report is preceded by an empty or incomplete line.
                let Some(report) = Report::from_line(&self.read.split_to(end + 1)) else { continue };
                // The delay before the first report is not a stall: the node is claiming the mount during that time.
                if self.is_silent() && self.has_reported {
                    self.recovered = Some(Instant::now());
                }
                (self.last_report, self.has_reported) = (Instant::now(), true);
                self.isolated_since = self.isolated_since.or(Some(self.last_report)).filter(|_| report.alone);
                return Ok(report);
            }
            if self.read.len() > REPORT_BYTES_MAX {
                return Err(io::Error::other("the node sent an invalid report"));
            }
            let has_work = !self.out.is_empty() || !self.is_flushed;
            let write = async {
                if self.out.is_empty() {
                    return self.writer.flush().await.map(|()| true);
                }
                self.writer.write_buf(&mut self.out).await.map(|_| false)
            };
            tokio::select! {
                biased;
                read = self.reader.read_buf(&mut self.read) => if read? == 0 {
                    return Err(io::Error::other("the node closed the connection"));
                },
                is_flushed = write, if has_work => self.is_flushed = is_flushed?,
            }
        }
    }
}
