//! Status pages, metrics, and the load report sent to other nodes.

mod by_mount;
pub mod exposition;
pub mod load;
mod page_cache;
mod router;
mod scrape;
pub(crate) mod statsd;
mod web;

use page_cache::PageCache;
pub use router::router;
pub(crate) use scrape::{ByLabel, register};
