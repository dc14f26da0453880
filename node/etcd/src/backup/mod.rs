//! The whole state as a file, for `etcdctl snapshot save`, `radioctl backup` and every night: an etcd snapshot, which etcd's
//! own tools take, too. That is a bbolt database with etcd's buckets, and the SHA-256 of it. What only we have is in a
//! bucket of its own, so that nothing is lost on the way back.

mod file;
mod first_format;
mod header;
mod nightly;
mod read;
mod records;
mod stream;

pub use file::{Backup, Piece, Position};
pub use header::{HEADER_BYTES, declared_bytes};
pub use nightly::{FOLDER, keep_nightly};
pub use read::{FileError, read};
pub use stream::stream;

/// Our own bucket, and its only key.
const OWN_BUCKET: &str = "autoradio";
const OWN_KEY: &str = "state";

/// The SHA-256 at the end.
const DIGEST_BYTES: usize = 32;
