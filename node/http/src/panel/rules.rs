//! What stations' panels read: Icecast's and SHOUTcast's pages, with the figures of the whole cluster.

pub mod icecast;
pub mod shoutcast;

use autoradio_icy::response_heads::bitrate_kbit_per_s;
use autoradio_machine::{Mount, MountName, Origin};
use autoradio_placement::{ClusterView, log_holders::Logs};

use crate::status_json::{MountStatus, mount_status};

/// The name that many panels log in with, whatever they are told.
pub const ADMIN: &str = "admin";
/// What the server calls itself.
const SERVER_ID: &str = concat!("autoradio ", env!("CARGO_PKG_VERSION"));

/// Somebody who listens, at any node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listener {
    /// What it can be disconnected by.
    pub id: u64,
    /// Its address.
    pub ip: String,
    /// Its program.
    pub user_agent: String,
    /// For how long it has listened.
    pub connected_s: u64,
}

/// A mount as panels see it.
#[derive(Clone, Debug)]
pub struct Station<'a> {
    name: &'a MountName,
    mount: &'a Mount,
    /// While it is on air.
    origin: Option<&'a Origin>,
    status: MountStatus,
    peak: u64,
    /// How many may listen.
    capacity: u64,
    connected_s: u64,
}

impl<'a> Station<'a> {
    /// A mount of the view, which had `peak` listeners at most; `None` where there is no such mount.
    #[must_use]
    pub fn of(view: &'a ClusterView, logs: &Logs<'_>, name: &'a MountName, peak: u64, now_ms: u64) -> Option<Self> {
        let mount = view.catalog.mounts.get(name)?;
        let status = mount_status(view, logs, name, mount);
        let origin = view.catalog.origins.get(name).map(|claim| &*claim.origin);
        let places = || view.catalog.members.values().map(|member| u64::from(member.public.max_clients)).sum();
        let connected_s =
            origin.and_then(|origin| origin.since_ms).map_or(0, |since| now_ms.saturating_sub(since) / 1_000);
        let (peak, capacity) = (peak.max(status.listeners), mount.max_listeners.map_or_else(places, u64::from));
        Some(Self { name, mount, origin, status, peak, capacity, connected_s })
    }

    /// The title now; empty off the air.
    #[must_use]
    pub fn title(&self) -> &str {
        self.origin.map_or("", |_| self.status.title.text())
    }

    /// Why its listeners cannot go on with another mount, if that is so.
    #[must_use]
    pub fn cannot_move_to(&self, other: &Self) -> Option<String> {
        // Without the bit rate, which may change at any frame.
        let format = |station: &Self| {
            station
                .status
                .codec
                .split(" kbit/s")
                .next()
                .unwrap_or_default()
                .trim_end_matches(|c: char| c.is_ascii_digit())
                .trim()
                .to_owned()
        };
        let (own, its) = (format(self), format(other));
        if self.name == other.name {
            Some("supplied mountpoints are identical".into())
        } else if other.origin.is_none() {
            Some("Destination not running".into())
        } else if ["webm", "matroska"].iter().any(|kind| other.content_type().contains(kind)) {
            Some("players cannot go on with another stream of WebM; make it a fallback instead".into())
        } else if own != its && !own.is_empty() && !its.is_empty() {
            Some(format!("players cannot go on from {own} to {its}"))
        } else {
            let is_full = self.status.listeners + other.status.listeners > other.capacity;
            is_full.then(|| format!("{} may have only {} listeners", other.name, other.capacity))
        }
    }

    /// What the source says of itself, else what is `set` for the mount.
    fn said(&self, key: &str, set: &'a Option<String>) -> &'a str {
        let said = self.origin.and_then(|origin| origin.ice.get(key)).filter(|said| !said.is_empty());
        said.or(set.as_ref()).map_or("", String::as_str)
    }

    fn bitrate_kbit_per_s(&self) -> u64 {
        self.origin.and_then(|origin| bitrate_kbit_per_s(&origin.ice, self.status.bitrate_bits_per_s)).unwrap_or(0)
    }

    fn content_type(&self) -> &str {
        self.status.content_type.as_deref().unwrap_or_default()
    }

    /// Sample rate and channels, of `mp3 44100 Hz stereo`.
    fn sound(&self) -> Option<(u32, u32)> {
        let (before, after) = self.status.codec.split_once(" Hz ")?;
        let channels = match after.split(' ').next()? {
            "mono" => 1,
            "stereo" => 2,
            number => number.parse().ok()?,
        };
        Some((before.rsplit(' ').next()?.parse().ok()?, channels))
    }
}
