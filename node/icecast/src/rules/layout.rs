//! Where a mount is in the local Icecast.
//!
//! Icecast has one source for a path, and its listeners end with that source. So where encoders may send to it, they and the daemon's
//! feed have a path each, and an alias leads listeners to the feed: they hear the mount log, whoever sends and wherever.

use autoradio_icy::paths::STREAM_PREFIX;
use autoradio_machine::MountName;

/// Where mounts are. All paths of our own begin with `/_stream`, as no mount's does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// Only the daemon sends to it, at the mount's own path.
    ListenersOnly,
    /// Proxying is off: the mount's own path is left to encoders.
    WithSources,
}

impl Layout {
    /// Where the daemon feeds a mount.
    #[must_use]
    pub fn fed(self, mount: &MountName) -> String {
        format!("{}{mount}", self.prefix())
    }

    /// Where Icecast has a mount that it fetches from the front.
    #[must_use]
    pub fn relayed(self, mount: &MountName) -> String {
        format!("{STREAM_PREFIX}{}", self.fed(mount))
    }

    /// Where the daemon, and nobody else, hears what an encoder sends.
    #[must_use]
    pub fn inlet(mount: &MountName, secret: &str) -> String {
        format!("{STREAM_PREFIX}/admin/{secret}{mount}")
    }

    /// The mount that is fed at a path. A relay, which is below a further `/_stream`, is not a mount.
    pub(super) fn fed_at(self, path: &str) -> Option<MountName> {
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
