//! Finds what a change gives up: items of the bin, episodes, and what was planned for a show's dates.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_episodes::kept_until_ms;
use autoradio_files::rules::deletion::DELAY_MS;
use autoradio_machine::{
    Catalog, MountName,
    bin::Item,
    library::{BroadcastKey, Episode, LibraryWrite},
    show::{DateChange, Show},
};
use autoradio_schedule::Clock;
use autoradio_text::plural;
use autoradio_timetable::{broadcast_at, counterpart};
use jiff::civil::DateTime;

use super::{Change, Consequence, EditedShow, changed_keys};

/// Whether the station has an item of the bin in this form.
fn has_returned(catalog: &Catalog, item: &Item) -> bool {
    let (library, mounts) = (&catalog.library, &catalog.mounts);
    match item {
        Item::Track { id, track } => library.tracks.get(id).is_some_and(|it| it.has_file_of(track)),
        Item::Playlist { name, .. } => library.playlists.contains_key(name),
        Item::Mount(it) => mounts.contains_key(&it.name),
        Item::Dj(it) => mounts.get(&it.mount).is_some_and(|mount| mount.djs.contains_key(&it.name)),
        Item::Show(it) => mounts.get(&it.mount).is_some_and(|mount| mount.show(it.show.id).is_some()),
        Item::Episode(it) => library.episodes.contains_key(&it.key),
    }
}

fn of_bin(Change { before, after, .. }: Change<'_>) -> Option<Consequence> {
    let gone = changed_keys(&before.bin.entries, &after.bin.entries).filter(|id| !after.bin.entries.contains_key(*id));
    let entries = gone.filter_map(|id| before.bin.entries.get(id));
    let count = entries.filter(|it| has_returned(before, &it.item) || !has_returned(after, &it.item)).count();
    (count > 0).then(|| Consequence::new(None, format!("The bin loses {} for good.", plural(count, "item"))).grave())
}

fn is_coming(show: &Show, clock: &Clock, start: DateTime) -> bool {
    broadcast_at(show, &clock.zone, start).is_some_and(|broadcast| broadcast.period.end > clock.now_ms)
}

/// The coming uploads whose broadcasts have left the schedule, each with the broadcast that takes it over.
fn displaced_uploads(change: Change<'_>, show: &EditedShow<'_>) -> Vec<(BroadcastKey, Option<BroadcastKey>)> {
    let (Change { after, clock, .. }, [old, new]) = (change, show.shows);
    let keys = after.uploads(show.name, new.id).into_iter().map(|(key, _)| key);
    let displaced = keys.filter(|key| {
        is_coming(old, clock, key.regular_start) && broadcast_at(new, &clock.zone, key.regular_start).is_none()
    });
    let mut taken = BTreeSet::new();
    let mut target = |key: BroadcastKey| {
        let regular_start = counterpart([old, new], &clock.zone, key.regular_start)?;
        let is_free = after.upload(show.name, new.id, regular_start).is_none() && taken.insert(regular_start);
        (is_free && is_coming(new, clock, regular_start)).then_some(BroadcastKey { regular_start, ..key })
    };
    displaced.map(|key| (key, target(key))).collect()
}

/// The writes that keep uploaded files with their broadcasts, after a change of the times of shows.
pub(crate) fn carried_uploads(change: Change<'_>) -> Vec<LibraryWrite> {
    let mut writes = BTreeMap::<&MountName, Vec<LibraryWrite>>::new();
    for show in change.edited_shows() {
        for (from, to) in displaced_uploads(change, &show) {
            let (Some(to), Some(clip)) = (to, change.after.library.uploads.get(&from)) else { continue };
            let of_mount = writes.entry(show.name).or_default();
            let write = of_mount.pop_if(|write| write.has_room());
            let write = write.unwrap_or_else(|| LibraryWrite::new(Some(show.name.clone()), change.after.revision));
            of_mount.push(write.upload(from, None, None, 0).upload(to, None, Some(clip), 0));
        }
    }
    writes.into_values().flatten().collect()
}

fn of_dates(change: Change<'_>, show: &EditedShow<'_>) -> Vec<Consequence> {
    let (clock, name, [old, new]) = (change.clock, show.name, show.shows);
    let about = |what: &str, start: DateTime| {
        Consequence::new(Some(name), format!("The show {} on {name} loses {what} {}.", new.name, start.date()))
    };
    let uploads = displaced_uploads(change, show).into_iter().filter(|(_, target)| target.is_none());
    let uploads = uploads.map(|(key, _)| about("the file that was uploaded for", key.regular_start).grave());
    let moves = old.times.changes.iter().filter(|(start, kind)| {
        **kind != DateChange::Cancelled
            && is_coming(old, clock, **start)
            && counterpart([old, new], &clock.zone, **start).is_none()
    });
    uploads.chain(moves.map(|(start, _)| about("the broadcast that was moved from", *start))).collect()
}

/// The episodes that a change lets expire. A shorter setting takes effect after a delay.
fn of_expiry(change: Change<'_>, name: &MountName, show: &Show) -> Option<Consequence> {
    let time_ms = change.clock.now_ms + DELAY_MS;
    let expires = |catalog: &Catalog, episode: (&BroadcastKey, &Episode)| {
        let mount = catalog.mounts.get(name)?;
        kept_until_ms(catalog, (name, mount, mount.show(show.id)?), episode, time_ms).filter(|ms| *ms <= time_ms)
    };
    let episodes = change.after.episodes(name, show.id);
    let is_given_up = |it| expires(change.after, it).is_some() && expires(change.before, it).is_none();
    let count = episodes.iter().filter(|(key, episode)| is_given_up((key, episode))).count();
    let sentence =
        format!("The show {} on {name} moves {} to the bin tomorrow.", show.name, plural(count, "expired episode"));
    (count > 0).then(|| Consequence::new(Some(name), sentence))
}

pub(super) fn consequences(change: Change<'_>) -> Vec<Consequence> {
    let mut found = Vec::from_iter(of_bin(change));
    for show in change.edited_shows() {
        found.extend(of_dates(change, &show));
    }
    for (name, [old, new]) in change.edited_mounts() {
        let may_keep_less = |show: &&Show| {
            old.record_s != new.record_s
                || old.shows.iter().any(|it| it.repeat_of() == Some(show.id))
                || old.show(show.id).is_some_and(|it| it.publishing != show.publishing)
        };
        found.extend(new.shows.iter().filter(may_keep_less).filter_map(|show| of_expiry(change, name, show)));
    }
    found
}
