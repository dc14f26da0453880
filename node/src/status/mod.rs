//! What the node says of itself and of the cluster over HTTP, and to the other nodes.

mod by_mount;
pub mod exposition;
pub mod load;
mod page_cache;
mod router;
mod scrape;
pub(crate) mod statsd;
mod web;

use page_cache::Shared;
pub use router::router;
pub(crate) use scrape::{ByLabel, register};
