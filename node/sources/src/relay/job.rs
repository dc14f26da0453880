//! The relays that a mount needs: its own, and those of its shows.

use std::time::Duration;

use autoradio_machine::{Catalog, Mount, MountName, Origin, OriginKind, RELAY_PRIORITY, Rank, Relay, StationZone};
use autoradio_timetable::{cached_time_zone, timetable};

/// A show's relay connects this long before the show. That is enough to try several URLs, and to buffer an HLS stream.
const CONNECT_EARLY: Duration = Duration::from_secs(20);

/// A relay to run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Job {
    pub(super) relay: Relay,
    /// The name and the start of the show. `None` for the mount's own relay.
    pub(super) show: Option<(String, u64)>,
}

impl Job {
    /// The relays of the mount's current show and of those that are about to start. An upload replaces a relay.
    pub(super) fn of_shows(
        catalog: &Catalog,
        (name, mount): (&MountName, &Mount),
        zone: &StationZone,
        now_ms: u64,
    ) -> Vec<Self> {
        // Playout reports an unknown time zone.
        let Ok(zone) = cached_time_zone(zone) else { return Vec::new() };
        let near = now_ms..now_ms + CONNECT_EARLY.as_secs() * 1_000;
        let jobs = timetable(mount, &zone, &near).into_iter().filter_map(|airtime| {
            let show = airtime.broadcast.show;
            let relay =
                show.relay().filter(|_| catalog.upload(name, show.id, airtime.broadcast.regular_start).is_none())?;
            Some(Self { relay: relay.clone(), show: Some((show.name.clone(), airtime.period.start)) })
        });
        jobs.collect()
    }

    pub(super) fn start_ms(&self) -> Option<u64> {
        self.show.as_ref().map(|(_, start_ms)| *start_ms)
    }

    /// The rank of the relay's claims.
    pub(super) fn rank(&self) -> Rank {
        self.start_ms().map_or(Rank::of_source(RELAY_PRIORITY, None), Rank::of_show_content)
    }

    /// Whether a claim belongs to this job, on any node.
    pub(super) fn owns(&self, holder: &Origin) -> bool {
        holder.kind() == OriginKind::Relay && holder.slot_start_ms == self.start_ms()
    }

    /// Whether the relay must wait for its show to start, or for the show or DJ that outranks it. It stays connected
    /// meanwhile. The mount's own relay waits only for shows, and disconnects for an encoder.
    pub(super) fn must_wait(&self, holder: Option<&Origin>, now_ms: u64) -> bool {
        match self.start_ms() {
            Some(start_ms) => now_ms < start_ms || holder.is_some_and(|holder| holder.rank() > self.rank()),
            None => holder.is_some_and(Origin::is_show_content),
        }
    }

    /// Whether other audio should continue until a new connection has proved itself.
    pub(super) fn is_covered(&self, holder: Option<&Origin>, now_ms: u64) -> bool {
        self.must_wait(holder, now_ms)
            || holder.is_some_and(|holder| holder.is_stand_in() || (self.show.is_some() && !self.owns(holder)))
    }
}

#[cfg(test)]
mod tests {
    use autoradio_machine::FALLBACK_PRIORITY;

    use super::*;

    const START_MS: u64 = 1_800_000_000_000;

    fn job(start_ms: Option<u64>) -> Job {
        let relay = Relay { urls: Vec::new(), on_demand: false, allow_private: false };
        Job { relay, show: start_ms.map(|start_ms| ("Partner".into(), start_ms)) }
    }

    fn holder(priority: i32, slot_start_ms: Option<u64>) -> Origin {
        Origin { priority, slot_start_ms, ..Origin::default() }
    }

    #[test]
    fn relay_of_a_show_waits_only_for_its_start_and_for_scheduled_djs() {
        let (job, earlier) = (job(Some(START_MS)), Some(START_MS - 60_000));
        assert!(job.must_wait(None, START_MS - 1) && !job.is_covered(None, START_MS));
        assert!(job.must_wait(Some(&holder(0, earlier)), START_MS));
        for other in [holder(0, None), holder(RELAY_PRIORITY, None), holder(FALLBACK_PRIORITY, earlier)] {
            assert!(!job.must_wait(Some(&other), START_MS) && job.is_covered(Some(&other), START_MS), "{other:?}");
        }
        assert!(!job.is_covered(Some(&holder(RELAY_PRIORITY, Some(START_MS))), START_MS));
    }

    #[test]
    fn relay_of_a_mount_waits_for_shows_but_not_for_encoders() {
        assert!(job(None).must_wait(Some(&holder(RELAY_PRIORITY, Some(START_MS))), START_MS));
        assert!(!job(None).must_wait(Some(&holder(0, Some(START_MS))), START_MS));
    }
}
