//! Decides which of a station's items are written, and builds the request for them. No IO.

use std::collections::{BTreeMap, BTreeSet};

use autoradio_machine::MountName;
use autoradio_proto::admin::{
    AliasSettings, ApplyMountsRequest, MountSettings, PlaylistContent, ShowClear, ShowSettings, WantedDj,
    WantedDownload, WantedMount, WantedPlaylist,
};
use autoradio_settings::omitted;
use serde_json::Value;

use super::{
    cluster::Cluster,
    item::{CONTENT, Fields, Id, Item, Kind, PASSWORD, is_blank, settings_of},
    notes::Notes,
    record::{Entry, Record},
};
use crate::base::error::CliError;

/// In a dry run, the folder of a playlist none of whose tracks is uploaded. A node rejects an empty playlist.
pub(super) const PLACEHOLDER_FOLDER: &str = "not uploaded yet";
pub(super) const DELETED_NOTE: &str =
    "This was deleted or renamed here after an earlier import, and stays so. --overwrite brings it back.";

/// An item that the import manages.
#[derive(Debug)]
pub(super) struct Change {
    /// Without references to what is left out.
    pub(super) item: Item,
    pub(super) entry: Entry,
    /// The settings to write.
    pub(super) changed: Vec<String>,
    pub(super) agreed: Vec<String>,
    /// All settings after the write.
    merged: Fields,
    pub(super) is_written: bool,
}

pub(super) fn note_conflicts(label: &str, conflicts: &[String], notes: &mut Notes) {
    if !conflicts.is_empty() {
        let names = conflicts.iter().map(|name| name.trim_end_matches("_ms").replace('_', " "));
        let names = Vec::from_iter(names).join(", ");
        notes.about(
            format!("{label} ({names})"),
            "AzuraCast has another value, but the one that was set here stays. --overwrite takes AzuraCast's.",
        );
    }
}

/// `items` has each item after those that it refers to.
pub(super) fn decide(
    items: &[Item],
    cluster: &Cluster,
    record: &Record,
    overwrite: bool,
    notes: &mut Notes,
) -> Vec<Change> {
    let (mut available, mut changes) = (BTreeSet::from_iter(cluster.items.keys().cloned()), Vec::new());
    for item in items {
        let Some(item) = with_available(item, &available) else {
            notes.about(&item.id, "It is left out, because its mount, its show or its playlists are not here.");
            continue;
        };
        if item.id.kind == Kind::Mount
            && let Err(reason) = item.id.name.parse::<MountName>()
        {
            notes.about(&item.id, format!("It is left out: {reason}."));
            continue;
        }
        let (recorded, current) = (record.get(&item.key), cluster.items.get(&item.id));
        let entry = match (recorded, current) {
            (Some(entry), None) if entry.is_created && !overwrite => {
                notes.about(&item.id, DELETED_NOTE);
                continue;
            }
            (None, Some(current)) if !overwrite => {
                if item.fields != *current {
                    notes.about(
                        &item.id,
                        "This exists here already, and is not changed. --overwrite takes AzuraCast's.",
                    );
                }
                continue;
            }
            (Some(mut entry), Some(_)) => {
                entry.id = item.id.clone();
                entry
            }
            _ => Entry::new(item.id.clone()),
        };
        let mut merged = current.cloned().unwrap_or_default();
        let mut comparison = entry.compare(&item.fields, &merged, overwrite);
        if item.id.kind == Kind::Dj && item.fields.get("until_ms") == Some(&super::plan::LONG_AGO_MS.into()) {
            comparison.take_theirs("until_ms");
        }
        note_conflicts(&item.id.to_string(), &comparison.conflicts, notes);
        for name in &comparison.changed {
            match item.fields.get(name).filter(|value| !is_blank(value)) {
                Some(value) => merged.insert(name.clone(), value.clone()),
                None => merged.remove(name),
            };
        }
        available.insert(item.id.clone());
        let is_written = current.is_none() || !comparison.changed.is_empty();
        changes.push(Change {
            item,
            entry,
            changed: comparison.changed,
            agreed: comparison.agreed,
            merged,
            is_written,
        });
    }
    changes
}

/// Removes the playlists that are left out from an item's lists. `None` if the item depends on what is left out.
fn with_available(item: &Item, available: &BTreeSet<Id>) -> Option<Item> {
    let mut item = item.clone();
    for list in ["playlist", "clock"] {
        if let Some(Value::Array(names)) = item.fields.get_mut(list) {
            let playlist = |it: &Value| {
                Id::new(Kind::Playlist, it.as_str().and_then(|it| it.split(':').next()).unwrap_or_default())
            };
            names.retain(|name| available.contains(&playlist(name)));
        }
    }
    let target = |name: &str| item.fields.get("target").and_then(|target| target[name].as_str()).unwrap_or_default();
    let needed = [
        Id::new(Kind::Mount, &item.id.mount),
        Id::new(Kind::Mount, target("mount")),
        Id::of_mount(Kind::Show, target("mount"), target("show")),
    ];
    let is_complete = needed.iter().all(|id| id.name.is_empty() || available.contains(id));
    (is_complete && !item.fields.get("clock").is_some_and(is_blank)).then_some(item)
}

