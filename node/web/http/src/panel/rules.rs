//! Renders Icecast's and SHOUTcast's admin pages for station panels, with figures for the whole cluster.

pub mod icecast;
mod icecast_fields;
pub mod icecast_json;
pub mod shoutcast;

use std::collections::BTreeMap;

use autoradio_icy::response_heads::bitrate_kbit_per_s;
use autoradio_machine::{Catalog, Mount, MountName, Origin};
use autoradio_placement::{
    ClusterView,
    mounts::{stream_info, visibility::authenticator},
    replication::log_holders::LogHolders,
};

use crate::status_json::{MountStatus, mount_status};

/// The user name that many panels log in with, regardless of their configuration.
pub const ADMIN: &str = "admin";
/// The server name and version shown on the pages.
const SERVER_ID: &str = concat!("autoradio ", env!("CARGO_PKG_VERSION"));

/// A listener on any node of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    /// The id with which a panel can disconnect the listener.
    pub id: u64,
    /// The listener's IP address.
    pub ip: String,
    /// The listener's `User-Agent`.
    pub user_agent: String,
    /// Time since the listener connected, in seconds.
    pub connected_s: u64,
}

/// The data that the admin pages show for one mount.
#[derive(Clone, Debug)]
pub struct Station<'a> {
    name: &'a MountName,
    mount: &'a Mount,
    /// `None` while the mount has no source.
    origin: Option<&'a Origin>,
    /// The source's `ice-*` headers, with the mount's settings applied.
    info: BTreeMap<String, String>,
    status: MountStatus,
    peak: u64,
    /// The maximum number of listeners.
    capacity: u64,
    connected_s: u64,
    /// Icecast's name for the mount's method of listener authentication.
    authenticator: Option<&'static str>,
}

impl<'a> Station<'a> {
    /// Collects a mount's data from the view. Returns `None` if the mount does not exist.
    #[must_use]
    pub fn of(view: &'a ClusterView, logs: &LogHolders<'_>, name: &'a MountName, now_ms: u64) -> Option<Self> {
        let mount = view.catalog.mounts.get(name)?;
        let status = mount_status(view, logs, name, mount);
        let origin = view.catalog.origins.get(name).map(|claim| &*claim.origin);
        let total_slots = || view.catalog.members.values().map(|member| u64::from(member.public.max_clients)).sum();
        let connected_s =
            origin.and_then(|origin| origin.since_ms).map_or(0, |since| now_ms.saturating_sub(since) / 1_000);
        let peak = logs.listener_peak(name, status.epoch.unwrap_or(0));
        let capacity = mount.max_listeners.map_or_else(total_slots, u64::from);
        let (info, authenticator) = (stream_info::of_mount(&view.catalog, name), authenticator(&view.catalog, name));
        Some(Self { name, mount, origin, info, status, peak, capacity, connected_s, authenticator })
    }

    /// Removes the details that public pages must not show.
    #[must_use]
    pub fn into_public(self, catalog: &Catalog) -> Self {
        Self { status: self.status.into_public(catalog), ..self }
    }

    /// The current title, or an empty string if the mount has no source.
    #[must_use]
    pub fn title(&self) -> &str {
        self.origin.map_or("", |_| self.status.title.text())
    }

    /// The reason why this mount's listeners cannot be moved to `other`, or `None` if they can.
    #[must_use]
    pub fn cannot_move_to(&self, other: &Self) -> Option<String> {
        let (own, target) = (self.status.codec.without_bit_rate(), other.status.codec.without_bit_rate());
        if self.name == other.name {
            Some("supplied mountpoints are identical".into())
        } else if other.origin.is_none() {
            Some("Destination not running".into())
        } else if ["webm", "matroska"].iter().any(|kind| other.content_type().contains(kind)) {
            Some("players cannot switch to another WebM stream; configure the destination as a fallback instead".into())
        } else if own != target && !own.is_empty() && !target.is_empty() {
            Some(format!("players cannot switch from {own} to {target}"))
        } else {
            let is_full = self.status.listeners + other.status.listeners > other.capacity;
            is_full.then(|| format!("the move would exceed the listener limit of {} ({})", other.name, other.capacity))
        }
    }

    /// The value of one of the stream's details, or an empty string.
    fn info(&self, key: &str) -> &str {
        self.info.get(key).map_or("", String::as_str)
    }

    fn bitrate_kbit_per_s(&self) -> u64 {
        self.origin.and_then(|_| bitrate_kbit_per_s(&self.info, self.status.bitrate_bits_per_s)).unwrap_or(0)
    }

    fn content_type(&self) -> &str {
        self.status.content_type.as_deref().unwrap_or_default()
    }
}
