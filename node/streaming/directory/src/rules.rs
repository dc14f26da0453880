//! Decides which details of each mount are sent to the directory. This module does no IO.

pub(crate) mod protocol;
pub(crate) mod schedule;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use autoradio_icy::{paths::url_path, response_heads::bitrate_kbit_per_s};
use autoradio_machine::MountName;
use autoradio_placement::{
    ClusterView,
    mounts::{
        stream_info::{self, or_placeholder},
        visibility::is_public,
    },
    replication::log_holders::LogHolders,
    routing::balance::cluster_url,
};
use serde::{Deserialize, Serialize};

/// The stored sessions, by mount.
pub(crate) type Sessions = BTreeMap<MountName, Session>;

/// An entry that the directory has accepted. Nodes of different releases read it, so fields must not be renamed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Session {
    /// The directory's URL. It is stored so that the entry can still be removed after the `directory` setting changes.
    pub(crate) directory: String,
    /// The session id (`SID`) that the directory assigned. It authorizes changes to the entry, so it is never logged.
    pub(crate) id: String,
    /// The interval between updates (`TouchFreq`) that the directory requested when the entry was added.
    pub(crate) touch_interval_ms: Option<u64>,
    pub(crate) listing: Listing,
    /// The mod revision of the session's key.
    #[serde(skip)]
    pub(crate) revision: i64,
}

/// The details of an entry that only an `add` request can set. When a detail changes, the entry is removed and added
/// again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Listing {
    name: String,
    genre: String,
    description: String,
    url: String,
    listen_url: String,
    content_type: String,
    subtype: String,
}

/// A public mount that is on air.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Broadcast {
    pub(crate) listing: Listing,
    kbit_per_s: Option<u64>,
    sample_rate_and_channels: Option<(u32, u32)>,
    title: String,
    listeners: u64,
    max_listeners: u64,
}

/// The public mounts that are on air. Empty unless the cluster has a directory and a domain.
fn broadcasts(view: &ClusterView, sessions: &Sessions) -> BTreeMap<MountName, Broadcast> {
    let Some(base_url) = cluster_url(view).filter(|_| !view.settings.directory.is_empty()) else {
        return BTreeMap::new();
    };
    let names: Vec<_> = view.catalog.origins.keys().filter(|name| is_public(&view.catalog, name)).cloned().collect();
    let logs = LogHolders::of_mounts(view, &names);
    let on_air = |name: &MountName| Some((name.clone(), broadcast(view, &logs, &base_url, name, sessions.get(name))?));
    names.iter().filter_map(on_air).collect()
}

/// Describes the mount's stream for its directory entry. Returns `None` if the mount's origin is unreachable, or has
/// received no audio from its source yet.
fn broadcast(
    view: &ClusterView,
    logs: &LogHolders<'_>,
    base_url: &str,
    name: &MountName,
    session: Option<&Session>,
) -> Option<Broadcast> {
    let (catalog, claim) = (&view.catalog, view.catalog.origins.get(name)?);
    let log = logs.on(name, claim.origin.node).filter(|log| log.epoch == claim.epoch)?;
    let info = stream_info::of_mount(catalog, name);
    // A fallback has no stream details, so reuse the details that are stored in the mount's entry.
    let kept = session.filter(|_| claim.origin.is_stand_in()).map(|session| &session.listing);
    let detail = |key: &str, kept: Option<&String>| {
        let value = info.get(key).filter(|value| !value.is_empty()).or(kept);
        or_placeholder(key, value.map_or("", String::as_str)).to_owned()
    };
    let total_slots = || catalog.members.values().map(|member| u64::from(member.public.max_clients)).sum();
    Some(Broadcast {
        listing: Listing {
            name: detail("name", kept.map(|kept| &kept.name)),
            genre: detail("genre", kept.map(|kept| &kept.genre)),
            description: detail("description", kept.map(|kept| &kept.description)),
            url: detail("url", kept.map(|kept| &kept.url)),
            listen_url: format!("{base_url}{}", url_path(name)),
            content_type: logs.content_type(name, claim).to_owned(),
            subtype: log.codec.icecast_subtype(),
        },
        kbit_per_s: bitrate_kbit_per_s(&info, log.bitrate_bits_per_s),
        sample_rate_and_channels: log.codec.rate_and_channels(),
        title: log.title.text().to_owned(),
        listeners: logs.listeners(name),
        max_listeners: catalog.mounts.get(name)?.max_listeners.map_or_else(total_slots, u64::from),
    })
}
