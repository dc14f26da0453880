//! The virtual clocks, and sleeping.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use libc::{c_int, clockid_t, timespec};

use crate::scheduler::{self, Wait};

const NS_PER_S: u64 = 1_000_000_000;
/// Each reading of the monotonic clock advances it, so that a loop that waits for the clock ends. Reading the wall clock
/// does not, because the time stamps of log lines would make a run depend on the log level.
const READING_NS: u64 = 20;

static MONOTONIC_NS: AtomicU64 = AtomicU64::new(0);
static WALL_OFFSET_NS: AtomicU64 = AtomicU64::new(0);

pub(crate) fn set(monotonic_ns: u64, wall_ns: u64) {
    MONOTONIC_NS.fetch_max(monotonic_ns, Relaxed);
    WALL_OFFSET_NS.store(wall_ns - monotonic_ns, Relaxed);
}

pub(crate) fn now_ns() -> u64 {
    MONOTONIC_NS.load(Relaxed)
}

/// The monotonic time at which a timeout expires.
pub(crate) fn deadline_ns(time: &timespec, is_absolute: bool) -> u64 {
    let time_ns = (time.tv_sec as u64).saturating_mul(NS_PER_S).saturating_add(time.tv_nsec as u64);
    time_ns.saturating_add(if is_absolute { 0 } else { now_ns() })
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    let is_wall = matches!(clock, libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE);
    let now_ns =
        if is_wall { now_ns() + WALL_OFFSET_NS.load(Relaxed) } else { MONOTONIC_NS.fetch_add(READING_NS, Relaxed) };
    ((*time).tv_sec, (*time).tv_nsec) = ((now_ns / NS_PER_S) as _, (now_ns % NS_PER_S) as _);
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn clock_nanosleep(
    _clock: clockid_t,
    flags: c_int,
    time: *const timespec,
    _: *mut timespec,
) -> c_int {
    scheduler::block(Wait::Time, deadline_ns(&*time, flags & libc::TIMER_ABSTIME != 0));
    0
}

#[unsafe(no_mangle)]
unsafe extern "C" fn nanosleep(time: *const timespec, left: *mut timespec) -> c_int {
    clock_nanosleep(libc::CLOCK_MONOTONIC, 0, time, left)
}
