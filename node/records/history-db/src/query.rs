//! The parameters and results of queries. Times are Unix milliseconds.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    error::{Error, Result},
    record::{Insert, MAX_TIME_MS, Source, Track},
};

/// The largest number of rows in [`Stats`]. A leap year has 8,784 hours.
pub const MAX_STATS_ROWS: usize = 10_000;
/// The longest time range of a query, in days.
pub const MAX_RANGE_DAYS: i64 = 36_600;
/// The largest number of different tracks in a SoundExchange report.
pub const MAX_REPORT_TRACKS: usize = 200_000;
/// The largest number of source sessions in one result.
pub const MAX_SOURCE_ROWS: usize = 100_000;
/// The largest number of entries in [`ReportSummary::incomplete`].
pub const MAX_INCOMPLETE_ROWS: usize = 1000;
/// The exclusive upper bounds of the classes in [`Figures::lengths`], in seconds. The last class has no bound.
pub const LENGTH_BOUNDS_S: [u32; 7] = [60, 300, 900, 1800, 3600, 7200, 14_400];

/// The mounts and the time range of a query.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Selection {
    /// One mount's path, or `None` for all mounts.
    pub mount: Option<String>,
    /// The start of the range, inclusive.
    pub from_ms: i64,
    /// The end of the range, exclusive.
    pub until_ms: i64,
}

impl Selection {
    pub(crate) fn check(&self) -> Result<()> {
        let problem = if self.from_ms < 0 || self.until_ms > MAX_TIME_MS {
            "the time range must lie between the years 1970 and 9000"
        } else if self.until_ms < self.from_ms {
            "the time range ends before it starts"
        } else if (self.until_ms - self.from_ms) / 86_400_000 > MAX_RANGE_DAYS {
            "the time range is longer than 100 years: choose a shorter one"
        } else {
            return Ok(());
        };
        Err(Error::Invalid(problem.to_owned()))
    }
}

/// The grouping of statistics.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum By {
    /// Hours of the local clock, with keys such as `2026-12-27T20:00+01:00`.
    Hour,
    /// Local days, with keys such as `2026-12-27`.
    Day,
    /// Local months, with keys such as `2026-12`.
    Month,
    /// Mount paths.
    Mount,
    /// Country codes. The key is empty for an unknown country.
    Country,
    /// Player families. The key is empty for an unknown player.
    Player,
    /// Minutes of the local clock, with keys such as `2026-12-27T20:15+01:00`.
    Minute,
}

/// Audience figures for one period or group.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Figures {
    /// The listening time of all sessions within the period.
    pub listener_hours: f64,
    /// The mean number of simultaneous listeners.
    pub average: f64,
    /// The highest number of simultaneous listeners.
    pub peak: u64,
    /// The number of distinct listeners in a day.
    pub unique: u64,
    /// Whether `unique` is an estimate, because a set was very large, or its key changed during the day.
    pub unique_estimated: bool,
    /// Whether `unique` is the average of several days that had listeners, rounded up.
    pub unique_is_average: bool,
    /// The sessions that started in the period.
    pub sessions: u64,
    /// The listening time divided by the number of sessions that were active in the period.
    pub mean_session_s: f64,
    /// The sessions that started in the period, counted by their whole length. See [`LENGTH_BOUNDS_S`].
    pub lengths: [u64; 8],
}

/// One row of [`Stats`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StatsRow {
    /// The period or group. See [`By`].
    pub key: String,
    /// The start of the time that the row covers.
    pub from_ms: i64,
    /// The end of the time that the row covers.
    pub until_ms: i64,
    /// The row's figures.
    pub figures: Figures,
}

/// Tells whether retention has removed data that a query needed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Coverage {
    /// If set, the result is incomplete before this time, because the raw sessions are deleted.
    pub expired_before_ms: Option<i64>,
}

/// Listener statistics.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Stats {
    /// Periods in order of time, including empty ones, or groups in descending order of listener hours.
    pub rows: Vec<StatsRow>,
    /// The figures for the whole selection.
    pub total: Figures,
    /// Whether data was missing.
    pub coverage: Coverage,
}

/// The plays of episodes. A listener counts once for each episode and local day.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EpisodePlays {
    /// By local day, with keys as for [`By::Day`]. Days without plays are missing.
    pub by_day: BTreeMap<String, u64>,
    /// By mount and episode.
    pub by_episode: BTreeMap<(String, String), u64>,
    /// Whether data was missing.
    pub coverage: Coverage,
}

/// The listeners of one play, without robots.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audience {
    /// The sessions that received any part of the play.
    pub listeners: u64,
    /// The distinct listeners among those sessions.
    pub unique: u64,
    /// The listening time of those sessions during the play.
    pub listened_ms: u64,
    /// `listeners` by country code, in order of the code. The code is empty for an unknown country.
    pub countries: Vec<(String, u64)>,
}

/// What an item of the as-run log is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ItemKind {
    /// Audio with a title, from any source or fallback.
    Song,
    /// A jingle, a spot or a bulletin.
    Insert,
    /// A source's audio without a title.
    Untitled,
    /// A fallback's audio without a title.
    Fallback,
    /// Listeners received silence.
    Silence,
    /// Listeners received nothing.
    OffAir,
    /// The records are missing (invariant 15).
    Unknown,
}

