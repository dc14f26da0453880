//! Finds the problems in a day's preview.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use autoradio_machine::library::{InsertRule, NamedPlaylist, PlaylistName};
use autoradio_placement::reports::song::airing_entry_id;
use autoradio_proto::admin::ProgrammeProblem;
use autoradio_timetable::due_periods;

use super::{Planner, preview::Row};
use crate::rules::{lists::Leniency, programme::Origin, rotation::pin_entry_id};

/// An insert or a pin is late after this long: if it should start on the second, and if it waits for a song's end.
const LATE_MS: (u64, u64) = (1_000, 10 * 60_000);

/// The first time and the count of each kind, playlist and message.
#[derive(Default)]
struct Problems(BTreeMap<(&'static str, String, String), (u64, u32)>);

impl Problems {
    fn add(&mut self, time_ms: u64, kind: &'static str, playlist: Option<&PlaylistName>, message: String) {
        let key = (kind, playlist.map(ToString::to_string).unwrap_or_default(), message);
        let (first_ms, count) = self.0.entry(key).or_insert((time_ms, 0));
        *first_ms = time_ms.min(*first_ms);
        *count += 1;
    }
}

/// The mount's playlist that has ordered a row.
fn ordered_by(row: &Row) -> Option<&PlaylistName> {
    row.entry.clock.as_ref().or(row.entry.playlist.as_ref())
}

impl<'a> Planner<'a> {
    pub(super) fn problems(&self, rows: &[Row], day: &Range<u64>) -> Vec<ProgrammeProblem> {
        let mut problems = Problems::default();
        if !day.is_empty() {
            self.check_playlists(day, &mut problems);
            self.check_airings(rows, day, &mut problems);
        }
        for row in rows.iter().filter(|row| row.period.start < day.end && row.period.end > day.start) {
            self.check_row(row, &mut problems);
        }
        for part in self.inputs.agenda.parts.iter().filter(|it| it.period.start < day.end && it.period.end > day.start)
        {
            if let Some(problem) = part.problem(self.inputs.library, self.inputs.name) {
                problems.add(part.period.start, "show", part.playlist.as_ref(), problem);
            }
        }
        let listed = problems.0.into_iter().map(|((kind, playlist, message), (time_ms, count))| ProgrammeProblem {
            time_ms,
            kind: kind.into(),
            playlist,
            message,
            count,
        });
        let mut listed: Vec<_> = listed.collect();
        listed.sort_by_key(|problem| problem.time_ms);
        listed
    }

    fn check_playlists(&self, day: &Range<u64>, problems: &mut Problems) {
        let (library, lists) = (self.inputs.library, &self.lists);
        if !self.inputs.mount.playlist.is_empty() && lists.music(day.start).shares.is_empty() {
            problems.add(
                day.start,
                "gap",
                None,
                "no playlist has music, so the mount is off air outside the shows".into(),
            );
        }
        for name in self.inputs.mount.playlist.iter().map(|it| &it.name) {
            match library.playlist_for(name, self.inputs.name) {
                None => problems.add(day.start, "empty", Some(name), format!("the playlist {name} does not exist")),
                Some(playlist) if playlist.insert == Some(InsertRule::InClocks) => {
                    let message =
                        format!("{name} plays only where a clock lists it; give it another rule to air it here");
                    problems.add(day.start, "missed", Some(name), message);
                }
                Some(_) => {}
            }
        }
        for (name, playlist) in lists.used.iter().map(|(name, playlist)| (*name, *playlist)) {
            let Some(period) = due_periods(playlist, self.inputs.zone, day).into_iter().next() else { continue };
            let time_ms = period.start.max(day.start);
            for step in playlist.clock.iter().filter(|step| library.step(playlist, step).is_none()) {
                let message = format!("{name} passes over its step {step}, which does not exist or cannot be a step");
                problems.add(time_ms, "empty", Some(name), message);
            }
            let tracks = lists.tracks((name, playlist), time_ms);
            if tracks.has_stale {
                problems.add(time_ms, "stale", Some(name), format!("a track of {name} is stale; check its download"));
            } else if tracks.members.is_empty() && playlist.clock.is_empty() {
                let message = format!("the playlist {name} has no tracks; add some, or widen its selection");
                problems.add(time_ms, "empty", Some(name), message);
            }
        }
    }

    fn check_airings(&self, rows: &[Row], day: &Range<u64>, problems: &mut Problems) {
        let served: BTreeSet<_> = rows.iter().filter_map(|row| Some((ordered_by(row), row.entry.due_ms?))).collect();
        for (insert @ (name, playlist), times) in &self.lists.airings {
            let whole_day = day.end.saturating_sub(24 * 3_600_000)..day.end;
            let is_due = due_periods(playlist, self.inputs.zone, day).iter().any(|it| it.end <= day.end);
            if is_due && !times.iter().any(|ms| whole_day.contains(ms)) {
                let message = format!("{name} does not air, because it is not due at any of its times on this day");
                problems.add(day.start, "missed", Some(name), message);
            }
            for due_ms in times.iter().filter(|ms| day.contains(*ms) && !served.contains(&(Some(*name), **ms))) {
                let message = format!("{name} cannot air, because {}", self.why_missed(*insert, *due_ms));
                problems.add(*due_ms, "missed", Some(name), message);
            }
        }
        for pin in self.edits.pins.iter().filter(|pin| day.contains(&pin.time_ms)) {
            if rows.iter().all(|row| row.entry.id != pin_entry_id(pin.time_ms)) {
                let why = match self.lists.track(pin.track, pin.time_ms) {
                    None => "it is stale, or no longer in the library".into(),
                    Some(_) => self.show_in_the_way(pin.time_ms).unwrap_or("a later pin or a show comes first".into()),
                };
                problems.add(pin.time_ms, "missed", None, format!("a pinned track cannot play, because {why}"));
            }
        }
    }

    fn show_in_the_way(&self, time_ms: u64) -> Option<String> {
        let part = self.inputs.agenda.at(time_ms)?;
        let what = match &part.file {
            _ if part.is_live() => "is live",
            Some(file) if time_ms < file.start_ms + file.clip.length_ms() => "plays a file",
            _ if part.playlist.is_some() && !part.has_inserts => "has no inserts",
            _ => return None,
        };
        Some(format!("the show {:?} {what}", part.name))
    }

    fn why_missed(&self, insert: NamedPlaylist<'a>, due_ms: u64) -> String {
        let why = if self.edits.dropped.contains(&airing_entry_id(insert.0, due_ms, 0)) {
            "it was removed from the queue"
        } else if !self.lists.can_air(insert, due_ms) {
            "it has no track that can play"
        } else if let Some(show) = self.show_in_the_way(due_ms) {
            return show;
        } else if self.lists.music(due_ms).shares.is_empty() && self.inputs.agenda.at(due_ms).is_none() {
            "the mount has no music then"
        } else if insert.1.on_time {
            "another insert plays until its next time, or until a show"
        } else {
            "no track ends early enough before its next time or a show; let it start on the second"
        };
        why.into()
    }

    fn check_row(&self, row: &Row, problems: &mut Problems) {
        let (entry, time_ms, name) = (&row.entry, row.period.start, ordered_by(row));
        for rule in &entry.broken_rules {
            problems.add(time_ms, "relaxed", entry.playlist.as_ref(), rule.warning(entry.playlist.as_ref()));
        }
        let subject = name.map_or("a pinned track".into(), ToString::to_string);
        if entry.is_jingle && row.is_faded && !entry.is_cut {
            problems.add(
                time_ms,
                "cut",
                name,
                format!("{subject} does not play to its end, because a show begins or ends"),
            );
        }
        let is_first = |due_ms| name.is_none_or(|name| entry.id == airing_entry_id(name, due_ms, 0));
        if let Some(due_ms) = entry.due_ms.filter(|due_ms| is_first(*due_ms)) {
            let on_time = match name {
                Some(name) => self.lists.get(name).is_some_and(|(_, playlist)| playlist.on_time),
                None => self.edits.pins.iter().any(|pin| pin.time_ms == due_ms && pin.on_time),
            };
            if on_time && time_ms > due_ms + LATE_MS.0 {
                problems.add(
                    due_ms,
                    "late",
                    name,
                    format!("{subject} starts late, because an insert or a show plays first"),
                );
            } else if time_ms > due_ms + LATE_MS.1 {
                let message = format!("{subject} waits for more than 10 minutes; let it start on the second");
                problems.add(due_ms, "late", name, message);
            }
        }
        let is_music = entry.origin == Origin::Rotation && !entry.is_jingle && entry.placement.content.is_none();
        if is_music && self.lists.music(time_ms).leniency != Leniency::None {
            problems.add(time_ms, "gap", None, "no playlist with songs is due, so the others fill in".into());
        }
    }
}
