//! For how long a mount has been without a source.

use std::time::Duration;

use autoradio_machine::{Catalog, MountName};
use autoradio_policy::{ClusterView, fallback, fitness::is_alive};

use super::stand_in::has_stalled;
use crate::context::Context;

/// Whether somebody sends to a mount.
#[derive(Clone, Copy)]
pub(super) enum Vacancy {
    /// Somebody does.
    None,
    /// Nothing came for so long.
    For(Duration),
    /// Nobody does, for as long as that is seen.
    Seen,
}

impl Vacancy {
    pub(super) fn of(ctx: &Context, view: &ClusterView, catalog: &Catalog, name: &MountName) -> Self {
        let Some(claim) = catalog.origins.get(name) else { return Self::Seen };
        let live = ctx.on_air.get(name);
        if claim.origin.node != view.me {
            if is_alive(view, claim.origin.node) || fallback::is_heard(view, name, claim.epoch) {
                return Self::None;
            }
            return live.and_then(|live| live.silent_for()).map_or(Self::Seen, Self::For);
        }
        // Its own source counts by what comes from it, and a claim that was left behind by nothing.
        match live.and_then(|live| Some((live.source()?, live))) {
            Some((source, live)) if !has_stalled(&live, source) => Self::None,
            // That was waited for long enough, and no other node knows of it.
            Some((source, _)) if source.is_dead_air => Self::For(Duration::MAX),
            Some((source, _)) => Self::For(source.idle),
            None => Self::Seen,
        }
    }
}

/// Counts one vacancy from its beginning, as listeners' hold does: a source that hung, and then left, was away all the while.
#[derive(Default)]
pub(super) struct VacancyClock {
    /// When it was looked at last, and how long it had lasted then.
    last: Option<(Duration, Duration)>,
    /// The most that the next look may count.
    cap: Option<Duration>,
}

impl VacancyClock {
    /// How long it has lasted; `None` where there is a source.
    pub(super) fn look(&mut self, vacancy: Vacancy, now: Duration) -> Option<Duration> {
        let counted = self.last.map(|(at, lasted)| lasted.saturating_add(now.saturating_sub(at)));
        let cap = self.cap.take().unwrap_or(Duration::MAX);
        let lasted = match vacancy {
            Vacancy::None => None,
            Vacancy::For(time) => Some(time),
            Vacancy::Seen => Some(counted.unwrap_or_default().min(cap)),
        };
        self.last = lasted.map(|lasted| (now, lasted));
        lasted
    }

    /// No fallback has audio. The count stops at `after`, so that the nodes still take turns when one gets audio much later.
    pub(super) fn has_nothing_to_play(&mut self, after: Duration) {
        self.cap = Some(after);
    }

    /// This node stands in, or tries to. When that ends, who asked for the place is given a moment to take it, or another stand-in
    /// would be there first; not all of `after` again, which listeners are not held for.
    pub(super) fn stands_in(&mut self, after: Duration, now: Duration) {
        self.last = Some((now, after.saturating_sub(fallback::AFTER)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn s(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    #[test]
    fn a_source_that_hung_before_it_left_was_away_since_its_last_frame() {
        let mut clock = VacancyClock::default();
        assert_eq!(clock.look(Vacancy::For(s(10)), s(100)), Some(s(10)));
        assert_eq!(clock.look(Vacancy::Seen, s(101)), Some(s(11)));
        assert_eq!(clock.look(Vacancy::Seen, s(135)), Some(s(45)));
        assert_eq!(clock.look(Vacancy::None, s(136)), None);
        assert_eq!(clock.look(Vacancy::Seen, s(140)), Some(s(0)), "the next one begins anew");
    }

    #[test]
    fn nodes_take_turns_after_a_long_idle_time() {
        let mut clock = VacancyClock::default();
        clock.look(Vacancy::Seen, s(0));
        clock.has_nothing_to_play(s(2));
        assert_eq!(clock.look(Vacancy::Seen, s(1)), Some(s(1)));
        clock.has_nothing_to_play(s(2));
        assert_eq!(clock.look(Vacancy::Seen, s(3_600)), Some(s(2)));
        assert_eq!(clock.look(Vacancy::Seen, s(3_601)), Some(s(3)));
    }

    #[test]
    fn a_stand_in_that_ended_is_followed_by_the_next_within_two_seconds() {
        for (after, again) in [(s(60), s(2)), (s(2), s(2)), (s(1), s(1))] {
            let mut clock = VacancyClock::default();
            clock.stands_in(after, s(100));
            assert_eq!(clock.look(Vacancy::Seen, s(100) + again), Some(after));
        }
    }
}
