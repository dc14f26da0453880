//! Entity tags, with which a client makes a change depend on the version that it has read.
//!
//! A tag covers only configuration, so listener counts and titles do not change it. It is computed from redacted
//! values, so it reveals nothing about secrets.

use std::fmt;

use autoradio_machine::Revision;
use autoradio_proto::admin::{DjInfo, MountSettings, ShowSettings};
use serde::Serialize;
use sha2::{Digest, Sha256};

/// The version of a resource. It is displayed as the value of an `ETag` header, with quotes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ETag(String);

impl ETag {
    fn of(value: &impl Serialize) -> Self {
        Self::of_json(&serde_json::to_string(value).unwrap_or_default())
    }

    fn of_json(json: &str) -> Self {
        let digest = Sha256::digest(json);
        Self(format!("\"{}\"", digest[..12].iter().map(|byte| format!("{byte:02x}")).collect::<String>()))
    }

    /// The tag of a mount. Its DJs have tags of their own.
    #[must_use]
    pub fn of_mount(username: &str, settings: Option<&MountSettings>) -> Self {
        Self::of(&(username, settings))
    }

    /// The tag of a DJ.
    #[must_use]
    pub fn of_dj(dj: &DjInfo) -> Self {
        Self::of(&(&dj.name, dj.priority, dj.from_ms, dj.until_ms, &dj.slots))
    }

    /// The tag of a show. Cancelling or moving a broadcast does not change it.
    #[must_use]
    pub fn of_show(settings: Option<&ShowSettings>) -> Self {
        // A show without the newer settings keeps its tag, so that all nodes agree during an upgrade.
        let json = serde_json::to_string(&settings).unwrap_or_default();
        Self::of_json(&json.replace(r#","email":null,"guid":null,"moved_to":null"#, ""))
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
