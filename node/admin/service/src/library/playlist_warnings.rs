//! What a person may not expect of a playlist's settings. This module does no IO.

use std::collections::BTreeSet;

use autoradio_machine::library::{InsertRule, Library, Playlist, Selection, Track};
use autoradio_schedule::Clock;
use autoradio_timetable::{airings, day_ms, due_periods};

/// Every weekly slot occurs within this time, also if the clocks skip it once.
const HORIZON_MS: u64 = 15 * 86_400_000;

/// The warnings about a new or changed playlist. `library` has the change.
pub(crate) fn warnings(library: &Library, playlist: &Playlist, clock: &Clock) -> Vec<String> {
    let mut warnings = Vec::from_iter(about_times(playlist, clock));
    let has_selection = playlist.selection != Selection::default();
    let without_chosen = Playlist { tracks: Vec::new(), ..playlist.clone() };
    let is_usable = |track: &Track| track.is_usable_by(playlist.mount.as_ref());
    // An empty folder has its own warning.
    let has_candidates = || {
        let is_in_folders = |track: &Track| playlist.folders.iter().any(|folder| track.path_in(folder).is_some());
        library.tracks.values().any(|track| is_usable(track) && is_in_folders(track))
    };
    if has_selection && !library.has_members(&without_chosen, clock.now_ms) && has_candidates() {
        warnings.push("no track matches its selection yet; check the spelling, and the tracks' tags".into());
    }
    if playlist.is_insert() && !has_selection && playlist.folders.iter().any(String::is_empty) {
        warnings.push("it has the whole library, so any song can play as its insert; give it a folder".into());
    }
    let is_doubtful = |(_, track): &(_, &Track)| !track.tags.artist.is_empty() && !track.is_song();
    if playlist.is_insert()
        && playlist.inserts_are_songs.is_none()
        && library.members(playlist, clock.now_ms).iter().any(is_doubtful)
    {
        warnings.push(
            "its short tracks play as jingles, without their titles; if they are songs, set inserts-are-songs".into(),
        );
    }
    let mut seen = BTreeSet::new();
    for (name, step) in library.steps(playlist).filter(|(name, _)| seen.insert(*name)) {
        if !library.has_members(step, clock.now_ms) {
            warnings.push(format!("the step {name} has no tracks yet, and is passed over"));
        }
    }
    warnings
}

fn about_times(playlist: &Playlist, Clock { zone, now_ms }: &Clock) -> Option<String> {
    let is_timed = playlist.insert.as_ref().is_some_and(InsertRule::is_timed);
    let plays = |playlist: &Playlist| {
        let from_ms = playlist.first_date.map_or(0, |first| day_ms(zone, first).start).max(*now_ms);
        let during = from_ms..from_ms + HORIZON_MS;
        if is_timed {
            !airings(playlist, zone, &during).is_empty()
        } else {
            !due_periods(playlist, zone, &during).is_empty()
        }
    };
    if !playlist.has_times() || plays(playlist) {
        return None;
    }
    Some(match playlist.last_date {
        Some(last) if day_ms(zone, last).end <= *now_ms => {
            format!("its last date, {last}, has passed, so it no longer plays")
        }
        Some(last) if plays(&Playlist { last_date: None, ..playlist.clone() }) => {
            format!("it is not due again by its last date, {last}, so it will not play")
        }
        _ => "it is not due at any of its times, so it never plays; a period does not include its end".into(),
    })
}
