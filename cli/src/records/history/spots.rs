//! The result of `spots`, as `-o json` prints it.

use autoradio_proto::admin as wire;
use serde::Serialize;

use super::views::{Coverage, non_empty, seconds};
use crate::base::calendar::Calendar;

/// The result of `spots`.
#[derive(Debug, Serialize)]
pub(crate) struct Spots {
    /// Whether the result is complete.
    #[serde(flatten)]
    pub coverage: Coverage,
    /// The mount.
    pub mount: String,
    /// The start of the range, in RFC 3339.
    pub from: String,
    /// The end of the range, in RFC 3339.
    pub until: String,
    /// The airings, oldest first.
    pub airings: Vec<Airing>,
    /// The totals.
    pub spots: Vec<Spot>,
}

/// One airing of an insert.
#[derive(Debug, Serialize)]
pub(crate) struct Airing {
    /// When it started, or when a missed one was due, in RFC 3339.
    pub time: String,
    /// The same time, in milliseconds since 1970.
    pub time_ms: u64,
    /// The time for which it was ordered, in RFC 3339.
    pub due: Option<String>,
    /// The same time, in milliseconds since 1970.
    pub due_ms: Option<u64>,
    /// `aired`, `cut` or `missed`.
    pub state: String,
    /// Why it was cut or missed.
    pub reason: Option<String>,
    /// The playlist.
    pub playlist: Option<String>,
    /// The clock or the break that chose the playlist.
    pub clock: Option<String>,
    /// The track's id.
    pub track: Option<String>,
    /// The track's title.
    pub title: Option<String>,
    /// How long it played.
    pub length_s: f64,
    /// The sessions that received any part of it. `None` if it was missed, or if those sessions have expired.
    pub listeners: Option<u64>,
    /// The path and query with which the HTTP API downloads its recording.
    pub recording: Option<String>,
}

/// The totals of one track of a playlist, or of the playlist's missed airings.
#[derive(Debug, Serialize)]
pub(crate) struct Spot {
    /// The playlist.
    pub playlist: Option<String>,
    /// The track's id.
    pub track: Option<String>,
    /// The track's title.
    pub title: Option<String>,
    /// The whole airings.
    pub aired: u32,
    /// The airings of which only a part played.
    pub cut: u32,
    /// The missed airings.
    pub missed: u32,
    /// The sum of the airings' listeners.
    pub listeners: u64,
}

impl Spots {
    /// Combines the messages of a response.
    pub(crate) fn new(request: &wire::SpotsRequest, mut replies: Vec<wire::SpotsReply>, calendar: &Calendar) -> Self {
        let airing = |it: wire::SpotAiring| Airing {
            time: calendar.rfc3339(it.time_ms),
            time_ms: it.time_ms,
            due: it.due_ms.map(|due_ms| calendar.rfc3339(due_ms)),
            due_ms: it.due_ms,
            state: it.state,
            reason: non_empty(it.reason),
            playlist: non_empty(it.playlist),
            clock: non_empty(it.clock),
            track: non_empty(it.track),
            title: non_empty(it.title),
            length_s: seconds(it.length_ms),
            listeners: it.listeners,
            recording: non_empty(it.recording),
        };
        let spot = |it: wire::SpotInfo| Spot {
            playlist: non_empty(it.playlist),
            track: non_empty(it.track),
            title: non_empty(it.title),
            aired: it.aired,
            cut: it.cut,
            missed: it.missed,
            listeners: it.listeners,
        };
        Self {
            coverage: Coverage::of(replies.iter_mut().filter_map(|reply| reply.coverage.take())),
            mount: request.mount.clone(),
            from: calendar.rfc3339(request.from_ms),
            until: calendar.rfc3339(request.until_ms),
            spots: replies.iter_mut().flat_map(|reply| std::mem::take(&mut reply.spots)).map(spot).collect(),
            airings: replies.into_iter().flat_map(|reply| reply.airings).map(airing).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{base::calendar::tests::berlin, records::history::spreadsheet::spots_csv};

    #[test]
    fn csv_has_a_row_for_each_airing_and_titles_stay_text() {
        let (state, title, playlist) = ("aired".into(), "=Bakery".into(), "spots".into());
        let aired =
            wire::SpotAiring { state, title, playlist, length_ms: 1_500, listeners: Some(3), ..Default::default() };
        let (state, reason) = ("missed".into(), "a relay was on air".into());
        let missed = wire::SpotAiring { state, reason, time_ms: 60_000, due_ms: Some(60_000), ..Default::default() };
        let replies = [aired, missed].map(|airing| wire::SpotsReply { airings: vec![airing], ..Default::default() });
        let mut out = Vec::new();
        spots_csv(&Spots::new(&wire::SpotsRequest::default(), replies.into(), &berlin()), &mut out).unwrap();
        let expected = "time,due,state,reason,playlist,clock,track,title,length_s,listeners,recording\n\
            1970-01-01T01:00:00+01:00,,aired,,spots,,,'=Bakery,1.5,3,\n\
            1970-01-01T01:01:00+01:00,1970-01-01T01:01:00+01:00,missed,a relay was on air,,,,,0,,\n";
        assert_eq!(String::from_utf8(out).unwrap(), expected);
    }
}
