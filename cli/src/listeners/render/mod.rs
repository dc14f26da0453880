//! Formats replies as text. Performs no I/O.

mod aliases;
mod listening;
mod route;

pub(crate) use aliases::{alias, aliases};
pub(crate) use listening::{added_bans, bans, deleted_bans, imported_listeners, listeners, new_listener, signed_link};
pub(crate) use route::route;
