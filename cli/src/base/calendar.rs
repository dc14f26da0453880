//! Parses and formats times in the cluster's time zone. `docs/reference/values.md` lists the forms.

use autoradio_proto::admin::CalendarReply;
use autoradio_text::{
    clock::{ClockTime, Notation},
    date::{self, DateError, Side},
    duration::{DurationError, Period},
    quantity::{Ambiguous, skip},
};
use jiff::{
    Span, Timestamp, ToSpan, ZonedDateTime,
    civil::{Date, DateTime, Time},
    tz::TimeZone,
};

/// A number such as `2030` is a year if it is at most this far ahead. `3600` is more likely meant as seconds.
const YEARS_AHEAD_MAX: i16 = 100;

/// Why a time or a range of time was rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum TimeError {
    /// This machine does not know the cluster's time zone.
    #[error("cannot load the cluster's time zone {0:?} on this machine: install or update the package tzdata")]
    UnknownZone(String),
    /// The text is not a time.
    #[error(
        "{0:?} is not a valid time: give a date such as 2026-12-27, \"2026-12-27 14:00\", today, or a duration with a unit, such as 7d"
    )]
    NotATime(String),
    /// The text has two readings.
    #[error("{0:?} is ambiguous: {1}")]
    Ambiguous(String, Ambiguous),
    /// The text begins with a wrong date.
    #[error("{0:?} is not a valid time: {1}")]
    Date(String, DateError),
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
    /// Creates a calendar with the cluster's rules, or else with this machine's.
    pub(crate) fn of_cluster(reply: &CalendarReply) -> Result<Self, TimeError> {
        match TimeZone::tzif(&reply.timezone, &reply.tzif) {
            Ok(zone) => Ok(Self { now: timestamp(reply.now_ms).to_zoned_datetime(zone) }),
            Err(_) => Self::new(&reply.timezone, reply.now_ms),
        }
    }

    /// Creates a calendar for an IANA time zone.
    pub(crate) fn new(timezone: &str, now_ms: u64) -> Result<Self, TimeError> {
        let zone = TimeZone::get(timezone).map_err(|_| TimeError::UnknownZone(timezone.to_owned()))?;
        Ok(Self { now: timestamp(now_ms).to_zoned_datetime(zone) })
    }

    /// The calendar of UTC, at this machine's time.
    pub(crate) fn utc() -> Self {
        Self { now: Timestamp::now().to_zoned_datetime(TimeZone::UTC) }
    }

    /// Parses a time into milliseconds since 1970. `2h` and `14:00` lie in the past.
    pub(crate) fn parse_ms(&self, text: &str) -> Result<u64, TimeError> {
        Ok(millis(&self.parse(text, Side::Past)?))
    }

    /// Like [`Self::parse_ms`], but a day without a time stands for its last millisecond.
    pub(crate) fn parse_end_ms(&self, text: &str) -> Result<u64, TimeError> {
        let time = self.parse(text, Side::Past)?;
        let is_day = date::parse(text, self.now.date(), Side::Past).is_ok();
        Ok(if is_day { millis(&time.checked_add(1.day())?).saturating_sub(1) } else { millis(&time) })
    }

    /// Parses a time into milliseconds since 1970. `2h` and `14:00` lie in the future.
    pub(crate) fn parse_future_ms(&self, text: &str) -> Result<u64, TimeError> {
        let time = self.parse(text, Side::Future)?;
        let number = text.trim();
        let is_near = (0..=YEARS_AHEAD_MAX).contains(&(time.year() - self.now.year()));
        if number.len() == 4 && number.parse::<u16>().is_ok() && !is_near {
            return Err(TimeError::Ambiguous(text.into(), Ambiguous(format!("{number}-01-01"), format!("{number}s"))));
        }
        time.timestamp().as_millisecond().try_into().map_err(|_| TimeError::NotATime(text.into()))
    }

    fn parse(&self, typed: &str, side: Side) -> Result<ZonedDateTime, TimeError> {
        let text = typed.trim().to_ascii_lowercase();
        let ambiguous = |readings| Err(TimeError::Ambiguous(typed.into(), readings));
        let mut clock = text.as_str();
        let time = match offset(typed, side) {
            Ok(_) if ClockTime::read(&mut clock).is_ok_and(|it| it.has_minutes) && clock.is_empty() => {
                return ambiguous(Ambiguous(format!("{text}m"), text.replace('h', ":")));
            }
            Ok((period, side)) => self.shifted(period, side),
            Err(DurationError::Ambiguous(readings)) => return ambiguous(readings),
            Err(_) if text == "now" => Some(self.now.clone()),
            Err(_) => {
                let mut rest = text.as_str();
                match date::read_day(&mut rest, self.now.date(), side) {
                    Ok(Some(day)) if rest.trim() == "midnight" => {
                        return ambiguous(Ambiguous(format!("{day} 00:00"), format!("{day} 24:00")));
                    }
                    Ok(day) => self.absolute(&text, day.map(|day| (day, rest)), side),
                    Err(DateError::Invalid) => None,
                    Err(DateError::Ambiguous(readings)) => return ambiguous(readings),
                    Err(error) => return Err(TimeError::Date(typed.into(), error)),
                }
            }
        };
        time.ok_or_else(|| TimeError::NotATime(typed.into()))
    }

    fn shifted(&self, period: Period, side: Side) -> Option<ZonedDateTime> {
        let whole = |count: u128| i64::try_from(count).ok();
        let span = Span::new().try_months(whole(period.months)?).ok()?.try_days(whole(period.days)?).ok()?;
        let span = span.try_milliseconds(whole(period.nanoseconds / 1_000_000)?).ok()?;
        self.now.checked_add(if side == Side::Past { span.negate() } else { span }).ok()
    }

    /// `dated` is the day with which the text begins, and the rest.
    fn absolute(&self, text: &str, dated: Option<(Date, &str)>, side: Side) -> Option<ZonedDateTime> {
        let (now, zone) = (&self.now, self.now.time_zone().clone());
        if let Ok(instant) = text.parse::<Timestamp>() {
            return Some(instant.to_zoned_datetime(zone));
        }
        let on_day = dated.and_then(|(day, mut clock)| {
            skip(&mut clock, &[",", "at"]);
            if clock.is_empty() { Some(day.into()) } else { time_of_day(day, clock) }
        });
        // Without a day, `2026` must not be taken for a time of day.
        let is_named = !text.ends_with(|c: char| c.is_ascii_digit()) || text.contains(':');
        let civil = match (time_of_day(now.date(), text).filter(|_| is_named), side) {
            (Some(today), Side::Past) if today > now.datetime() => today.yesterday().ok()?,
            (Some(today), Side::Future) if today <= now.datetime() => today.tomorrow().ok()?,
            (Some(today), _) => today,
            (None, _) => {
                let whole = [text.to_owned(), format!("{text}-01"), format!("{text}-01-01")];
                whole.iter().find_map(|text| text.parse().ok()).or(on_day)?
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

    /// Formats a time without its date: `14:00:05`. It is rounded, because a start on the hour can be a frame early.
    pub(crate) fn time_of_day(&self, time_ms: u64) -> String {
        self.at(time_ms.saturating_add(500)).strftime("%H:%M:%S").to_string()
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

/// Checks the time of a DJ, a ban or a pin before radioctl connects.
pub(crate) fn check_future(text: &str) -> Result<String, TimeError> {
    Calendar::utc().parse_future_ms(text).map(|_| text.to_owned())
}

/// Whether the meaning of a time depends on the time zone.
pub(crate) fn is_local(text: &str) -> bool {
    offset(text, Side::Future).is_err() && text.trim().parse::<Timestamp>().is_err()
}

/// Parses a distance from now: `2h`, `-2h`, `2h ago` or `in 2h`.
fn offset(text: &str, default: Side) -> Result<(Period, Side), DurationError> {
    let mut rest = text.trim();
    let side = if let Some(age) = ["ago", "Ago", "AGO"].iter().find_map(|word| rest.strip_suffix(word)) {
        rest = age;
        Side::Past
    } else if skip(&mut rest, &["-"]) {
        Side::Past
    } else if skip(&mut rest, &["in ", "In ", "IN "]) {
        Side::Future
    } else {
        skip(&mut rest, &["+"]);
        default
    };
    Ok((Period::parse(rest)?, side))
}

/// Parses a time on `date`, such as `14:00:05` or `2pm`. An hour alone is rejected if it may lack a `pm`.
fn time_of_day(date: Date, mut text: &str) -> Option<DateTime> {
    let clock = ClockTime::read(&mut text).ok().filter(|it| it.has_minutes || it.notation != Notation::Short)?;
    let seconds = i64::from(clock.minutes) * 60 + i64::from(clock.seconds);
    date.to_datetime(Time::MIN).checked_add(seconds.seconds()).ok().filter(|_| text.is_empty())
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
            ("today noon", "2026-12-27T12:00:00+01:00"),
            ("2026-07-04 8:15 PM", "2026-07-04T20:15:00+02:00"),
            ("24.12.2026", "2026-12-24T00:00:00+01:00"),
            ("Friday at 5:59:50pm", "2026-12-25T17:59:50+01:00"),
            ("1h30 ago", "2026-12-27T20:00:00+01:00"),
            ("10pm", "2026-12-26T22:00:00+01:00"),
            ("1.5d", "2026-12-26T09:30:00+01:00"),
            ("P1DT2H", "2026-12-26T19:30:00+01:00"),
            ("90m", "2026-12-27T20:00:00+01:00"),
            ("-7d", "2026-12-20T21:30:00+01:00"),
            ("3 months ago", "2026-09-27T21:30:00+02:00"),
        ] {
            assert_eq!(calendar.rfc3339(calendar.parse_ms(typed).unwrap()), meant, "{typed}");
        }
        for typed in ["", "7", "soon", "2026-13", "2026-02-30", "25:00", "25:00:00", "today 8", "99999y"] {
            assert!(matches!(calendar.parse_ms(typed), Err(TimeError::NotATime(_))), "{typed}");
        }
    }

    #[test]
    fn times_of_djs_and_bans_lie_ahead() {
        let calendar = berlin();
        for (typed, meant) in [
            ("2026-11-28T19:00:30Z", "2026-11-28T20:00:30+01:00"),
            ("0s", "2026-12-27T21:30:00+01:00"),
            ("2h", "2026-12-27T23:30:00+01:00"),
            ("in 2 months", "2027-02-27T21:30:00+01:00"),
            ("2h ago", "2026-12-27T19:30:00+01:00"),
            ("14:00", "2026-12-28T14:00:00+01:00"),
            ("midnight", "2026-12-28T00:00:00+01:00"),
            ("tomorrow", "2026-12-28T00:00:00+01:00"),
            ("2027-06-30 24:00", "2027-07-01T00:00:00+02:00"),
            ("Tuesday 18:00", "2026-12-29T18:00:00+01:00"),
            ("2028", "2028-01-01T00:00:00+01:00"),
        ] {
            assert_eq!(calendar.rfc3339(calendar.parse_future_ms(typed).unwrap()), meant, "{typed}");
        }
        for typed in ["3M", "3600", "tomorrow midnight", "20h30", "1/2/2027 8pm"] {
            assert!(matches!(calendar.parse_future_ms(typed), Err(TimeError::Ambiguous(..))), "{typed}");
        }
        assert!(calendar.parse_future_ms("1969-01-01T00:00Z").is_err());
        assert_eq!(["2h", "2027-06-30T20:00Z", "2027-06-30", "8pm"].map(is_local), [false, false, true, true]);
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
