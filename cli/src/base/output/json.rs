//! The output of `-o json`. Programs depend on it: fields may be added, but never renamed or removed.
//!
//! Field names are snake_case and end in their unit. Numbers are JSON numbers, and absent values are `null`.

use autoradio_text::sanitize;
use serde::Serialize;

/// JSON output of `delete-mount`, `dj delete`, `listener delete`, `playlist delete` and `user delete`.
#[derive(Debug, Serialize)]
pub(crate) struct Deletion {
    /// The mount's path, or the name of the DJ, listener, playlist or user.
    pub(crate) deleted: String,
}

/// An error, printed on standard error.
#[derive(Debug, Serialize)]
pub(crate) struct Failure {
    pub(crate) error: ErrorDetails,
}

#[derive(Debug, Serialize)]
pub(crate) struct ErrorDetails {
    /// The exit code's name.
    pub(crate) code: &'static str,
    pub(crate) message: String,
    /// The rejected field, if one is to blame.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) field: Option<String>,
    /// The command that the message suggests.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) command: Option<String>,
}

/// Serializes a value, either indented or on one line.
pub(crate) fn json_text(value: &impl Serialize, one_line: bool) -> String {
    let serialized = if one_line { serde_json::to_string(value) } else { serde_json::to_string_pretty(value) };
    sanitize::json(&serialized.expect("these structs have string keys and no fallible parts"))
}

pub(crate) fn non_empty(text: String) -> Option<String> {
    (!text.is_empty()).then_some(text)
}
