//! The results as `-o json` prints them. Programs depend on this format, so its types are separate from the API messages.
//! Tables and CSV files are built from the same types.

use autoradio_proto::admin as wire;
use serde::Serialize;

use super::args::Grouping;
use crate::base::calendar::Calendar;

/// Where a result comes from, and whether it is complete.
#[derive(Debug, Serialize)]
pub(crate) struct Coverage {
    /// Whether the node had all records for the range.
    pub complete: bool,
    /// Why the result may be incomplete.
    pub warnings: Vec<String>,
    /// The name of the node that responded.
    pub answered_by: String,
    /// The time zone of the result's days.
    pub timezone: String,
}

impl Coverage {
    /// Combines the coverage of a stream's messages.
    pub(crate) fn of(messages: impl Iterator<Item = wire::HistoryCoverage>) -> Self {
        let mut all = wire::HistoryCoverage::default();
        for wire::HistoryCoverage { node, warnings, timezone } in messages {
            let new: Vec<_> = warnings.into_iter().filter(|warning| !all.warnings.contains(warning)).collect();
            all = wire::HistoryCoverage { node, warnings: [all.warnings, new].concat(), timezone };
        }
        Self {
            complete: all.warnings.is_empty(),
            warnings: all.warnings,
            answered_by: all.node,
            timezone: all.timezone,
        }
    }
}

/// The result of `stats`.
#[derive(Debug, Serialize)]
pub(crate) struct Stats {
    /// Whether the result is complete.
    #[serde(flatten)]
    pub coverage: Coverage,
    /// The mount, or `None` for all mounts.
    pub mount: Option<String>,
    /// The grouping.
    pub by: Grouping,
    /// One entry per period or group.
    pub rows: Vec<Figures>,
    /// The figures for the whole range.
    pub total: Figures,
}

/// The audience of a period or a group.
#[derive(Debug, Serialize)]
pub(crate) struct Figures {
    /// The period or group. `None` for the total, and for an unknown country.
    pub key: Option<String>,
    /// The start of the covered time, in RFC 3339.
    pub from: String,
    /// The end of the covered time, in RFC 3339.
    pub until: String,
    /// The time listened, summed over all listeners.
    pub listener_hours: f64,
    /// The mean number of simultaneous listeners.
    pub average_listeners: f64,
    /// The highest number of simultaneous listeners.
    pub peak_listeners: Option<u64>,
    /// The number of distinct listeners in a day.
    pub unique_listeners: Option<u64>,
    /// Whether `unique_listeners` is an estimate.
    pub unique_is_estimate: bool,
    /// Whether `unique_listeners` is the average of several days.
    pub unique_is_daily_average: bool,
    /// The number of sessions that began.
    pub sessions: u64,
    /// The mean length of a session.
    pub mean_session_s: f64,
    /// The sessions by length, shortest first.
    pub session_lengths: Vec<SessionLengths>,
    /// The plays of episodes, which no other figure includes. `None` if the grouping does not count them.
    pub episode_plays: Option<u64>,
    /// The mount of an episode's row.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mount: Option<String>,
    /// The show's id in an episode's row.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub show_id: Option<String>,
    /// The episode's id in an episode's row.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub episode_id: Option<String>,
}

/// The number of sessions in one range of lengths.
#[derive(Debug, Serialize)]
pub(crate) struct SessionLengths {
    /// The shortest length in the range.
    pub from_s: u64,
    /// The end of the range, exclusive. `None` for the last range.
    pub until_s: Option<u64>,
    /// The number of sessions.
    pub sessions: u64,
}

impl Figures {
    /// Converts a row of a response.
    pub(crate) fn new(row: wire::StatsRow, calendar: &Calendar) -> Self {
        let ends = row.session_lengths.iter().skip(1).map(|next| Some(next.from_s)).chain([None]);
        let lengths = row.session_lengths.iter().zip(ends);
        Self {
            session_lengths: lengths
                .map(|(it, until_s)| SessionLengths { from_s: it.from_s, until_s, sessions: it.sessions })
                .collect(),
            key: non_empty(row.key),
            from: calendar.rfc3339(row.from_ms),
            until: calendar.rfc3339(row.until_ms),
            listener_hours: six_decimals(row.listened_ms as f64 / 3_600_000.0),
            average_listeners: six_decimals(row.average_listeners),
            peak_listeners: row.peak_listeners,
            unique_listeners: row.unique_listeners,
            unique_is_estimate: row.unique_is_estimate,
            unique_is_daily_average: row.unique_is_daily_average,
            sessions: row.sessions,
            mean_session_s: seconds(row.mean_session_ms),
            episode_plays: row.episode_plays,
            mount: row.mount,
            show_id: row.show_id,
            episode_id: row.episode_id,
        }
    }
}

