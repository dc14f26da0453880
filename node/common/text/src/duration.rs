//! Parses and formats durations. `docs/reference/values.md` lists the forms.

use std::time::Duration;

use crate::quantity::{Ambiguous, Number, skip, take_while};

/// The unit of settings whose names end in `_ms`.
pub const MILLISECOND: Duration = Duration::from_millis(1);
/// 60 seconds.
pub const MINUTE: Duration = Duration::from_secs(60);
/// 60 minutes.
pub const HOUR: Duration = Duration::from_secs(3_600);
/// The unit of a number without one, unless an option names another.
pub const SECOND: Duration = Duration::from_secs(1);
/// 24 hours.
pub const DAY: Duration = Duration::from_secs(86_400);
/// [`MINUTE`], for arithmetic on times in milliseconds.
pub const MINUTE_MS: u64 = 60_000;
/// [`HOUR`] in milliseconds.
pub const HOUR_MS: u64 = 60 * MINUTE_MS;
/// [`DAY`] in milliseconds.
pub const DAY_MS: u64 = 24 * HOUR_MS;
/// [`DAY`] in seconds.
pub const DAY_S: u64 = DAY.as_secs();
/// The longest duration: a thousand years. It keeps time arithmetic far from overflow.
const DURATION_MAX: Duration = Duration::from_secs(365_000 * 86_400);
const SECOND_NS: u128 = SECOND.as_nanos();

/// Why a text is not a usable duration.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DurationError {
    /// The text has no known form.
    #[error("give a duration, such as 30s, 2m or 500ms")]
    Invalid,
    /// The text has two readings.
    #[error(transparent)]
    Ambiguous(#[from] Ambiguous),
    /// The duration exceeds this limit.
    #[error("must be at most {}", exact(*.0))]
    TooLong(Duration),
    /// The duration is below this limit.
    #[error("must be at least {}", exact(*.0))]
    TooShort(Duration),
}

#[derive(Clone, Copy)]
enum Unit {
    Months(u128),
    Days(u128),
    Nanoseconds(u128),
}

const UNITS: [(&str, Unit); 10] = [
    ("y yr yrs year years", Unit::Months(12)),
    ("mo mos month months", Unit::Months(1)),
    ("w wk wks week weeks", Unit::Days(7)),
    ("d day days", Unit::Days(1)),
    ("h hr hrs hour hours", Unit::Nanoseconds(3_600 * SECOND_NS)),
    ("m min mins minute minutes", Unit::Nanoseconds(60 * SECOND_NS)),
    ("s sec secs second seconds", Unit::Nanoseconds(SECOND_NS)),
    ("ms msec msecs milli millis millisecond milliseconds", Unit::Nanoseconds(1_000_000)),
    ("us µs usec usecs µsec µsecs micro micros microsecond microseconds", Unit::Nanoseconds(1_000)),
    ("ns nsec nsecs nano nanos nanosecond nanoseconds", Unit::Nanoseconds(1)),
];

/// A duration as it was typed. Months and days are kept apart, because their length depends on the calendar.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Period {
    /// Whole months, including those of years.
    pub months: u128,
    /// Whole days, including those of weeks.
    pub days: u128,
    /// Everything else.
    pub nanoseconds: u128,
}

impl Period {
    /// Parses numbers with units, such as `1h 30m`, `2 weeks` or ISO 8601's `PT90M`.
    ///
    /// # Errors
    /// The text is invalid or ambiguous, or a number has no unit.
    pub fn parse(text: &str) -> Result<Self, DurationError> {
        let mut rest = text.trim();
        let is_iso = skip(&mut rest, &["P", "p"]);
        let (mut period, mut is_iso_date) = (Self::default(), is_iso);
        let mut smaller_unit = "";
        loop {
            is_iso_date = is_iso_date && !skip(&mut rest, &["T", "t"]);
            let number = Number::read(&mut rest)?.ok_or(DurationError::Invalid)?;
            rest = rest.trim_start();
            let name = match is_iso_date {
                true => take_while(&mut rest, |c| "YMWDymwd".contains(c)),
                false => take_while(&mut rest, char::is_alphabetic),
            };
            // Some programs write months as M. Next to hours or seconds, it can only mean minutes.
            let precedes_seconds = || rest.trim_start_matches(|c: char| !c.is_alphabetic()).starts_with(['s', 'S']);
            if name == "M" && !is_iso && period.nanoseconds == 0 && !precedes_seconds() {
                return Err(Ambiguous(text.replace('M', "min"), text.replace('M', "mo")).into());
            }
            let name = if is_iso_date && name.eq_ignore_ascii_case("m") { "mo".into() } else { name.to_lowercase() };
            // `1h30` ends with minutes.
            let name = if name.is_empty() && rest.is_empty() && number.times(1) < 60 { smaller_unit } else { &name };
            let unit = UNITS.iter().find(|(names, _)| names.split(' ').any(|known| known == name));
            let (names, unit) = unit.ok_or(DurationError::Invalid)?;
            period.add(number, *unit);
            smaller_unit = match names.split(' ').next() {
                Some("h") => "m",
                Some("m") => "s",
                _ => "",
            };
            if rest.is_empty() {
                return Ok(period);
            }
            skip(&mut rest, &[","]);
            skip(&mut rest, &["and"]);
            rest = rest.trim_start();
        }
    }

