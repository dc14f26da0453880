//! The decisions about stored data, as pure functions.

pub mod copies;
pub mod deletion;
pub mod estimate;
pub(crate) mod holdings;
pub(crate) mod space;
