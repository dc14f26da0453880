//! Listener statistics, the play log, and the notices of `report`.

use std::time::Duration;

use autoradio_text::sanitize;

use crate::{
    base::{
        calendar::Calendar,
        duration,
        output::{
            OutputStyle,
            table::{
                Column::{Number, Text, Truncated},
                table,
            },
            units::{count, plural},
        },
    },
    records::history::{Coverage, Figures, Grouping, Play, Plays, Report, SessionLengths, Stats, chart},
};

/// The length of the longest bar in a table of groups, in characters.
const BAR_CHARS: f64 = 12.0;

/// `range` holds the start and the end as local times.
pub(crate) fn stats(stats: &Stats, [from, until]: &[String; 2], style: OutputStyle) -> String {
    let (mount, zone) = (stats.mount.as_deref().unwrap_or("all mounts"), &stats.coverage.timezone);
    let heading =
        |what: &str| sanitize::line(&format!("{what} of {mount} from {from} until {until} ({zone})")) + "\n\n";
    if stats.by == Grouping::Episode {
        return heading("Episode plays") + &episodes(stats, style);
    }
    let mut text = heading("Listeners");
    if let (Some(width), true, [first, .., last]) = (style.width, stats.by.is_period(), &stats.rows[..]) {
        let averages: Vec<f64> = stats.rows.iter().map(|row| row.average_listeners).collect();
        let [first, last] = [first, last].map(|row| sanitize::line(row.key.as_deref().unwrap_or_default()));
        let chart = chart(&averages, (&first, &last), width.into());
        text += &if chart.is_empty() { chart } else { format!("Average listeners\n{chart}\n") };
    }
    let most_hours = stats.rows.iter().map(|row| row.listener_hours).fold(f64::MIN_POSITIVE, f64::max);
    let has_bars = style.width.is_some() && !stats.by.is_period();
    let bar = |row: &Figures| "█".repeat((row.listener_hours / most_hours * BAR_CHARS).ceil() as usize);
    let mut rows: Vec<_> = stats.rows.iter().map(|row| cells(row.key.as_deref().unwrap_or("unknown"), row)).collect();
    rows.iter_mut().zip(&stats.rows).filter(|_| has_bars).for_each(|(cells, row)| cells.push(bar(row)));
    rows.push(cells("total", &stats.total));
    let key = stats.by.name().to_uppercase();
    let mut columns = vec![(key.as_str(), Text)];
    columns.extend(["HOURS", "AVERAGE", "PEAK", "UNIQUE", "SESSIONS", "MEAN LENGTH"].map(|name| (name, Number)));
    columns.extend(has_bars.then_some(("", Truncated)));
    text += &table(style, &columns, rows);
    if stats.total.unique_is_daily_average {
        text += "/day marks the daily average of unique listeners.\n";
    }
    if stats.total.unique_is_estimate {
        text += "~ marks an estimate. After a restart of all nodes, a listener may count twice on that day.\n";
    }
    if stats.total.sessions > 0 {
        let rows = stats.total.session_lengths.iter().map(|it| length_cells(it, stats.total.sessions)).collect();
        text += "\n";
        text += &table(style, &[("SESSION LENGTH", Text), ("SESSIONS", Number), ("SHARE", Number)], rows);
    }
    if let plays @ Some(1..) = stats.total.episode_plays {
        text +=
            &format!("\nEpisode plays, which are not included above: {}. --by episode lists them.\n", number(plays));
    }
    text
}

fn episodes(stats: &Stats, style: OutputStyle) -> String {
    let cells = |row: &Figures, name: &str| {
        vec![number(row.episode_plays), row.mount.clone().unwrap_or_default(), name.to_owned()]
    };
    let rows = stats.rows.iter().map(|row| cells(row, row.key.as_deref().unwrap_or_default()));
    let columns = [("PLAYS", Number), ("MOUNT", Text), ("EPISODE", Truncated)];
    table(style, &columns, rows.chain([cells(&stats.total, "total")]).collect())
}

