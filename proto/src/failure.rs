//! The errors of the admin API. A status has the whole message as text, and its parts as standard gRPC details:
//! `google.rpc.ErrorInfo` for the code, the reason and the advice, and `google.rpc.BadRequest` for the field.

use autoradio_text::{Action, Advice, Message};
use tonic::{Code, Status};
use tonic_types::{ErrorDetails, StatusExt};

/// A longer message has no details. They repeat it in a header, and gRPC clients accept 8 KiB of headers by default.
const DETAILED_BYTES_MAX: usize = 1_024;
pub(crate) const DOMAIN: &str = "autoradio";
/// The `ErrorInfo.reason` of a change to a resource that somebody else has changed.
const STALE: &str = "STALE";
/// The `ErrorInfo.reason` of a call that failed after it had changed something.
const PARTLY_DONE: &str = "PARTLY_DONE";

/// A status whose `ErrorInfo.reason` is `name`.
fn detailed(code: Code, name: &str, message: Message) -> Status {
    let text = message.to_string();
    if text.len() > DETAILED_BYTES_MAX {
        return Status::new(code, text);
    }
    let mut metadata = vec![("reason", message.reason.clone())];
    if let Some(Advice { action, mount, arguments }) = message.advice {
        metadata.extend([("action", action.name().to_owned()), ("arguments", arguments)]);
        metadata.extend(mount.map(|mount| ("mount", mount)));
    }
    let metadata: std::collections::HashMap<_, _> =
        metadata.into_iter().map(|(key, it)| (key.to_owned(), it)).collect();
    let mut details = ErrorDetails::with_error_info(name, DOMAIN, metadata);
    if let Some(field) = message.field {
        details.add_bad_request_violation(field, message.reason);
    }
    Status::with_error_details(code, text, details)
}

/// An INVALID_ARGUMENT status.
pub fn invalid(message: impl Into<Message>) -> Status {
    detailed(Code::InvalidArgument, "INVALID", message.into())
}

/// A NOT_FOUND status.
pub fn not_found(message: impl Into<Message>) -> Status {
    detailed(Code::NotFound, "NOT_FOUND", message.into())
}

/// An ALREADY_EXISTS status.
pub fn exists(message: impl Into<Message>) -> Status {
    detailed(Code::AlreadyExists, "EXISTS", message.into())
}

/// A FAILED_PRECONDITION status.
pub fn conflict(message: impl Into<Message>) -> Status {
    detailed(Code::FailedPrecondition, "CONFLICT", message.into())
}

/// The ABORTED status for a stale entity tag.
pub fn stale(message: impl Into<Message>) -> Status {
    detailed(Code::Aborted, STALE, message.into())
}

/// Whether the status came from [`stale`].
pub fn is_stale(status: &Status) -> bool {
    status.get_details_error_info().is_some_and(|info| info.reason == STALE)
}

/// The status of a call whose later step failed with `status`. `done` names what the earlier steps have changed.
///
/// The code is not that of the failed step, because callers take a refusal to mean that nothing has changed.
pub fn after(done: &str, status: &Status) -> Status {
    let is_unknown = matches!(status.code(), Code::DeadlineExceeded | Code::Cancelled);
    let Message { reason, advice, .. } = message(status);
    let message = Message { reason: format!("{done}, but the rest failed: {reason}"), field: None, advice };
    detailed(if is_unknown { status.code() } else { Code::Unknown }, PARTLY_DONE, message)
}

/// Whether the status came from [`after`].
pub fn is_partly_done(status: &Status) -> bool {
    status.get_details_error_info().is_some_and(|info| info.reason == PARTLY_DONE)
}

/// The parts of a status's message. Without details, they come from its text.
pub fn message(status: &Status) -> Message {
    let details = status.get_error_details();
    let violation = details.bad_request().and_then(|request| request.field_violations.first());
    let field = violation.map(|violation| violation.field.clone());
    let from_details = details.error_info().and_then(|info| {
        let part = |key: &str| info.metadata.get(key).cloned();
        let advice = match part("action") {
            Some(name) => {
                Some(Advice { action: Action::named(&name)?, mount: part("mount"), arguments: part("arguments")? })
            }
            None => None,
        };
        Some(Message { reason: part("reason")?, field: None, advice })
    });
    Message { field, ..from_details.unwrap_or_else(|| Message::parse(status.message())) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_after_a_change_is_no_refusal_and_keeps_its_advice() {
        let status = after("the user is added", &not_found(autoradio_text::advise!(Action::ListUsers, "no such user")));
        assert!(status.code() == Code::Unknown && is_partly_done(&status));
        assert_eq!(message(&status).reason, "the user is added, but the rest failed: no such user");
        assert_eq!(message(&status).advice.map(|advice| advice.action), Some(Action::ListUsers));
        assert_eq!(after("the user is added", &Status::deadline_exceeded("")).code(), Code::DeadlineExceeded);
    }
}
