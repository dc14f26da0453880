//! Plays with their audience, and source sessions.

use std::ops::ControlFlow;

use rusqlite::Connection;

use super::audiences::AudienceReader;
use crate::{
    error::{Error, Result},
    query::{Coverage, MAX_SOURCE_ROWS, PlayRow, Selection, SourceRow},
    record::{Source, WriterId},
    rules::{
        airings::Airings,
        calendar::DAY_MS,
        credits::Credits,
        sessions::LOOKBACK_MS,
        timeline::{Entry, MAX_GAP_MS, Play, Timeline},
    },
    tables::{days, records::Kind, scan},
};

/// Plays are merged and counted this far beyond the part of the range that is being read.
pub(crate) const MARGIN_MS: i64 = DAY_MS;
/// The number of plays that are in memory at a time. The tests use a small number, so that they cross many windows.
const WINDOW_PLAYS: usize = if cfg!(test) { 7 } else { 10_000 };

/// Selects the plays of a range, and the detail that is computed for them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Listing {
    /// The plays that are on air at any time in the range, with their audience.
    OnAir,
    /// The plays that start in the range, with their audience.
    Started,
    /// The plays that start in the range. No connections are read.
    StartedWithoutAudience,
}

pub(super) fn widened(selection: &Selection) -> Selection {
    let (from_ms, until_ms) = (selection.from_ms - MARGIN_MS, selection.until_ms + MARGIN_MS);
    Selection { mount: selection.mount.clone(), from_ms, until_ms }
}

/// Passes plays to `visit` in order of start time.
pub(crate) fn each_play(
    db: &Connection,
    selection: &Selection,
    listing: Listing,
    mut visit: impl FnMut(PlayRow) -> Result<()>,
) -> Result<Coverage> {
    each_play_with_first_part(db, selection, listing, |play, _| visit(play))
}

/// Passes the plays that are on air in the range to `visit`, each with the name of its DJ, which may be empty.
pub(crate) fn each_play_with_dj(
    db: &Connection,
    selection: &Selection,
    mut visit: impl FnMut(PlayRow, &str) -> Result<()>,
) -> Result<Coverage> {
    selection.check()?;
    let mut credits = Credits::default();
    scan::parts(db, &widened(selection), |part| check_sessions(credits.push(part)))?;
    each_play_with_first_part(db, selection, Listing::OnAir, |play, first_part| {
        let dj = credits.dj(&play.mount, play.start_ms, first_part);
        visit(play, dj)
    })
}

fn each_play_with_first_part(
    db: &Connection,
    selection: &Selection,
    listing: Listing,
    mut visit: impl FnMut(PlayRow, (WriterId, i64)) -> Result<()>,
) -> Result<Coverage> {
    selection.check()?;
    let unrecorded = days::Unrecorded::read(db)?;
    let (mut from_ms, mut reader) = (selection.from_ms, AudienceReader::default());
    while from_ms < selection.until_ms {
        let day = Selection { from_ms, until_ms: (from_ms + DAY_MS).min(selection.until_ms), ..selection.clone() };
        let (plays, until_ms) = read_window(db, &day, listing == Listing::OnAir && from_ms == selection.from_ms)?;
        let counted = if listing == Listing::StartedWithoutAudience { &[] } else { plays.as_slice() };
        let mut audiences = reader.count(db, &widened(&day), &unrecorded, counted)?.peekable();
        for (index, Entry { mount, start_ms, end_ms, open, subject, first_part, .. }) in plays.into_iter().enumerate() {
            let audience = audiences.next_if(|(own, _)| *own == index).map(|(_, audience)| audience);
            let Play { track, playlist, .. } = subject;
            visit(PlayRow { mount, start_ms, end_ms, open, track, playlist, audience }, first_part)?;
        }
        from_ms = scan::first_ms(db, Kind::Play, until_ms - 1)?.map_or(i64::MAX, |next_ms| next_ms.max(until_ms));
    }
    Ok(Coverage { expired_before_ms: unrecorded.end_within(selection.from_ms, selection.until_ms) })
}

/// Returns the first plays that start in the range, and the time before which all have been returned. `with_earlier`
/// adds the plays that are on air at the start of the range.
fn read_window(db: &Connection, range: &Selection, with_earlier: bool) -> Result<(Vec<Entry<Play>>, i64)> {
    let Selection { from_ms, mut until_ms, .. } = *range;
    let is_wanted = |play: &Entry<Play>, until_ms: i64| {
        play.start_ms < until_ms && (play.start_ms >= from_ms || (with_earlier && play.end_ms > from_ms))
    };
    let scanned = Selection { from_ms: from_ms - if with_earlier { MARGIN_MS } else { LOOKBACK_MS }, ..widened(range) };
    let (mut timeline, mut count, mut last_end_ms) = (Timeline::new(), 0, from_ms);
    let airings = read_airings(db, &scanned)?;
    scan::parts(db, &scanned, |part: Entry<Play>| {
        if part.start_ms >= until_ms.max(last_end_ms + MAX_GAP_MS + 1) {
            return Ok(ControlFlow::Break(()));
        }
        if (from_ms..until_ms).contains(&part.start_ms) {
            count += 1;
            if count == WINDOW_PLAYS {
                until_ms = part.start_ms + 1;
            }
        }
        if (part.start_ms < until_ms || timeline.can_change_before(&part, until_ms))
            && let Some(play) =
                timeline.push(Entry { airing: airings.of(&part), ..part }).filter(|play| play.start_ms < until_ms)
            && (with_earlier || play.start_ms >= from_ms)
        {
            last_end_ms = last_end_ms.max(play.end_ms);
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok((timeline.finish().into_iter().filter(|play| is_wanted(play, until_ms)).collect(), until_ms))
}

/// Reads the source sessions that the plays of a range belong to. Of too many, it reads only the first ones.
fn read_airings(db: &Connection, range: &Selection) -> Result<Airings> {
    let mut airings = Airings::default();
    scan::parts(db, range, |part| {
        Ok(if airings.push(part) < MAX_SOURCE_ROWS { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(airings)
}

pub(super) fn check_sessions(count: usize) -> Result<ControlFlow<()>> {
    if count > MAX_SOURCE_ROWS {
        let message = format!("the time range has more than {MAX_SOURCE_ROWS} source sessions: choose a shorter one");
        return Err(Error::Invalid(message));
    }
    Ok(ControlFlow::Continue(()))
}

pub(crate) fn sources(db: &Connection, selection: &Selection) -> Result<Vec<SourceRow>> {
    selection.check()?;
    let mut timeline = Timeline::<(Source, Option<u64>)>::new();
    scan::parts(db, &widened(selection), |part| {
        timeline.push(part);
        check_sessions(timeline.count())
    })?;
    let touches = |entry: &Entry<_>| entry.start_ms < selection.until_ms && entry.end_ms > selection.from_ms;
    let into_row = |Entry { mount, start_ms, end_ms, open, subject: (source, dj_id), .. }| SourceRow {
        mount,
        start_ms,
        end_ms,
        open,
        source,
        dj_id,
    };
    Ok(timeline.finish().into_iter().filter(touches).map(into_row).collect())
}
