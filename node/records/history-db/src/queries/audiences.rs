//! Reads the connections that received a window of plays.

use std::ops::{Range, RangeInclusive};

use rusqlite::Connection;

use crate::{
    error::Result,
    query::{Audience, Selection},
    record::ROBOT,
    rules::{
        audience::Audiences,
        calendar::MINUTE_MS,
        names::Names,
        sessions::{LOOKBACK_MS, MAX_DELAY_MS, MAX_UNRECORDED_MS, Merger, Span},
    },
    tables::{
        days::Unrecorded,
        scan::{self, Only},
    },
};

/// The scan of all connections ends this long after the last play. That finds the HLS players that follow the live stream.
const SHORT_DELAY_MS: i64 = MINUTE_MS;

/// The times at which an item was on air, in order.
pub(super) struct Heard<'a> {
    pub mount: &'a str,
    pub periods: &'a [Range<i64>],
}

/// Counts the audiences of consecutive windows of one query.
#[derive(Default)]
pub(super) struct AudienceReader {
    names: Names,
    /// The connections with a long delay that start in `loaded_ms`, in order. A listener can receive a play a day after
    /// it was on air, and a window can be much shorter, so the windows share this list.
    rewinds: Vec<Span>,
    loaded_ms: Option<RangeInclusive<i64>>,
}

impl AudienceReader {
    /// Returns the audiences that the plays had within `range`, with the indexes of their plays. Plays that start at
    /// an `unrecorded` time have none.
    pub(super) fn count<'a>(
        &'a mut self,
        db: &Connection,
        range: &Selection,
        unrecorded: &Unrecorded,
        plays: &[Heard<'_>],
    ) -> Result<impl Iterator<Item = (usize, Audience)> + use<'a>> {
        let (mut audiences, mut from_ms, mut last_end_ms) = (Audiences::default(), i64::MAX, i64::MIN);
        for (index, play) in plays.iter().enumerate() {
            let Some((first, last)) = play.periods.first().zip(play.periods.last()) else { continue };
            let (start_ms, end_ms) = (first.start.max(range.from_ms), last.end.min(range.until_ms));
            if unrecorded.end_within(start_ms, start_ms + 1).is_none() {
                let gaps = play.periods.array_windows().map(|[before, after]| before.end..after.start);
                audiences.add_play(index, self.names.intern(play.mount), start_ms..end_ms, gaps.collect());
                (from_ms, last_end_ms) = (from_ms.min(start_ms - LOOKBACK_MS), last_end_ms.max(end_ms));
            }
        }
        if from_ms < last_end_ms {
            let until_ms = last_end_ms + SHORT_DELAY_MS + MAX_UNRECORDED_MS;
            let scanned = Selection { mount: range.mount.clone(), from_ms, until_ms };
            self.load_rewinds_after(db, &scanned)?;
            let (mut merger, robot) = (Merger::default(), self.names.intern(ROBOT));
            let mut push = |span: Span| {
                if span.player != robot {
                    merger.push(span, &mut audiences);
                }
            };
            scan::connections(db, (&scanned, Only::All), &mut self.names, |span, _| {
                push(span);
                Ok(())
            })?;
            self.rewinds.iter().filter(|span| span.start_ms - span.delay_ms < until_ms).copied().for_each(push);
            merger.finish(&mut audiences);
        }
        Ok(audiences.finish(&self.names))
    }

    /// Moves the list of rewinds to the time after a scan.
    fn load_rewinds_after(&mut self, db: &Connection, scanned: &Selection) -> Result<()> {
        let (first_ms, until_ms) = (scanned.until_ms, scanned.until_ms + MAX_DELAY_MS);
        let loaded_ms = self.loaded_ms.replace(first_ms..=until_ms).filter(|loaded| loaded.contains(&first_ms));
        let from_ms = loaded_ms.map_or(first_ms, |loaded| *loaded.end());
        self.rewinds.retain(|span| (first_ms..from_ms).contains(&span.start_ms));
        let missing = Selection { mount: scanned.mount.clone(), from_ms, until_ms };
        scan::connections(db, (&missing, Only::Delayed), &mut self.names, |span, _| {
            if span.start_ms >= from_ms && span.delay_ms > SHORT_DELAY_MS {
                self.rewinds.push(span);
            }
            Ok(())
        })
    }
}
