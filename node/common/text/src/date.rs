//! Parses dates as people type them. `docs/reference/values.md` lists the forms.

use jiff::{
    ToSpan,
    civil::{Date, Weekday},
};

use crate::quantity::{Ambiguous, skip, take_while};

/// The days of the week, from Monday.
pub const DAYS: [&str; 7] = ["Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];
const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

/// Why a text is not a date.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DateError {
    /// The text has no known form, or the calendar has no such day.
    #[error("give one such as 2027-01-05, \"5 Jan 2027\" or tomorrow")]
    Invalid,
    /// The day and the month could be swapped.
    #[error(transparent)]
    Ambiguous(Ambiguous),
    /// The text names another day of the week.
    #[error("{0} is a {day}", day = .0.strftime("%A"))]
    Weekday(Date),
}

/// The side of the present on which a time lies if its text names none, as in `Sunday`, `2h` or `14:00`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    /// The latest such time.
    Past,
    /// The next such time.
    Future,
}

/// Reads a day's name, its plural, or the beginning that only it has. `rest` must be in lower case. Monday is 0.
pub fn read_weekday(rest: &mut &str) -> Option<u8> {
    let mut ahead = rest.trim_start();
    let word = take_while(&mut ahead, char::is_alphabetic);
    let word = word.strip_suffix('s').unwrap_or(word);
    let mut named = (0..).zip(DAYS).filter(|(_, name)| name.to_lowercase().starts_with(word));
    let (day, _) = named.next().filter(|_| named.next().is_none())?;
    *rest = ahead;
    skip(rest, &["."]);
    Some(day)
}

/// Parses a whole text.
///
/// # Errors
/// The text is no date, or has two readings.
pub fn parse(text: &str, today: Date, side: Side) -> Result<Date, DateError> {
    let lower = text.to_lowercase();
    let mut rest = lower.as_str();
    read_day(&mut rest, today, side)?.filter(|_| rest.trim().is_empty()).ok_or(DateError::Invalid)
}

/// Like [`read`], but also reads a day of the week alone. That can be today.
///
/// # Errors
/// As for [`read`].
pub fn read_day(rest: &mut &str, today: Date, side: Side) -> Result<Option<Date>, DateError> {
    let date = read(rest, today, side)?;
    Ok(date.or_else(|| {
        let day = Weekday::from_monday_zero_offset(read_weekday(rest)?.cast_signed()).ok()?;
        let days = if side == Side::Past { -today.weekday().since(day) } else { today.weekday().until(day) };
        Some(today.saturating_add(days.days()))
    }))
}

/// Reads a date from the start of `rest`, which must be in lower case. `None` if that does not begin like one.
///
/// # Errors
/// The date does not exist, or has two readings.
pub fn read(rest: &mut &str, today: Date, side: Side) -> Result<Option<Date>, DateError> {
    for (word, days) in [("yesterday", -1), ("today", 0), ("tomorrow", 1)] {
        if skip(rest, &[word]) {
            return Ok(Some(today.saturating_add(days.days())));
        }
    }
    let mut ahead = *rest;
    let weekday = read_weekday(&mut ahead);
    skip(&mut ahead, &[","]);
    let ahead = ahead.trim_start();
    let Some((date, after)) = in_numbers(ahead).or_else(|| with_month(ahead, today, side)) else { return Ok(None) };
    let date = date?;
    if weekday.is_some_and(|day| day.cast_signed() != date.weekday().to_monday_zero_offset()) {
        return Err(DateError::Weekday(date));
    }
    *rest = after;
    Ok(Some(date))
}

/// A date, and the text after it.
type Read<'a> = Option<(Result<Date, DateError>, &'a str)>;

fn digits<'a>(rest: &mut &'a str) -> &'a str {
    take_while(rest, |c| c.is_ascii_digit())
}

