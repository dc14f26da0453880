//! The play log with its DJs, and source sessions.

use std::ops::ControlFlow;

use rusqlite::Connection;

use super::{
    as_run::{self, Listing, Logged},
    day_log::read_stretches,
};
use crate::{
    error::{Error, Result},
    query::{Coverage, MAX_SOURCE_ROWS, PlayRow, Selection, SourceRow},
    record::Source,
    rules::{
        calendar::DAY_MS,
        credits::Credits,
        stretches::audio_of,
        timeline::{Entry, Timeline},
    },
    tables::scan,
};

/// Plays are merged and counted this far beyond the part of the range that is being read.
pub(crate) const MARGIN_MS: i64 = DAY_MS;

pub(super) fn widened(selection: &Selection) -> Selection {
    let (from_ms, until_ms) = (selection.from_ms - MARGIN_MS, selection.until_ms + MARGIN_MS);
    Selection { mount: selection.mount.clone(), from_ms, until_ms }
}

/// Passes items to `visit`, each with the name of its DJ, which may be empty.
pub(crate) fn each_with_dj(
    db: &Connection,
    selection: &Selection,
    listing: Listing,
    mut visit: impl FnMut(PlayRow, &str) -> Result<()>,
) -> Result<Coverage> {
    selection.check()?;
    let mut credits = Credits::default();
    scan::parts(db, &widened(selection), |part| check_sessions(credits.push(part)))?;
    as_run::each_item(db, selection, listing, |Logged { row, first_part, dj, .. }| {
        let dj = first_part.map_or(dj.as_str(), |first_part| credits.dj(&row.mount, row.start_ms, first_part));
        visit(row, dj)
    })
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

/// A mount's source sessions, without the silence at their ends, and without those that nobody could hear.
pub(crate) fn broadcasts(db: &Connection, selection: &Selection) -> Result<Vec<SourceRow>> {
    let mut rows = sources(db, selection)?;
    let span = rows.iter().map(|row| row.start_ms..row.end_ms).reduce(|a, b| a.start..a.end.max(b.end));
    let Some((mount, span)) = selection.mount.as_deref().zip(span) else { return Ok(rows) };
    let (stretches, _) = read_stretches(db, mount, (&span, &span), false)?;
    rows.retain_mut(|row| {
        let during = &stretches[stretches.partition_point(|it| it.period.end <= row.start_ms)..];
        let during = &during[..during.partition_point(|it| it.period.start < row.end_ms)];
        let last = during.iter().rfind(|it| (it.on_air, it.name.as_str()) == audio_of(&row.source));
        row.end_ms = last.map_or(row.start_ms, |last| last.period.end.min(row.end_ms));
        last.is_some()
    });
    Ok(rows)
}