    fn add(&mut self, number: Number, unit: Unit) {
        let (whole, fraction) = number.split();
        let (total, amount, nanoseconds) = match unit {
            Unit::Months(n) => (&mut self.months, whole.saturating_mul(n), fraction.times(days_in(n) * DAY.as_nanos())),
            Unit::Days(n) => (&mut self.days, whole.saturating_mul(n), fraction.times(n * DAY.as_nanos())),
            Unit::Nanoseconds(n) => (&mut self.nanoseconds, number.times(n), 0),
        };
        *total = total.saturating_add(amount);
        self.nanoseconds = self.nanoseconds.saturating_add(nanoseconds);
    }

    fn length(self) -> Result<Duration, DurationError> {
        let days = days_in(self.months).saturating_add(self.days);
        let nanoseconds = days.saturating_mul(DAY.as_nanos()).saturating_add(self.nanoseconds);
        if nanoseconds > DURATION_MAX.as_nanos() {
            return Err(DurationError::TooLong(DURATION_MAX));
        }
        Ok(Duration::new((nanoseconds / SECOND_NS) as u64, (nanoseconds % SECOND_NS) as u32))
    }
}

/// Without a calendar, a year has 365 days and a month 30.
fn days_in(months: u128) -> u128 {
    (months / 12).saturating_mul(365).saturating_add(months % 12 * 30)
}

/// Parses a duration. A number without a unit is in seconds.
///
/// # Errors
/// The text is invalid, ambiguous, or longer than a thousand years.
pub fn parse(text: &str) -> Result<Duration, DurationError> {
    parse_or_in(text, SECOND)
}

/// Parses a duration into a count of `unit`, rounded down. A number without a unit is already such a count.
///
/// # Errors
/// As for [`parse`] and [`count`].
pub fn parse_count(text: &str, unit: Duration) -> Result<u32, DurationError> {
    count(parse_or_in(text, unit)?, unit)
}

/// Rejects a number without a unit that is too small to be meant as seconds. `likely_unit` is the unit in which people
/// think of the option, and `plausible` the least that they might give in seconds. Zero has only one reading.
///
/// # Errors
/// [`DurationError::Ambiguous`], with both readings.
pub fn check_bare_number(text: &str, plausible: Duration, likely_unit: Duration) -> Result<(), DurationError> {
    let (number, unit) = (text.trim(), exact(likely_unit));
    match (parse(number), parse_or_in(number, MILLISECOND)) {
        // Only a bare number depends on the default unit.
        (Ok(length), Ok(other)) if length != other && length < plausible => {
            Err(Ambiguous(format!("{number}s"), format!("{number}{}", unit.trim_start_matches('1'))).into())
        }
        _ => Ok(()),
    }
}

/// Parses a duration. A number without a unit counts `default_unit`s.
pub fn parse_or_in(text: &str, default_unit: Duration) -> Result<Duration, DurationError> {
    let text = text.trim();
    let text = text.strip_prefix('+').unwrap_or(text);
    let is_digits = |part: &&str| !part.is_empty() && part.bytes().all(|b| b.is_ascii_digit());
    match text.split(':').collect::<Vec<_>>()[..] {
        [a, b] if [a, b].iter().all(is_digits) => Err(Ambiguous(format!("{a}h {b}m"), format!("{a}m {b}s")).into()),
        [h, m, s] if [h, m, s].iter().all(is_digits) => Period::parse(&format!("{h}h {m}m {s}s"))?.length(),
        _ => {
            let mut rest = text;
            match Number::read(&mut rest)?.filter(|_| rest.is_empty()) {
                Some(bare) => Period { nanoseconds: bare.times(default_unit.as_nanos()), ..Period::default() }.length(),
                None => Period::parse(text)?.length(),
            }
        }
    }
}

/// How many whole `unit`s a duration has.
///
/// # Errors
/// The count does not fit. Or it would be 0 although the duration is not, which matters because 0 often means "off".
pub fn count(duration: Duration, unit: Duration) -> Result<u32, DurationError> {
    match duration.as_nanos() / unit.as_nanos() {
        0 if !duration.is_zero() => Err(DurationError::TooShort(unit)),
        count => count.try_into().map_err(|_| DurationError::TooLong(unit * u32::MAX)),
    }
}

/// Formats whole milliseconds in the largest unit that divides them: `90s`, `2d`. The store holds this form, and earlier
/// releases read no other, so it must not change.
#[must_use]
pub fn exact(duration: Duration) -> String {
    let ms = duration.as_millis();
    let units = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1_000), ("ms", 1)];
    let fitting = units.into_iter().find(|(_, unit_ms)| ms > 0 && ms.is_multiple_of(*unit_ms));
    fitting.map_or_else(|| "0s".into(), |(name, unit_ms)| format!("{}{name}", ms / unit_ms))
}

