//! Users, DJs, their passwords and tokens, and the audit log.

pub(crate) mod api_tokens;
pub(crate) mod dj;
mod passwords;
mod render;
pub(crate) mod users;
