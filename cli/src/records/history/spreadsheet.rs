//! The output of `-o csv`: RFC 4180 in UTF-8, with a header row.

use std::io;

use autoradio_text::sanitize;

use super::{
    Grouping,
    spots::{Airing, Spots},
    timeline::{AirTime, Months, Timeline, TimelineEntry},
    views::{Figures, Play, Plays, SessionLengths, Stats},
};

/// Writes one row per period or group. There is no row for the total, so that a spreadsheet can sum the columns.
pub(crate) fn stats_csv(stats: &Stats, out: impl io::Write) -> io::Result<()> {
    if stats.by == Grouping::Episode {
        let row = |row: &Figures| {
            let texts = [&row.key, &row.mount, &row.show_id, &row.episode_id].map(|cell| text(cell.as_ref()));
            texts.into_iter().chain([number(row.episode_plays)]).collect()
        };
        let header = "episode mount show_id episode_id plays".split(' ').map(String::from);
        return write(out, header.collect(), stats.rows.iter().map(row));
    }
    let length_name = |it: &SessionLengths| match it.until_s {
        Some(until_s) => format!("sessions_{}_to_{until_s}_s", it.from_s),
        None => format!("sessions_from_{}_s", it.from_s),
    };
    let names = "from until listener_hours average_listeners peak_listeners unique_listeners unique_is_estimate sessions \
        mean_session_s";
    let header = [stats.by.name()].into_iter().chain(names.split(' ').map(String::from));
    let classes = &stats.total.session_lengths;
    let row = |row: &Figures| {
        let mut cells = vec![
            text(row.key.as_ref()),
            row.from.clone(),
            row.until.clone(),
            row.listener_hours.to_string(),
            row.average_listeners.to_string(),
            number(row.peak_listeners),
            number(row.unique_listeners),
            row.unique_is_estimate.to_string(),
            row.sessions.to_string(),
            row.mean_session_s.to_string(),
        ];
        cells.extend((0..classes.len()).map(|at| number(row.session_lengths.get(at).map(|it| it.sessions))));
        cells.push(row.unique_is_daily_average.to_string());
        cells
    };
    let header = header.chain(classes.iter().map(length_name)).chain(["unique_is_daily_average".to_owned()]);
    write(out, header.collect(), stats.rows.iter().map(row))
}

/// Writes one row per play.
pub(crate) fn plays_csv(plays: &Plays, out: impl io::Write) -> io::Result<()> {
    let header = "start length_s text artist title album label isrc dj listeners unique_listeners playlist kind cause";
    let row = |play: &Play| {
        let tags = [&play.artist, &play.title, &play.album, &play.label, &play.isrc, &play.dj];
        let mut cells = vec![play.start.clone(), play.length_s.to_string(), text(Some(&play.text))];
        cells.extend(tags.map(|tag| text(tag.as_ref())));
        cells.extend([play.listeners, play.unique_listeners].map(number));
        cells.extend([play.playlist.as_ref(), Some(&play.kind), play.cause.as_ref()].map(text));
        cells
    };
    write(out, header.split(' ').map(String::from).collect(), plays.plays.iter().map(row))
}

/// Writes one row per airing, also for a missed one.
pub(crate) fn spots_csv(spots: &Spots, out: impl io::Write) -> io::Result<()> {
    let header = "time due state reason playlist clock track title length_s listeners recording";
    let row = |it: &Airing| {
        let mut cells = vec![it.time.clone(), it.due.clone().unwrap_or_default(), text(Some(&it.state))];
        cells.extend([&it.reason, &it.playlist, &it.clock, &it.track, &it.title].map(|cell| text(cell.as_ref())));
        cells.extend([it.length_s.to_string(), number(it.listeners), text(it.recording.as_ref())]);
        cells
    };
    write(out, header.split(' ').map(String::from).collect(), spots.airings.iter().map(row))
}

