//! Entity tags, with which a client makes a change depend on the version that it has read.
//!
//! A tag covers only configuration, so listener counts and titles do not change it. It is computed from redacted
//! values, so it reveals nothing about secrets.

use std::fmt;

use autoradio_machine::Revision;
use autoradio_proto::admin::{DjInfo, MountSettings, ShowSettings};
use serde::Serialize;
use sha2::{Digest, Sha256};
use tonic::{Code, Request, Status};

/// The details of the status for a stale tag.
const STALE: &[u8] = b"stale entity tag";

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

    /// The tag of a key that was last written at `revision`.
    pub(crate) fn of_revision(revision: Revision) -> Self {
        Self(format!("\"r{revision}\""))
    }
}

impl fmt::Display for ETag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Request extension with the versions that a change may be applied to. The default accepts any version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IfMatch(Option<Vec<ETag>>);

impl IfMatch {
    /// Parses an `If-Match` header. Weak tags match too, because a proxy that compresses a response weakens its tag.
    #[must_use]
    pub fn parse(header: &str) -> Self {
        let tag = |text: &str| ETag(text.trim().trim_start_matches("W/").to_owned());
        Self((header.trim() != "*").then(|| header.split(',').map(tag).collect()))
    }

    pub(crate) fn of<T>(request: &Request<T>) -> Self {
        request.extensions().get().cloned().unwrap_or_default()
    }

    /// Whether every version is accepted.
    #[must_use]
    pub fn is_any(&self) -> bool {
        self.0.is_none()
    }

    /// Rejects a change to a resource whose version is `current`, unless the client expects that version.
    pub(crate) fn check(&self, current: &ETag) -> Result<(), Status> {
        if self.0.as_ref().is_none_or(|tags| tags.contains(current)) {
            return Ok(());
        }
        let message = "someone else changed this after you loaded it, so nothing was saved; reload it and try again";
        Err(Status::with_details(Code::Aborted, message, STALE.into()))
    }

    /// Whether a call failed because the resource had another version.
    #[must_use]
    pub fn has_failed(status: &Status) -> bool {
        status.details() == STALE
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_listed_tag_matches() {
        let current = ETag::of_revision(7);
        for header in ["*", "\"r7\"", "W/\"r7\"", "\"r6\", \"r7\""] {
            assert!(IfMatch::parse(header).check(&current).is_ok(), "{header}");
        }
        for header in ["", "r7", "\"r6\"", "\"r77\""] {
            assert!(IfMatch::has_failed(&IfMatch::parse(header).check(&current).unwrap_err()), "{header}");
        }
    }

    #[test]
    fn going_on_air_does_not_change_a_tag() {
        let dj = DjInfo { name: "ada".into(), ..DjInfo::default() };
        assert_eq!(ETag::of_dj(&dj), ETag::of_dj(&DjInfo { on_air: true, ..dj.clone() }));
        assert_ne!(ETag::of_dj(&dj), ETag::of_dj(&DjInfo { priority: 1, ..dj.clone() }));
    }
}
