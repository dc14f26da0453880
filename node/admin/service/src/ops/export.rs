//! The `Export` RPC: the request that would apply the current configuration. This module does no IO.

use std::collections::BTreeMap;

use autoradio_machine::{
    Alert, Catalog, Mount, MountName,
    library::{Playlist, PlaylistName},
};
use autoradio_placement::aac_sibling::is_sibling;
use autoradio_proto::admin::{
    ApplyMountsRequest, PlaylistContent, WantedAlert, WantedAlerts, WantedDj, WantedDjs, WantedMount, WantedPlaylist,
    WantedPlaylists, WantedShows,
};
use autoradio_settings::Resource;

pub(super) fn export(catalog: &Catalog) -> ApplyMountsRequest {
    let mut path_counts: BTreeMap<&str, usize> = BTreeMap::new();
    for path in catalog.library.tracks.values().flat_map(|track| &track.paths) {
        *path_counts.entry(path).or_default() += 1;
    }
    let alert = |alert: &Alert| WantedAlert { id: Some(alert.id), settings: Some(alert.read()) };
    let playlists = catalog.library.playlists.iter().map(|(name, it)| playlist(catalog, &path_counts, name, it));
    // The cluster creates and deletes the AAC copy of an HLS mount by itself.
    let mounts = catalog.mounts.iter().filter(|(_, mount)| !is_sibling(mount));
    ApplyMountsRequest {
        mounts: mounts.map(|(name, it)| mount(name, it)).collect(),
        playlists: Some(WantedPlaylists { items: playlists.collect() }),
        alerts: Some(WantedAlerts { items: catalog.alerts.iter().map(alert).collect() }),
        ..ApplyMountsRequest::default()
    }
}

fn mount(name: &MountName, mount: &Mount) -> WantedMount {
    let djs = mount.djs.iter().map(|(name, dj)| WantedDj { name: name.clone(), settings: Some(dj.read()) });
    let shows = mount.shows.iter().map(|show| autoradio_schedule::settings(mount, show));
    let mut settings = mount.read();
    // A file that omits this setting turns it on for a new mount with playlists.
    settings.convert_sources = (mount.convert_sources || !mount.playlist.is_empty()).then_some(mount.convert_sources);
    WantedMount {
        name: name.to_string(),
        username: mount.username.clone(),
        settings: Some(settings),
        password: String::new(),
        djs: Some(WantedDjs { items: djs.collect() }),
        shows: Some(WantedShows { items: shows.collect() }),
    }
}

/// A track is named by its path, which also works in another cluster, unless several tracks have that path.
fn playlist(
    catalog: &Catalog,
    path_counts: &BTreeMap<&str, usize>,
    name: &PlaylistName,
    playlist: &Playlist,
) -> WantedPlaylist {
    let tracks = playlist.tracks.iter().filter_map(|id| {
        let paths = &catalog.library.tracks.get(id)?.paths;
        let unique = paths.iter().find(|path| path_counts.get(path.as_str()) == Some(&1));
        Some(unique.map_or_else(|| id.to_string(), Clone::clone))
    });
    let content = PlaylistContent { tracks: tracks.collect(), folders: playlist.folders.clone(), skip_unknown: false };
    WantedPlaylist {
        name: name.to_string(),
        mount: playlist.mount.as_ref().map(ToString::to_string).unwrap_or_default(),
        content: Some(content),
        settings: Some(playlist.read()),
    }
}
