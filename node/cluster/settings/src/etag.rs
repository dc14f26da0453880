//! Entity tags, with which a client makes a change depend on the version that it has read.
//!
//! A tag covers only configuration, so listener counts and titles do not change it. It is computed from redacted
//! values, so it reveals nothing about secrets to viewers and operators.

use std::{collections::BTreeMap, fmt};

use autoradio_machine::{
    Alert, Revision,
    library::{Download, Playlist},
};
use autoradio_proto::admin::{DjInfo, MountSettings, ShowSettings};
use data_encoding::HEXLOWER;
use serde::Serialize;
use sha2::{Digest, Sha256};

use crate::{Json, Resource, Settings};

/// The settings that are set. A new setting therefore changes no tag until somebody sets it, and all nodes agree during
/// an upgrade.
fn set_fields<S: Settings>(settings: &S) -> String {
    let json = Json::of(settings);
    let set = json.given().filter(|(_, value)| **value != false);
    let sorted: BTreeMap<_, _> = set.map(|(setting, value)| (setting.field, value)).collect();
    sorted.into_iter().map(|(field, value)| format!(",{field}:{value}")).collect()
}

/// The version of a resource. It is displayed as the value of an `ETag` header, with quotes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ETag(String);

impl ETag {
    fn of(value: &impl Serialize) -> Self {
        let digest = Sha256::digest(serde_json::to_string(value).unwrap_or_default());
        Self(format!("\"{}\"", HEXLOWER.encode(&digest[..12])))
    }

    /// The tag of a mount. Its DJs have tags of their own.
    #[must_use]
    pub fn of_mount(username: &str, settings: Option<&MountSettings>) -> Self {
        Self::of(&(username, settings))
    }

    /// The tag of a DJ.
    #[must_use]
    pub fn of_dj(dj: &DjInfo) -> Self {
        Self::of(&(&dj.name, set_fields(&dj.to_settings())))
    }

    /// The tag of a show. Cancelling or moving a broadcast does not change it.
    #[must_use]
    pub fn of_show(settings: Option<&ShowSettings>) -> Self {
        Self::of(&settings.map(set_fields))
    }

    /// The tag of a playlist. Tracks that are added to its folders do not change it.
    #[must_use]
    pub fn of_playlist(playlist: &Playlist) -> Self {
        Self::of(&(&playlist.tracks, &playlist.folders, set_fields(&playlist.read())))
    }

    /// The tag of a download. A new file does not change it.
    #[must_use]
    pub fn of_download(download: &Download) -> Self {
        Self::of(&set_fields(&download.read()))
    }

    /// The tag of an alert. It covers the whole URL, because only owners see it.
    #[must_use]
    pub fn of_alert(alert: &Alert) -> Self {
        Self::of(&(alert.id, &alert.url, set_fields(&alert.read())))
    }

    /// The tag of a node.
    #[must_use]
    pub fn of_node(id: &str, is_drained: bool) -> Self {
        Self::of(&(id, is_drained))
    }

    /// The tag in a client's header.
    #[must_use]
    pub fn from_header(text: &str) -> Self {
        Self(text.to_owned())
    }

    /// The tag of a key that was last written at `revision`.
    #[must_use]
    pub fn of_revision(revision: Revision) -> Self {
        Self(format!("\"r{revision}\""))
    }
}

impl fmt::Display for ETag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn going_on_air_does_not_change_a_tag() {
        let dj = DjInfo { name: "ada".into(), ..DjInfo::default() };
        assert_eq!(ETag::of_dj(&dj), ETag::of_dj(&DjInfo { on_air: true, ..dj.clone() }));
        assert_ne!(ETag::of_dj(&dj), ETag::of_dj(&DjInfo { priority: 1, ..dj.clone() }));
    }
}
