//! A mount's timeline, and its time on air.

use std::ops::{ControlFlow, Range};

use jiff::tz::TimeZone;
use rusqlite::Connection;

use super::{
    as_run::{self, Listing},
    plays::{MARGIN_MS, check_sessions},
};
use crate::{
    day_log::{AirTime, DayLog, MAX_TIMELINE_DAYS, MAX_TIMELINE_ENTRIES, Stretch, TimelineQuery, notes_log},
    error::{Error, Result},
    query::Selection,
    record::{MAX_TIME_MS, Source},
    rules::{
        blocks::{self, Song},
        calendar::{DAY_MS, date_at, month_range},
        stretches::{self, Part, START_UP_MS},
        timeline::Entry,
    },
    tables::scan,
};

type Session = Entry<(Source, Option<u64>)>;

fn selection(mount: &str, range: &Range<i64>) -> Selection {
    Selection { mount: Some(mount.to_owned()), from_ms: range.start, until_ms: range.end }
}

fn overlap(a: &Range<i64>, b: &Range<i64>) -> Option<Range<i64>> {
    Some(a.start.max(b.start)..a.end.min(b.end)).filter(|both| !both.is_empty())
}

fn read_parts(db: &Connection, log: &str, range: &Range<i64>) -> Result<Vec<Part>> {
    let mut parts = Vec::new();
    scan::parts(db, &selection(log, range), |part: Session| {
        stretches::add_part(&mut parts, (part.start_ms..part.end_ms, part.subject.0));
        check_sessions(parts.len())
    })?;
    Ok(parts)
}

/// From the mount's first record until now, or until the last record of a deleted mount.
fn lifetime(db: &Connection, query: &TimelineQuery) -> Result<Range<i64>> {
    let span = |log: &str| -> Result<Range<i64>> {
        let (mut first_ms, mut last_ms) = (MAX_TIME_MS, if query.is_deleted { 0 } else { query.now_ms });
        scan::parts(db, &selection(log, &(0..MAX_TIME_MS)), |part: Session| {
            (first_ms, last_ms) = (first_ms.min(part.start_ms), last_ms.max(part.end_ms));
            Ok(if query.is_deleted { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
        Ok(first_ms..last_ms)
    };
    let (sources, notes) = (span(&query.mount)?, span(&notes_log(&query.mount))?);
    let first_ms = if sources.start - notes.start <= START_UP_MS { sources.start } else { notes.start };
    Ok(first_ms..sources.end.max(notes.end).min(query.now_ms))
}

/// Reads a day beyond the range, so that the result does not depend on where a range ends. Also returns the notes.
pub(super) fn read_stretches(
    db: &Connection,
    mount: &str,
    (range, lifetime): (&Range<i64>, &Range<i64>),
    is_complete: bool,
) -> Result<(Vec<Stretch>, Vec<Part>)> {
    let scanned = (range.start - MARGIN_MS).max(lifetime.start)..(range.end + MARGIN_MS).min(lifetime.end);
    let (sources, notes) = (read_parts(db, mount, &scanned)?, read_parts(db, &notes_log(mount), &scanned)?);
    let mut all = stretches::stretches(
        &scanned,
        &sources,
        &notes,
        &as_run::stops_ms(db, is_complete)?,
        stretches::Outages::Whole,
    );
    if let Some(first) = all.first_mut() {
        first.began_earlier = scanned.start > lifetime.start;
    }
    Ok((all, notes))
}

pub(super) fn read_songs(db: &Connection, mount: &str, range: &Range<i64>) -> Result<Vec<Song>> {
    let mut songs = Vec::new();
    as_run::each_item(db, &selection(mount, range), Listing { with_audience: false, ..Listing::SONGS }, |song| {
        songs.push((song.row.start_ms..song.row.end_ms, song.row.playlist));
        check_sessions(songs.len()).map(drop)
    })?;
    Ok(songs)
}

/// Cuts a stretch to a range. An outage keeps its whole length.
fn cut(stretch: Stretch, range: &Range<i64>) -> Option<Stretch> {
    let inside = overlap(&stretch.period, range)?;
    let period = if stretch.on_air.is_outage() { stretch.period.clone() } else { inside };
    let began_earlier = stretch.began_earlier || stretch.period.start < period.start;
    let continues = stretch.continues || stretch.period.end > period.end;
    Some(Stretch { period, began_earlier, continues, ..stretch })
}

pub(crate) fn timeline(db: &Connection, query: &TimelineQuery) -> Result<DayLog> {
    selection(&query.mount, &query.range).check()?;
    if query.range.end - query.range.start > MAX_TIMELINE_DAYS * DAY_MS {
        return Err(Error::Invalid(format!(
            "a timeline covers at most {MAX_TIMELINE_DAYS} days: choose a shorter range"
        )));
    }
    let lifetime = lifetime(db, query)?;
    let Some(range) = overlap(&query.range, &lifetime) else { return Ok(DayLog::default()) };
    let (mut all, notes) = read_stretches(db, &query.mount, (&range, &lifetime), query.is_complete)?;
    if let Some(last) = all.last_mut() {
        last.continues = !query.is_deleted || last.period.end < lifetime.end;
    }
    let total = stretches::air_time(range.clone(), &all);
    let all = all.into_iter().filter_map(|stretch| cut(stretch, &range)).collect();
    let stretches = blocks::with_songs(all, &read_songs(db, &query.mount, &range)?);
    let shared = read_parts(db, &notes_log(""), &range)?;
    let mut alerts = stretches::alerts(notes.iter().chain(&shared));
    alerts.retain(|alert| overlap(&alert.period, &range).is_some());
    if stretches.len().max(alerts.len()) > MAX_TIMELINE_ENTRIES {
        let message = format!("the timeline has more than {MAX_TIMELINE_ENTRIES} entries: choose a shorter range");
        return Err(Error::Invalid(message));
    }
    Ok(DayLog { stretches, alerts, total })
}

pub(crate) fn months(db: &Connection, query: &TimelineQuery, zone: &TimeZone) -> Result<Vec<(String, AirTime)>> {
    selection(&query.mount, &query.range).check()?;
    let (lifetime, mut months) = (lifetime(db, query)?, Vec::new());
    let Some(mut rest) = overlap(&query.range, &lifetime) else { return Ok(months) };
    while !rest.is_empty() {
        let mut date = date_at(rest.start, zone)?;
        // Some zones have set their clocks back across midnight. The repeated time belongs to the new month.
        if month_range(date.year(), date.month(), zone)?.1 <= rest.start {
            date = date.tomorrow()?;
        }
        let month = rest.start..month_range(date.year(), date.month(), zone)?.1.min(rest.end);
        let (all, _) = read_stretches(db, &query.mount, (&month, &lifetime), query.is_complete)?;
        rest.start = month.end;
        months.push((date.strftime("%Y-%m").to_string(), stretches::air_time(month, &all)));
    }
    Ok(months)
}
