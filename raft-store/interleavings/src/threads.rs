//! Replaces the store's `threads` module with shuttle's locks, channels and threads.

pub(crate) use shuttle::{
    sync::{Mutex, MutexGuard, atomic, mpsc},
    thread,
};

/// Gives the scheduler a chance to switch threads.
pub(crate) fn scheduling_point() {
    atomic::AtomicBool::new(false).load(atomic::Ordering::SeqCst);
}
