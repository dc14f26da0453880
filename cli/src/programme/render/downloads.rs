//! Text output of the `download` commands.

use std::time::Duration;

use autoradio_proto::admin::{DownloadInfo, DownloadSettings};
use autoradio_text::sanitize;

use crate::base::{
    calendar::Calendar,
    duration,
    output::{
        OutputStyle,
        settings::other_rows,
        table::{Column, pairs, table},
    },
};

pub(crate) fn downloads(downloads: &[DownloadInfo], calendar: &Calendar, style: OutputStyle) -> String {
    if downloads.is_empty() {
        return "No downloads. To add one: radioctl download add News/latest.mp3 URL\n".into();
    }
    let columns = [
        ("TRACK", Column::Text),
        ("STATE", Column::Text),
        ("PUBLISHED", Column::Text),
        ("CHECKED", Column::Truncated),
        ("URL", Column::Truncated),
    ];
    let (mut rows, mut errors) = (Vec::new(), String::new());
    for download in downloads {
        let settings = download.settings.clone().unwrap_or_default();
        let name = match download.mount.as_str() {
            "" => settings.path().to_owned(),
            mount => format!("{} of {mount}", settings.path()),
        };
        if !download.error.is_empty() {
            errors += &(sanitize::line(&format!("The last check of {name} failed: {}", download.error)) + "\n");
        }
        let published = download.published_ms.map(|time_ms| calendar.local(time_ms)).unwrap_or_default();
        rows.push(vec![name, download.state.clone(), published, schedule(&settings), settings.url().into()]);
    }
    table(style, &columns, rows) + &errors
}

/// The output of `download add`, `edit` and `run`.
pub(crate) fn download(download: &DownloadInfo, calendar: &Calendar) -> String {
    let settings = download.settings.clone().unwrap_or_default();
    let time = |time_ms: Option<u64>| time_ms.map(|time_ms| calendar.local(time_ms)).unwrap_or_default();
    let mut rows = vec![
        ("id", download.id.clone()),
        ("belongs to", download.mount.clone()),
        ("url", settings.url().into()),
        ("checked", schedule(&settings)),
    ];
    rows.extend(other_rows(&settings, "path url every at"));
    rows.extend([
        ("state", download.state.clone()),
        ("published", time(download.published_ms)),
        ("fetched", time(download.fetched_ms)),
        ("stale from", time(download.expires_ms)),
        ("error", download.error.clone()),
    ]);
    rows.retain(|(_, value)| !value.is_empty());
    format!("{}\n{}", sanitize::line(settings.path()), pairs(&rows))
}

fn schedule(settings: &DownloadSettings) -> String {
    let every =
        settings.every_s.map(|every_s| format!("every {}", duration::show(Duration::from_secs(every_s.into()))));
    let at = (!settings.at.is_empty()).then(|| format!("at {}", settings.at.join(", ")));
    every.into_iter().chain(at).collect::<Vec<_>>().join(" and ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::base::calendar::tests::berlin;

    #[test]
    fn schedule_age_and_error_are_shown() {
        let (calendar, settings) = (berlin(), r#"{"path": "News/a.mp3", "every_s": 900, "at": ["05:50"]}"#);
        let stale = DownloadInfo {
            settings: serde_json::from_str(settings).ok(),
            state: "stale".into(),
            published_ms: calendar.parse_ms("yesterday 14:00").ok(),
            error: "404\u{1b}".into(),
            ..DownloadInfo::default()
        };
        for text in [download(&stale, &calendar), downloads(&[stale], &calendar, OutputStyle::default())] {
            for expected in ["News/a.mp3", "stale", "every 15 min and at 05:50", "2026-12-26 14:00:00", "404\u{fffd}"] {
                assert!(text.contains(expected), "{expected}\n{text}");
            }
        }
    }
}