/// Formats a duration with its two largest units: `3 d 4 h`, `2 min 5 s`, `500 ms`.
#[must_use]
pub fn show(duration: Duration) -> String {
    let (s, ms) = (duration.as_secs(), duration.subsec_millis());
    let pair = |large: u64, large_unit: &str, small: u64, small_unit: &str| match small {
        0 => format!("{large} {large_unit}"),
        _ => format!("{large} {large_unit} {small} {small_unit}"),
    };
    match s {
        0 if ms > 0 => format!("{ms} ms"),
        0..60 if ms > 0 => format!("{s}.{} s", ms / 100),
        0..60 => format!("{s} s"),
        60..3_600 => pair(s / 60, "min", s % 60, "s"),
        3_600..86_400 => pair(s / 3_600, "h", s % 3_600 / 60, "min"),
        _ => pair(s / 86_400, "d", s % 86_400 / 3_600, "h"),
    }
}

/// Formats an estimate in one unit, rounded down: `90 min`, `5 h`, `80 days`.
#[must_use]
pub fn roughly(duration: Duration) -> String {
    match duration.as_secs() / 60 {
        minutes @ (1..60 | 61..120) => format!("{minutes} min"),
        minutes @ ..2_880 => format!("{} h", minutes / 60),
        minutes => format!("{} days", minutes / 1_440),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn bare_number_below_the_plausible_seconds_has_two_readings() {
        let check = |text| check_bare_number(text, HOUR, DAY).map_err(|error| error.to_string());
        assert_eq!(check(" 90"), Err(r#"it can mean "90s" or "90d"; write the one that you mean"#.into()));
        assert!(check("1.5").is_err() && check("3599").is_err());
        assert!(["0", "3600", "86400", "90s", "90d", "0:01:30", "never"].iter().all(|text| check(text).is_ok()));
    }

    #[test]
    fn every_form_is_parsed() {
        for (texts, expected) in [
            ("0|0s|+0 ms", "0s"),
            ("500ms|.5s|0,5 s|0,500s|500000us", "500ms"),
            ("1.5s|1.5 s|1,5|1 500 ms|1s500ms", "1500ms"),
            ("90| 90 |90.s|1.5m|1M30S|90 Seconds", "90s"),
            ("1h30m|1h30|1H 30M|30m1h|1 hour, 30 mins|1 hour and 30 minutes|1.5h|PT90M|1:30:00", "90m"),
            ("30 days|30D|1mo|1 month|P1M|p29dt24h", "30d"),
            ("2 weeks|2w|P2W", "14d"),
            ("1y|12 months", "365d"),
            ("1.5y", "13140h"),
        ] {
            for text in texts.split('|') {
                assert_eq!(parse(text).map(exact).as_deref(), Ok(expected), "{text}");
            }
        }
        assert_eq!(["250", "1.5s"].map(|text| parse_count(text, MILLISECOND)), [Ok(250), Ok(1_500)]);
    }

    #[test]
    fn invalid_and_ambiguous_texts_are_rejected() {
        for text in ["", "s", ".", "P", "1.2.3s", "-1s", "1h60", "1d12", "1 30s", "1h,", "1e3s", "2h ago", "5 parsecs"]
        {
            assert_eq!(parse(text), Err(DurationError::Invalid), "{text}");
        }
        for (text, one, other) in [("6M", "6min", "6mo"), ("1,500s", "1.500s", "1500s"), ("1:30", "1h 30m", "1m 30s")] {
            assert_eq!(parse(text), Err(Ambiguous(one.into(), other.into()).into()));
        }
        for text in ["99999999999999999999d".into(), "9".repeat(60), "9".repeat(60) + "y 1y"] {
            assert_eq!(parse(&text), Err(DurationError::TooLong(DURATION_MAX)));
        }
        assert!(matches!(parse_count("60d", MILLISECOND), Err(DurationError::TooLong(_))));
        assert_eq!(parse_count("500ms", SECOND), Err(DurationError::TooShort(SECOND)));
    }

    #[test]
    fn durations_are_formatted() {
        let shown = [
            (0, "0 s"),
            (500, "500 ms"),
            (2_500, "2.5 s"),
            (30_000, "30 s"),
            (120_000, "2 min"),
            (125_000, "2 min 5 s"),
            (7_260_000, "2 h 1 min"),
            (273_600_000, "3 d 4 h"),
        ];
        for (ms, text) in shown {
            assert_eq!(show(Duration::from_millis(ms)), text);
        }
    }

    proptest! {
        #[test]
        fn formatted_durations_are_parsed(ms in 0..1_u64 << 40) {
            let duration = Duration::from_millis(ms);
            prop_assert_eq!(parse(&exact(duration)), Ok(duration));
            prop_assert!(parse(&show(duration)).is_ok() && parse(&roughly(duration)).is_ok());
        }

        #[test]
        fn no_text_panics(text in "P?([0-9]{0,40}[ .,:]?[yMdhsTµé]{0,2}){1,3}") {
            prop_assert!(parse(&text).unwrap_or_default() <= DURATION_MAX);
        }
    }
}
