//! Text output of `queue`.

use autoradio_proto::admin::{QueueEntry, QueueReply};
use autoradio_text::shell;

use super::{
    OutputStyle,
    table::{Column, table},
    units::playing_time,
};
use crate::sanitize;

/// Such as `Anna - One`.
pub(crate) fn song(QueueEntry { artist, title, .. }: &QueueEntry) -> String {
    let separator = if artist.is_empty() || title.is_empty() { "" } else { " - " };
    format!("{artist}{separator}{title}")
}

pub(crate) fn queue(mount: &str, queue: &QueueReply, style: OutputStyle) -> String {
    let (name, word) = (sanitize::line(mount), shell::quote(mount));
    if queue.current.is_none() && queue.upcoming.is_empty() {
        return format!("{name} has no tracks to play. To choose some: radioctl edit-mount {word} --playlist NAME\n");
    }
    let columns = [
        ("#", Column::Number),
        ("ENTRY", Column::Text),
        ("STARTS", Column::Number),
        ("LENGTH", Column::Number),
        ("SONG", Column::Truncated),
        ("PLAYLIST", Column::Truncated),
    ];
    let row = |position: String, entry: &QueueEntry| {
        let time = playing_time(entry.starts_in_ms.unsigned_abs());
        let starts = if entry.starts_in_ms < 0 { format!("{time} ago") } else { format!("in {time}") };
        let playlist = match (entry.playlist.as_str(), entry.is_jingle) {
            ("", _) => "(added)".into(),
            (playlist, true) => format!("{playlist} (jingle)"),
            (playlist, false) => playlist.into(),
        };
        vec![position, entry.id.clone(), starts, playing_time(entry.length_ms), song(entry), playlist]
    };
    let upcoming = queue.upcoming.iter().zip(1_u32..).map(|(entry, position)| row(position.to_string(), entry));
    let rows = queue.current.iter().map(|entry| row("now".into(), entry)).chain(upcoming);
    let mut out = table(style, &columns, rows.collect());
    if !queue.is_on_air {
        out += &format!("The queue waits, because the playlists are not on air. See radioctl show-mount {word}\n");
    }
    for warning in &queue.warnings {
        out += &format!("Warning: {}\n", sanitize::line(warning));
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn on_air_waiting_and_empty() {
        let entry = |id: u32, artist: &str, playlist: &str, starts_in_ms| QueueEntry {
            id: format!("{id:08x}"),
            artist: artist.into(),
            title: "One".into(),
            playlist: playlist.into(),
            is_jingle: playlist == "ids",
            length_ms: 185_000,
            starts_in_ms,
            ..QueueEntry::default()
        };
        let upcoming = vec![entry(2, "Ben\u{1b}[2J", "", 120_000), entry(3, "", "ids", 303_000)];
        let waiting = QueueReply { upcoming, ..QueueReply::default() };
        let on_air =
            QueueReply { is_on_air: true, current: Some(entry(1, "Anna", "night", -63_000)), ..waiting.clone() };
        let texts = [on_air, waiting, QueueReply::default()].map(|it| queue("/live.mp3", &it, OutputStyle::default()));
        insta::assert_snapshot!(texts.join("\n"));
    }
}
