//! Text output of the `playlist` commands.

use std::time::Duration;

use autoradio_proto::admin::{PlaylistInfo, TrackInfo};
use autoradio_text::{sanitize, shell};

use super::{
    library::track_table,
    playlist_rules::{DESCRIBED, order, selection, times},
};
use crate::base::{
    duration,
    output::{
        OutputStyle,
        settings::other_rows,
        table::{Column, pairs, table},
        units::{playing_time, plural},
    },
};

pub(crate) fn playlists(playlists: &[PlaylistInfo], style: OutputStyle) -> String {
    if playlists.is_empty() {
        return "No playlists. To create one: radioctl playlist create NAME --shuffle\n".into();
    }
    let columns = [
        ("PLAYLIST", Column::Text),
        ("TRACKS", Column::Number),
        ("LENGTH", Column::Number),
        ("PLAYS", Column::Truncated),
        ("USED BY", Column::Truncated),
    ];
    let row = |it: &PlaylistInfo| {
        let settings = it.settings.clone().unwrap_or_default();
        let mut rules = vec![order(&settings), selection(&settings), times(&settings)];
        rules.retain(|rule| !rule.is_empty());
        let plays = rules.join("; ");
        vec![it.name.clone(), it.track_count.to_string(), playing_time(it.length_ms), plays, it.mounts.join(", ")]
    };
    table(style, &columns, playlists.iter().map(row).collect())
}

/// The output of `playlist show`.
pub(crate) fn playlist(playlist: &PlaylistInfo, tracks: &[TrackInfo], style: OutputStyle) -> String {
    if tracks.is_empty() { details(playlist) } else { format!("{}\n{}", details(playlist), track_table(tracks, style)) }
}

/// The output of `playlist create` and `playlist edit`.
pub(crate) fn saved_playlist(playlist: &PlaylistInfo) -> String {
    if !playlist.mounts.is_empty() {
        return details(playlist);
    }
    let (settings, name) = (playlist.settings.clone().unwrap_or_default(), shell::quote(&playlist.name));
    if settings.insert_in_clocks() {
        return format!("{}\nTo play it: radioctl playlist create CLOCK --clock {name},SONGS\n", details(playlist));
    }
    let mount = if playlist.mount.is_empty() { "MOUNT".into() } else { shell::quote(&playlist.mount) };
    format!("{}\nTo play it: radioctl edit-mount {mount} --add-playlist {name}\n", details(playlist))
}

fn details(playlist: &PlaylistInfo) -> String {
    let settings = playlist.settings.clone().unwrap_or_default();
    let time = |ms: u32| if ms == 0 { "off".into() } else { duration::show(Duration::from_millis(ms.into())) };
    let chosen = (!playlist.tracks.is_empty()).then(|| plural(playlist.tracks.len(), "chosen track"));
    let folder = |name: &String| if name.is_empty() { "the whole library".into() } else { format!("{name}/") };
    let content: Vec<_> = chosen.into_iter().chain(playlist.folders.iter().map(folder)).collect();
    let mut rows = vec![
        ("belongs to", playlist.mount.clone()),
        ("content", content.join(", ")),
        ("selects", selection(&settings)),
        ("tracks", format!("{} ({})", playlist.track_count, playing_time(playlist.length_ms))),
        ("plays", order(&settings)),
        ("due", times(&settings)),
    ];
    // The steps of a clock play with their own settings.
    if settings.clock.is_empty() {
        rows.push(if settings.segue() {
            ("segue", "true".into())
        } else {
            ("crossfade", time(settings.crossfade_ms()))
        });
        rows.push(("normalize", settings.normalize().to_string()));
    }
    if settings.shuffle() {
        rows.push(("seed", settings.seed().to_string()));
        rows.push(("repeat-track", time(settings.repeat_track_ms())));
        rows.push(("repeat-artist", time(settings.repeat_artist_ms())));
        rows.extend(settings.repeat_album_ms.filter(|ms| *ms > 0).map(|ms| ("repeat-album", time(ms))));
    }
    let described = format!("{DESCRIBED} seed segue crossfade normalize repeat-track repeat-artist repeat-album");
    rows.extend(other_rows(&settings, &described));
    rows.push(("used by", playlist.mounts.join(", ")));
    rows.retain(|(_, value)| !value.is_empty());
    format!("{}\n{}", sanitize::line(&playlist.name), pairs(&rows))
}

#[cfg(test)]
mod tests {
    use autoradio_proto::admin::PlaylistSettings;

    use super::{super::library::tests::examples, *};

    #[test]
    fn songs_and_jingles() {
        let settings = PlaylistSettings { normalize: Some(true), ..PlaylistSettings::default() };
        let songs = PlaylistInfo {
            name: "Late night".into(),
            tracks: vec!["0000000000000001".into()],
            folders: vec!["Jazz".into()],
            settings: Some(PlaylistSettings {
                shuffle: Some(true),
                repeat_track_ms: Some(7_200_000),
                ..settings.clone()
            }),
            track_count: 2,
            length_ms: 3_700_000,
            ..PlaylistInfo::default()
        };
        let settings = Some(PlaylistSettings { jingle_at_minute: Some(0), crossfade_ms: Some(20), ..settings });
        let jingles = PlaylistInfo { name: "ids".into(), mount: "/a".into(), settings, ..songs.clone() };
        let (used, style) = (PlaylistInfo { mounts: vec!["/a".into()], ..songs.clone() }, OutputStyle::default());
        let shown = playlist(&used, &examples(), style);
        let texts = [saved_playlist(&songs), saved_playlist(&jingles), shown, playlists(&[used, jingles], style)];
        insta::assert_snapshot!(texts.join("\n"));
    }
}
