//! The decisions about episodes. These modules do no IO.

pub(crate) mod chapters;
pub(crate) mod expiry;
pub(crate) mod own_audio;
pub(crate) mod pending;
#[cfg(test)]
mod tests;
