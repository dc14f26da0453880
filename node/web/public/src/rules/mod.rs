//! Decides what listeners see, and renders it. Nothing here does IO.

pub(crate) mod azuracast;
pub(crate) mod broadcast;
pub(crate) mod color;
pub(crate) mod cover;
pub(crate) mod directory;
pub(crate) mod embed;
pub(crate) mod language;
pub(crate) mod listen_again;
mod markup;
pub(crate) mod page;
pub(crate) mod query;
pub(crate) mod requests;
pub(crate) mod schedule;
pub(crate) mod song_list;
pub(crate) mod stations;

#[cfg(test)]
mod tests;
