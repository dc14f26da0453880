//! Whether a mount's log is behind those of other nodes. Who started in it then would hear the past, and stay that late.

use std::time::Duration;

use autoradio_media::Position;
use autoradio_placement::{ClusterView, lag};

use super::{LiveMount, PAST_AFTER, UNPOISONED};

/// An end that nobody has told of for so long has gone with the only node that had it.
const KNOWN_FOR: Duration = Duration::from_secs(5);

/// How far another node's log was said to go. It outlasts the connection that said it: a copy may change its upstream halfway.
#[derive(Clone, Copy, Debug)]
pub(super) struct KnownEnd {
    position: Position,
    /// By the mount's clock.
    told_at: Duration,
}

impl KnownEnd {
    fn at(self, now: Duration) -> Option<Position> {
        (now < self.told_at + KNOWN_FOR).then_some(self.position)
    }
}

impl LiveMount {
    /// Notes that another node's log goes so far: nobody starts in this one before it has that frame, or one of a later epoch.
    pub fn catch_up(&self, upto: Option<Position>) {
        let Some(upto) = upto.filter(|upto| Some(*upto) > self.newest()) else { return };
        let now = self.clock.now();
        let mut end = self.end_elsewhere.lock().expect(UNPOISONED);
        let position = end.and_then(|end| end.at(now)).map_or(upto, |known| known.max(upto));
        *end = Some(KnownEnd { position, told_at: now });
    }

    /// How far the log is known to go, here or elsewhere.
    #[must_use]
    pub fn known_end(&self) -> Option<Position> {
        let elsewhere = *self.end_elsewhere.lock().expect(UNPOISONED);
        elsewhere.and_then(|end| end.at(self.clock.now())).max(self.newest())
    }

    /// Whether frames are missing that another node has.
    #[must_use]
    pub fn catching_up(&self) -> bool {
        // The end is read first: a frame that comes between the two looks is then no reason to wait.
        self.known_end() > self.newest()
    }

    /// How far the living nodes have said that their logs go.
    #[must_use]
    pub fn reported_end(&self, view: &ClusterView) -> Option<Position> {
        let (_, (epoch, seq)) = lag::furthest(view, &self.name, None)?;
        // What a log without frames reports.
        Some(Position { epoch, seq }).filter(|end| *end != Position::default())
    }

    /// Whether this log's newest frames are the past, as far as this node can tell: it is being copied, or was not for a while.
    #[must_use]
    pub fn is_behind(&self, view: &ClusterView) -> bool {
        self.catching_up() || (!self.live() && self.reported_end(view) > self.newest())
    }

    /// Whether its last frame came so long ago that it is no part of what is on air, unless its source is the same still.
    #[must_use]
    pub fn is_past(&self) -> bool {
        self.silent_for().is_some_and(|silent| silent >= PAST_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_end_that_nobody_tells_of_any_more_is_forgotten() {
        let end = KnownEnd { position: Position { epoch: 1, seq: 30 }, told_at: Duration::from_secs(60) };
        assert_eq!([64, 65].map(|now_s| end.at(Duration::from_secs(now_s))), [Some(end.position), None]);
    }
}