fn cells(key: &str, row: &Figures) -> Vec<String> {
    let estimate = if row.unique_is_estimate { "~" } else { "" };
    let average = if row.unique_is_daily_average { "/day" } else { "" };
    vec![
        key.to_owned(),
        format!("{:.2}", row.listener_hours),
        format!("{:.1}", row.average_listeners),
        number(row.peak_listeners),
        format!("{estimate}{}{average}", number(row.unique_listeners)),
        number(Some(row.sessions)),
        length(row.mean_session_s.round() as u64),
    ]
}

fn length_cells(lengths: &SessionLengths, all: u64) -> Vec<String> {
    let range = match (lengths.from_s, lengths.until_s) {
        (0, Some(until_s)) => format!("under {}", length(until_s)),
        (from_s, Some(until_s)) => format!("{} to {}", length(from_s), length(until_s)),
        (from_s, None) => format!("{} or more", length(from_s)),
    };
    vec![range, number(Some(lengths.sessions)), format!("{:.0} %", lengths.sessions as f64 * 100.0 / all as f64)]
}

/// `range` holds the start and the end in milliseconds since 1970.
pub(crate) fn plays(plays: &Plays, range: [u64; 2], calendar: &Calendar, style: OutputStyle) -> String {
    if plays.plays.is_empty() {
        let [from, until] = range.map(|time_ms| calendar.local(time_ms));
        return format!("{} played no titles from {from} until {until}.\n", sanitize::line(&plays.mount));
    }
    let has_djs = plays.plays.iter().any(|play| play.dj.is_some());
    let has_playlists = plays.plays.iter().any(|play| play.playlist.is_some());
    let row = |play: &Play| {
        let mut cells =
            vec![calendar.local(play.start_ms), length(play.length_s.round() as u64), number(play.listeners)];
        cells.extend(has_djs.then(|| play.dj.clone().unwrap_or_default()));
        cells.extend(has_playlists.then(|| play.playlist.clone().unwrap_or_default()));
        let detail = play.cause.as_ref().unwrap_or(&play.text);
        cells.push(if play.kind == "song" {
            play.text.clone()
        } else {
            format!("[{}] {detail}", play.kind.replace('_', " "))
        });
        cells
    };
    let mut columns = vec![("START", Text), ("LENGTH", Number), ("LISTENERS", Number)];
    columns.extend(has_djs.then_some(("DJ", Text)));
    columns.extend(has_playlists.then_some(("PLAYLIST", Text)));
    columns.push(("TITLE", Truncated));
    table(style, &columns, plays.plays.iter().map(row).collect())
}

pub(crate) fn report_summary(report: &Report) -> String {
    let (plays, name) = (plural(report.plays as usize, "play"), sanitize::line(&report.file_name));
    let mut text = format!("radioctl: {plays} in {}; the usual file name is {name}\n", report.month);
    if report.incomplete_plays > 0 {
        let rows = report.incomplete_titles.iter().map(|it| {
            vec![it.first_start.clone(), it.plays.to_string(), it.mount.clone(), it.missing.join("; "), it.text.clone()]
        });
        let columns = [("FIRST PLAY", Text), ("PLAYS", Number), ("MOUNT", Text), ("MISSING", Text), ("TITLE", Text)];
        let plays = plural(report.incomplete_plays as usize, "play");
        text += &format!("radioctl: required fields are missing in {plays}; add them before you submit the report:\n");
        text += &table(OutputStyle::default(), &columns, rows.collect());
        let listed: u64 = report.incomplete_titles.iter().map(|it| it.plays).sum();
        if listed < report.incomplete_plays {
            text += &format!("and {} of other titles\n", plural((report.incomplete_plays - listed) as usize, "play"));
        }
    }
    text
}

pub(crate) fn incomplete_result(coverage: &Coverage) -> String {
    coverage
        .warnings
        .iter()
        .map(|it| format!("radioctl: the result may be incomplete: {}\n", sanitize::line(it)))
        .collect()
}

pub(super) fn number(value: Option<u64>) -> String {
    value.map_or_else(|| "-".into(), |value| u32::try_from(value).map_or_else(|_| value.to_string(), count))
}

pub(super) fn length(seconds: u64) -> String {
    duration::show(Duration::from_secs(seconds))
}
