//! Runs a query on a database connection, and turns its result into messages.

use std::{
    io::{self, BufWriter, Write},
    mem,
};

use autoradio_history_db::{
    self as db, By, Figures, LENGTH_BOUNDS_S, PlayRow, Reader, ReportRequest, Selection, SourceRow, SpotsQuery,
};
use autoradio_machine::Catalog;
use autoradio_proto::{
    admin::{
        HistoryCoverage, IncompletePlay, PlayInfo, PlaysReply, RoyaltyReportReply, SessionLengthCount, StatsReply,
        StatsRow,
    },
    peer::{SourceSession, SourceSessionsReply},
};
use jiff::tz::TimeZone;

use super::{episodes, request::Query, sink::Sink, spots, timeline};
use crate::{
    rules::coverage,
    storage::{LOSS_LOG, NO_LISTENERS, SWITCHED_OFF},
};

/// The most rows in one message. With the longest texts, such a message has less than 2 MiB.
pub(super) const ROWS_PER_MESSAGE: usize = 200;
/// The size of the chunks of a report.
const CHUNK_BYTES: usize = 64 << 10;
/// The most warnings about dropped records in one result.
pub(super) const LOSS_WARNINGS_MAX: usize = 20;

/// Runs `query`. `found` holds the warnings about the copy as a whole, and `of_listeners` those that concern only
/// the figures of listeners.
pub(super) fn run(
    reader: &Reader,
    query: &Query,
    (mut found, mut of_listeners): (HistoryCoverage, Vec<String>),
    (zone, catalog): (&TimeZone, &Catalog),
    sink: &Sink,
) -> db::Result<()> {
    let selection = query.selection();
    let losses = reader.sources(&Selection { mount: Some(LOSS_LOG.into()), ..selection.clone() })?;
    let (unlistened, losses): (Vec<_>, Vec<_>) = losses.into_iter().partition(|it| it.source.kind == NO_LISTENERS);
    let warning = |loss: &SourceRow| match loss.source.kind.as_str() {
        SWITCHED_OFF => coverage::switched_off(loss.start_ms, loss.end_ms, zone),
        _ => coverage::dropped(&loss.source.dj, loss.start_ms, loss.end_ms, zone),
    };
    found.warnings.extend(losses.iter().take(LOSS_WARNINGS_MAX).map(warning));
    let has_all_records = found.warnings.is_empty();
    if !matches!(query, Query::Sources(_) | Query::Timeline(_)) {
        let periods = unlistened.iter().take(LOSS_WARNINGS_MAX);
        of_listeners.extend(periods.map(|it| coverage::without_listeners(it.start_ms, it.end_ms, zone)));
        found.warnings.extend(of_listeners);
    }
    if matches!(query, Query::Plays(_) | Query::Items(_) | Query::Report(_) | Query::Spots(_)) {
        // The first message carries the warnings, so this one cannot wait for the end of the query.
        let expired = reader.sealed_days()?.into_iter();
        let expired = expired.filter(|day| day.end_ms > selection.from_ms && day.start_ms < selection.until_ms);
        let deleted_ms = Some(reader.totals_expired_ms()?).filter(|ms| *ms > selection.from_ms);
        let end_ms = expired.map(|day| day.end_ms).chain(deleted_ms).max();
        found.warnings.extend(end_ms.map(|end_ms| coverage::expired(end_ms, zone)));
    }
    match query {
        Query::Stats(selection, by) => stats(reader, selection, *by, found, zone, sink),
        Query::Episodes(selection) => episode_stats(reader, selection, found, (zone, catalog), sink),
        Query::Plays(selection) => plays(found, sink, |visit| reader.plays_with_djs(selection, visit)),
        Query::Items(selection) => plays(found, sink, |visit| reader.items(selection, has_all_records, visit)),
        Query::Report(request) => report(reader, request, found, zone, sink),
        Query::Sources(selection) => sources(reader, selection, found.warnings, sink),
        Query::Timeline(request) => timeline::send(reader, request, found, (zone, catalog), sink),
        Query::Spots(query) => {
            let query = SpotsQuery { is_complete: has_all_records, ..query.clone() };
            spots::send(reader, query, found, (zone, catalog), sink)
        }
    }
}

