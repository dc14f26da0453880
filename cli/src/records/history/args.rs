//! The command-line options, and the requests that they describe. The doc comments on the clap types are the help text.

use autoradio_proto::admin::{
    PlaysRequest, RoyaltyReportRequest, SpotsRequest, StatsRequest, TimelineRequest, royalty_report_request,
    stats_request,
};
use clap::{Args, Subcommand, ValueEnum, builder::NonEmptyStringValueParser};
use jiff::ToSpan;

use crate::base::calendar::{Calendar, TimeError};

/// The help text on the accepted forms of a time.
pub(crate) const TIMES: &str = "\
Times are in the cluster's time zone (radioctl cluster set timezone NAME):
  2026-12   2026-12-27   \"2026-12-27 14:00\"   14:00   today   \"yesterday 14:00\"   now
  90m, 12h, 7d, 4w, 3mo or 1y before now; with an offset, as in 2026-12-27T14:00Z";

/// The commands that read the history.
#[derive(Debug, Subcommand)]
pub(crate) enum HistoryCommand {
    /// Show listener hours, average, peak, unique listeners, session lengths and episode plays
    #[command(after_help = format!("{TIMES}\n\n\
        Example: radioctl stats --mount /live.mp3 --from 7d\n\
        Example: radioctl stats --from 2026-01 --until 2027-01 --by month -o csv"))]
    Stats(StatsArgs),
    /// List the titles that a mount played, with their audience
    #[command(after_help = format!("{TIMES}\n\nExample: radioctl history /live.mp3 --from yesterday --until today"))]
    History(PlayLogArgs),
    /// List the airings of a mount's spots and other inserts with their audience, and the missed ones with their reasons
    #[command(after_help = format!("{TIMES}\n\n\
        Example: radioctl spots /live.mp3 --from yesterday --until today\n\
        Example: radioctl spots /live.mp3 --playlist bakery --from 2026-12 --until 2027-01 -o csv"))]
    Spots(SpotsArgs),
    /// Show what a mount had on air, its outages with their causes, and the alerts and changes of that time
    #[command(after_help = format!("{TIMES}\n\n\
        Example: radioctl timeline /live.mp3 --from \"yesterday 20:00\"\n\
        Example: radioctl timeline /live.mp3 --months"))]
    Timeline(TimelineArgs),
    /// Write a month's royalty report to standard output, and list the plays that lack required fields
    #[command(after_help = "\
        Example: radioctl report soundexchange --month 2026-12 --service \"Radio X\" > report.txt\n\
        Example: radioctl report plays --month 2026-12 > plays.csv")]
    Report(ReportArgs),
}

/// The options of `stats`.
#[derive(Debug, Args)]
pub(crate) struct StatsArgs {
    /// Count only this mount's listeners
    #[arg(long, value_name = "PATH")]
    pub mount: Option<String>,
    /// Start of the range [default: the last 60 minutes, 24 hours, 30 days or 12 months, depending on --by]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    pub from: Option<String>,
    /// End of the range, exclusive [default: now]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    pub until: Option<String>,
    /// What each row stands for
    #[arg(long, value_enum, default_value_t)]
    pub by: Grouping,
}

/// The grouping of statistics.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Grouping {
    Minute,
    Hour,
    #[default]
    Day,
    Month,
    Mount,
    Country,
    Player,
    Episode,
}

impl Grouping {
    /// The value of `--by`.
    pub(crate) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    /// Whether the rows are periods of time.
    pub(crate) fn is_period(self) -> bool {
        matches!(self, Self::Minute | Self::Hour | Self::Day | Self::Month)
    }
}

impl StatsArgs {
    /// Builds the request.
    pub(crate) fn request(&self, calendar: &Calendar) -> Result<StatsRequest, TimeError> {
        use stats_request::Grouping as Wire;
        // The default range starts with a whole period.
        let (from_ms, until_ms) =
            calendar.range(self.from.as_deref(), self.until.as_deref(), |last| match self.by {
                Grouping::Minute => last.checked_sub(59.minutes())?.with().second(0).subsec_nanosecond(0).build(),
                Grouping::Hour => last.checked_sub(23.hours())?.with().minute(0).second(0).subsec_nanosecond(0).build(),
                Grouping::Month => last.first_of_month()?.checked_sub(11.months())?.start_of_day(),
                _ => last.checked_sub(29.days())?.start_of_day(),
            })?;
        let by = match self.by {
            Grouping::Minute => Wire::Minute,
            Grouping::Hour => Wire::Hour,
            Grouping::Day => Wire::Day,
            Grouping::Month => Wire::Month,
            Grouping::Mount => Wire::Mount,
            Grouping::Country => Wire::Country,
            Grouping::Player => Wire::Player,
            Grouping::Episode => Wire::Episode,
        };
        Ok(StatsRequest { mount: self.mount.clone().unwrap_or_default(), from_ms, until_ms, by: by.into() })
    }
}

/// The options of `history`.
#[derive(Debug, Args)]
pub(crate) struct HistoryArgs {
    /// The mount's path
    pub mount: String,
    /// Start of the range [default: 24 hours before its end]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    pub from: Option<String>,
    /// End of the range, exclusive [default: now]
    #[arg(long, value_name = "TIME", allow_hyphen_values = true)]
    pub until: Option<String>,
}

impl HistoryArgs {
    /// Builds the request.
    pub(crate) fn request(&self, calendar: &Calendar) -> Result<PlaysRequest, TimeError> {
        let (from_ms, until_ms) =
            calendar.range(self.from.as_deref(), self.until.as_deref(), |last| last.checked_sub(24.hours()))?;
        Ok(PlaysRequest { mount: self.mount.clone(), from_ms, until_ms, all: false })
    }
}

