//! What is to be sent: as a rule one stream, and more where an encoder came anew before a node had all of the one before.

use std::collections::VecDeque;

use autoradio_media::{Backlog, Piece};
use tokio::time::Instant;

use crate::{
    Status,
    paced_input::{Event, Station},
};

/// Of more, the oldest is given up.
const STREAMS_MAX: usize = 4;

/// One encoder's stream.
pub(crate) struct Stream {
    pub(crate) station: Station,
    pub(crate) backlog: Backlog,
    /// When its last piece came, or its end.
    pub(crate) fed: Instant,
    pub(crate) has_ended: bool,
}

/// The streams in order; their pieces are numbered through.
#[derive(Default)]
pub(crate) struct Streams {
    all: VecDeque<Stream>,
    /// One that waits for its stream.
    title: Option<Piece>,
    /// What was wrong with the last encoder.
    pub(crate) problem: String,
    /// Of those that are over: the number after their last, and how long that plays which was sent and left out.
    next: u64,
    sent_us: u64,
    left_out_us: u64,
}

impl Streams {
    /// The one that is being sent.
    pub(crate) fn first(&mut self) -> Option<&mut Stream> {
        self.all.front_mut()
    }

    pub(crate) fn take(&mut self, event: Event) {
        let (open, fed) = (self.all.back_mut().filter(|stream| !stream.has_ended), Instant::now());
        match (event, open) {
            (Event::Begin(station), _) => {
                let mut backlog = Backlog::new(self.all.back().map_or(self.next, |last| last.backlog.end()));
                self.title.take().into_iter().for_each(|title| backlog.push(title));
                self.all.push_back(Stream { station, backlog, fed, has_ended: false });
                self.problem.clear();
            }
            (Event::Piece(piece), Some(stream)) => {
                stream.backlog.push(piece);
                stream.fed = fed;
            }
            (Event::Piece(title), None) => self.title = Some(title),
            (Event::End, Some(stream)) => (stream.has_ended, stream.fed) = (true, fed),
            (Event::End, None) => {}
            (Event::Problem(problem), _) => self.problem = problem,
        }
    }

    /// Whether the first has to make room.
    pub(crate) fn are_too_many(&self) -> bool {
        self.all.len() > STREAMS_MAX
    }

    /// Goes on to the next one.
    pub(crate) fn close_first(&mut self) {
        let Some(Stream { backlog, .. }) = self.all.pop_front() else { return };
        self.next = backlog.end();
        self.sent_us += backlog.sent_us();
        self.left_out_us += backlog.lost_us() + backlog.behind_us();
    }

    /// The figures.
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
