//! Makes a change depend on the version of a resource that the client has read.

use autoradio_proto::failure;
use autoradio_settings::ETag;
use tonic::{Request, Status};

/// Request extension with the versions that a change may be applied to. The default accepts any version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct IfMatch(Option<Vec<ETag>>);

impl IfMatch {
    /// Parses an `If-Match` header. Weak tags match too, because a proxy that compresses a response weakens its tag.
    #[must_use]
    pub fn parse(header: &str) -> Self {
        let tag = |text: &str| ETag::from_header(text.trim().trim_start_matches("W/"));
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
        Err(failure::stale(message))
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
            assert!(failure::is_stale(&IfMatch::parse(header).check(&current).unwrap_err()), "{header}");
        }
    }
}