impl Change {
    /// A playlist's number of chosen tracks, if a dry run has not uploaded all of them.
    pub(super) fn awaited_track_count(&self) -> Option<usize> {
        let tracks = self.merged.get(CONTENT)?["tracks"].as_array()?;
        tracks.contains(&Value::Null).then_some(tracks.len())
    }

    /// `track_ids` are those of the library. A playlist also lists its tracks that are in the bin.
    fn content(&self, track_ids: &BTreeSet<String>) -> Option<PlaylistContent> {
        let content = self.merged.get(CONTENT)?;
        let texts = |name: &str| {
            content[name]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Value::as_str)
                .map(String::from)
                .collect::<Vec<_>>()
        };
        let (mut tracks, mut folders) = (texts("tracks"), texts("folders"));
        tracks.retain(|id| track_ids.contains(id));
        if tracks.is_empty() && folders.is_empty() && self.awaited_track_count().is_some() {
            folders.push(PLACEHOLDER_FOLDER.into());
        }
        Some(PlaylistContent { tracks, folders, skip_unknown: false })
    }
}

pub(super) fn request(
    changes: &[Change],
    cluster: &Cluster,
    track_ids: &BTreeSet<String>,
) -> Result<ApplyMountsRequest, CliError> {
    let known_settings = autoradio_settings::clearable::<MountSettings>().map(|it| it.name.into()).collect();
    let mut request = ApplyMountsRequest { known_settings, ..ApplyMountsRequest::default() };
    let mut mounts = BTreeMap::<&str, WantedMount>::new();
    for change in changes.iter().filter(|change| change.is_written) {
        let (Item { id, secret, owner, .. }, mut fields) = (&change.item, change.merged.clone());
        fields.retain(|name, _| name != CONTENT && name != PASSWORD);
        let name = id.name.clone();
        match id.kind {
            Kind::Mount => {
                let mount = mounts.entry(&id.name).or_default();
                let settings = settings_of(fields)?;
                mount.clear = omitted(&settings);
                mount.settings = Some(settings);
                mount.username = cluster.usernames.get(&name).cloned().unwrap_or_default();
                mount.password.clone_from(secret);
            }
            Kind::Dj => {
                let password_hash =
                    if change.changed.iter().any(|it| it == PASSWORD) { secret.clone() } else { String::new() };
                let settings = settings_of(fields)?;
                let dj = WantedDj {
                    name,
                    clear: omitted(&settings),
                    settings: Some(settings),
                    password_hash,
                    ..WantedDj::default()
                };
                mounts.entry(&id.mount).or_default().djs.get_or_insert_default().items.push(dj);
            }
            Kind::Show => {
                let shows = mounts.entry(&id.mount).or_default().shows.get_or_insert_default();
                let settings: ShowSettings = settings_of(fields)?;
                shows.clear.push(ShowClear { show: settings.name().into(), settings: omitted(&settings) });
                shows.items.push(settings);
            }
            Kind::Playlist => {
                let (content, settings) = (change.content(track_ids), Some(settings_of(fields)?));
                let playlist = WantedPlaylist { name, mount: owner.clone(), content, settings };
                request.playlists.get_or_insert_default().items.push(playlist);
            }
            Kind::Download => {
                let download = WantedDownload { mount: owner.clone(), settings: Some(settings_of(fields)?) };
                request.downloads.get_or_insert_default().items.push(download);
            }
            Kind::Alias => {
                let target = fields.remove("target").unwrap_or_default();
                let [mount, kind, show] =
                    ["mount", "kind", "show"].map(|it| target[it].as_str().unwrap_or_default().into());
                request.aliases.get_or_insert_default().items.push(AliasSettings { address: name, mount, kind, show });
            }
            Kind::Track | Kind::Episode | Kind::Ban | Kind::Hook | Kind::Alert | Kind::User => {}
        }
    }
    request.mounts = mounts.into_iter().map(|(name, mount)| WantedMount { name: name.into(), ..mount }).collect();
    Ok(request)
}

/// The written item that a node's rejection names, and the reason.
pub(super) fn rejected<'a>(changes: &'a [Change], message: &str) -> Option<(&'a Item, String)> {
    let subject = |id: &Id| match (id.kind, id.mount.as_str()) {
        (Kind::Mount, _) => format!("{}: ", id.name),
        (kind, "") => format!("{} {:?}: ", kind.word(), id.name),
        (kind, mount) => format!("{mount}: {} {:?}: ", kind.word(), id.name),
    };
    let message = message.replace("nothing was changed, because ", "").replace("; nothing was changed", "");
    let written = changes.iter().filter(|change| change.is_written).map(|change| &change.item);
    let named = written.filter_map(|item| Some((item, message.strip_prefix(&subject(&item.id))?.to_owned())));
    // The subject of a DJ or a show begins with that of its mount.
    named.min_by_key(|(_, reason)| reason.len())
}
