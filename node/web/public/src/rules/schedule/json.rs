//! A schedule as JSON: in AzuraCast's format, and for the web player.

use std::ops::Range;

use autoradio_icy::head::RequestHead;
use autoradio_timetable::day_ms;
use jiff::{
    Timestamp,
    civil::{Date, DateTime},
    tz::TimeZone,
};
use serde::Serialize;

use super::{Entry, Schedule, timestamp};
use crate::rules::{color::Color, markup::summary};

/// The number of entries without the parameter `rows`, as in AzuraCast.
const ROWS_DEFAULT: usize = 5;
/// The most entries in a response.
const ROWS_MAX: usize = 1_000;
/// The longest time for which the player keeps its shows. An edited schedule appears within it.
const REFRESH_MS_MAX: u64 = 120_000;

/// A parameter of `/api/station/ID/schedule` is invalid.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum InvalidParameter {
    #[error("The parameter {0} must be a date or a time, such as 2027-01-05 or 2027-01-05T20:00:00+01:00.")]
    Time(&'static str),
    #[error("The parameter rows must be a whole number, such as 10.")]
    Rows,
}

/// The entries that a request asks for.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Selection {
    during: Range<u64>,
    rows: usize,
    /// The time that decides `is_now`.
    now_ms: u64,
}

impl Selection {
    /// Reads `start` and `end`, or else `now` and `rows`.
    pub(crate) fn of(head: &RequestHead, schedule: &Schedule, now_ms: u64) -> Result<Self, InvalidParameter> {
        let parameter = |name| head.parameter(name).map(str::trim).filter(|text| !text.is_empty());
        let period = |name| {
            parameter(name)
                .map(|text| parse_period(text, &schedule.zone).ok_or(InvalidParameter::Time(name)))
                .transpose()
        };
        if let Some(start) = period("start")? {
            let today = || day_ms(&schedule.zone, autoradio_timetable::local_time(&schedule.zone, now_ms).date());
            let end = period("end")?.unwrap_or_else(today);
            return Ok(Self { during: start.start.min(end.start)..start.end.max(end.end), rows: ROWS_MAX, now_ms });
        }
        let now_ms = period("now")?.map_or(now_ms, |now| now.start);
        let rows = parameter("rows").map_or(Ok(ROWS_DEFAULT), str::parse).map_err(|_| InvalidParameter::Rows)?;
        Ok(Self { during: now_ms..u64::MAX, rows: rows.min(ROWS_MAX), now_ms })
    }
}

/// A date stands for its whole day, and a time for an empty period. Without an offset, both are in `zone`.
fn parse_period(text: &str, zone: &TimeZone) -> Option<Range<u64>> {
    if text.len() == "2027-01-05".len() {
        return text.parse::<Date>().ok().map(|date| day_ms(zone, date));
    }
    // Clients often leave the + of an offset unescaped, which makes it a space.
    let with_plus = text.rsplit_once(' ').map(|(time, offset)| format!("{time}+{offset}"));
    let exact = text.parse::<Timestamp>().ok().or_else(|| with_plus?.parse().ok());
    let at = exact.or_else(|| zone.to_timestamp(text.parse::<DateTime>().ok()?).ok())?;
    let at_ms = u64::try_from(at.as_millisecond()).unwrap_or(0);
    Some(at_ms..at_ms)
}

/// An entry in AzuraCast's format.
#[derive(Debug, Serialize)]
pub(crate) struct Row<'a> {
    id: u64,
    r#type: &'static str,
    name: &'a str,
    title: &'a str,
    description: String,
    start_timestamp: u64,
    start: String,
    end_timestamp: u64,
    end: String,
    is_now: bool,
}

pub(crate) fn rows<'a>(schedule: &'a Schedule, selection: &Selection) -> Vec<Row<'a>> {
    let local =
        |at_ms| timestamp(at_ms).to_zoned_datetime(schedule.zone.clone()).strftime("%Y-%m-%dT%H:%M:%S%:z").to_string();
    let row = |Entry { show, period, .. }: Entry<'a>| Row {
        // Many apps parse an id as a signed 32-bit integer.
        id: show.id.0 >> 33,
        r#type: if show.djs.is_empty() { "playlist" } else { "streamer" },
        name: &show.name,
        title: &show.name,
        description: summary(&show.description),
        start_timestamp: period.start / 1_000,
        start: local(period.start),
        end_timestamp: period.end / 1_000,
        end: local(period.end),
        is_now: period.contains(&selection.now_ms),
    };
    schedule.during(selection.during.clone()).take(selection.rows).map(row).collect()
}

/// The response to `/api/schedule.json`.
#[derive(Debug, Serialize)]
pub(crate) struct PlayerShows<'a> {
    /// The stream's name. Icecast's status, which the player also reads, omits a mount that is off air.
    name: Option<String>,
    now: Option<PlayerShow<'a>>,
    next: Option<PlayerShow<'a>>,
    /// The station's colour, dark enough for white symbols.
    color: Option<String>,
    /// The time until the player should ask again.
    refresh_ms: u64,
}

#[derive(Debug, Serialize)]
struct PlayerShow<'a> {
    name: &'a str,
    start_ms: u64,
    end_ms: u64,
}

impl<'a> PlayerShows<'a> {
    pub(crate) fn of(name: Option<String>, schedule: Option<&'a Schedule>, color: Option<Color>, now_ms: u64) -> Self {
        let (now, next) = schedule.map_or((None, None), |schedule| schedule.now_and_next(now_ms));
        let change_ms = now.as_ref().map(|now| now.period.end).or(next.as_ref().map(|next| next.period.start));
        let show = |it: Entry<'a>| PlayerShow { name: &it.show.name, start_ms: it.period.start, end_ms: it.period.end };
        Self {
            name,
            now: now.map(show),
            next: next.map(show),
            color: color.map(|color| color.on_light().to_string()),
            refresh_ms: change_ms.map_or(REFRESH_MS_MAX, |at_ms| (at_ms - now_ms).min(REFRESH_MS_MAX)),
        }
    }
}