impl ItemKind {
    /// The name in results.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Song => "song",
            Self::Insert => "insert",
            Self::Untitled => "untitled",
            Self::Fallback => "fallback",
            Self::Silence => "silence",
            Self::OffAir => "off_air",
            Self::Unknown => "unknown",
        }
    }
}

/// One item of the as-run log, merged across changes of origin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlayRow {
    /// The mount's path.
    pub mount: String,
    /// The start time.
    pub start_ms: i64,
    /// The end time, or the last heartbeat if `open` is set.
    pub end_ms: i64,
    /// The time on air, without interruptions.
    pub length_ms: i64,
    /// What it is.
    pub kind: ItemKind,
    /// Why the mount lacked its usual audio. Empty for a song or an insert.
    pub cause: String,
    /// Whether no end was recorded: the title is still on air, or its origin died.
    pub open: bool,
    /// The metadata.
    pub track: Track,
    /// The playlist from which playout took the song. Empty if there is none.
    pub playlist: String,
    /// `None` if the raw sessions of that time are deleted.
    pub audience: Option<Audience>,
}

/// The parameters of a report on inserts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpotsQuery {
    /// The report covers the airings that started in this selection, and the missed ones that were due in it. It needs
    /// a mount.
    pub selection: Selection,
    /// The current time, which decides whether an airing can still come.
    pub now_ms: i64,
    /// Whether the database has the records of every node for that time.
    pub is_complete: bool,
    /// Only this playlist, clock or break.
    pub playlist: Option<String>,
    /// Only the tracks with one of these ids or titles, whatever their case. Empty for all tracks.
    pub tracks: Vec<String>,
    /// The playlists that have none of those tracks now.
    pub other_playlists: Vec<String>,
}

/// What became of an airing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SpotState {
    /// It played whole.
    Aired,
    /// Only a part of it played, for this reason.
    Cut(String),
    /// It did not play, for this reason.
    Missed(String),
}

/// One airing of an insert, merged across changes of origin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SpotRow {
    /// When it started. For a missed airing, when it was due.
    pub start_ms: i64,
    /// How long it played.
    pub length_ms: i64,
    /// What became of it.
    pub state: SpotState,
    /// The details. A missed airing has only a playlist and a due time.
    pub insert: Insert,
    /// The sessions that received any part of it, also on transcoded mounts. `None` if it was missed, or if the raw
    /// sessions of that time are deleted.
    pub listeners: Option<u64>,
}

/// One source session, merged across reconnects and changes of origin.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceRow {
    /// The mount's path.
    pub mount: String,
    /// The start time.
    pub start_ms: i64,
    /// The end time, or the last heartbeat if `open` is set.
    pub end_ms: i64,
    /// Whether no end was recorded: the source is still on air, or its origin died.
    pub open: bool,
    /// The DJ and the kind of source.
    pub source: Source,
    /// The DJ's id, if the DJ had one.
    pub dj_id: Option<u64>,
}

/// The layout of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReportKind {
    /// SoundExchange's report of use, with actual total performances.
    SoundExchange,
    /// SoundExchange's report of use in ASCII, which also has aggregate tuning hours and play frequency.
    SoundExchangeAth,
    /// Listener hours, tracks per hour and performances for PPL, by mount and country.
    Ppl,
    /// A CSV file of plays with listeners per country.
    Plays,
}

/// The parameters of a report.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportRequest {
    /// The layout.
    pub kind: ReportKind,
    /// The report covers the plays that started in this selection.
    pub selection: Selection,
    /// The name of the service. SoundExchange requires it.
    pub service: String,
    /// SoundExchange's transmission category, a letter such as `A`.
    pub category: char,
    /// Restricts SoundExchange's performances to listeners in one country, such as `US`.
    pub country: Option<String>,
}

/// The plays of one track on one mount that lack required fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncompletePlay {
    /// The mount's path.
    pub mount: String,
    /// The start of the first such play.
    pub first_ms: i64,
    /// The number of such plays.
    pub plays: u64,
    /// The known metadata.
    pub track: Track,
    /// The missing fields: `artist`, `title`, or `ISRC or album and label`.
    pub missing: Vec<String>,
}

/// Describes a report that was written.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportSummary {
    /// The customary name of the file.
    pub file_name: String,
    /// The number of plays in the period.
    pub plays: u64,
    /// The number of plays that lack required fields. The report includes them.
    pub incomplete_plays: u64,
    /// Those plays by track, in order of first play, up to [`MAX_INCOMPLETE_ROWS`].
    pub incomplete: Vec<IncompletePlay>,
    /// The time in which audio without a title was on air.
    pub untitled_ms: u64,
    /// The performances in all countries. Only a SoundExchange report counts them.
    pub performances: u64,
    /// Those of the performances that a report for one country omits, because their country is unknown.
    pub unlocated_performances: u64,
    /// Whether data was missing.
    pub coverage: Coverage,
}
