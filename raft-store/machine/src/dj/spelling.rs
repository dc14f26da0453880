//! Parses weekly slots as people type them.

use std::ops::Range;

pub(super) const DAY_MINUTES: u16 = 24 * 60;
const HALF_DAY_MINUTES: u16 = DAY_MINUTES / 2;
pub(super) const DAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
/// The maximum length of a slot's text. Seven full day names and two times fit.
const TEXT_CHARS_MAX: usize = 120;

/// A text that is not a weekly slot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a slot: {problem}. Example: \"Tue 20:00-22:00\"")]
pub struct SlotError {
    text: String,
    problem: Problem,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Problem {
    #[error("it is longer than {TEXT_CHARS_MAX} characters")]
    TooLong,
    #[error("it must begin with a day of the week in English")]
    NoDay,
    #[error("it needs a start and an end, joined by a hyphen")]
    NoRange,
    #[error("times must be 00:00 to 24:00, or 12am to 11:59pm")]
    InvalidTime,
    #[error("instead of starting at 24:00, start at 00:00 of the next day")]
    StartsAtEndOfDay,
    #[error("the start and the end are the same; a whole day is 00:00-24:00")]
    Empty,
    #[error("a slot that names its last day can start on only one day")]
    SeveralStartDays,
    #[error("nothing may follow the end time; slots are always in the cluster's time zone")]
    TrailingText,
}

/// A time of day as it was typed.
#[derive(Clone, Copy)]
struct ClockTime {
    minutes: u16,
    /// Whether it had `am` or `pm`.
    has_meridiem: bool,
}

/// Returns one range per day that `text` names, in minutes since Monday 00:00.
pub(super) fn parse(text: &str) -> Result<Vec<Range<u16>>, SlotError> {
    let ranges = match text.chars().nth(TEXT_CHARS_MAX) {
        Some(_) => Err(Problem::TooLong),
        None => Parser { rest: &text.to_lowercase() }.slot(),
    };
    ranges.map_err(|problem| SlotError { text: text.chars().take(TEXT_CHARS_MAX).collect(), problem })
}

struct Parser<'a> {
    /// The unread text, in lower case.
    rest: &'a str,
}

impl<'a> Parser<'a> {
    fn slot(&mut self) -> Result<Vec<Range<u16>>, Problem> {
        self.skip(&["every"]);
        let days = self.days()?;
        self.skip(&[":", "from"]);
        let start = self.time()?;
        if !self.skip_dash() {
            return Err(Problem::NoRange);
        }
        let end_day = self.day();
        let end = self.time()?;
        if !self.rest.trim().is_empty() {
            return Err(Problem::TrailingText);
        }
        if start.minutes == DAY_MINUTES {
            return Err(Problem::StartsAtEndOfDay);
        }
        let (start, length) = match (end_day, days.as_slice()) {
            (None, _) => within_a_day(start, end),
            (Some(last), [first]) => {
                let end = (last + 7 - first) * DAY_MINUTES + end.minutes;
                (start.minutes, (end + 7 * DAY_MINUTES - start.minutes) % (7 * DAY_MINUTES))
            }
            (Some(_), _) => return Err(Problem::SeveralStartDays),
        };
        if length == 0 {
            return Err(Problem::Empty);
        }
        Ok(days.iter().map(|day| day * DAY_MINUTES + start).map(|start| start..start + length).collect())
    }

    /// Reads a list of days and ranges of days. Monday is 0.
    fn days(&mut self) -> Result<Vec<u16>, Problem> {
        let mut days = Vec::new();
        loop {
            if self.skip(&["daily", "day"]) {
                days.extend(0..7);
            } else if self.skip(&["weekdays", "weekday"]) {
                days.extend(0..5);
            } else if self.skip(&["weekends", "weekend"]) {
                days.extend(5..7);
            } else if let Some(first) = self.day() {
                let last = if self.skip_dash() { self.day().ok_or(Problem::NoDay)? } else { first };
                days.extend((0..=(last + 7 - first) % 7).map(|offset| (first + offset) % 7));
            } else {
                return if days.is_empty() { Err(Problem::NoDay) } else { Ok(days) };
            }
            while self.skip(&[",", "/", "&", "+", "and"]) {}
        }
    }

