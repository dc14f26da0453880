//! The local times of a show's broadcasts.

use std::{collections::BTreeMap, fmt, ops::RangeInclusive, str::FromStr};

use autoradio_text::{InvalidValue, invalid};
use jiff::civil::{Date, DateTime};
use serde::{Deserialize, Serialize};

use crate::{Slot, mount::is_default};

/// The times of a show, in the cluster's time zone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Times {
    /// The weekdays and times. A show without any has only uploaded episodes.
    pub slots: Vec<Slot>,
    /// The weeks in which the slots apply.
    #[serde(default, skip_serializing_if = "is_default")]
    pub runs: Recurrence,
    /// The first date on which a broadcast may start.
    pub from: Date,
    /// The last date on which a broadcast may start.
    #[serde(default, skip_serializing_if = "is_default")]
    pub until: Option<Date>,
    /// The cancelled and moved broadcasts, by their regular start.
    #[serde(default, skip_serializing_if = "is_default")]
    pub changes: BTreeMap<DateTime, DateChange>,
    /// When the slots or dates were last set, in milliseconds since 1970. The schedule is unknown before that time.
    #[serde(default)]
    pub set_ms: u64,
}

impl Times {
    /// The most cancelled and moved broadcasts of one show, which covers a weekly show for two years.
    pub const CHANGES_MAX: usize = 100;
    /// The valid years. The bounds catch typing errors, and keep date arithmetic from overflowing.
    pub const YEARS: RangeInclusive<i16> = 2000..=2200;

    pub(super) fn check(&self) -> Result<(), InvalidValue> {
        if self.slots.len() > Slot::PER_DJ_MAX {
            return Err(invalid!("it can have at most {} times", Slot::PER_DJ_MAX));
        }
        if self.changes.len() > Self::CHANGES_MAX {
            return Err(invalid!("at most {} broadcasts can be cancelled or moved", Self::CHANGES_MAX));
        }
        let mut dates: Vec<_> = [self.from].into_iter().chain(self.until).collect();
        for (regular, change) in &self.changes {
            dates.push(regular.date());
            if let DateChange::Moved { date, slot } = change {
                if !slot.starts_on(*date) {
                    return Err(invalid!("the slot {slot} does not start on {date}"));
                }
                dates.push(*date);
            }
        }
        if let Some(date) = dates.iter().find(|date| !Self::YEARS.contains(&date.year())) {
            return Err(invalid!("the year of {date} must be {} to {}", Self::YEARS.start(), Self::YEARS.end()));
        }
        match self.until {
            Some(until) if until < self.from => {
                Err(invalid!("its last date {until} is before its first, {}", self.from).in_field("until"))
            }
            _ => Ok(()),
        }
    }
}

/// The exception for one broadcast.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DateChange {
    /// The broadcast does not take place.
    Cancelled,
    /// The broadcast takes place at another time.
    Moved {
        /// The date on which it starts.
        date: Date,
        /// Its times. The slot starts on the weekday of `date`.
        slot: Slot,
    },
}

/// The weeks in which a show runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Recurrence {
    /// Every week.
    #[default]
    Weekly,
    /// In the calendar week of the first broadcast, and in every second week after it.
    EverySecondWeek,
    /// On the first to fifth such weekday of each month.
    Nth(u8),
    /// On the last such weekday of each month.
    Last,
    /// In the seven days that start with the show's first date.
    Once,
}

impl Recurrence {
    /// Each value with its spellings. The first spelling is stored.
    const NAMES: [(Self, &[&str]); 9] = [
        (Self::Weekly, &["weekly", "every-week"]),
        (Self::EverySecondWeek, &["every-second-week", "every-other-week", "every-2-weeks", "fortnightly"]),
        (Self::Nth(1), &["first", "1st"]),
        (Self::Nth(2), &["second", "2nd"]),
        (Self::Nth(3), &["third", "3rd"]),
        (Self::Nth(4), &["fourth", "4th"]),
        (Self::Nth(5), &["fifth", "5th"]),
        (Self::Last, &["last"]),
        (Self::Once, &["once"]),
    ];
}

impl FromStr for Recurrence {
    type Err = InvalidValue;

    fn from_str(text: &str) -> Result<Self, InvalidValue> {
        let name = text.trim().to_lowercase().replace([' ', '_'], "-");
        let found = Self::NAMES.iter().find(|(_, names)| names.contains(&name.as_str()));
        found.map(|(value, _)| *value).ok_or_else(|| {
            "a show runs weekly, every-second-week or once, or on the first, second, third, fourth, fifth or last \
             such weekday of each month"
                .into()
        })
    }
}

impl fmt::Display for Recurrence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::NAMES.iter().find(|(value, _)| value == self).map_or("", |(_, names)| names[0]))
    }
}

impl TryFrom<String> for Recurrence {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        text.parse()
    }
}

impl From<Recurrence> for String {
    fn from(recurrence: Recurrence) -> Self {
        recurrence.to_string()
    }
}
