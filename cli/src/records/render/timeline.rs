//! A mount's timeline, and its months on air.

use autoradio_text::sanitize;

use super::history::length;
use crate::{
    base::{
        calendar::Calendar,
        output::{
            OutputStyle,
            table::{
                Column::{Number, Text},
                table,
            },
        },
    },
    records::history::{AirTime, Months, Timeline, TimelineEntry},
};

fn rounded(seconds: f64) -> String {
    length(seconds.ceil() as u64)
}

/// Rounds down, so that only a period without any outage shows 100 %.
fn share(time: &AirTime) -> String {
    time.on_air_share.map_or_else(|| "-".into(), |share| format!("{:.2} %", (share * 10_000.0).floor() / 100.0))
}

/// The kind of an entry, and its details.
fn describe(entry: &TimelineEntry) -> (&str, String) {
    let mut details: Vec<_> = entry.name.iter().cloned().collect();
    details.extend((!entry.playlists.is_empty()).then(|| entry.playlists.join(", ")));
    details.extend(entry.show.iter().map(|show| format!("show {show}")));
    if entry.titles == 0 && matches!(entry.kind.as_str(), "dj" | "encoder" | "relay") {
        details.push("on air without titles".into());
    }
    details.extend((!entry.causes.is_empty()).then(|| entry.causes.join(", then ")));
    let kind = match entry.kind.as_str() {
        "silence" => "SILENCE",
        "off_air" => "OFF AIR",
        "idle" => "nothing due",
        "dj" => "DJ",
        other => other,
    };
    (kind, details.join("; "))
}

pub(crate) fn timeline(timeline: &Timeline, calendar: &Calendar, style: OutputStyle) -> String {
    let (mount, total) = (sanitize::line(&timeline.mount), &timeline.total);
    if timeline.entries.is_empty() {
        return format!("The history has no records of {mount} from {} until {}.\n", timeline.from, timeline.until);
    }
    let entries = timeline.entries.iter().map(|entry| {
        let ((kind, details), more) = (describe(entry), if entry.began_earlier || entry.continues { "+" } else { "" });
        (entry.from_ms, format!("{}{more}", rounded(entry.length_s)), kind, details)
    });
    let alerts = timeline.alerts.iter().map(|alert| {
        let failure = if alert.is_delivered { "" } else { " (not delivered)" };
        let lasted = length(alert.until_ms.saturating_sub(alert.from_ms) / 1_000);
        (alert.from_ms, lasted, "alert", format!("{}{failure}", alert.title))
    });
    let changes = timeline.changes.iter().map(|change| {
        (change.at_ms, String::new(), "change", format!("{} {}, by {}", change.action, change.target, change.who))
    });
    let mut rows: Vec<_> = entries.chain(alerts).chain(changes).collect();
    rows.sort_by_key(|(time_ms, ..)| *time_ms);
    let rows =
        rows.into_iter().map(|(ms, lasted, kind, details)| vec![calendar.local(ms), lasted, kind.into(), details]);
    let mut text =
        table(style, &[("TIME", Text), ("LENGTH", Number), ("WHAT", Text), ("DETAILS", Text)], rows.collect());
    text += &format!("\nOn air: {}. Outages: {}", share(total), total.outages);
    if total.outages > 0 {
        text += &format!(", {} in all", rounded(total.outage_s));
    }
    if total.unknown_s > 0.0 {
        text += &format!(". Unknown: {}", rounded(total.unknown_s));
    }
    text += ".\n";
    if let Some(last) = timeline.entries.iter().filter(|it| it.recording.is_some()).max_by_key(|it| it.is_outage) {
        let (what, margin_ms) = if last.is_outage { ("start of the last outage", 30_000) } else { ("last entry", 0) };
        text += &format!(
            "-o csv and -o json link to each recording. To hear the {what}:\n  \
            radioctl recording get {} --from {} --duration 5m > FILE\n",
            autoradio_text::shell::quote(&mount),
            calendar.rfc3339(last.from_ms.saturating_sub(margin_ms))
        );
    }
    text
}

pub(crate) fn months_on_air(months: &Months, style: OutputStyle) -> String {
    if months.months.is_empty() {
        return format!("The history has no records of {} in that time.\n", sanitize::line(&months.mount));
    }
    let row = |time: &AirTime| {
        let mut cells = vec![time.month.clone().unwrap_or_default(), share(time), time.outages.to_string()];
        cells.extend([time.outage_s, time.unknown_s, time.fallback_s, time.idle_s].map(rounded));
        cells
    };
    let mut columns = vec![("MONTH", Text)];
    columns.extend(["ON AIR", "OUTAGES", "OUTAGE TIME", "UNKNOWN", "FALLBACK", "NOTHING DUE"].map(|it| (it, Number)));
    table(style, &columns, months.months.iter().map(row).collect())
}

#[cfg(test)]
mod tests {
    use autoradio_proto::admin as wire;

    use super::*;
    use crate::base::calendar::tests::berlin;

    #[test]
    fn dj_without_titles_differs_from_an_outage_and_the_share_is_rounded_down() {
        let entry = |kind: &str| wire::TimelineEntry { kind: kind.into(), until_ms: 1_000, ..Default::default() };
        let outage = wire::TimelineEntry { causes: vec!["a".into(), "b".into()], ..entry("off_air") };
        let entries = vec![wire::TimelineEntry { name: "anna".into(), ..entry("dj") }, outage];
        let total = Some(wire::AirTime { on_air_share: Some(0.999_999), ..Default::default() });
        let replies = vec![wire::TimelineReply { entries, total, ..Default::default() }];
        let found = Timeline::new(&wire::TimelineRequest::default(), replies, &berlin()).unwrap();
        assert_eq!(describe(&found.entries[0]), ("DJ", "anna; on air without titles".into()));
        assert_eq!(describe(&found.entries[1]), ("OFF AIR", "a, then b".into()));
        assert_eq!(share(&found.total), "99.99 %");
    }
}
