//! Detects that a mount's log is behind other nodes' logs. A listener that joined such a log would stay delayed
//! permanently.

use std::time::Duration;

use autoradio_media::Position;
use autoradio_placement::{ClusterView, lag};

use super::{LiveMount, STALE_AFTER, UNPOISONED};

/// The last known end position of another node's log is forgotten if no node reports that position for this long. By
/// then, every node that had those frames must be gone.
const KNOWN_END_TTL: Duration = Duration::from_secs(5);

/// The reported end of another node's log. The value is kept after the subscription that reported it ends, because the
/// upstream may change.
#[derive(Clone, Copy, Debug)]
pub(super) struct KnownEnd {
    position: Position,
    /// When the end of the other node's log was last reported, measured on the mount's `AwakeClock`.
    reported_at: Duration,
}

impl KnownEnd {
    fn at(self, now: Duration) -> Option<Position> {
        (now < self.reported_at + KNOWN_END_TTL).then_some(self.position)
    }
}

impl LiveMount {
    /// Records that another node's log has frames up to `upto`. New listeners wait until this log has that frame, or
    /// any frame of a later epoch.
    pub fn catch_up(&self, upto: Option<Position>) {
        let Some(upto) = upto.filter(|upto| Some(*upto) > self.newest()) else { return };
        let now = self.clock.now();
        let mut end = self.remote_end.lock().expect(UNPOISONED);
        let position = end.and_then(|end| end.at(now)).map_or(upto, |known| known.max(upto));
        *end = Some(KnownEnd { position, reported_at: now });
    }

    /// The newest position known on this node or any other.
    #[must_use]
    pub fn known_end(&self) -> Option<Position> {
        let elsewhere = *self.remote_end.lock().expect(UNPOISONED);
        elsewhere.and_then(|end| end.at(self.clock.now())).max(self.newest())
    }

    /// Whether another node has newer frames than this log.
    #[must_use]
    pub fn catching_up(&self) -> bool {
        // Read the known end first, so that a frame that arrives between the two reads does not cause a wait.
        self.known_end() > self.newest()
    }

    /// The newest position in the load reports of the nodes that are alive.
    #[must_use]
    pub fn reported_end(&self, view: &ClusterView) -> Option<Position> {
        let (_, (epoch, seq)) = lag::furthest(view, &self.name, None)?;
        // Ignore the default position, which is what an empty log reports.
        Some(Position { epoch, seq }).filter(|end| *end != Position::default())
    }

    /// Whether this log is known to be out of date, because it is still catching up or has not been replicated
    /// recently.
    #[must_use]
    pub fn is_behind(&self, view: &ClusterView) -> bool {
        self.catching_up() || (!self.live() && self.reported_end(view) > self.newest())
    }

    /// Whether the log's last frame is too old to be played before a new source's audio. If the same source resumes,
    /// the old audio is played regardless of its age.
    #[must_use]
    pub fn is_stale(&self) -> bool {
        self.idle_for().is_some_and(|silent| silent >= STALE_AFTER)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_end_expires_without_new_reports() {
        let end = KnownEnd { position: Position { epoch: 1, seq: 30 }, reported_at: Duration::from_secs(60) };
        assert_eq!([64, 65].map(|now_s| end.at(Duration::from_secs(now_s))), [Some(end.position), None]);
    }
}