/// The result of `history`.
#[derive(Debug, Serialize)]
pub(crate) struct Plays {
    /// Whether the result is complete.
    #[serde(flatten)]
    pub coverage: Coverage,
    /// The mount.
    pub mount: String,
    /// The start of the range, in RFC 3339.
    pub from: String,
    /// The end of the range, in RFC 3339.
    pub until: String,
    /// The plays, oldest first.
    pub plays: Vec<Play>,
}

/// One play. A tag is `None` if the source did not supply it.
#[derive(Debug, Serialize)]
pub(crate) struct Play {
    /// The start, in RFC 3339.
    pub start: String,
    /// The start, in milliseconds since 1970.
    pub start_ms: u64,
    /// The end, in milliseconds since 1970.
    pub end_ms: u64,
    /// The time on air, without interruptions.
    pub length_s: f64,
    /// The artist and the title in one text.
    pub text: String,
    /// The artist.
    pub artist: Option<String>,
    /// The title without the artist.
    pub title: Option<String>,
    /// The album.
    pub album: Option<String>,
    /// The record label.
    pub label: Option<String>,
    /// The ISRC.
    pub isrc: Option<String>,
    /// The DJ who was on air.
    pub dj: Option<String>,
    /// The playlist from which playout took the song.
    pub playlist: Option<String>,
    /// The sessions that received any part of the play. `None` if those sessions have expired.
    pub listeners: Option<u64>,
    /// The distinct listeners among those sessions.
    pub unique_listeners: Option<u64>,
    /// The time listened, summed over those sessions.
    pub listened_s: Option<f64>,
    /// `song`, `insert`, `untitled`, `fallback`, `silence`, `off_air` or `unknown`.
    pub kind: String,
    /// Why the mount lacked its usual audio.
    pub cause: Option<String>,
}

impl Play {
    /// Converts a play of a response.
    pub(crate) fn new(play: wire::PlayInfo, calendar: &Calendar) -> Self {
        Self {
            start: calendar.rfc3339(play.start_ms),
            start_ms: play.start_ms,
            end_ms: play.end_ms.max(play.start_ms + play.length_ms),
            length_s: seconds(play.length_ms),
            text: play.text,
            artist: non_empty(play.artist),
            title: non_empty(play.title),
            album: non_empty(play.album),
            label: non_empty(play.label),
            isrc: non_empty(play.isrc),
            dj: non_empty(play.dj),
            playlist: non_empty(play.playlist),
            listeners: play.listeners,
            unique_listeners: play.unique_listeners,
            listened_s: play.listened_ms.map(seconds),
            kind: non_empty(play.kind).unwrap_or_else(|| "song".into()),
            cause: non_empty(play.cause),
        }
    }
}

/// The result of `report`.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    /// Whether the result is complete.
    #[serde(flatten)]
    pub coverage: Coverage,
    /// The month, such as `2026-12`.
    pub month: String,
    /// The file name that the society expects.
    pub file_name: String,
    /// The number of plays in the month.
    pub plays: u64,
    /// The number of plays that lack required fields.
    pub incomplete_plays: u64,
    /// The titles of those plays.
    pub incomplete_titles: Vec<IncompleteTitle>,
    /// The file. It is empty if the file was written to standard output instead.
    pub content: String,
}

/// A title whose plays lack required fields.
#[derive(Debug, Serialize)]
pub(crate) struct IncompleteTitle {
    /// The mount.
    pub mount: String,
    /// The start of the first play, in RFC 3339.
    pub first_start: String,
    /// The artist and the title in one text.
    pub text: String,
    /// The missing fields.
    pub missing: Vec<String>,
    /// The number of plays.
    pub plays: u64,
}

impl Report {
    /// Combines the messages of a response. Returns `None` if the final message is missing.
    pub(crate) fn new(month: String, messages: &[wire::RoyaltyReportReply], calendar: &Calendar) -> Option<Self> {
        let last = messages.iter().find(|message| !message.file_name.is_empty())?;
        let title = |play: &wire::IncompletePlay| IncompleteTitle {
            mount: play.mount.clone(),
            first_start: calendar.rfc3339(play.start_ms),
            text: play.text.clone(),
            missing: play.missing.clone(),
            plays: play.plays,
        };
        let content: Vec<u8> = messages.iter().flat_map(|message| message.data.iter().copied()).collect();
        Some(Self {
            coverage: Coverage::of(messages.iter().filter_map(|message| message.coverage.clone())),
            month,
            file_name: last.file_name.clone(),
            plays: last.plays,
            incomplete_plays: last.incomplete_plays,
            incomplete_titles: messages.iter().flat_map(|message| &message.incomplete).map(title).collect(),
            content: String::from_utf8_lossy(&content).into_owned(),
        })
    }
}

pub(super) fn non_empty(text: String) -> Option<String> {
    Some(text).filter(|text| !text.is_empty())
}

pub(super) fn seconds(ms: u64) -> f64 {
    ms as f64 / 1_000.0
}

fn six_decimals(number: f64) -> f64 {
    (number * 1e6).round() / 1e6
}
