//! Names what a restored item refers to, and the cluster lacks. This module does no IO.

use autoradio_machine::{Audio, AudioCaller, Catalog, FileName, Mount, bin::Item, library::PlaylistName, show::Show};
use autoradio_text::plural;

fn playlists<'a>(catalog: &Catalog, names: impl Iterator<Item = &'a PlaylistName>) -> Vec<String> {
    let lacking = names.filter(|name| !catalog.library.playlists.contains_key(*name));
    lacking.map(|name| format!("the playlist {name}")).collect()
}

fn of_mount(catalog: &Catalog, mount: &Mount, has_file: impl Fn(&FileName) -> bool) -> Vec<String> {
    let lists = mount.playlist.iter().map(|it| &it.name).chain(mount.shows.iter().filter_map(Show::playlist));
    let mounts = mount.fallback_mounts().chain(&mount.variants).chain(mount.transcode.as_ref().map(|it| &it.source));
    let mounts = mounts.filter(|name| !catalog.mounts.contains_key(*name)).map(|name| format!("the mount {name}"));
    let files = mount.all_files().cloned().chain(mount.cover_files()).filter(|name| !has_file(name));
    playlists(catalog, lists).into_iter().chain(mounts).chain(files.map(|name| format!("the file {name}"))).collect()
}

/// The note for a restored item, if it lacks anything.
pub(super) fn lacking(catalog: &Catalog, item: &Item, has_file: impl Fn(&FileName) -> bool) -> Option<String> {
    let mut lacking = match item {
        Item::Mount(item) => of_mount(catalog, &item.mount, has_file),
        Item::Show(item) => of_mount(catalog, &Mount { shows: vec![item.show.clone()], ..Mount::default() }, has_file),
        Item::Playlist { playlist, .. } => {
            let count = playlist.tracks.iter().filter(|id| !catalog.library.tracks.contains_key(*id)).count();
            Vec::from_iter((count > 0).then(|| plural(count, "deleted track")))
        }
        Item::Track { .. } | Item::Dj(_) => Vec::new(),
    };
    lacking.dedup();
    (!lacking.is_empty()).then(|| format!("it refers to what the cluster lacks: {}", lacking.join(", ")))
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
