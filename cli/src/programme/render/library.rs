//! Text output of the `library` commands.

use std::time::Duration;

use autoradio_proto::admin::{ListFoldersReply, TrackInfo, UnfinishedInfo, UnfinishedList};
use autoradio_text::{duration, sanitize, shell, size};

use crate::{
    base::output::{
        OutputStyle,
        table::{Column, pairs, table},
        units::{playing_time, plural},
    },
    programme::library::upload_summary::UploadSummary,
};

/// How many tracks the confirmation of `library delete` names.
pub(super) const NAMED_MAX: usize = 10;

/// Such as `2 tracks (7:05, 9.50 MiB)`.
fn totals(tracks: &[TrackInfo]) -> String {
    let length = playing_time(tracks.iter().map(|track| track.length_ms).sum());
    let size = size::show(tracks.iter().map(|track| track.bytes).sum());
    format!("{} ({length}, {size})", plural(tracks.len(), "track"))
}

/// The output of `library list`. `is_filtered` is whether the tracks are only a part of the library.
pub(crate) fn tracks(tracks: &[TrackInfo], is_filtered: bool, style: OutputStyle) -> String {
    match (tracks, is_filtered) {
        ([], true) => "No tracks match.\n".into(),
        ([], false) => "No tracks. To upload some: radioctl library add FOLDER\n".into(),
        _ => format!("{}{}\n", track_table(tracks, style), totals(tracks)),
    }
}

pub(super) fn track_table(tracks: &[TrackInfo], style: OutputStyle) -> String {
    let columns = [
        ("ID", Column::Text),
        ("ARTIST", Column::Truncated),
        ("TITLE", Column::Truncated),
        ("LENGTH", Column::Number),
        ("PATH", Column::Truncated),
        ("MOUNT", Column::Truncated),
    ];
    let count = columns.len() - usize::from(tracks.iter().all(|track| track.mount.is_empty()));
    let row = |it: &TrackInfo| {
        let cells = [&it.id, &it.artist, &it.title, &playing_time(it.length_ms), &it.paths.join(", "), &it.mount];
        cells.into_iter().take(count).cloned().collect()
    };
    table(style, &columns[..count], tracks.iter().map(row).collect())
}

/// The output of `library unfinished`.
pub(crate) fn unfinished(list: &UnfinishedList, style: OutputStyle) -> String {
    let columns = [
        ("ID", Column::Text),
        ("NODE", Column::Text),
        ("BY", Column::Truncated),
        ("WHAT", Column::Truncated),
        ("SIZE", Column::Number),
        ("STATE", Column::Text),
    ];
    let row = |it: &UnfinishedInfo| {
        let idle = duration::roughly(Duration::from_secs(it.idle_s));
        let state = if it.idle_s >= 60 { format!("idle for {idle}") } else { it.state.clone() };
        let size = size::show(it.bytes);
        vec![it.id.clone(), it.node.clone(), it.person.clone(), it.label.clone(), size, state]
    };
    let listed = if list.items.is_empty() {
        "No unfinished uploads.\n".into()
    } else {
        table(style, &columns, list.items.iter().map(row).collect()) + "To delete one: radioctl library discard ID\n"
    };
    listed + &without_response(&list.unreachable_nodes)
}

fn without_response(nodes: &[String]) -> String {
    if nodes.is_empty() { String::new() } else { format!("No response from {}.\n", sanitize::line(&nodes.join(", "))) }
}

/// The output of `library discard` for these `ids`.
pub(crate) fn discarded(list: &UnfinishedList, ids: &[String]) -> String {
    let line = |id: &String| match list.items.iter().find(|item| item.id == *id) {
        Some(item) => format!("Deleted {} ({}).\n", sanitize::line(&item.label), size::show(item.bytes)),
        None => format!("Found no unfinished upload {}.\n", sanitize::line(id)),
    };
    ids.iter().map(line).collect::<String>() + &without_response(&list.unreachable_nodes)
}

