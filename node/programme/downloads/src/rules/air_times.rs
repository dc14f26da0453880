//! Finds the times at which a fetched track is due on air.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use autoradio_machine::{
    Catalog, MountName,
    library::{Download, Library, Playlist, Track, TrackId},
    show::Show,
};
use autoradio_timetable::{airings, timetable};
use jiff::tz::TimeZone;

/// A download's track, or the place that it will have.
struct Subject<'a> {
    library: &'a Library,
    id: Option<TrackId>,
    track: &'a Track,
    time_ms: u64,
}

impl Subject<'_> {
    /// Whether a playlist, or a step of it, names the track or its folder. One of the whole library has every track,
    /// and counts only if it is an insert.
    fn is_in(&self, playlist: &Playlist) -> bool {
        let is_named =
            |folder: &String| self.track.path_in(folder).is_some() && (playlist.is_insert() || !folder.is_empty());
        self.track.is_usable_by(playlist.mount.as_ref())
            && (self.id.is_some_and(|id| playlist.tracks.contains(&id))
                || (playlist.folders.iter().any(is_named) && playlist.selection.matcher(self.time_ms)(self.track))
                || self.library.steps(playlist).any(|(_, step)| self.is_in(step)))
    }

    fn is_played_by(&self, show: &Show, mount: &MountName) -> bool {
        let playlist = show.playlist().and_then(|name| self.library.playlist_for(name, mount));
        (self.id.is_some() && show.track() == self.id) || playlist.is_some_and(|playlist| self.is_in(playlist))
    }
}

/// The times within `during` at which a timed insert, a show or a pin has the download's track, each with its mounts.
pub(crate) fn air_times(
    catalog: &Catalog,
    download: &Download,
    zone: &TimeZone,
    during: &Range<u64>,
) -> BTreeMap<u64, BTreeSet<MountName>> {
    let library = &catalog.library;
    let awaited = Track { mount: download.mount.clone(), paths: vec![download.path.clone()], ..Track::default() };
    let track = library.fetched_track(download).map_or(&awaited, |(_, track)| track);
    let subject = Subject { library, id: download.state.track, track, time_ms: during.start };
    let mut found = BTreeMap::<_, BTreeSet<_>>::new();
    for (name, mount) in catalog.mounts.iter().filter(|(name, _)| track.is_usable_by(Some(name))) {
        let playlists = mount.playlist.iter().filter_map(|it| library.playlist_for(&it.name, name));
        let inserts = playlists.filter(|playlist| playlist.is_insert() && subject.is_in(playlist));
        let mut times = Vec::from_iter(inserts.flat_map(|playlist| airings(playlist, zone, during)));
        let pins = library.queues.get(name).into_iter().flat_map(|edits| &edits.pins);
        times.extend(pins.filter(|pin| Some(pin.track) == subject.id).map(|pin| pin.time_ms));
        if mount.shows.iter().any(|show| subject.is_played_by(show, name)) {
            let broadcasts = timetable(mount, zone, during).into_iter().map(|airtime| airtime.broadcast);
            let own = broadcasts.filter(|it| {
                subject.is_played_by(it.show, name) && catalog.upload(name, it.show.id, it.regular_start).is_none()
            });
            times.extend(own.map(|broadcast| broadcast.period.start));
        }
        for time_ms in times.into_iter().filter(|time_ms| during.contains(time_ms)) {
            found.entry(time_ms).or_default().insert(name.clone());
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::{
        Mount, Slot,
        library::{DownloadState, InsertRule, Pin, QueueEdits},
        show::{Content, Times},
    };

    use super::*;
    use crate::rules::example::{MINUTE_MS, NEWS, NOON_MS, live, news, station};

    /// The air times from 12:01 to 14:00, in minutes after noon.
    fn minutes(catalog: &Catalog, download: &Download) -> Vec<u64> {
        let times = air_times(catalog, download, &TimeZone::UTC, &(NOON_MS + MINUTE_MS..NOON_MS + 120 * MINUTE_MS));
        times.into_keys().map(|time_ms| (time_ms - NOON_MS) / MINUTE_MS).collect()
    }

    #[test]
    fn inserts_breaks_shows_and_pins_are_air_times() {
        let mut catalog = station();
        let clock = vec!["news".parse().unwrap()];
        let block = Playlist { clock, insert: Some(InsertRule::AtMinute(30)), ..Playlist::default() };
        catalog.library.playlists.insert("block".parse().unwrap(), Arc::new(block));
        let slots = Slot::parse_all(&["Tue 12:10-12:20".into()]).unwrap();
        let times = Times { slots, from: jiff::civil::date(2027, 1, 1), ..Times::default() };
        let shows = vec![Show { times, content: Some(Content::Track(NEWS)), ..Show::default() }];
        let playlist = vec!["news".parse().unwrap(), "block".parse().unwrap()];
        catalog.mounts.insert(live(), Arc::new(Mount { playlist, shows, ..Mount::default() }));
        let pins = vec![Pin { time_ms: NOON_MS + 45 * MINUTE_MS, track: NEWS, on_time: true }];
        catalog.library.queues.insert(live(), Arc::new(QueueEdits { pins, ..QueueEdits::default() }));
        assert_eq!(minutes(&catalog, &news()), [10, 30, 45, 60, 90]);
    }

    #[test]
    fn file_that_has_not_arrived_is_due_through_its_folder() {
        let awaited = Download { state: DownloadState::default(), ..news() };
        assert_eq!(minutes(&station(), &awaited), [60]);
        assert!(minutes(&station(), &Download { path: "Weather/today.mp3".into(), ..awaited.clone() }).is_empty());
        assert!(minutes(&station(), &Download { mount: "/other.mp3".parse().ok(), ..awaited }).is_empty());
    }
}
