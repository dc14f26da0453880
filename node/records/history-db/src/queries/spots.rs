//! The airings of a mount's inserts with their audience, and the orders that have no airing.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::{ControlFlow, Range},
};

use rusqlite::Connection;

use super::{
    audiences::{AudienceReader, Heard},
    day_log::{read_songs, read_stretches},
    plays::{check_sessions, widened},
};
use crate::{
    error::{Error, Result},
    query::{Selection, SpotRow, SpotState, SpotsQuery},
    record::{Insert, Order, Source},
    rules::{
        calendar::DAY_MS,
        spots::{Circumstances, InsertAiring, InsertAirings, Orders},
        timeline::Entry,
    },
    tables::{days::Unrecorded, records::Kind, scan},
};

/// The time whose airings are in memory together, apart from the margins.
const WINDOW_MS: i64 = 4 * DAY_MS;

/// For each transcoded mount, the times at which it carried the mount of the query.
type Copies = BTreeMap<String, Vec<Range<i64>>>;

pub(crate) fn each_spot(
    db: &Connection,
    query: &SpotsQuery,
    mut visit: impl FnMut(SpotRow) -> Result<()>,
) -> Result<()> {
    let selection = &query.selection;
    selection.check()?;
    let mount = selection.mount.as_deref().ok_or_else(|| Error::Invalid("the query needs a mount".into()))?;
    let unrecorded = Unrecorded::read(db)?;
    let mut from_ms = selection.from_ms;
    while from_ms < selection.until_ms {
        let until_ms = (from_ms + WINDOW_MS).min(selection.until_ms);
        let window = Selection { from_ms, until_ms, ..selection.clone() };
        let (mut rows, copies) = read_window(db, query, mount, &window)?;
        add_listeners(db, &window, &unrecorded, &mut rows, |_| true)?;
        for (copy, periods) in copies {
            let is_carried = |row: &SpotRow| periods.iter().any(|period| period.contains(&row.start_ms));
            add_listeners(db, &Selection { mount: Some(copy), ..window.clone() }, &unrecorded, &mut rows, is_carried)?;
        }
        rows.into_iter().try_for_each(&mut visit)?;
        let firsts = [scan::first_ms(db, Kind::Insert, until_ms)?, scan::first_ms(db, Kind::Order, until_ms)?];
        // An order's record can be dated a little after its due time.
        from_ms = firsts.into_iter().flatten().min().map_or(i64::MAX, |next_ms| (next_ms - DAY_MS).max(until_ms));
    }
    Ok(())
}

/// Playout starts up to 0.5 s early, and writes its audio a little ahead of time.
const EARLY_MS_MAX: i64 = 1_500;

fn is_in_playlist(query: &SpotsQuery, insert: &Insert) -> bool {
    query.playlist.as_ref().is_none_or(|name| [&insert.playlist, &insert.clock].contains(&name))
}

fn is_selected(query: &SpotsQuery, insert: &Insert) -> bool {
    let is_track =
        |name: &String| [&insert.track, &insert.title].iter().any(|it| it.to_lowercase() == name.to_lowercase());
    is_in_playlist(query, insert) && (query.tracks.is_empty() || query.tracks.iter().any(is_track))
}

/// The time that decides an airing's range. Midnight's spot belongs to the new day, even if it began early.
fn range_time_ms(airing: &InsertAiring) -> i64 {
    airing.insert.due_ms.map_or(airing.period.start, |due_ms| due_ms.max(airing.period.start))
}

/// An airing that began only a moment before its time is listed at that time.
fn start_ms(airing: &InsertAiring) -> i64 {
    let start_ms = airing.period.start;
    airing.insert.due_ms.filter(|due_ms| (0..=EARLY_MS_MAX).contains(&(due_ms - start_ms))).unwrap_or(start_ms)
}

