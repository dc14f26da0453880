//! Backups of the whole state, for `etcdctl snapshot save`, `radioctl backup` and the nightly backup.
//!
//! A backup is an etcd snapshot, which etcd's own tools accept: a bbolt database with etcd's buckets, followed by its
//! SHA-256. State that etcd lacks goes into an extra bucket, so a restore loses nothing.

mod bolt;
mod file;
mod first_format;
mod header;
mod listener_key;
mod nightly;
mod read;
mod records;
mod stream;
mod upload;

pub use file::{Backup, BackupChunk, Position};
pub use nightly::{FOLDER, run_nightly_backups};
pub use read::{FileError, read};
pub use stream::stream;
pub use upload::Upload;

/// The backup bucket for autoradio state that has no equivalent in etcd. Its only key is `OWN_KEY`.
const OWN_BUCKET: &str = "autoradio";
const OWN_KEY: &str = "state";

/// Length of the SHA-256 at the end of the file.
const DIGEST_BYTES: usize = 32;
