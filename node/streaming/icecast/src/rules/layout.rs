//! Maps mounts to paths in the local Icecast. Internal paths start with `/_stream`, which no mount may use.
//!
//! Icecast allows one source per path, and disconnects the listeners when that source ends. Encoders send to the mount's
//! own path, so the daemon's feed uses a different one. An alias sends listeners to the feed's path, so they receive the
//! mount's stream whichever node the encoder is connected to.

use autoradio_icy::paths::STREAM_PREFIX;
use autoradio_machine::MountName;

/// The Icecast path to which the daemon sends a mount's audio.
pub(crate) fn feed_path(mount: &MountName) -> String {
    format!("{STREAM_PREFIX}{mount}")
}

/// The path of the on-demand relay that fetches a mount from the HTTP server.
pub(super) fn relay_path(mount: &MountName) -> String {
    format!("{STREAM_PREFIX}{}", feed_path(mount))
}

/// The secret path at which the daemon reads Icecast's own version of `path`. The daemon cannot request `path`
/// directly, because an alias maps that path elsewhere.
pub(crate) fn secret_path(path: &str, secret: &str) -> String {
    format!("{STREAM_PREFIX}/admin/{secret}{path}")
}

/// Returns the mount that Icecast serves to listeners at `path`, and whether `path` is that mount's on-demand relay.
/// Returns `None` for an inlet (a path at which Icecast receives an encoder's audio).
pub(super) fn mount_at(path: &str) -> Option<(MountName, bool)> {
    let name = strip_prefix(path)?;
    let relayed = strip_prefix(name);
    Some((MountName::parse(relayed.unwrap_or(name)).ok()?, relayed.is_some()))
}

fn strip_prefix(path: &str) -> Option<&str> {
    path.strip_prefix(STREAM_PREFIX).filter(|rest| rest.starts_with('/'))
}
