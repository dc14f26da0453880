//! The messages that a DJ's browser receives, and whether it should reconnect after an end.

use autoradio_stream::{ingest::IngestError, origin::EndReason};
use serde::Serialize;

/// The state of a show.
#[derive(Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
pub(super) enum Status {
    /// The source is accepted, but listeners do not hear it.
    Waiting,
    OnAir,
    /// The last message. `retry` means that a new connection may succeed, possibly at another node.
    Ended {
        reason: String,
        retry: bool,
    },
}

impl Status {
    pub(super) fn ended(reason: impl Into<String>, retry: bool) -> Self {
        Self::Ended { reason: reason.into(), retry }
    }

    pub(super) fn rejected(error: &IngestError) -> Self {
        let is_permanent = matches!(
            error,
            IngestError::UnknownMount
                | IngestError::NoCredentials
                | IngestError::Unauthorized
                | IngestError::OutsideSlot(_)
        );
        // Retry if the mount is in use, because the other source may be this browser's own broken connection.
        Self::ended(error.to_string(), !is_permanent)
    }

    /// `reason` is `None` if a restart of the node interrupted the source.
    pub(super) fn stopped(reason: Option<&EndReason>, is_kicked: bool) -> Self {
        match reason {
            _ if is_kicked => Self::ended("an operator disconnected you", false),
            None => Self::ended("the server is restarting", true),
            Some(EndReason::Revoked) => Self::ended("your DJ account was changed", false),
            Some(EndReason::SlotEnded) => Self::ended("your time has ended", false),
            Some(reason @ (EndReason::Deleted | EndReason::Overtaken)) => Self::ended(reason.to_string(), false),
            Some(EndReason::Unplayable(why)) => Self::ended(why.to_string(), true),
            Some(reason) => Self::ended(reason.to_string(), true),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn browser_reconnects_only_after_a_fault() {
        for (status, expected) in [
            (Status::stopped(None, false), true),
            (Status::stopped(Some(&EndReason::Stopped), false), true),
            (Status::rejected(&IngestError::Drained), true),
            (Status::stopped(Some(&EndReason::Stopped), true), false),
            (Status::stopped(Some(&EndReason::Revoked), false), false),
            (Status::stopped(Some(&EndReason::SlotEnded), false), false),
            (Status::stopped(Some(&EndReason::Overtaken), false), false),
            (Status::rejected(&IngestError::Unauthorized), false),
        ] {
            let message = json!(status);
            assert_eq!((&message["state"], &message["retry"]), (&json!("ended"), &json!(expected)), "{status:?}");
        }
    }
}
