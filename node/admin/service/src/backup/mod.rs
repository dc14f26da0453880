//! The admin API's side of backups and restores. `autoradio_backup` does the work.

mod client_folder;
mod restore_writer;
mod transfer;

pub(crate) use self::{
    restore_writer::restore_writer,
    transfer::{create_cluster, transfer},
};
