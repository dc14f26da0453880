//! Handling of text that comes from users, shared by the daemon and `radioctl`.
//!
//! - [`Title`] is a cleaned, bounded song title. Every input constructs one and every output takes one.
//! - [`MountName`] is a valid path of a mount, and [`reserved`] lists the paths that a new mount cannot have.
//! - [`InvalidValue`] is the error of parsers and checks. A [`Message`] adds typed [`Advice`] to a reason.
//! - [`duration`], [`size`], [`date`] and [`clock`] parse durations, sizes, dates and times of day. [`quantity`] has
//!   their common parts.
//! - [`file`](mod@file) decodes the files that users write, and names the line of a mistake.
//! - [`redact`] removes secrets from URLs, messages and JSON before they are shown or logged.
//! - [`sanitize`] makes text safe to print on a terminal or in a log.
//! - [`shell`] quotes the arguments of commands that people copy.

pub mod address;
mod advice;
pub mod base64;
pub mod clock;
pub mod credits;
pub mod date;
pub mod duration;
pub mod file;
mod invalid_value;
mod message;
mod mount_name;
mod plural;
pub mod quantity;
pub mod redact;
pub mod reserved;
pub mod sanitize;
pub mod shell;
pub mod size;
mod title;
pub mod unicode;

pub use advice::{Action, Advice};
pub use invalid_value::InvalidValue;
pub use message::Message;
pub use mount_name::{MOUNTS_PREFIX, MountName};
pub use plural::plural;
pub use title::{InsertPlay, Tags, Title};
