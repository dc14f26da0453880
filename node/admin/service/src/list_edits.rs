//! Adds and removes single playlists and fallbacks of a mount. No IO.

use autoradio_machine::Mount;
use autoradio_proto::admin::{ListEdit, MountSettings};
use autoradio_settings::Resource;
use autoradio_text::{InvalidValue, invalid};

/// This fallback never fails, so no other plays after it.
const SILENCE: &str = "silence";

/// Turns the edits of the playlists and the fallbacks into whole lists in `settings`, or into names in `clear`.
pub(crate) fn resolve(
    mount: &Mount,
    [playlist, fallback]: [Option<&ListEdit>; 2],
    settings: &mut MountSettings,
    clear: &mut Vec<String>,
) -> Result<(), InvalidValue> {
    if let Some(edit) = playlist {
        settings.playlist = edited("playlist", mount.read().playlist, edit, without_weight)?;
        clear.extend(settings.playlist.is_empty().then(|| "playlist".to_owned()));
    }
    if let Some(edit) = fallback {
        settings.fallback = edited("fallback", mount.read().fallback, edit, str::trim)?;
        settings.fallback.sort_by_key(|entry| entry == SILENCE);
        clear.extend(settings.fallback.is_empty().then(|| "fallback".to_owned()));
    }
    Ok(())
}

fn without_weight(entry: &str) -> &str {
    entry.split_once(':').map_or(entry, |(name, _)| name).trim()
}

fn edited(
    kind: &str,
    mut entries: Vec<String>,
    edit: &ListEdit,
    name_of: fn(&str) -> &str,
) -> Result<Vec<String>, InvalidValue> {
    let position = |entries: &[String], entry: &str| entries.iter().position(|it| name_of(it) == name_of(entry));
    for entry in &edit.remove {
        entries.remove(position(&entries, entry).ok_or_else(|| invalid!("the mount has no {kind} {entry}"))?);
    }
    for entry in &edit.add {
        match position(&entries, entry) {
            // A playlist that is named without a weight keeps its own.
            Some(_) if name_of(entry) == entry.trim() => {}
            Some(at) => entries[at].clone_from(entry),
            None => entries.push(entry.clone()),
        }
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn edit(add: &[&str], remove: &[&str]) -> ListEdit {
        let texts = |all: &[&str]| all.iter().map(ToString::to_string).collect();
        ListEdit { add: texts(add), remove: texts(remove) }
    }

    fn resolved(edits: [Option<&ListEdit>; 2]) -> Result<(MountSettings, Vec<String>), InvalidValue> {
        let mount = Mount {
            playlist: vec!["day:3".parse().unwrap(), "ids".parse().unwrap()],
            fallback: vec!["/other".parse().unwrap(), "silence".parse().unwrap()],
            ..Mount::default()
        };
        let (mut settings, mut clear) = Default::default();
        resolve(&mount, edits, &mut settings, &mut clear).map(|()| (settings, clear))
    }

    #[test]
    fn other_entries_stay() {
        let playlists = |edit| resolved([Some(&edit), None]).unwrap().0.playlist;
        assert_eq!(playlists(edit(&["news", "day"], &[])), ["day:3", "ids", "news"]);
        assert_eq!(playlists(edit(&["day:5"], &["ids"])), ["day:5"]);
        let (settings, _) = resolved([None, Some(&edit(&["file:a.mp3"], &[]))]).unwrap();
        assert_eq!(settings.fallback, ["/other", "file:a.mp3", "silence"]);
        assert!(settings.playlist.is_empty());
    }

    #[test]
    fn last_entry_clears_the_setting_and_an_unknown_one_is_an_error() {
        assert_eq!(resolved([Some(&edit(&[], &["day", "ids"])), None]).unwrap().1, ["playlist"]);
        assert!(resolved([None, Some(&edit(&[], &["/typo"]))]).is_err());
    }
}
