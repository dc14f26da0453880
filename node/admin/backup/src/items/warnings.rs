//! Names what a restored item refers to, and the cluster lacks. This module does no IO.

use std::collections::BTreeSet;

use autoradio_machine::{Audio, AudioCaller, Catalog, FileName, Mount, MountName, bin::Item, show::Show};
use autoradio_text::plural;

fn of_mount(catalog: &Catalog, name: &MountName, mount: &Mount, has_file: impl Fn(&FileName) -> bool) -> Vec<String> {
    let lists = mount.playlist.iter().map(|it| &it.name).chain(mount.shows.iter().filter_map(Show::playlist));
    let lists =
        lists.filter(|it| catalog.library.playlist_for(it, name).is_none()).map(|it| format!("the playlist {it}"));
    let is_lacking = |show: &&Show| show.track().is_some_and(|id| catalog.library.track_for(id, Some(name)).is_none());
    let tracks = mount.shows.iter().filter(is_lacking).map(|show| format!("the track of the show {}", show.name));
    let mounts = mount.fallback_mounts().chain(&mount.variants).chain(mount.transcode.as_ref().map(|it| &it.source));
    let mounts = mounts.filter(|name| !catalog.mounts.contains_key(*name)).map(|name| format!("the mount {name}"));
    let files = mount.all_files().cloned().chain(mount.cover_files()).filter(|name| !has_file(name));
    lists.chain(tracks).chain(mounts).chain(files.map(|name| format!("the file {name}"))).collect()
}

/// The note for a restored item, if it lacks anything.
pub(super) fn lacking(catalog: &Catalog, item: &Item, has_file: impl Fn(&FileName) -> bool) -> Option<String> {
    let mut lacking = match item {
        Item::Mount(item) => of_mount(catalog, &item.name, &item.mount, has_file),
        Item::Show(item) => {
            of_mount(catalog, &item.mount, &Mount { shows: vec![item.show.clone()], ..Mount::default() }, has_file)
        }
        Item::Playlist { playlist, .. } => {
            let library = &catalog.library;
            let count =
                playlist.tracks.iter().filter(|id| library.track_for(**id, playlist.mount.as_ref()).is_none()).count();
            let steps = playlist.clock.iter().filter(|name| library.step(playlist, name).is_none());
            steps
                .map(|name| format!("the playlist {name}"))
                .chain((count > 0).then(|| plural(count, "deleted track")))
                .collect()
        }
        Item::Track { .. } | Item::Dj(_) | Item::Episode(_) => Vec::new(),
    };
    let mut seen = BTreeSet::new();
    lacking.retain(|it| seen.insert(it.clone()));
    (!lacking.is_empty()).then(|| format!("it refers to what the station lacks: {}", lacking.join(", ")))
}

/// The notes for a restored mount that other mounts may no longer play as their fallback.
pub(super) fn lost_fallbacks(catalog: &Catalog, item: &Item) -> Vec<String> {
    let Item::Mount(item) = item else { return Vec::new() };
    let refused = catalog.mounts.iter().filter(|(name, mount)| {
        mount.fallback_mounts().any(|fallback| *fallback == item.name)
            && catalog.permit_audio(AudioCaller::Fallback(name), Audio::Live(&item.name)).is_err()
    });
    let note =
        |name| format!("{name} no longer plays it as a fallback; an owner must clear its fallback, and set it again");
    refused.map(|(name, _)| note(name)).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use autoradio_machine::{
        library::{Playlist, TrackId},
        show::Content,
    };

    use super::*;

    #[test]
    fn restored_show_names_its_deleted_track() {
        let show = Show { name: "News".into(), content: Some(Content::Track(TrackId(1))), ..Show::default() };
        let (mut catalog, mount) = (Catalog::default(), Mount { shows: vec![show], ..Mount::default() });
        let name = "/a".parse().unwrap();
        assert_eq!(of_mount(&catalog, &name, &mount, |_| true), ["the track of the show News"]);
        catalog.library.tracks.insert(TrackId(1), Arc::default());
        assert!(of_mount(&catalog, &name, &mount, |_| true).is_empty());
    }

    #[test]
    fn restored_clock_names_each_missing_step_once() {
        let mut catalog = Catalog::default();
        catalog.library.playlists.insert("hits".parse().unwrap(), Arc::default());
        let clock = ["news", "hits", "ids", "news"].map(|name| name.parse().unwrap()).into();
        let item = Item::Playlist {
            name: "hour".parse().unwrap(),
            playlist: Playlist { clock, ..Playlist::default() }.into(),
        };
        let note = lacking(&catalog, &item, |_| true).unwrap();
        assert!(note.ends_with("lacks: the playlist news, the playlist ids"), "{note}");
    }
}
