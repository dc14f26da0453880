//! The results of queries for a mount's timeline. Times are Unix milliseconds.

use std::ops::Range;

/// The longest time range of a timeline, in days. It holds any month.
pub const MAX_TIMELINE_DAYS: i64 = 32;
/// The largest number of entries, and of alerts, in a timeline.
pub const MAX_TIMELINE_ENTRIES: usize = 10_000;
/// The largest number of causes, and of playlists, that one entry names.
pub const MAX_ENTRY_NAMES: usize = 8;

/// The name under which the notes about a mount are stored as source sessions. With an empty `mount`, it is the name for
/// the notes about all mounts. No mount can have such a name, because it does not start with a slash.
#[must_use]
pub fn notes_log(mount: &str) -> String {
    format!("notes{mount}")
}

/// The audio that a mount had.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OnAir {
    /// The mount's playlists, or a show's.
    Playlist,
    /// A DJ's encoder.
    Dj,
    /// An encoder that logged in as the mount's own user.
    Encoder,
    /// A relay.
    Relay,
    /// Another mount, transcoded.
    Transcoder,
    /// A fallback other than silence.
    Fallback,
    /// An outage in which listeners received silence.
    Silence,
    /// An outage in which listeners received nothing.
    OffAir,
    /// No audio, and none was due.
    Idle,
    /// No node observed the mount, or its records are missing (invariant 15).
    Unknown,
}

impl OnAir {
    /// The name in results.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Playlist => "playlist",
            Self::Dj => "dj",
            Self::Encoder => "encoder",
            Self::Relay => "relay",
            Self::Transcoder => "transcoder",
            Self::Fallback => "fallback",
            Self::Silence => "silence",
            Self::OffAir => "off_air",
            Self::Idle => "idle",
            Self::Unknown => "unknown",
        }
    }

    /// Whether audio was due, and listeners heard none.
    #[must_use]
    pub fn is_outage(self) -> bool {
        matches!(self, Self::Silence | Self::OffAir)
    }

    /// Whether listeners heard audio.
    #[must_use]
    pub fn has_audio(self) -> bool {
        !self.is_outage() && !matches!(self, Self::Idle | Self::Unknown)
    }
}

/// A period in which a mount had one kind of audio.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stretch {
    /// Its time.
    pub period: Range<i64>,
    /// The kind of audio.
    pub on_air: OnAir,
    /// The DJ, the fallback or the transcoder's input. Empty for other kinds.
    pub name: String,
    /// The show that was scheduled. Empty if there was none.
    pub show: String,
    /// Why the mount lacked its usual audio, in the order in which the causes appeared.
    pub causes: Vec<String>,
    /// The playlists that played, in order of their first plays.
    pub playlists: Vec<String>,
    /// The number of plays. A source that sends no titles has none.
    pub titles: u32,
    /// Whether it began before `period`.
    pub began_earlier: bool,
    /// Whether it lasted beyond `period`, or has not ended.
    pub continues: bool,
}

/// An incident of an alert.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AlertRow {
    /// From the start of its condition to the report of its end.
    pub period: Range<i64>,
    /// The headline of its message.
    pub title: String,
    /// Whether any receiver got the message.
    pub is_delivered: bool,
}

/// The division of a mount's time. Apart from `fallback_ms`, the times add up to the period.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AirTime {
    /// The part of the query's range in which the mount has records.
    pub period: Range<i64>,
    /// The time with audio.
    pub on_air_ms: i64,
    /// The part of that time in which a fallback played.
    pub fallback_ms: i64,
    /// The time of outages.
    pub outage_ms: i64,
    /// The time in which no audio was due.
    pub idle_ms: i64,
    /// The time about which nothing is known.
    pub unknown_ms: i64,
    /// The number of outages that touch the period.
    pub outages: u32,
}

impl AirTime {
    /// The time on air, as a fraction of the time in which audio was or may have been due. `None` if there is no such time.
    #[must_use]
    pub fn share(&self) -> Option<f64> {
        let due_ms = self.on_air_ms + self.outage_ms + self.unknown_ms;
        (due_ms > 0).then(|| self.on_air_ms as f64 / due_ms as f64)
    }
}

/// A mount's timeline.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DayLog {
    /// Oldest first, without gaps. An outage is whole, so it may reach up to a day beyond the query's range.
    pub stretches: Vec<Stretch>,
    /// The incidents of the mount and of the whole cluster, oldest first.
    pub alerts: Vec<AlertRow>,
    /// The totals of the query's range.
    pub total: AirTime,
}

/// The parameters of a query for a timeline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TimelineQuery {
    /// The mount's path.
    pub mount: String,
    /// The time range, which must not reach beyond `now_ms`.
    pub range: Range<i64>,
    /// The current time.
    pub now_ms: i64,
    /// The timeline of a deleted mount ends with its last record.
    pub is_deleted: bool,
    /// Whether the database has the records of every node, so that a time without any shows that all were down.
    pub is_complete: bool,
}
