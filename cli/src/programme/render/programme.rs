//! Text output of `programme`.

use autoradio_proto::admin::{ProgrammeEntry, ProgrammeProblem, ProgrammeReply};
use autoradio_text::sanitize;

use super::queue::song;
use crate::base::{
    calendar::Calendar,
    output::{
        Colour, OutputStyle,
        table::{Column, table},
        units::{playing_time, plural},
    },
};

/// A timed insert starts within this time of its order, unless it waits for a song.
const ON_TIME_MS: u64 = 1_000;

pub(crate) fn programme(mount: &str, day: &ProgrammeReply, calendar: &Calendar, style: OutputStyle) -> String {
    let headline = format!("{mount} on {}, with times in {}", day.date, day.timezone);
    let mut out = style.paint(Colour::Bold, &sanitize::line(&headline)) + "\n\n";
    let columns = [
        ("TIME", Column::Text),
        ("LENGTH", Column::Number),
        ("TITLE", Column::Truncated),
        ("PLAYLIST", Column::Truncated),
        ("NOTE", Column::Truncated),
    ];
    let row = |it: &ProgrammeEntry| {
        let source = if it.clock.is_empty() { it.playlist.clone() } else { format!("{} > {}", it.clock, it.playlist) };
        let title = song(&it.artist, &it.title);
        vec![calendar.time_of_day(it.start_ms), playing_time(it.length_ms), title, source, notes(it, calendar)]
    };
    if day.entries.is_empty() {
        out += "Nothing is planned.\n";
    } else {
        out += &table(style, &columns, day.entries.iter().map(row).collect());
    }
    if day.problems.is_empty() {
        return out + "\nNo problems.\n";
    }
    out += &format!("\n{}:\n", style.paint(Colour::Warning, &plural(day.problems.len(), "problem")));
    out.extend(day.problems.iter().map(|it| problem(it, &day.date, calendar, style)));
    out
}

fn notes(entry: &ProgrammeEntry, calendar: &Calendar) -> String {
    let kind = match entry.kind.as_str() {
        "rotation" | "file" => "",
        "pin" => "pinned",
        "request" => "listener's request",
        other => other,
    };
    let due_ms = entry.due_ms.filter(|due_ms| due_ms.abs_diff(entry.start_ms) > ON_TIME_MS);
    let notes = [
        (!kind.is_empty()).then(|| kind.to_owned()),
        due_ms.map(|due_ms| format!("due at {}", calendar.time_of_day(due_ms))),
        (!entry.show.is_empty()).then(|| format!("show {}", entry.show)),
        entry.is_faded.then(|| "faded out".to_owned()),
    ];
    notes.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn problem(problem: &ProgrammeProblem, date: &str, calendar: &Calendar, style: OutputStyle) -> String {
    let count = if problem.count > 1 { format!(" ({} times)", problem.count) } else { String::new() };
    // The day's first track may have begun on the day before.
    let local = calendar.local(problem.time_ms);
    let time = format!("  {}  ", if local.starts_with(date) { calendar.time_of_day(problem.time_ms) } else { local });
    format!("{time}{}\n", style.wrap(&format!("{}{count}", sanitize::line(&problem.message)), time.len()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::calendar::tests::berlin;

    #[test]
    fn log_has_local_times_and_ends_with_the_problems() {
        let calendar = berlin();
        let at = |time: &str| calendar.parse_future_ms(&format!("2027-01-05 {time}")).unwrap();
        let hit = ProgrammeEntry {
            kind: "rotation".into(),
            start_ms: at("07:57:10"),
            length_ms: 185_000,
            artist: "Anna".into(),
            title: "One\u{1b}".into(),
            playlist: "hits".into(),
            clock: "hour".into(),
            is_faded: true,
            ..ProgrammeEntry::default()
        };
        let (start_ms, due_ms) = (at("08:00:15"), Some(at("08:00")));
        let news = ProgrammeEntry { kind: "insert".into(), start_ms, due_ms, ..ProgrammeEntry::default() };
        let message = "evening has no tracks".into();
        let problems = vec![ProgrammeProblem { time_ms: at("20:00"), message, count: 2, ..Default::default() }];
        let day = ProgrammeReply { entries: vec![hit, news], problems, ..ProgrammeReply::default() };
        let text = programme("/a", &day, &calendar, OutputStyle::default());
        for expected in ["07:57:10    3:05  Anna - One\u{fffd}  hour > hits  faded out\n", "insert, due at 08:00:00\n"]
        {
            assert!(text.contains(expected), "{text}");
        }
        assert!(text.ends_with("1 problem:\n  20:00:00  evening has no tracks (2 times)\n"), "{text}");
        let empty = programme("/a", &ProgrammeReply::default(), &calendar, OutputStyle::default());
        assert!(empty.ends_with("Nothing is planned.\n\nNo problems.\n"), "{empty}");
    }

    #[test]
    fn problem_of_a_track_from_the_day_before_has_its_date() {
        let calendar = berlin();
        let line = |time: &str| {
            let time_ms = calendar.parse_future_ms(time).unwrap();
            let found = ProgrammeProblem { time_ms, message: "why".into(), ..Default::default() };
            problem(&found, "2027-01-05", &calendar, OutputStyle::default())
        };
        assert_eq!(line("2027-01-04 23:59"), "  2027-01-04 23:59:00  why\n");
        assert_eq!(line("2027-01-05 23:59"), "  23:59:00  why\n");
    }
}
