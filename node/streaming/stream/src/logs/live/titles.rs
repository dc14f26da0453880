//! Passes titles that arrive outside the stream to a mount's local source.

use std::time::Duration;

use autoradio_text::Title;
use tokio::time::Instant;

use super::{LiveMount, UNPOISONED};

/// How long before a source connects its first title may arrive. Encoders send it while they connect, and automation
/// software sends it even earlier.
pub(crate) const TITLE_LEAD_MAX: Duration = Duration::from_secs(60);

/// Orders the titles of one source. Titles that have waited for the source at several nodes arrive in any order.
#[derive(Debug)]
pub(super) struct TitleOrder {
    /// When the newest title arrived here, and how long it had waited by then.
    newest: (Instant, Duration),
}

impl TitleOrder {
    /// Titles from long before `connected` belong to an earlier connection, such as a sound check.
    pub(super) fn new(connected: Instant) -> Self {
        Self { newest: (connected, TITLE_LEAD_MAX) }
    }

    /// Records a title that has waited for `age`. Returns false if a newer title has arrived before it.
    fn record(&mut self, now: Instant, age: Duration) -> bool {
        let (arrived, waited) = self.newest;
        let is_newest = age <= waited.saturating_add(now - arrived);
        if is_newest {
            self.newest = (now, age);
        }
        is_newest
    }
}

impl LiveMount {
    /// Stores a waiting source's title until that source goes on air.
    pub fn store_title(&self, dj: &str, title: Title) {
        self.pending_titles.lock().expect(UNPOISONED).insert(dj.to_owned(), title);
    }

    /// Removes and returns the title that was stored for a waiting source.
    pub fn take_title(&self, dj: &str) -> Option<Title> {
        self.pending_titles.lock().expect(UNPOISONED).remove(dj)
    }

    /// Passes a new title to whichever source is on air here. Returns whether a source accepted it.
    #[must_use]
    pub fn set_title(&self, title: Title) -> bool {
        self.set_title_for(0, Duration::ZERO, title)
    }

    /// Passes a title that has waited for `age` to the source of `epoch` or a later one. A replaced source keeps its slot
    /// for a moment, and must not get its successor's title. Returns false if the caller must retry.
    pub(crate) fn set_title_for(&self, epoch: u64, age: Duration, title: Title) -> bool {
        self.source.lock().expect(UNPOISONED).as_mut().filter(|source| source.epoch >= epoch).is_some_and(|source| {
            let Ok(permit) = source.control.titles.try_reserve() else { return false };
            if source.title_order.record(Instant::now(), age) {
                permit.send(title);
            }
            true
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn title_that_has_waited_does_not_replace_a_newer_one() {
        let connected = Instant::now();
        let (mut order, start) = (TitleOrder::new(connected), connected + Duration::from_secs(600));
        for (at_s, age_s, is_set) in [
            (0, 700, false),
            (0, 300, true),
            (0, 600, false),
            (1, 100, true),
            (2, 0, true),
            (2, 0, true),
            (3, 2, false),
        ] {
            assert_eq!(order.record(start + Duration::from_secs(at_s), Duration::from_secs(age_s)), is_set, "{age_s}");
        }
    }
}
