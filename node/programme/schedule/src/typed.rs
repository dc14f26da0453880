//! Parses dates and broadcasts as people type them.

use autoradio_machine::{
    Slot,
    show::{DateChange, Show, Times},
};
use autoradio_text::{InvalidValue, invalid};
use autoradio_timetable::{Broadcast, add_days, broadcast_at, in_week};
use jiff::{
    civil::{Date, Time},
    tz::TimeZone,
};

/// How much of a rejected text an error repeats.
const QUOTED_CHARS_MAX: usize = 60;

fn quoted(text: &str) -> String {
    format!("{:?}", text.chars().take(QUOTED_CHARS_MAX).collect::<String>())
}

/// Splits a text into its leading date and the rest. `None` if it does not begin like a date.
fn split_date(text: &str, today: Date) -> Option<Result<(Date, &str), InvalidValue>> {
    let text = text.trim();
    for (word, days) in [("yesterday", -1), ("today", 0), ("tomorrow", 1)] {
        if text.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word)) {
            return Some(Ok((add_days(today, days), text[word.len()..].trim())));
        }
    }
    let (date, rest) = text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '-').unwrap_or(text.len()));
    date.split_once('-').filter(|(year, _)| year.len() == 4)?;
    let parsed = Date::strptime("%Y-%m-%d", date).ok().filter(|date| Times::YEARS.contains(&date.year()));
    let rest = rest.strip_prefix('T').filter(|time| time.starts_with(|c: char| c.is_ascii_digit())).unwrap_or(rest);
    Some(parsed.map(|date| (date, rest.trim_start_matches(',').trim())).ok_or_else(|| not_a_date(date)))
}

fn not_a_date(text: &str) -> InvalidValue {
    let (first, last) = Times::YEARS.into_inner();
    invalid!("{} is not a date from {first} to {last}; give one such as 2027-01-05, today or tomorrow", quoted(text))
}

/// Parses `2027-01-05`, `today` or `tomorrow`.
///
/// # Errors
/// The text is anything else.
pub(crate) fn parse_date(text: &str, today: Date) -> Result<Date, InvalidValue> {
    match split_date(text, today).transpose()? {
        Some((date, "")) => Ok(date),
        _ => Err(not_a_date(text)),
    }
}

/// Parses a slot with a date, such as `2027-01-05 20:00-22:00`. Returns `None` if the text has no leading date.
///
/// # Errors
/// The date or the times are invalid.
pub(crate) fn parse_dated_slot(text: &str, today: Date) -> Result<Option<(Date, Slot)>, InvalidValue> {
    let Some((date, times)) = split_date(text, today).transpose()? else { return Ok(None) };
    let weekday = date.strftime("%a");
    let slots = Slot::parse_all(&[times.to_owned()]).or_else(|_| Slot::parse_all(&[format!("{weekday} {times}")]));
    match slots.map_err(|error| error.to_string())?[..] {
        [slot] if slot.starts_on(date) => Ok(Some((date, slot))),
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
    let (date, time) = split_date(text, today).transpose()?.ok_or_else(|| not_a_date(text))?;
    let parsed = Time::strptime("%H:%M", time).or_else(|_| Time::strptime("%H:%M:%S", time));
    let time = match parsed {
        _ if time.is_empty() => None,
        Ok(time) => Some(time),
        Err(_) => return Err(invalid!("{} is not a time of day; give one such as 20:00", quoted(time))),
    };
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
        for text in ["2027-01-05 20:00-22:00", " 2027-1-5, 8-10pm", "2027-01-05T20:00-22:00", "Tomorrow Tue 20-22"] {
            assert_eq!(dated(text), Some(Some("2027-01-05 Tue 20:00-22:00".into())), "{text}");
        }
        assert_eq!(dated("Tue 20-22"), Some(None));
        for text in ["2027-02-30 20-22", "2027-01-05 Wed 20-22", "2027-01-05", "0027-01-05 20-22", "today 9-5"] {
            assert_eq!(dated(text), None, "{text}");
        }
        assert!(["05.01.2027", "2027-01-05 20:00", "", "é"].iter().all(|text| parse_date(text, today).is_err()));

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
