//! Decides what listeners see, and renders it. Nothing here does IO.

pub(crate) mod azuracast;
pub(crate) mod broadcast;
pub(crate) mod cover;
pub(crate) mod directory;
mod markup;
pub(crate) mod page;
pub(crate) mod song_list;
pub(crate) mod stations;

#[cfg(test)]
mod tests;
