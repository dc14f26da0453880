//! Parses and formats times in the cluster's time zone.

use jiff::{
    Span, Timestamp, ToSpan, ZonedDateTime,
    civil::{Date, DateTime, Time},
    tz::TimeZone,
};

/// Why a time or a range of time was rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TimeError {
    /// This machine does not know the cluster's time zone.
    #[error("cannot load the cluster's time zone {0:?} on this machine: install or update the package tzdata")]
    UnknownZone(String),
    /// The text is not a time.
    #[error(
        "{0:?} is not a valid time: give a date such as 2026-12-27, \"2026-12-27 14:00\", yesterday, or an age such as 7d"
    )]
    NotATime(String),
    /// The text is not a month.
    #[error("{0:?} is not a valid month: give the year and the month, such as 2026-12")]
    NotAMonth(String),
    /// The range starts in the future.
    #[error("{0} is in the future: give an earlier time")]
    Future(String),
    /// The range does not end after it starts.
    #[error("the range from {from} until {until} is empty: --until is exclusive, so give a later time there")]
    EmptyRange {
        /// The start.
        from: String,
        /// The end.
        until: String,
    },
    /// The time is outside the supported years.
    #[error("the time is out of range: {0}")]
    OutOfRange(#[from] jiff::Error),
}

/// The cluster's time zone and its current time.
#[derive(Clone, Debug)]
pub(crate) struct Calendar {
    now: ZonedDateTime,
}

impl Calendar {
    /// Creates a calendar for an IANA time zone.
    pub(crate) fn new(timezone: &str, now_ms: u64) -> Result<Self, TimeError> {
        let zone = TimeZone::get(timezone).map_err(|_| TimeError::UnknownZone(timezone.to_owned()))?;
        Ok(Self { now: timestamp(now_ms).to_zoned_datetime(zone) })
    }

    /// Parses a time as users type it, and returns milliseconds since 1970.
    pub(crate) fn parse_ms(&self, text: &str) -> Result<u64, TimeError> {
        let time = self.parse(&text.trim().to_ascii_lowercase()).ok_or_else(|| TimeError::NotATime(text.to_owned()))?;
        Ok(millis(&time))
    }

    fn parse(&self, text: &str) -> Option<ZonedDateTime> {
        let (now, zone) = (&self.now, self.now.time_zone().clone());
        if text == "now" {
            return Some(now.clone());
        }
        // jiff also reads `14:00:05` as a length of time.
        if let Some(age) = text.parse::<Span>().ok().filter(|_| !text.contains(':')) {
            return now.checked_sub(age.abs()).ok();
        }
        if let Ok(instant) = text.parse::<Timestamp>() {
            return Some(instant.to_zoned_datetime(zone));
        }
        let (day, clock) = text.split_once(' ').unwrap_or((text, "0:00"));
        let civil = match (day, clock_time(text)) {
            // A time of day means its most recent occurrence.
            (_, Some(time)) if time > now.time() => now.date().yesterday().ok()?.to_datetime(time),
            (_, Some(time)) => now.date().to_datetime(time),
            ("today", _) => now.date().to_datetime(clock_time(clock)?),
            ("yesterday", _) => now.date().yesterday().ok()?.to_datetime(clock_time(clock)?),
            _ => {
                let whole = [text.to_owned(), format!("{text}-01"), format!("{text}-01-01")];
                let with_clock = || Some(day.parse::<Date>().ok()?.to_datetime(clock_time(clock)?));
                whole.iter().find_map(|text| text.parse::<DateTime>().ok()).or_else(with_clock)?
            }
        };
        civil.to_zoned_datetime(zone).ok()
    }

    /// Parses a range, which ends now at the latest. `default_from` receives the range's last millisecond.
    pub(crate) fn range(
        &self,
        from: Option<&str>,
        until: Option<&str>,
        default_from: impl FnOnce(&ZonedDateTime) -> Result<ZonedDateTime, jiff::Error>,
    ) -> Result<(u64, u64), TimeError> {
        let now_ms = millis(&self.now);
        let until_ms = until.map_or(Ok(now_ms), |text| self.parse_ms(text))?.min(now_ms);
        let from_ms = match from {
            Some(text) => self.parse_ms(text)?,
            None => millis(&default_from(&self.at(until_ms.saturating_sub(1)))?),
        };
        if from_ms > now_ms {
            return Err(TimeError::Future(self.local(from_ms)));
        }
        if from_ms >= until_ms {
            return Err(TimeError::EmptyRange { from: self.local(from_ms), until: self.local(until_ms) });
        }
        Ok((from_ms, until_ms))
    }

    /// Checks a month such as `2026-12`. Without one, returns the previous month.
    pub(crate) fn month(&self, text: Option<&str>) -> Result<String, TimeError> {
        let first = match text {
            Some(text) => Date::strptime("%Y-%m-%d", format!("{}-01", text.trim()))
                .ok()
                .filter(|first| first.year() >= 1970)
                .ok_or_else(|| TimeError::NotAMonth(text.to_owned()))?,
            None => self.now.date().first_of_month().checked_sub(1.month())?,
        };
        let month = first.strftime("%Y-%m").to_string();
        if first > self.now.date() { Err(TimeError::Future(month)) } else { Ok(month) }
    }

