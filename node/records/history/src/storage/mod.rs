//! The threads that use SQLite. No task on the async runtime touches the disk, and none waits for these threads
//! without a timeout.

mod database;
mod folder;
mod maintenance;
mod records;
mod state;
mod tasks;
mod writer;

pub(crate) use self::{
    database::Database,
    records::{LOSS_LOG, NO_LISTENERS, ORDER_WATCH_LOG, SWITCHED_OFF},
    state::Progress,
    tasks::{maintain, record},
    writer::Writer,
};
