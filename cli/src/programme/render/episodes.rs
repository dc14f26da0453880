//! Text output of the `episode` commands.

use autoradio_proto::admin::{EpisodeInfo, UploadInfo};
use autoradio_text::{sanitize, size};
use jiff::Timestamp;

use crate::base::output::{
    OutputStyle,
    table::{Column, pairs, table},
};

/// A position or a length, in the form that `episode trim` accepts.
fn clock(ms: u64) -> String {
    match (ms / 3_600_000, ms / 60_000 % 60, ms / 1_000 % 60) {
        (0, minutes, seconds) => format!("{minutes}:{seconds:02}"),
        (hours, minutes, seconds) => format!("{hours}:{minutes:02}:{seconds:02}"),
    }
}

fn utc(time_ms: u64) -> String {
    let time = i64::try_from(time_ms).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok());
    time.map(|time| time.strftime("%Y-%m-%d %H:%M UTC").to_string()).unwrap_or_default()
}

pub(crate) fn episodes(episodes: &[EpisodeInfo], style: OutputStyle) -> String {
    if episodes.is_empty() {
        return "No episodes. A broadcast becomes one if its mount is recorded, or its show is published or repeated.\n\
                To upload one: radioctl episode add MOUNT SHOW FILE\n".into();
    }
    let columns = [
        ("MOUNT", Column::Text),
        ("SHOW", Column::Truncated),
        ("EPISODE", Column::Text),
        ("LENGTH", Column::Text),
        ("STATE", Column::Text),
        ("TITLE", Column::Truncated),
    ];
    let row = |it: &EpisodeInfo| {
        vec![
            it.mount.clone(),
            it.show_name.clone(),
            it.id.clone(),
            clock(it.length_ms),
            it.state.clone(),
            it.title.clone(),
        ]
    };
    table(style, &columns, episodes.iter().map(row).collect())
}

/// The output of `episode info`, and of each change.
pub(crate) fn episode(it: &EpisodeInfo) -> String {
    let state = match it.state.as_str() {
        "public" if it.expires_ms == 0 => format!("public since {}", utc(it.start_ms)),
        "public" => format!("public until {}", utc(it.expires_ms)),
        "scheduled" => format!("public from {}", utc(it.start_ms)),
        "private" => "private, because the show is not published".into(),
        other => other.into(),
    };
    let source = match it.source.as_str() {
        "fallback" => "what played instead, because the show's own audio was missing",
        "replacement" | "upload" => "an uploaded file",
        _ => "the broadcast",
    };
    let stored = match it.kept_until_ms {
        Some(ms) => format!("until {}", utc(ms)),
        None if it.source == "upload" => "until it is deleted".into(),
        None => "while a repeat needs it".into(),
    };
    let number = |number: Option<u32>| number.map(|it| it.to_string()).unwrap_or_default();
    let mut rows = vec![
        ("mount", it.mount.clone()),
        ("show", it.show_name.clone()),
        ("episode", it.id.clone()),
        ("description", it.description.replace('\n', " ")),
        ("state", state),
        ("audio", format!("{}, {}, {}", clock(it.length_ms), size::show(it.bytes), it.content_type)),
        ("source", source.into()),
        ("stored", stored),
        ("season", number(it.season)),
        ("number", number(it.number)),
        ("cover", if it.has_cover { "its own" } else { "" }.into()),
        ("guid", it.guid.clone()),
    ];
    if (it.trim_start_ms, it.trim_end_ms) != (0, it.untrimmed_length_ms) {
        let [start, end, whole] = [it.trim_start_ms, it.trim_end_ms, it.untrimmed_length_ms].map(clock);
        rows.push(("trimmed", format!("{start} to {end} of {whole}")));
    }
    rows.extend(
        it.chapters.iter().map(|chapter| ("chapter", format!("{}  {}", clock(chapter.start_ms), chapter.title))),
    );
    rows.retain(|(_, value)| !value.is_empty());
    format!("{}\n{}", sanitize::line(&it.title), pairs(&rows))
}

pub(crate) fn uploads(uploads: &[UploadInfo], timezone: &str, style: OutputStyle) -> String {
    if uploads.is_empty() {
        return "No uploaded files. To upload one: radioctl episode upload MOUNT SHOW DATE FILE\n".into();
    }
    let columns = [
        ("MOUNT", Column::Text),
        ("SHOW", Column::Truncated),
        ("BROADCAST", Column::Text),
        ("LENGTH", Column::Text),
        ("FILE", Column::Truncated),
    ];
    let row = |it: &UploadInfo| {
        let start = it.regular_start.replace('T', " ") + if it.end_ms == 0 { " (not scheduled)" } else { "" };
        vec![it.mount.clone(), it.show_name.clone(), start, clock(it.length_ms), it.name.clone()]
    };
    table(style, &columns, uploads.iter().map(row).collect()) + &format!("Times are in {}.\n", sanitize::line(timezone))
}

pub(crate) fn upload(verb: &str, it: &UploadInfo) -> String {
    let (length, start) = (clock(it.length_ms), it.regular_start.replace('T', " "));
    sanitize::line(&format!("{verb} {} ({length}) for {} on {start}.", it.name, it.show_name)) + "\n"
}
