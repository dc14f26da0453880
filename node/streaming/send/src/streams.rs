//! The queue of streams to send. It usually holds one stream. It holds more if an encoder reconnects before its
//! previous stream was delivered.

use std::collections::VecDeque;

use autoradio_media::{Backlog, StreamItem};
use tokio::time::Instant;

use crate::{
    Status,
    paced_input::{Event, StreamInfo},
};

/// Maximum number of queued streams. Beyond it, the oldest stream is dropped.
const STREAMS_MAX: usize = 4;

/// One encoder's stream.
pub(crate) struct Stream {
    pub(crate) station: StreamInfo,
    pub(crate) backlog: Backlog,
    pub(crate) began: Instant,
    /// When the last frame, title or end marker arrived.
    pub(crate) last_input: Instant,
    pub(crate) has_ended: bool,
}

/// The streams in order. Sequence numbers continue from one stream to the next.
#[derive(Default)]
pub(crate) struct Streams {
    all: VecDeque<Stream>,
    /// A title that arrived before its stream began.
    title: Option<StreamItem>,
    /// The last encoder's error.
    pub(crate) problem: String,
    /// The sequence number after the last closed stream.
    next: u64,
    /// The total duration of acknowledged audio in the closed streams. `left_out_us` is the total duration of audio
    /// dropped from those streams.
    sent_us: u64,
    left_out_us: u64,
}

impl Streams {
    /// The stream that is being sent.
    pub(crate) fn first(&mut self) -> Option<&mut Stream> {
        self.all.front_mut()
    }

    pub(crate) fn handle_event(&mut self, event: Event) {
        let (open, last_input) = (self.all.back_mut().filter(|stream| !stream.has_ended), Instant::now());
        match (event, open) {
            (Event::Begin(station), _) => {
                let mut backlog = Backlog::new(self.all.back().map_or(self.next, |last| last.backlog.end()));
                self.title.take().into_iter().for_each(|title| backlog.push(title));
                self.all.push_back(Stream { station, backlog, began: last_input, last_input, has_ended: false });
                self.problem.clear();
            }
            (Event::Piece(piece), Some(stream)) => {
                stream.backlog.push(piece);
                stream.last_input = last_input;
            }
            (Event::Piece(title), None) => self.title = Some(title),
            (Event::End, Some(stream)) => (stream.has_ended, stream.last_input) = (true, last_input),
            (Event::End, None) => {}
            (Event::Problem(problem), _) => self.problem = problem,
        }
    }

    /// Whether the oldest stream must be dropped.
    pub(crate) fn are_too_many(&self) -> bool {
        self.all.len() > STREAMS_MAX
    }

    /// Removes the oldest stream, and adds its counters to the totals.
    pub(crate) fn close_first(&mut self) {
        let Some(Stream { backlog, .. }) = self.all.pop_front() else { return };
        self.next = backlog.end();
        self.sent_us += backlog.sent_us();
        self.left_out_us += backlog.lost_us() + backlog.behind_us();
    }

    /// A status with only the durations filled in.
    pub(crate) fn status(&self) -> Status {
        let sum = |of: fn(&Backlog) -> u64| self.all.iter().map(|stream| of(&stream.backlog)).sum::<u64>();
        Status {
            sent_ms: (self.sent_us + sum(Backlog::sent_us)) / 1_000,
            behind_ms: sum(Backlog::behind_us) / 1_000,
            left_out_ms: (self.left_out_us + sum(Backlog::lost_us)) / 1_000,
            ..Status::default()
        }
    }
}
