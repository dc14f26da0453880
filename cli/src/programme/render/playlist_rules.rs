//! Describes in plain words what a playlist selects, and how and when it plays.

use std::time::Duration;

use autoradio_proto::admin::PlaylistSettings;

use crate::base::{duration, output::units::plural};

const WEEKDAYS: [&str; 7] = ["Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"];

/// The settings that this module describes.
pub(super) const DESCRIBED: &str = "shuffle jingle-every jingle-at insert-every insert-at-minutes insert-at-times \
    insert-in-clocks on-time clock slot first-date last-date genre artist year newer-than older-than";

fn joined(parts: impl IntoIterator<Item = Option<String>>) -> String {
    parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

/// Such as `shuffled`, or `in order, one insert every 30 min`.
pub(super) fn order(settings: &PlaylistSettings) -> String {
    let order = if settings.shuffle() { "shuffled" } else { "in order" };
    let is_jingle = settings.jingle_every_songs() > 0 || settings.jingle_at_minute.is_some();
    match (insert_rule(settings), settings.clock.join(", ")) {
        (None, steps) if steps.is_empty() => order.into(),
        (None, steps) => format!("a clock of {steps}"),
        (Some(rule), steps) if !steps.is_empty() => format!("a break of {steps}, {rule}"),
        (Some(rule), _) => format!("{order}, one {} {rule}", if is_jingle { "jingle" } else { "insert" }),
    }
}

/// `None` for a playlist of songs.
pub(super) fn insert_rule(settings: &PlaylistSettings) -> Option<String> {
    let minutes =
        settings.jingle_at_minute.map_or_else(|| settings.insert_at_minutes.clone(), |it| vec![it.to_string()]);
    let rule = if settings.jingle_every_songs() > 0 {
        format!("after {}", plural(settings.jingle_every_songs() as usize, "song"))
    } else if !minutes.is_empty() {
        format!("at {} {} of each hour", if minutes.len() == 1 { "minute" } else { "minutes" }, minutes.join(", "))
    } else if let Some(ms) = settings.insert_every_ms {
        format!("every {}", duration::show(Duration::from_millis(ms.into())))
    } else if !settings.insert_at_times.is_empty() {
        format!("at {}", settings.insert_at_times.join(", "))
    } else {
        settings.insert_in_clocks().then(|| "where a clock lists it".to_owned())?
    };
    Some(if settings.on_time() { rule + ", on the second" } else { rule })
}

/// Empty if the playlist selects all tracks of its folders.
pub(super) fn selection(settings: &PlaylistSettings) -> String {
    let age = |age_s: u32| duration::show(Duration::from_secs(age_s.into()));
    let years = |years: &str| match years.split_once('-') {
        Some(("", last)) => format!("up to {last}"),
        Some((first, "")) => format!("from {first} on"),
        _ => format!("of {years}"),
    };
    joined([
        (!settings.genres.is_empty()).then(|| format!("genre {}", settings.genres.join(" or "))),
        (!settings.artists.is_empty()).then(|| format!("by {}", settings.artists.join(" or "))),
        settings.years.as_deref().map(years),
        settings.newer_than_s.map(|age_s| format!("uploaded in the last {}", age(age_s))),
        settings.older_than_s.map(|age_s| format!("uploaded at least {} ago", age(age_s))),
    ])
}

/// Empty if the playlist is always due.
pub(super) fn times(settings: &PlaylistSettings) -> String {
    let dates = match (&settings.first_date, &settings.last_date) {
        (Some(first), Some(last)) if first == last => Some(format!("on {first}")),
        (Some(first), Some(last)) => Some(format!("from {first} through {last}")),
        (Some(first), None) => Some(format!("from {first}")),
        (None, last) => last.as_ref().map(|last| format!("through {last}")),
    };
    joined(merged_slots(&settings.slots).into_iter().map(Some).chain([dates]))
}

/// Writes the slots of consecutive days as people type them: `Mon-Fri 06:00-10:00`.
fn merged_slots(slots: &[String]) -> Vec<String> {
    let (mut runs, mut others) = (Vec::<(usize, usize, &str)>::new(), Vec::new());
    for slot in slots {
        let (name, hours) = slot.split_once(' ').unwrap_or_default();
        // A slot of several days has a second weekday.
        let Some(day) = WEEKDAYS.iter().position(|it| *it == name).filter(|_| !hours.contains(' ')) else {
            others.push(slot.clone());
            continue;
        };
        match runs.iter_mut().find(|(_, last, known)| *known == hours && last + 1 == day) {
            Some((_, last, _)) => *last = day,
            None => runs.push((day, day, hours)),
        }
    }
    let text = |(first, last, hours): (usize, usize, &str)| match last - first {
        0 => format!("{} {hours}", WEEKDAYS[first]),
        6 => format!("daily {hours}"),
        _ => format!("{}-{} {hours}", WEEKDAYS[first], WEEKDAYS[last]),
    };
    runs.into_iter().map(text).chain(others).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, from_value, json};

    use super::*;

    #[test]
    fn rules_are_described_in_plain_words() {
        let described = |settings: Value| {
            let settings: PlaylistSettings = from_value(settings).unwrap();
            format!("{}|{}|{}", order(&settings), selection(&settings), times(&settings))
        };
        let daily = WEEKDAYS.map(|day| format!("{day} 06:00-22:00"));
        let slots = ["Mon 06:00-10:00", "Mon 16:00-18:00", "Tue 06:00-10:00", "Thu 06:00-10:00", "Fri 22:00-Sun 06:00"];
        for (settings, expected) in [
            (
                json!({"clock": ["id", "hits"], "slots": slots}),
                "a clock of id, hits||Mon-Tue 06:00-10:00, Mon 16:00-18:00, Thu 06:00-10:00, Fri 22:00-Sun 06:00",
            ),
            (
                json!({"clock": ["a", "b"], "insert_at_minutes": ["20", "50"], "last_date": "2027-03-31"}),
                "a break of a, b, at minutes 20, 50 of each hour||through 2027-03-31",
            ),
            (
                json!({"insert_every_ms": 3_600_000, "on_time": true, "slots": daily}),
                "in order, one insert every 1 h, on the second||daily 06:00-22:00",
            ),
            (json!({"insert_in_clocks": true}), "in order, one insert where a clock lists it||"),
            (
                json!({"shuffle": true, "genres": ["Pop", "Rock"], "years": "-1979", "newer_than_s": 86_400}),
                "shuffled|genre Pop or Rock, up to 1979, uploaded in the last 1 d|",
            ),
        ] {
            assert_eq!(described(settings), expected);
        }
    }
}
