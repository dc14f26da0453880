//! The rules by which a playlist's tracks play between the songs.

use std::{collections::BTreeSet, fmt, ops::RangeInclusive, str::FromStr};

use autoradio_text::{
    InvalidValue,
    clock::{ClockTime, DAY_MINUTES, HALF_DAY_MINUTES, Notation},
    invalid,
    quantity::Ambiguous,
};
use serde::{Deserialize, Serialize};

/// When a playlist of inserts, such as jingles, spots or news, plays its next one. Times are in the cluster's time zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum InsertRule {
    /// After this many songs.
    EverySongs(u32),
    /// At this minute of each hour.
    AtMinute(u32),
    /// At these minutes of each hour, in order.
    AtMinutes(Vec<u32>),
    /// At the start of each slot, or at midnight, and then at this interval.
    EveryMs(u32),
    /// At these times of each day, in order.
    AtTimes(Vec<TimeOfDay>),
    /// Only where a clock lists the playlist.
    InClocks,
}

impl InsertRule {
    /// The valid values of [`Self::EverySongs`].
    pub const SONGS: RangeInclusive<u32> = 1..=1_000;
    /// The valid values of [`Self::EveryMs`].
    pub const INTERVAL_MS: RangeInclusive<u32> = 60_000..=24 * 3_600_000;
    /// The most values of [`Self::AtTimes`]: four in each hour.
    pub const TIMES_MAX: usize = 96;

    /// Whether the rule names times.
    #[must_use]
    pub fn is_timed(&self) -> bool {
        !matches!(self, Self::EverySongs(_) | Self::InClocks)
    }

    pub(super) fn check(&self) -> Result<(), InvalidValue> {
        match self {
            Self::EverySongs(songs) if !Self::SONGS.contains(songs) => {
                Err(invalid!("a jingle can play after every 1 to {} songs", Self::SONGS.end()))
            }
            Self::AtMinute(60..) => Err("a jingle's minute must be 0 to 59".into()),
            Self::AtMinutes(minutes) if !is_ascending(minutes) || minutes.last() >= Some(&60) => {
                Err("an insert needs different minutes from 0 to 59, in order".into())
            }
            Self::EveryMs(ms) if !Self::INTERVAL_MS.contains(ms) => {
                Err("an insert's interval must be 1 minute to 24 hours".into())
            }
            Self::AtTimes(times) if !is_ascending(times) || times.len() > Self::TIMES_MAX => {
                Err(invalid!("an insert needs 1 to {} different times of the day, in order", Self::TIMES_MAX))
            }
            _ => Ok(()),
        }
    }
}

fn is_ascending<T: Ord>(values: &[T]) -> bool {
    !values.is_empty() && values.is_sorted_by(|a, b| a < b)
}

/// A local time, to the second. Its text is `08:15` or `08:15:30`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct TimeOfDay(u32);

impl TimeOfDay {
    /// The seconds since midnight.
    #[must_use]
    pub fn seconds(self) -> u32 {
        self.0
    }

    /// Parses a list, and returns its times in order, each once. If any has `am` or `pm`, another may lack it.
    pub fn parse_all(texts: &[String]) -> Result<Vec<Self>, InvalidValue> {
        let read = texts.iter().map(|text| Ok((text.trim(), read_time(text)?)));
        let read = read.collect::<Result<Vec<_>, InvalidValue>>()?;
        let has_meridiem = read
            .iter()
            .any(|(text, time)| time.notation == Notation::TwelveHour && !text.to_lowercase().contains("noon"));
        let may_lack_pm = |time: &ClockTime| {
            matches!(time.notation, Notation::Short | Notation::FourDigits) && time.minutes < HALF_DAY_MINUTES
        };
        if let Some((text, _)) = read.iter().find(|(_, time)| has_meridiem && may_lack_pm(time)) {
            return Err(invalid!("{text:?} has no am or pm: {}", Ambiguous(format!("{text}am"), format!("{text}pm"))));
        }
        Ok(BTreeSet::from_iter(read.into_iter().map(|(_, time)| Self::from(time))).into_iter().collect())
    }
}

fn read_time(text: &str) -> Result<ClockTime, InvalidValue> {
    let lower = text.to_lowercase();
    let mut rest = lower.as_str();
    let time = ClockTime::read(&mut rest).ok().filter(|_| rest.trim().is_empty());
    time.ok_or_else(|| invalid!("{text:?} is not a time of day; give one such as 08:15, 08:15:30 or 8pm"))
}

impl From<ClockTime> for TimeOfDay {
    fn from(time: ClockTime) -> Self {
        Self(u32::from(time.minutes % DAY_MINUTES) * 60 + u32::from(time.seconds))
    }
}

impl FromStr for TimeOfDay {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        read_time(text).map(Self::from)
    }
}

impl fmt::Display for TimeOfDay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:02}:{:02}", self.0 / 3_600, self.0 / 60 % 60)?;
        match self.0 % 60 {
            0 => Ok(()),
            seconds => write!(f, ":{seconds:02}"),
        }
    }
}

impl TryFrom<String> for TimeOfDay {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        text.parse()
    }
}

impl From<TimeOfDay> for String {
    fn from(time: TimeOfDay) -> Self {
        time.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_of_day_are_read_as_people_write_them() {
        for (typed, stored) in
            [("8:15", "08:15"), (" 8.30 PM", "20:30"), ("07:59:50", "07:59:50"), ("24:00", "00:00"), ("noon", "12:00")]
        {
            assert_eq!(typed.parse::<TimeOfDay>().unwrap().to_string(), stored);
        }
        for typed in ["", ":30", "25:00", "8:15:60", "8:15:3", "8:15 sharp", "24:00:01"] {
            assert!(typed.parse::<TimeOfDay>().is_err(), "{typed}");
        }
    }

    #[test]
    fn time_without_pm_is_ambiguous_beside_one_that_has_it() {
        let parse = |list: &str| TimeOfDay::parse_all(&Vec::from_iter(list.split(',').map(String::from)));
        assert!(parse("4:30,5:30,6:30pm").unwrap_err().to_string().contains(r#""4:30am" or "4:30pm""#));
        assert_eq!(parse("5:59:50pm,04:30,noon,12:00").unwrap(), parse("4:30,noon,17:59:50").unwrap());
    }
}
