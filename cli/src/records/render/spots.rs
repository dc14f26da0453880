//! The airings of inserts, with their totals.

use autoradio_text::sanitize;

use super::history::{length, number};
use crate::{
    base::{
        calendar::Calendar,
        output::{
            OutputStyle,
            table::{
                Column::{Number, Text, Truncated},
                table,
            },
        },
    },
    records::history::{Airing, Spot, Spots},
};

/// `range` holds the start and the end in milliseconds since 1970.
pub(crate) fn spots(spots: &Spots, range: [u64; 2], calendar: &Calendar, style: OutputStyle) -> String {
    let mount = sanitize::line(&spots.mount);
    if spots.airings.is_empty() {
        let [from, until] = range.map(|time_ms| calendar.local(time_ms));
        return format!("{mount} has no such airings from {from} until {until}.\n");
    }
    let mut text = format!("{}\n{}", airings(&spots.airings, calendar, style), totals(&spots.spots, style));
    if let Some(last) = spots.airings.iter().rfind(|airing| airing.recording.is_some()) {
        let (from, seconds) = (&last.time, last.length_s.ceil() + 1.0);
        text += &format!(
            "\n-o csv and -o json link to each recording. To get the last one:\n  \
            radioctl recording get {} --from {from} --duration {seconds}s > FILE\n",
            autoradio_text::shell::quote(&mount)
        );
    }
    text
}

fn airings(airings: &[Airing], calendar: &Calendar, style: OutputStyle) -> String {
    let has_recordings = airings.iter().any(|airing| airing.recording.is_some());
    let row = |airing: &Airing| {
        let is_missed = airing.track.is_none();
        let mut cells = vec![
            calendar.local(airing.time_ms),
            airing.state.clone(),
            if is_missed { "-".into() } else { length(airing.length_s.round() as u64) },
            number(airing.listeners),
        ];
        cells.extend(has_recordings.then(|| if airing.recording.is_some() { "yes" } else { "no" }.to_owned()));
        cells.push(joined([&airing.clock, &airing.playlist], "/"));
        cells.push(joined([&airing.title, &airing.reason], ": "));
        cells
    };
    let mut columns = vec![("TIME", Text), ("STATE", Text), ("LENGTH", Number), ("LISTENERS", Number)];
    columns.extend(has_recordings.then_some(("RECORDED", Text)));
    columns.extend([("PLAYLIST", Text), ("TITLE OR REASON", Truncated)]);
    table(style, &columns, airings.iter().map(row).collect())
}

fn joined(parts: [&Option<String>; 2], separator: &str) -> String {
    parts.into_iter().flatten().map(String::as_str).collect::<Vec<_>>().join(separator)
}

fn totals(spots: &[Spot], style: OutputStyle) -> String {
    let figures = |spot: &Spot| [spot.aired.into(), spot.cut.into(), spot.missed.into(), spot.listeners];
    let row = |figures: [u64; 4], names: [String; 2]| -> Vec<String> {
        figures.map(|figure| number(Some(figure))).into_iter().chain(names).collect()
    };
    let names = |spot: &Spot| [&spot.playlist, &spot.title].map(|name| name.clone().unwrap_or_default());
    let mut rows: Vec<_> = spots.iter().map(|spot| row(figures(spot), names(spot))).collect();
    let sums = std::array::from_fn(|at| spots.iter().map(|spot| figures(spot)[at]).sum());
    rows.push(row(sums, ["total".into(), String::new()]));
    let columns = [
        ("AIRED", Number),
        ("CUT", Number),
        ("MISSED", Number),
        ("LISTENERS", Number),
        ("PLAYLIST", Text),
        ("TITLE", Truncated),
    ];
    table(style, &columns, rows)
}
