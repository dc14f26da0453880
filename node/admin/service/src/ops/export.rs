//! The `Export` RPC: the request that would apply the current configuration. This module does no IO.

use std::collections::BTreeMap;

use autoradio_machine::{
    Alert, Catalog, Mount, MountName, Setting,
    dns::{DEFAULT_TTL_S, Record},
    library::{Download, Playlist, PlaylistName, TrackId},
};
use autoradio_placement::mounts::aac_sibling::is_sibling;
use autoradio_proto::admin::{
    ApplyMountsRequest, DownloadSettings, NewListener, PlaylistContent, SettingValue, ShowSettings, WantedAlert,
    WantedAlerts, WantedAliases, WantedBans, WantedDj, WantedDjs, WantedDnsRecord, WantedDnsRecords, WantedDownload,
    WantedDownloads, WantedHooks, WantedListeners, WantedMount, WantedPlaylist, WantedPlaylists, WantedShows,
    WantedUsers,
};
use autoradio_settings::Resource;

use super::{
    apply::{Users, described_user},
    hooks,
};
use crate::{aliases, listening::bans};

pub(super) fn whole_cluster(catalog: &Catalog, users: &Users, domain: &str, now_ms: u64) -> ApplyMountsRequest {
    // A trial is the state of one cluster, and no part of a station.
    let settings = catalog.settings.iter().filter(|(setting, value)| **setting != Setting::Trial && !value.is_empty());
    let settings = settings.map(|(it, value)| SettingValue { name: it.name().into(), value: it.shown(value) });
    let users = users.iter().filter_map(|(name, user)| described_user(name, user));
    let bans = catalog.bans.iter().filter(|(_, ban)| ban.is_active(now_ms));
    let records = catalog.dns_records.iter().flat_map(|(name, records)| record_sets(name, records, domain));
    ApplyMountsRequest {
        settings: settings.collect(),
        users: Some(WantedUsers { items: users.collect() }),
        hooks: Some(WantedHooks { items: catalog.hooks.iter().map(hooks::exported).collect() }),
        dns: Some(WantedDnsRecords { items: records.collect() }),
        bans: Some(WantedBans { items: bans.map(|(target, ban)| bans::info(target, ban)).collect() }),
        ..export(catalog)
    }
}

fn record_sets(name: &str, records: &[Record], domain: &str) -> Vec<WantedDnsRecord> {
    let mut sets = BTreeMap::<String, WantedDnsRecord>::new();
    for record in records {
        let kind = record.data.kind().to_string();
        let empty = || WantedDnsRecord { name: name.into(), r#type: kind.clone(), ..WantedDnsRecord::default() };
        let set = sets.entry(kind.clone()).or_insert_with(empty);
        set.values.push(record.data.display(domain));
        set.ttl_s = Some(record.ttl_s).filter(|ttl_s| *ttl_s != DEFAULT_TTL_S);
    }
    sets.into_values().collect()
}

/// The mounts, with all that belongs to them or to their programme, and the alerts.
pub(super) fn export(catalog: &Catalog) -> ApplyMountsRequest {
    let names = TrackNames::new(catalog);
    let alert = |alert: &Alert| WantedAlert { id: Some(alert.id), settings: Some(alert.read()) };
    let playlists = catalog.library.playlists.iter().map(|(name, it)| playlist(&names, name, it));
    let downloads = catalog.library.downloads.values().map(|it| download(it));
    let aliases = catalog.aliases.iter().map(|(address, it)| aliases::plan::settings(catalog, address, it));
    // The cluster creates and deletes the AAC copy of an HLS mount by itself.
    let mounts = catalog.mounts.iter().filter(|(_, mount)| !is_sibling(mount));
    ApplyMountsRequest {
        mounts: mounts.map(|(name, it)| mount(&names, name, it)).collect(),
        playlists: Some(WantedPlaylists { items: playlists.collect() }),
        downloads: Some(WantedDownloads { items: downloads.collect() }),
        alerts: Some(WantedAlerts { items: catalog.alerts.iter().map(alert).collect() }),
        aliases: Some(WantedAliases { items: aliases.collect() }),
        ..ApplyMountsRequest::default()
    }
}

/// Names a track by its path, which also works in another cluster, unless several tracks have that path.
struct TrackNames<'a> {
    catalog: &'a Catalog,
    path_counts: BTreeMap<&'a str, usize>,
}

impl<'a> TrackNames<'a> {
    fn new(catalog: &'a Catalog) -> Self {
        let mut path_counts = BTreeMap::new();
        for path in catalog.library.tracks.values().flat_map(|track| &track.paths) {
            *path_counts.entry(path.as_str()).or_default() += 1;
        }
        Self { catalog, path_counts }
    }

    /// `None` if the track was deleted.
    fn of(&self, id: TrackId) -> Option<String> {
        let paths = &self.catalog.library.tracks.get(&id)?.paths;
        let unique = paths.iter().find(|path| self.path_counts.get(path.as_str()) == Some(&1));
        Some(unique.map_or_else(|| id.to_string(), Clone::clone))
    }
}

fn download(download: &Download) -> WantedDownload {
    let mount = download.mount.as_ref().map(ToString::to_string).unwrap_or_default();
    // The default follows the feed, so the file must not fix its present value.
    let settings = DownloadSettings { max_age_s: download.max_age_s, ..download.read() };
    WantedDownload { mount, settings: Some(settings) }
}

fn mount(names: &TrackNames<'_>, name: &MountName, mount: &Mount) -> WantedMount {
    let djs = mount.djs.iter().map(|(name, dj)| WantedDj {
        name: name.clone(),
        settings: Some(dj.read()),
        ..WantedDj::default()
    });
    let shows = mount.shows.iter().map(|show| {
        let track = show.track().map(|id| names.of(id).unwrap_or_else(|| id.to_string()));
        ShowSettings { track, ..autoradio_schedule::settings(mount, show) }
    });
    let accounts = names.catalog.accounts.get(name).into_iter().flat_map(|accounts| accounts.keys());
    let listeners = accounts.map(|name| NewListener { name: name.clone(), ..NewListener::default() });
    let mut settings = mount.read();
    // A file that omits this setting turns it on for a new mount with playlists.
    settings.convert_sources = (mount.convert_sources || !mount.playlist.is_empty()).then_some(mount.convert_sources);
    WantedMount {
        name: name.to_string(),
        username: mount.username.clone(),
        settings: Some(settings),
        djs: Some(WantedDjs { items: djs.collect() }),
        shows: Some(WantedShows { items: shows.collect(), clear: Vec::new() }),
        listeners: Some(WantedListeners { items: listeners.collect() }),
        ..WantedMount::default()
    }
}

fn playlist(names: &TrackNames<'_>, name: &PlaylistName, playlist: &Playlist) -> WantedPlaylist {
    let tracks = playlist.tracks.iter().filter_map(|id| names.of(*id));
    let content = PlaylistContent { tracks: tracks.collect(), folders: playlist.folders.clone(), skip_unknown: false };
    WantedPlaylist {
        name: name.to_string(),
        mount: playlist.mount.as_ref().map(ToString::to_string).unwrap_or_default(),
        content: Some(content),
        settings: Some(playlist.read()),
    }
}
