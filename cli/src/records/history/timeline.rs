//! The results of `timeline`, as `-o json` prints them. Times without `_ms` are in RFC 3339.

use autoradio_proto::admin as wire;
use serde::Serialize;

use super::views::{Coverage, non_empty, seconds};
use crate::base::calendar::Calendar;

/// The result of `timeline`. Each list is in order of time.
#[derive(Debug, Serialize)]
pub(crate) struct Timeline {
    #[serde(flatten)]
    pub coverage: Coverage,
    pub mount: String,
    pub from: String,
    pub until: String,
    pub entries: Vec<TimelineEntry>,
    pub alerts: Vec<TimelineAlert>,
    pub changes: Vec<wire::AuditEntry>,
    pub total: AirTime,
}

/// The result of `timeline --months`.
#[derive(Debug, Serialize)]
pub(crate) struct Months {
    #[serde(flatten)]
    pub coverage: Coverage,
    pub mount: String,
    pub months: Vec<AirTime>,
}

/// As [`wire::TimelineEntry`].
#[derive(Debug, Serialize)]
pub(crate) struct TimelineEntry {
    pub from: String,
    pub from_ms: u64,
    pub until: String,
    pub until_ms: u64,
    pub length_s: f64,
    pub kind: String,
    pub name: Option<String>,
    pub show: Option<String>,
    pub playlists: Vec<String>,
    pub titles: u32,
    pub is_outage: bool,
    pub causes: Vec<String>,
    pub began_earlier: bool,
    pub continues: bool,
    pub recording: Option<String>,
}

/// As [`wire::TimelineAlert`].
#[derive(Debug, Serialize)]
pub(crate) struct TimelineAlert {
    pub from: String,
    pub from_ms: u64,
    pub until: String,
    pub until_ms: u64,
    pub title: String,
    pub is_delivered: bool,
}

/// As [`wire::AirTime`].
#[derive(Debug, Serialize)]
pub(crate) struct AirTime {
    pub month: Option<String>,
    pub from: String,
    pub until: String,
    pub on_air_share: Option<f64>,
    pub outages: u32,
    pub on_air_s: f64,
    pub fallback_s: f64,
    pub outage_s: f64,
    pub idle_s: f64,
    pub unknown_s: f64,
}

impl AirTime {
    fn new(time: wire::AirTime, calendar: &Calendar) -> Self {
        Self {
            month: non_empty(time.month),
            from: calendar.rfc3339(time.from_ms),
            until: calendar.rfc3339(time.until_ms),
            on_air_share: time.on_air_share,
            outages: time.outages,
            on_air_s: seconds(time.on_air_ms),
            fallback_s: seconds(time.fallback_ms),
            outage_s: seconds(time.outage_ms),
            idle_s: seconds(time.idle_ms),
            unknown_s: seconds(time.unknown_ms),
        }
    }
}

impl Timeline {
    /// Combines the messages of a response. `None` if they lack the total.
    pub(crate) fn new(
        request: &wire::TimelineRequest,
        mut replies: Vec<wire::TimelineReply>,
        calendar: &Calendar,
    ) -> Option<Self> {
        let entry = |it: wire::TimelineEntry| TimelineEntry {
            from: calendar.rfc3339(it.from_ms),
            from_ms: it.from_ms,
            until: calendar.rfc3339(it.until_ms),
            until_ms: it.until_ms,
            length_s: seconds(it.until_ms.saturating_sub(it.from_ms)),
            kind: it.kind,
            name: non_empty(it.name),
            show: non_empty(it.show),
            playlists: it.playlists,
            titles: it.titles,
            is_outage: it.is_outage,
            causes: it.causes,
            began_earlier: it.began_earlier,
            continues: it.continues,
            recording: non_empty(it.recording),
        };
        let alert = |it: wire::TimelineAlert| TimelineAlert {
            from: calendar.rfc3339(it.from_ms),
            from_ms: it.from_ms,
            until: calendar.rfc3339(it.until_ms),
            until_ms: it.until_ms,
            title: it.title,
            is_delivered: it.is_delivered,
        };
        Some(Self {
            coverage: Coverage::of(replies.iter_mut().filter_map(|reply| reply.coverage.take())),
            mount: request.mount.clone(),
            from: calendar.rfc3339(request.from_ms),
            until: calendar.rfc3339(request.until_ms),
            total: AirTime::new(replies.iter_mut().find_map(|reply| reply.total.take())?, calendar),
            alerts: replies.iter_mut().flat_map(|reply| std::mem::take(&mut reply.alerts)).map(alert).collect(),
            changes: replies.iter_mut().flat_map(|reply| std::mem::take(&mut reply.changes)).collect(),
            entries: replies.into_iter().flat_map(|reply| reply.entries).map(entry).collect(),
        })
    }
}

impl Months {
    /// Combines the messages of a response.
    pub(crate) fn new(
        request: &wire::TimelineRequest,
        mut replies: Vec<wire::TimelineReply>,
        calendar: &Calendar,
    ) -> Self {
        Self {
            coverage: Coverage::of(replies.iter_mut().filter_map(|reply| reply.coverage.take())),
            mount: request.mount.clone(),
            months: replies.into_iter().flat_map(|reply| reply.months).map(|it| AirTime::new(it, calendar)).collect(),
        }
    }
}