pub(super) fn unsigned(ms: i64) -> u64 {
    ms.try_into().unwrap_or(0)
}

fn stats_row(key: String, from_ms: i64, until_ms: i64, figures: &Figures) -> StatsRow {
    let bounds = [0].into_iter().chain(LENGTH_BOUNDS_S);
    let lengths =
        bounds.zip(figures.lengths).map(|(from_s, sessions)| SessionLengthCount { from_s: from_s.into(), sessions });
    StatsRow {
        key,
        from_ms: unsigned(from_ms),
        until_ms: unsigned(until_ms),
        listened_ms: (figures.listener_hours * 3_600_000.0).round() as u64,
        average_listeners: figures.average,
        peak_listeners: Some(figures.peak),
        unique_listeners: Some(figures.unique),
        unique_is_estimate: figures.unique_estimated,
        unique_is_daily_average: figures.unique_is_average,
        sessions: figures.sessions,
        mean_session_ms: (figures.mean_session_s * 1_000.0).round() as u64,
        session_lengths: lengths.collect(),
        ..StatsRow::default()
    }
}

fn stats(
    reader: &Reader,
    selection: &Selection,
    by: By,
    mut found: HistoryCoverage,
    zone: &TimeZone,
    sink: &Sink,
) -> db::Result<()> {
    let (stats, plays) = (reader.stats(selection, by, zone)?, reader.episode_plays(selection, zone)?);
    found.warnings.extend(stats.coverage.expired_before_ms.map(|before_ms| coverage::expired(before_ms, zone)));
    let whole = |figures| stats_row(String::new(), selection.from_ms, selection.until_ms, figures);
    let rows = stats.rows.into_iter().map(|row| stats_row(row.key, row.from_ms, row.until_ms, &row.figures));
    let (mut rows, empty) = (rows.collect(), Figures::default());
    episodes::add_to(&mut rows, by, &plays, &whole(&empty));
    send_stats(found, rows, StatsRow { episode_plays: Some(plays.by_day.values().sum()), ..whole(&stats.total) }, sink)
}

fn episode_stats(
    reader: &Reader,
    selection: &Selection,
    mut found: HistoryCoverage,
    (zone, catalog): (&TimeZone, &Catalog),
    sink: &Sink,
) -> db::Result<()> {
    let plays = reader.episode_plays(selection, zone)?;
    found.warnings.extend(plays.coverage.expired_before_ms.map(|before_ms| coverage::expired(before_ms, zone)));
    let (from_ms, until_ms) = (unsigned(selection.from_ms), unsigned(selection.until_ms));
    let total = StatsRow { from_ms, until_ms, episode_plays: Some(plays.by_day.values().sum()), ..StatsRow::default() };
    send_stats(found, episodes::rows(&plays, catalog, &total), total, sink)
}

fn send_stats(found: HistoryCoverage, rows: Vec<StatsRow>, total: StatsRow, sink: &Sink) -> db::Result<()> {
    let mut reply = StatsReply { coverage: Some(found), ..StatsReply::default() };
    for row in rows {
        reply.rows.push(row);
        if reply.rows.len() == ROWS_PER_MESSAGE {
            sink.send(&mem::take(&mut reply))?;
        }
    }
    reply.total = Some(total);
    Ok(sink.send(&reply)?)
}

