//! The decisions about recordings, as pure functions.

pub(crate) mod clock;
pub(crate) mod copies;
pub(crate) mod retention;
pub(crate) mod space;
pub(crate) mod spans;
pub(crate) mod timeline;
