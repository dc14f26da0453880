//! Finds a mount's records on both sides of a range, so that the as-run log also covers days without records at its ends.

use std::ops::{ControlFlow, Range};

use rusqlite::Connection;

use super::plays::MARGIN_MS;
use crate::{
    error::Result,
    query::Selection,
    record::{MAX_TIME_MS, Source},
    rules::{stretches::Part, timeline::Entry},
    tables::scan,
};

/// The last notes before a gap explain it: each witness has one of the mount's state, and one of its deletion.
const BEFORE_MAX: usize = 8;

/// The nearest source sessions or notes outside a range.
#[derive(Default)]
pub(super) struct Neighbours {
    /// Empty if the margin that every query reads has a record.
    before: Vec<Part>,
    after: Option<Part>,
}

impl Neighbours {
    pub(super) fn read(db: &Connection, log: &str, range: &Selection) -> Result<Self> {
        let each = |period: Range<i64>, visit: &mut dyn FnMut(Part) -> ControlFlow<()>| {
            let selection = Selection { mount: Some(log.to_owned()), from_ms: period.start, until_ms: period.end };
            scan::parts(db, &selection, |part: Entry<(Source, Option<u64>)>| {
                Ok(visit((part.start_ms..part.end_ms, part.subject.0)))
            })
        };
        let first = |period: Range<i64>| -> Result<Option<Part>> {
            let mut found = None;
            each(period, &mut |part| {
                found = Some(part);
                ControlFlow::Break(())
            })?;
            Ok(found)
        };
        let mut before = Vec::new();
        if first(range.from_ms - MARGIN_MS..range.from_ms)?.is_none() {
            each(0..range.from_ms, &mut |part| {
                if before.len() == BEFORE_MAX {
                    before.remove(0);
                }
                before.push(part);
                ControlFlow::Continue(())
            })?;
        }
        Ok(Self { before, after: first(range.until_ms..MAX_TIME_MS)? })
    }

    pub(super) fn has_later(&self) -> bool {
        self.after.is_some()
    }

    /// Those that border on a window of the range.
    pub(super) fn of_window(&self, window: &Selection, range: &Selection) -> Self {
        let before = if window.from_ms == range.from_ms { self.before.clone() } else { Vec::new() };
        Self { before, after: self.after.clone().filter(|_| window.until_ms == range.until_ms) }
    }

    /// Keeps `parts` in order of start time.
    pub(super) fn add_to(self, parts: &mut Vec<Part>) {
        let is_new = |(after, _): &Part| parts.last().is_none_or(|(last, _)| last.start < after.start);
        let after = self.after.filter(is_new);
        parts.splice(..0, self.before);
        parts.extend(after);
    }
}
