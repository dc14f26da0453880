//! Handling of text that comes from users, shared by the daemon and `radioctl`.
//!
//! - [`Title`] is a cleaned, bounded song title. Every input constructs one and every output takes one.
//! - [`InvalidValue`] is the error of parsers and checks.
//! - [`file`](mod@file) decodes the files that users write, and names the line of a mistake.
//! - [`redact`] removes secrets from URLs, messages and JSON before they are shown or logged.
//! - [`sanitize`] makes text safe to print on a terminal or in a log.
//! - [`shell`] quotes the arguments of commands that people copy.

pub mod file;
mod invalid_value;
pub mod redact;
pub mod sanitize;
pub mod shell;
mod title;

pub use invalid_value::InvalidValue;
pub use title::{Tags, Title};