/// Writes one row per entry, without the alerts and the changes.
pub(crate) fn timeline_csv(timeline: &Timeline, out: impl io::Write) -> io::Result<()> {
    let header = "from until length_s kind name show playlists titles causes recording";
    let row = |it: &TimelineEntry| {
        let mut cells = vec![it.from.clone(), it.until.clone(), it.length_s.to_string(), text(Some(&it.kind))];
        cells.extend([text(it.name.as_ref()), text(it.show.as_ref()), text(Some(&it.playlists.join("; ")))]);
        cells.extend([it.titles.to_string(), text(Some(&it.causes.join("; "))), text(it.recording.as_ref())]);
        cells
    };
    write(out, header.split(' ').map(String::from).collect(), timeline.entries.iter().map(row))
}

/// Writes one row per month.
pub(crate) fn months_csv(months: &Months, out: impl io::Write) -> io::Result<()> {
    let header = "month on_air_share outages on_air_s fallback_s outage_s idle_s unknown_s";
    let row = |it: &AirTime| {
        let share = it.on_air_share.map(|share| share.to_string()).unwrap_or_default();
        let mut cells = vec![text(it.month.as_ref()), share, it.outages.to_string()];
        cells.extend([it.on_air_s, it.fallback_s, it.outage_s, it.idle_s, it.unknown_s].map(|time| time.to_string()));
        cells
    };
    write(out, header.split(' ').map(String::from).collect(), months.months.iter().map(row))
}

fn write(mut out: impl io::Write, header: Vec<String>, rows: impl Iterator<Item = Vec<String>>) -> io::Result<()> {
    // The csv crate would hide the kind of an IO error, and the caller must recognize a closed pipe.
    let mut writer = csv::Writer::from_writer(Vec::new());
    [header].into_iter().chain(rows).try_for_each(|row| writer.write_record(row))?;
    out.write_all(&writer.into_inner().map_err(|error| error.into_error())?)?;
    out.flush()
}

fn text(value: Option<&String>) -> String {
    sanitize::spreadsheet_cell(value.map_or("", String::as_str))
}

fn number(value: Option<u64>) -> String {
    value.map(|number| number.to_string()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use autoradio_proto::admin::{PlayInfo, SessionLengthCount, StatsRow};

    use super::*;
    use crate::{
        base::calendar::tests::berlin,
        records::history::{Coverage, args::Grouping},
    };

    #[test]
    fn titles_stay_text() {
        let (text, artist, album) = ("=1+1, \"x\"".into(), "@a\nb".into(), "-Ü".into());
        let play = PlayInfo { length_ms: 1_500, text, artist, album, listeners: Some(3), ..PlayInfo::default() };
        let (coverage, [mount, from, until]) = (Coverage::of([].into_iter()), <[String; 3]>::default());
        let mut out = Vec::new();
        plays_csv(&Plays { coverage, mount, from, until, plays: vec![Play::new(play, &berlin())] }, &mut out).unwrap();
        let row = "1970-01-01T01:00:00+01:00,1.5,\"'=1+1, \"\"x\"\"\",'@a\u{fffd}b,,'-Ü,,,,3,,,song,";
        assert_eq!(String::from_utf8(out).unwrap().lines().nth(1), Some(row));
    }

    #[test]
    fn each_range_of_session_lengths_has_a_column() {
        let session_lengths =
            [(0, 4), (60, 1)].map(|(from_s, sessions)| SessionLengthCount { from_s, sessions }).into();
        let row = StatsRow { key: "DE".into(), listened_ms: 5_400_000, session_lengths, ..StatsRow::default() };
        let [row, total] = [row.clone(), row].map(|row| Figures::new(row, &berlin()));
        let (coverage, mut out) = (Coverage::of([].into_iter()), Vec::new());
        stats_csv(&Stats { coverage, mount: None, by: Grouping::Country, rows: vec![row], total }, &mut out).unwrap();
        let text = String::from_utf8(out).unwrap();
        assert!(text.starts_with("country,from,until,listener_hours,"), "{text}");
        assert!(
            text.contains(",mean_session_s,sessions_0_to_60_s,sessions_from_60_s,unique_is_daily_average\nDE,"),
            "{text}"
        );
        assert!(text.ends_with(",1.5,0,,,false,0,0,4,1,false\n"), "{text}");
    }
}
