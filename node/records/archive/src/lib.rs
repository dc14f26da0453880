//! The client for the archive: an S3-compatible store for finished recordings and daily session exports.
//!
//! [`Archives`] turns the cluster settings into an [`Archive`], which reads and writes objects. A call fails after a
//! few seconds of retries. The caller keeps its data and tries again later.

mod archive;
mod cache;
mod error;
#[cfg(feature = "garage")]
pub mod garage;
#[cfg(test)]
mod tests;
mod transport;

pub use archive::{Archive, Listing, Object};
pub use cache::Archives;
pub use error::ArchiveError;
