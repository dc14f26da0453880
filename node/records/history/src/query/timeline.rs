//! Turns a mount's timeline and its months on air into messages.

use std::mem;

use autoradio_history_db::{self as db, AlertRow, Reader, Selection, Stretch, TimelineQuery};
use autoradio_machine::Catalog;
use autoradio_proto::admin::{AirTime, HistoryCoverage, TimelineAlert, TimelineEntry, TimelineReply};
use jiff::tz::TimeZone;

use super::{
    results::{ROWS_PER_MESSAGE, unsigned},
    sink::Sink,
};

/// With the longest texts, a message with this many entries has less than 2 MiB.
const ENTRIES_PER_MESSAGE: usize = 100;

/// The valid parameters of a `TimelineRequest`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Request {
    pub(super) selection: Selection,
    pub(super) now_ms: i64,
    pub(super) by_month: bool,
}

pub(super) fn send(
    reader: &Reader,
    request: &Request,
    found: HistoryCoverage,
    (zone, catalog): (&TimeZone, &Catalog),
    sink: &Sink,
) -> db::Result<()> {
    let Selection { mount, from_ms, until_ms } = request.selection.clone();
    let mount = mount.unwrap_or_default();
    let is_deleted = catalog.mounts.keys().all(|name| name.as_str() != mount);
    let query = TimelineQuery {
        mount,
        range: from_ms..until_ms,
        now_ms: request.now_ms,
        is_deleted,
        is_complete: found.warnings.is_empty(),
    };
    let mut reply = TimelineReply { coverage: Some(found), ..TimelineReply::default() };
    if request.by_month {
        reply.months = reader.months_on_air(&query, zone)?.into_iter().map(air_time).collect();
        return Ok(sink.send(&reply)?);
    }
    let log = reader.timeline(&query)?;
    for stretch in log.stretches {
        reply.entries.push(entry(stretch));
        if reply.entries.len() == ENTRIES_PER_MESSAGE {
            sink.send(&mem::take(&mut reply))?;
        }
    }
    for AlertRow { period, title, is_delivered } in log.alerts {
        let (from_ms, until_ms) = (unsigned(period.start), unsigned(period.end));
        reply.alerts.push(TimelineAlert { from_ms, until_ms, title, is_delivered });
        if reply.alerts.len() == ROWS_PER_MESSAGE {
            sink.send(&mem::take(&mut reply))?;
        }
    }
    reply.total = Some(air_time((String::new(), log.total)));
    Ok(sink.send(&reply)?)
}

fn entry(stretch: Stretch) -> TimelineEntry {
    TimelineEntry {
        from_ms: unsigned(stretch.period.start),
        until_ms: unsigned(stretch.period.end),
        kind: stretch.on_air.as_str().into(),
        name: stretch.name,
        show: stretch.show,
        playlists: stretch.playlists,
        titles: stretch.titles,
        is_outage: stretch.on_air.is_outage(),
        causes: stretch.causes,
        began_earlier: stretch.began_earlier,
        continues: stretch.continues,
        recording: String::new(),
    }
}

fn air_time((month, time): (String, db::AirTime)) -> AirTime {
    AirTime {
        month,
        from_ms: unsigned(time.period.start),
        until_ms: unsigned(time.period.end),
        on_air_ms: unsigned(time.on_air_ms),
        fallback_ms: unsigned(time.fallback_ms),
        outage_ms: unsigned(time.outage_ms),
        idle_ms: unsigned(time.idle_ms),
        unknown_ms: unsigned(time.unknown_ms),
        outages: time.outages,
        on_air_share: time.share(),
    }
}
