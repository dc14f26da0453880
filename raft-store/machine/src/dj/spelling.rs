//! Parses weekly slots as people type them.

use std::ops::Range;

use autoradio_text::{
    clock::{ClockError, ClockTime, DAY_MINUTES, HALF_DAY_MINUTES, Notation},
    date::{DAYS, read_weekday},
    quantity::{self, Ambiguous},
};

pub(super) const WEEK_MINUTES: u16 = 7 * DAY_MINUTES;
/// The maximum length of a slot's text. Seven full day names and two times fit.
const TEXT_CHARS_MAX: usize = 120;

/// A text that is not a weekly slot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not a weekly time: {problem}. Example: \"Tue 20:00-22:00\"")]
pub struct SlotError {
    text: String,
    problem: Problem,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Problem {
    #[error("it is longer than {TEXT_CHARS_MAX} characters")]
    TooLong,
    #[error("it needs a day of the week in English, or times")]
    NoDay,
    #[error("it needs a start and an end, such as 06:00-10:00 or 6-10am")]
    NoRange,
    #[error(transparent)]
    InvalidTime(ClockError),
    #[error(transparent)]
    Ambiguous(Ambiguous),
    #[error("instead of starting at 24:00, start at 00:00 of the next day")]
    StartsAtEndOfDay,
    #[error("the start and the end are the same; a whole day is 00:00-24:00")]
    Empty,
    #[error("a time that names its last day can start on only one day")]
    SeveralStartDays,
    #[error("its times have no seconds")]
    Seconds,
    #[error("nothing may follow the end time; times are always in the station's time zone")]
    TrailingText,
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

impl Parser<'_> {
    fn slot(&mut self) -> Result<Vec<Range<u16>>, Problem> {
        let mut days = self.days()?;
        self.skip(&[":", "from"]);
        if !days.is_empty() && matches!(self.rest.trim(), "" | "all day") {
            self.rest = "00:00-24:00";
        }
        let start =
            self.time().map_err(|it| if days.is_empty() && it == Problem::NoRange { Problem::NoDay } else { it })?;
        if !self.skip_dash() {
            return Err(Problem::NoRange);
        }
        let end_day = self.day();
        let end = self.time()?;
        if days.is_empty() {
            self.skip(&[","]);
            days = Some(self.days()?).filter(|days| !days.is_empty()).unwrap_or_else(|| (0..7).collect());
        }
        if !self.rest.trim().is_empty() {
            return Err(Problem::TrailingText);
        }
        if start.seconds > 0 || (end.seconds > 0 && (end.minutes % 60, end.seconds) != (59, 59)) {
            return Err(Problem::Seconds);
        }
        if start.minutes == DAY_MINUTES {
            return Err(Problem::StartsAtEndOfDay);
        }
        let minutes = match (end_day, days.as_slice()) {
            (None, _) => within_a_day(start, end)?,
            (Some(last), [first]) => over_days(*first, start, (last + 7 - first) % 7, end)?,
            (Some(_), _) => return Err(Problem::SeveralStartDays),
        };
        if minutes.is_empty() {
            return Err(Problem::Empty);
        }
        Ok(days.iter().map(|day| day * DAY_MINUTES).map(|day| day + minutes.start..day + minutes.end).collect())
    }

    /// Reads a list of days and ranges of days, which may be empty. Monday is 0.
    fn days(&mut self) -> Result<Vec<u16>, Problem> {
        let mut days = Vec::new();
        self.skip(&["every", "on"]);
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
                days.sort_unstable();
                days.dedup();
                return Ok(days);
            }
            while self.skip(&[",", "/", "&", "+", "and"]) {}
        }
    }

    fn day(&mut self) -> Option<u16> {
        read_weekday(&mut self.rest).map(u16::from)
    }

    fn time(&mut self) -> Result<ClockTime, Problem> {
        ClockTime::read(&mut self.rest).map_err(|error| match error {
            ClockError::Missing => Problem::NoRange,
            ClockError::Invalid => Problem::InvalidTime(error),
        })
    }

    fn skip_dash(&mut self) -> bool {
        self.skip(&["-", "–", "—", "−", "to", "until", "till", "through", "thru"])
    }

    fn skip(&mut self, words: &[&str]) -> bool {
        quantity::skip(&mut self.rest, words)
    }
}

