//! Full backups and their restore: the replicated store, and each kind of data outside it.
//! `docs/architecture/files.md` describes the layout.
//!
//! Read [`back_up`] and [`Restore`] first. The bin restores its [`items`] in the same way as a backup does. This crate
//! checks no permissions: the admin service does that before it calls, and in its [`RestoreWriter`].

mod audio_index;
pub mod browse;
mod contents;
mod context;
mod damage;
mod error;
mod import_record;
pub mod items;
mod lock;
mod manifest;
mod new_cluster;
mod nightly;
mod outcome;
mod places;
mod probe;
mod restore;
mod restore_data;
mod restore_items;
mod retention;
mod runs;
mod write;

pub use context::{Context, RestoreWriter};
pub use error::BackupError;
pub use new_cluster::{parse_store, prepare_new_cluster};
pub use nightly::{run_nightly_backups, writer};
pub use places::{S3, open_place, reset_place};
pub use restore::Restore;
pub use runs::list_runs;
pub use write::back_up;
