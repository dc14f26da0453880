//! Plans a whole day in advance, with the planner that plans the air.

use std::ops::Range;

use autoradio_machine::library::PlaylistName;
use autoradio_proto::admin::{ProgrammeEntry, ProgrammeProblem};

use super::{Inputs, Planner, Situation};
use crate::rules::{Agenda, Entry, Programme, agenda::Part};

/// The most entries that are planned up to the day's end, and the most that are listed. A day has about 500.
const ENTRIES_MAX: (usize, usize) = (40_000, 5_000);
/// The plan goes on for this long after the day, because an insert of its last minutes may wait.
const OVERTIME_MS: u64 = 15 * 60_000;

/// An entry, and the time for which it is heard.
pub(super) struct Row {
    pub entry: Entry,
    pub period: Range<u64>,
    /// Whether it ends early.
    pub is_faded: bool,
}

/// The entries and the problems of a day, from the present on. The agenda must reach beyond that day.
pub(crate) fn preview(
    old: &Programme,
    inputs: &Inputs<'_>,
    mut situation: Situation,
    day: &Range<u64>,
    must_stop: &dyn Fn() -> bool,
) -> (Vec<ProgrammeEntry>, Vec<ProgrammeProblem>) {
    let (mut old, day) = (old.clone(), day.start.max(situation.due_ms)..day.end);
    if !situation.is_on_air && old.anchor_ms.is_none() {
        // The preview assumes that playout returns now.
        let without_shows = Inputs { agenda: &Agenda::default(), ..*inputs };
        old = Planner::new(&old, &without_shows, Situation { is_interrupted: true, ..situation }, 0).programme;
        situation.position = old.cut;
    }
    let mut planner =
        Planner::new(&old, inputs, Situation { is_on_air: true, is_interrupted: false, ..situation }, day.end);
    let (rows, stop_ms) = planner.plan_rows(&day, must_stop);
    let mut problems = planner.problems(&rows, &(day.start..stop_ms.unwrap_or(day.end).min(day.end)));
    problems.extend(stop_ms.filter(|stop_ms| *stop_ms < day.end).map(|stop_ms| ProgrammeProblem {
        time_ms: stop_ms.max(day.start),
        kind: "incomplete".into(),
        message: "the log ends here, because the tracks are too short to list them all".into(),
        count: 1,
        ..ProgrammeProblem::default()
    }));
    let is_listed = |period: &Range<u64>| period.start < day.end && period.end > day.start;
    let live = inputs.agenda.parts.iter().filter(|part| part.is_live() && is_listed(&part.period)).map(live_entry);
    let mut entries: Vec<_> = rows.iter().filter(|row| is_listed(&row.period)).map(|row| planner.listed(row)).collect();
    entries.extend(live);
    entries.sort_by_key(|entry| entry.start_ms);
    (entries, problems)
}

fn live_entry(Part { name, period, .. }: &Part) -> ProgrammeEntry {
    ProgrammeEntry {
        kind: "live".into(),
        start_ms: period.start,
        length_ms: period.end - period.start,
        title: name.clone(),
        show: name.clone(),
        ..ProgrammeEntry::default()
    }
}

impl Planner<'_> {
    /// Plans to the day's end. Also returns the time at which a limit has stopped that.
    fn plan_rows(&mut self, day: &Range<u64>, must_stop: &dyn Fn() -> bool) -> (Vec<Row>, Option<u64>) {
        let (mut rows, mut stop_ms) = (Vec::new(), None);
        for count in 0.. {
            // The last entry changes when the next one is added.
            let finished = self.programme.entries.len().saturating_sub(1);
            self.move_to_rows(finished, day, &mut rows);
            let Some(entry) = self.add_entry().and(self.programme.entries.last()) else { break };
            let start_ms = self.time_ms(entry.start);
            if start_ms >= day.end + OVERTIME_MS && !entry.is_jingle {
                break;
            } else if count >= ENTRIES_MAX.0 || rows.len() >= ENTRIES_MAX.1 || must_stop() {
                stop_ms = Some(start_ms);
                break;
            } else if let Some(live) = self.inputs.agenda.at(start_ms).filter(|part| part.is_live()) {
                self.programme.entries.pop();
                self.move_to_rows(self.programme.entries.len(), day, &mut rows);
                self.programme.base.interrupt();
                self.programme.segments.clear();
                self.programme.cut = self.programme.frame_at(live.period.end).unwrap_or(self.programme.cut) + 1;
            }
        }
        self.move_to_rows(self.programme.entries.len(), day, &mut rows);
        (rows, stop_ms)
    }

    /// Removes the programme's first entries, and keeps those as rows that can matter for the day.
    fn move_to_rows(&mut self, count: usize, day: &Range<u64>, rows: &mut Vec<Row>) {
        let entries: Vec<_> = self.programme.entries.drain(..count).collect();
        for mut entry in entries {
            self.programme.base = std::mem::take(&mut entry.after);
            let (start_ms, end_ms) = (self.time_ms(entry.start), self.time_ms(entry.end()));
            let mut live = self.inputs.agenda.parts.iter().filter(|part| part.is_live() && part.period.end > start_ms);
            let live = live.next().filter(|part| !part.finish_track || part.period.start <= start_ms);
            let period = start_ms..live.map_or(end_ms, |part| part.period.start.min(end_ms));
            if !period.is_empty() && (period.end > day.start || entry.due_ms >= Some(day.start)) {
                let is_faded = entry.placement.full_length.is_some() || entry.is_cut || period.end < end_ms;
                rows.push(Row { entry, period, is_faded });
            }
        }
    }

    fn listed(&self, Row { entry, period, is_faded }: &Row) -> ProgrammeEntry {
        let tags = entry.insert_title.as_ref().unwrap_or(&entry.title).tags();
        let text = |name: &Option<PlaylistName>| name.as_ref().map(ToString::to_string).unwrap_or_default();
        let show = self.inputs.agenda.at(entry.placement.planned_ms.unwrap_or(period.start));
        ProgrammeEntry {
            id: format!("{:08x}", entry.id),
            kind: entry.kind().into(),
            start_ms: period.start,
            length_ms: period.end - period.start,
            track: entry.track.to_string(),
            artist: tags.artist.into(),
            title: tags.title.into(),
            playlist: text(&entry.playlist),
            clock: text(&entry.clock),
            show: show.map(|part| part.name.clone()).unwrap_or_default(),
            due_ms: entry.due_ms,
            is_faded: *is_faded,
        }
    }
}
