//! Text output of `queue`.

use autoradio_proto::admin::{QueueEntry, QueueReply};
use autoradio_text::{sanitize, shell};

use crate::base::{
    calendar::Calendar,
    output::{
        OutputStyle,
        table::{Column, table},
        units::playing_time,
    },
};

/// Such as `Anna - One`.
pub(crate) fn song(artist: &str, title: &str) -> String {
    let separator = if artist.is_empty() || title.is_empty() { "" } else { " - " };
    format!("{artist}{separator}{title}")
}

pub(crate) fn queue(mount: &str, queue: &QueueReply, calendar: &Calendar, style: OutputStyle) -> String {
    entries(mount, queue, style) + &waiting(queue, calendar, style)
}

/// The pins and the listeners' requests, which may lie beyond the upcoming entries.
fn waiting(queue: &QueueReply, calendar: &Calendar, style: OutputStyle) -> String {
    let mut out = String::new();
    let pins = queue.pins.iter().map(|it| {
        let starts = if it.on_time { "on the second" } else { "after the song" };
        vec![calendar.local(it.time_ms), it.id.clone(), starts.into(), song(&it.artist, &it.title)]
    });
    if !queue.pins.is_empty() {
        let columns = [
            ("PINNED TO", Column::Text),
            ("ENTRY", Column::Text),
            ("STARTS", Column::Text),
            ("SONG", Column::Truncated),
        ];
        out += &format!("\n{}", table(style, &columns, pins.collect()));
    }
    let requests = queue.listener_requests.iter();
    let requests = requests.map(|it| vec![calendar.local(it.time_ms), it.id.clone(), song(&it.artist, &it.title)]);
    if !queue.listener_requests.is_empty() {
        let columns = [("REQUESTED AT", Column::Text), ("ENTRY", Column::Text), ("SONG", Column::Truncated)];
        out += &format!("\n{}", table(style, &columns, requests.collect()));
    }
    out
}

fn entries(mount: &str, queue: &QueueReply, style: OutputStyle) -> String {
    let (name, word) = (sanitize::line(mount), shell::quote(mount));
    if queue.current.is_none() && queue.upcoming.is_empty() {
        return format!(
            "{name} has no tracks to play. To choose some: radioctl edit-mount {word} --add-playlist NAME\n"
        );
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
        let note = match entry.kind.as_str() {
            "insert" => "(insert)",
            "pin" => "(pinned)",
            "request" => "(request)",
            "file" => "(show)",
            _ if entry.playlist.is_empty() => "(added)",
            _ => "",
        };
        let playlist = format!("{} {note}", entry.playlist).trim().to_owned();
        let song = song(&entry.artist, &entry.title);
        vec![position, entry.id.clone(), starts, playing_time(entry.length_ms), song, playlist]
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
    use autoradio_proto::admin::{ListenerRequestInfo, PinInfo};

    use super::*;
    use crate::base::calendar::tests::berlin;

    #[test]
    fn pins_and_requests_follow_with_their_local_times() {
        let time_ms = berlin().parse_future_ms("2027-01-05 18:00").unwrap();
        let pins =
            vec![PinInfo { id: "0000000a".into(), title: "One".into(), time_ms, on_time: true, ..Default::default() }];
        let request = ListenerRequestInfo { id: "0000000b".into(), title: "Two".into(), time_ms, ..Default::default() };
        let reply = QueueReply { pins, listener_requests: vec![request], ..QueueReply::default() };
        let text = queue("/a", &reply, &berlin(), OutputStyle::default());
        assert!(text.contains("2027-01-05 18:00:00  0000000a  on the second  One\n"), "{text}");
        assert!(text.ends_with("2027-01-05 18:00:00  0000000b  Two\n"), "{text}");
    }

    #[test]
    fn on_air_waiting_and_empty() {
        let entry = |id: u32, artist: &str, playlist: &str, starts_in_ms| QueueEntry {
            id: format!("{id:08x}"),
            artist: artist.into(),
            title: "One".into(),
            playlist: playlist.into(),
            kind: if playlist == "ids" { "insert" } else { "rotation" }.into(),
            length_ms: 185_000,
            starts_in_ms,
            ..QueueEntry::default()
        };
        let upcoming = vec![entry(2, "Ben\u{1b}[2J", "", 120_000), entry(3, "", "ids", 303_000)];
        let waiting = QueueReply { upcoming, ..QueueReply::default() };
        let on_air =
            QueueReply { is_on_air: true, current: Some(entry(1, "Anna", "night", -63_000)), ..waiting.clone() };
        let texts = [on_air, waiting, QueueReply::default()]
            .map(|it| queue("/live.mp3", &it, &berlin(), OutputStyle::default()));
        insta::assert_snapshot!(texts.join("\n"));
    }
}