    fn at(&self, time_ms: u64) -> ZonedDateTime {
        timestamp(time_ms).to_zoned_datetime(self.now.time_zone().clone())
    }

    /// Formats a time for people: `2026-12-27 14:00:05`.
    pub(crate) fn local(&self, time_ms: u64) -> String {
        self.at(time_ms).strftime("%Y-%m-%d %H:%M:%S").to_string()
    }

    /// The IANA name of the cluster's time zone.
    pub(crate) fn zone_name(&self) -> &str {
        self.now.time_zone().iana_name().unwrap_or("UTC")
    }

    /// Formats a time for programs: `2026-12-27T14:00:05+01:00`.
    pub(crate) fn rfc3339(&self, time_ms: u64) -> String {
        self.at(time_ms).strftime("%Y-%m-%dT%H:%M:%S%:z").to_string()
    }
}

/// Parses `9:30` or `14:00:05`.
fn clock_time(text: &str) -> Option<Time> {
    ["%H:%M:%S", "%H:%M"].into_iter().find_map(|format| Time::strptime(format, text.trim()).ok())
}

fn timestamp(time_ms: u64) -> Timestamp {
    i64::try_from(time_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()).unwrap_or(Timestamp::MAX)
}

/// A time before 1970 becomes 0.
fn millis(time: &ZonedDateTime) -> u64 {
    time.timestamp().as_millisecond().try_into().unwrap_or(0)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    /// 2026-12-27 21:30 in Berlin. The zone is given by its rule, so the tests need no time zone database.
    pub(crate) fn berlin() -> Calendar {
        let zone = TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap();
        Calendar { now: "2026-12-27T20:30Z".parse::<Timestamp>().unwrap().to_zoned_datetime(zone) }
    }

    #[test]
    fn times_are_read_in_the_cluster_time_zone() {
        let calendar = berlin();
        for (typed, meant) in [
            ("now", "2026-12-27T21:30:00+01:00"),
            (" Today ", "2026-12-27T00:00:00+01:00"),
            ("yesterday 9:05", "2026-12-26T09:05:00+01:00"),
            ("14:00", "2026-12-27T14:00:00+01:00"),
            ("23:00:10", "2026-12-26T23:00:10+01:00"),
            ("2026", "2026-01-01T00:00:00+01:00"),
            ("2026-07", "2026-07-01T00:00:00+02:00"),
            ("2026-07-04", "2026-07-04T00:00:00+02:00"),
            ("2026-07-04 8:15", "2026-07-04T08:15:00+02:00"),
            ("2026-07-04T18:15", "2026-07-04T18:15:00+02:00"),
            ("2026-07-04T18:15Z", "2026-07-04T20:15:00+02:00"),
            ("2026-07-04 18:15:00-04:00", "2026-07-05T00:15:00+02:00"),
            ("2026-03-29 02:30", "2026-03-29T03:30:00+02:00"),
            ("90m", "2026-12-27T20:00:00+01:00"),
            ("-7d", "2026-12-20T21:30:00+01:00"),
            ("3 months ago", "2026-09-27T21:30:00+02:00"),
        ] {
            assert_eq!(calendar.rfc3339(calendar.parse_ms(typed).unwrap()), meant, "{typed}");
        }
        for typed in
            ["", "7", "soon", "2026-13", "2026-02-30", "27.12.2026", "25:00", "25:00:00", "today noon", "99999y"]
        {
            assert!(matches!(calendar.parse_ms(typed), Err(TimeError::NotATime(_))), "{typed}");
        }
    }

    #[test]
    fn range_ends_now_at_the_latest_and_is_never_empty() {
        let calendar = berlin();
        let range = |from, until| calendar.range(Some(from), Some(until), |last| Ok(last.clone()));
        assert_eq!(range("today", "2027").unwrap().1, calendar.parse_ms("now").unwrap());
        assert!(matches!(range("today", "today"), Err(TimeError::EmptyRange { .. })));
        assert!(matches!(range("2027", "2028"), Err(TimeError::Future(_))));
    }

    #[test]
    fn month_defaults_to_the_previous_one() {
        let calendar = berlin();
        assert_eq!(calendar.month(None).unwrap(), "2026-11");
        assert_eq!(calendar.month(Some("2026-3")).unwrap(), "2026-03");
        assert!(matches!(calendar.month(Some("2027-01")), Err(TimeError::Future(_))));
        for typed in ["12", "12-2026", "26-12", "2026-13", "2026-12-01"] {
            assert!(matches!(calendar.month(Some(typed)), Err(TimeError::NotAMonth(_))), "{typed}");
        }
    }
}
