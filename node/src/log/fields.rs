//! Formats the message and fields of a text log line.

use std::fmt;

use autoradio_text::{redact, sanitize};
use tracing_subscriber::{
    field::RecordFields,
    fmt::{
        FormatFields,
        format::{DefaultFields, Writer},
    },
};

/// The default format, on one line, without control characters and without secrets in URLs.
#[derive(Clone, Copy, Debug)]
pub(super) struct SafeFields;

impl<'writer> FormatFields<'writer> for SafeFields {
    fn format_fields<R: RecordFields>(&self, mut writer: Writer<'writer>, fields: R) -> fmt::Result {
        let mut text = String::new();
        DefaultFields::new().format_fields(Writer::new(&mut text), fields)?;
        writer.write_str(&sanitize::line(&redact::urls_in(&text)))
    }
}
