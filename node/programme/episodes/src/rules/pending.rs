//! Finds the broadcasts that need an episode.

use std::{collections::BTreeSet, ops::Range, sync::Arc};

use autoradio_library::retention::BUILD_WINDOW_S;
use autoradio_machine::{
    Catalog, MountName,
    library::{BroadcastKey, Episode},
    show::Show,
};
use autoradio_recording::{EPISODES_KEEP_S, makes_episodes};
use autoradio_timetable::{Airtime, Broadcast, timetable};
use jiff::tz::TimeZone;

const _: () = assert!(EPISODES_KEEP_S >= BUILD_WINDOW_S, "an episode needs its recording");

/// The recorders and the history need a few seconds to store the end of a broadcast.
pub(crate) const SETTLE_MS: u64 = 8_000;
/// The library takes no audio that is longer than a day.
const LENGTH_MAX_MS: u64 = 24 * 3_600_000 - 10_000;
/// A failover loses far less audio than this.
const MISSING_MS_MAX: u64 = 60_000;

/// A broadcast that has ended, and has no episode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Pending {
    pub mount: MountName,
    pub show: Show,
    pub key: BroadcastKey,
    /// The periods in which the broadcast had the mount, in order. There is at least one.
    pub parts: Vec<Range<u64>>,
}

impl Pending {
    /// The time from the start of the first part to the end of the last.
    pub(crate) fn aired_ms(&self) -> Range<u64> {
        self.parts.first().map_or(0, |part| part.start)..self.parts.last().map_or(0, |part| part.end)
    }

    /// How much of a period lies within the parts.
    pub(crate) fn overlap_ms(&self, period: &Range<u64>) -> u64 {
        self.parts.iter().map(|part| part.end.min(period.end).saturating_sub(part.start.max(period.start))).sum()
    }

    /// Whether the show has something other than its DJs that can send it.
    pub(crate) fn has_content(&self, catalog: &Catalog) -> bool {
        let Self { mount, show, key, .. } = self;
        // A show without DJs is sent by the mount's own encoder.
        show.content.is_some() || show.djs.is_empty() || catalog.upload(mount, show.id, key.regular_start).is_some()
    }

    /// Whether so much is missing that a holder which cannot be reached is worth waiting for.
    pub(crate) fn lacks_much(&self, recorded_ms: u64) -> bool {
        recorded_ms == 0 || self.overlap_ms(&(0..u64::MAX)).saturating_sub(recorded_ms) > MISSING_MS_MAX
    }
}

/// The pending broadcasts of all mounts, by their end.
pub(crate) fn pending(catalog: &Catalog, zone: &TimeZone, now_ms: u64) -> Vec<Pending> {
    let ends_ms = now_ms.saturating_sub(BUILD_WINDOW_S * 1_000)..now_ms.saturating_sub(SETTLE_MS);
    let mut found = Vec::new();
    for (name, mount) in catalog.mounts.iter().filter(|(_, mount)| makes_episodes(mount)) {
        let mut ended = timetable(mount, zone, &ends_ms);
        let mut seen = BTreeSet::new();
        ended.retain(|Airtime { broadcast: Broadcast { show, regular_start, period, .. }, period: own }| {
            own.end <= ends_ms.end
                && period.end > show.times.set_ms
                && (show.repeat_of().is_none() || show.publishing.is_on())
                && seen.insert((show.id, *regular_start))
                && catalog.episode(name, show.id, *regular_start).is_none()
        });
        let periods = ended.iter().map(|it| it.broadcast.period.clone());
        let Some(extent) = periods.reduce(|a, b| a.start.min(b.start)..a.end.max(b.end)) else { continue };
        let airtimes = timetable(mount, zone, &extent);
        let is_near = |(key, episode): &(&BroadcastKey, &Arc<Episode>)| {
            overlaps(&episode.aired_ms, &extent) && catalog.owns_broadcast(name, key)
        };
        let episodes = catalog.library.episodes.iter().filter(is_near);
        let episodes = Vec::from_iter(episodes.map(|(key, episode)| (key, &episode.aired_ms)));
        for Airtime { broadcast, .. } in ended {
            let (parts, Broadcast { show, regular_start, .. }) = (parts(&airtimes, &episodes, &broadcast), broadcast);
            let key = BroadcastKey { show: show.id, regular_start, mount: catalog.mount_id(name) };
            if parts.last().is_some_and(|last| ends_ms.contains(&last.end) && last.end > show.times.set_ms) {
                found.push(Pending { mount: name.clone(), show: show.clone(), key, parts: limit(parts) });
            }
        }
    }
    found.sort_by_key(|it| it.aired_ms().end);
    found
}

fn overlaps(a: &Range<u64>, b: &Range<u64>) -> bool {
    a.start < b.end && a.end > b.start
}

/// The periods in which a broadcast had the mount. The mount's `airtimes` and `episodes` must cover the broadcast.
fn parts(
    airtimes: &[Airtime<'_>],
    episodes: &[(&BroadcastKey, &Range<u64>)],
    broadcast: &Broadcast<'_>,
) -> Vec<Range<u64>> {
    let airtimes = &airtimes[airtimes.partition_point(|it| it.period.end <= broadcast.period.start)..];
    let airtimes = &airtimes[..airtimes.partition_point(|it| it.period.start < broadcast.period.end)];
    let own = airtimes.iter().filter(|it| it.broadcast == *broadcast).map(|it| it.period.clone()).collect();
    // The timetable forgets a show that has been deleted or changed since, but its episode shows the time that it took.
    let is_scheduled = |key: &BroadcastKey| {
        airtimes.iter().any(|it| (it.broadcast.show.id, it.broadcast.regular_start) == (key.show, key.regular_start))
    };
    let forgotten =
        episodes.iter().filter(|(key, aired_ms)| overlaps(aired_ms, &broadcast.period) && !is_scheduled(key));
    forgotten.fold(own, |parts: Vec<Range<u64>>, (_, taken)| {
        let split = |part: Range<u64>| [part.start..part.end.min(taken.start), part.start.max(taken.end)..part.end];
        parts.into_iter().flat_map(split).filter(|part| !part.is_empty()).collect()
    })
}

fn limit(mut parts: Vec<Range<u64>>) -> Vec<Range<u64>> {
    let mut left_ms = LENGTH_MAX_MS;
    parts.retain_mut(|part| {
        part.end = part.end.min(part.start + left_ms);
        left_ms -= part.end - part.start;
        part.start < part.end
    });
    parts
}
