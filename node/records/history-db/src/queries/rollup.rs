//! Computes totals from raw connections, and compares them with the totals of other nodes.

use std::collections::BTreeMap;

use rusqlite::Connection;

use crate::{
    error::Result,
    query::Selection,
    record::{MAX_TIME_MS, SealedDay},
    rules::{
        names::Names,
        sessions::{LOOKAHEAD_MS, LOOKBACK_MS, Merger, Sink},
        totals::{Dimension, Group, Grouping, Tally, Totals},
    },
    tables::{
        days::{self, MAX_DAY_MS, State},
        scan::{self, Only},
    },
};

/// Merges the connections that touch a range, and passes the sessions to `sink`.
pub(crate) fn merge(db: &Connection, range: (&Selection, Only), names: &mut Names, sink: &mut impl Sink) -> Result<()> {
    let mut merger = Merger::default();
    scan::connections(db, range, names, |span, _| {
        merger.push(span, sink);
        Ok(())
    })?;
    merger.finish(sink);
    Ok(())
}

/// Returns the groups of each period between consecutive `bounds`.
pub(crate) fn periods(
    db: &Connection,
    bounds: &[i64],
    groupings: &[Grouping],
    mount: Option<&str>,
) -> Result<Vec<Vec<Group>>> {
    if groupings == [Grouping::EPISODES] {
        return bounds.windows(2).map(|range| episodes(db, range[0], range[1], mount)).collect();
    }
    let [from_ms, .., until_ms] = bounds else { return Ok(Vec::new()) };
    let mount = mount.map(str::to_owned);
    let range = Selection { mount, from_ms: from_ms - LOOKBACK_MS, until_ms: until_ms + LOOKAHEAD_MS };
    let (mut names, mut tally) = (Names::default(), Tally::new(bounds, groupings));
    merge(db, (&range, Only::All), &mut names, &mut tally)?;
    Ok(tally.finish(&names))
}

/// Returns one group for each episode that was requested in a period.
fn episodes(db: &Connection, from_ms: i64, until_ms: i64, mount: Option<&str>) -> Result<Vec<Group>> {
    let (range, mut found) = (Selection { mount: mount.map(str::to_owned), from_ms, until_ms }, BTreeMap::new());
    scan::episodes(db, &range, |mount, episode, listener| {
        let totals: &mut Totals = found.entry((mount, episode)).or_default();
        totals.listened_ms += 1;
        totals.listeners.insert(listener);
    })?;
    let group = |((mount, value), totals)| Group { dimension: Dimension::Episode, mount, value, totals };
    Ok(found.into_iter().map(group).collect())
}

/// Returns the groups of one period for all mounts: those of `groupings`, and those of the episodes.
pub(crate) fn period(db: &Connection, from_ms: i64, until_ms: i64, groupings: &[Grouping]) -> Result<Vec<Group>> {
    let mut groups = periods(db, &[from_ms, until_ms], groupings, None)?.pop().unwrap_or_default();
    groups.extend(episodes(db, from_ms, until_ms, None)?);
    Ok(groups)
}

/// Like [`has_more`], unless this node's totals for that time have expired.
pub(crate) fn is_missing(db: &Connection, offered: &SealedDay) -> Result<bool> {
    Ok(offered.end_ms > days::expiry(db)?.totals_ms && has_more(db, offered)?)
}

/// Whether another node's sealed day holds more listening time than this node has for that time.
pub(crate) fn has_more(db: &Connection, offered: &SealedDay) -> Result<bool> {
    let SealedDay { start_ms, end_ms, listened_ms } = *offered;
    let valid = (0..MAX_TIME_MS).contains(&start_ms) && (start_ms + 1..=start_ms + MAX_DAY_MS).contains(&end_ms);
    if !valid || listened_ms == 0 {
        return Ok(false);
    }
    let mut stored = days::stored(db, start_ms, end_ms)?;
    stored.retain(|day| day.state == State::Sealed || (day.start_ms, day.end_ms) == (start_ms, end_ms));
    let own_ms = if stored.is_empty() {
        let overall = Grouping { per_mount: false, dimension: Dimension::All };
        Group::overall_ms(&period(db, start_ms, end_ms, &[overall])?)
    } else {
        stored.iter().map(|day| days::listened_ms(db, day)).sum::<Result<u64>>()?
    };
    Ok(listened_ms > own_ms)
}
