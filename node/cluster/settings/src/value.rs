//! Parses, checks and prints the value of one setting, in its JSON form.

use std::{fmt::Display, ops::RangeInclusive, time::Duration};

use autoradio_machine::format_time;
use autoradio_text::{
    InvalidValue,
    duration::{self, DurationError, HOUR, MINUTE, check_bare_number},
    invalid,
};
use jiff::Timestamp;
use serde_json::Value;

use crate::{Kind, Setting};

/// A number up to the minutes of a day may be meant in a setting's usual unit.
const BARE_SECONDS_MIN: Duration = Duration::from_secs(24 * 60 + 1);

pub(crate) fn reason(error: impl Display) -> InvalidValue {
    error.to_string().into()
}

fn limits<T: Display>(range: &RangeInclusive<T>) -> String {
    format!("{} to {}", range.start(), range.end())
}

impl Setting {
    /// Parses a value, or one item of a list, as people type it. A time stays text, because it needs a time zone.
    pub fn parse(&self, text: &str) -> Result<Value, InvalidValue> {
        if let Some(parser) = self.parser {
            return parser(text);
        }
        match self.kind {
            Kind::Duration(_) | Kind::LongDuration(_) => self.parse_duration(text).map(Into::into),
            Kind::Count(_) | Kind::Number(_) => text.trim().parse::<u32>().map(Into::into).map_err(reason),
            Kind::Integer(_) => text.trim().parse::<i32>().map(Into::into).map_err(reason),
            Kind::List(..) => Ok(text.trim().into()),
            _ => Ok(text.into()),
        }
    }

    fn parse_duration(&self, text: &str) -> Result<u32, InvalidValue> {
        let (valid, unit) = self.kind.duration_range().ok_or_else(|| reason(DurationError::Invalid))?;
        if ["off", "none"].iter().any(|word| text.trim().eq_ignore_ascii_case(word)) {
            return if valid.contains(&0) { Ok(0) } else { Err("give a duration, or clear the setting".into()) };
        }
        if let Some(usual) = self.usual_unit {
            let is_minutes = usual == HOUR && text.trim().parse().is_ok_and(|number: f64| number > 24.0);
            check_bare_number(text, BARE_SECONDS_MIN, if is_minutes { MINUTE } else { usual }).map_err(reason)?;
        }
        match self.kind.parse_duration(text).map_err(reason)? {
            count if count < *valid.start() => Err(reason(DurationError::TooShort(unit * *valid.start()))),
            count if count > *valid.end() => Err(reason(DurationError::TooLong(unit * *valid.end()))),
            count => Ok(count),
        }
    }

    /// Checks a value against the limits of its kind.
    pub(crate) fn check(&self, value: &Value) -> Result<(), InvalidValue> {
        let is_outside = |range: &RangeInclusive<u32>| {
            value.as_u64().and_then(|number| number.try_into().ok()).is_none_or(|number| !range.contains(&number))
        };
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        let rule = match &self.kind {
            Kind::Duration(range) | Kind::LongDuration(range) if is_outside(range) => {
                let unit_ms = if matches!(self.kind, Kind::Duration(_)) { 1 } else { 1_000 };
                let [min, max] = [range.start(), range.end()].map(|count| format_time(u64::from(*count) * unit_ms));
                format!("be {} ({min} to {max})", limits(range))
            }
            Kind::Count(range) | Kind::Number(range) if is_outside(range) => format!("be {}", limits(range)),
            Kind::Integer(range)
                if !value.as_i64().and_then(|it| it.try_into().ok()).is_some_and(|it| range.contains(&it)) =>
            {
                format!("be {}", limits(range))
            }
            Kind::List(_, max) | Kind::Items(_, max) if items.len() > *max => format!("have at most {max} items"),
            Kind::Choice(words) | Kind::Choices(words)
                if !items.iter().all(|item| words.iter().any(|word| item == word)) =>
            {
                format!("be one of {}", words.join(", "))
            }
            _ => return Ok(()),
        };
        Err(invalid!("{} must {rule}", self.field).in_field(self.field))
    }

    /// A value as people would type it. A list has one text for each item.
    #[must_use]
    pub fn texts(&self, value: &Value) -> Vec<String> {
        let text = |value: &Value| match (value, self.kind.duration_range(), value.as_u64()) {
            (_, Some((_, unit)), Some(count)) => duration::exact(unit * count.try_into().unwrap_or(u32::MAX)),
            (_, _, Some(ms)) if matches!(self.kind, Kind::Time) => {
                Timestamp::from_millisecond(ms.cast_signed()).unwrap_or(Timestamp::MAX).to_string()
            }
            (Value::String(text), ..) => text.clone(),
            (other, ..) => other.to_string(),
        };
        value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice).iter().map(text).collect()
    }
}