    /// Reads a day's name, its plural, or at least its first two letters.
    fn day(&mut self) -> Option<u16> {
        let mut ahead = Self { rest: self.rest.trim_start() };
        let word = ahead.take_while(char::is_alphabetic);
        let word = word.strip_suffix('s').unwrap_or(word);
        let is_named = |name: &str| word.len() >= 2 && name.to_lowercase().starts_with(word);
        let (day, _) = (0..).zip(DAYS).find(|(_, name)| is_named(name))?;
        self.rest = ahead.rest;
        self.skip(&["."]);
        Some(day)
    }

    fn time(&mut self) -> Result<ClockTime, Problem> {
        for (word, minutes) in [("midnight", 0), ("noon", HALF_DAY_MINUTES)] {
            if self.skip(&[word]) {
                return Ok(ClockTime { minutes, has_meridiem: true });
            }
        }
        self.rest = self.rest.trim_start();
        let digits = self.take_while(|c| c.is_ascii_digit());
        let (hour, minute) = match digits.len() {
            0 => return Err(Problem::NoRange),
            3 | 4 => digits.split_at(digits.len() - 2),
            _ if self.skip(&[":", ".", "h"]) => (digits, self.take_while(|c| c.is_ascii_digit())),
            _ => (digits, ""),
        };
        let hour = hour.parse::<u16>().ok().filter(|hour| *hour <= 24);
        let minute = match minute.len() {
            0 => Some(0),
            2 => minute.parse::<u16>().ok().filter(|minute| *minute < 60),
            _ => None,
        };
        let minutes = hour.zip(minute).map(|(hour, minute)| hour * 60 + minute).ok_or(Problem::InvalidTime)?;
        let is_pm = self.skip(&["pm", "p.m."]);
        let has_meridiem = is_pm || self.skip(&["am", "a.m."]);
        if minutes > DAY_MINUTES || (has_meridiem && !is_twelve_hour(minutes)) {
            return Err(Problem::InvalidTime);
        }
        let minutes =
            if has_meridiem { minutes % HALF_DAY_MINUTES + u16::from(is_pm) * HALF_DAY_MINUTES } else { minutes };
        Ok(ClockTime { minutes, has_meridiem })
    }

    fn skip_dash(&mut self) -> bool {
        self.skip(&["-", "–", "—", "−", "to", "until", "till"])
    }

    /// Skips white space and the first of `words` that follows. Returns whether one did.
    fn skip(&mut self, words: &[&str]) -> bool {
        let rest = words.iter().find_map(|word| self.rest.trim_start().strip_prefix(word));
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    fn take_while(&mut self, is_wanted: fn(char) -> bool) -> &'a str {
        let (taken, rest) = self.rest.split_at(self.rest.find(|c| !is_wanted(c)).unwrap_or(self.rest.len()));
        self.rest = rest;
        taken
    }
}

/// Whether a 12-hour clock can show this time: 1:00 to 12:59.
fn is_twelve_hour(minutes: u16) -> bool {
    (60..13 * 60).contains(&minutes)
}

/// The start and the length of a slot that names no last day. If only one time has `am` or `pm`, as in `8-10pm`, the
/// other time gets the reading that makes the slot shorter.
fn within_a_day(start: ClockTime, end: ClockTime) -> (u16, u16) {
    if (start.minutes, end.minutes) == (0, DAY_MINUTES) {
        return (0, DAY_MINUTES);
    }
    let length = (end.minutes + DAY_MINUTES - start.minutes) % DAY_MINUTES;
    let is_ambiguous = |time: ClockTime, other: ClockTime| {
        length > HALF_DAY_MINUTES && other.has_meridiem && !time.has_meridiem && is_twelve_hour(time.minutes)
    };
    if is_ambiguous(start, end) {
        ((start.minutes + HALF_DAY_MINUTES) % DAY_MINUTES, length - HALF_DAY_MINUTES)
    } else if is_ambiguous(end, start) {
        (start.minutes, length - HALF_DAY_MINUTES)
    } else {
        (start.minutes, length)
    }
}