/// The start and the end of a slot without its first day, such as `20:00-22:00` or `22:00-Sun 06:00`. The slot is in
/// minutes since Monday 00:00.
pub(super) fn times(Range { start, end }: Range<u16>) -> String {
    let clock = |minute: u16| format!("{:02}:{:02}", minute % DAY_MINUTES / 60, minute % 60);
    match end - start {
        length if start % DAY_MINUTES + length == DAY_MINUTES => format!("{}-24:00", clock(start)),
        ..DAY_MINUTES => format!("{}-{}", clock(start), clock(end)),
        _ => format!("{}-{} {}", clock(start), day_name(end), clock(end)),
    }
}

pub(super) fn day_name(minute: u16) -> &'static str {
    &DAYS[usize::from(minute % WEEK_MINUTES / DAY_MINUTES)][..3]
}

/// `readings` are in minutes since the start of `day`.
fn ambiguous(day: u16, readings: [Range<u16>; 2]) -> Problem {
    let [one, other] = readings.map(|it| times(day * DAY_MINUTES + it.start..day * DAY_MINUTES + it.end));
    Problem::Ambiguous(Ambiguous(one, other))
}

/// The minutes of a slot that names no last day. If the 24-hour clock makes it longer than 12 hours, a time may lack a
/// `pm`. The other time then decides whether it does, as in `8-10pm`, or whether the slot is ambiguous, as in `9-5`.
fn within_a_day(start: ClockTime, end: ClockTime) -> Result<Range<u16>, Problem> {
    use Notation::{FourDigits, LeadingZero, Midnight, Short, TwelveHour, TwentyFourHour};
    if (start.minutes, end.minutes) == (0, DAY_MINUTES) {
        return Ok(0..DAY_MINUTES);
    }
    let length = (end.minutes + DAY_MINUTES - start.minutes) % DAY_MINUTES;
    let literal = start.minutes..start.minutes + length;
    let (open, other, shorter_start) = match (start.notation, end.notation) {
        _ if length <= HALF_DAY_MINUTES => return Ok(literal),
        (_, Short | FourDigits) => (end, start, start.minutes),
        (Short | FourDigits, _) => (start, end, (start.minutes + HALF_DAY_MINUTES) % DAY_MINUTES),
        _ => return Ok(literal),
    };
    let shorter = shorter_start..shorter_start + length - HALF_DAY_MINUTES;
    // The style of `11pm` would be `10`, so a `10:00` before it may be on the 24-hour clock.
    let mixes_styles = start.notation == FourDigits && start.minutes.is_multiple_of(60) && !end.has_minutes;
    match (open.notation, other.notation) {
        // This includes every stored slot, whose reading must not change.
        (_, TwentyFourHour) | (FourDigits, FourDigits | LeadingZero) => Ok(literal),
        (_, TwelveHour) if !mixes_styles => Ok(shorter),
        (_, Midnight) if !open.has_minutes => Ok(shorter),
        _ => Err(ambiguous(0, [shorter, literal])),
    }
}

/// The minutes of a slot that starts on `day`, and ends `days_later`.
fn over_days(day: u16, start: ClockTime, days_later: u16, end: ClockTime) -> Result<Range<u16>, Problem> {
    let length = (days_later * DAY_MINUTES + end.minutes + WEEK_MINUTES - start.minutes) % WEEK_MINUTES;
    let literal = start.minutes..start.minutes + length;
    if days_later == 0 {
        // A slot that ends on its first day is either short, or lasts almost a week.
        let short = within_a_day(start, end);
        let is_same_day = |it: &Range<u16>| it.end <= DAY_MINUTES && end.notation != Notation::TwentyFourHour;
        return short.map(|short| if is_same_day(&short) { short } else { literal });
    }
    let may_lack_pm = start.notation == Notation::Short && start.minutes < HALF_DAY_MINUTES;
    match end.notation {
        Notation::Midnight => Err(ambiguous(day, [literal.clone(), literal.start..literal.end + DAY_MINUTES])),
        Notation::TwelveHour if may_lack_pm => {
            Err(ambiguous(day, [literal.start + HALF_DAY_MINUTES..literal.end, literal]))
        }
        _ => Ok(literal),
    }
}
