//! Selects the settings for a bug report. Free text is hidden unless its setting is listed here, so that a new setting
//! cannot leak a secret.

use autoradio_settings::{Kind, Setting, TABLES};
use autoradio_text::redact::HIDDEN;
use toml::{Table, Value};

/// Text that names an item of the station, a time or a format.
const SHOWN: [&str; 24] = [
    "at",
    "charset",
    "clock",
    "codec",
    "crossfade",
    "dj",
    "fallback",
    "first-date",
    "folder",
    "from",
    "insert-at-minutes",
    "insert-at-times",
    "intro",
    "last-date",
    "mount",
    "playlist",
    "playout-format",
    "repeat-of",
    "runs",
    "slot",
    "source",
    "until",
    "variants",
    "year",
];
/// Of these settings, the scrubber keeps the URL's origin.
const URLS: [&str; 4] = ["auth-remove-url", "auth-url", "relay", "url"];

/// Formats the file of `radioctl export` without its free text.
pub(super) fn without_free_text(mut file: Table) -> String {
    // These name people, or have a part of their own in the report.
    file.retain(|key, _| !["users", "bans", "dns", "cluster"].contains(&key));
    for mount in file.iter_mut().filter(|(key, _)| key.starts_with('/')).filter_map(|(_, it)| it.as_table_mut()) {
        mount.remove("listeners");
    }
    hide_in(file).to_string()
}

fn hide_in(table: Table) -> Table {
    table.into_iter().map(|(name, value)| (name.clone(), hide(&name, value))).collect()
}

fn hide(name: &str, value: Value) -> Value {
    match value {
        Value::Table(table) => hide_in(table).into(),
        Value::Array(items) => {
            let items: Vec<_> = items.into_iter().map(|item| hide(name, item)).collect();
            let is_all_hidden = items.len() > 1 && items.iter().all(|item| item.as_str() == Some(HIDDEN));
            if is_all_hidden { format!("({} hidden)", items.len()).into() } else { items.into() }
        }
        Value::String(text) if !is_shown(name, &text) => HIDDEN.into(),
        other => other,
    }
}

fn is_shown(name: &str, text: &str) -> bool {
    let is_url = text.contains("://") && !text.contains(char::is_whitespace);
    let kinds: Vec<_> = TABLES.iter().flat_map(|(_, table)| kinds_of(name, table)).collect();
    let is_free_text =
        |kind: &&Kind| matches!(kind, Kind::Text(_) | Kind::Paragraph | Kind::List(..) | Kind::Items(..));
    SHOWN.contains(&name) || (URLS.contains(&name) && is_url) || (!kinds.is_empty() && !kinds.iter().any(is_free_text))
}

/// The kinds of all settings with this name, including the members of groups.
fn kinds_of(name: &str, table: &'static [Setting]) -> Vec<&'static Kind> {
    let of_one = |setting: &'static Setting| match &setting.kind {
        Kind::Group(members) | Kind::Section(members) => kinds_of(name, members),
        kind if setting.name == name => vec![kind],
        _ => Vec::new(),
    };
    table.iter().flat_map(of_one).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_text_that_is_known_to_be_harmless_is_kept() {
        let file = r#"
            alerts = [{ to = "-100123", delay = "1m" }]
            playlists.all.track = ["a.mp3", "b.mp3"]
            ["/live.mp3"]
            hold = "90s"
            hidden = true
            fallback = ["/night.mp3"]
            relay = ["http://a.test/1"]
            url = "call 555 0100"
            auth-header = "x-key: s3cret"
            description = "the door's code is 1234"
            setting-of-a-later-release = "s3cret"
        "#;
        let expected = r#"
            alerts = [{ to = "(hidden)", delay = "1m" }]
            playlists.all.track = "(2 hidden)"
            ["/live.mp3"]
            hold = "90s"
            hidden = true
            fallback = ["/night.mp3"]
            relay = ["http://a.test/1"]
            url = "(hidden)"
            auth-header = "(hidden)"
            description = "(hidden)"
            setting-of-a-later-release = "(hidden)"
        "#;
        assert_eq!(hide_in(file.parse().unwrap()), expected.parse().unwrap());
    }

    #[test]
    fn listed_settings_exist() {
        // A playlist's folders are its content, and not a setting.
        for name in SHOWN.iter().chain(&URLS).filter(|name| **name != "folder") {
            assert!(TABLES.iter().any(|(_, table)| !kinds_of(name, table).is_empty()), "{name}");
        }
    }
}
