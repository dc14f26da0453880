//! Formats replies as text. Performs no I/O.

mod api_tokens;
mod dj;
mod users;

pub(crate) use api_tokens::{api_tokens, console_link_notes, new_api_token};
pub(crate) use dj::{djs, new_dj};
pub(crate) use users::{added, audit, deleted_user, edited_user, invitation_notes, password_reset, users};
