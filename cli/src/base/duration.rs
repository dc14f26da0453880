//! The limits of durations in options.

use std::time::Duration;

use autoradio_text::duration::{self, DurationError, MILLISECOND, SECOND};
pub(crate) use autoradio_text::duration::{HOUR, MINUTE, show};

/// The longest timeout or validity. It keeps deadlines far from overflow.
const LIMIT_MAX: Duration = Duration::from_secs(366 * 86_400);

/// Parses a timeout or a validity.
pub(crate) fn parse_limit(text: &str) -> Result<Duration, DurationError> {
    match duration::parse(text)? {
        Duration::ZERO => Err(DurationError::TooShort(MILLISECOND)),
        limit if limit > LIMIT_MAX => Err(DurationError::TooLong(LIMIT_MAX)),
        limit => Ok(limit),
    }
}

/// Parses how long a link or a token is valid. Nobody can pass one on in less than a minute.
pub(crate) fn parse_validity(text: &str, likely_unit: Duration) -> Result<Duration, DurationError> {
    duration::check_bare_number(text, MINUTE, likely_unit)?;
    parse_limit(text)
}

/// Parses whole seconds.
pub(crate) fn parse_s(text: &str) -> Result<u32, DurationError> {
    duration::parse_count(text, SECOND)
}

/// Parses a duration, a number of seconds, `MINUTES:SECONDS` or `HOURS:MINUTES:SECONDS`.
pub(crate) fn parse_position_ms(text: &str) -> Result<u64, String> {
    if text.split(':').skip(1).any(|part| part.parse().is_ok_and(|number: f64| number >= 60.0)) {
        return Err("the minutes and seconds after a colon must be below 60, as in 2:15 or 1:58:00".into());
    }
    let spelled = match text.split(':').collect::<Vec<_>>()[..] {
        [minutes, seconds] if !seconds.is_empty() => format!("{minutes}m{seconds}s"),
        [hours, minutes, seconds] if !seconds.is_empty() => format!("{hours}h{minutes}m{seconds}s"),
        _ => text.to_owned(),
    };
    let position = duration::parse_or_in(&spelled, SECOND).ok().and_then(|it| it.as_millis().try_into().ok());
    position.ok_or_else(|| "give a position such as 45s, 2:30 or 1:58:00".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_above_zero_and_at_most_a_year() {
        assert_eq!(["0s", "1y", "400d"].map(|text| parse_limit(text).is_ok()), [false, true, false]);
    }
}
