//! Parses dates and broadcasts as people type them.

use autoradio_machine::{
    Slot,
    library::TimeOfDay,
    show::{DateChange, Show, Times},
};
use autoradio_text::{
    InvalidValue,
    date::{self, DateError, Side},
    invalid,
};
use autoradio_timetable::{Broadcast, broadcast_at, in_week};
use jiff::{
    SignedDuration,
    civil::{Date, Time},
    tz::TimeZone,
};

/// How much of a rejected text an error repeats.
const QUOTED_CHARS_MAX: usize = 60;

fn quoted(text: &str) -> String {
    format!("{:?}", text.chars().take(QUOTED_CHARS_MAX).collect::<String>())
}

fn not_a_date(text: &str, reason: &DateError) -> InvalidValue {
    let (first, last) = Times::YEARS.into_inner();
    invalid!("{} is not a date from {first} to {last}; {reason}", quoted(text))
}

fn checked(text: &str, date: Result<Date, DateError>) -> Result<Date, InvalidValue> {
    let date = date.and_then(|date| Times::YEARS.contains(&date.year()).then_some(date).ok_or(DateError::Invalid));
    date.map_err(|reason| not_a_date(text, &reason))
}

/// Splits a text into the date that `read` finds at its start, and the rest in lower case.
fn split_date(
    text: &str,
    read: impl Fn(&mut &str) -> Result<Option<Date>, DateError>,
) -> Result<Option<(Date, String)>, InvalidValue> {
    let lower = text.to_lowercase();
    let mut rest = lower.as_str();
    let Some(date) = read(&mut rest).transpose() else { return Ok(None) };
    let rest = rest.strip_prefix('t').filter(|time| time.starts_with(|c: char| c.is_ascii_digit())).unwrap_or(rest);
    Ok(Some((checked(text, date)?, rest.trim_start_matches(',').trim().to_owned())))
}

/// Parses a date such as `2027-01-05` or `tomorrow`.
pub(crate) fn parse_date(text: &str, today: Date) -> Result<Date, InvalidValue> {
    let [past, future] = [Side::Past, Side::Future].map(|side| date::parse(text, today, side));
    // A date without a year that has just passed may be meant as well as the next one. A weekday is always the next one.
    if let (Ok(past), Ok(future)) = (&past, &future)
        && past.year() != future.year()
        && future.duration_since(today) > today.duration_since(*past).max(SignedDuration::from_hours(7 * 24))
    {
        return Err(invalid!("{} has two readings; write {past} or {future}", quoted(text)));
    }
    checked(text, future)
}

/// Parses a slot with a date, such as `2027-01-05 20:00-22:00`. Returns `None` if the text has no leading date.
///
/// # Errors
/// The date or the times are invalid.
pub(crate) fn parse_dated_slot(text: &str, today: Date) -> Result<Option<(Date, Slot)>, InvalidValue> {
    let Some((date, times)) = split_date(text, |rest| date::read(rest, today, Side::Future))? else { return Ok(None) };
    if times.is_empty() {
        return Err(invalid!("{} needs a start and an end, as in \"{date} 20:00-22:00\"", quoted(text)));
    }
    match Slot::parse_all(&[format!("{} {times}", date.strftime("%a"))]).map_err(|error| error.to_string())?[..] {
        [slot] => Ok(Some((date, slot))),
        _ => Err(invalid!("{} names another day, but {date} is a {}", quoted(text), date.strftime("%A"))),
    }
}

