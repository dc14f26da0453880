//! Writes and reads bbolt databases (<https://github.com/etcd-io/bbolt>), the file format of etcd snapshots.
//!
//! [`Writer`] produces a whole database in one pass from sorted key-value pairs. [`Reader`] reads one from untrusted
//! bytes.
//!
//! A file consists of pages of equal size. The first two are *meta pages*. The valid meta page with the higher
//! transaction id points to the root page. Each bucket is a B+ tree: leaf pages hold key-value pairs, and branch pages
//! hold the first key of each child page. Data that does not fit into one page continues on the following pages
//! (*overflow*). A value may itself be a bucket.
//!
//! The module does no IO and reads no clock.

mod page;
mod reader;
#[cfg(test)]
mod tests;
mod tree;
mod writer;

pub(crate) use reader::{BoltError, Reader};
pub(crate) use tree::{Pairs, SortedPairs};
pub(crate) use writer::Writer;
