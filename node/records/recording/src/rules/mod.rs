//! The decisions about recordings, as pure functions.

mod branches;
pub(crate) mod clock;
mod lineage;
pub(crate) mod repeats;
pub(crate) mod retention;
pub(crate) mod space;
pub(crate) mod spans;
pub(crate) mod timeline;
