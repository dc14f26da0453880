//! What the node says of itself and of the cluster over HTTP, and to the other nodes.

pub mod exposition;
pub mod load;
mod router;
mod scrape;
mod shared;
pub(crate) mod statsd;
mod web;

pub use router::router;
pub(crate) use scrape::{ByLabel, register};
use shared::Shared;
