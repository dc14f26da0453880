//! Shared code: the session, output, confirmation, errors, and the parsing of values and settings.

pub(crate) mod calendar;
pub(crate) mod confirm;
pub(crate) mod consent;
pub(crate) mod duration;
pub(crate) mod error;
#[cfg(test)]
pub(crate) mod example;
pub(crate) mod exit;
pub(crate) mod input;
pub(crate) mod options;
pub(crate) mod output;
pub(crate) mod session;
pub(crate) mod url_argument;
