//! Parses times of day, for weekly slots and for points in time. `docs/reference/values.md` lists the forms.

use crate::quantity::{skip, take_while};

/// The minutes from midnight to midnight.
pub const DAY_MINUTES: u16 = 24 * 60;
/// The minutes from midnight to noon.
pub const HALF_DAY_MINUTES: u16 = DAY_MINUTES / 2;

/// Why a text does not start with a time of day.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ClockError {
    /// The text starts with something else.
    #[error("a time of day is missing")]
    Missing,
    /// No clock shows the time.
    #[error("times must be 00:00 to 24:00, or 12am to 11:59pm")]
    Invalid,
}

/// What the spelling of a time reveals about its clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Notation {
    /// `8pm` or `noon`.
    TwelveHour,
    /// `midnight`, which is both the start and the end of a day.
    Midnight,
    /// An hour that no 12-hour clock has: `0:30`, `20`.
    TwentyFourHour,
    /// An hour from `01` to `09`, which is on the 24-hour clock.
    LeadingZero,
    /// `10:00` to `12:59`, which both clocks write alike.
    FourDigits,
    /// `8`, `8:30` or `11`, which may lack a `pm`.
    Short,
}

/// A time of day as it was typed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ClockTime {
    /// The minutes since midnight, up to 24:00. A time without `am` or `pm` is read on the 24-hour clock.
    pub minutes: u16,
    /// The seconds after that minute.
    pub seconds: u8,
    /// How the hour was written.
    pub notation: Notation,
    /// Whether the minutes were written.
    pub has_minutes: bool,
}

impl ClockTime {
    /// Reads a time such as `20:00`, `20h`, `8.30pm`, `5:59:50p` or `noon` from the start of `rest`, which must be in lower case.
    ///
    /// # Errors
    /// No valid time is there.
    pub fn read(rest: &mut &str) -> Result<Self, ClockError> {
        for (words, minutes, notation) in [
            (["midnight", "12 midnight"], 0, Notation::Midnight),
            (["noon", "12 noon"], HALF_DAY_MINUTES, Notation::TwelveHour),
        ] {
            if skip(rest, &words) {
                return Ok(Self { minutes, seconds: 0, notation, has_minutes: false });
            }
        }
        *rest = rest.trim_start();
        let digits = take_while(rest, |c| c.is_ascii_digit());
        let (hour, minute) = match digits.len() {
            0 => return Err(ClockError::Missing),
            3 | 4 => digits.split_at(digits.len() - 2),
            _ if skip(rest, &[":", ".", "h"]) => (digits, take_while(rest, |c| c.is_ascii_digit())),
            _ => (digits, ""),
        };
        let has_minutes = !minute.is_empty();
        let past =
            if has_minutes { minute.parse().ok().filter(|past| *past < 60 && minute.len() == 2) } else { Some(0) };
        let hours = hour.parse::<u16>().ok().filter(|hours| *hours <= 24);
        let (hours, past): (u16, u16) = hours.zip(past).ok_or(ClockError::Invalid)?;
        let mut seconds = 0;
        if let Some(after) = rest.strip_prefix(':').filter(|_| has_minutes) {
            *rest = after;
            let digits = take_while(rest, |c| c.is_ascii_digit());
            let is_valid = |seconds: &u8| digits.len() == 2 && *seconds < if hours == 24 { 1 } else { 60 };
            seconds = digits.parse().ok().filter(is_valid).ok_or(ClockError::Invalid)?;
        }
        let is_pm = skip(rest, &["pm", "p.m."]) || skip_letter(rest, 'p');
        let has_meridiem = is_pm || skip(rest, &["am", "a.m."]) || skip_letter(rest, 'a');
        let (hours, notation) = match hours {
            1..=12 if has_meridiem => (hours % 12 + 12 * u16::from(is_pm), Notation::TwelveHour),
            _ if has_meridiem || hours * 60 + past > DAY_MINUTES => return Err(ClockError::Invalid),
            0 | 13.. => (hours, Notation::TwentyFourHour),
            _ if hour.starts_with('0') => (hours, Notation::LeadingZero),
            10.. if has_minutes => (hours, Notation::FourDigits),
            _ => (hours, Notation::Short),
        };
        Ok(Self { minutes: hours * 60 + past, seconds, notation, has_minutes })
    }
}

/// Removes a letter that does not begin a word.
fn skip_letter(rest: &mut &str, letter: char) -> bool {
    let after = rest.trim_start().strip_prefix(letter).filter(|after| !after.starts_with(char::is_alphabetic));
    *rest = after.unwrap_or(rest);
    after.is_some()
}
