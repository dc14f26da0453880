//! The locks, channels and threads that this crate uses. The tests in `interleavings/` replace this module with
//! shuttle's versions.
//!
//! In debug builds, the mutex panics if two locks are ever taken in inconsistent order.

pub(crate) use std::{
    sync::{atomic, mpsc},
    thread,
};

pub(crate) use tracing_mutex::stdsync::{Mutex, MutexGuard};
