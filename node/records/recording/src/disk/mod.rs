//! The recording files on this node. All functions here block, so call them through `Shared::on_disk`.

#[cfg(test)]
mod fixture_tests;
mod index;
mod select;
mod store;
#[cfg(test)]
mod tests;
mod writer;

pub(crate) use index::{Index, Summary};
pub(crate) use select::Selection;
pub(crate) use store::Store;
pub(crate) use writer::OpenFile;
