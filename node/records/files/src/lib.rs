//! Keeps the data that is too large for Raft.
//!
//! [`Files`] places immutable files on two nodes, and repairs, verifies, archives, hands over and backs them up. A
//! [`Kind`], such as recordings, supplies only the format and the retention. [`data::Data`] applies the same rules for
//! removal and deletion to all kinds of files and to the history. `docs/architecture/files.md` explains the design.

mod context;
pub mod data;
pub mod disk;
mod error;
mod files;
mod kind;
pub mod layout;
mod locked;
mod notice;
mod objects;
mod peers;
pub mod rules;
#[cfg(test)]
mod sample;
mod store;
mod transfer;
mod upkeep;

pub use context::{Context, Metrics};
pub use error::{DataError, FormatError};
pub use files::{Files, Health};
pub use kind::{Assembly, Extent, File, Kind, Part, Policy};
pub use locked::Locked;
pub use notice::Notice;
pub use objects::ObjectFiles;
pub use peers::node_name;
pub use store::{Bucket, LocalFolder, ObjectStore};
