//! Derives what a mount is playing, for both text and JSON output.

use autoradio_proto::admin::{MountInfo, Playing};

/// Whether the mount is receiving audio.
pub(crate) fn is_on_air(mount: &MountInfo) -> bool {
    !mount.origin.is_empty() && !mount.waiting
}

/// Returns what the mount is playing, as reported by the node. Older nodes omit the `playing` field, so it is then
/// inferred from the mount's other fields.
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