/// The options of `history`.
#[derive(Debug, Args)]
pub(crate) struct PlayLogArgs {
    #[command(flatten)]
    pub history: HistoryArgs,
    /// Also list inserts, untitled audio, silence and the time off air
    #[arg(long)]
    pub all: bool,
}

/// The options of `spots`.
#[derive(Debug, Args)]
pub(crate) struct SpotsArgs {
    #[command(flatten)]
    pub history: HistoryArgs,
    /// List only this playlist or break
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    pub playlist: Option<String>,
    /// List only this track, by its id, path or title, and the missed airings of its playlists
    #[arg(long, value_name = "TRACK", value_parser = NonEmptyStringValueParser::new())]
    pub track: Option<String>,
}

impl SpotsArgs {
    /// Builds the request.
    pub(crate) fn request(&self, calendar: &Calendar) -> Result<SpotsRequest, TimeError> {
        let PlaysRequest { mount, from_ms, until_ms, .. } = self.history.request(calendar)?;
        let (playlist, track) = (self.playlist.clone().unwrap_or_default(), self.track.clone().unwrap_or_default());
        Ok(SpotsRequest { mount, from_ms, until_ms, playlist, track })
    }
}

/// The options of `timeline`.
#[derive(Debug, Args)]
pub(crate) struct TimelineArgs {
    #[command(flatten)]
    pub history: HistoryArgs,
    /// Show each month's share of time on air instead, by default for 12 months
    #[arg(long)]
    pub months: bool,
}

impl TimelineArgs {
    /// Builds the request.
    pub(crate) fn request(&self, calendar: &Calendar) -> Result<TimelineRequest, TimeError> {
        let HistoryArgs { mount, from, until } = &self.history;
        let (from_ms, until_ms) = calendar.range(from.as_deref(), until.as_deref(), |last| {
            if self.months {
                last.first_of_month()?.checked_sub(11.months())?.start_of_day()
            } else {
                last.checked_sub(24.hours())
            }
        })?;
        Ok(TimelineRequest { mount: mount.clone(), from_ms, until_ms, by_month: self.months })
    }
}

/// The options of `report`.
#[derive(Debug, Args)]
pub(crate) struct ReportArgs {
    /// The report's layout
    #[arg(value_enum)]
    pub kind: ReportKind,
    /// The month, such as 2026-12 [default: the previous month]
    #[arg(long, value_name = "YYYY-MM")]
    pub month: Option<String>,
    /// Report only this mount
    #[arg(long, value_name = "PATH")]
    pub mount: Option<String>,
    /// SoundExchange: the name of your service [default: the cluster's domain]
    #[arg(long, value_name = "NAME")]
    pub service: Option<String>,
    /// SoundExchange: the transmission category; A is web only, B a simulcast, C talk [default: A]
    #[arg(long, value_name = "LETTER")]
    pub category: Option<String>,
    /// SoundExchange: count only the listeners in this country, such as US
    #[arg(long, value_name = "CODE")]
    pub country: Option<String>,
    /// SoundExchange: write the form with aggregate tuning hours and play frequency, in ASCII
    #[arg(long)]
    pub tuning_hours: bool,
}

/// The layout of a report.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum ReportKind {
    /// SoundExchange's report of use, with actual total performances
    Soundexchange,
    /// Listener hours, tracks per hour and performances for PPL, as CSV
    Ppl,
    /// Every play with its listeners per country, as CSV
    Plays,
}

impl ReportArgs {
    /// The first given option that does not apply to the chosen layout.
    pub(crate) fn unused_option(&self) -> Option<&'static str> {
        let options = [("--service", &self.service), ("--category", &self.category), ("--country", &self.country)];
        let given = options.into_iter().find(|(_, value)| value.is_some()).map(|(name, _)| name);
        given.or(self.tuning_hours.then_some("--tuning-hours")).filter(|_| self.kind != ReportKind::Soundexchange)
    }

    /// Builds the request.
    pub(crate) fn request(&self, calendar: &Calendar) -> Result<RoyaltyReportRequest, TimeError> {
        use royalty_report_request::Kind;
        let kind = match self.kind {
            ReportKind::Soundexchange if self.tuning_hours => Kind::SoundexchangeAth,
            ReportKind::Soundexchange => Kind::Soundexchange,
            ReportKind::Ppl => Kind::Ppl,
            ReportKind::Plays => Kind::Plays,
        };
        Ok(RoyaltyReportRequest {
            kind: kind.into(),
            month: calendar.month(self.month.as_deref())?,
            mount: self.mount.clone().unwrap_or_default(),
            service: self.service.clone().unwrap_or_default(),
            category: self.category.clone().unwrap_or_default().to_ascii_uppercase(),
            country: self.country.clone().unwrap_or_default().to_ascii_uppercase(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::calendar::tests::berlin;

    #[test]
    fn default_range_starts_with_a_whole_period() {
        let calendar = berlin();
        for (by, until, from) in [
            (Grouping::Hour, None, "2026-12-26T22:00:00+01:00"),
            (Grouping::Day, None, "2026-11-28T00:00:00+01:00"),
            (Grouping::Month, None, "2026-01-01T00:00:00+01:00"),
            (Grouping::Month, Some("2026-07"), "2025-07-01T00:00:00+02:00"),
        ] {
            let args = StatsArgs { mount: None, from: None, until: until.map(Into::into), by };
            assert_eq!(calendar.rfc3339(args.request(&calendar).unwrap().from_ms), from);
        }
    }
}
