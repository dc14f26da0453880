//! Finds the mounts that play a playlist. This module does no IO.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::{
    Catalog, MountName,
    library::{Library, NamedPlaylist, Playlist, PlaylistName},
    show::Show,
};

/// The playlists with these names, their steps, and the steps of those. Each appears once.
pub(crate) fn with_all_steps<'a, 'b>(
    library: &'a Library,
    names: impl IntoIterator<Item = &'b PlaylistName>,
) -> BTreeMap<&'a PlaylistName, &'a Playlist> {
    let named = names.into_iter().filter_map(|name| library.playlists.get_key_value(name));
    let mut pending: Vec<NamedPlaylist<'a>> = named.map(|(name, playlist)| (name, &**playlist)).collect();
    let mut found = BTreeMap::new();
    while let Some((name, playlist)) = pending.pop() {
        if found.insert(name, playlist).is_none() {
            pending.extend(library.steps(playlist));
        }
    }
    found
}

/// The mounts that play each playlist: by itself, in a show, or as a step of a clock.
pub(crate) fn users(catalog: &Catalog) -> BTreeMap<&PlaylistName, BTreeSet<&MountName>> {
    let mut users = BTreeMap::<_, BTreeSet<_>>::new();
    for (name, mount) in &catalog.mounts {
        let listed = mount.playlist.iter().map(|it| &it.name).chain(mount.shows.iter().filter_map(Show::playlist));
        for playlist in with_all_steps(&catalog.library, listed).into_keys() {
            users.entry(playlist).or_default().insert(name);
        }
    }
    users
}