/// The rows of a window in order of time, without their listeners.
fn read_window(db: &Connection, query: &SpotsQuery, mount: &str, window: &Selection) -> Result<(Vec<SpotRow>, Copies)> {
    let (scanned, period) = (widened(window), window.from_ms..window.until_ms);
    let (mut airings, mut orders) = (InsertAirings::default(), Orders::default());
    scan::parts(db, &scanned, |part| {
        airings.push(part);
        Ok(ControlFlow::Continue(()))
    })?;
    scan::parts(db, &scanned, |part: Entry<Order>| {
        orders.push(part.subject);
        Ok(ControlFlow::Continue(()))
    })?;
    if airings.all.is_empty() && orders.is_empty() {
        return Ok((Vec::new(), Copies::new()));
    }
    let (circumstances, copies) = read_circumstances(db, query, mount, &scanned)?;
    // A missed airing has no track, so it is listed unless its playlist cannot have had the selected one.
    let selected = airings.all.iter().map(|airing| &airing.insert).filter(|insert| is_selected(query, insert));
    let aired_from = BTreeSet::from_iter(selected.map(|insert| &insert.playlist));
    let mut rows = Vec::new();
    for (order, next_due_ms) in orders.unfulfilled(&airings.all) {
        let (playlist, clock) = (order.playlist.clone(), order.clock.clone());
        let insert = Insert { playlist, clock, due_ms: Some(order.due_ms), ..Insert::default() };
        if period.contains(&order.due_ms)
            && is_in_playlist(query, &insert)
            && (!query.other_playlists.contains(&order.playlist) || aired_from.contains(&order.playlist))
            && let Some(reason) = circumstances.why_missed(order, next_due_ms)
        {
            let state = SpotState::Missed(reason);
            rows.push(SpotRow { start_ms: order.due_ms, length_ms: 0, state, insert, listeners: None });
        }
    }
    for airing in airings.all.iter().filter(|it| period.contains(&range_time_ms(it)) && is_selected(query, &it.insert))
    {
        rows.extend(circumstances.state(airing).map(|state| SpotRow {
            start_ms: start_ms(airing),
            length_ms: airing.played_ms,
            state,
            insert: airing.insert.clone(),
            listeners: None,
        }));
    }
    rows.sort_by_key(|row| row.start_ms);
    Ok((rows, copies))
}

fn read_circumstances(
    db: &Connection,
    query: &SpotsQuery,
    mount: &str,
    scanned: &Selection,
) -> Result<(Circumstances, Copies)> {
    let (mut sessions, mut copies, mut count) = (Vec::new(), Copies::new(), 0);
    scan::parts(db, &Selection { mount: None, ..scanned.clone() }, |part: Entry<(Source, Option<u64>)>| {
        let (period, (source, _)) = (part.start_ms..part.end_ms, part.subject);
        if part.mount == mount {
            sessions.push((period, source));
            count += 1;
        } else if source.kind == "transcoder" && source.agent == mount {
            copies.entry(part.mount).or_default().push(period);
            count += 1;
        }
        check_sessions(count)
    })?;
    let range = scanned.from_ms.max(0)..scanned.until_ms.min(query.now_ms).max(scanned.from_ms.max(0));
    let songs_ms = read_songs(db, mount, &range)?.into_iter().map(|(song, _)| song.start).collect();
    let (stretches, _) = read_stretches(db, mount, (&range, &range), query.is_complete)?;
    Ok((Circumstances { sessions, songs_ms, stretches, now_ms: query.now_ms, is_complete: query.is_complete }, copies))
}

/// Adds the listeners of the window's mount to the rows that it carried.
fn add_listeners(
    db: &Connection,
    window: &Selection,
    unrecorded: &Unrecorded,
    rows: &mut [SpotRow],
    is_carried: impl Fn(&SpotRow) -> bool,
) -> Result<()> {
    let mut aired: Vec<_> = rows.iter_mut().filter(|row| row.length_ms > 0 && is_carried(row)).collect();
    let periods = Vec::from_iter(aired.iter().map(|row| row.start_ms..row.start_ms + row.length_ms));
    let mount = window.mount.as_deref().unwrap_or_default();
    let plays = Vec::from_iter(periods.chunks(1).map(|periods| Heard { mount, periods }));
    let mut reader = AudienceReader::default();
    for (index, audience) in reader.count(db, &widened(window), unrecorded, &plays)? {
        *aired[index].listeners.get_or_insert(0) += audience.listeners;
    }
    Ok(())
}
