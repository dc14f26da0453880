//! Plays with their audience, and source sessions.

use rusqlite::Connection;

use super::rollup;
use crate::{
    error::{Error, Result},
    query::{Coverage, MAX_SOURCE_ROWS, PlayRow, Selection, SourceRow},
    record::{Source, Track},
    rules::{
        audience::Audiences,
        calendar::DAY_MS,
        names::Names,
        sessions::LOOKBACK_MS,
        timeline::{Entry, Timeline},
    },
    tables::{days, records::Kind, scan},
};

/// Plays are merged and counted this far beyond the part of the range that is being read.
pub(crate) const MARGIN_MS: i64 = DAY_MS;

fn widened(selection: &Selection) -> Selection {
    let (from_ms, until_ms) = (selection.from_ms - MARGIN_MS, selection.until_ms + MARGIN_MS);
    Selection { mount: selection.mount.clone(), from_ms, until_ms }
}

/// Passes the plays that start in the selection to `visit`, preceded by those on air at its start if `on_air` is set.
/// One day of plays is in memory at a time.
pub(crate) fn each_play(
    db: &Connection,
    selection: &Selection,
    on_air: bool,
    mut visit: impl FnMut(PlayRow) -> Result<()>,
) -> Result<Coverage> {
    selection.check()?;
    let raw_from_ms = days::raw_from_ms(db)?;
    let mut from_ms = selection.from_ms;
    while from_ms < selection.until_ms {
        let until_ms = (from_ms + DAY_MS).min(selection.until_ms);
        let range = widened(&Selection { mount: selection.mount.clone(), from_ms, until_ms });
        let mut timeline = Timeline::<Track>::new();
        scan::parts(db, &range, |part| {
            timeline.push(part);
            Ok(())
        })?;
        let with_earlier = on_air && from_ms == selection.from_ms;
        let wanted = |play: &Entry<Track>| {
            play.start_ms < until_ms && (play.start_ms >= from_ms || (with_earlier && play.end_ms > from_ms))
        };
        let mut plays: Vec<PlayRow> = timeline.finish().into_iter().filter(wanted).map(into_row).collect();
        count_audiences(db, &range, raw_from_ms, &mut plays)?;
        plays.into_iter().try_for_each(&mut visit)?;
        from_ms = scan::first_ms(db, Kind::Play, until_ms - 1)?.map_or(i64::MAX, |next_ms| next_ms.max(until_ms));
    }
    Ok(Coverage { expired_before_ms: (selection.from_ms < raw_from_ms).then_some(raw_from_ms) })
}

fn into_row(Entry { mount, start_ms, end_ms, open, subject }: Entry<Track>) -> PlayRow {
    PlayRow { mount, start_ms, end_ms, open, track: subject, audience: None }
}

fn count_audiences(db: &Connection, range: &Selection, raw_from_ms: i64, plays: &mut [PlayRow]) -> Result<()> {
    let (mut names, mut audiences) = (Names::default(), Audiences::default());
    let (mut from_ms, mut until_ms) = (i64::MAX, i64::MIN);
    for (index, play) in plays.iter().enumerate() {
        let (start_ms, end_ms) = (play.start_ms.max(range.from_ms), play.end_ms.min(range.until_ms));
        if start_ms >= raw_from_ms {
            audiences.add_play(index, names.intern(&play.mount), start_ms, end_ms);
            (from_ms, until_ms) = (from_ms.min(start_ms - LOOKBACK_MS), until_ms.max(end_ms));
        }
    }
    if from_ms < until_ms {
        rollup::merge(db, &Selection { mount: range.mount.clone(), from_ms, until_ms }, &mut names, &mut audiences)?;
    }
    for (index, audience) in audiences.finish(&names) {
        plays[index].audience = Some(audience);
    }
    Ok(())
}

pub(crate) fn sources(db: &Connection, selection: &Selection) -> Result<Vec<SourceRow>> {
    selection.check()?;
    let mut timeline = Timeline::<Source>::new();
    scan::parts(db, &widened(selection), |part| {
        timeline.push(part);
        if timeline.count() > MAX_SOURCE_ROWS {
            let message =
                format!("the time range has more than {MAX_SOURCE_ROWS} source sessions: choose a shorter one");
            return Err(Error::Invalid(message));
        }
        Ok(())
    })?;
    let touches = |entry: &Entry<Source>| entry.start_ms < selection.until_ms && entry.end_ms > selection.from_ms;
    let into_row =
        |Entry { mount, start_ms, end_ms, open, subject }| SourceRow { mount, start_ms, end_ms, open, source: subject };
    Ok(timeline.finish().into_iter().filter(touches).map(into_row).collect())
}
