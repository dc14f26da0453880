//! The files on this node. All functions here block, so call them through [`crate::Files::on_disk`].

mod folder;
mod index;

pub use folder::Folder;
pub use index::{DaySummary, Index, Summary};
