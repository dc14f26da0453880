//! What a mount is playing, for both text and JSON output.

use autoradio_proto::admin::{MountInfo, Playing};

/// Whether the mount is receiving audio.
pub(crate) fn is_on_air(mount: &MountInfo) -> bool {
    !mount.origin.is_empty() && !mount.waiting
}

pub(crate) fn playing_of(mount: &MountInfo) -> Playing {
    mount.playing.clone().unwrap_or_default()
}