fn play_info(play: PlayRow, dj: &str) -> PlayInfo {
    PlayInfo {
        mount: play.mount,
        start_ms: unsigned(play.start_ms),
        length_ms: unsigned(play.length_ms),
        kind: play.kind.as_str().into(),
        cause: play.cause,
        end_ms: unsigned(play.end_ms),
        listened_ms: play.audience.as_ref().map(|audience| audience.listened_ms),
        text: play.track.text,
        artist: play.track.artist,
        title: play.track.title,
        album: play.track.album,
        label: play.track.label,
        isrc: play.track.isrc,
        listeners: play.audience.as_ref().map(|audience| audience.listeners),
        unique_listeners: play.audience.as_ref().map(|audience| audience.unique),
        dj: dj.to_owned(),
        playlist: play.playlist,
    }
}

type Visitor<'a> = &'a mut dyn FnMut(PlayRow, &str) -> io::Result<()>;

fn plays(
    found: HistoryCoverage,
    sink: &Sink,
    read: impl FnOnce(Visitor<'_>) -> db::Result<db::Coverage>,
) -> db::Result<()> {
    let mut reply = PlaysReply { coverage: Some(found), plays: Vec::new() };
    read(&mut |play, dj| {
        reply.plays.push(play_info(play, dj));
        if reply.plays.len() == ROWS_PER_MESSAGE { sink.send(&mem::take(&mut reply)) } else { Ok(()) }
    })?;
    Ok(sink.send(&reply)?)
}

/// Sends the bytes of a report. The first message also carries the coverage.
struct ReportOutput<'a> {
    coverage: Option<HistoryCoverage>,
    sink: &'a Sink,
}

impl Write for ReportOutput<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let chunk = bytes.get(..CHUNK_BYTES).unwrap_or(bytes);
        let (coverage, data) = (self.coverage.take(), chunk.to_vec().into());
        self.sink.send(&RoyaltyReportReply { coverage, data, ..RoyaltyReportReply::default() })?;
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn report(
    reader: &Reader,
    request: &ReportRequest,
    mut found: HistoryCoverage,
    zone: &TimeZone,
    sink: &Sink,
) -> db::Result<()> {
    let mut output = BufWriter::with_capacity(CHUNK_BYTES, ReportOutput { coverage: Some(found.clone()), sink });
    let summary = match reader.report(request, zone, &mut output) {
        Ok(summary) => summary,
        Err(error) => {
            // Discard the buffer. If nothing was sent yet, another replica can still run the query.
            drop(output.into_parts());
            return Err(error);
        }
    };
    output.flush()?;
    // The coverage is sent again, because these warnings are known only now.
    found.warnings.extend(coverage::untitled(summary.untitled_ms));
    found.warnings.extend(coverage::unlocated(summary.unlocated_performances, summary.performances));
    let mut reply = RoyaltyReportReply { coverage: Some(found), ..RoyaltyReportReply::default() };
    for play in summary.incomplete {
        let (start_ms, text) = (unsigned(play.first_ms), play.track.text);
        reply.incomplete.push(IncompletePlay {
            mount: play.mount,
            start_ms,
            text,
            missing: play.missing,
            plays: play.plays,
        });
        if reply.incomplete.len() == ROWS_PER_MESSAGE {
            sink.send(&mem::take(&mut reply))?;
        }
    }
    (reply.file_name, reply.plays, reply.incomplete_plays) =
        (summary.file_name, summary.plays, summary.incomplete_plays);
    Ok(sink.send(&reply)?)
}

fn sources(reader: &Reader, selection: &Selection, warnings: Vec<String>, sink: &Sink) -> db::Result<()> {
    let mut reply = SourceSessionsReply { sessions: Vec::new(), warnings };
    for SourceRow { start_ms, end_ms, source, dj_id, .. } in reader.broadcasts(selection)? {
        let (start_ms, end_ms) = (unsigned(start_ms), unsigned(end_ms));
        reply.sessions.push(SourceSession { kind: source.kind, dj: source.dj, start_ms, end_ms, dj_id });
        if reply.sessions.len() == ROWS_PER_MESSAGE {
            sink.send(&mem::take(&mut reply))?;
        }
    }
    Ok(sink.send(&reply)?)
}
