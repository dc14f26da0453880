//! Text output of the `show` commands.

use std::time::Duration;

use autoradio_proto::admin::{BroadcastInfo, ShowInfo, ShowSettings};
use autoradio_text::sanitize;
use jiff::civil::DateTime;

use crate::base::{
    duration,
    output::{
        OutputStyle,
        settings::other_rows,
        table::{Column, pairs, table},
    },
};

pub(crate) fn shows(shows: &[ShowInfo], timezone: &str, style: OutputStyle) -> String {
    if shows.is_empty() {
        return "No shows. To create one: radioctl show create MOUNT NAME --slot \"Tue 20:00-22:00\"\n".into();
    }
    let columns = [
        ("MOUNT", Column::Text),
        ("SHOW", Column::Truncated),
        ("WHEN", Column::Truncated),
        ("PLAYS", Column::Truncated),
        ("NEXT", Column::Text),
    ];
    let row = |show: &ShowInfo| {
        let settings = show.settings.clone().unwrap_or_default();
        let next = show.next.as_ref().map(|next| local(&next.start, "%a %Y-%m-%d %H:%M")).unwrap_or_default();
        vec![show.mount.clone(), settings.name().into(), when(&settings), content(&settings), next]
    };
    table(style, &columns, shows.iter().map(row).collect()) + &zone_note(timezone)
}

/// The output of `show week`.
pub(crate) fn broadcasts(broadcasts: &[BroadcastInfo], timezone: &str, style: OutputStyle) -> String {
    if broadcasts.is_empty() {
        return "No broadcasts on these days.\n".into();
    }
    let columns = [("TIME", Column::Text), ("SHOW", Column::Truncated), ("NOTE", Column::Truncated)];
    let row = |it: &BroadcastInfo| vec![period(it), it.show_name.clone(), notes(it)];
    table(style, &columns, broadcasts.iter().map(row).collect()) + &zone_note(timezone)
}

/// The output of `show info`, and of each change.
pub(crate) fn show_details(show: &ShowInfo) -> String {
    let settings = show.settings.clone().unwrap_or_default();
    let broadcast = |it: &BroadcastInfo| format!("{}  {}", period(it), notes(it)).trim_end().to_owned();
    let ways = [(settings.listen_again(), "listen again"), (settings.podcast(), "podcast")];
    let ways: Vec<_> = ways.into_iter().filter_map(|(is_on, way)| is_on.then_some(way)).collect();
    let expiry = duration::show(Duration::from_secs(settings.expire_s().into()));
    let mut rows = vec![
        ("mount", show.mount.clone()),
        ("id", show.id.clone()),
        ("description", settings.description().replace('\n', " ")),
        ("cover", settings.cover().into()),
        ("when", when(&settings)),
        ("plays", content(&settings)),
        ("inserts", settings.inserts.map(|has_them| if has_them { "yes" } else { "no" }).unwrap_or_default().into()),
        ("starts", if settings.finish_track() { "after playout's track".into() } else { String::new() }),
        ("next", show.next.as_ref().map_or_else(|| "none".into(), broadcast)),
    ];
    rows.extend(show.changes.iter().map(|it| ("exception", broadcast(it))));
    rows.extend([
        ("published", if ways.is_empty() { "no".into() } else { format!("{}, for {expiry}", ways.join(" and ")) }),
        ("feed", show.feed_path.clone()),
    ]);
    let described = "name description cover dj finish-track slot runs from until playlist relay relay-allow-private \
                     repeat-of track inserts listen-again podcast expire";
    rows.extend(other_rows(&settings, described));
    rows.extend(show.feed_problems.iter().map(|problem| ("feed problem", problem.clone())));
    rows.retain(|(_, value)| !value.is_empty());
    format!("{}\n{}", sanitize::line(settings.name()), pairs(&rows))
}

fn zone_note(timezone: &str) -> String {
    format!("Times are in {}.\n", sanitize::line(timezone))
}

fn local(time: &str, format: &str) -> String {
    time.parse::<DateTime>().map_or_else(|_| time.to_owned(), |time| time.strftime(format).to_string())
}

fn period(broadcast: &BroadcastInfo) -> String {
    let is_long = broadcast.end_ms.saturating_sub(broadcast.start_ms) >= 86_400_000;
    let end = local(&broadcast.end, if is_long { "%a %H:%M" } else { "%H:%M" });
    format!("{}-{end}", local(&broadcast.start, "%a %Y-%m-%d %H:%M"))
}

fn notes(broadcast: &BroadcastInfo) -> String {
    let state = match broadcast.state.as_str() {
        "regular" => None,
        "moved" => Some(format!("moved from {}", local(&broadcast.regular_start, "%a %Y-%m-%d %H:%M"))),
        other => Some(other.to_owned()),
    };
    let overlap = (!broadcast.loses_to.is_empty()).then(|| format!("gives way to {}", broadcast.loses_to.join(", ")));
    let upload = broadcast.has_upload.then(|| "a file is uploaded".to_owned());
    [state, overlap, upload].into_iter().flatten().collect::<Vec<_>>().join("; ")
}

fn when(settings: &ShowSettings) -> String {
    let (slots, from) = (settings.slots.join(", "), settings.from());
    let until = settings.until.as_ref().map(|date| format!(", until {date}")).unwrap_or_default();
    match settings.runs() {
        "weekly" => format!("{slots}{until}"),
        "every-second-week" => format!("{slots}, every second week from {from}{until}"),
        "once" if settings.slots.len() == 1 && slots.starts_with(&local(from, "%a")) => {
            slots.replacen(' ', &format!(" {from} "), 1) + ", once"
        }
        "once" => format!("{slots}, once in the week from {from}"),
        nth => format!("{nth} {slots} of each month{until}"),
    }
}

fn content(settings: &ShowSettings) -> String {
    let parts = [
        (!settings.djs.is_empty()).then(|| format!("DJ {}", settings.djs.join(", "))),
        settings.playlist.as_ref().map(|name| format!("playlist {name}")),
        settings.track.as_ref().map(|id| format!("track {id}")),
        (!settings.relay_urls.is_empty()).then(|| format!("relay {}", settings.relay_urls.join(" "))),
        settings.repeat_of.as_ref().map(|name| format!("repeat of {name}")),
    ];
    let parts: Vec<_> = parts.into_iter().flatten().collect();
    if parts.is_empty() { "uploaded files".into() } else { parts.join(", otherwise ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_name_the_times_the_content_and_the_exceptions() {
        let settings = r#"{"name": "Jazz\u001b", "slots": ["Tue 20:00-22:00"], "runs": "last", "djs": ["anna"],
            "playlist": "jazz", "podcast": true, "expire_s": 86400}"#;
        let (start, end) = ("2027-01-27T23:00".into(), "2027-01-28T01:00".into());
        let (regular_start, state, loses_to) = ("2027-01-26T20:00".into(), "moved".into(), vec!["Gala".into()]);
        let moved = BroadcastInfo { regular_start, start, end, state, loses_to, ..BroadcastInfo::default() };
        let show = ShowInfo { settings: serde_json::from_str(settings).ok(), next: Some(moved), ..ShowInfo::default() };
        let text = show_details(&show);
        for expected in [
            "Jazz\u{fffd}\n",
            "last Tue 20:00-22:00 of each month",
            "DJ anna, otherwise playlist jazz",
            "Wed 2027-01-27 23:00-01:00  moved from Tue 2027-01-26 20:00; gives way to Gala",
            "podcast, for ",
        ] {
            assert!(text.contains(expected), "{expected}\n{text}");
        }
    }
}