/// Finds a show's broadcast by its date, or by its date and start, as in `2027-01-05 20:00`. A moved broadcast is found
/// by its regular or its new time.
///
/// # Errors
/// The text is invalid, or does not match exactly one broadcast.
pub fn find_broadcast<'a>(
    show: &'a Show,
    zone: &TimeZone,
    text: &str,
    today: Date,
) -> Result<Broadcast<'a>, InvalidValue> {
    let split = split_date(text, |rest| date::read_day(rest, today, Side::Future))?;
    let (date, time) = split.ok_or_else(|| not_a_date(text, &DateError::Invalid))?;
    let time = (!time.is_empty()).then(|| time.parse::<TimeOfDay>()).transpose()?;
    let time = time.map(|time| Time::MIN.saturating_add(SignedDuration::from_secs(time.seconds().into())));
    let regular = show.times.slots.iter().map(|slot| in_week(*slot, date).start).map(|start| (start, start));
    let moved = show.times.changes.iter().filter_map(|(regular, change)| match change {
        DateChange::Moved { date, slot } => Some((*regular, in_week(*slot, *date).start)),
        DateChange::Cancelled => None,
    });
    let matches =
        regular.chain(moved).filter(|(_, start)| start.date() == date && time.is_none_or(|it| it == start.time()));
    let mut found: Vec<_> =
        matches.filter_map(|(regular, start)| Some((broadcast_at(show, zone, regular)?, start))).collect();
    // With a time, a regular start takes precedence, so that it always identifies its broadcast.
    found.dedup_by(|next, kept| time.is_some() || next.0.regular_start == kept.0.regular_start);
    match &found[..] {
        [(broadcast, _)] => Ok(broadcast.clone()),
        [] => Err(invalid!("{:?} has no broadcast that starts on {}", show.name, quoted(text))),
        [(_, start), ..] => Err(invalid!(
            "{:?} has several broadcasts on {date}; add the time, as in \"{}\"",
            show.name,
            start.strftime("%Y-%m-%d %H:%M")
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_and_broadcasts_are_read_as_typed() {
        let today = "2027-01-04".parse().unwrap();
        let dated = |text| parse_dated_slot(text, today).map(|it| it.map(|(date, slot)| format!("{date} {slot}"))).ok();
        for text in [
            "2027-01-05 20:00-22:00",
            " 2027-1-5, 8-10pm",
            "2027-01-05T20:00-22:00",
            "Tomorrow Tue 20-22",
            "Tue 5 Jan 8-10pm",
        ] {
            assert_eq!(dated(text), Some(Some("2027-01-05 Tue 20:00-22:00".into())), "{text}");
        }
        assert_eq!(dated("Tue 20-22"), Some(None));
        for text in ["2027-02-30 20-22", "2027-01-05 Wed 20-22", "2027-01-05", "0027-01-05 20-22", "today 9-5"] {
            assert_eq!(dated(text), None, "{text}");
        }
        assert!(["05/01/2027", "2027-01-05 20:00", "", "é"].iter().all(|text| parse_date(text, today).is_err()));

        let slots = |texts: &str| Slot::parse_all(&texts.split(';').map(String::from).collect::<Vec<_>>()).unwrap();
        let moved = DateChange::Moved { date: "2027-01-08".parse().unwrap(), slot: slots("Fri 09:00-09:05")[0] };
        let times = Times {
            slots: slots("Tue 8:00-8:05;Tue 18:00-18:05;Wed 8:00-8:05"),
            from: "2027-01-01".parse().unwrap(),
            changes: [("2027-01-06T08:00".parse().unwrap(), moved)].into(),
            ..Times::default()
        };
        let (news, berlin) = (Show { times, ..Show::default() }, TimeZone::get("Europe/Berlin").unwrap());
        let find = |text| find_broadcast(&news, &berlin, text, today).map(|it| it.regular_start.to_string()).ok();
        assert_eq!(find("tomorrow 18:00").as_deref(), Some("2027-01-05T18:00:00"));
        for text in ["2027-01-06", "2027-01-06T08:00", "2027-01-08", "2027-01-08 9:00"] {
            assert_eq!(find(text).as_deref(), Some("2027-01-06T08:00:00"), "{text}");
        }
        assert_eq!(["2027-01-05", "2027-01-07", "2026-12-30", "2027-01-05 25:00"].map(find), [None, None, None, None]);
    }
}
