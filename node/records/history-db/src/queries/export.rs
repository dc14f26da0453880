//! Writes the sessions of a time range as CSV. Sessions are cut at the bounds, so consecutive files add up.

use std::{collections::BTreeMap, io::Write};

use rusqlite::Connection;

use crate::{
    error::Result,
    query::Selection,
    rules::{
        calendar::{MINUTE_MS, utc_time},
        names::Names,
        sessions::{LOOKBACK_MS, Merger, Segment, Session, Sink, Span},
        text::spreadsheet_text,
    },
    tables::scan::{self, Only},
};

const HEADER: [&str; 11] = [
    "mount",
    "start",
    "end",
    "listened_s",
    "bytes",
    "listener",
    "player",
    "country",
    "transport",
    "connections",
    "continued",
];

/// The part of a session that lies in the range.
struct Line {
    first: Span,
    start_ms: i64,
    end_ms: i64,
    listened_ms: u64,
    bytes: u64,
    connections: u64,
    /// Whether the session started before the range.
    continued: bool,
}

struct Lines {
    from_ms: i64,
    until_ms: i64,
    open: BTreeMap<u64, Line>,
    finished: Vec<Line>,
}

impl Sink for Lines {
    fn segment(&mut self, segment: &Segment) {
        let listened_ms = segment.within_ms(self.from_ms, self.until_ms);
        if listened_ms == 0 {
            return;
        }
        let span = segment.span;
        let line = self.open.entry(segment.session).or_insert_with(|| Line {
            first: span,
            start_ms: segment.start_ms.max(self.from_ms),
            end_ms: 0,
            listened_ms: 0,
            bytes: 0,
            connections: 0,
            continued: segment.start_ms < self.from_ms || segment.previous_end_ms.is_some(),
        });
        let bytes_until = |time_ms: i64| {
            let elapsed_ms = time_ms.clamp(span.start_ms, span.end_ms).abs_diff(span.start_ms);
            (u128::from(span.bytes) * u128::from(elapsed_ms) / u128::from(span.end_ms.abs_diff(span.start_ms))) as u64
        };
        line.end_ms = span.end_ms.min(self.until_ms);
        line.listened_ms += listened_ms;
        line.bytes = line.bytes.saturating_add(bytes_until(self.until_ms) - bytes_until(self.from_ms));
        line.connections += 1;
    }

    fn session(&mut self, session: &Session) {
        self.finished.extend(self.open.remove(&session.id));
    }
}

/// Returns the number of sessions written.
pub(crate) fn sessions(db: &Connection, from_ms: i64, until_ms: i64, output: &mut dyn Write) -> Result<u64> {
    Selection { mount: None, from_ms, until_ms }.check()?;
    let mut csv = csv::Writer::from_writer(output);
    csv.write_record(HEADER)?;
    let mut count = 0;
    let mut write = |lines: &mut Lines, names: &Names| -> Result<()> {
        for line in lines.finished.drain(..) {
            csv.write_record(fields(&line, names)?)?;
            count += 1;
        }
        Ok(())
    };
    let range = Selection { mount: None, from_ms: from_ms - LOOKBACK_MS, until_ms: until_ms + MINUTE_MS };
    let mut lines = Lines { from_ms, until_ms, open: BTreeMap::new(), finished: Vec::new() };
    let (mut names, mut merger) = (Names::default(), Merger::default());
    scan::connections(db, (&range, Only::All), &mut names, |span, names| {
        merger.push(span, &mut lines);
        write(&mut lines, names)
    })?;
    merger.finish(&mut lines);
    write(&mut lines, &names)?;
    csv.flush()?;
    Ok(count)
}

fn fields(line: &Line, names: &Names) -> Result<[String; 11]> {
    let text = |name| spreadsheet_text(names.text(name)).into_owned();
    Ok([
        text(line.first.mount),
        utc_time(line.start_ms)?,
        utc_time(line.end_ms)?,
        format!("{:.3}", line.listened_ms as f64 / 1000.0),
        line.bytes.to_string(),
        line.first.listener.to_string(),
        text(line.first.player),
        text(line.first.country),
        text(line.first.transport),
        line.connections.to_string(),
        line.continued.to_string(),
    ])
}
