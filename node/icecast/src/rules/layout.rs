//! Maps mounts to paths in the local Icecast.
//!
//! Icecast allows one source per path, and disconnects the listeners when that source ends. Encoders that connect to
//! Icecast therefore use a different path from the daemon's feed. An alias sends listeners to the feed's path, so they
//! receive the mount's stream whichever node the encoder is connected to.

use autoradio_icy::paths::STREAM_PREFIX;
use autoradio_machine::MountName;

/// How mounts map to Icecast paths. Internal paths start with `/_stream`, which no mount may use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// Only the daemon sends to Icecast, at the mount's own path.
    ListenersOnly,
    /// Proxying is off, and the mount's own path is reserved for encoders.
    WithSources,
}

impl Layout {
    /// The path to which the daemon feeds a mount.
    #[must_use]
    pub fn feed_path(self, mount: &MountName) -> String {
        format!("{}{mount}", self.prefix())
    }

    /// The path of the on-demand relay that fetches a mount from the HTTP server.
    #[must_use]
    pub fn relay_path(self, mount: &MountName) -> String {
        format!("{STREAM_PREFIX}{}", self.feed_path(mount))
    }

    /// The secret path at which the daemon reads an encoder's audio.
    #[must_use]
    pub fn inlet_path(mount: &MountName, secret: &str) -> String {
        format!("{STREAM_PREFIX}/admin/{secret}{mount}")
    }

    /// The mount that the daemon feeds at `path`. Returns `None` for a relay's path, which has an additional `/_stream`
    /// prefix.
    pub(super) fn mount_of_feed(self, path: &str) -> Option<MountName> {
        let name = path.strip_prefix(self.prefix())?;
        let is_internal = name.strip_prefix(STREAM_PREFIX).is_some_and(|rest| rest.starts_with('/'));
        MountName::parse(name).ok().filter(|_| !is_internal)
    }

    fn prefix(self) -> &'static str {
        match self {
            Self::ListenersOnly => "",
            Self::WithSources => STREAM_PREFIX,
        }
    }
}