/// One track's tags and measurements.
pub(crate) fn track(track: &TrackInfo) -> String {
    let mut rows: Vec<_> = track.paths.iter().map(|path| ("path", path.clone())).collect();
    let TrackInfo { mount, artist, title, album, label, isrc, genre, composer, .. } = track.clone();
    let number = |number: Option<u32>| number.map(|it| it.to_string()).unwrap_or_default();
    rows.extend([("mount", mount), ("artist", artist), ("title", title), ("album", album), ("label", label)]);
    rows.extend([("number", number(track.track_number)), ("year", number(track.year)), ("genre", genre)]);
    rows.extend([("composer", composer), ("ISRC", isrc), ("length", playing_time(track.length_ms))]);
    rows.extend(track.loudness_lufs.map(|lufs| ("loudness", format!("{lufs:.1} LUFS"))));
    rows.extend([("start", position(track.start_ms)), ("end", position(track.end_ms))]);
    rows.extend(track.segue_ms.map(|ms| ("segue", position(ms))));
    rows.extend((track.gain_db.abs() > 0.0).then(|| ("gain", format!("{:+.1} dB", track.gain_db))));
    let silences = track.silences.iter().map(|it| format!("{} to {}", position(it.start_ms), position(it.end_ms)));
    rows.extend(silences.map(|span| ("silence", span)));
    let edited = track.edited.iter().map(|field| field.trim_end_matches("_ms").trim_end_matches("_db"));
    rows.push(("edited", Vec::from_iter(edited).join(", ").replace('_', " ")));
    rows.retain(|(_, value)| !value.is_empty());
    format!("{}\n{}", sanitize::line(&track.id), pairs(&rows))
}

/// A position in a file, in the form that `--start` takes: `3:05.250`.
fn position(ms: u64) -> String {
    format!("{}.{:03}", playing_time(ms - ms % 1_000), ms % 1_000)
}

/// The result of an edit or a move of several tracks.
pub(crate) fn changed_tracks(verb: &str, count: usize) -> String {
    format!("{verb} {}.\n", plural(count, "track"))
}

/// The output of `library folders`.
pub(crate) fn folders(reply: &ListFoldersReply, style: OutputStyle) -> String {
    if reply.folders.is_empty() {
        return "No folders.\n".into();
    }
    let rows = reply
        .folders
        .iter()
        .map(|it| vec![it.path.clone(), it.tracks.to_string(), if it.has_subfolders { "yes" } else { "no" }.into()]);
    let columns = [("FOLDER", Column::Truncated), ("TRACKS", Column::Number), ("SUBFOLDERS", Column::Text)];
    let listed = table(style, &columns, rows.collect());
    match (reply.total as usize).saturating_sub(reply.folders.len()) {
        0 => listed,
        more => format!("{listed}… and {more} more\n"),
    }
}

/// Names what `library delete` deletes. `folder` is empty unless the tracks were selected by a folder.
pub(crate) fn deletion_question(tracks: &[TrackInfo], folder: &str) -> String {
    let line = |track: &TrackInfo| format!("  {}\n", sanitize::line(&track.paths.join(", ")));
    let mut out: String = tracks.iter().take(NAMED_MAX).map(line).collect();
    if tracks.len() > NAMED_MAX {
        out += &format!("  … and {} more\n", tracks.len() - NAMED_MAX);
    }
    let is_elsewhere = |path: &String| !folder.is_empty() && !path.starts_with(&format!("{folder}/"));
    let elsewhere = tracks.iter().filter(|track| track.paths.iter().any(is_elsewhere)).count();
    if elsewhere > 0 {
        out += &format!("Other folders will lose {} too.\n", plural(elsewhere, "track"));
    }
    format!("{out}Delete {} from the library and from all playlists?", totals(tracks))
}

pub(crate) fn deleted_tracks(tracks: &[TrackInfo]) -> String {
    format!("Deleted {}.\n", totals(tracks))
}

/// The summary of `library add`, with the next command. `paths` are the files' paths in the library.
pub(crate) fn uploaded<'a>(summary: &UploadSummary, paths: impl Iterator<Item = &'a str>, mount: &str) -> String {
    let UploadSummary { added, replaced, duplicates, failed, passed_over, remaining, .. } = summary;
    let mut out = match (added.is_empty(), replaced.is_empty()) {
        (true, true) => "Added no tracks.\n".into(),
        (true, false) => String::new(),
        (false, _) => format!("Added {}.\n", totals(added)),
    };
    if !replaced.is_empty() {
        out += &format!("Replaced the audio of {}. The old audio is in the bin.\n", totals(replaced));
    }
    for (count, verb, rest) in [
        (duplicates.len(), "Skipped", " that the library already has"),
        (*passed_over, "Passed over", " (hidden, or not audio)"),
        (failed.len(), "Could not add", ""),
        (*remaining, "Stopped with", " left. To resume, repeat the command"),
    ] {
        out.extend((count > 0).then(|| format!("{verb} {}{rest}.\n", plural(count, "file"))));
    }
    if *remaining == 0 && added.len() + replaced.len() + duplicates.len() > 0 {
        out.extend(summary.copies.as_ref().map(copies));
    }
    if *remaining == 0 && added.len() + duplicates.len() > 0 {
        let options = [("folder", common_folder(paths)), ("mount", mount)].into_iter().filter(|it| !it.1.is_empty());
        let options: String = options.map(|(name, value)| format!(" --{name} {}", shell::quote(value))).collect();
        out += &format!("To make a playlist: radioctl playlist create NAME{options} --shuffle\n");
    }
    out
}

