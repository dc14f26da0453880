//! Decides when episodes and uploads may be deleted.

use autoradio_library::retention::{BUILD_WINDOW_S, Collection, keep_ms};
use autoradio_machine::{
    Catalog, Mount, MountName,
    library::{BroadcastKey, Episode},
    show::Show,
};
use autoradio_timetable::{broadcast_at, day_ms};
use jiff::tz::TimeZone;

/// No broadcast is longer.
const WEEK_MS: u64 = 7 * 86_400_000;

/// The time from which an episode may be deleted. `None` if a person made its audio, or while a repeat plays it or would play it.
#[must_use]
pub fn kept_until_ms(
    catalog: &Catalog,
    (name, mount, show): (&MountName, &Mount, &Show),
    (key, episode): (&BroadcastKey, &Episode),
    now_ms: u64,
) -> Option<u64> {
    // A repeat that began before the latest episode was built still plays the previous one.
    let is_repeated = |start_ms| catalog.repeated(name, show.id, start_ms).is_some_and(|(it, _)| it == *key);
    let is_needed = mount.shows.iter().any(|other| other.repeat_of() == Some(show.id))
        && [now_ms, now_ms.saturating_sub(86_400_000)].into_iter().any(is_repeated);
    (!is_needed && !episode.is_handmade()).then(|| episode.aired_ms.end.saturating_add(keep_ms(mount, show)))
}

/// The keys of the entries that have expired.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Expired {
    pub episodes: Vec<BroadcastKey>,
    pub uploads: Vec<BroadcastKey>,
}

/// An upload stays for a week after its broadcast. So does one whose broadcast has left the schedule.
pub(crate) fn expired(catalog: &Catalog, collection: &Collection<'_>, zone: &TimeZone, now_ms: u64) -> Expired {
    if !collection.in_bin.is_empty() {
        return Expired::default();
    }
    let library = &catalog.library;
    let episodes = collection.entries(&library.episodes).filter(|(key, episode)| match collection.owner {
        Some(owner) => {
            // The first condition spares most episodes the search for repeats.
            episode.aired_ms.end.saturating_add(keep_ms(owner.1, owner.2)) <= now_ms
                && kept_until_ms(catalog, owner, (key, episode), now_ms).is_some()
        }
        None => episode.is_uploaded() || episode.aired_ms.end.saturating_add(BUILD_WINDOW_S * 1_000) <= now_ms,
    });
    let uploads = collection.entries(&library.uploads).filter(|(key, _)| {
        collection.owner.is_none_or(|(.., show)| {
            let end_ms = broadcast_at(show, zone, key.regular_start).map(|broadcast| broadcast.period.end);
            end_ms.unwrap_or_else(|| day_ms(zone, key.regular_start.date()).end) + WEEK_MS <= now_ms
        })
    });
    Expired { episodes: episodes.map(|(key, _)| *key).collect(), uploads: uploads.map(|(key, _)| *key).collect() }
}
