//! Mounts, their sources and their files, and `send`.

pub(crate) mod files;
pub(crate) mod json;
pub(crate) mod mounts;
pub(crate) mod on_air;
pub(crate) mod render;
pub(crate) mod send;
pub(crate) mod source;