fn copies(reply: &autoradio_proto::admin::CheckCopiesReply) -> String {
    match (reply.single.len(), reply.expects_copy) {
        (0, _) => "Every track has a second copy.\n".into(),
        (_, false) => {
            "There is no second copy, because the cluster has one node. Keep your files, or make a backup.\n".into()
        }
        (count, true) => format!(
            "There is no second copy of {} yet. Keep your files until radioctl status shows 2 copies, or add --wait 10m.\n",
            plural(count, "track")
        ),
    }
}

/// The innermost folder that contains all the paths.
fn common_folder<'a>(paths: impl Iterator<Item = &'a str>) -> &'a str {
    let parent = |path: &'a str| path.rsplit_once('/').map_or("", |(folder, _)| folder);
    let common = paths.map(parent).reduce(|mut common, folder| {
        while !std::path::Path::new(folder).starts_with(common) {
            common = parent(common);
        }
        common
    });
    common.unwrap_or_default()
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::{base::duration, programme::library::upload_summary::FileNote};

    pub(in crate::programme::render) fn examples() -> Vec<TrackInfo> {
        let track = |id: u64, artist: &str, paths: &[&str]| TrackInfo {
            id: format!("{id:016x}"),
            paths: paths.iter().map(ToString::to_string).collect(),
            artist: artist.into(),
            title: "One".into(),
            bytes: 5 << 20,
            length_ms: 185_000,
            end_ms: 185_000,
            loudness_lufs: Some(-9.26),
            ..TrackInfo::default()
        };
        vec![track(1, "Anna\u{1b}[2J", &["Jazz/1.mp3"]), track(2, "", &["Jazz/Old/\u{202e}2.mp3", "Best/2.mp3"])]
    }

    #[test]
    fn listing_details_and_question() {
        let (all, style) = (examples(), OutputStyle::default());
        insta::assert_snapshot!(
            [tracks(&all, false, style), track(&all[1]), deletion_question(&all, "Jazz")].join("\n")
        );
    }

    #[test]
    fn summary_suggests_a_playlist_or_resuming() {
        let failed = vec![FileNote { file: "a".into(), message: "b".into() }];
        let done = UploadSummary { added: examples(), failed, passed_over: 3, ..UploadSummary::default() };
        let stopped = UploadSummary { duplicates: examples(), remaining: 1, ..UploadSummary::default() };
        let text = |summary| uploaded(summary, ["My Jazz/1.mp3"].into_iter(), "/live.mp3");
        insta::assert_snapshot!([text(&done), text(&stopped)].join("\n"));
    }

    #[test]
    fn replaced_tracks_are_not_called_added() {
        let summary = UploadSummary { replaced: examples(), ..UploadSummary::default() };
        let expected = "Replaced the audio of 2 tracks (6:10, 10 MiB). The old audio is in the bin.\n";
        assert_eq!(uploaded(&summary, ["news.wav"].into_iter(), ""), expected);
    }

    #[test]
    fn cues_are_shown_as_the_options_take_them() {
        let edited = vec!["segue_ms".into(), "track_number".into()];
        let cued = TrackInfo { end_ms: 185_900, segue_ms: Some(181_050), gain_db: 1.5, edited, ..TrackInfo::default() };
        for expected in ["3:05.900", "3:01.050", "+1.5 dB", "segue, track number"] {
            assert!(track(&cued).contains(expected), "{}", track(&cued));
        }
        assert_eq!(duration::parse_position_ms(&position(3_785_900)), Ok(3_785_900));
    }

    #[test]
    fn common_folder_has_whole_names() {
        assert_eq!(common_folder(["a/b/c/1", "a/b/2"].into_iter()), "a/b");
        assert_eq!(common_folder(["a/b/1", "a/bc/2"].into_iter()), "a");
        assert_eq!(common_folder(["a/1", "2"].into_iter()), "");
    }
}
