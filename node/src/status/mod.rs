//! Status pages, metrics, and the load report sent to other nodes.

mod by_mount;
mod console;
pub mod exposition;
pub mod load;
pub(crate) mod process_metrics;
mod router;
mod scrape;
pub(crate) mod statsd;

pub use router::router;
pub(crate) use scrape::{ByLabel, register};