fn in_numbers(mut rest: &str) -> Read<'_> {
    let first = digits(&mut rest);
    let separator = rest.chars().next().filter(|c| "-/.".contains(*c))?;
    rest = &rest[1..];
    let second = digits(&mut rest);
    rest = rest.strip_prefix(separator)?;
    let third = digits(&mut rest);
    let date =
        |year: &str, month: &str, day: &str| Date::new(year.parse().ok()?, month.parse().ok()?, day.parse().ok()?).ok();
    let readings = match (first.len(), third.len()) {
        (4, _) => (date(first, second, third), None),
        (_, 4) => (date(third, second, first), date(third, first, second).filter(|_| separator != '.')),
        _ => return None,
    };
    let date = match readings {
        (Some(one), Some(other)) if one != other => {
            Err(DateError::Ambiguous(Ambiguous(one.to_string(), other.to_string())))
        }
        (one, other) => one.or(other).ok_or(DateError::Invalid),
    };
    Some((date, rest))
}

fn with_month(mut rest: &str, today: Date, side: Side) -> Read<'_> {
    let read_number = |rest: &mut &str| {
        *rest = rest.trim_start_matches([' ', '.', '-']);
        let day = digits(rest).parse::<i8>().ok()?;
        *rest = ["st", "nd", "rd", "th"].iter().find_map(|suffix| rest.strip_prefix(suffix)).unwrap_or(rest);
        Some(day)
    };
    let day_first = read_number(&mut rest);
    skip(&mut rest, &["of "]);
    rest = rest.trim_start_matches([' ', '.', '-']);
    let word = take_while(&mut rest, char::is_alphabetic);
    let (month, _) = (1..).zip(MONTHS).find(|(_, name)| word.len() >= 3 && name.starts_with(word))?;
    let day = day_first.or_else(|| read_number(&mut rest))?;
    let mut ahead = rest.trim_start_matches([' ', '.', '-', ',']);
    let year = digits(&mut ahead);
    // `2000-2200` is a slot.
    if year.len() == 4 && !ahead.starts_with('-') {
        return Some((Date::new(year.parse().ok()?, month, day).map_err(|_| DateError::Invalid), ahead));
    }
    let step = if side == Side::Past { -1 } else { 1 };
    let mut dates = (0..8).filter_map(|years| Date::new(today.year() + step * years, month, day).ok());
    let nearest = dates.find(|date| if side == Side::Past { *date <= today } else { *date >= today });
    Some((nearest.ok_or(DateError::Invalid), rest.trim_start_matches('.')))
}

#[cfg(test)]
mod tests {
    use jiff::civil::date;
    use proptest::{prelude::*, sample::select};

    use super::*;

    const SATURDAY: Date = date(2027, 1, 9);

    #[test]
    fn date_without_a_year_is_the_nearest_on_its_side() {
        for (text, past, future) in [
            ("Sunday", date(2027, 1, 3), date(2027, 1, 10)),
            ("sat.", SATURDAY, SATURDAY),
            ("Dec 24th", date(2026, 12, 24), date(2027, 12, 24)),
            ("29 Feb", date(2024, 2, 29), date(2028, 2, 29)),
        ] {
            assert_eq!([Side::Past, Side::Future].map(|side| parse(text, SATURDAY, side)), [Ok(past), Ok(future)]);
        }
    }

    #[test]
    fn wrong_and_ambiguous_dates_are_rejected() {
        let error = |text| parse(text, SATURDAY, Side::Future).unwrap_err().to_string();
        assert!(error("01/12/2027").contains(r#""2027-12-01" or "2027-01-12""#));
        assert_eq!(error("Mon 1 Dec 2027"), "2027-12-01 is a Wednesday");
        for text in ["", "s", "2027-02-30", "1.12.27", "Dec 2027", "32 Dec", "2027-12-01 x", "é"] {
            assert_eq!(parse(text, SATURDAY, Side::Future), Err(DateError::Invalid), "{text}");
        }
    }

    proptest! {
        #[test]
        fn every_form_gives_its_date_or_both_readings(
            days in 0..4_000_i32,
            form in select(vec![
                "%F", "%Y/%-m/%-d", "%d.%m.%Y", "%-d %b %Y", "%-d. %B %Y", "%B %-d, %Y", "%a, %d %b %Y", "%d-%b-%Y",
                "%d/%m/%Y", "%-m/%-d/%Y",
            ]),
        ) {
            let date = SATURDAY.saturating_add(days.days());
            match parse(&date.strftime(form).to_string(), SATURDAY, Side::Past) {
                Err(DateError::Ambiguous(_)) => prop_assert!(form.ends_with("/%Y") && date.day() <= 12),
                parsed => prop_assert_eq!(parsed, Ok(date)),
            }
        }
    }
}
