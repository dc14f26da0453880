//! The client for an S3-compatible store: the archive of finished recordings and daily session exports, or a backup.
//!
//! [`Archives`] turns the cluster settings into an [`Archive`], which reads and writes objects. A call fails after a
//! few seconds of retries, or after a minute in a backup. The caller keeps its data and tries again later.

mod addressing;
mod archive;
mod cache;
mod error;
#[cfg(feature = "garage")]
pub mod garage;
mod signed;
#[cfg(test)]
mod tests;
mod transport;

pub use archive::{Archive, Listing, Object};
pub use cache::Archives;
pub use error::ArchiveError;
