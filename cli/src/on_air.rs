//! What a mount plays, as both the text and the JSON output show it.

use autoradio_proto::admin::{MountInfo, Playing};

/// Whether frames come in.
pub(crate) fn is_on_air(mount: &MountInfo) -> bool {
    !mount.origin.is_empty() && !mount.waiting
}

/// What the node reports. For a node of an earlier version, what its other fields imply.
pub(crate) fn playing_of(mount: &MountInfo) -> Playing {
    mount.playing.clone().unwrap_or_else(|| {
        let (kind, name) = match (mount.fallback.as_str(), mount.dj.as_str()) {
            _ if !is_on_air(mount) => ("nothing", ""),
            ("", "") if mount.user_agent.starts_with("relay of ") => ("relay", ""),
            ("", "") if mount.source.starts_with('/') => ("transcoder", mount.source.as_str()),
            ("", "") => ("source", ""),
            ("", dj) => ("dj", dj),
            (fallback, _) => ("fallback", fallback),
        };
        let impaired = mount.waiting || kind == "fallback";
        Playing { kind: kind.into(), name: name.into(), impaired, ..Playing::default() }
    })
}
